package parse

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"ostor/internal/fault"
)

// JSON is a value of a JSON document, with its position in the document.
type JSON struct {
	Name       string // the value's name, if it is a member of an object
	Start, End int    // offsets of the value in the document
	Items      []JSON // the members or elements, if the value is an object or an array
}

// ParseJSON checks a document, and returns its structure. It refuses two things that package json
// would silently accept and change: a name that occurs twice in an object, and bytes that are not
// UTF-8. Its errors have a line and a column, and quote no value, because that may be a secret.
func ParseJSON(doc []byte) (JSON, error) {
	if len(bytes.TrimSpace(doc)) == 0 {
		return JSON{}, fault.New(fault.Invalid, "this is empty; write a JSON document")
	}
	if offset, cause, found := JSONMistake(doc); found {
		if cause != "" {
			cause = ": " + cause
		}
		return JSON{}, ErrorAt(doc, offset, "this is not valid JSON%s", cause)
	}
	d := json.NewDecoder(bytes.NewReader(doc))
	d.UseNumber()
	return jsonValue(doc, d)
}

// maxJSONDepth is how deeply the values of a document may be nested.
const maxJSONDepth = 32

// CheckJSONSize refuses a document with more than maxValues values, or with deeply nested ones.
// Decoders take memory for each value, so call it first for a document from the network. It takes
// no memory itself, and leaves mistakes in the syntax to the decoder.
func CheckJSONSize(doc []byte, maxValues int) error {
	// Count one value for the document, and one more for each comma and each opening bracket
	// outside of strings.
	values := 1
	depth := 0
	inString := false
	for i := 0; i < len(doc); i++ {
		switch c := doc[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++ // skip the escaped character
		case inString:
		case c == ',':
			values++
		case c == '[' || c == '{':
			values++
			depth++
		case c == ']' || c == '}':
			depth--
		}
		if depth > maxJSONDepth {
			return ErrorAt(doc, i, "its values are nested more than %d levels deep", maxJSONDepth)
		}
		if values > maxValues {
			return fault.New(fault.Invalid, "it has more than %d values", maxValues)
		}
	}
	return nil
}

// jsonValue reads the next value from d. The syntax of the document must be valid.
func jsonValue(doc []byte, d *json.Decoder) (JSON, error) {
	// The value starts after any space, comma or colon that the decoder has not consumed yet.
	rest := bytes.TrimLeft(doc[d.InputOffset():], " \t\r\n,:")
	v := JSON{Start: len(doc) - len(rest)}
	first, err := d.Token()

	// An opening bracket begins an object or an array. Read its members or elements.
	if _, nested := first.(json.Delim); nested {
		seen := map[string]bool{}
		for d.More() {
			name := ""
			if first == json.Delim('{') {
				t, err := d.Token()
				if err != nil {
					return v, err
				}
				name, _ = t.(string)
				if seen[name] {
					return v, ErrorAt(doc, int(d.InputOffset()), "%.80q is given twice", name)
				}
				seen[name] = true
			}
			item, err := jsonValue(doc, d)
			if err != nil {
				return v, err
			}
			item.Name = name
			v.Items = append(v.Items, item)
		}
		_, err = d.Token() // the closing bracket
	}
	v.End = int(d.InputOffset())
	return v, err
}

// JSONMistake finds the first error in the syntax of a document. If it is a mistake that people
// often make, cause says how to mend it, and otherwise cause is empty.
func JSONMistake(doc []byte) (offset int, cause string, found bool) {
	if !utf8.Valid(doc) {
		// Find the first byte that is not UTF-8.
		for offset < len(doc) {
			r, size := utf8.DecodeRune(doc[offset:])
			if r == utf8.RuneError && size == 1 {
				break
			}
			offset += size
		}
		return offset, "save it as UTF-8", true
	}
	if json.Valid(doc) {
		return 0, "", false
	}

	// Let the decoder find the mistake.
	e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(doc, new(json.RawMessage)))
	if !ok || len(bytes.TrimSpace(doc)) == 0 {
		return 0, "", true
	}
	//nolint:gocritic // package json has one type for all mistakes of syntax
	if strings.Contains(e.Error(), "unexpected end") {
		return len(bytes.TrimRight(doc, " \t\r\n")), "it ends before its last bracket or quote", true
	}

	// Find the start of the character at which the decoder has stopped, and guess the cause from
	// it.
	offset = min(max(int(e.Offset)-1, 0), len(doc)-1)
	for offset > 0 && !utf8.RuneStart(doc[offset]) {
		offset--
	}
	before := bytes.TrimRight(doc[:offset], " \t\r\n")
	r, _ := utf8.DecodeRune(doc[offset:])
	isClosing := r == '}' || r == ']'
	isInvisible := unicode.IsSpace(r) || unicode.Is(unicode.Cf, r)
	switch {
	case isClosing && bytes.HasSuffix(before, []byte(",")):
		return len(before) - 1, "remove the comma after the last item", true
	case r == '/' || r == '#':
		cause = "remove the comment"
	case strings.ContainsRune("'‘’“”„", r):
		cause = `use straight double quotes (")`
	case r == '`':
		cause = "remove the lines with ``` around it"
	case r == byteOrderMark:
		cause = "remove the byte order mark"
	case r > unicode.MaxASCII && isInvisible:
		cause = fmt.Sprintf("remove the invisible character %U", r)
	//nolint:gocritic // package json has one type for all mistakes of syntax
	case strings.Contains(e.Error(), "after object key:value pair"), strings.Contains(e.Error(), "after array element"):
		cause = "a comma or a bracket is missing"
	}
	return offset, cause, true
}

// ErrorAt returns a fault.Invalid that names the line and the column of an offset in a document.
// Columns count bytes.
func ErrorAt(doc []byte, offset int, format string, args ...any) error {
	line := 1 + bytes.Count(doc[:offset], []byte{'\n'})
	column := offset - bytes.LastIndexByte(doc[:offset], '\n')
	return fault.New(fault.Invalid, "%s, at line %d, column %d", fmt.Sprintf(format, args...), line, column)
}
