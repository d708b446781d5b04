package nameserver

import (
	"errors"
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/table"
)

// usageOf returns what a bucket uses in the first storage class.
func usageOf(t testing.TB, s *Server, id cluster.BucketID) cluster.ClassUsage {
	t.Helper()
	all, err := s.Usage(ctxb, cluster.UsageRequest{Buckets: []cluster.BucketID{id}})
	if err != nil || len(all) != 1 {
		t.Fatalf("usage: %v, %v", all, err)
	}
	return all[0].Classes[0]
}

// TestUsage checks the usage counters of a bucket after each kind of change.
func TestUsage(t *testing.T) {
	t.Parallel()
	const (
		epoch        = 1
		force        = true
		objectServer = 1
		noCleanStop  = false
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	want := func(what string, u cluster.ClassUsage) {
		t.Helper()
		if got := usageOf(t, s, 1); got != u {
			t.Errorf("%s: got %+v, want %+v", what, got, u)
		}
		checkTotal(t, s)
	}
	// Each call of put writes one byte. Only bucket 1 is examined.
	want("nothing", cluster.ClassUsage{})
	put(t, st, s, 1, "a/1", cluster.Unversioned)
	put(t, st, s, 1, "b/1", cluster.Unversioned)
	put(t, st, s, 2, "b/1", cluster.Unversioned)
	want("two objects", cluster.ClassUsage{Objects: 2, Bytes: 2})
	put(t, st, s, 1, "a/1", cluster.Unversioned)
	want("one was replaced", cluster.ClassUsage{Objects: 2, Bytes: 2})
	v := put(t, st, s, 1, "a/1", cluster.VersioningEnabled)
	want("a new version", cluster.ClassUsage{Objects: 2, Bytes: 2, OldVersions: 1, OldBytes: 1})
	lookup := cluster.LookupRequest{Bucket: 1, Key: "a/1"}
	d, err := s.DeleteEntry(ctxb,
		cluster.DeleteEntryRequest{LookupRequest: lookup, Versioning: cluster.VersioningEnabled})
	if err != nil {
		t.Fatal(err)
	}
	want("a delete marker", cluster.ClassUsage{Objects: 1, Bytes: 1, OldVersions: 2, OldBytes: 2, DeleteMarkers: 1})
	for _, version := range []cluster.VersionID{v.Version, d.Version} {
		lookup.Version = version
		if _, err := s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{LookupRequest: lookup}); err != nil {
			t.Fatal(err)
		}
	}
	want("the first version again", cluster.ClassUsage{Objects: 2, Bytes: 2})

	id := cluster.UploadID{1}
	upload := func(number int32, size int64) {
		t.Helper()
		l := st.links.Make(objectServer)
		err := errors.Join(
			s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: "up", Content: l, Timeout: time.Minute}),
			s.PutPart(ctxb, 1, "up", id,
				cluster.Part{Number: number, Size: size, Content: l, ETag: "e", Modified: when}),
		)
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := s.CreateUpload(ctxb, 1, cluster.Upload{ID: id, Key: "up", Initiated: when}); err != nil {
		t.Fatal(err)
	}
	upload(1, 10)
	upload(1, 30) // replaces the first part
	upload(2, 5)
	want("an upload", cluster.ClassUsage{Objects: 2, Bytes: 2, Uploads: 1, UploadBytes: 35})
	if _, err := s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: 1, Key: "up", ID: id, Modified: when,
		Parts: []cluster.CompletePart{{Number: 2, ETag: "e"}}, ETag: "e-1"}); err != nil {
		t.Fatal(err)
	}
	want("completed with one part", cluster.ClassUsage{Objects: 3, Bytes: 7})
	if err := s.SealBucket(ctxb, 1, epoch, force); err != nil {
		t.Fatal(err)
	}
	want("deleted", cluster.ClassUsage{})
	if got := usageOf(t, s, 2); got != (cluster.ClassUsage{Objects: 1, Bytes: 1}) {
		t.Errorf("the other bucket: %+v", got)
	}
}

