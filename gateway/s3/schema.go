package s3

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// element is the schema of an element of a request document: it says what the element may contain.
// schemas.go has the schemas of all documents. [DecodeXML] checks each token against its schema,
// because encoding/xml silently drops unknown elements. Without that check, a filter with a
// misspelled condition would select all objects.
type element struct {
	name    string
	content content
	needed  bool // the parent must have this element
	repeats bool // the parent may have this element more than once

	children []element // the elements that a group may have; at most 64
	choices  []choice  // the children of a group that exclude each other
	values   []string  // the values of an enumeration, or the harmless values of a refused element
	refusal  *Error    // the error for a refused element; its message gives the reason
	ifEmpty  *Error    // the error for a group without children; nil if the group may be empty

	mostChildren int // limits the children of a group; 0 means maxXMLChildren
	mostItems    int // in a root, limits the items of the document; 0 means maxXMLItems

	aliases []string // other names that a root element may have
	// If "exact" is set, a root element must have its own name or one of its aliases.
	exact      bool
	attributes bool // the element may have attributes
	lenient    bool // this group ignores unknown children, because none can change its meaning
	emptyIsOK  bool // this number, boolean or time may be empty, because that does no harm
}

// content says what an element contains: other elements, or a value of some type.
type content uint8

const (
	contentGroup content = iota // a group: child elements, in any order
	contentText
	contentEnum
	contentInt32
	contentInt64
	contentBool
	contentTime
	contentETag
	contentRefused // the element asks for a feature that ostor does not have
)

// choice is a set of children of which an element may have only one.
type choice struct {
	names  []string
	needed bool // the element must have one of these children
}

// group returns the schema of an element that contains other elements.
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

// refusedOf returns the schema of an element that asks for a feature that ostor does not have. The
// element is accepted only if it is empty or has one of the harmless values.
func refusedOf(name string, refusal *Error, harmless ...string) element {
	return element{name: name, content: contentRefused, refusal: refusal, values: harmless}
}

// must makes the element required in its parent.
func (e element) must() element {
	e.needed = true
	return e
}

// many lets the parent have the element more than once.
func (e element) many() element {
	e.repeats = true
	return e
}

// alias lets a root element have the given names besides its own.
func (e element) alias(names ...string) element {
	e.aliases = names
	return e
}

func (e element) withAttributes() element {
	e.attributes = true
	return e
}

// exactly makes a root element refuse any name but its own and its aliases.
func (e element) exactly() element {
	e.exact = true
	return e
}

// withOthers makes a group ignore unknown children.
func (e element) withOthers() element {
	e.lenient = true
	return e
}

// orEmpty lets a number, boolean or time be empty.
func (e element) orEmpty() element {
	e.emptyIsOK = true
	return e
}

// withChildren raises the limit for the children of a group.
func (e element) withChildren(most int) element {
	e.mostChildren = most
	return e
}

// withItems raises the limit for the items of the document that has this root.
func (e element) withItems(most int) element {
	e.mostItems = most
	return e
}

// notEmpty makes a group without children fail with err.
func (e element) notEmpty(err *Error) element {
	e.ifEmpty = err
	return e
}

// isNamed reports whether name is the name of e, or one of its aliases.
func (e *element) isNamed(name string) bool {
	return name == e.name || slices.Contains(e.aliases, name)
}

// takesName reports whether the root element e is accepted under a name. Libraries name the root
// after their own types, so unknown names are accepted, unless e.exact is set. The names of other
// S3 documents are refused, because the client has sent such a document to the wrong operation.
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

// oneOf demands that a group has exactly one of the named children.
func (e element) oneOf(names ...string) element {
	e.choices = append(slices.Clip(e.choices), choice{names: names, needed: true})
	return e
}

// atMostOneOf makes the named children of a group exclude each other.
func (e element) atMostOneOf(names ...string) element {
	e.choices = append(slices.Clip(e.choices), choice{names: names})
	return e
}

// childSet records which children of an element have been seen in a document. Bit i stands for
// element.children[i].
type childSet uint64

func (s childSet) has(index int) bool { return s&(1<<index) != 0 }

// index returns the position of the child with the given name in e.children, or -1.
func (e *element) index(name string) int {
	for i := range e.children {
		if e.children[i].name == name {
			return i
		}
	}
	return -1
}

