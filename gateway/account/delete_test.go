package account

import (
	"errors"
	"testing"
	"testing/synctest"

	"ostor/internal/fault"
)

// TestFailedDeleteKeepsUserEnabled checks that Delete enables the user again if a name server fails
// between its two checks for buckets.
func TestFailedDeleteKeepsUserEnabled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		u := create(t, a, "u@example.com")
		// The name server with the buckets goes down when Delete disables the user, after its first
		// check.
		f.users.before = func() { f.other.set(func() { f.other.down = fault.Unavailable }) }
		if err := a.Delete(t.Context(), u.ID); !errors.Is(err, fault.Unavailable) {
			t.Fatal(err)
		}
		if u, err := a.Describe(t.Context(), u.ID); err != nil || u.Disabled {
			t.Errorf("%+v, %v", u, err)
		}
	})
}
