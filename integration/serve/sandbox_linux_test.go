package serve

import (
	"testing"

	"ostor/internal/testkit/seccomptest"
)

// TestInOldSandbox runs TestStartAfterModesWereLost under a seccomp filter that refuses newer
// system calls. It checks that a store can be created, used and restarted there.
func TestInOldSandbox(t *testing.T) {
	t.Parallel()
	seccomptest.Run(t, "TestStartAfterModesWereLost")
}