// enter checks that e may have a child with the given name, adds the child to seen, and returns its
// schema. It returns nil and no error for a child that is ignored. line is for error messages.
func (e *element) enter(name string, line int, seen *childSet) (*element, error) {
	// Only a group can have children.
	switch e.content {
	case contentGroup:
	case contentRefused:
		return nil, e.refused(line)
	default:
		return nil, malformedAt(line, "%s has the element %s, but takes only a value", e.name, shortened(name))
	}
	i := e.index(name)
	if i < 0 {
		// The child is unknown. A lenient group ignores it, unless it is a known name in the wrong
		// case: the decoder would silently drop a value that the client meant to give.
		differsInCase := func(c element) bool { return strings.EqualFold(c.name, name) }
		if e.lenient && !slices.ContainsFunc(e.children, differsInCase) {
			return nil, nil
		}
		return nil, malformedAt(line, "%s is not an element of %s. %s", shortened(name), e.name, e.advice(name))
	}
	child := &e.children[i]
	if seen.has(i) && !child.repeats {
		return nil, malformedAt(line, "%s is repeated. %s takes only one", name, e.name)
	}
	// A choice is a set of children of which e may have only one. Refuse the child if another child
	// of the same choice has been seen.
	for _, c := range e.choices {
		if other := e.chosen(c, *seen); other != "" && slices.Contains(c.names, name) {
			return nil, malformedAt(line, "%s has both %s and %s. It takes only one of %s", e.name, other, name,
				listed(c.names))
		}
	}
	// seen has one bit for each child, at the child's index.
	*seen |= 1 << i
	return child, nil
}

// chosen returns the name of the child of the choice c that has been seen, or "" if none has.
func (e *element) chosen(c choice, seen childSet) string {
	for _, name := range c.names {
		if seen.has(e.index(name)) {
			return name
		}
	}
	return ""
}

// advice returns the hint of an error message about an unknown child of e. The hint names the right
// spelling if only the case is wrong, and otherwise the children that e takes. unknown is "" for
// stray text.
func (e *element) advice(unknown string) string {
	var names []string
	for i := range e.children {
		switch c := &e.children[i]; {
		case c.content == contentRefused: // unsupported elements are not suggested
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

// leave checks an element at its end tag. line is where the element began. The parameter "seen" has
// its children if it is a group, and value has its text otherwise.
func (e *element) leave(line int, seen childSet, value string) error {
	switch e.content {
	case contentGroup:
		return e.checkComplete(line, seen)
	// The element asks for a feature that ostor does not have. It is accepted only if it is empty,
	// or has one of the harmless values in e.values.
	case contentRefused:
		if value != "" && !slices.Contains(e.values, value) {
			return e.refused(line)
		}
		return nil
	}
	if value == "" && e.emptyIsOK {
		return nil
	}
	// wantedFor describes the valid values, or returns "" if the value is one of them.
	if want := e.wantedFor(value); want != "" {
		return malformedAt(line, "%s is %q. Write %s", e.name, shortened(value), want)
	}
	return nil
}

// checkComplete returns an error if the group e lacks a child that it needs.
func (e *element) checkComplete(line int, seen childSet) error {
	// Some groups have their own error for the case that they have no children at all.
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

// wantedFor returns "" if value is valid for e. Otherwise it describes the valid values, for an
// error message. An empty number or boolean is not valid, although encoding/xml would read it as 0
// or false.
func (e *element) wantedFor(value string) string {
	switch e.content {
	case contentEnum:
		if !slices.Contains(e.values, value) {
			// List the valid values, except the empty one.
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

// isRespelled reports whether e is a time or an ETag. Clients spell these in many ways, so respell
// normalizes them before a handler sees them.
func (e *element) isRespelled() bool { return e.content == contentTime || e.content == contentETag }

// etagQuotes removes the quotes of an ETag, also quotes that were escaped for JSON, or escaped
// twice for XML. Amazon ignores any number of quotes.
var etagQuotes = strings.NewReplacer(`\"`, "", `"`, "", "&quot;", "", "&#34;", "")

// respell returns a time in the format of RFC 3339, or an ETag without surplus or escaped quotes.
// An empty value stays as it is.
func (e *element) respell(value string) string {
	switch {
	case value == "":
		return value
	case e.content == contentTime && strings.TrimSpace(value) == "":
		return value
	case e.content == contentETag:
		// TrimETag removes the usual quotes. Respell the ETag only if further quotes remain after
		// that.
		if bare := etagQuotes.Replace(TrimETag(value)); bare != TrimETag(value) {
			return QuoteETag(bare)
		}
		return value
	}
	// The element is no ETag, so it is a time.
	t, _ := ParseISOTime(value) // element.leave reports the error if the value is no time
	return t.Format(time.RFC3339Nano)
}

// keepsSpace reports whether space around the value of e belongs to the value, as in XML Schema.
func (e *element) keepsSpace() bool { return e.content == contentText || e.content == contentEnum }

// refused returns the error for an element that asks for a feature that ostor does not have.
func (e *element) refused(line int) error {
	return e.refusal.With(fmt.Sprintf("In line %d: %s is not supported. %s", line, e.name, e.refusal.Message))
}

// MalformedXML returns ErrMalformedXML with the cause appended to Amazon's standard message.
func MalformedXML(cause string) error {
	return ErrMalformedXML.With(ErrMalformedXML.Message + " " + cause)
}

// malformedAt returns ErrMalformedXML with the line of the document and a formatted cause.
func malformedAt(line int, format string, args ...any) error {
	return MalformedXML(fmt.Sprintf("In line %d: %s.", line, fmt.Sprintf(format, args...)))
}

// listed joins names for a message, as in "a, b or c".
func listed(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// shortened truncates a client's text to the 100 bytes that an error message shows.
func shortened(s string) string {
	const most = 100
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "..."
	}
	return s
}
