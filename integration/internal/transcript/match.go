package transcript

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// changing are patterns for what differs from run to run.
var changing = []string{
	`\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)?)?`,
	`(?:\b[A-Z][a-z]{2} \d?\d )?\b\d\d:\d\d:\d\d`,
	`\b\d+(?:\.\d+)? ?(?:µs|ms|s)\b`,
}

const (
	// random matches ids and keys, if the word has a digit.
	random  = `\b[0-9A-Za-z]{16,}\b`
	version = `\b0\.\d+\.\d+\b`
)

// Match reports whether a command has printed what the manual shows.
//
// Three dots stand for any text, and as a line of their own for any number of lines. Times,
// durations, ids, keys and the width of columns may differ, and so may all that matches one of the
// patterns in vary. If nothing is shown, nothing must be printed.
//
// values has the real value of each id, key and time that is shown.
func Match(shown, printed string, vary ...string) (values map[string]string, ok bool) {
	shown = tidy(shown)
	var pattern strings.Builder
	var examples []string // of the groups in pattern
	// The caller's patterns come first, because they can include what the others match.
	kinds := slices.Concat(vary, []string{`(?m:^\.\.\.\n)`, `\.\.\.`, random, version}, changing)
	finder := regexp.MustCompile("(" + strings.Join(kinds, ")|(") + ")")
	if finder.NumSubexp() != len(kinds) {
		panic("transcript: write groups in patterns as (?:...)")
	}
	end := 0
	for _, at := range finder.FindAllStringSubmatchIndex(shown, -1) {
		pattern.WriteString(regexp.QuoteMeta(shown[end:at[0]]))
		end = at[1]
		n := 0
		for at[2+2*n] < 0 {
			n++
		}
		examples = append(examples, shown[at[0]:end])
		pattern.WriteString("(" + patternFor(kinds[n], shown[at[0]:end]) + ")")
	}
	pattern.WriteString(regexp.QuoteMeta(shown[end:]))

	found := regexp.MustCompile("^" + pattern.String() + "$").FindStringSubmatch(tidy(printed))
	if found == nil {
		return nil, false
	}
	values = map[string]string{}
	for i, example := range examples {
		if len(example) >= 16 && found[i+1] != example {
			values[example] = found[i+1]
		}
	}
	return values, true
}

// patternFor returns what may be printed in the place of an example of this kind.
func patternFor(kind, example string) string {
	switch {
	case example == "...\n":
		return `(?:.*\n)*`
	case example == "...":
		return `.*`
	case kind == version:
		return regexp.QuoteMeta(example) + `(?:-dev[\w.+-]*)?`
	case kind == random && !strings.ContainsAny(example, "0123456789"):
		return example
	case kind == random:
		return fmt.Sprintf(`[0-9A-Za-z]{%d}`, len(example))
	}
	return kind
}

// tidy leaves one space between words, and no empty line at either end.
func tidy(text string) string {
	var b strings.Builder
	for line := range strings.Lines(strings.TrimSpace(text)) {
		b.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
	}
	return b.String()
}
