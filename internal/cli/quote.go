package cli

import "ostor/internal/text/escape"

// Quote quotes a word for a shell if necessary. It is for commands that people paste.
func Quote(word string) string { return escape.Word(word) }
