package config

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/text/parse"
	"ostor/internal/text/yamldoc"
)

// entry is a key of a configuration file with its value.
type entry struct {
	value
	key       string
	line      int  // 0 if the line is unknown
	isNull    bool // the key has no value
	isSection bool // the value is nested: it contains keys or lists
}

// errUnknownKey tags the error about a key that is not a setting. That error quotes only the key
// and no value, so it is safe to log.
var errUnknownKey = errors.New("unknown key")

// decodeFile returns the settings in the content of a configuration file, by their names. A file
// may have settings of other commands, but a key that no command knows is an error.
func decodeFile(file string, content []byte) (map[string]value, error) {
	text := parse.Text(content)
	entries, err := parseFile(filepath.Ext(file), text)
	if err != nil {
		// Point out a no-break space as a likely cause. It gets into a file by pasting from a web
		// page, and is invisible in an editor.
		at := bytes.IndexRune(text, '\u00a0')
		if at >= 0 && !errors.Is(err, yamldoc.ErrNoBreakSpace) {
			err = fmt.Errorf("%w; line %d has a no-break space: type a normal one", err, lineAt(text, int64(at)))
		}
		return nil, fault.Wrap(fault.Invalid, err, "read the configuration file %s", file)
	}

	// Check each entry, and keep its value under the name of its setting.
	values := map[string]value{}
	for _, e := range entries {
		e.source = source{Kind: fromFile, File: file, Line: e.line}
		name := settings.Spelled(parse.Trim(e.key))
		location := e.location()
		known := slices.Contains(hostNames, name)
		former, twice := values[name]
		isEmptyText := !e.isNull && !e.isList && e.text == ""
		emptyMeansFalse := name == "sigv2" || name == "default-cors"
		differs := former.text != e.text || !slices.Equal(former.items, e.items)
		switch {
		case !known:
			err := fault.New(fault.Invalid, "%s: unknown key %.60q; %s", location, e.key, adviceForKey(name))
			return nil, fault.Tag(err, errUnknownKey)
		case e.isSection:
			return nil, fault.New(fault.Invalid, "%s: settings are not nested; write the value right after the key",
				e.where(name))
		case isEmptyText && emptyMeansFalse:
			// Keep the rule of release 0.1.0 that an empty text means false for this setting.
			// Falling back to the default, which is true, would allow more requests.
			e.text = "false"
		case e.isNull && e.readings != nil && !twice:
			// The parser has found no value, but the line looks as if it had one, as in "key:
			// #abc". Keep the entry, so that noteWritten can warn of it.
			e.isDefault = true
		case e.isNull, isEmptyText && !takesText(name):
			// Skip a key without a value, such as one in a template that was not filled in.
			continue
		case name == "root-password":
			return nil, fault.New(fault.Invalid, "%s: everybody may be able to read this file: write root-password "+
				"into a file of its own, and name that in root-password-file", location)
		// A key may appear twice only with the same value, or if the earlier line had no value.
		case twice && !former.isDefault && differs:
			return nil, fault.New(fault.Invalid, "%s is set again, after %s; remove one of them", e.where(name),
				former.where(name))
		}
		values[name] = e.value
	}
	return values, nil
}

// takesText reports whether a setting's value is text, so that the empty text is a valid value. For
// example, an empty listen makes ostor serve take any free port.
func takesText(name string) bool { return settings.Get(name).Type.Form == settings.FormText }

// adviceForKey says what to write instead of a key that is not a setting.
func adviceForKey(name string) string {
	if s := settings.ClusterSettingFor(name); s != nil {
		return adviceForCluster(s.Name)
	}
	if name == "mount" {
		return "name the ostor directory as an argument, or in OSTOR_MOUNT"
	}
	if meant, ok := settings.Similar(name, hostNames); ok {
		return "did you mean " + meant + "?"
	}
	return "keys have the names of the flags in --help, such as listen"
}

// parseFile returns the entries of a file with this extension.
func parseFile(extension string, text []byte) ([]entry, error) {
	switch strings.ToLower(extension) {
	case ".yaml", ".yml":
		return parseYAML(text)
	case ".json":
		return parseJSON(text)
	case ".toml":
		return parseTOML(text)
	case ".env", ".dotenv":
		return parseVariables(text)
	}
	// The extension is unknown, so try each format. The order does not matter: a text with settings
	// is valid in only one of them, or means the same in JSON and in YAML.
	for _, parse := range []func([]byte) ([]entry, error){parseJSON, parseTOML, parseYAML} {
		if entries, err := parse(text); err == nil {
			return entries, nil
		}
	}
	return nil, fault.New(fault.Invalid, "it is not valid YAML, TOML or JSON; name it .yaml, .toml or .json to see "+
		"what is wrong")
}
