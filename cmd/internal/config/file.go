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
	line      int  // 0 = unknown
	isNull    bool // there is no value
	isSection bool // the value has keys, or lists, of its own
}

// errUnknownKey tags the error about a key that is no setting. Its text has no value.
var errUnknownKey = errors.New("unknown key")

// decodeFile returns the settings in the content of a configuration file, by their names. A file
// may have settings of other commands, but none that no command knows.
func decodeFile(file string, content []byte) (map[string]value, error) {
	text := parse.Text(content)
	entries, err := parseFile(filepath.Ext(file), text)
	if err != nil {
		at := bytes.IndexRune(text, '\u00a0') // from a web page, and invisible in an editor
		if at >= 0 && !errors.Is(err, yamldoc.ErrNoBreakSpace) {
			err = fmt.Errorf("%w; line %d has a no-break space: type a normal one", err, lineAt(text, int64(at)))
		}
		return nil, fault.Wrap(fault.Invalid, err, "read the configuration file %s", file)
	}
	values := map[string]value{}
	for _, e := range entries {
		e.source = source{Kind: fromFile, File: file, Line: e.line}
		name := settings.Spelled(parse.Trim(e.key))
		location := e.location()
		known := slices.Contains(hostNames, name)
		former, twice := values[name]
		switch {
		case !known:
			err := fault.New(fault.Invalid, "%s: unknown key %.60q; %s", location, e.key, adviceForKey(name))
			return nil, fault.Tag(err, errUnknownKey)
		case e.isSection:
			return nil, fault.New(fault.Invalid, "%s: settings are not nested; write the value right after the key",
				e.where(name))
		case !e.isNull && !e.isList && e.text == "" && (name == "sigv2" || name == "default-cors"):
			e.text = "false" // as 0.1.0 read it: the default would allow more
		case e.isNull && e.readings != nil && !twice: // it has no effect, but its author may think so
			e.isDefault = true
		case e.isNull, !e.isList && e.text == "" && !takesText(name): // as in a template that is not filled in
			continue
		case name == "root-password":
			return nil, fault.New(fault.Invalid, "%s: everybody may be able to read this file: write root-password "+
				"into a file of its own, and name that in root-password-file", location)
		case twice && !former.isDefault && (former.text != e.text || !slices.Equal(former.items, e.items)):
			return nil, fault.New(fault.Invalid, "%s is set again, after %s; remove one of them", e.where(name),
				former.where(name))
		}
		values[name] = e.value
	}
	return values, nil
}

// takesText reports whether an empty text is a value of a setting. For ostor serve, an empty listen
// is any free port.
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
	// A text with settings is valid in only one of these, or means the same in both JSON and YAML.
	for _, parse := range []func([]byte) ([]entry, error){parseJSON, parseTOML, parseYAML} {
		if entries, err := parse(text); err == nil {
			return entries, nil
		}
	}
	return nil, fault.New(fault.Invalid, "it is not valid YAML, TOML or JSON; name it .yaml, .toml or .json to see "+
		"what is wrong")
}
