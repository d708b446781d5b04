package objserver

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

// holeKind says how a mount treats holes: it shows them in the space of a file, hides them, or does
// not support them.
type holeKind string

const (
	shownHoles  holeKind = "ext4"
	hiddenHoles holeKind = "CephFS"
	noHoles     holeKind = "MooseFS"
)

var holeKinds = []holeKind{shownHoles, hiddenHoles, noHoles}

// mount wraps fs, so that it treats holes in this way.
func (k holeKind) mount(fs *memfs.FS) *callCounter {
	return &callCounter{FS: fs, noHoles: k == noHoles, lengths: k != shownHoles}
}

func collect(t *testing.T, s *Server) {
	t.Helper()
	if err := s.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestIdleSpace deletes a percentage of objects of mixed sizes. The pool files must then take
// little more space than the remaining objects, and nothing may be copied where holes are enough.
func TestIdleSpace(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "writes 40 MiB for each case")
	for _, kind := range holeKinds {
		for _, killed := range []bool{false, true} {
			for _, percent := range []int{15, 40, 80} {
				t.Run(fmt.Sprintf("%s/killed=%v/%d", kind, killed, percent), func(t *testing.T) {
					testIdleSpace(t, kind, killed, percent)
				})
			}
		}
	}
}

// testIdleSpace is one case of TestIdleSpace. If killed is set, the server crashes after the
// deletions, and its successor must give the space back.
func testIdleSpace(t *testing.T, kind holeKind, killed bool, percent int) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	fs := newFS(t)
	s := open(t, spaceOptions(kind.mount(fs), 1))
	left := map[cluster.ObjectID]int{}
	live := 0
	var gone []cluster.ObjectID
	for i := range 500 {
		size := int(float64(16<<10)*math.Pow(15, rng.Float64())) &^ 4095 // 16 to 240 KiB, in whole pages
		id := create(t, s, content(size, size))
		if i*37%100 < percent { // the factor scatters the deleted objects
			gone = append(gone, id)
		} else {
			left[id] = size
			live += size
		}
	}
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteObjects(t.Context(), gone); err != nil {
		t.Fatal(err)
	}
	if killed {
		fs = fs.CrashClone(memfs.Nothing)
		_ = s.Close(t.Context())
		s = open(t, spaceOptions(kind.mount(fs), 2))
	}
	defer s.Close(t.Context())
	written := s.Stats().Pools.WrittenBytes
	collect(t, s)

	// Compare the space that the mount shows, and the space that is really used, with the live
	// bytes.
	shown := float64(poolBytes(t, kind.mount(fs))) / float64(live)
	stored := float64(poolBytes(t, fs)) / float64(live)
	// The limits are multiples of the live bytes: first for the space that the mount shows, and
	// then for the space that is really used.
	most := map[holeKind][2]float64{shownHoles: {1.1, 1.1}, hiddenHoles: {2.2, 1.1}, noHoles: {1.25, 1.25}}[kind]
	if shown > most[0] || stored > most[1] {
		t.Errorf("the files show %.2f and take %.2f of the live bytes, want at most %v", shown, stored, most)
	}
	st := s.Stats().Pools
	if kind == shownHoles && !killed && st.WrittenBytes > written {
		t.Errorf("%d bytes were copied", st.WrittenBytes-written)
	}
	if kind != noHoles && st.SpareBytes > 0 {
		t.Errorf("%d spare bytes are left", st.SpareBytes)
	}
	for id, size := range left {
		wantBytes(t, s, id, content(size, size))
	}
	check(t, s)
}

// TestPendingPayloadAtTheEnd checks that a file shrinks although its last block is not written yet.
func TestPendingPayloadAtTheEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const size = 64 << 10
		mount := noHoles.mount(newFS(t))
		opts := spaceOptions(mount, 1)
		opts.JanitorEvery = 0 // the janitor runs at its default interval
		s := openChecked(t, opts)

		// Create 40 objects, and one more behind them whose payload waits for the sweep. Delete the
		// 40.
		gone := slices.Collect(maps.Keys(keepSome(t, s, 40, size, func() bool { return true })))
		last := create(t, s, content(1, size))
		if err := s.DeleteObjects(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // give the janitor time to make a checkpoint, and to move the object
		if got := poolBytes(t, mount); got > 3*size {
			t.Errorf("the file has %d blocks for one object", got/size)
		}
		wantBytes(t, s, last, content(1, size))
	})
}

