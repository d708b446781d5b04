package account

import (
	"bytes"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
)

// TestKeyOutlastsFailedCalls checks that delayed writes cannot replace a cluster key that is in
// use. Two starts fail, at every possible pair of points. Their failed calls take effect late,
// after a third start has got its key.
func TestKeyOutlastsFailedCalls(t *testing.T) {
	t.Parallel()
	// The constant "changes" is how many calls of a start are tried as the first one to fail.
	const name, changes = "control/cluster.key", 7
	for first := range changes {
		for second := range changes {
			under := memfs.New()
			stuck := new(faultfs.Stuck)
			if err := under.MkdirAll("control"); err != nil {
				t.Fatal(err)
			}
			for _, skip := range []int{first, second} {
				// The first "skip" calls that change files succeed. The later ones fail, but still
				// take effect when stuck.Release is called. Locking only pretends to succeed,
				// because a delayed write would otherwise keep the file locked.
				failing := faultfs.New(under, 1, faultfs.Rule{Ops: faultfs.Changes, Skip: skip, Stuck: stuck},
					faultfs.Rule{Ops: faultfs.OpLock, Lie: true})
				_, _ = LoadOrCreateKey(failing, name)
			}
			key, err := LoadOrCreateKey(under, name)
			if err != nil {
				t.Fatal(err)
			}
			stuck.Release()
			if got, err := LoadKey(under, name); !bytes.Equal(got, key) {
				t.Errorf("changes %d and %d land late: the key has changed, %v", first+1, second+1, err)
			}
		}
	}
}
