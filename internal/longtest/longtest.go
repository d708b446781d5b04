// Package longtest divides tests into quick and long ones.
//
// `make test` and a plain `go test` run the quick tests, and a sample of the cases of others.
// `make test-long` sets OSTOR_LONG=1 for the rest. OSTOR_CRASH=long, which makes the crash tests
// try every case, includes that.
package longtest

import (
	"os"
	"testing"
)

// On reports whether long tests run.
func On() bool {
	return (os.Getenv("OSTOR_LONG") != "" || os.Getenv("OSTOR_CRASH") == "long") && !testing.Short()
}

// Only skips a test unless long tests run. The reason says what makes the test long.
func Only(t testing.TB, reason string) {
	t.Helper()
	if !On() {
		t.Skipf("%s: run `make test-long`", reason)
	}
}
