package s3client

import (
	"bytes"
	"encoding/hex"
	"encoding/xml"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Disguise is the escape character with which bytes that XML cannot carry pass the XML parser.
//
// Keys can have characters that XML 1.0 cannot. Stores send them anyway, as they are or as
// references such as &#x1b;, and encoding/xml refuses the document. It also turns a carriage return
// into a line feed. So before a document is parsed, each byte of such a character is replaced by
// Disguise and two hex digits.
const Disguise = '\uE000'

// Unmarshal decodes an XML document. The caller must apply [Undisguised] to each text that can have
// control characters.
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

// Disguised escapes the characters of a document that encoding/xml would refuse or change; see
// [Disguise]. The caller must apply [Undisguised] to the texts that it decodes from the result.
func Disguised(doc []byte) []byte {
	out := make([]byte, 0, len(doc))
	inTag := false // markup is copied unchanged; only the text between tags is escaped
	for len(doc) > 0 {
		r, n := utf8.DecodeRune(doc)
		switch r {
		case '<':
			inTag = true
		case '>':
			inTag = false
		}

		// The next n bytes are a character, or a reference to a character. The variable "meant" has
		// the bytes of that character.
		meant := doc[:n]
		if ref, length := characterReference(doc); length > 0 {
			r = ref
			n = length
			meant = utf8.AppendRune(nil, ref)
		}
		if inTag || !needsDisguise(r) {
			out = append(out, doc[:n]...)
		} else {
			// Write each byte as the character Disguise and two hex digits.
			for i := range meant {
				out = hex.AppendEncode(utf8.AppendRune(out, Disguise), meant[i:i+1])
			}
		}
		doc = doc[n:]
	}
	return out
}

// needsDisguise reports whether a character would not pass encoding/xml and [Undisguised]
// unchanged.
func needsDisguise(r rune) bool {
	switch r {
	case '\t', '\n':
		return false
	case 0xFFFE, 0xFFFF, utf8.RuneError, Disguise:
		return true
	}
	return r < ' '
}

// characterReference parses a reference such as &#x1b; at the start of b. It returns the character
// and the length of the reference, or the length 0 if b does not begin with a reference.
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
	const runeBits = 21
	r, err := strconv.ParseUint(digits, base, runeBits)
	if err != nil {
		return 0, 0
	}
	return rune(r), end + 1
}

// Undisguised undoes [Disguised] in a decoded text, and so returns the text that the store has
// sent.
func Undisguised(text string) string {
	// Each part but the first begins with the two hex digits of an escaped byte.
	parts := strings.Split(text, string(Disguise))
	for i := 1; i < len(parts); i++ {
		// Replace the two digits with their byte. The part can be empty, and then so is b.
		if b, err := hex.DecodeString(parts[i][:min(2, len(parts[i]))]); err == nil {
			parts[i] = string(b) + parts[i][2*len(b):]
		}
	}
	return strings.Join(parts, "")
}
