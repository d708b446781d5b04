package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"ostor/internal/testkit/longtest"
)

// position matches the file name and line number that go test prints before each message of a test.
var position = regexp.MustCompile(`^\S+\.go:\d+: ?`)

// summarize says how many tests have passed, which were skipped, and why. Tests with the same
// reason share a line.
func summarize(out io.Writer, results []result, took time.Duration) {
	var passed, sampled, long int
	skipped := map[string][]string{} // the tests, by their reason
	for _, r := range results {
		switch {
		// The reason of a skipped long test ends with the advice on how to run such tests.
		case r.Skipped && strings.HasSuffix(r.Reason, longtest.Advice):
			long++
		case r.Skipped:
			// Remove the file name and line number, so that equal reasons are grouped.
			reason := position.ReplaceAllString(r.Reason, "")
			skipped[reason] = append(skipped[reason], r.Test)
		case r.Sampled:
			sampled++
			passed++
		default:
			passed++
		}
	}

	fmt.Fprintf(out, "%d tests passed and %d were skipped, in %v\n", passed, len(results)-passed, took)
	if sampled > 0 {
		fmt.Fprintf(out, "%5d tried a sample of their cases: make test-long tries all\n", sampled)
	}
	if long > 0 {
		fmt.Fprintf(out, "%5d skipped as long tests: make test-long runs them\n", long)
	}
	for _, reason := range slices.Sorted(maps.Keys(skipped)) {
		tests := skipped[reason]
		example := slices.Min(tests)
		if len(tests) > 1 {
			example += " and others"
		}
		if reason == "" {
			reason = "no reason given"
		}
		fmt.Fprintf(out, "%5d skipped: %s (%s)\n", len(tests), reason, example)
	}
}
