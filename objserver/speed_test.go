package objserver

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/internal/testkit/fake"
)

// directFS counts the bytes of direct reads, each of which takes some time.
type directFS struct {
	fsbackend.FS
	delay time.Duration
	bytes atomic.Int64
}

type directFile struct {
	fsbackend.File
	fs *directFS
}

func (fs *directFS) Create(name string) (fsbackend.File, error) {
	f, err := fs.FS.Create(name)
	return directFile{f, fs}, err
}

func (f directFile) ReadDirectAt(p []byte, off int64) (int, error) {
	time.Sleep(f.fs.delay)
	f.fs.bytes.Add(int64(len(p)))
	return f.ReadAt(p, off)
}

// TestDirectReads checks that the first read of large pieces bypasses the page cache. Later reads
// do that only on a fast disk.
func TestDirectReads(t *testing.T) {
	t.Parallel()
	const size = 4<<20 + 700_001 // the object ends with a block of 512 KiB and two small blocks
	for name, c := range map[string]struct {
		local       bool          // the mount is a local disk
		delay       time.Duration // how long each direct read takes
		directAgain bool          // the second read bypasses the page cache too
	}{
		"network":   {false, time.Millisecond, false},
		"fast disk": {true, time.Millisecond, true},
		"slow disk": {true, time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			fs := &directFS{FS: newFS(t), delay: c.delay}
			s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
			s.mount.local = c.local
			data := content(1, size)
			id := create(t, s, data)
			wantBytes(t, s, id, data)
			first := fs.bytes.Swap(0)
			wantBytes(t, s, id, data)
			second := fs.bytes.Swap(0)
			directAgain := second == first
			// The first read is direct for all but the two small blocks.
			if first != 4<<20+512<<10 || directAgain != c.directAgain {
				t.Errorf("%s: %d bytes were read directly, and then %d", name, first, second)
			}

			// After flagLasts, even a slow local disk counts as fast again, so that it is measured
			// anew.
			time.Sleep(flagLasts)
			if s.mount.isFast() != c.local {
				t.Errorf("%s: the speed is not measured again", name)
			}
		})
	}
}
