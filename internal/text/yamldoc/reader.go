package yamldoc

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Reader turns the nodes of [Parse] into values, and collects the mistakes. It refuses unknown
// fields and missing values. Its errors never quote a misplaced value, which may be a secret.
type Reader struct {
	// Key, if not nil, normalizes each key before its field is looked up.
	Key func(string) string
	// Text, if not nil, can change or refuse the text of each value.
	Text func(string) (string, error)

	mistakes []error // the first maxMistakes mistakes
	count    int     // the number of all mistakes
}

// maxMistakes is how many mistakes an error lists.
const maxMistakes = 20

// Fields maps the name of each field of an object to the function that reads its value. Aliases are
// resolved before that function is called.
type Fields map[string]func(*yaml.Node)

// Object reads a YAML mapping, and calls the function of each field that it has. The known fields
// are those of all parts together. Any other key is recorded as a mistake.
func (r *Reader) Object(n *yaml.Node, parts ...Fields) {
	known := Fields{}
	for _, part := range parts {
		maps.Copy(known, part)
	}
	if n.Kind != yaml.MappingNode {
		r.Fail(n.Line, "want fields, each with a colon and a space: %s", known)
		return
	}

	// The content alternates between keys and values.
	var seen []string
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0].Value
		line := pair[0].Line
		if r.Key != nil {
			key = r.Key(key)
		}
		// In "key:value" without a space, YAML takes the value for a part of the key. It may be a
		// secret, so errors quote only the text before the colon.
		name, _, lacksSpace := strings.Cut(pair[0].Value, ":")
		switch {
		case slices.Contains(seen, key):
			r.Fail(line, "%s is there twice; remove one", key)
		case known[key] != nil:
			seen = append(seen, key)
			known[key](Target(pair[1]))
		case lacksSpace:
			r.Fail(line, "write a space after the colon of %.40q", name)
		default:
			r.Fail(line, "unknown field %.40q; the fields here are %s", name, known)
		}
	}
}

// String lists the names of the fields.
func (f Fields) String() string { return strings.Join(slices.Sorted(maps.Keys(f)), ", ") }

// List returns a function for [Fields] that reads a list into *to, with item for each element. A
// single value counts as a list of one.
func List[T any](r *Reader, to *[]T, item func(*yaml.Node) T) func(*yaml.Node) {
	return func(n *yaml.Node) {
		*to = nil
		if IsNull(n) { // the list is null if the file was cut off behind its key
			r.Fail(n.Line, "the list is missing; write [] for an empty one")
			return
		}
		for _, n := range Items(n) {
			*to = append(*to, item(n))
		}
	}
}

// Value returns a function for [Fields] that parses the text of a scalar with read, into *to.
// YAML's own types play no part, so names such as 007 and no stay strings.
func Value[T any](r *Reader, to *T, read func(string) (T, error)) func(*yaml.Node) {
	return func(n *yaml.Node) {
		text, err := r.text(n)
		if err == nil {
			*to, err = read(text)
		}
		if err != nil {
			r.Fail(n.Line, "%v", err)
		}
	}
}

// text returns the trimmed text of a node. If r.Text is set, the text is first passed through it.
// text fails unless the node is a single value without a tag.
func (r *Reader) text(n *yaml.Node) (string, error) {
	switch text := parse.Trim(n.Value); {
	case n.Kind != yaml.ScalarNode:
		return "", errors.New("want one value, not a list or fields")
	case HasTag(n) || n.ShortTag() == "!!binary":
		return "", errors.New("tags are not supported; put a value that begins with ! in quotes")
	case text == "" || IsNull(n):
		return "", errors.New("the value is missing")
	case r.Text != nil:
		return r.Text(text)
	default:
		return text, nil
	}
}

// Fail records a mistake in the given line of the file.
func (r *Reader) Fail(line int, format string, args ...any) {
	r.count++
	if r.count <= maxMistakes {
		r.mistakes = append(r.mistakes, mistake(line, format, args...))
	}
}

// Note is like Fail, for errors that already name their line, or that belong to no line.
func (r *Reader) Note(mistakes ...error) {
	r.count += len(mistakes)
	r.mistakes = append(r.mistakes, mistakes[:min(len(mistakes), maxMistakes-len(r.mistakes))]...)
}

// Mistakes returns how many mistakes there are so far.
func (r *Reader) Mistakes() int { return r.count }

// Err returns nil if there were no mistakes. Otherwise it returns a fault.Invalid that lists the
// first mistakes, one on each line, after the name of the file.
func (r *Reader) Err(file string) error {
	var all []error
	for _, err := range r.mistakes {
		all = append(all, fault.Wrap(fault.Invalid, err, "%s", file))
	}
	if r.count > maxMistakes {
		all = append(all, fault.New(fault.Invalid, "%s: %d mistakes in all", file, r.count))
	}
	return errors.Join(all...)
}
