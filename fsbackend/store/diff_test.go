package store

import (
	"errors"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestDiffAfterClose checks that a snapshot of a closed store has the checkpoint number 0, and that
// its Diff fails.
func TestDiffAfterClose(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	mustClose(t, s)
	sn := s.Snapshot()
	defer sn.Close()
	if got := sn.Checkpointed(); got != 0 {
		t.Errorf("the checkpoint has the number %d, want 0", got)
	}
	if err := sn.Diff(t.Context(), 0, nil, nil, Diff{}); !errors.Is(err, fault.Unavailable) {
		t.Errorf("got %v, want fault.Unavailable", err)
	}
}
