// Package longtest divides tests into quick and long ones.
//
// `make test` and a plain `go test` run the quick tests, and a sample of the cases of other tests.
// `make test-long` sets OSTOR_LONG=1, which runs everything. OSTOR_CRASH=long implies OSTOR_LONG,
// and also makes the crash tests try every case. `make race` sets OSTOR_LONG=1 and -short, which
// runs the quick tests and the tests that call [OrRace].
package longtest

import (
	"os"
	"testing"
)

// Sampled is the attribute of a test that has tried only some of its cases.
const Sampled = "sampled"

// Advice ends the message with which a long test is skipped.
const Advice = "set OSTOR_LONG=1"

// On reports whether long tests run. If not, the test gets the attribute [Sampled].
func On(t testing.TB) bool {
	if on() {
		return true
	}
	t.Attr(Sampled, "true")
	return false
}

// on reports whether long tests run.
func on() bool { return wanted() && !testing.Short() }

// Only skips a test unless long tests run. The reason says what makes the test long.
func Only(t testing.TB, reason string) {
	t.Helper()
	skipUnless(t, on(), reason)
}

// OrRace is like Only, but lets `make race` run the test too. It is for tests of concurrent code.
func OrRace(t testing.TB, reason string) {
	t.Helper()
	skipUnless(t, wanted(), reason)
}

// wanted reports whether the environment asks for long tests, whatever -short says.
func wanted() bool { return os.Getenv("OSTOR_LONG") != "" || os.Getenv("OSTOR_CRASH") == "long" }

// skipUnless skips the test unless run is true, and says how to run it.
func skipUnless(t testing.TB, run bool, reason string) {
	t.Helper()
	if !run {
		t.Skipf("%s: %s", reason, Advice)
	}
}
