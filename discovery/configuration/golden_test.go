package configuration

import (
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGoldenFields checks that the JSON fields of a change, which the logs of the replicas store,
// have not changed.
func TestGoldenFields(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[Change](t, "change")
}