// TestHours checks the byte hours and the peak size that a bucket reports for the last full hour.
func TestHours(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	st := newSite(memfs.New())
	st.clock.Set(time.Date(2025, 1, 2, 3, 30, 0, 0, time.UTC))
	s := st.mustOpen(t, noCleanStop)
	// hour checks the byte hours and the peak size of the last full hour.
	hour := func(what string, bytes, peak int64) {
		t.Helper()
		all, err := s.Usage(ctxb, cluster.UsageRequest{Buckets: []cluster.BucketID{bucket}})
		if err != nil || all[0].ByteHours != bytes || all[0].PeakBytes != peak ||
			all[0].Hour != st.clock.Now().Unix()/3600-1 {
			t.Errorf("%s: %+v, %v; want %d byte hours and a peak of %d", what, all, err, bytes, peak)
		}
	}
	embed := func(key string, n int) {
		t.Helper()
		_, err := s.CreateEmbedded(ctxb, cluster.CreateEntryRequest{Bucket: bucket,
			Entry: cluster.Entry{Key: key, Modified: when, Size: int64(n), ETag: "x"}}, make([]byte, n))
		if err != nil {
			t.Fatal(err)
		}
	}

	// 1000 bytes exist from 3:30 on. At 4:00 they have made 500 byte hours.
	embed("a", 1000)
	hour("in the first hour", 0, 0)
	st.clock.Advance(30 * time.Minute)
	hour("half an hour", 500, 1000)

	// 2000 bytes exist from 4:00 to 4:15, and nothing afterwards. The figures of the last full hour
	// show that only from 5:00 on.
	embed("b", 1000)
	st.clock.Advance(15 * time.Minute)
	remove(t, s, bucket, "a")
	remove(t, s, bucket, "b")
	hour("still the same last hour", 500, 1000)
	st.clock.Advance(45 * time.Minute)
	hour("a quarter of an hour", 500, 2000)
	st.clock.Advance(time.Hour)
	hour("nothing", 0, 0)
}

// TestLargeRows checks that the byte hours of a bucket do not overflow with 10 TB or 10 PB. It also
// checks that they recover after the clock was a year ahead.
func TestLargeRows(t *testing.T) {
	t.Parallel()
	const begin = 500_000 * hourMs // an arbitrary full hour, in milliseconds
	for _, bytes := range []int64{1, 10e12, 10e15} {
		row := usageRow{changed: begin}
		row.classes[0].Bytes = bytes
		// After hours without a change, both the peak and the byte hours of the last hour equal the
		// size.
		row.advance(begin + 3*hourMs + 5)
		if row.last != (hourUse{uint64(bytes), float64(bytes)}) {
			t.Errorf("%d bytes: %+v", bytes, row.last)
		}
	}

	// The row's last change is dated a year ahead, and then the clock is right again.
	row := usageRow{changed: begin + 365*24*hourMs}
	row.classes[0].Bytes = 5
	row.advance(begin)
	row.advance(begin + 2*hourMs)
	if row.last != (hourUse{5, 5}) {
		t.Errorf("after a wrong clock: %+v", row.last)
	}
}

// resetUsage discards the server's usage counters, so that they must be rebuilt. It does not wake
// the server's own job, so the test can do that step by step.
func resetUsage(s *Server) error {
	return s.store.Update(ctxb, func(tx *store.Tx) error { return s.resetUsage(tx) })
}

