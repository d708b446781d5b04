// Package shortdir makes temporary directories for unix sockets.
//
// The path of a socket may have about 100 bytes. A directory of t.TempDir contains the name of the
// test, so with a long TMPDIR it leaves no room.
package shortdir

import (
	"os"

	"ostor/internal/testkit/must"
)

// Test is the part of testing.TB that [New] needs.
type Test interface {
	must.Test
	Cleanup(func())
}

// New returns an empty directory, which goes away with the test.
func New(t Test) string {
	t.Helper()
	// The prefix has one letter, to keep the path short.
	dir, err := os.MkdirTemp("", "o")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
