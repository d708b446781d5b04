package daemon

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/base/worker"
	"ostor/internal/testkit/fake"
)

// TestLapseWatch lets directory listings hang for ten minutes. It checks that the service ends if
// only its own listings hang, and survives if the whole mount hangs.
func TestLapseWatch(t *testing.T) {
	t.Parallel()
	const dir = "services/0800000000000000"
	const hang = 10 * time.Minute
	// Each key of the map selects the directories whose listings hang. "" selects all directories.
	for names, wantLost := range map[string]bool{"": false, dir + "/gen": true} {
		synctest.Test(t, func(t *testing.T) {
			fsys := faultfs.New(memfs.New(), 1)
			if err := fsys.MkdirAll(dir); err != nil {
				t.Fatal(err)
			}
			var lost atomic.Bool
			l, err := lease.Acquire(t.Context(), lease.Options{FS: fsys, Dir: dir, Host: 1, Boot: 1, Local: memfs.New(),
				Clock: fake.RunningClock().Uptime(), MayLapse: true, OnLost: func(error) { lost.Store(true) }})
			if err != nil {
				t.Fatal(err)
			}
			var jobs worker.Group
			jobs.Start(context.Background(), lapseJob(l, fsys, lease.Default))
			fsys.Add(faultfs.Rule{Ops: faultfs.OpList, Name: names, Delay: hang})

			// A minute is longer than the watch needs to give up on a lapsed lease.
			time.Sleep(time.Minute)
			if lost.Load() != wantLost {
				t.Errorf("listings of %q hang: the service has ended: %t", names, lost.Load())
			}

			// Let the delayed listings end. A service that has survived must have a valid lease
			// again.
			fsys.Clear()
			time.Sleep(2 * hang)
			if (l.Check() != nil) != wantLost {
				t.Errorf("listings of %q hung: got %v", names, l.Check())
			}
			jobs.Stop()
			if err := l.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
