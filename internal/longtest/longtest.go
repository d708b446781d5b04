// Package longtest divides tests into quick and long ones.
//
// `make test` and a plain `go test` run the quick tests, and a sample of the cases of others.
// `make test-long` sets OSTOR_LONG=1 for the rest. OSTOR_CRASH=long, which makes the crash tests
// try every case, includes that. `make race` sets OSTOR_LONG=1 and -short, which adds only the
// tests that call [OrRace] to the quick ones.
package longtest

import (
	"iter"
	"os"
	"testing"
)

// Sampled is the attribute of a test that has tried only some of its cases.
const Sampled = "sampled"

// On reports whether long tests run. If not, the test gets the attribute [Sampled].
func On(t testing.TB) bool {
	if on() {
		return true
	}
	t.Attr(Sampled, "true")
	return false
}

func on() bool { return wanted() && !testing.Short() }

// Only skips a test unless long tests run. The reason says what makes the test long.
func Only(t testing.TB, reason string) {
	t.Helper()
	skipUnless(t, on(), reason)
}

// OrRace is Only for a test of concurrent code, which `make race` runs too.
func OrRace(t testing.TB, reason string) {
	t.Helper()
	skipUnless(t, wanted(), reason)
}

// NoRace skips a quick test under `make race`, where it would be slow and could find no race that
// other tests do not find.
func NoRace(t testing.TB, reason string) {
	t.Helper()
	if race() {
		t.Skipf("%s: run it without -short", reason)
	}
}

// raceShare has no factor in common with the 2, 3 or 4 variants that tests take in turn.
const raceShare = 5

// Rounds returns n, and a fifth of it under `make race`. It is for a test that repeats the same
// work with other values: each round has the same goroutines, and costs ten times as much there.
func Rounds(n int) int {
	if race() {
		return (n + raceShare - 1) / raceShare
	}
	return n
}

// Each is [Rounds] for a list of cases. It returns them with their indexes.
func Each[T any](cases []T) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		for i, c := range cases {
			if (!race() || i%raceShare == 0) && !yield(i, c) {
				return
			}
		}
	}
}

func race() bool { return wanted() && testing.Short() }

func wanted() bool { return os.Getenv("OSTOR_LONG") != "" || os.Getenv("OSTOR_CRASH") == "long" }

func skipUnless(t testing.TB, run bool, reason string) {
	t.Helper()
	if !run {
		t.Skipf("%s: set OSTOR_LONG=1", reason)
	}
}
