package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
)

const settingsDir = "control/settings"

// Limits of the settings.
const (
	maxSettings     = 256
	maxSettingBytes = 256 // the maximum length of a key, and of a value
	keptSettings    = 3   // how many epochs of the settings are kept
)

var settingsKind = control.Kind{Name: "settings", Version: 1}

// Settings are the settings that an administrator makes for the whole cluster. A Settings value is
// immutable: [PutSettings] publishes a new epoch, and every [Topology] adopts that epoch.
type Settings struct {
	Epoch  cluster.Epoch     // counts from 1; 0 = nothing was ever set
	values map[string]string // may include settings that only a newer ostor knows
}

// File returns the name of the file with these settings.
func (s Settings) File() string { return settingsDir + "/" + epochName(s.Epoch) }

// Setting is the key and the value of one setting.
type Setting struct{ Key, Value string }

// On reports whether a known setting is switched on.
func (s Settings) On(key string) bool { return s.value(key) == "1" }

// Number returns the value of a known setting.
func (s Settings) Number(key string) int {
	n, err := strconv.Atoi(s.value(key))
	if err != nil { // a newer ostor may have stored a value that is not a number
		k, _ := knownSetting(key)
		return k.Default
	}
	return n
}

// LifecycleDay returns how long a day of the lifecycle rules lasts.
func (s Settings) LifecycleDay() time.Duration {
	return time.Duration(s.Number(SettingLifecycleDay)) * time.Second
}

// UploadExpiry returns the time without a new part after which an unfinished upload is aborted, or
// 0 if uploads stay for ever. A shorter [Settings.LifecycleDay] shortens this time in proportion.
func (s Settings) UploadExpiry() time.Duration {
	scale := s.LifecycleDay().Seconds() / (24 * time.Hour).Seconds()
	seconds := float64(s.Number(SettingAbandonedUploads)) * scale
	return time.Duration(seconds * float64(time.Second)).Round(time.Microsecond)
}

// IsSet reports whether somebody has given a setting a value, even if that is its default.
func (s Settings) IsSet(key string) bool {
	_, ok := s.values[key]
	return ok
}

// value returns the stored value of a setting, or else its default. It returns "" for a setting
// that is neither stored nor known.
func (s Settings) value(key string) string {
	if v, ok := s.values[key]; ok {
		return v
	}
	if k, ok := knownSetting(key); ok {
		return strconv.Itoa(k.Default)
	}
	return ""
}

// All returns all settings, sorted by key. A setting that was never set has its default. The result
// leaves out the cluster-wide values for host settings: see [Settings.ForHosts].
func (s Settings) All() []Setting {
	keys := map[string]string{}
	for _, k := range KnownSettings {
		keys[k.Key] = strconv.Itoa(k.Default)
	}
	maps.Copy(keys, s.values)
	maps.DeleteFunc(keys, func(key, _ string) bool { return strings.HasPrefix(key, hostPrefix) })
	var all []Setting
	for _, k := range slices.Sorted(maps.Keys(keys)) {
		all = append(all, Setting{k, keys[k]})
	}
	return all
}

// LoadSettings returns the newest settings, or the defaults when nothing was ever set. It skips an
// epoch whose writer was interrupted. It returns fault.Corrupt when the newest complete epoch is
// damaged: an older one could allow actions that were forbidden since.
func LoadSettings(fsys fsbackend.FS) (Settings, error) {
	epochs, err := settingsEpochs(fsys)
	if err != nil {
		return Settings{}, err
	}
	for _, e := range slices.Backward(epochs) {
		s, err := readSettings(fsys, e)
		if isUnfinished(err) || errors.Is(err, fault.NotFound) {
			continue
		}
		return s, err
	}
	return Settings{}, nil
}

func readSettings(fsys fsbackend.FS, epoch uint64) (Settings, error) {
	name := settingsDir + "/" + epochName(cluster.Epoch(epoch))
	b, err := readFile(fsys, name)
	if err != nil {
		return Settings{}, fmt.Errorf("discovery: settings: %w", err)
	}
	s, err := DecodeSettings(b)
	if fault.IsNewer(err) {
		return Settings{}, fmt.Errorf("discovery: settings file %s: %w", name, err)
	}
	if err != nil {
		return Settings{}, fmt.Errorf("discovery: settings file %s (remove it to return to the settings before it): %w",
			name, err)
	}
	if uint64(s.Epoch) != epoch {
		return Settings{}, misplaced(name, fmt.Sprintf("settings file of epoch %d", s.Epoch))
	}
	return s, nil
}

// isUnfinished reports whether err says that a control file is empty or truncated, as it is when
// its writer was interrupted.
func isUnfinished(err error) bool {
	return errors.Is(err, control.ErrEmpty) || errors.Is(err, control.ErrCut)
}

// settingsRecord returns the directory of the settings, in which each epoch has a file.
func settingsRecord(fsys fsbackend.FS) epochs {
	return epochs{fs: fsys, id: settingsID, dir: settingsDir, what: "settings", kept: keptSettings}
}

// settingsEpochs returns the epochs that have a file, ascending.
func settingsEpochs(fsys fsbackend.FS) ([]uint64, error) {
	r := settingsRecord(fsys)
	all, err := r.list()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return all, err
}

// PutSettings changes some settings and keeps the others. It returns the new settings, which are
// durable then. Gateways adopt them at their next poll. It returns fault.Invalid for a key or value
// that this program does not know, and the errors of [LoadSettings]. When several hosts change
// settings at the same time, no change is lost. Values may have a unit or be a word, such as 2TB,
// 5m or off; they are stored as plain numbers.
func PutSettings(fsys fsbackend.FS, changes ...Setting) (Settings, error) {
	changed := map[string]string{}
	for _, c := range changes {
		value, err := c.stored()
		if err != nil {
			return Settings{}, err
		}
		changed[c.Key] = value
	}
	return SettingsChange{Set: changed}.Publish(fsys)
}

// settingsFile is the content of a settings file.
type settingsFile struct {
	Epoch    cluster.Epoch     `json:"epoch"`
	Settings map[string]string `json:"settings"`
}

// Append encodes s as a control file (internal/control/FORMAT.md, "settings"), and appends the
// bytes to b.
func (s Settings) Append(b []byte) []byte {
	return control.Append(b, settingsKind, settingsFile{s.Epoch, s.values})
}

// DecodeSettings decodes the output of Append. It returns the errors of [control.Decode], and
// fault.Corrupt for impossible values.
func DecodeSettings(b []byte) (Settings, error) {
	// A settings file of release 0.1.0 is converted to the current format first.
	b, err := format1.Translate(b)
	if err != nil {
		return Settings{}, err
	}
	var f settingsFile
	if err := control.Decode(b, settingsKind, &f); err != nil {
		return Settings{}, err
	}
	if f.Epoch == 0 || len(f.Settings) > maxSettings {
		return Settings{}, fault.New(fault.Corrupt,
			"settings: epoch %d with %d settings, want an epoch from 1 and at most %d settings",
			f.Epoch, len(f.Settings), maxSettings)
	}
	for k, v := range f.Settings {
		if k == "" || len(k) > maxSettingBytes || len(v) > maxSettingBytes {
			return Settings{}, fault.New(fault.Corrupt,
				"settings: key %.20q has %d bytes, want 1 to %d; its value has %d bytes, want at most %[3]d",
				k, len(k), maxSettingBytes, len(v))
		}
	}
	return Settings{f.Epoch, f.Settings}, nil
}
