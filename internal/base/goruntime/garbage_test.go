package goruntime

import "testing"

// TestGarbageShareFollowsThePeak checks that GOGC falls at once when the live heap grows. When the
// heap shrinks, GOGC must rise only after many calls.
func TestGarbageShareFollowsThePeak(t *testing.T) {
	t.Parallel()
	g := garbageShare{goal: 256 << 20}
	// Each step reports the same live heap in several calls, and wants the GOGC that the last call
	// returns. GOGC stays between 50 and 200.
	for _, step := range []struct{ liveMiB, calls, want int }{
		{0, 1, 200}, {80, 1, 200}, {128, 1, 100}, {40, 1, 100}, {1000, 1, 50}, {40, 200, 200},
	} {
		got := 0
		for range step.calls {
			got = g.next(int64(step.liveMiB) << 20)
		}
		if got != step.want {
			t.Errorf("%+v: got %d", step, got)
		}
	}
}
