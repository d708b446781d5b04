package configuration

import (
	"testing"

	"ostor/internal/goldentest"
)

func TestGoldenFields(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[Change](t, "change")
}
