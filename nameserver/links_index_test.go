package nameserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/table"
)

// stepIndex does one step of building the link index, which reads the given number of rows. If the
// index is complete, it starts a new build first. After the last step, it compares the index with
// the names. It does not wake the server's own index job, so the test can send requests between the
// steps.
func stepIndex(s *Server, rows int) error {
	s.indexer.pass <- struct{}{} // takes the lock of the index job
	s.indexer.rows = rows
	var err error
	if !s.indexer.active.Swap(true) { // no build was under way
		err = s.store.Update(ctxb, func(tx *store.Tx) error {
			tx.Put(table.IndexStateKey, s.newIndex().encode())
			return nil
		})
	}
	<-s.indexer.pass
	if err != nil {
		return err
	}
	done, err := s.buildLinks(ctxb)
	if done {
		err = s.Check(ctxb)
	}
	return err
}

// TestIndexWhileNamesMove sends random requests between the steps of building the link index. The
// requests move references from the rows that the builder has read to those that it has not, and
// back. The index must be right at the end.
func TestIndexWhileNamesMove(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	r := testseed.Rand(t)
	rounds := 60
	if !longtest.On(t) {
		rounds = 16
	}
	for round := range rounds {
		st := newSite(memfs.New())
		const noDelay = -1 // A delay of 0 would mean the default.
		// Every second round has a garbage delay.
		st.opts.GarbageDelay = []time.Duration{noDelay, time.Minute}[round%2]
		d := &driver{st: st, r: r, bucket: 1}
		s := st.mustOpen(t, noCleanStop)
		model := &clustertest.Names{}
		request := func() { d.request(t, s, model) }
		for range 30 {
			request()
		}
		// Build the index in steps of one to six rows, with up to three requests after each step.
		for building := true; building; building = s.indexer.active.Load() {
			if err := stepIndex(s, 1+r.IntN(6)); err != nil {
				t.Fatal(err)
			}
			for range r.IntN(4) {
				request()
			}
		}
		if err := s.Close(ctxb); err != nil {
			t.Fatal(err)
		}
	}
}

