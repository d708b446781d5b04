package objserver

import (
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/cowfs"
	"ostor/internal/testkit/fake"
	"ostor/pools"
)

// TestHolesFreeExtents deletes every second object of a sweep on a file system that frees only
// whole extents. Their space must come back without a move.
func TestHolesFreeExtents(t *testing.T) {
	t.Parallel()
	const count, size = 64, 64 << 10
	disk := cowfs.New(newFS(t), cowfs.Options{WholeExtents: true})
	s := openChecked(t, spaceOptions(disk, 1))
	created := 0
	left := keepSome(t, s, count, size, func() bool {
		created++
		return created%2 == 0
	})
	before := disk.Used()
	if _, err := s.pools.PunchFree(t.Context(), count, s.opts.Owner.Check); err != nil {
		t.Fatal(err)
	}
	if freed := before - disk.Used(); freed < count/2*size {
		t.Errorf("%d bytes came back, want %d", freed, count/2*size)
	}
	for id, i := range left {
		wantBytes(t, s, id, content(i, size))
	}
}

// TestSharedExtents deletes every second object of a pool file that is a single extent of the file
// system, as ostor 0.5.0 has written it. Holes free nothing there, so they must count as used space
// until the janitor has moved the other objects.
func TestSharedExtents(t *testing.T) {
	t.Parallel()
	const count, size = 64, 64 << 10
	// The second server either begins new files, or inherits those of the first.
	for _, next := range []*fake.Owner{{Gen: 2}, {Gen: 2, Prior: 1}} {
		disk := cowfs.New(newFS(t), cowfs.Options{WholeExtents: true})
		options := func(o *fake.Owner) Options {
			opts := spaceOptions(disk, o.Gen)
			opts.Owner = o
			// Let the objects fill the file, or the janitor would empty it just because it is
			// small.
			opts.Geometry = func(pools.Pool) pools.Geometry {
				return pools.Geometry{BlocksPerRegion: count, Regions: 1}
			}
			return opts
		}
		s := open(t, options(&fake.Owner{Gen: 1}))
		left := keepSome(t, s, count, size, func() bool { return true })
		old := s.pools.Files()[0].Name(testDir)
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		disk.MergeExtents(old)

		// Delete half of the objects, and punch holes. Their space must still show as spare.
		s = openChecked(t, options(next))
		var gone []cluster.ObjectID
		for id, i := range left {
			if i%2 == 0 {
				gone = append(gone, id)
				delete(left, id)
			}
		}
		if err := s.DeleteObjects(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		if _, err := s.pools.PunchFree(t.Context(), count, s.opts.Owner.Check); err != nil {
			t.Fatal(err)
		}
		if space, err := s.ObjectSpace(t.Context(), nil); err != nil || space.Spare != count/2*size {
			t.Errorf("before the move: %+v, %v; want %d spare bytes", space, err, count/2*size)
		}

		// The janitor moves the other objects, which frees the whole extent.
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		if space, err := s.ObjectSpace(t.Context(), nil); err != nil || space.Spare != 0 {
			t.Errorf("after the move: %+v, %v", space, err)
		}
		if info, err := disk.Stat(old); err == nil && info.Alloc > pools.SystemBytes {
			t.Errorf("the file still takes %d bytes", info.Alloc)
		}
		for id, i := range left {
			wantBytes(t, s, id, content(i, size))
		}
	}
}
