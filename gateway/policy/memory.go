package policy

import "strings"

// Memory estimates how many bytes a document takes as a parsed Policy, for caches that keep
// policies. Values, wildcards and variables take most of the memory, so a dense policy is a hundred
// times as large as its text.
func Memory(doc string) int {
	// Commas stand roughly for the values, stars for the wildcards, and dollar signs for the
	// variables.
	const bytesPerPiece = 300
	pieces := 1 + strings.Count(doc, ",") + strings.Count(doc, "*") + strings.Count(doc, "$")
	return 3*len(doc) + bytesPerPiece*pieces
}
