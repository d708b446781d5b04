package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// checkSkips returns an error for each test that ran in none of the runs recorded in dir, unless it
// is excused. The argument "list" is the path of the file with the excuses. checkSkips also returns
// an error for each line of that file that excuses no test, so that the file stays short.
func checkSkips(out io.Writer, dir, list string) error {
	skipped, err := neverRun(dir)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(list)
	if err != nil {
		return err
	}

	// Each line of the file has a pattern and a reason. Remove the tests that it matches from
	// skipped.
	var problems []error
	for l := range strings.Lines(string(text)) {
		l = strings.TrimSpace(l)
		if l == "" || l[0] == '#' {
			continue
		}
		pattern, reason, ok := strings.Cut(l, ": ")
		if !ok {
			problems = append(problems, fmt.Errorf("%s: %q has no reason: write PACKAGE TEST: REASON", list, l))
			continue
		}
		before := len(skipped)
		maps.DeleteFunc(skipped, func(test, _ string) bool {
			matches, _ := path.Match(pattern, test) // A malformed pattern matches nothing, which is reported below.
			return matches
		})
		if len(skipped) == before {
			problems = append(problems, fmt.Errorf("%s: %s was not skipped: remove its line", list, pattern))
			continue
		}
		fmt.Fprintf(out, "left out  %s: %s\n", pattern, reason)
	}
	for _, test := range slices.Sorted(maps.Keys(skipped)) {
		problems = append(problems,
			fmt.Errorf("%s never ran (%s): run it, or name it in %s", test, skipped[test], list))
	}
	return errors.Join(problems...)
}

// neverRun returns the tests that were skipped in some run and passed in none, with the reasons for
// the skips.
func neverRun(dir string) (map[string]string, error) {
	results, err := readNotes(dir)
	if err != nil {
		return nil, err
	}
	if len(results) == 0 {
		return nil, fmt.Errorf("%q has no notes of tests: run them with -record", dir)
	}
	skipped := map[string]string{}
	passed := map[string]bool{}
	for _, r := range results {
		if r.Skipped {
			skipped[r.Test] = r.Reason
		} else {
			passed[r.Test] = true
		}
	}
	maps.DeleteFunc(skipped, func(test, _ string) bool { return passed[test] })
	return skipped, nil
}