// removeIndex removes the link index, as if 0.1.0 had written the store.
func removeIndex(t testing.TB, s *Server) {
	t.Helper()
	err := s.store.Update(ctxb, func(tx *store.Tx) error {
		tx.Delete(table.IndexStateKey)
		return scan(tx, []byte{table.TagLink}, func(k, _ []byte) error {
			tx.Delete(slices.Clone(k))
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestIndexAfterUpgrade checks that a server builds the link index if the store has none, or if a
// release without the index has added names meanwhile. Check, at the end of the test, compares the
// index with the names.
func TestIndexAfterUpgrade(t *testing.T) {
	t.Parallel()
	const (
		bucket      = 1
		noCleanStop = false
		cleanStop   = true
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	links := []cluster.Link{put(t, st, s, bucket, "a", cluster.Unversioned).Content,
		put(t, st, s, bucket, "b", cluster.Unversioned).Content}

	// A store without an index answers no search, and gets an index at the next start.
	removeIndex(t, s)
	_, err := s.ListLinks(ctxb, links[0].Server, cluster.ObjectID{}, links[1].Object)
	if !errors.Is(err, fault.Unavailable) {
		t.Errorf("a search without an index: %v", err)
	}
	st.kill(s)

	s = st.mustOpen(t, noCleanStop)
	if n := s.Stats().LinksIndexed; n != 2 || s.Stats().Indexing != 0 {
		t.Errorf("after the upgrade %d objects were indexed, want 2", n)
	}
	if err := s.Close(ctxb); err != nil {
		t.Fatal(err)
	}

	// Pretend that generation 3 belongs to an earlier release, which has added a name without an
	// index entry. To do so, remove an entry, and reset the index to generation 2.
	s = st.mustOpen(t, cleanStop)
	err = s.store.Update(ctxb, func(tx *store.Tx) error {
		tx.Delete(table.LinkKey(links[1]))
		tx.Put(table.IndexStateKey, indexState{generation: 2, number: 1}.encode())
		return nil
	})
	if err := errors.Join(err, s.Close(ctxb)); err != nil {
		t.Fatal(err)
	}
	st.opts.Served = 3 // the last generation that has served
	s = st.mustOpen(t, cleanStop)
	found, err := s.FindLinks(ctxb, links[1].Server, []cluster.ObjectID{links[1].Object})
	if err != nil || len(found) != 1 || found[0].Key != "b" {
		t.Errorf("an object of the earlier version: %+v, %v", found, err)
	}
	if err := s.Close(ctxb); err != nil {
		t.Fatal(err)
	}

	// Generation 4 ran this release, so the link index is up to date.
	st.opts.Served = 4
	s = st.mustOpen(t, cleanStop)
	if s.Stats().LinksIndexed != 0 {
		t.Error("the index was built again, although this version has served")
	}
}

// TestIndexDamagedName checks that no object counts as an orphan if the build of the link index has
// met a damaged name. That name may refer to any object.
func TestIndexDamagedName(t *testing.T) {
	t.Parallel()
	const (
		bucket       = 1
		objectServer = 1
		noCleanStop  = false
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	e := put(t, st, s, bucket, "k", cluster.Unversioned)
	stray := st.links.Make(objectServer) // an orphan
	key := table.NameKey(table.TagHead, bucket, "k", 0)
	var old []byte
	// set replaces the stored value of the key, and leaves the previous one in old.
	set := func(v []byte) {
		t.Helper()
		err := s.store.Update(ctxb, func(tx *store.Tx) (err error) {
			old, _, err = tx.Get(key)
			tx.Put(key, v)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	// With a damaged name, the old index still finds the key, but a new index cannot be built.
	set([]byte{table.FormatHead, 1, 2, 3})
	good := old
	ids := []cluster.ObjectID{e.Content.Object, stray.Object}
	found, err := s.FindLinks(ctxb, e.Content.Server, ids)
	if err != nil || len(found) != 1 || found[0].Key != "k" || found[0].Object != e.Content.Object {
		t.Errorf("the key of a damaged name: %+v, %v", found, err)
	}
	if err := s.RebuildLinks(ctxb); !errors.Is(err, fault.Corrupt) {
		t.Errorf("building the index: %v", err)
	}
	// Without an index, the search for orphans fails, and leaves no object suspected.
	if ids, err := s.UnknownLinks(ctxb, stray.Server, ids); !errors.Is(err, fault.Unavailable) {
		t.Errorf("got %v, %v", ids, err)
	}
	if s.suspects.has(stray) {
		t.Error("still suspected after the search has failed")
	}

	// Once the name is intact again, the search finds just the orphan.
	set(good)
	if err := s.BuildLinks(ctxb); err != nil {
		t.Fatal(err)
	}
	if got, err := s.UnknownLinks(ctxb, stray.Server, ids); err != nil || !slices.Equal(got, ids[1:]) {
		t.Errorf("got %v, %v", got, err)
	}
}

// TestIndexRemovesEntries checks that an object leaves the link index when its bytes are deleted,
// and not before.
func TestIndexRemovesEntries(t *testing.T) {
	t.Parallel()
	const bucket, objectServer = 1, 1
	st, s := openDelayed(t)

	// Make two objects of garbage: one from a dropped guard, and one from a deleted key.
	dropped := st.links.Make(objectServer)
	e := put(t, st, s, bucket, "k", cluster.Unversioned)
	if err := errors.Join(
		s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "g", Content: dropped, Timeout: time.Minute}),
		s.DropGuard(ctxb, []cluster.Link{dropped})); err != nil {
		t.Fatal(err)
	}
	remove(t, s, bucket, "k")
	last := cluster.ObjectID(slices.Repeat([]byte{0xff}, 16)) // the highest id
	want := func(n int) {
		t.Helper()
		p, err := s.ListLinks(ctxb, e.Content.Server, cluster.ObjectID{}, last)
		if err != nil || len(p.Objects) != n {
			t.Errorf("%d objects, %v; want %d", len(p.Objects), err, n)
		}
	}
	collectNow(t, s)
	want(2)
	st.clock.Advance(2 * time.Hour) // beyond the garbage delay
	collectNow(t, s)
	want(0)
}

// TestLinkCosts checks that UnknownLinks, ListLinks and FindLinks read no more entries of the store
// with 3000 names than with 300.
func TestLinkCosts(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	var ids []cluster.ObjectID
	var server cluster.ServiceID
	// costs returns how many entries each of the three calls visits. The first two ask about 100
	// objects, and the third about one.
	costs := func() (all [3]uint64) {
		asked := ids[100:200]
		for i, call := range []func() error{
			func() error {
				_, err := s.UnknownLinks(ctxb, server, asked)
				return err
			},
			func() error {
				_, err := s.ListLinks(ctxb, server, asked[0], asked[99])
				return err
			},
			func() error {
				_, err := s.FindLinks(ctxb, server, asked[:1])
				return err
			},
		} {
			// Background jobs add to the store's counter too, so take the lowest of five counts.
			for range 5 {
				before := s.Stats().Store.Steps
				if err := call(); err != nil {
					t.Fatal(err)
				}
				// all[i] is 0 until the first of the five counts is known.
				if steps := s.Stats().Store.Steps - before; all[i] == 0 || steps < all[i] {
					all[i] = steps
				}
			}
		}
		return all
	}
	var first [3]uint64
	for i := range 3000 {
		l := put(t, st, s, bucket, fmt.Sprintf("dir%d/key%d", i%10, i), cluster.Unversioned).Content
		ids = append(ids, l.Object)
		server = l.Server
		// After 300 names, measure the costs for the first time. The calls need sorted ids.
		if i == 299 {
			slices.SortFunc(ids, compareIDs)
			first = costs()
		}
	}
	if got := costs(); got != first {
		t.Errorf("with 3000 names the calls visited %d entries, with 300 names %d", got, first)
	}
	// The costs must also be low: not much more than two entries for each of 100 objects, and a few
	// entries for a single object.
	if first[0] > 250 || first[1] > 250 || first[2] > 20 {
		t.Errorf("calls about 100, 100 and 1 objects visited %d entries", first)
	}
}

// BenchmarkBuildLinks builds the link index of a server whose object ids are in random order
// relative to their names. That is the worst case, because each checkpoint then changes most of the
// index.
func BenchmarkBuildLinks(b *testing.B) {
	const bucket, noCleanStop = 1, false
	for _, n := range []int{300_000, 1_000_000, 3_000_000} {
		b.Run(fmt.Sprintf("names=%d", n), func(b *testing.B) {
			fs, counters := fsbackend.Count(memfs.New())
			st := newSite(fs)
			// Use the default sizes of the log.
			st.opts.LogBytes = 0
			st.opts.SegmentBytes = 0
			s, err := st.open(ctxb, noCleanStop)
			if err != nil {
				b.Fatal(err)
			}
			defer func() { _ = s.Close(ctxb) }()

			// Write the names straight to the engine, with random object ids, and without an index.
			for i := 0; i < n; {
				err := s.store.Update(ctxb, func(tx *store.Tx) error {
					for end := min(i+10000, n); i < end; i++ {
						e := cluster.Entry{Modified: when, Size: 4096, ETag: "5d41402abc4b2a76b9719d911017c592",
							Content: cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 1)}}
						binary.BigEndian.PutUint64(e.Content.Object[:], rand.Uint64())
						h := table.EncodeHead(&e)
						const null = true
						table.RawEntry(h[table.HeadPrefixBytes:]).SetVersion(s.nextVersion(), null)
						tx.Put(table.NameKey(table.TagHead, bucket, fmt.Sprintf("dir%03d/object-%08d", i/1000, i), 0),
							h)
					}
					return nil
				})
				if err != nil {
					b.Fatal(err)
				}
			}
			if err := s.Flush(ctxb); err != nil {
				b.Fatal(err)
			}
			written := counters.WrittenBytes.Load()
			reads := counters.Reads.Load()
			b.ResetTimer()
			for b.Loop() {
				if err := errors.Join(s.RebuildLinks(ctxb), s.Flush(ctxb)); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(counters.WrittenBytes.Load()-written)/float64(b.N)/(1<<20), "written-MiB/op")
			b.ReportMetric(float64(counters.Reads.Load()-reads)/float64(b.N), "reads/op")
		})
	}
}
