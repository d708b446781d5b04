package s3client

import (
	"bytes"
	"encoding/hex"
	"encoding/xml"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Disguise marks a byte in a text of a document.
//
// Keys can have characters that XML 1.0 cannot. Stores send them anyway, as they are or as
// references such as &#x1b;, and encoding/xml refuses the document. It also turns a carriage return
// into a line feed. So these characters pass the parser in disguise: each of their bytes is the
// character Disguise and two hex digits.
const Disguise = '\uE000'

// Unmarshal decodes a document. Its texts need [Undisguised] if they can have control characters.
func Unmarshal(text []byte, doc any) error { return xml.Unmarshal(Disguised(text), doc) }

// RootOf returns the name of the first element of XML or HTML, "" if there is none.
func RootOf(text []byte) string {
	d := xml.NewDecoder(bytes.NewReader(text))
	d.Strict = false
	for token, err := d.RawToken(); err == nil; token, err = d.RawToken() {
		if start, ok := token.(xml.StartElement); ok {
			return start.Name.Local
		}
	}
	return ""
}

// Disguised returns a document that encoding/xml accepts. Its texts need Undisguised.
func Disguised(doc []byte) []byte {
	out := make([]byte, 0, len(doc))
	for inTag := false; len(doc) > 0; {
		r, n := utf8.DecodeRune(doc)
		inTag = r == '<' || inTag && r != '>'
		meant := doc[:n]
		if ref, length := characterReference(doc); length > 0 {
			r = ref
			n = length
			meant = utf8.AppendRune(nil, ref)
		}
		lost := r < ' ' && r != '\t' && r != '\n' || r == 0xFFFE || r == 0xFFFF || r == utf8.RuneError || r == Disguise
		if inTag || !lost {
			out = append(out, doc[:n]...)
		} else {
			for i := range meant {
				out = hex.AppendEncode(utf8.AppendRune(out, Disguise), meant[i:i+1])
			}
		}
		doc = doc[n:]
	}
	return out
}

// characterReference returns the character of the reference that b begins with, and the length of
// the reference. The length is 0 if there is none.
func characterReference(b []byte) (rune, int) {
	if !bytes.HasPrefix(b, []byte("&#")) {
		return 0, 0
	}
	end := bytes.IndexByte(b[:min(len(b), len("&#x00000000;"))], ';')
	if end < 0 {
		return 0, 0
	}
	digits := string(b[len("&#"):end])
	base := 10
	if rest, ok := strings.CutPrefix(digits, "x"); ok {
		digits = rest
		base = 16
	}
	r, err := strconv.ParseUint(digits, base, 21)
	if err != nil {
		return 0, 0
	}
	return rune(r), end + 1
}

// Undisguised returns a text of a disguised document as the store has meant it.
func Undisguised(text string) string {
	parts := strings.Split(text, string(Disguise))
	for i := 1; i < len(parts); i++ {
		if b, err := hex.DecodeString(parts[i][:min(2, len(parts[i]))]); err == nil {
			parts[i] = string(b) + parts[i][2*len(b):]
		}
	}
	return strings.Join(parts, "")
}
