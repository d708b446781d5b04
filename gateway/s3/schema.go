package s3

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// element describes an element of a request document, and what it may contain. schemas.go has the
// elements of all documents. encoding/xml drops what it does not know, so [DecodeXML] checks each
// token against them first: a filter with a misspelled condition would select all objects.
type element struct {
	name    string
	content content
	needed  bool // its parent is not valid without it
	repeats bool

	children []element // of a group; at most 64
	choices  []choice  // of a group
	values   []string  // of an enumeration; of a refused element, the values that ask for nothing
	refusal  *Error    // of a refused element; its message is the reason
	ifEmpty  *Error    // of a group without children; nil: that is no error in itself

	mostChildren int // of a group; 0 = maxXMLChildren
	mostItems    int // in the document of a root; 0 = maxXMLItems

	aliases    []string // other names of a root
	exact      bool     // a root that has no other name, not even an unknown one
	attributes bool     // it may have attributes
	lenient    bool     // a group whose unknown children are ignored, because none can change its meaning
	emptyIsOK  bool     // a number, boolean or time that may be empty, because that does no harm
}

// content is the kind of what an element contains.
type content uint8

const (
	contentGroup content = iota // elements, in any order
	contentText
	contentEnum
	contentInt32
	contentInt64
	contentBool
	contentTime
	contentETag
	contentRefused // a request for something that ostor does not do
)

// choice is children that exclude each other.
type choice struct {
	names  []string
	needed bool // one of them must be there
}

func group(name string, children ...element) element { return element{name: name, children: children} }

func textOf(name string) element  { return element{name: name, content: contentText} }
func int32Of(name string) element { return element{name: name, content: contentInt32} }
func int64Of(name string) element { return element{name: name, content: contentInt64} }
func boolOf(name string) element  { return element{name: name, content: contentBool} }
func timeOf(name string) element  { return element{name: name, content: contentTime} }
func etagOf(name string) element  { return element{name: name, content: contentETag} }

func enumOf(name string, values ...string) element {
	return element{name: name, content: contentEnum, values: values}
}

// refusedOf returns an element that is only accepted when it is empty or has a harmless value.
func refusedOf(name string, refusal *Error, harmless ...string) element {
	return element{name: name, content: contentRefused, refusal: refusal, values: harmless}
}

func (e element) must() element {
	e.needed = true
	return e
}
func (e element) many() element {
	e.repeats = true
	return e
}

func (e element) alias(names ...string) element {
	e.aliases = names
	return e
}

func (e element) withAttributes() element {
	e.attributes = true
	return e
}

func (e element) exactly() element {
	e.exact = true
	return e
}
func (e element) withOthers() element {
	e.lenient = true
	return e
}
func (e element) orEmpty() element {
	e.emptyIsOK = true
	return e
}

func (e element) withChildren(most int) element {
	e.mostChildren = most
	return e
}
func (e element) withItems(most int) element {
	e.mostItems = most
	return e
}

func (e element) notEmpty(err *Error) element {
	e.ifEmpty = err
	return e
}

func (e *element) isNamed(name string) bool {
	return name == e.name || slices.Contains(e.aliases, name)
}

// takesName reports whether a root may have a name. Libraries name roots after their own types, so
// any name is accepted, except the names of other documents: these were sent to the wrong address.
func (e *element) takesName(name string) bool {
	if e.isNamed(name) {
		return true
	}
	for _, other := range schemas {
		if other.isNamed(name) {
			return false
		}
	}
	return !e.exact
}

func (e element) oneOf(names ...string) element {
	e.choices = append(slices.Clip(e.choices), choice{names, true})
	return e
}

func (e element) atMostOneOf(names ...string) element {
	e.choices = append(slices.Clip(e.choices), choice{names, false})
	return e
}

// childSet has a bit for each child of an element that the document has.
type childSet uint64

func (s childSet) has(index int) bool { return s&(1<<index) != 0 }

func (e *element) index(name string) int {
	for i := range e.children {
		if e.children[i].name == name {
			return i
		}
	}
	return -1
}

// enter returns the child of e that begins in a line, and adds it to seen. It returns nil for a
// child that is ignored.
func (e *element) enter(name string, line int, seen *childSet) (*element, error) {
	switch e.content {
	case contentGroup:
	case contentRefused:
		return nil, e.refused(line)
	default:
		return nil, malformedAt(line, "%s has the element %s, but takes only a value", e.name, shortened(name))
	}
	i := e.index(name)
	if i < 0 && e.lenient &&
		!slices.ContainsFunc(e.children, func(c element) bool { return strings.EqualFold(c.name, name) }) {
		return nil, nil
	}
	if i < 0 {
		return nil, malformedAt(line, "%s is not an element of %s. %s", shortened(name), e.name, e.advice(name))
	}
	child := &e.children[i]
	if seen.has(i) && !child.repeats {
		return nil, malformedAt(line, "%s is repeated. %s takes only one", name, e.name)
	}
	for _, c := range e.choices {
		if other := e.chosen(c, *seen); other != "" && slices.Contains(c.names, name) {
			return nil, malformedAt(line, "%s has both %s and %s. It takes only one of %s", e.name, other, name,
				listed(c.names))
		}
	}
	*seen |= 1 << i
	return child, nil
}

