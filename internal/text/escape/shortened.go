package escape

import "strings"

// Shortened cuts a text to at most maxBytes. It leaves out the middle, because that is where an
// error message quotes its input.
func Shortened(text string, maxBytes int) string {
	const gap = "..."
	if len(text) <= maxBytes {
		return text
	}
	half := max(maxBytes-len(gap), 0) / 2

	// The text is cut at byte offsets, which may split a character. Drop the remains of such
	// characters.
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
