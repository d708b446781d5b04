package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
)

// These limits apply to a request document in addition to the limit on its bytes. That limit alone
// does not bound the memory well, because a short element or attribute takes twenty times its bytes
// in memory.
const (
	// maxXMLDepth limits the nesting of elements. The deepest documents of S3, with replication or
	// lifecycle rules, have 7 levels.
	maxXMLDepth = 16

	// maxXMLItems limits the number of elements, attributes and comments. It is enough for a list
	// of 10,000 parts with two checksums each, which has 50,001 elements.
	maxXMLItems = 50_010

	// maxXMLChildren limits the children of one element. It is enough for the 1,000 rules or keys
	// that S3 allows in a document, and a few settings beside them.
	maxXMLChildren = 1100

	// maxXMLToken limits the bytes of one tag or text. It is enough for a key in which all
	// characters are escaped.
	maxXMLToken = 64 << 10
)

// Some documents need higher limits, because Amazon accepts more in them.
const (
	// maxRulesItems replaces maxXMLItems for lifecycle and replication rules. 1,000 lifecycle rules
	// with 10 tags and all transitions have 92,001 items.
	maxRulesItems = 100_010

	// maxCORSChildren replaces maxXMLChildren for a CORS rule. It is enough for a rule of 64 KiB
	// that is filled with the shortest headers.
	maxCORSChildren = 2200
)

// manyChildren is implemented by documents whose root may have more than maxXMLChildren children.
type manyChildren interface{ maxChildren() int }

// Document is a request document of S3.
type Document interface {
	// XMLRoot returns the name of the root element in the API reference. It selects the schema.
	XMLRoot() string
}

