package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
)

// Limits of a document of any size. A short element or attribute takes twenty times its bytes in
// memory.
const (
	maxXMLDepth    = 16       // replication and lifecycle rules, the deepest documents of S3, use 7
	maxXMLItems    = 50_010   // elements, attributes and comments; 10,000 parts with two checksums have 50,001
	maxXMLChildren = 1100     // of one element; S3 allows 1,000 rules or keys, and settings beside them
	maxXMLToken    = 64 << 10 // bytes of a tag or text; enough for a key with all characters escaped
)

// Limits of the documents for which Amazon allows more.
const (
	maxRulesItems   = 100_010 // 1,000 lifecycle rules with 10 tags and all transitions have 92,001
	maxCORSChildren = 2200    // the shortest headers of a CORS rule that has 64 KiB
)

// manyChildren is a document whose root has more than maxXMLChildren.
type manyChildren interface{ maxChildren() int }

// Document is a request document of S3.
type Document interface {
	// XMLRoot returns the name of the root element in the API reference. It selects the schema.
	XMLRoot() string
}

// DecodeXML reads one document from r into v, a pointer to a struct with xml tags. It reads r to
// its end, but at most maxBytes. When it returns nil and r is a [Body], the body is therefore
// verified.
//
// It returns ErrMaxMessageLengthExceeded for more than maxBytes, ErrMissingRequestBody for an empty
// document, and ErrMalformedXML with the line and the cause for
//
//   - document types, processing instructions, and entities other than the five of XML
//   - encodings other than Unicode encodings, and declared ones with one byte for each character
//   - more than 16 levels, 50,010 elements, 1,100 children of an element, or 64 KiB in one tag or
//     text. Lifecycle and replication rules may have 100,010 elements, and a CORS rule may have
//     2,200 children
//   - anything but space and comments around the root element
//   - if v is a [Document]: unknown, repeated and missing elements, attributes, text between
//     elements, and values of the wrong type, unless the schema knows that they do no harm.
//     Namespaces and the order of elements do not matter
//
// It returns ErrNotImplemented for elements of Amazon that ask for something ostor does not do, and
// an error of r unchanged.
func DecodeXML(r io.Reader, maxBytes int64, v any) error {
	src := &xmlSource{r: r, left: maxBytes}
	text, err := xmlText(src)
	if err != nil {
		if src.err != nil {
			return src.err
		}
		return malformedAt(1, "%s", err)
	}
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
	for err == nil { // the rest, after the root element
		_, err = guard.Token()
	}
	switch {
	case src.err != nil: // this is the cause of the parser's error
		return src.err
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

// xmlGuard passes on the tokens that a request may have, and refuses the others. It returns io.EOF
// only after a whole document.
type xmlGuard struct {
	in           *xml.Decoder
	src          tokenLimit
	root         *element // nil: all elements are accepted
	rootChildren int      // that the root may have
	mostItems    int

	open  [maxXMLDepth + 1]openElement // by depth; the first one is the document
	depth int
	items int
	next  xml.Token // the end of an element, after its value was returned
	value []byte    // text of the innermost element so far, if it must be checked
}

// openElement is an element whose end has not come yet.
type openElement struct {
	name     xml.Name // with the prefix, not the namespace
	line     int
	children int
	schema   *element // nil: it is not checked
	seen     childSet
	comma    bool // it has one outside of its children
}

func (g *xmlGuard) Token() (xml.Token, error) {
	if tok := g.next; tok != nil {
		g.next = nil
		return tok, nil
	}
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
		if e := g.open[g.depth].schema; e != nil && e.isRespelled() {
			tok = xml.CharData(e.respell(string(g.value)))
			g.next = t
		}
		err = g.end(t, line)
	case xml.CharData:
		tok, err = g.text(t, line)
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

func (g *xmlGuard) start(t xml.StartElement, line int) error {
	parent := &g.open[g.depth]
	most := maxXMLChildren
	if g.depth == 1 {
		most = g.rootChildren
	}
	if parent.schema != nil {
		most = max(most, parent.schema.mostChildren)
	}
	parent.children++
	switch {
	case g.depth == 0 && parent.children > 1:
		return malformedAt(line, "%s follows the end of the document", shortened(t.Name.Local))
	case parent.children > most:
		return malformedAt(line, "%s has more than %d elements", shortened(parent.name.Local), most)
	case g.depth == maxXMLDepth:
		return malformedAt(line, "the document has more than %d levels", maxXMLDepth)
	}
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

// schemaOf returns the schema of an element that begins, if it may stand there.
func (g *xmlGuard) schemaOf(t xml.StartElement, line int) (e *element, err error) {
	switch parent, name := &g.open[g.depth], t.Name.Local; {
	case g.root == nil, g.depth > 0 && parent.schema == nil:
		return nil, nil
	case g.depth > 0:
		e, err = parent.schema.enter(name, line, &parent.seen)
		if e == nil {
			return nil, err
		}
	case g.root.takesName(name):
		e = g.root
	default:
		return nil, g.wrongRoot(name, line)
	}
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

// aboutXML reports whether an attribute is for XML tools, and says nothing about the request. An
// element with xsi:nil is an empty one.
func aboutXML(a xml.Name) bool {
	return a.Space == "xmlns" || a.Space == "xml" || a.Local == "xmlns" || a.Local == "schemaLocation" ||
		a.Local == "noNamespaceSchemaLocation" || a.Space != "" && (a.Local == "nil" || a.Local == "type")
}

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
	if g.depth == 0 && e.children == 0 && !g.root.isNamed(e.name.Local) { // an empty Retention removes one
		return g.wrongRoot(e.name.Local, e.line)
	}
	if e.comma && e.children == 0 { // a Filter would be read as empty, and select everything
		return malformedAt(e.line, `%s has the text "," outside of an element. %s`, e.schema.name, e.schema.advice(""))
	}
	value := g.value
	if !e.schema.keepsSpace() {
		value = bytes.Trim(value, xmlSpace)
	}
	g.value = g.value[:0]
	return e.schema.leave(e.line, e.seen, string(value))
}

// separators removes what scripts leave between elements: the commas of an array in a template of
// JavaScript, and escapes that a shell has not expanded.
var separators = strings.NewReplacer(",", "", `\n`, "", `\r`, "", `\t`, "")

// text checks a piece of text. Comments and CDATA sections split the value of an element.
func (g *xmlGuard) text(t xml.CharData, line int) (xml.CharData, error) {
	e := g.open[g.depth].schema
	trimmed := bytes.Trim(t, xmlSpace)
	switch {
	case g.depth > 0 && (e == nil || e.content == contentText):
		return t, nil
	case g.depth > 0 && e.content != contentGroup:
		g.value = append(g.value, t...)
		if len(g.value) > maxXMLToken {
			return nil, errLongToken
		}
		if e.isRespelled() { // the value follows at the end of the element
			return nil, nil
		}
		return trimmed, nil
	case len(trimmed) == 0, strings.Trim(separators.Replace(string(trimmed)), xmlSpace) == "":
		if bytes.ContainsRune(trimmed, ',') {
			g.open[g.depth].comma = true
		}
		return t, nil
	}
	line += bytes.Count(t[:bytes.Index(t, trimmed)], []byte("\n"))
	if g.depth == 0 {
		return nil, malformedAt(line, "the text %q is outside of the root element", shortened(string(trimmed)))
	}
	return nil, malformedAt(line, "%s has the text %q outside of an element. %s", e.name, shortened(string(trimmed)),
		e.advice(""))
}

func (g *xmlGuard) count(items, line int) error {
	g.items += items
	if g.items > g.mostItems {
		return malformedAt(line, "the document has more than %d elements, attributes and comments", g.mostItems)
	}
	return nil
}

// finish returns io.EOF if the input may end here.
func (g *xmlGuard) finish(line int) error {
	switch e := &g.open[g.depth]; {
	case g.depth > 0:
		return malformedAt(line, "the document ends, but %s of line %d is still open", shortened(e.name.Local), e.line)
	case e.children == 0:
		return malformedAt(line, "the document has no element")
	}
	return io.EOF
}

var errLongToken = errors.New("a tag or text has more than 64 KiB")

// tokenLimit ends a token that is too long.
type tokenLimit struct {
	r    io.Reader
	left int // bytes that the parser may read before its next token
}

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
	n    int64 // bytes read
	err  error // of r, except io.EOF, or the limit that was exceeded
}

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
