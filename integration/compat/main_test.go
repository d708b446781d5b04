// Package compat compares the interfaces of today's programs with each release's interfaces: what
// was written against a release must keep working.
package compat

import (
	"sync"
	"testing"

	"ostor/integration/programs"
)

func TestMain(m *testing.M) { programs.Main(m) }

var buildToday = sync.OnceValues(func() (string, error) { return programs.Build("ostor/cmd/...") })

// today returns a directory with all programs of this checkout.
func today(t *testing.T) string {
	t.Helper()
	bin, err := buildToday()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}
