package daemon

import (
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGoldenFields checks that the JSON fields of a Membership match their golden file, because
// other releases read them.
func TestGoldenFields(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[Membership](t, "membership")
}
