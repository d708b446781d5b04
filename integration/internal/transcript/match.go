package transcript

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// changing has the patterns for output that differs from run to run: dates, times and durations.
var changing = []string{
	`\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)?)?`,
	`(?:\b[A-Z][a-z]{2} \d?\d )?\b\d\d:\d\d:\d\d`,
	`\b\d+(?:\.\d+)? ?(?:µs|ms|s)\b`,
}

const (
	// random matches long words. If such a word contains a digit, it counts as an id or a key,
	// which may differ from run to run.
	random = `\b[0-9A-Za-z]{16,}\b`
	// version matches a version number of ostor.
	version = `\b0\.\d+\.\d+\b`
)

// Match reports whether a command has printed what the manual shows.
//
// Three dots stand for any text, and as a line of their own for any number of lines. Times,
// durations, ids, keys and the width of columns may differ, and so may all that matches one of the
// patterns in vary. If nothing is shown, nothing must be printed.
//
// The result values maps each id, key and time that the manual shows to the text that was really
// printed in its place.
func Match(shown, printed string, vary ...string) (values map[string]string, ok bool) {
	shown = tidy(shown)
	var pattern strings.Builder
	var examples []string // the shown text for each group in pattern

	// finder finds the parts of the shown text that may differ, with one group for each kind of
	// part. The kinds are the caller's patterns, a line of three dots, three dots within a line,
	// ids and keys, version numbers, and times. The caller's patterns come first, because their
	// matches can contain a match of a built-in pattern.
	kinds := slices.Concat(vary, []string{`(?m:^\.\.\.\n)`, `\.\.\.`, random, version}, changing)
	finder := regexp.MustCompile("(" + strings.Join(kinds, ")|(") + ")")
	if finder.NumSubexp() != len(kinds) {
		panic("transcript: write groups in patterns as (?:...)")
	}

	// Turn shown into a regular expression, with a group for each part that may differ.
	end := 0
	for _, at := range finder.FindAllStringSubmatchIndex(shown, -1) {
		pattern.WriteString(regexp.QuoteMeta(shown[end:at[0]]))
		end = at[1]
		// Find the kind that has matched. Group k+1 of finder belongs to kinds[k], and its start is
		// -1 if it has not matched.
		kind := 0
		for at[2*(kind+1)] < 0 {
			kind++
		}
		example := shown[at[0]:end]
		examples = append(examples, example)
		pattern.WriteString("(" + patternFor(kinds[kind], example) + ")")
	}
	pattern.WriteString(regexp.QuoteMeta(shown[end:]))

	found := regexp.MustCompile("^" + pattern.String() + "$").FindStringSubmatch(tidy(printed))
	if found == nil {
		return nil, false
	}
	values = map[string]string{}
	for i, example := range examples {
		// Return only long texts. Shorter ones, such as durations, are too ambiguous to be replaced
		// in later commands.
		const leastLength = 16
		if len(example) >= leastLength && found[i+1] != example {
			values[example] = found[i+1]
		}
	}
	return values, true
}

// patternFor returns a pattern for what may be printed where the manual shows example. kind is the
// pattern that has found the example.
func patternFor(kind, example string) string {
	switch {
	case example == "...\n":
		return `(?:.*\n)*`
	case example == "...":
		return `.*`
	case kind == version:
		// A development build of the same version matches too.
		return regexp.QuoteMeta(example) + `(?:-dev[\w.+-]*)?`
	case kind == random && !strings.ContainsAny(example, "0123456789"):
		// A long word without digits is no id, so it must be printed exactly.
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
