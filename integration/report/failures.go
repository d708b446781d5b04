package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// describeFailures returns a line for each failed test. failed has these tests by package, and
// repeat is the command that runs tests. Each top-level test also gets a line with the command that
// repeats all of it, because a subtest may depend on the subtests before it. The script
// .ci/steps.sh searches for the first words of these lines.
func describeFailures(failed map[string][]string, repeat string) string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for _, pkg := range slices.Sorted(maps.Keys(failed)) {
		cases := innermost(failed[pkg])
		if len(cases) == 0 { // The package did not compile, or failed outside of its tests.
			add("FAILED: %s", pkg)
			add("  repeat: %s PACKAGES=%s", repeat, pkg)
		}
		for _, top := range slices.Sorted(maps.Keys(cases)) {
			for _, test := range cases[top] {
				add("FAILED: %s %s", pkg, test)
			}
			add("  repeat: %s PACKAGES=%s RUN=%s", repeat, pkg, top)
		}
	}
	return strings.Join(lines, "\n")
}

// innermost groups a list of tests and subtests by their top-level tests. It drops each test that
// has a subtest in the list.
func innermost(tests []string) map[string][]string {
	byTop := map[string][]string{}
	for _, test := range slices.Compact(slices.Sorted(slices.Values(tests))) {
		if !slices.ContainsFunc(tests, func(other string) bool { return strings.HasPrefix(other, test+"/") }) {
			top, _, _ := strings.Cut(test, "/")
			byTop[top] = append(byTop[top], test)
		}
	}
	return byTop
}
