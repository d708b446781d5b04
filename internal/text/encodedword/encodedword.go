// Package encodedword carries the text of user metadata in HTTP headers, which have only ASCII.
// Amazon S3 uses the encoded words of RFC 2047 for that (S3 User Guide, "Working with object
// metadata").
package encodedword

import (
	"mime"
	"strings"
	"unicode/utf8"
)

// capitals writes the Q or B of an encoded word as a capital, as Amazon does. It cannot match
// inside a word's text, which never has a question mark.
var capitals = strings.NewReplacer("=?UTF-8?q?", "=?UTF-8?Q?", "=?UTF-8?b?", "=?UTF-8?B?")

// Encode returns the header value that carries a text. Printable ASCII stays as it is. A text that
// is not UTF-8 is read as Latin-1, in which many HTTP libraries send headers.
func Encode(text string) string {
	if !strings.ContainsFunc(text, needsEncoding) {
		return text
	}
	if !utf8.ValidString(text) {
		runes := make([]rune, len(text))
		for i := range len(text) {
			runes[i] = rune(text[i])
		}
		text = string(runes)
	}

	// Use the Q encoding if most characters need no encoding, and otherwise Base64.
	plain := 0 // by how many the characters that need no encoding outnumber the others
	for _, r := range text {
		if needsEncoding(r) {
			plain--
		} else {
			plain++
		}
	}
	encoding := mime.BEncoding
	if plain > 0 {
		encoding = mime.QEncoding
	}
	// Write the Q or B of each encoded word as a capital, as Amazon does.
	return capitals.Replace(encoding.Encode("UTF-8", text))
}

// Decode returns the text that a header value carries. It returns the value unchanged if an encoded
// word is malformed or has an unknown character set.
//
// It also does so if the text would not survive [Encode] and another Decode. That is the case for
// ASCII that begins or ends with a space, or that itself looks like an encoded word. So a copy of a
// copy has the same text.
func Decode(value string) string {
	text, err := new(mime.WordDecoder).DecodeHeader(value)
	if err != nil || text == value || !utf8.ValidString(text) {
		return value
	}
	staysUnencoded := Encode(text) == text
	if staysUnencoded && !IsLiteral(text) {
		return value
	}
	return text
}

// IsLiteral reports whether a text arrives unchanged if it is sent as a header value without
// encoding.
func IsLiteral(text string) bool {
	if strings.ContainsFunc(text, isControl) || strings.Trim(text, " \t") != text {
		return false
	}
	decoded, err := new(mime.WordDecoder).DecodeHeader(text)
	return err != nil || decoded == text
}

func needsEncoding(r rune) bool { return r >= utf8.RuneSelf || isControl(r) }

// isControl reports whether r is an ASCII control character other than the tab.
func isControl(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }
