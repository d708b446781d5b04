package metrics

import (
	"testing"

	"ostor/internal/testkit/metricstest"
)

// TestHangingMount checks that requests for metrics are answered while the mount hangs, and that
// the metrics show the hang. Only one goroutine may wait for the mount.
func TestHangingMount(t *testing.T) {
	t.Parallel()
	calls := make(chan struct{}, 10)
	answer := make(chan struct{})
	c := &Space{Read: func() (uint64, uint64, error) {
		calls <- struct{}{}
		<-answer
		return 3, 10, nil
	}}
	for range 2 {
		got := metricstest.Values(t, c)
		if _, known := got["ostor_mount_free_bytes"]; known || got["ostor_mount_silent_seconds"] <= 0 {
			t.Errorf("while the mount hangs: %v", got)
		}
	}
	if len(calls) != 1 {
		t.Errorf("%d calls wait for the mount, want 1", len(calls))
	}

	// Let the mount answer, and wait until the hanging read has ended.
	done := c.ask()
	close(answer)
	<-done
	got := metricstest.Values(t, c)
	if got["ostor_mount_free_bytes"] != 3 || got["ostor_mount_size_bytes"] != 10 ||
		got["ostor_mount_silent_seconds"] != 0 {
		t.Errorf("when the mount answers again: %v", got)
	}
}
