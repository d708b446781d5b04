package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// unknownCommand returns the error about a word that is no command of parent. It names the commands
// that the user may have meant, of parent and of the programs in family.
func unknownCommand(parent *cobra.Command, word string, family []*cobra.Command) error {
	meant := ""
	for _, c := range suggest(parent, strings.ToLower(word), family) {
		meant += "\n  " + self.path(c)
	}
	if meant != "" {
		meant = "; did you mean this?" + meant
	}
	return fault.New(fault.Invalid, "unknown command %q for %q%s", word, parent.CommandPath(), meant)
}

// suggest returns the commands whose names are closest to a word, and then the commands of parent
// that begin with it. A command elsewhere counts only if it is closer than all of parent.
func suggest(parent *cobra.Command, word string, family []*cobra.Command) []*cobra.Command {
	meant, distance := closest(word, documented(parent))
	if elsewhere, d := closest(word, below(family)); d < distance {
		meant = elsewhere
	}
	for _, c := range documented(parent) {
		if word != "" && strings.HasPrefix(c.Name(), word) && !slices.Contains(meant, c) {
			meant = append(meant, c)
		}
	}
	return meant
}

// closest returns the commands that a word names with the fewest typing errors, and that number.
func closest(word string, commands []*cobra.Command) (best []*cobra.Command, distance int) {
	distance = 3
	for _, c := range commands {
		d := parse.Distance(word, c.Name())
		if link := c.Annotations[ManualAnnotation]; link != "" && strings.TrimPrefix(word, "ostor-") ==
			strings.TrimPrefix(link, "ostor-") {
			d = 0
		}
		switch {
		case d > 2 || d >= len(c.Name())-1: // any short word is close to ns
		case d < distance:
			best = []*cobra.Command{c}
			distance = d
		case d == distance:
			best = append(best, c)
		}
	}
	return best, distance
}

// below returns all commands below some commands, those with the fewest words first.
func below(commands []*cobra.Command) (all []*cobra.Command) {
	for _, c := range commands {
		all = append(all, documented(c)...)
	}
	if len(all) == 0 {
		return nil
	}
	return append(all, below(all)...)
}
