// Package must ends a test at an error that the test does not expect.
package must

// Test is the part of testing.TB that [Succeed] needs.
type Test interface {
	Helper()
	Fatal(args ...any)
}

// Succeed ends the test if err is not nil. Like t.Fatal, it must be called by the goroutine that
// runs the test.
func Succeed(t Test, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

// Get returns v, and panics if err is not nil. It takes the results of a call, as in
// must.Get(os.ReadFile(name)). It cannot fail the test instead, because Go allows no further
// argument beside such a call.
func Get[T any](v T, err error) T {
	Do(err)
	return v
}

// Do panics if err is not nil. Unlike [Succeed], any goroutine may call it.
func Do(err error) {
	if err != nil {
		panic(err)
	}
}
