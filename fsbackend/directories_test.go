package fsbackend_test

import (
	"context"
	"errors"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/must"
)

// TestRemoveAll checks that RemoveAll stops when its context is cancelled, and that it otherwise
// removes a whole tree and accepts a missing one.
func TestRemoveAll(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	must.Succeed(t, fsys.MkdirAll("service/gen"))

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := fsbackend.RemoveAll(cancelled, fsys, "service"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	if names, err := fsbackend.ListIfExists(fsys, "service"); len(names) != 1 {
		t.Errorf("a cancelled removal has left %q: %v", names, err)
	}

	for range 2 { // The second call finds nothing.
		must.Succeed(t, fsbackend.RemoveAll(t.Context(), fsys, "service"))
	}
	if names, err := fsbackend.ListIfExists(fsys, "service"); len(names) > 0 || err != nil {
		t.Errorf("a removed directory has %q: %v", names, err)
	}
	if exists, err := fsbackend.Exists(fsys, "service"); exists || err != nil {
		t.Errorf("the directory is still there: %v", err)
	}
}
