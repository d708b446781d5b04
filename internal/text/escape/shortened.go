package escape

import "strings"

// Shortened returns a text of at most so many bytes. It leaves out the middle of a longer text,
// which is where an error quotes its input.
func Shortened(text string, most int) string {
	const gap = "..."
	if len(text) <= most {
		return text
	}
	half := max(most-len(gap), 0) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
