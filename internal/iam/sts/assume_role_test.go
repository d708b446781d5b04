package sts

import (
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestSlowIssuerBlamesNoClient checks that the error for an overloaded token check is SlowDown,
// with a message that names the identity provider as the cause.
func TestSlowIssuerBlamesNoClient(t *testing.T) {
	t.Parallel()
	if e := tokenError(fault.Busy); e.Code != "SlowDown" || !strings.Contains(e.Message, "identity provider") {
		t.Errorf("got %v", e)
	}
}
