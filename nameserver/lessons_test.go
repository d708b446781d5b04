package nameserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

// Each test in this file covers a way in which other storage systems have lost data.
// docs/reference/testing.md lists the tests of other faults.

// TestReadsLeaveGarbageAlone checks that reads change nothing. In other systems reads have changed
// the set of garbage, and then objects in use were deleted. Here every kind of read must leave all
// tables as they were, and garbage collection must delete exactly what it would have deleted
// without the reads.
func TestReadsLeaveGarbageAlone(t *testing.T) {
	t.Parallel()
	const bucket, objectServer = 1, 1
	st, s := openDelayed(t)

	// Make an object of each kind. Only the first one is garbage.
	garbage := put(t, st, s, bucket, "k", cluster.Unversioned)
	current := put(t, st, s, bucket, "k", cluster.Unversioned)
	first := put(t, st, s, bucket, "versions", cluster.VersioningEnabled)
	second := put(t, st, s, bucket, "versions", cluster.VersioningEnabled)
	guarded := st.links.Make(objectServer)
	orphan := st.links.Make(objectServer)
	id := cluster.NewUploadID()
	part := st.links.Make(objectServer)
	if err := errors.Join(
		s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "guarded", Content: guarded, Timeout: 24 * time.Hour}),
		s.CreateUpload(ctxb, bucket, cluster.Upload{ID: id, Key: "up", Initiated: when}),
		s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "up", Content: part, Timeout: time.Hour}),
		s.PutPart(ctxb, bucket, "up", id, cluster.Part{Number: 1, Size: 1, Content: part, Modified: when}),
		s.ApplyRecords(ctxb, []cluster.RecordChange{{Name: "/u/1", Value: []byte("x")}})); err != nil {
		t.Fatal(err)
	}
	before := contents(t, s)
	server := current.Content.Server
	all := []cluster.ObjectID{garbage.Content.Object, current.Content.Object, first.Content.Object,
		second.Content.Object, guarded.Object, orphan.Object, part.Object}
	// Round 0 runs the reads one after the other. The later rounds run them all at the same time.
	for round := range 3 {
		var wg sync.WaitGroup
		for name, read := range map[string]func() error{
			"lookup": func() error {
				_, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: "k"})
				return err
			},
			"lookup of a missing key": func() error {
				_, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: "none"})
				if !errors.Is(err, fault.NotFound) {
					return errors.Join(errors.New("a missing key is not reported as such"), err)
				}
				return nil
			},
			"old version": func() error {
				_, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: "versions", Version: first.Version})
				return err
			},
			"list": func() error {
				_, err := s.List(ctxb, cluster.ListRequest{Bucket: bucket})
				return err
			},
			"list versions": func() error {
				_, err := s.ListVersions(ctxb, cluster.ListVersionsRequest{Bucket: bucket})
				return err
			},
			"buckets": func() error {
				_, err := s.ListBuckets(ctxb, cluster.ListBucketsRequest{})
				return err
			},
			"upload": func() error {
				_, err := s.GetUpload(ctxb, bucket, "up", id)
				return err
			},
			"parts": func() error {
				_, _, err := s.ListParts(ctxb, bucket, "up", id, 0, 10)
				return err
			},
			"uploads": func() error {
				_, err := s.ListUploads(ctxb, cluster.ListUploadsRequest{Bucket: bucket})
				return err
			},
			"record": func() error {
				_, err := s.GetRecord(ctxb, "/u/1")
				return err
			},
			"records": func() error {
				_, _, err := s.ListRecords(ctxb, "/", "", 10)
				return err
			},
			"find links": func() error {
				_, err := s.FindLinks(ctxb, server, all)
				return err
			},
			"each link": func() error {
				return s.EachLink(ctxb, func(cluster.ServiceID, cluster.Referrer, int64) error { return nil })
			},
			"each guard": func() error { return s.EachGuarded(ctxb, func(cluster.Link) error { return nil }) },
			"backup": func() error {
				_, err := s.Backup(ctxb, backupID, io.Discard)
				return err
			},
			"check": func() error { return s.Check(ctxb) },
			"orphans": func() error {
				unknown, err := s.UnknownLinks(ctxb, server, all)
				if err == nil && !slices.Equal(unknown, []cluster.ObjectID{orphan.Object}) {
					err = fmt.Errorf("found %v, want only the orphan", unknown)
				}
				return err
			},
		} {
			wg.Go(func() {
				if err := read(); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
			if round == 0 {
				wg.Wait()
				if now := contents(t, s); !maps.Equal(now, before) {
					t.Fatalf("%s changed the tables", name)
				}
			}
		}
		wg.Wait()
	}
	if !maps.Equal(contents(t, s), before) {
		t.Fatal("concurrent reads changed the tables")
	}
	// Let the garbage become due, and collect it. Only the first object may be deleted.
	st.clock.Advance(time.Hour)
	collectNow(t, s)
	for l, want := range map[cluster.Link]bool{garbage.Content: false, current.Content: true, first.Content: true,
		second.Content: true, guarded: true, part: true} {
		if st.links.Has(l) != want {
			t.Errorf("object %v exists: %v, want %v", l.Object, st.links.Has(l), want)
		}
	}
}

