// Package cleanup lets the garbage collector free the servers and files of a test that has ended.
//
// Package testing keeps the cleanup functions of a parallel test until all tests have ended. If
// these functions refer to servers with files in memory, a test program grows to gigabytes, and
// spends much of its time on page faults.
package cleanup

import "testing"

// Register is like t.Cleanup, but forgets f when it has run.
func Register(t testing.TB, f func()) {
	t.Cleanup(func() {
		run := f
		f = nil // package testing keeps this closure, so let go of what f refers to
		run()
	})
}
