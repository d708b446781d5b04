package daemon

import (
	"context"
	"math"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"ostor/fsbackend"
	"ostor/internal/testkit/longtest"
)

// fixedFigures is an empty FUSE file system that answers statfs with fixed figures.
type fixedFigures struct {
	fs.Inode
	says fuse.StatfsOut
}

func (f *fixedFigures) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	*out = f.says
	return 0
}

// TestSpaceOfOtherMounts checks that the status and the servers read the same space from mounts
// whose figures are unlike those of ext4.
func TestSpaceOfOtherMounts(t *testing.T) {
	longtest.Only(t, "it mounts file systems")
	// Each case has the reply of the mount to statfs, and the free and total bytes that ostor must
	// find. The blocks are counted in units of Frsize, or of Bsize if Frsize is not set. The
	// largest uint64 stands for -1 available blocks.
	for name, tc := range map[string]struct {
		says       fuse.StatfsOut
		free, size uint64
	}{
		"virtiofs on a Mac": {fuse.StatfsOut{Bsize: 1 << 20, Frsize: 4096, Blocks: 99, Bavail: 9}, 9 << 12, 99 << 12},
		"less than nothing": {fuse.StatfsOut{Bsize: 512, Blocks: 8, Bavail: math.MaxUint64}, 0, 4096},
		"no size":           {fuse.StatfsOut{Bsize: 512, Bavail: 9}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			server, err := fs.Mount(dir, &fixedFigures{says: tc.says},
				&fs.Options{DirectMount: true})
			if err != nil {
				t.Skip("cannot mount with FUSE:", err)
			}
			defer server.Unmount()
			if free, size, err := ReadSpace(dir); err != nil || free != tc.free || size != tc.size {
				t.Errorf("%d of %d bytes are free, want %d of %d: %v", free, size, tc.free, tc.size, err)
			}
			fsys, err := fsbackend.NewOS(dir)
			if err != nil {
				t.Fatal(err)
			}
			defer fsys.(interface{ Close() error }).Close()
			if space, ok := fsbackend.SpaceOf(fsys); ok != (tc.size > 0) || space.FreeBytes != tc.free {
				t.Errorf("the servers see %+v, %v", space, ok)
			}
		})
	}
}
