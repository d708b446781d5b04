package hostdisk

import (
	"context"
	"math"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"ostor/internal/testkit/longtest"
)

const (
	minusOne = math.MaxUint64
	noLimit  = math.MaxUint64
)

// figures lists answers that file systems give to statfs, each with the Disk that it should yield.
var figures = map[string]struct {
	says fuse.StatfsOut
	want Disk
}{
	"blocks for root": {
		fuse.StatfsOut{Bsize: 4096, Frsize: 4096, Blocks: 1000, Bfree: 300, Bavail: 250, Files: 9, Ffree: 5},
		Disk{Size: 1000 << 12, Free: 250 << 12, FreeForRoot: 300 << 12, FreeFiles: 5}},
	"virtiofs on a Mac": {
		fuse.StatfsOut{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bfree: 9, Bavail: 9, Files: 9, Ffree: 5},
		Disk{Size: 1000 << 12, Free: 9 << 12, FreeForRoot: 9 << 12, FreeFiles: 5}},
	"fragments above blocks": {fuse.StatfsOut{Bsize: 512, Frsize: 4096, Blocks: 8, Bfree: 2, Bavail: 2},
		Disk{Size: 8 << 12, Free: 2 << 12, FreeForRoot: 2 << 12, FreeFiles: noLimit}},
	"no f_frsize": {fuse.StatfsOut{Bsize: 1024, Blocks: 8, Bfree: 2, Bavail: 2},
		Disk{Size: 8 << 10, Free: 2 << 10, FreeForRoot: 2 << 10, FreeFiles: noLimit}},
	"no free inode": {fuse.StatfsOut{Frsize: 512, Blocks: 8, Files: 9}, Disk{Size: 4096}},
	"no figures":    {fuse.StatfsOut{Bsize: 512}, Disk{Free: MaxBytes, FreeForRoot: MaxBytes, FreeFiles: noLimit}},
	"no unit": {fuse.StatfsOut{Blocks: 8, Bavail: 2},
		Disk{Free: MaxBytes, FreeForRoot: MaxBytes, FreeFiles: noLimit}},
	"all undefined": {
		fuse.StatfsOut{Frsize: 4096, Blocks: minusOne, Bfree: minusOne, Bavail: minusOne, Files: minusOne},
		Disk{Free: MaxBytes, FreeForRoot: MaxBytes, FreeFiles: noLimit}},
	"undefined free inodes": {fuse.StatfsOut{Frsize: 512, Blocks: 8, Files: 9, Ffree: minusOne - 1},
		Disk{Size: 4096, FreeFiles: noLimit}},
	"less than nothing": {fuse.StatfsOut{Frsize: 512, Blocks: 8, Bfree: 1, Bavail: minusOne - 2},
		Disk{Size: 4096, FreeForRoot: 512, FreeFiles: noLimit}},
	"more free than there is": {fuse.StatfsOut{Frsize: 512, Blocks: 8, Bavail: 20},
		Disk{Size: 4096, Free: 4096, FreeForRoot: 4096, FreeFiles: noLimit}},
	"16 EiB": {fuse.StatfsOut{Frsize: 1 << 24, Blocks: 1 << 40, Bfree: 1 << 40, Bavail: 1 << 40},
		Disk{Size: MaxBytes, Free: MaxBytes, FreeForRoot: MaxBytes, FreeFiles: noLimit}},
}

// TestFigures checks how ordinary, undefined and contradictory answers of statfs are interpreted.
func TestFigures(t *testing.T) {
	t.Parallel()
	for name, tc := range figures {
		s := tc.says
		st := unix.Statfs_t{Blocks: s.Blocks, Bfree: s.Bfree, Bavail: s.Bavail, Files: s.Files, Ffree: s.Ffree}
		assign(&st.Bsize, s.Bsize)
		assign(&st.Frsize, s.Frsize)
		if got := describe(&st); got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

// assign sets a field whose type depends on the processor.
func assign[T int32 | int64 | uint32](field *T, value uint32) { *field = T(value) }

// TestTypes checks what follows from the type of a file system alone, when it reports no figures.
func TestTypes(t *testing.T) {
	t.Parallel()
	for magic, want := range map[uint32]Disk{
		unix.EXT4_SUPER_MAGIC:  {Overwrites: InPlace, Free: MaxBytes},
		unix.BTRFS_SUPER_MAGIC: {Overwrites: CopyOnWrite, Free: MaxBytes},
		zfsMagic:               {Overwrites: CopyOnWrite, Free: MaxBytes},
		unix.NFS_SUPER_MAGIC:   {Free: MaxBytes},
		unix.RAMFS_MAGIC:       {IsMemory: true}, // ramfs reports no size, but memory must not count as unlimited
	} {
		var st unix.Statfs_t
		assign(&st.Type, magic)
		want.FreeForRoot = want.Free
		want.FreeFiles = noLimit
		if got := describe(&st); got != want {
			t.Errorf("type %#x: %+v, want %+v", magic, got, want)
		}
	}
}

func TestAllocated(t *testing.T) {
	t.Parallel()
	// A block has 512 bytes. Impossible counts must give results between 0 and MaxBytes.
	for blocks, want := range map[int64]int64{0: 0, 9: 4608, -1: 0, math.MaxInt64: MaxBytes} {
		if got := Allocated(blocks); got != want {
			t.Errorf("%d blocks are %d bytes, want %d", blocks, got, want)
		}
	}
}

// fixedFigures is an empty FUSE file system that gives a fixed answer to statfs.
type fixedFigures struct {
	fs.Inode
	says fuse.StatfsOut
}

func (f *fixedFigures) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	*out = f.says
	return 0
}

// TestFiguresOfMounts checks the cases of TestFigures on real FUSE mounts, so that the answers pass
// through the kernel.
func TestFiguresOfMounts(t *testing.T) {
	longtest.Only(t, "it mounts file systems")
	for name, tc := range figures {
		dir := t.TempDir()
		server, err := fs.Mount(dir, &fixedFigures{says: tc.says},
			&fs.Options{DirectMount: true})
		if err != nil {
			t.Skip("cannot mount with FUSE:", err)
		}
		got, err := Of(dir)
		if err != nil || got != tc.want {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, tc.want)
		}
		if err := server.Unmount(); err != nil {
			t.Fatal(err)
		}
	}
}
