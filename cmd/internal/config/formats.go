package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
	"github.com/subosito/gotenv"
	"go.yaml.in/yaml/v3"

	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/text/parse"
	"ostor/internal/text/yamldoc"
)

// The parsers in this file keep each value as the text that was written. Converting it to a type of
// the file format would change it: for YAML, 012345 is an octal number.

// maxKeys is the most keys that a file may have, which is far more than there are settings. Without
// a limit, parsing could take quadratic time, because the work for one key may grow with the whole
// text.
const maxKeys = 1000

var errManyKeys = fault.New(fault.Invalid, "it has more than %d keys, the limit for settings; is it the right file?",
	maxKeys)

// parseYAML returns the entries of a YAML mapping, in the order of their lines.
func parseYAML(text []byte) (entries []entry, err error) {
	root, err := yamldoc.Parse(text)
	if err != nil || root == nil {
		return nil, err
	}
	if root.Kind != yaml.MappingNode {
		return nil, fault.New(fault.Invalid, "line %d is not a setting; write lines such as region: eu, with a "+
			"space after the colon", root.Line)
	}
	// The content alternates between keys and values.
	if len(root.Content) > 2*maxKeys {
		return nil, errManyKeys
	}
	for pair := range slices.Chunk(root.Content, 2) {
		key := pair[0].Value
		n := pair[1]
		const inList = false
		e, err := yamlEntry(yamldoc.Target(n), inList)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "%.60q in line %d", key, n.Line)
		}
		e.key = key
		e.line = n.Line
		// For a secret, check whether YAML has dropped a part of the line, as it does after " #".
		if s := settings.Find(settings.Spelled(key)); s != nil && s.Hide == settings.HideValue {
			e.written = writtenYAML(text, n)
		}
		entries = append(entries, e)
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return a.line - b.line })
	return entries, nil
}

// yamlEntry converts a YAML value to an entry without key and line. inList is true if the value is
// an item of a list, where another list counts as nesting.
func yamlEntry(n *yaml.Node, inList bool) (e entry, err error) {
	switch tag := n.ShortTag(); {
	// The value begins with !, or is only a word that begins with &. YAML has taken that word for a
	// tag or an anchor.
	case yamldoc.HasTag(n), tag == "!!null" && n.Anchor != "":
		return e, errors.New("YAML drops a word that begins with ! or &; put the value in quotes")
	case tag == "!!null", n.Kind == yaml.MappingNode && len(n.Content) == 0:
		e.isNull = true
	case n.Kind == yaml.MappingNode, n.Kind == yaml.SequenceNode && inList:
		e.isSection = true
	case n.Kind == yaml.SequenceNode:
		e.isList = true
		for _, child := range yamldoc.Items(n) {
			const childInList = true
			item, err := yamlEntry(child, childInList)
			if err != nil {
				return e, err
			}
			e.add(item)
		}
	case tag == "!!binary":
		err = n.Decode(&e.text)
	default:
		e.text = n.Value
		e.isNumber = tag == "!!int" || tag == "!!float"
	}
	return e, err
}

// add appends an item to the list in e. If the item is itself a list or has keys, e counts as
// nested.
func (e *entry) add(item entry) {
	e.items = append(e.items, item.text)
	e.isSection = e.isSection || item.isSection || item.isList
}

// parseJSON returns the entries of a JSON object, including duplicate keys.
func parseJSON(text []byte) (entries []entry, err error) {
	// Decode the whole text first, only to find mistakes.
	var syntax *json.SyntaxError
	var object map[string]json.RawMessage
	if err := json.Unmarshal(text, &object); errors.As(err, &syntax) {
		return nil, fault.New(fault.Invalid, "line %d: %v; JSON has double quotes, no comments and no comma after "+
			"the last value", lineAt(text, syntax.Offset-1), err)
	} else if err != nil {
		return nil, fault.New(fault.Invalid, `it is not a JSON object; write one such as {"region": "eu"}`)
	}
	// Decode again, key by key, because the map hides duplicate keys.
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	// Skip the opening brace.
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	for d.More() {
		if len(entries) == maxKeys {
			return nil, errManyKeys
		}
		key, err := d.Token()
		if err != nil {
			return nil, err
		}
		line := lineAt(text, d.InputOffset())
		var v any
		if err := d.Decode(&v); err != nil {
			return nil, err
		}
		e := jsonEntry(v)
		e.key = key.(string)
		e.line = line
		entries = append(entries, e)
	}
	return entries, nil
}

// jsonEntry converts a decoded JSON value to an entry without key and line.
func jsonEntry(v any) (e entry) {
	switch v := v.(type) {
	case nil:
		e.isNull = true
	case string:
		e.text = v
	case bool:
		e.text = strconv.FormatBool(v)
	case json.Number:
		e.text = v.String()
		e.isNumber = true
	case []any:
		e.isList = true
		for _, item := range v {
			e.add(jsonEntry(item))
		}
	case map[string]any:
		// An empty object counts as no value. Any other object is a nested section.
		e.isNull = len(v) == 0
		e.isSection = len(v) > 0
	}
	return e
}

