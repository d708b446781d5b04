package policy

import "strings"

// Memory estimates how many bytes the parsed policy of a document takes, for caches that keep it.
// Values, wildcards and variables take most of them, so a dense policy is a hundred times as large
// as its text.
func Memory(doc string) int {
	const bytesForEach = 300
	pieces := 1 + strings.Count(doc, ",") + strings.Count(doc, "*") + strings.Count(doc, "$")
	return 3*len(doc) + bytesForEach*pieces
}
