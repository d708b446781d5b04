package migrate

import (
	"bytes"
	"encoding/hex"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Keys can have characters that XML 1.0 cannot. Stores send them anyway, as they are or as
// references such as &#x1b;, and encoding/xml refuses the document. It also turns a carriage return
// into a line feed. So these characters pass the parser in disguise: each of their bytes is the
// character disguise and two hex digits.
const disguise = '\uE000'

// disguised returns a document that encoding/xml accepts. Its texts need undisguised.
func disguised(doc []byte) []byte {
	out := make([]byte, 0, len(doc))
	for inTag := false; len(doc) > 0; {
		r, n := utf8.DecodeRune(doc)
		inTag = r == '<' || inTag && r != '>'
		meant := doc[:n]
		if ref, length := characterReference(doc); length > 0 {
			r, n, meant = ref, length, utf8.AppendRune(nil, ref)
		}
		lost := r < ' ' && r != '\t' && r != '\n' || r == 0xFFFE || r == 0xFFFF || r == utf8.RuneError || r == disguise
		if inTag || !lost {
			out = append(out, doc[:n]...)
		} else {
			for i := range meant {
				out = hex.AppendEncode(utf8.AppendRune(out, disguise), meant[i:i+1])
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
	digits, base := string(b[len("&#"):end]), 10
	if rest, ok := strings.CutPrefix(digits, "x"); ok {
		digits, base = rest, 16
	}
	r, err := strconv.ParseUint(digits, base, 21)
	if err != nil {
		return 0, 0
	}
	return rune(r), end + 1
}

// undisguised returns a text of a disguised document as the store has meant it.
func undisguised(text string) string {
	parts := strings.Split(text, string(disguise))
	for i := 1; i < len(parts); i++ {
		if b, err := hex.DecodeString(parts[i][:min(2, len(parts[i]))]); err == nil {
			parts[i] = string(b) + parts[i][2*len(b):]
		}
	}
	return strings.Join(parts, "")
}
