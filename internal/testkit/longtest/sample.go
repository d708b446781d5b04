package longtest

import (
	"maps"
	"slices"
	"testing"

	"ostor/internal/testkit/testseed"
)

// Sample returns a function that a test calls before each of its cases, and that reports whether to
// try the case. A long run tries all cases. A quick run tries one out of every n consecutive cases,
// chosen by the test's seed. The function is not safe for concurrent use.
func Sample(t testing.TB, n int) (try func() bool) {
	t.Helper()
	if On(t) {
		return func() bool { return true }
	}
	random := testseed.Rand(t)
	var calls, chosen int
	return func() bool {
		position := calls % n
		calls++
		// At the start of each group of n cases, choose the one to try.
		if position == 0 {
			chosen = random.IntN(n)
		}
		return position == chosen
	}
}

// Size returns one of two sizes of a test, such as its number of rounds.
func Size(t testing.TB, quick, long int) int {
	if On(t) {
		return long
	}
	return quick
}

// Cases returns all cases in a long run. In a quick run it returns one, which the test's seed
// chooses.
func Cases[V any](t testing.TB, cases map[string]V) map[string]V {
	t.Helper()
	if On(t) {
		return cases
	}
	names := slices.Sorted(maps.Keys(cases))
	name := names[testseed.Rand(t).IntN(len(names))]
	return map[string]V{name: cases[name]}
}
