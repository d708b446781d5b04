// Package must ends a test at an error that the test does not expect.
package must

import "testing"

// Succeed ends the test if err is not nil. Like t.Fatal, it must be called by the goroutine that
// runs the test.
func Succeed(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
