package lease

import "testing"

// TestFollowsRelease checks that FollowsRelease is true only if the owner of the previous claim has
// left a release. A proven exit is not enough: writes of that process may still arrive.
func TestFollowsRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// Each step is one generation. The field "follows" says that its predecessor has left a
		// release. The field "releases" says that the generation leaves a release itself.
		steps := []struct{ follows, releases bool }{
			{follows: false, releases: true},
			{follows: true, releases: false},
			{follows: false, releases: true},
		}
		for i, step := range steps {
			l := w.acquire(w.options(1))
			previous := uint64(i)
			for g := range l.Generation() {
				want := step.follows && g == previous
				if got := l.FollowsRelease(g); got != want {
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
