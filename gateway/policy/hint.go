package policy

import (
	"strings"

	"ostor/internal/text/parse"
)

// hint returns a suggestion to append to an error about an unknown name, such as " (did you mean
// s3:GetObject?)". It picks a name that differs only in the prefix before the colon, or else the
// closest name within two typing mistakes. It returns "" if there is none.
func hint(wrong string, names []string) string {
	wrong = strings.ToLower(wrong)
	meant := ""
	best := 3 // a name is suggested only if its edit distance is below this
	// wrongBare is the name without its prefix. A name without a colon stays whole.
	wrongBare := wrong[strings.Index(wrong, ":")+1:]
	for _, name := range names {
		lower := strings.ToLower(name)
		if _, bare, _ := strings.Cut(lower, ":"); bare != "" && bare == wrongBare {
			return didYouMean(name)
		}
		if len(wrong) >= len(name)+best {
			continue // the lengths alone rule this name out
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
