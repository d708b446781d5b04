// Package yamldoc reads the YAML files that people write: settings, files to apply and the sign-on
// file. [Parse] checks a document, and a [Reader] turns its nodes into values.
//
// It uses only the parser of package yaml, and not its decoder. The decoder would turn the name
// 0123 into a number, lose line numbers, quote misplaced secrets, and compare each key with all
// others. In this package, time and memory grow in proportion to the text, and errors name the
// line. The package has no goroutines or locks.
package yamldoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

const (
	maxValues     = 2_000_000 // limits memory: the parser needs some hundred bytes for each value
	maxAliasBytes = 64 << 20  // the limit on the total size of what aliases repeat
	nodeBytes     = 32        // what each node counts towards maxAliasBytes, besides its text
)

// Parse returns the only document in a text of YAML or JSON, or nil if there is none. Empty
// documents do not count. In the result, the keys of each mapping are distinct scalars, and the
// merge key << is replaced by the keys that it brings in. Values may be aliases: see [Target].
func Parse(text []byte) (root *yaml.Node, err error) {
	if countSigns(text) > maxValues {
		return nil, fmt.Errorf("it has more than %d keys, items and comments, the limit for YAML", maxValues)
	}

	// JSON is almost YAML. Rewrite the tabs and strings that the parser would refuse.
	if json.Valid(text) && utf8.Valid(text) {
		text = jsonToken.ReplaceAllFunc(text, respell)
	}

	// Read all documents. Exactly one of them may have content.
	c := checker{sizes: map[*yaml.Node]int{}}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if err == io.EOF {
			return root, nil
		}
		if err != nil {
			return nil, explainSyntax(string(text), err.Error())
		}
		n := document.Content[0]
		if _, err := c.check(n); err != nil {
			return nil, err
		}
		isEmptyMapping := n.Kind == yaml.MappingNode && len(n.Content) == 0
		if IsNull(n) || isEmptyMapping {
			continue
		}
		if root != nil {
			return nil, mistake(document.Line, "a second YAML document begins; remove the ---")
		}
		root = n
	}
}

// countSigns counts the characters that can begin a key, an item or a comment. The parser builds no
// node without such a character, so the count bounds the parser's memory in advance. A later check
// would not do, because the parser builds a whole document before it returns.
func countSigns(text []byte) (signs int) {
	for i, b := range text {
		switch b {
		case ',', '[', '{', '#':
			signs++
		case '-', '?', ':':
			// These three characters count only if white space follows them. A following byte
			// outside of ASCII is taken for white space, because it may begin a Unicode line end.
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= utf8.RuneSelf {
				signs++
			}
		}
	}
	return signs
}

// jsonToken matches a string of JSON, or a tab outside of one.
var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\t`)

// respell rewrites a token of jsonToken so that package yaml accepts it. That package refuses tabs,
// and some of the escapes that JSON allows in strings.
func respell(token []byte) []byte {
	var s string
	if json.Unmarshal(token, &s) != nil {
		return []byte(" ") // the token is a tab
	}
	return strconv.AppendQuote(nil, s)
}

// bareVariable matches an unquoted ${NAME} between brackets or braces, where YAML takes its brace
// for syntax.
var bareVariable = regexp.MustCompile(`[\[{,]\s*([\w-]+:\s+)?[\w./-]*\$\{`)

// ErrNoBreakSpace is wrapped in the error about a no-break space. Such a space comes with text that
// is copied from a web page, and editors do not show it.
var ErrNoBreakSpace = errors.New("a no-break space (U+00A0); write a plain one")

// explainSyntax returns an error that names the likely cause of a syntax error. text is the
// document, and message is the error of package yaml.
func explainSyntax(text, message string) error {
	// If the message is "yaml: unknown anchor 'NAME' referenced", take NAME out of it.
	alias, isUnknownAlias := strings.CutPrefix(strings.TrimSuffix(message, "' referenced"), "yaml: unknown anchor '")

	// Look for the first line with a common mistake.
	number := 0
	for line := range strings.Lines(text) {
		number++
		// The variable "code" is the line without its indentation and its comment.
		code, _, _ := strings.Cut(strings.TrimLeft(line, " \t"), "#")
		switch {
		case !utf8.ValidString(line):
			return fmt.Errorf("line %d is not UTF-8; save the file in that encoding", number)
		case strings.HasPrefix(code, "```"), strings.HasPrefix(code, "//"):
			return fmt.Errorf("line %d is neither YAML nor JSON; remove it, or begin it with #", number)
		case strings.Contains(code, "\u00a0"):
			return fmt.Errorf("line %d has %w", number, ErrNoBreakSpace)
		case strings.Contains(message, "expected ','") && bareVariable.MatchString(code):
			return mistake(number, `between { } or [ ], put a value with a variable in quotes, as in "${NAME}"`)
		case isUnknownAlias && strings.Contains(line, "*"+alias):
			// Do not pass on the parser's message. It quotes the alias, which may really be a
			// secret.
			return mistake(number, "this alias has no anchor; put a value that begins with * in quotes")
		}
	}
	return fmt.Errorf("%s; indent with spaces, close all brackets, and put values that begin with a sign in quotes",
		strings.TrimPrefix(message, "yaml: "))
}

