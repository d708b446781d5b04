package cfgd

import (
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGoldenFields checks that the JSON fields of replica.json have not changed.
func TestGoldenFields(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[member](t, "replica")
}
