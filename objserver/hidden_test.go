package objserver

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/hidingfs"
	"ostor/internal/testkit/must"
)

// TestHiddenBlocksSurvive hands a server over to a host that sees old bytes in a reused block, even
// past its cache. The object looks damaged, but the scrub and the janitor must not destroy it.
func TestHiddenBlocksSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 256 << 10
		ctx := t.Context()
		fs := newFS(t)

		// Create an object in the block of a deleted one. The copy of the file system in the
		// variable "earlier" still has the deleted object's bytes.
		s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
		deleted := create(t, s, content(1, size))
		earlier := fs.CrashClone(memfs.Everything)
		must.Succeed(t, s.DeleteObjects(ctx, []cluster.ObjectID{deleted}))
		must.Succeed(t, s.Checkpoint(ctx))
		id := create(t, s, content(2, size))
		must.Succeed(t, s.Close(ctx))

		// For an hour, the next host sees the pool files as they were in that copy.
		mount := &hidingfs.Mount{FS: fs, Earlier: earlier, Prefix: "pool-", Until: time.Now().Add(time.Hour)}
		s = openChecked(t, testOptions(mount, &fake.Owner{Gen: 2}))
		report, err := s.ScrubObjects(ctx, cluster.ObjectID{}, ScrubPace{}, func(Damage) {})
		if err != nil || report.Damaged != 1 {
			t.Errorf("scrub: got %+v, %v; want one damaged object", report, err)
		}
		must.Succeed(t, s.Collect(ctx))
		err = s.ReadObject(ctx, id, 0, size, io.Discard)
		if !errors.Is(err, fault.Corrupt) {
			t.Errorf("read of the hidden block: got %v, want damage", err)
		}

		// When the host sees the real bytes again, the object must be intact.
		time.Sleep(time.Hour)
		wantBytes(t, s, id, content(2, size))
	})
}