// checker enforces the limits on aliases and merge keys. It visits each node once, in the order of
// the text.
type checker struct {
	sizes    map[*yaml.Node]int // the expanded size of each node with an anchor, once it is completely visited
	repeated int                // the total size that aliases have repeated so far
	merged   int                // the number of keys that << has brought in so far
}

// check checks a node and its children, and returns the size that the node would have with its
// aliases expanded.
func (c *checker) check(n *yaml.Node) (size int, err error) {
	if n.Kind == yaml.AliasNode {
		// The size of the anchored node is not known yet if the alias lies inside that node.
		size, isComplete := c.sizes[n.Alias]
		if !isComplete {
			return 0, mistake(n.Line, "the value of this alias contains itself")
		}
		c.repeated += size
		if c.repeated > maxAliasBytes {
			return 0, mistake(n.Line, "the aliases repeat more than %dMiB, the limit for YAML", maxAliasBytes>>20)
		}
		return size, nil
	}
	size = nodeBytes + len(n.Value)
	for _, child := range n.Content {
		more, err := c.check(child)
		if err != nil {
			return 0, err
		}
		size += more
	}
	if n.Anchor != "" {
		c.sizes[n] = size
	}
	if n.Kind == yaml.MappingNode {
		return size, c.flatten(n)
	}
	return size, nil
}

// flatten checks the keys of a mapping, and replaces the merge key << by the keys that it brings
// in. The mapping's own keys win over merged ones, and earlier merged keys win over later ones.
func (c *checker) flatten(n *yaml.Node) error {
	// Collect the mapping's own pairs, and the mappings that its merge key << names. The map
	// "lines" has the line number of each key.
	var content, merged []*yaml.Node
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := Target(pair[0])
		line := pair[0].Line
		first, twice := lines[key.Value]
		switch {
		case key.Kind != yaml.ScalarNode:
			return mistake(line, "a key must be a word; is this a template with {{ }} that nothing has filled in?")
		case twice:
			return mistake(line, "%.40q is there twice, also in line %d; remove one", key.Value, first)
		case key.ShortTag() == "!!merge":
			merged = Items(Target(pair[1]))
		default:
			content = append(content, key, pair[1])
		}
		lines[key.Value] = line
	}

	// Add the merged pairs whose keys are not there yet.
	for _, from := range merged {
		if from.Kind != yaml.MappingNode {
			return mistake(lines["<<"], "<< wants keys with their values, as in <<: *name")
		}
		c.merged += len(from.Content) / 2
		if c.merged > maxValues { // nested merges copy the same keys again at each level
			return mistake(lines["<<"], "<< brings in more than %d keys, the limit for YAML", maxValues)
		}
		for pair := range slices.Chunk(from.Content, 2) {
			if _, has := lines[pair[0].Value]; !has {
				content = append(content, pair...)
				lines[pair[0].Value] = pair[0].Line
			}
		}
	}
	n.Content = content
	return nil
}

// Target returns the node that an alias stands for, and any other node as it is.
func Target(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// Items returns the items of a list, with aliases resolved. Any other value counts as a list of
// one.
func Items(n *yaml.Node) (all []*yaml.Node) {
	if n.Kind != yaml.SequenceNode {
		return []*yaml.Node{n}
	}
	for _, item := range n.Content {
		all = append(all, Target(item))
	}
	return all
}

// IsNull reports whether a value is missing, or is ~ or null.
func IsNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

// HasTag reports whether a value begins with !, so that YAML has taken its first word for a tag and
// removed it from the value.
func HasTag(n *yaml.Node) bool { return !strings.HasPrefix(n.ShortTag(), "!!") }

// mistake returns an error whose text begins with the number of a line.
func mistake(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}