// DecodeXML reads one document from r into v, a pointer to a struct with xml tags. It reads r to
// its end, but at most maxBytes. If r is a [Body], a result of nil therefore means that the body
// has been verified.
//
// It returns ErrMaxMessageLengthExceeded for more than maxBytes, ErrMissingRequestBody for an empty
// document, and ErrMalformedXML with the line and the cause for
//
//   - document types, processing instructions, and entities other than the five of XML
//   - encodings other than Unicode, unless the document declares a single-byte encoding
//   - more than 16 levels, 50,010 elements, 1,100 children of an element, or 64 KiB in one tag or
//     text. Lifecycle and replication rules may have 100,010 elements, and a CORS rule may have
//     2,200 children
//   - anything but space and comments around the root element
//   - if v is a [Document]: unknown, repeated and missing elements, attributes, text between
//     elements, and values of the wrong type, unless the schema knows that they do no harm.
//     Namespaces and the order of elements do not matter
//
// It returns ErrNotImplemented for elements that Amazon knows, but that ask for something ostor
// does not do. Errors of r are returned unchanged.
func DecodeXML(r io.Reader, maxBytes int64, v any) error {
	src := &xmlSource{r: r, left: maxBytes}
	// Convert the document to UTF-8. If that fails, an error of r has precedence.
	text, err := xmlText(src)
	if err != nil {
		if src.err != nil {
			return src.err
		}
		const firstLine = 1
		return malformedAt(firstLine, "%s", err)
	}

	// Set up the checks: the limits, and the schema if the type of v has one.
	guard := &xmlGuard{src: tokenLimit{r: text}, rootChildren: maxXMLChildren, mostItems: maxXMLItems}
	guard.in = xml.NewDecoder(&guard.src)
	if m, ok := v.(manyChildren); ok {
		guard.rootChildren = m.maxChildren()
	}
	if d, ok := v.(Document); ok {
		guard.root = schemas[d.XMLRoot()]
		if guard.root == nil {
			return ErrNotImplemented.With("The document " + d.XMLRoot() + " is not supported.")
		}
		guard.mostItems = max(guard.mostItems, guard.root.mostItems)
	}

	err = xml.NewTokenDecoder(guard).Decode(v)
	for err == nil { // check what follows the root element
		_, err = guard.Token()
	}

	// Translate the outcome into an S3 error. io.EOF means that the whole document was valid.
	switch {
	case src.err != nil: // a read error is the real cause of any error of the parser
		return src.err
	// Not a single byte was read.
	case src.n == 0:
		return ErrMissingRequestBody
	case err == io.EOF:
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	cause := err.Error()
	if e, ok := errors.AsType[*xml.SyntaxError](err); ok {
		cause = e.Msg
		if cause == "invalid UTF-8" {
			cause = errCharset.Error()
		}
	}
	line, _ := guard.in.InputPos()
	return malformedAt(line, "%s", shortened(strings.TrimPrefix(cause, "xml: ")))
}

const xmlSpace = " \t\r\n"

// xmlGuard stands between the XML tokenizer and the decoder. It passes on the tokens that the
// limits and the schema allow, and returns an error for any other token. It returns io.EOF only
// after a whole document.
type xmlGuard struct {
	in           *xml.Decoder
	src          tokenLimit
	root         *element // the schema of the document; if nil, all elements are accepted
	rootChildren int      // the number of children that the root may have
	mostItems    int      // how many elements, attributes and comments the document may have

	open  [maxXMLDepth + 1]openElement // the stack of open elements; open[0] stands for the document
	depth int                          // the index of the innermost open element
	items int                          // the elements, attributes and comments so far
	// next is an end tag that Token returns in its next call, because it first had to return the
	// normalized text of the element.
	next  xml.Token
	value []byte // the text of the innermost element so far, if the schema checks that text
}

// openElement is an element whose end has not come yet.
type openElement struct {
	name     xml.Name // as written: Space is the prefix, not the namespace
	line     int
	children int
	schema   *element // nil if the element is not checked
	seen     childSet
	comma    bool // the element has a comma in the text between its children
}

// Token implements xml.TokenReader.
func (g *xmlGuard) Token() (xml.Token, error) {
	// Return the end tag that the previous call has kept back, if there is one.
	if tok := g.next; tok != nil {
		g.next = nil
		return tok, nil
	}
	// Renew the number of bytes that the parser may read for one token.
	g.src.left = maxXMLToken
	line, _ := g.in.InputPos()
	tok, err := g.in.RawToken() // the outer decoder resolves namespaces
	switch t := tok.(type) {
	case nil:
		if err == io.EOF {
			err = g.finish(line)
		}
	case xml.StartElement:
		err = g.start(t, line)
	case xml.EndElement:
		// The text of an element with a time or an ETag has been collected in g.value instead of
		// being passed on. Return that value in its usual spelling, and return the end tag in the
		// next call.
		if e := g.open[g.depth].schema; e != nil && e.isRespelled() {
			tok = xml.CharData(e.respell(string(g.value)))
			g.next = t
		}
		err = g.end(t, line)
	case xml.CharData:
		tok, err = g.text(t, line)
	// A comment counts as one item toward the document's limit.
	case xml.Comment:
		err = g.count(1, line)
	case xml.Directive: // <!DOCTYPE, <!ENTITY
		err = malformedAt(line, "document types are not allowed")
	case xml.ProcInst:
		err = malformedAt(line, "processing instructions are not allowed")
		if t.Target == "xml" {
			err = malformedAt(line, "the XML declaration is not valid, or not at the beginning")
		}
	}
	if err != nil {
		return nil, err
	}
	return tok, nil
}

// start checks a start tag against the limits and the schema, and opens its element.
func (g *xmlGuard) start(t xml.StartElement, line int) error {
	parent := &g.open[g.depth]
	childLimit := maxXMLChildren
	if g.depth == 1 { // the parent is the root element
		childLimit = g.rootChildren
	}
	if parent.schema != nil {
		childLimit = max(childLimit, parent.schema.mostChildren)
	}
	parent.children++
	switch {
	case g.depth == 0 && parent.children > 1:
		return malformedAt(line, "%s follows the end of the document", shortened(t.Name.Local))
	case parent.children > childLimit:
		return malformedAt(line, "%s has more than %d elements", shortened(parent.name.Local), childLimit)
	case g.depth == maxXMLDepth:
		return malformedAt(line, "the document has more than %d levels", maxXMLDepth)
	}
	// The element and each of its attributes count toward the document's limit of items.
	if err := g.count(1+len(t.Attr), line); err != nil {
		return err
	}
	schema, err := g.schemaOf(t, line)
	if err != nil {
		return err
	}
	g.depth++
	g.open[g.depth] = openElement{name: t.Name, line: line, schema: schema}
	g.value = g.value[:0]
	return nil
}

// schemaOf returns the schema of the element that the start tag t opens, or nil if that element is
// not checked. It returns an error if the element or its attributes are not allowed there.
func (g *xmlGuard) schemaOf(t xml.StartElement, line int) (e *element, err error) {
	parent := &g.open[g.depth]
	name := t.Name.Local
	isRoot := g.depth == 0
	switch {
	case g.root == nil: // the document has no schema
		return nil, nil
	case isRoot && !g.root.takesName(name):
		return nil, g.wrongRoot(name, line)
	case isRoot:
		e = g.root
	case parent.schema == nil: // the parent is not checked, so its children are not either
		return nil, nil
	default:
		e, err = parent.schema.enter(name, line, &parent.seen)
		// enter returns nil and no error for an unknown child that the parent ignores.
		if e == nil {
			return nil, err
		}
	}
	// Attributes that concern XML itself, such as xmlns, are allowed on every element.
	for _, a := range t.Attr {
		if !e.attributes && !aboutXML(a.Name) {
			return nil, malformedAt(line, "%s has the attribute %s, but takes none", e.name, shortened(a.Name.Local))
		}
	}
	return e, nil
}

func (g *xmlGuard) wrongRoot(name string, line int) error {
	return malformedAt(line, "the document is %s. This request takes %s", shortened(name), g.root.name)
}

// aboutXML reports whether an attribute is meant for XML tools, and says nothing about the request.
// This includes xsi:nil: an element with that attribute is read as an empty element.
func aboutXML(a xml.Name) bool {
	if a.Space == "xmlns" || a.Space == "xml" {
		return true
	}
	switch a.Local {
	case "xmlns", "schemaLocation", "noNamespaceSchemaLocation":
		return true
	case "nil", "type":
		return a.Space != "" // "nil" and "type" need a prefix, as in xsi:nil
	}
	return false
}

// end closes the innermost element at the end tag t, and checks its content against the schema.
func (g *xmlGuard) end(t xml.EndElement, line int) error {
	e := &g.open[g.depth]
	switch {
	case g.depth == 0:
		return malformedAt(line, "%s ends, but has not begun", shortened(t.Name.Local))
	case t.Name != e.name:
		return malformedAt(line, "%s ends, but %s of line %d is still open", shortened(t.Name.Local),
			shortened(e.name.Local), e.line)
	}
	g.depth--
	if e.schema == nil {
		return nil
	}
	// A root element with an unknown name is tolerated only if it has children. An empty root must
	// have the right name, because it can mean something: an empty Retention removes the retention.
	if g.depth == 0 && e.children == 0 && !g.root.isNamed(e.name.Local) {
		return g.wrongRoot(e.name.Local, e.line)
	}
	// A comma is tolerated only between children. Otherwise a Filter with only a comma would be
	// read as empty, and select all objects.
	if e.comma && e.children == 0 {
		return malformedAt(e.line, `%s has the text "," outside of an element. %s`, e.schema.name, e.schema.advice(""))
	}

	// Let the schema check the text and the children of the element.
	value := g.value
	if !e.schema.keepsSpace() {
		value = bytes.Trim(value, xmlSpace)
	}
	g.value = g.value[:0]
	return e.schema.leave(e.line, e.seen, string(value))
}

// separators removes stray text that scripts leave between elements: the commas that JavaScript
// writes for an array in a template, and escapes such as \n that a shell has not expanded.
var separators = strings.NewReplacer(",", "", `\n`, "", `\r`, "", `\t`, "")

// text checks a piece of text, and returns what the decoder gets for it. The value of an element
// comes in several pieces if it has comments or CDATA sections.
func (g *xmlGuard) text(t xml.CharData, line int) (xml.CharData, error) {
	e := g.open[g.depth].schema
	trimmed := bytes.Trim(t, xmlSpace)
	switch {
	case g.depth > 0 && e == nil: // the element is not checked
		return t, nil
	case g.depth > 0 && e.content == contentText: // the element may have any text
		return t, nil
	case g.depth > 0 && e.content != contentGroup: // collect the value, to check it at the end tag
		g.value = append(g.value, t...)
		if len(g.value) > maxXMLToken {
			return nil, errLongToken
		}
		if e.isRespelled() { // Token returns the whole value when the element ends
			return nil, nil
		}
		return trimmed, nil
	// Between elements, white space and stray separators are tolerated.
	case len(trimmed) == 0, strings.Trim(separators.Replace(string(trimmed)), xmlSpace) == "":
		if bytes.ContainsRune(trimmed, ',') {
			// Remember the comma, because the end tag is refused if the element has a comma but no
			// children.
			g.open[g.depth].comma = true
		}
		return t, nil
	}

	// No text is allowed here. Report the line of its first visible character.
	line += bytes.Count(t[:bytes.Index(t, trimmed)], []byte("\n"))
	if g.depth == 0 {
		return nil, malformedAt(line, "the text %q is outside of the root element", shortened(string(trimmed)))
	}
	return nil, malformedAt(line, "%s has the text %q outside of an element. %s", e.name, shortened(string(trimmed)),
		e.advice(""))
}

// count adds elements, attributes or comments to the total, and enforces the limit of items.
func (g *xmlGuard) count(items, line int) error {
	g.items += items
	if g.items > g.mostItems {
		return malformedAt(line, "the document has more than %d elements, attributes and comments", g.mostItems)
	}
	return nil
}

// finish is called at the end of the input. It returns io.EOF if the document is complete.
func (g *xmlGuard) finish(line int) error {
	switch e := &g.open[g.depth]; {
	case g.depth > 0:
		return malformedAt(line, "the document ends, but %s of line %d is still open", shortened(e.name.Local), e.line)
	case e.children == 0: // no element is open, so e stands for the whole document
		return malformedAt(line, "the document has no element")
	}
	return io.EOF
}

var errLongToken = errors.New("a tag or text has more than 64 KiB")

// tokenLimit is a reader that fails when the parser reads too many bytes for a single token.
type tokenLimit struct {
	r    io.Reader
	left int // bytes that the parser may read before its next token
}

// Read implements io.Reader. It fails once the current token has used up its bytes.
func (l *tokenLimit) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	l.left -= n
	if l.left < 0 {
		return 0, errLongToken
	}
	return n, err
}

// xmlSource limits the input of the parser, and remembers the error of the reader.
type xmlSource struct {
	r    io.Reader
	left int64
	n    int64 // the number of bytes that were read
	err  error // an error of r other than io.EOF, or ErrMaxMessageLengthExceeded
}

// Read implements io.Reader. It fails with ErrMaxMessageLengthExceeded when the document has more
// bytes than allowed.
func (s *xmlSource) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	if int64(len(p)) > s.left+1 { // one byte more, to detect a longer document
		p = p[:s.left+1]
	}
	n, err := s.r.Read(p)
	s.n += int64(n)
	s.left -= int64(n)
	if s.left < 0 {
		s.err = ErrMaxMessageLengthExceeded
		return 0, s.err
	}
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}
