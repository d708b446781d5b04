package objserver

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

// damage flips a bit in an object's last block or in that block's header, and returns the position.
func damage(t testing.TB, st *orphanSite, id cluster.ObjectID, header bool) (file string, offset int64) {
	t.Helper()
	sn := st.s.store.Snapshot()
	defer sn.Close()
	o, ok, err := loadRecord(sn, id)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	list, err := o.extents()
	if err != nil {
		t.Fatal(err)
	}
	a := list[len(list)-1].Addr
	file = a.Name(testDir)
	offset = tiny(0).BlockOffset(a.Pool, a.Block)
	if header {
		offset = tiny(0).HeaderOffset(a.Pool, a.Block)
	}
	f, err := st.fs.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], offset); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 4
	if _, err := f.WriteAt(b[:], offset); err != nil {
		t.Fatal(err)
	}
	return file, offset
}

// TestScrubLocates damages a payload, a header, and an object without a name. The scrub must report
// these with file, offset and name, and no others. It must not matter where the scrub begins.
func TestScrubLocates(t *testing.T) {
	t.Parallel()
	st := newOrphanSite(t, 2)
	var ids []cluster.ObjectID
	for i := range 6 {
		ids = append(ids, st.upload(i, "key"+string(rune('a'+i))))
	}
	ids = append(ids, create(t, st.s, content(6, 9<<20)))
	slices.SortFunc(ids, compareIDs)
	if err := st.s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	type position struct {
		file   string
		offset int64
		key    string
	}

	// Damage the objects 0, 2, 4 and 6. Object 2 gets a damaged header, and object 6 has no name.
	want := map[cluster.ObjectID]position{}
	for i, id := range ids {
		if i%2 == 1 && i < 6 {
			continue
		}
		inHeader := i == 2
		file, off := damage(t, st, id, inHeader)
		h, err := st.s.findReferrers(t.Context(), []cluster.ObjectID{id})
		if err != nil {
			t.Fatal(err)
		}
		key := ""
		if len(h) == 1 {
			key = h[0].Key
		}
		want[id] = position{file, off, key}
	}

	// Begin the scrub before the first object, in the middle, and behind the last one.
	for _, from := range []cluster.ObjectID{{}, ids[3], {0xff}} {
		got := map[cluster.ObjectID]position{}
		r, err := st.s.ScrubObjects(t.Context(), from, ScrubPace{}, func(d Damage) {
			p := position{file: d.File, offset: d.Offset}
			if len(d.Holders) == 1 {
				p.key = d.Holders[0].Key
			}
			if !errors.Is(d.Err, fault.Corrupt) {
				t.Errorf("object %v: %v", d.Object, d.Err)
			}
			got[d.Object] = p
		})
		if err != nil || r.Objects != int64(len(ids)) || r.Damaged != int64(len(want)) || len(got) != len(want) {
			t.Errorf("from %v: %+v, %v, %d reports", from, r, err, len(got))
		}
		for id, w := range want {
			if got[id] != w {
				t.Errorf("object %v: got %+v, want %+v", id, got[id], w)
			}
			nameIsRight := strings.HasPrefix(w.key, "key")
			if id == ids[6] {
				nameIsRight = w.key == ""
			}
			if !nameIsRight {
				t.Errorf("object %v has the name %q", id, w.key)
			}
		}
	}
	for _, id := range ids { // delete the damaged objects, so that the final check succeeds
		if _, bad := want[id]; bad {
			if err := st.s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestScrubInBackground checks that the scrub starts by itself and keeps to its rate.
func TestScrubInBackground(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		opts := testOptions(newFS(t), &fake.Owner{Gen: 1})
		opts.ScrubEvery = time.Hour
		opts.ScrubRate = 1 << 20
		s := open(t, opts)
		create(t, s, content(1, 10<<20))

		// The scrub begins after scrubDelay, and needs 10 s for 10 MiB.
		begun := time.Now()
		if err := s.sleep(t.Context(), scrubDelay+9*time.Second); err != nil {
			t.Fatal(err)
		}
		if st := s.Stats(); st.ScrubPasses != 0 || st.ScrubbedBytes == 0 {
			t.Errorf("after 9 of 10 seconds: %d passes, %d bytes", st.ScrubPasses, st.ScrubbedBytes)
		}
		if err := s.sleep(t.Context(), 10*time.Second); err != nil {
			t.Fatal(err)
		}
		st := s.Stats()
		if st.ScrubPasses != 1 || st.ScrubbedBytes != 10<<20 || st.ScrubbedObjects != 1 || st.DamagedObjects != 0 {
			t.Errorf("after %v: %d passes, %d bytes of %d objects, %d damaged", time.Since(begun), st.ScrubPasses,
				st.ScrubbedBytes, st.ScrubbedObjects, st.DamagedObjects)
		}
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// TestScrubWhileChanging scrubs while objects are created, moved and deleted. No damage may be
// reported.
func TestScrubWhileChanging(t *testing.T) {
	t.Parallel()
	opts := testOptions(newFS(t), &fake.Owner{Gen: 1})
	opts.Geometry = func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 4} }
	s := openChecked(t, opts)

	// Scrub again and again in the background.
	stop := make(chan struct{})
	done := make(chan error, 1)
	go func() {
		for {
			select {
			case <-stop:
				done <- nil
				return
			default:
			}
			_, err := s.ScrubObjects(context.Background(), cluster.ObjectID{}, ScrubPace{}, func(d Damage) {
				t.Errorf("healthy object %v was reported, at %s+%d: %v", d.Object, d.File, d.Offset, d.Err)
			})
			if err != nil {
				done <- err
				return
			}
		}
	}()

	// Meanwhile create objects, delete the oldest ones, and run the janitor from time to time.
	var ids []cluster.ObjectID
	for i := range 150 {
		ids = append(ids, create(t, s, content(i, 1+i*1777%300_000)))
		if len(ids) > 20 {
			if err := s.DeleteObjects(t.Context(), ids[:10]); err != nil {
				t.Fatal(err)
			}
			ids = ids[10:]
		}
		if i%40 == 0 {
			if err := errors.Join(s.Checkpoint(t.Context()), s.Collect(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
	}
	close(stop)
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// TestScrubTogether checks that a scrub of many small objects needs few calls to the mount, because
// it reads adjacent blocks together.
func TestScrubTogether(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "counts what one goroutine does with many objects")
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	counted := &callCounter{FS: newFS(t)}
	s := openChecked(t, spaceOptions(counted, 1))
	left := keepSome(t, s, 10_000, 1024, func() bool { return rng.IntN(4) > 0 })
	counted.calls.Store(0)
	r, err := s.ScrubObjects(t.Context(), cluster.ObjectID{}, ScrubPace{}, func(d Damage) { t.Error(d) })
	if err != nil || r.Objects != int64(len(left)) || r.Bytes != int64(len(left))<<10 {
		t.Fatalf("%+v, %v", r, err)
	}
	perMiB := float64(counted.calls.Load()) * (1 << 20) / float64(r.Bytes)
	t.Logf("%d calls for %d objects: %.1f for each MiB", counted.calls.Load(), r.Objects, perMiB)
	// Reading each payload and each header separately would take 2048 reads per MiB.
	if perMiB > 20 {
		t.Errorf("%.1f calls for each MiB", perMiB)
	}
}