// chosen returns the child of a choice that the document has, or "".
func (e *element) chosen(c choice, seen childSet) string {
	for _, name := range c.names {
		if seen.has(e.index(name)) {
			return name
		}
	}
	return ""
}

// advice says what to write in place of an unknown child.
func (e *element) advice(unknown string) string {
	var names []string
	for i := range e.children {
		switch c := &e.children[i]; {
		case c.content == contentRefused:
		case strings.EqualFold(c.name, unknown):
			return "Write " + c.name
		default:
			names = append(names, c.name)
		}
	}
	if names == nil {
		return "Leave " + e.name + " empty"
	}
	return "It takes " + listed(names)
}

// leave checks an element at its end. It began in a line, and had these children or this value.
func (e *element) leave(line int, seen childSet, value string) error {
	switch e.content {
	case contentGroup:
		return e.checkComplete(line, seen)
	case contentRefused:
		if value != "" && !slices.Contains(e.values, value) {
			return e.refused(line)
		}
		return nil
	}
	if want := e.wantedFor(value); want != "" && (value != "" || !e.emptyIsOK) {
		return malformedAt(line, "%s is %q. Write %s", e.name, shortened(value), want)
	}
	return nil
}

func (e *element) checkComplete(line int, seen childSet) error {
	if seen == 0 && e.ifEmpty != nil {
		return e.ifEmpty
	}
	for i := range e.children {
		if e.children[i].needed && !seen.has(i) {
			return malformedAt(line, "%s needs the element %s", e.name, e.children[i].name)
		}
	}
	for _, c := range e.choices {
		if c.needed && e.chosen(c, seen) == "" {
			return malformedAt(line, "%s needs one of %s", e.name, listed(c.names))
		}
	}
	return nil
}

// wantedFor describes the values of e if value is not one of them. Otherwise it returns "". An
// empty number or boolean is not valid, although encoding/xml would read it as 0 or false.
func (e *element) wantedFor(value string) string {
	switch e.content {
	case contentEnum:
		if !slices.Contains(e.values, value) {
			return listed(slices.DeleteFunc(slices.Clone(e.values), func(v string) bool { return v == "" }))
		}
	case contentInt32:
		if _, err := strconv.ParseInt(value, 10, 32); err != nil {
			return "a whole number up to 2147483647, without a unit"
		}
	case contentInt64:
		if _, err := strconv.ParseInt(value, 10, 64); err != nil {
			return "a whole number without a unit"
		}
	case contentBool:
		if _, err := strconv.ParseBool(value); err != nil {
			return "true or false"
		}
	case contentTime:
		if _, ok := ParseISOTime(value); !ok {
			return "a time such as 2030-01-31T00:00:00Z"
		}
	}
	return ""
}

// isRespelled reports whether clients spell the values of e in ways that handlers do not read.
func (e *element) isRespelled() bool { return e.content == contentTime || e.content == contentETag }

// etagQuotes are the quotes of an ETag, also as JSON or a second encoder of XML has left them.
// Amazon ignores any number of them.
var etagQuotes = strings.NewReplacer(`\"`, "", `"`, "", "&quot;", "", "&#34;", "")

// respell returns a time or an ETag in its usual spelling.
func (e *element) respell(value string) string {
	switch {
	case value == "", e.content == contentTime && strings.TrimSpace(value) == "":
		return value
	case e.content == contentETag:
		if bare := etagQuotes.Replace(TrimETag(value)); bare != TrimETag(value) {
			return QuoteETag(bare)
		}
		return value
	}
	t, _ := ParseISOTime(value) // leave refuses other text
	return t.Format(time.RFC3339Nano)
}

// keepsSpace reports whether space around the value of e belongs to the value, as in XML Schema.
func (e *element) keepsSpace() bool { return e.content == contentText || e.content == contentEnum }

func (e *element) refused(line int) error {
	return e.refusal.With(fmt.Sprintf("In line %d: %s is not supported. %s", line, e.name, e.refusal.Message))
}

// MalformedXML returns ErrMalformedXML with a sentence about the cause after the one of Amazon.
func MalformedXML(cause string) error {
	return ErrMalformedXML.With(ErrMalformedXML.Message + " " + cause)
}

func malformedAt(line int, format string, args ...any) error {
	return MalformedXML(fmt.Sprintf("In line %d: %s.", line, fmt.Sprintf(format, args...)))
}

// listed returns "a, b or c".
func listed(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// shortened returns as much of a client's text as a message shows.
func shortened(s string) string {
	const most = 100
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "..."
	}
	return s
}
