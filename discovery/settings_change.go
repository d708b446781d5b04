package discovery

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"unicode/utf8"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// hostPrefix begins the key under which the cluster stores its value for a host setting. Older
// releases do not know such keys, but preserve them. They refuse long values, so a long value is
// split into pieces, each with its own key.
const hostPrefix = "host/"

// pieceKey returns the key for one piece of the value of a host setting. Pieces count from 1.
func pieceKey(name string, piece int) string {
	if piece == 1 {
		return hostPrefix + name
	}
	return hostPrefix + name + "/" + strconv.Itoa(piece)
}

// ForHosts returns the values that the cluster has for the settings of its hosts, by name. They may
// include settings that only a newer program knows.
func (s Settings) ForHosts() map[string]string {
	all := map[string]string{}
	for key := range s.values {
		name, ok := strings.CutPrefix(key, hostPrefix)
		// Begin only at the first piece of a value. The keys of the other pieces have a slash.
		if !ok || strings.Contains(name, "/") {
			continue
		}
		for piece := 1; s.IsSet(pieceKey(name, piece)); piece++ {
			all[name] += s.values[pieceKey(name, piece)]
		}
	}
	return all
}

// SettingsChange changes some settings of the cluster. Its values are stored without a check, so
// most callers want [PutSettings].
type SettingsChange struct {
	Set   map[string]string // maps the names of settings to their new values
	Unset []string
}

// Publish makes the change durable, and returns the new settings. When several hosts change
// settings at the same time, no change is lost. It returns the errors of [LoadSettings].
func (c SettingsChange) Publish(fsys fsbackend.FS) (Settings, error) {
	if err := makeDir(fsys, settingsDir); err != nil {
		return Settings{}, fmt.Errorf("discovery: settings: %w", err)
	}
	// Try the change in advance, because a change that fails in record.change leaves an empty file
	// behind.
	if _, err := c.applyToNewest(fsys); err != nil {
		return Settings{}, err
	}
	var s Settings
	record := settingsRecord(fsys)
	err := record.change(func(next cluster.Epoch) (_ []byte, err error) {
		s, err = c.applyToNewest(fsys)
		if err != nil {
			return nil, err
		}
		s.Epoch = next
		return s.Append(nil), nil
	})
	return s, err
}

// applyToNewest loads the newest settings, and returns them with the change applied. It stores
// nothing.
func (c SettingsChange) applyToNewest(fsys fsbackend.FS) (Settings, error) {
	before, err := LoadSettings(fsys)
	if err != nil {
		return Settings{}, err
	}
	after := c.Apply(before)
	if len(after.values) > maxSettings {
		return Settings{}, fault.New(fault.TooLarge, "the settings of the cluster would be too long: shorten a "+
			"list, or write it into the files of the hosts")
	}
	return after, nil
}

// Apply returns a copy of before with the change applied. It stores nothing.
func (c SettingsChange) Apply(before Settings) Settings {
	after := Settings{Epoch: before.Epoch, values: map[string]string{}}
	maps.Copy(after.values, before.values)
	for _, name := range c.Unset {
		after.remove(name)
	}
	for name, value := range c.Set {
		after.remove(name)
		after.add(name, value)
	}
	return after
}

// remove deletes a setting from s, with all pieces of its value if it is a host setting.
func (s Settings) remove(name string) {
	delete(s.values, name)
	for piece := 1; s.IsSet(pieceKey(name, piece)); piece++ {
		delete(s.values, pieceKey(name, piece))
	}
}

// add stores a value. The value of a host setting is split into pieces, between UTF-8 characters.
func (s Settings) add(name, value string) {
	if row := settings.Find(name); row == nil || !row.OfHost() {
		s.values[name] = value
		return
	}
	for piece := 1; value != ""; piece++ {
		end := min(len(value), maxSettingBytes)
		for end < len(value) && !utf8.RuneStart(value[end]) {
			end--
		}
		s.values[pieceKey(name, piece)] = value[:end]
		value = value[end:]
	}
}

// SettingsEpoch returns the newest epoch of the settings that has a file, or 0. It costs one
// listing. The writer of that file may not have finished yet.
func SettingsEpoch(fsys fsbackend.FS) (cluster.Epoch, error) {
	all, err := settingsEpochs(fsys)
	if len(all) == 0 {
		return 0, err
	}
	return cluster.Epoch(all[len(all)-1]), nil
}
