package sts

import (
	"strings"
	"testing"

	"ostor/internal/fault"
)

func TestSlowIssuerBlamesNoClient(t *testing.T) {
	t.Parallel()
	if e := tokenError(fault.Busy); e.Code != "SlowDown" || !strings.Contains(e.Message, "identity provider") {
		t.Errorf("got %v", e)
	}
}
