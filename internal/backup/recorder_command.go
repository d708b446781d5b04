package backup

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/shell"

	"ostor/internal/cli"
)

const keepFlag = "--keep"

// quoted quotes each word for a shell, and puts a space before each, so that the result can be
// appended to a command line.
func quoted(words []string) string {
	var b strings.Builder
	for _, word := range words {
		b.WriteString(" " + cli.Quote(word))
	}
	return b.String()
}

// keepingAll returns line, which is the recorded command of an earlier backup. If flags and line
// differ in the value of --keep, the result has --keep never, so that an operator who runs it
// removes no snapshot.
func keepingAll(line string, flags []string) string {
	_, ourKeep := cutKeep(flags)
	// Split the line into words as a shell would, with all variables empty.
	words, err := shell.Fields(line, func(string) string { return "" })
	if err != nil || len(words) == 0 || ourKeep == "" {
		return line
	}
	words, recordedKeep := cutKeep(words)
	if ourKeep == recordedKeep {
		return line
	}
	return cli.Quote(words[0]) + quoted(append(words[1:], keepFlag, "never"))
}

// cutKeep returns the words without --keep, and the value of that flag.
func cutKeep(words []string) (rest []string, value string) {
	at := slices.Index(words, keepFlag)
	if at < 0 || at == len(words)-1 {
		return words, ""
	}
	return slices.Concat(words[:at], words[at+2:]), words[at+1]
}
