package iam

import "strings"

// Sentence returns the text of an error with a capital letter and a full stop, like the messages of
// Amazon's APIs.
func Sentence(err error) string {
	text := err.Error()
	return strings.ToUpper(text[:1]) + text[1:] + "."
}
