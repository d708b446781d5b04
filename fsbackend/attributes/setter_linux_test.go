package attributes

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// TestSimilarType checks that ramfs is not taken for MooseFS, although its name contains the type
// of MooseFS, "mfs".
func TestSimilarType(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := unix.Mount("none", dir, "ramfs", 0, ""); err != nil {
		t.Skipf("needs the right to mount: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	_, err := NewSetter(t.Context(), dir, Attributes{Replicas: 3})
	if !errors.Is(err, fault.NotSupported) || !strings.Contains(err.Error(), "(ramfs) has no attributes") {
		t.Error(err)
	}
}
