package store

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/redolog"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
)

// roomyFS is a file system that reports plenty of free space, and says that it is local or shared.
type roomyFS struct {
	fsbackend.FS
	local bool
}

func (f roomyFS) Space() (fsbackend.Space, bool) {
	return fsbackend.Space{FreeBytes: 1 << 40, FreeFiles: 1 << 20, Local: f.local}, true
}

// successor is an owner that knows whether the generation before it has stopped cleanly.
type successor struct {
	*fake.Owner
	afterRelease bool
}

func (s successor) FollowsRelease(uint64) bool { return s.afterRelease }

// TestFirstSegment checks the size of a new owner's first log segment, which is filled with zeroes
// while requests wait. A batch that is larger than that segment must still be stored.
func TestFirstSegment(t *testing.T) {
	t.Parallel()
	const whole = 6 << 20 // the configured size of a segment
	for name, tc := range map[string]struct {
		local, afterRelease bool
		want                int64
	}{
		"handover":                {afterRelease: true, want: 1 << 20},
		"takeover":                {want: 4 << 20},
		"restart on a local disk": {local: true, want: whole},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fsys := roomyFS{newFS(t), tc.local}
			open := func(owner Owner) *Store {
				opts := smallOptions(fsys, owner)
				opts.SegmentBytes = whole
				opts.LogBytes = 4 * whole
				opts.MemtableBytes = 4 * whole
				s := mustOpen(t, opts)
				must.Succeed(t, s.Begin(t.Context()))
				return s
			}
			open(&fake.Owner{Gen: 1}).abandon()

			s := open(successor{&fake.Owner{Gen: 2}, tc.afterRelease})
			first, err := fsys.Stat(path.Join(fsbackend.GenerationDir(testDir, 2), redolog.SegmentName(1)))
			must.Succeed(t, err)
			if first.Size != tc.want {
				t.Errorf("the first segment has %d bytes, want %d", first.Size, tc.want)
			}

			// Store a batch of 5 MiB, which is more than a small first segment takes.
			want := map[string]string{}
			for i := range 80 {
				want[fmt.Sprint("k", i)] = strings.Repeat("v", MaxValueBytes)
			}
			mustUpdate(t, s, func(tx *Tx) error {
				for key, value := range want {
					tx.Put([]byte(key), []byte(value))
				}
				return nil
			})
			s.abandon()

			s = open(&fake.Owner{Gen: 3})
			wantContents(t, s, want)
			mustClose(t, s)
		})
	}
}