// TestFilesAfterManyKills checks that the files of killed servers are merged.
func TestFilesAfterManyKills(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	var ids []cluster.ObjectID
	for generation := uint64(1); generation <= 12; generation++ {
		opts := testOptions(fs, &fake.Owner{Gen: generation})
		opts.Geometry = func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 4, Regions: 32} }
		s := open(t, opts)
		for range 4 {
			ids = append(ids, create(t, s, content(len(ids), 128<<10)))
		}

		// Every fourth generation runs its janitor, which must leave at most two files.
		if generation%4 == 0 {
			collect(t, s)
			if files := s.pools.Files(); len(files) > 2 {
				t.Errorf("generation %d has the files %v", generation, files)
			}
			for i, id := range ids {
				wantBytes(t, s, id, content(i, 128<<10))
			}
		}
		fs = fs.CrashClone(memfs.Nothing)
		_ = s.Close(t.Context())
	}
}

// TestSlowHolesYield measures which share of the time a slow disk spends on punching holes. The
// share must be small while a client reads, and large without clients.
func TestSlowHolesYield(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const size, holeTime = 4 << 10, 50 * time.Millisecond
		mount := faultfs.New(newFS(t), 1)
		mount.Add(faultfs.Rule{Ops: faultfs.OpPunch, Delay: holeTime})
		opts := spaceOptions(mount, 1)
		opts.JanitorEvery = 0 // the janitor runs at its default interval
		s := openChecked(t, opts)

		// Delete every second object, so that the janitor has 300 holes to punch.
		keep := false
		left := keepSome(t, s, 600, size, func() bool {
			keep = !keep
			return keep
		})
		// The client reads any one of the remaining objects.
		id := slices.Collect(maps.Keys(left))[0]

		// shareBeside calls client again and again for 3 s, and returns the share of that time that
		// went into holes.
		shareBeside := func(client func()) float64 {
			begin := time.Now()
			before := s.Stats().Pools.PunchedRegions
			for ; time.Since(begin) < 3*time.Second; time.Sleep(holeTime) {
				client()
			}
			return float64(s.Stats().Pools.PunchedRegions-before) * float64(holeTime) / float64(time.Since(begin))
		}
		for i := range 6 {
			share := shareBeside(func() { wantBytes(t, s, id, content(left[id], size)) })
			starved := i == 5 && share < 0.1 // the janitor must be at work by the last period
			if share > 0.2 || starved {
				t.Errorf("holes take %.2f of period %d beside a client", share, i)
			}
		}
		if share := shareBeside(func() {}); share < 0.6 {
			t.Errorf("holes take only %.2f of the time without clients", share)
		}
		collect(t, s)
	})
}

// TestShortLives checks that servers which end before the first round of their janitor leave few
// files, because Open merges them.
func TestShortLives(t *testing.T) {
	t.Parallel()
	fs, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if !fsbackend.OnLocalDisk(fs) {
		t.Skip("the temporary directory is not on a local disk")
	}
	if err := fs.MkdirAll(testDir); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var ids []cluster.ObjectID
		for generation := uint64(1); generation <= 3*crowdedGenerations; generation++ {
			opts := testOptions(fs, &fake.Owner{Gen: generation})
			opts.Geometry = nil
			opts.JanitorEvery = time.Hour
			s := open(t, opts)
			if files := s.pools.Files(); len(files) >= crowdedGenerations {
				t.Errorf("generation %d begins with %v", generation, files)
			}
			ids = append(ids, create(t, s, content(len(ids), 4000)))
			for i, id := range ids {
				wantBytes(t, s, id, content(i, 4000))
			}
			if err := s.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// TestInterruptedMerges gives each server too few rounds to merge the files of all pools. The
// number of files must stay bounded all the same.
func TestInterruptedMerges(t *testing.T) {
	t.Parallel()
	const usedPools, rounds = 7, 5
	fs := newFS(t)
	var ids []cluster.ObjectID
	object := func(i int) []byte { return content(i, 4000<<(i%usedPools)) } // one size for each pool
	for generation := uint64(1); generation <= 20; generation++ {
		opts := testOptions(fs, &fake.Owner{Gen: generation})
		// Use the default layout of pool files instead of the tiny one.
		opts.Geometry = nil
		s := open(t, opts)
		for range rounds {
			const idle = 1 // unlink files as soon as they are empty, as Collect does
			if _, err := s.janitorRound(t.Context(), idle); err != nil {
				t.Fatal(err)
			}
		}
		if n := len(s.pools.Files()); n > 2*usedPools {
			t.Errorf("generation %d has %d files", generation, n)
		}
		for range 2 {
			ids = append(ids, create(t, s, object(len(ids))))
		}
		for i, id := range ids {
			wantBytes(t, s, id, object(i))
		}
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
