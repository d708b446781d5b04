package lease

import "testing"

// TestFollowsRelease checks that only the release of the last claim counts. A proven exit is not
// enough: writes of that process may still arrive.
func TestFollowsRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for i, step := range []struct{ follows, releases bool }{{false, true}, {true, false}, {false, true}} {
			l := w.acquire(w.options(1))
			for g := range l.Generation() {
				if got, want := l.FollowsRelease(g), step.follows && g == uint64(i); got != want {
					t.Errorf("generation %d follows a release of %d: %t, want %t", l.Generation(), g, got, want)
				}
			}
			if step.releases {
				if err := l.Release(t.Context()); err != nil {
					t.Error(err)
				}
			}
			if err := l.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}