// TestCountWhileNamesChange sends random requests between the steps of rebuilding the usage
// counters. At the end, Check compares the counters with the names.
func TestCountWhileNamesChange(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	r := testseed.Rand(t)
	for range 60 {
		st := newSite(memfs.New())
		d := &driver{st: st, r: r, bucket: 1}
		s := st.mustOpen(t, noCleanStop)
		model := &clustertest.Names{}
		request := func() { d.request(t, s, model) }
		for range 30 {
			request()
		}
		// Count again in steps of one to six rows, with up to three requests after each step.
		rows := 1 + r.IntN(6)
		if err := resetUsage(s); err != nil {
			t.Fatal(err)
		}
		for done := false; !done; {
			var err error
			done, err = s.countSome(ctxb, rows)
			if err != nil {
				t.Fatal(err)
			}
			for range r.IntN(4) {
				request()
			}
		}
		if err := errors.Join(s.Check(ctxb), s.Close(ctxb)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestUsageAfterUpgrade checks that a server rebuilds its usage counters if the store has none, or
// if a release without counters has served meanwhile.
func TestUsageAfterUpgrade(t *testing.T) {
	t.Parallel()
	const (
		bucket      = 1
		noCleanStop = false
		cleanStop   = true
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	put(t, st, s, bucket, "a", cluster.Unversioned)

	// Remove the counters and their state, as in a store of a release without them.
	err := s.store.Update(ctxb, func(tx *store.Tx) error {
		tx.Delete(table.UsageStateKey)
		return scan(tx, []byte{table.TagUsage}, func(k, _ []byte) error {
			tx.Delete(slices.Clone(k))
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Usage(ctxb, cluster.UsageRequest{Buckets: []cluster.BucketID{bucket}})
	if !errors.Is(err, fault.Busy) {
		t.Errorf("without counters: %v", err)
	}
	st.kill(s)
	s = st.mustOpen(t, noCleanStop)
	if got := usageOf(t, s, bucket); got.Objects != 1 {
		t.Errorf("after the upgrade: %+v", got)
	}

	// Pretend that generation 3 belongs to an earlier release, which has changed names but not
	// their counters. To do so, falsify a counter, and date the counters back to generation 2.
	if err := s.Close(ctxb); err != nil {
		t.Fatal(err)
	}
	s = st.mustOpen(t, cleanStop)
	err = s.store.Update(ctxb, func(tx *store.Tx) error {
		state := usageState{generation: 2, placement: 0}
		tx.Put(table.UsageStateKey, state.encode())
		var row usageRow
		row.classes[0].Objects = 5
		tx.Put(table.UsageKey(bucket, s.usage.placement.SlotOf(bucket, "a")), row.encode())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Check(ctxb); !errors.Is(err, ErrUsage) {
		t.Errorf("wrong counters: %v", err)
	}
	st.kill(s)
	st.opts.Served = 3 // the last generation that has served
	s = st.mustOpen(t, noCleanStop)
	if got := usageOf(t, s, bucket); got.Objects != 1 {
		t.Errorf("after the earlier version: %+v", got)
	}
}

// TestClosing checks the size and the number of objects that a bucket reports for the end of an
// hour, before and after a restart.
func TestClosing(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	st := newSite(memfs.New())
	st.clock.Set(time.Date(2025, 1, 2, 3, 30, 0, 0, time.UTC))
	first := st.clock.Now().Unix() / 3600 // the present hour, counted from 1970
	s := st.mustOpen(t, noCleanStop)
	want := func(hour int64, want cluster.Closing) {
		t.Helper()
		all, err := s.Usage(ctxb, cluster.UsageRequest{Buckets: []cluster.BucketID{bucket}, EndOf: hour})
		if err != nil || all[0].Closing != want {
			t.Errorf("hour %+d: %+v, %v; want %+v", hour-first, all, err, want)
		}
	}

	// Write one byte in each of the hours first, first+5 and first+6. In each result, Changed is
	// the last hour with a change, up to and including the requested hour.
	put(t, st, s, bucket, "a", cluster.Unversioned)
	want(first-1, cluster.Closing{})
	st.clock.Advance(5 * time.Hour)
	put(t, st, s, bucket, "b", cluster.Unversioned)
	want(first+4, cluster.Closing{Bytes: 1, Objects: 1, Changed: first})
	st.clock.Advance(time.Hour)
	put(t, st, s, bucket, "c", cluster.Unversioned)
	want(first+4, cluster.Closing{Bytes: 1, Objects: 1, Changed: first})
	want(first+5, cluster.Closing{Bytes: 2, Objects: 2, Changed: first + 5})

	if err := s.Close(ctxb); err != nil {
		t.Fatal(err)
	}
	s = st.mustOpen(t, noCleanStop)
	// After a restart, these values are estimates. The stored peak of the hour limits the bytes,
	// but no such peak is stored for the number of objects.
	want(first+5, cluster.Closing{Bytes: 2, Objects: 3, Changed: first + 5})
}
