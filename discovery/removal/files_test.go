package removal

import (
	"context"
	"errors"
	"testing"

	"ostor/fsbackend/fstest/memfs"
)

func TestCanceledRemovalRemovesNothing(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	if err := fsys.MkdirAll("service/gen"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := removeAll(ctx, fsys, "service"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	if _, err := fsys.Stat("service/gen"); err != nil {
		t.Error(err)
	}
}