// parseTOML returns the entries of a TOML file. The header of a table becomes an entry with
// isSection.
func parseTOML(text []byte) (entries []entry, err error) {
	var p unstable.Parser
	keys := 0
	// Count the keys first. Unmarshal takes quadratic time: it compares each key with all earlier
	// ones.
	for p.Reset(text); p.NextExpression(); {
		keys += tomlKeys(p.Expression())
		if keys > maxKeys {
			return nil, errManyKeys
		}
	}

	// Decode the whole text, only to find mistakes.
	if err := toml.Unmarshal(text, new(map[string]any)); err != nil {
		var syntax *toml.DecodeError
		if !errors.As(err, &syntax) {
			return nil, err
		}
		line, _ := syntax.Position()
		return nil, fault.New(fault.Invalid, `line %d: %s; write each key once, and its value in quotes, as in `+
			`trash-for = "7d"`, line, tomlCause(syntax))
	}

	// Collect the entries from the syntax tree, which has each value as it was written.
	for p.Reset(text); p.NextExpression(); {
		// Each expression is either the header of a table, or a key with its value.
		n := p.Expression()
		e := entry{isSection: true}
		if n.Kind == unstable.KeyValue {
			e = tomlEntry(n.Value())
			// TOML reads a word such as 2026#winter as a number and a comment. Also record the
			// whole text, which the author may have meant.
			if v := n.Value(); e.isNumber {
				line, _, _ := bytes.Cut(text[v.Raw.Offset:], []byte("\n"))
				if bytes.HasPrefix(line, []byte(e.text+"#")) {
					e.readings = []string{string(bytes.TrimSpace(line))}
				}
			}
		}
		// A key can consist of several words with dots between them.
		var words []string
		for key := n.Key(); key.Next(); {
			words = append(words, string(key.Node().Data))
			e.line = lineAt(text, int64(key.Node().Raw.Offset))
		}
		e.key = strings.Join(words, ".")
		entries = append(entries, e)
	}
	return entries, p.Error()
}

// tomlKeys counts the keys in a node. Each part of a dotted key counts as one.
func tomlKeys(n *unstable.Node) (keys int) {
	if n.Kind == unstable.Key {
		return 1
	}
	for children := n.Children(); children.Next(); {
		keys += tomlKeys(children.Node())
	}
	return keys
}

// tomlCause returns the text of an error of package toml, without the package's prefix and without
// the details of strconv.
func tomlCause(err error) string {
	//nolint:gocritic // package toml has no types for its causes
	cause, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "toml: "), ": strconv.")
	return cause
}

// tomlEntry converts a TOML value to an entry without key and line.
func tomlEntry(n *unstable.Node) (e entry) {
	switch n.Kind {
	case unstable.InlineTable:
		e.isNull = n.Child() == nil
		e.isSection = n.Child() != nil
	case unstable.Array:
		e.isList = true
		for items := n.Children(); items.Next(); {
			e.add(tomlEntry(items.Node()))
		}
	default:
		e.text = string(n.Data)
		e.isNumber = n.Kind == unstable.Integer || n.Kind == unstable.Float
	}
	return e
}

// parseVariables reads lines such as REGION=eu or OSTOR_REGION=eu. If a variable is set twice, the
// last line wins, as in a shell.
func parseVariables(text []byte) (entries []entry, err error) {
	if err := checkVariables(text); err != nil {
		return nil, err
	}
	variables, err := gotenv.StrictParse(bytes.NewReader(text))
	if err != nil {
		// The error of gotenv is not shown, because it quotes the line, which may have a secret.
		return nil, fault.New(fault.Invalid, "a line is not a variable, or a quote is not closed; write lines such as "+
			"OSTOR_REGION=eu")
	}
	for _, key := range slices.Sorted(maps.Keys(variables)) {
		entries = append(entries, entry{key: strings.TrimPrefix(key, prefix), isNull: variables[key] == "",
			value: value{text: variables[key], written: writtenVariable(text, key, variables)}})
	}
	return entries, nil
}

// maxVariablesBytes limits the size of a file of variables. After a quote that is not closed,
// gotenv takes time quadratic in the length of the remaining text.
const maxVariablesBytes = 64 << 10

var (
	// keyAndValue matches a key and its value. A value in quotes may go on over several lines.
	keyAndValue  = regexp.MustCompile(`(?m)^[^#\n=:]*?([\w.]+)\s*[=:][ \t]*((?:"(?:\\.|[^"])*"|'[^']*')?.*)`)
	usedVariable = regexp.MustCompile(`\$\{?([A-Z0-9_]+)`)
)

// checkVariables refuses a file that gotenv would take too long to expand. For example, each line
// A=$A$A doubles the size of a value.
func checkVariables(text []byte) error {
	if len(text) > maxVariablesBytes {
		return fault.New(fault.Invalid, "it is larger than %s, the limit for a file of variables",
			parse.FormatSize(maxVariablesBytes))
	}
	copies := map[string]int{} // for each variable, how many other values are expanded into it
	total := 0
	for _, assignment := range keyAndValue.FindAllStringSubmatch(lineEnds.Replace(string(text)), -1) {
		name, assigned := assignment[1], assignment[2]
		contained := 0
		for _, used := range usedVariable.FindAllStringSubmatch(assigned, -1) {
			usedName := used[1]
			contained += 1 + copies[usedName]
		}
		copies[name] = contained
		total += 1 + contained
		if total > maxKeys {
			return fault.New(fault.Invalid, "it sets and uses variables more than %d times, the limit", maxKeys)
		}
	}
	return nil
}

// lineAt returns the number of the line that has the byte at an offset.
func lineAt(text []byte, offset int64) int {
	return 1 + bytes.Count(text[:min(max(offset, 0), int64(len(text)))], []byte("\n"))
}
