// Package compat compares the interfaces of today's programs with each release's interfaces: what
// was written against a release must keep working.
//
// A release never changes, so its interfaces are recorded once, in testdata/VERSION. The tests
// observe today's programs and source once, and compare the result with each record. They need
// neither the old programs nor the git history.
//
// `make record RELEASE=VERSION` writes a record from the real programs and source of a release. Run
// it for each new line of RELEASES. Run it with RELEASE=all after changing what the tests observe,
// such as a script or a request. Never edit a record by hand. Each test has a table in which to
// list the intended differences.
package compat

import (
	"testing"

	"ostor/integration/internal/rig"
)

func TestMain(m *testing.M) {
	const parallelTests = 8
	rig.Main(m, parallelTests)
}
