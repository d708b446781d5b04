package lease

import (
	"errors"
	"fmt"
	"testing"

	"ostor/internal/fault"
)

// TestUnknownBoot checks that a free lock and a higher boot number prove nothing if the former
// owner or the new one runs in a sandbox. A release is still a proof.
func TestUnknownBoot(t *testing.T) {
	// Each pair has the boot numbers of the former owner and of the new one.
	for _, boots := range [][2]uint64{{UnknownBoot, UnknownBoot}, {1, UnknownBoot}, {UnknownBoot, 2}} {
		t.Run(fmt.Sprint(boots), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				o := w.options(1)
				o.Boot = boots[0]
				former := w.acquire(o)
				w.writeManifest(former)
				o.Boot = boots[1]
				if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Exists) {
					t.Errorf("boots %v, with a lock that is held: %v", boots, err)
				}

				// The former owner exits without a release, so the new one must wait in full.
				_ = former.Close()
				l, took := w.timeAcquire(o)
				if took != wait {
					t.Errorf("boots %v: took %v, want %v", boots, took, wait)
				}

				// After a release, the next owner starts at once.
				w.writeManifest(l)
				if err := l.Release(t.Context()); err != nil {
					t.Fatal(err)
				}
				if _, took := w.timeAcquire(o); took != 0 {
					t.Errorf("boots %v: took %v after a release", boots, took)
				}
			})
		})
	}
}