// TestAbortRacesComplete aborts and completes an upload at the same time. Exactly one of the two
// must succeed. A completed upload keeps all its parts. An aborted one leaves neither a name nor
// bytes.
func TestAbortRacesComplete(t *testing.T) {
	t.Parallel()
	const (
		bucket       = 1
		objectServer = 1
		noCleanStop  = false
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	completed := 0
	for n := range 200 {
		key := fmt.Sprintf("k%d", n)
		id := cluster.NewUploadID()
		if err := s.CreateUpload(ctxb, bucket, cluster.Upload{ID: id, Key: key, Initiated: when}); err != nil {
			t.Fatal(err)
		}
		var parts []cluster.Link
		r := cluster.CompleteUploadRequest{Bucket: bucket, Key: key, ID: id, Modified: when, ETag: "e"}
		for i := range int32(3) {
			l := st.links.Make(objectServer)
			parts = append(parts, l)
			p := cluster.Part{Number: i + 1, Size: cluster.MinPartBytes, ETag: "p", Content: l, Modified: when}
			err := errors.Join(s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: key, Content: l, Timeout: time.Hour}),
				s.PutPart(ctxb, bucket, key, id, p))
			if err != nil {
				t.Fatal(err)
			}
			r.Parts = append(r.Parts, cluster.CompletePart{Number: i + 1, ETag: "p"})
		}
		var completeErr, abortErr error
		var wg sync.WaitGroup
		start := make(chan struct{})
		complete := func() {
			<-start
			_, completeErr = s.CompleteUpload(ctxb, r)
		}
		abort := func() {
			<-start
			for range n % 5 { // vary which of the two calls comes first
				runtime.Gosched()
			}
			abortErr = s.AbortUpload(ctxb, bucket, key, id)
		}
		if n%2 == 0 {
			wg.Go(complete)
			wg.Go(abort)
		} else {
			wg.Go(abort)
			wg.Go(complete)
		}
		close(start)
		wg.Wait()
		collectNow(t, s)
		_, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: key})
		completedNow := completeErr == nil
		// The loser must have got an error, and the lookup must agree with the winner.
		var ok bool
		if completedNow {
			ok = abortErr != nil && err == nil
		} else {
			ok = errors.Is(completeErr, fault.NoUpload) && abortErr == nil && errors.Is(err, fault.NotFound)
		}
		if !ok {
			t.Fatalf("upload %d: complete returned %v, abort %v, lookup %v", n, completeErr, abortErr, err)
		}
		if completedNow {
			completed++
		}
		for i, l := range parts {
			if st.links.Has(l) != completedNow {
				t.Fatalf("upload %d, completed %v: part %d exists: %v", n, completedNow, i+1, st.links.Has(l))
			}
		}
	}
	t.Logf("%d of 200 were completed", completed)
}

