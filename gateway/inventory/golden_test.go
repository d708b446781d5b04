package inventory

import (
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGoldenFields checks that the JSON fields of the stored state do not change.
func TestGoldenFields(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[state](t, "day")
}
