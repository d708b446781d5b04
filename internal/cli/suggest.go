package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// unknownCommand returns the error about a word that is no command of parent. The error suggests
// the commands that the user may have meant. It takes them from parent and from the programs in
// family.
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

// suggest returns the commands that the user may have meant by a word: first those with the closest
// names, and then the subcommands of parent that begin with the word. A command elsewhere in family
// is suggested only if it is closer than every subcommand of parent.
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

// maxTypos is the largest number of typing errors for which a command is still suggested.
const maxTypos = 2

// closest returns the commands whose names differ from a word by the fewest typing errors, and that
// number.
func closest(word string, commands []*cobra.Command) (best []*cobra.Command, distance int) {
	distance = maxTypos + 1
	for _, c := range commands {
		d := parse.Distance(word, c.Name())
		link := c.Annotations[ManualAnnotation]
		if link != "" && strings.TrimPrefix(word, "ostor-") == strings.TrimPrefix(link, "ostor-") {
			d = 0 // the word names the command's symbolic link, such as ostor-s3-admin
		}

		// At least two characters of the name must be right. Otherwise any short word would be
		// close to "ns".
		if d > maxTypos || d >= len(c.Name())-1 {
			continue
		}
		switch {
		case d < distance:
			best = []*cobra.Command{c}
			distance = d
		case d == distance:
			best = append(best, c)
		}
	}
	return best, distance
}

// below returns all descendants of the given commands, level by level.
func below(commands []*cobra.Command) (all []*cobra.Command) {
	for _, c := range commands {
		all = append(all, documented(c)...)
	}
	if len(all) == 0 {
		return nil
	}
	return append(all, below(all)...)
}
