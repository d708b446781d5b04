package policy

import (
	"strings"

	"ostor/internal/text/parse"
)

// hint returns the end of an error about an unknown name: the name that was probably meant, if
// there is one.
func hint(wrong string, names []string) string {
	wrong = strings.ToLower(wrong)
	meant := ""
	best := 3
	for _, name := range names {
		lower := strings.ToLower(name)
		if _, bare, _ := strings.Cut(lower, ":"); bare != "" && bare == wrong[strings.Index(wrong, ":")+1:] {
			return didYouMean(name)
		}
		if len(wrong) >= len(name)+best {
			continue
		}
		if d := parse.Distance(wrong, lower); d < best {
			meant = name
			best = d
		}
	}
	if meant == "" {
		return ""
	}
	return didYouMean(meant)
}

func didYouMean(name string) string { return " (did you mean " + name + "?)" }

// misspells reports whether a name is one typing mistake away from another.
func misspells(name, other string) bool {
	return len(name) <= len(other)+1 && parse.Distance(name, other) == 1
}
