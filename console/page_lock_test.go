package console

import (
	"strings"
	"testing"

	"ostor/gateway/s3"
	"ostor/internal/s3client/s3api"
)

// TestLockIsNoMissingPermission checks that a refusal by object lock is explained as such, although
// its code is that of a missing permission.
func TestLockIsNoMissingPermission(t *testing.T) {
	p := problemOf(&s3api.Error{Code: s3.ErrLocked.Code, Message: s3.ErrLocked.Message})
	if !strings.Contains(p.Detail, "Object lock") {
		t.Errorf("got %+v", p)
	}
}
