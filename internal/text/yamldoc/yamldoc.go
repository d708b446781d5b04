// Package yamldoc reads the YAML files that people write: settings, files to apply and the sign-on
// file. [Parse] checks a document, and a [Reader] turns its nodes into values.
//
// It uses only the parser of package yaml. The decoder would make a number of the name 0123, forget
// lines, quote misplaced secrets, and compare each key with all others. Here time and memory grow
// in proportion to the text. Errors name the line. The package has no goroutines or locks.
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
	maxValues     = 2_000_000 // the parser needs some hundred bytes for each
	maxAliasBytes = 64 << 20  // of all that aliases repeat
	nodeBytes     = 32        // what a node counts there, without its text
)

// Parse returns the only document in a text of YAML or JSON, or nil if there is none. Empty
// documents do not count. The keys of each mapping are scalars and differ, and they include those
// that << brings in. Values may be aliases: see [Target].
func Parse(text []byte) (root *yaml.Node, err error) {
	if countSigns(text) > maxValues {
		return nil, fmt.Errorf("it has more than %d keys, items and comments, the limit for YAML", maxValues)
	}
	if json.Valid(text) && utf8.Valid(text) {
		text = jsonToken.ReplaceAllFunc(text, respell)
	}
	c := checker{sizes: map[*yaml.Node]int{}}
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err := d.Decode(&document); err == io.EOF {
			return root, nil
		} else if err != nil {
			return nil, explainSyntax(string(text), err.Error())
		}
		n := document.Content[0]
		switch _, err := c.check(n); {
		case err != nil:
			return nil, err
		case IsNull(n), n.Kind == yaml.MappingNode && len(n.Content) == 0:
		case root != nil:
			return nil, mistake(document.Line, "a second YAML document begins; remove the ---")
		default:
			root = n
		}
	}
}

// countSigns counts the signs that can begin a key, an item or a comment. The parser builds nothing
// without one, and all of a document before anybody can look at it.
func countSigns(text []byte) (signs int) {
	for i, b := range text {
		switch b {
		case ',', '[', '{', '#':
			signs++
		case '-', '?', ':': // only before a blank, and Unicode has more line ends than CR and LF
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= utf8.RuneSelf {
				signs++
			}
		}
	}
	return signs
}

var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\t`)

// respell replaces what JSON allows and package yaml refuses: some escapes in strings, and tabs.
func respell(token []byte) []byte {
	var s string
	if json.Unmarshal(token, &s) != nil {
		return []byte(" ")
	}
	return strconv.AppendQuote(nil, s)
}

var bareVariable = regexp.MustCompile(`[\[{,]\s*([\w-]+:\s+)?[\w./-]*\$\{`)

// ErrNoBreakSpace is the cause of a mistake that comes from a web page, and that no editor shows.
var ErrNoBreakSpace = errors.New("a no-break space (U+00A0); write a plain one")

// explainSyntax names the likely cause of an error of package yaml.
func explainSyntax(text, message string) error {
	alias, unknown := strings.CutPrefix(strings.TrimSuffix(message, "' referenced"), "yaml: unknown anchor '")
	number := 0
	for line := range strings.Lines(text) {
		number++
		switch code, _, _ := strings.Cut(strings.TrimLeft(line, " \t"), "#"); {
		case !utf8.ValidString(line):
			return fmt.Errorf("line %d is not UTF-8; save the file in that encoding", number)
		case strings.HasPrefix(code, "```"), strings.HasPrefix(code, "//"):
			return fmt.Errorf("line %d is neither YAML nor JSON; remove it, or begin it with #", number)
		case strings.Contains(code, "\u00a0"):
			return fmt.Errorf("line %d has %w", number, ErrNoBreakSpace)
		case strings.Contains(message, "expected ','") && bareVariable.MatchString(code):
			return mistake(number, `between { } or [ ], put a value with a variable in quotes, as in "${NAME}"`)
		case unknown && strings.Contains(line, "*"+alias): // the message has the word, which may be a secret
			return mistake(number, "this alias has no anchor; put a value that begins with * in quotes")
		}
	}
	return fmt.Errorf("%s; indent with spaces, close all brackets, and put values that begin with a sign in quotes",
		strings.TrimPrefix(message, "yaml: "))
}

// checker visits each node once, in the order of the text.
type checker struct {
	sizes    map[*yaml.Node]int // of the anchors that have ended
	repeated int                // by all aliases so far
	merged   int                // keys that all << have brought in so far
}

// check returns the size that a node has with its aliases written out.
func (c *checker) check(n *yaml.Node) (size int, err error) {
	if n.Kind == yaml.AliasNode {
		size, ended := c.sizes[n.Alias]
		if !ended {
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

// flatten checks the keys of a mapping, and replaces << by what it brings in. The first value of a
// key wins, and the mapping's own keys come first.
func (c *checker) flatten(n *yaml.Node) error {
	var content, merged []*yaml.Node
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := Target(pair[0])
		line := pair[0].Line
		switch first, twice := lines[key.Value]; {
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
	for _, from := range merged {
		if from.Kind != yaml.MappingNode {
			return mistake(lines["<<"], "<< wants keys with their values, as in <<: *name")
		}
		c.merged += len(from.Content) / 2
		if c.merged > maxValues { // each level of << copies them again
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

// Items returns the targets of the items of a list. Any other value is a list of one.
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

// HasTag reports whether YAML has taken a first word with ! for a tag, and so dropped it.
func HasTag(n *yaml.Node) bool { return !strings.HasPrefix(n.ShortTag(), "!!") }

func mistake(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}
