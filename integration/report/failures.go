package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// describeFailures returns a line for each failed test of each package. After the subtests of each
// top-level test, it gives the command that repeats that whole test, because a subtest may depend
// on the subtests before it. .ci/steps.sh searches for the first words of these lines.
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

// innermost drops each test of which a subtest is in the list too, and groups the rest by their
// top-level tests.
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
