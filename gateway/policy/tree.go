package policy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"ostor/internal/text/parse"
)

// kind is the type of a JSON value.
type kind uint8

const (
	text kind = iota
	number
	boolean
	null
	array
	object
)

// node is a JSON value with its position in the document.
type node struct {
	kind   kind
	s      string   // a text, or the literal of a number or boolean
	names  []string // for an object, the name of each of its items; no duplicates
	items  []*node
	offset int
}

// member returns the member of an object with the given name, or nil.
func (n *node) member(name string) *node {
	if i := slices.Index(n.names, name); i >= 0 {
		return n.items[i]
	}
	return nil
}

// or returns n, or other when n is nil.
func (n *node) or(other *node) *node {
	if n == nil {
		return other
	}
	return n
}

// parser parses one document.
type parser struct {
	// The fields "customer", "trust" and "roles" say which function parses the document:
	// ParseCustomer sets "customer", ParseWithRoles sets "roles", and ParseTrust sets both "trust"
	// and "roles".
	customer, trust, roles bool

	doc           []byte
	dec           *json.Decoder
	questionMarks int // how many question marks the document's strings have

	identity bool // the policy belongs to a user, a group or a key, and not to a bucket
}

// fail returns an error at a byte offset in the document. path names the faulty element, and is ""
// for the whole document.
func (p *parser) fail(path string, offset int, format string, args ...any) *Error {
	line := 1 + bytes.Count(p.doc[:offset], []byte{'\n'})
	column := offset - bytes.LastIndexByte(p.doc[:offset], '\n')
	return &Error{Path: path, Line: line, Column: column, Message: fmt.Sprintf(format, args...)}
}

// at returns an error at the position of the JSON value n. path names the faulty element.
func (p *parser) at(n *node, path, format string, args ...any) error {
	return p.fail(path, n.offset, format, args...)
}

// only returns an error if the object n has a member that is not among the given names.
func (p *parser) only(n *node, path string, names ...string) error {
	for i, name := range n.names {
		if !slices.Contains(names, name) {
			return p.at(n.items[i], path, "unknown element %q", name)
		}
	}
	return nil
}

// tree parses the whole document. It refuses objects with two members of the same name, because
// JSON parsers do not agree on their meaning.
func (p *parser) tree() (*node, error) {
	p.dec = json.NewDecoder(bytes.NewReader(p.doc))
	p.dec.UseNumber()
	const rootDepth = 0
	root, err := p.value(rootDepth)
	if err != nil {
		return nil, err
	}
	if _, err := p.dec.Token(); err != io.EOF {
		return nil, p.fail("", int(p.dec.InputOffset()), "there is more text after the policy")
	}
	return root, nil
}

// token returns the next JSON token and the offset of its end.
func (p *parser) token() (json.Token, int, error) {
	t, err := p.dec.Token()
	end := int(p.dec.InputOffset())
	if err != nil {
		offset, cause, _ := parse.JSONMistake(p.doc)
		if cause != "" {
			cause = ": " + cause
		}
		return nil, end, p.fail("", offset, "the policy is not valid JSON%s", cause)
	}
	return t, end, nil
}

// start returns the offset at which the next value or name begins, after white space and
// separators.
func (p *parser) start() int {
	i := int(p.dec.InputOffset())
	for i < len(p.doc) && bytes.IndexByte([]byte(" \t\r\n,:"), p.doc[i]) >= 0 {
		i++
	}
	return i
}

// value parses the next JSON value, which is nested at the given depth.
func (p *parser) value(depth int) (*node, error) {
	if depth > maxDepth {
		return nil, p.fail("", p.start(), "the policy is nested deeper than %d", maxDepth)
	}
	n := &node{offset: p.start()}
	t, _, err := p.token()
	if err != nil {
		return nil, err
	}
	switch t := t.(type) {
	case string:
		n.kind = text
		n.s = t
		p.questionMarks += strings.Count(t, "?")
	case json.Number:
		n.kind = number
		n.s = t.String()
	case bool:
		n.kind = boolean
		n.s = fmt.Sprint(t)
	case nil:
		n.kind = null
	case json.Delim:
		n.kind = array
		if t == '{' {
			n.kind = object
		}
		return n, p.members(n, depth)
	}
	return n, nil
}

// members parses the items of the array or object n, up to its closing bracket.
func (p *parser) members(n *node, depth int) error {
	for p.dec.More() {
		if n.kind == object {
			offset := p.start()
			t, _, err := p.token()
			if err != nil {
				return err
			}
			name, _ := t.(string) // the decoder returns only strings here
			if slices.Contains(n.names, name) {
				return p.fail("", offset, "the element %q is given twice", name)
			}
			n.names = append(n.names, name)
		}
		item, err := p.value(depth + 1)
		if err != nil {
			return err
		}
		n.items = append(n.items, item)
	}
	_, _, err := p.token() // the closing bracket
	return err
}