// TestListingMatchesLookups checks after every change that a listing shows exactly the keys that
// lookups find. It does not matter whether a change is in memory, in a running checkpoint or in the
// tree, or whether the server was restarted. A common prefix must disappear with its last key.
func TestListingMatchesLookups(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	rng := testseed.Rand(t)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	exists := map[string]bool{}
	// compare checks a plain listing, and one with a delimiter, against the keys that exist.
	compare := func(what string) {
		t.Helper()
		want := slices.Sorted(maps.Keys(exists))
		page, err := s.List(ctxb, cluster.ListRequest{Bucket: bucket})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range page.Entries {
			got = append(got, e.Key)
			if _, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: e.Key}); err != nil {
				t.Fatalf("%s: %q is listed: %v", what, e.Key, err)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%s: listed %q, want %q", what, got, want)
		}
		prefixes := map[string]bool{}
		for _, k := range want {
			prefixes[k[:strings.Index(k, "/")+1]] = true
		}
		page, err = s.List(ctxb, cluster.ListRequest{Bucket: bucket, Delimiter: "/"})
		want = slices.Sorted(maps.Keys(prefixes))
		if err != nil || !slices.Equal(page.Prefixes, want) || len(page.Entries) > 0 {
			t.Fatalf("%s: prefixes %q and %d entries, want %q; %v", what, page.Prefixes, len(page.Entries), want, err)
		}
	}
	// Most steps write or delete one of 20 keys. A few make a checkpoint, or kill the server.
	for n := range 1500 {
		key := fmt.Sprintf("d%d/k%d", rng.IntN(5), rng.IntN(4))
		what := fmt.Sprintf("step %d", n)
		switch k := rng.IntN(100); {
		case k < 45:
			put(t, st, s, bucket, key, cluster.Unversioned)
			exists[key] = true
		case k < 94:
			remove(t, s, bucket, key)
			delete(exists, key)
		case k < 98:
			go func(s *Server) { _ = s.Flush(context.Background()) }(s) // the next steps run during the checkpoint
			continue
		case k < 99:
			if err := s.Flush(ctxb); err != nil {
				t.Fatal(err)
			}
		default:
			st.kill(s)
			s = st.mustOpen(t, noCleanStop)
			what += ", restarted"
		}
		compare(what)
	}
}

// TestNamesSurviveClockJumps checks that jumps of the clock do no harm. The last acknowledged write
// stays the current version, versions keep their order, and no object with a name is deleted. A
// guard may expire early, and then its write must fail.
func TestNamesSurviveClockJumps(t *testing.T) {
	t.Parallel()
	const objectServer, noCleanStop = 1, false
	rng := testseed.Rand(t)
	st, s := openDelayed(t)
	newest := map[string]cluster.Entry{}
	history := map[string][]cluster.VersionID{} // newest first
	refused := 0
	// jump moves the clock forward or back by a random time of at most limit.
	jump := func(limit time.Duration) { st.clock.Advance(time.Duration(rng.Int64N(int64(2*limit))) - limit) }
	for n := range 600 {
		// The clock jumps by up to 20 years between two writes, and sometimes by up to 2 hours
		// during a write.
		jump(20 * 365 * day)
		key := fmt.Sprintf("k%d", rng.IntN(10))
		l := st.links.Make(objectServer)
		if err := s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}); err != nil {
			t.Fatal(err)
		}
		jumped := rng.IntN(3) == 0
		if jumped {
			jump(2 * time.Hour)
			collectNow(t, s)
		}
		e, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: 1, Versioning: cluster.VersioningEnabled,
			Entry: cluster.Entry{Key: key, Modified: st.clock.Now(), Size: 1, Content: l, ETag: fmt.Sprint(n)}})
		switch {
		case err == nil:
			newest[key] = e
			history[key] = append([]cluster.VersionID{e.Version}, history[key]...)
		case jumped && errors.Is(err, fault.GuardGone):
			refused++
		default:
			t.Fatalf("write %d: %v", n, err)
		}
		// Collect garbage every 50 writes, and kill the server every 200.
		if n%50 == 25 {
			collectNow(t, s)
		}
		if n%200 == 199 {
			st.kill(s)
			s = st.mustOpen(t, noCleanStop)
		}
	}

	// Each key must have its last write as the current version, and all its versions in order, with
	// their bytes.
	for key, want := range newest {
		got, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: 1, Key: key})
		if err != nil || got.ETag != want.ETag || !st.links.Has(got.Content) {
			t.Errorf("%s: write %s, bytes exist: %v, want write %s; %v",
				key, got.ETag, st.links.Has(got.Content), want.ETag, err)
		}
		page, err := s.ListVersions(ctxb, cluster.ListVersionsRequest{Bucket: 1, Prefix: key})
		if err != nil {
			t.Fatal(err)
		}
		var order []cluster.VersionID
		for _, e := range page.Entries {
			if e.Key == key {
				order = append(order, e.Version)
				if !st.links.Has(e.Content) {
					t.Errorf("%s, version %v: its bytes were deleted", key, e.Version)
				}
			}
		}
		if !slices.Equal(order, history[key]) {
			t.Errorf("%s: versions %v, want %v", key, order, history[key])
		}
	}
	t.Logf("%d of 600 writes failed because their guard had expired", refused)
}
