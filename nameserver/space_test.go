package nameserver

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// checkTotal compares the server's total usage, which it keeps in memory, with the sum of its
// stored counters. No names may change meanwhile.
func checkTotal(t testing.TB, s *Server) {
	t.Helper()
	var want cluster.ClassUsage
	got, err := s.totalUsage(ctxb)
	if err == nil {
		err = s.view(func(snap *store.Snapshot) (err error) {
			want, err = s.sumUsage(snap)
			return err
		})
	}
	if errors.Is(err, fault.Busy) {
		return // the counters are being rebuilt
	}
	if err != nil || got != want {
		t.Errorf("the total is %+v, %v; the counters have %+v", got, err, want)
	}
}

// TestTotalUnderWrites asks for the total usage for the first time while writes are in flight. The
// total must miss none of them, and later calls must not read the counters again.
func TestTotalUnderWrites(t *testing.T) {
	t.Parallel()
	for range 10 {
		st, s := openDelayed(t)
		var writers sync.WaitGroup
		for w := range 8 {
			writers.Go(func() {
				for i := range 20 {
					// Each of the 160 writes goes to a bucket of its own.
					put(t, st, s, cluster.BucketID(1+20*w+i), "k", cluster.Unversioned)
					if w == 0 && i == 5 { // the first request for the total
						_, _ = s.CountNames(ctxb)
					}
				}
			})
		}
		writers.Wait()

		// Make any further reading of the counters fail, so that the 160 names must come from the
		// total in memory.
		s.space.usage.Count = func(*store.Snapshot) (cluster.ClassUsage, error) {
			return cluster.ClassUsage{}, errors.New("the counters were read again")
		}
		if n, err := s.CountNames(ctxb); n != 160 || err != nil {
			t.Fatalf("%d names, %v, want 160", n, err)
		}
	}
}

// TestGarbageList makes each kind of garbage. garbageList must find exactly the objects that the
// collector then deletes.
func TestGarbageList(t *testing.T) {
	t.Parallel()
	const (
		epoch        = 1
		force        = true
		objectServer = 1
	)
	st, s := openDelayed(t)
	// Take the collector's lock, or it would start on the deleted bucket too early.
	s.gc.pass <- struct{}{}
	var all []cluster.Link
	// The key of bucket 1 is overwritten. Bucket 2 is deleted below.
	for _, bucket := range []cluster.BucketID{1, 1, 2} {
		all = append(all, put(t, st, s, bucket, "k", cluster.Unversioned).Content)
	}
	// Upload 0 keeps running, and upload 1 is aborted. Uploads 2 and 3 are completed, and the
	// object of upload 3 is deleted below.
	for i := range byte(4) {
		id := cluster.UploadID{1, i}
		key := fmt.Sprint("up", i)
		must.Succeed(t, s.CreateUpload(ctxb, 1, cluster.Upload{ID: id, Key: key, Initiated: when}))
		for _, number := range []int32{1, 1, 2} { // part 1 is replaced
			l := st.links.Make(objectServer)
			all = append(all, l)
			must.Succeed(t, s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Minute}))
			must.Succeed(t, s.PutPart(ctxb, 1, key, id,
				cluster.Part{Number: number, Size: 1, Content: l, ETag: "e", Modified: when}))
		}
		if i == 1 {
			must.Succeed(t, s.AbortUpload(ctxb, 1, key, id))
		} else if i > 1 {
			_, err := s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: 1, Key: key, ID: id, Modified: when,
				Parts: []cluster.CompletePart{{Number: 2, ETag: "e"}}, ETag: "e-1"})
			must.Succeed(t, err)
		}
	}
	remove(t, s, 1, "up3")
	must.Succeed(t, s.SealBucket(ctxb, 2, epoch, force))

	// List the garbage twice: with room for all of it, and with room for 3 links.
	whole := garbageList{s: s, left: 100}
	short := garbageList{s: s, left: 3}
	must.Succeed(t, s.view(func(snap *store.Snapshot) error {
		return errors.Join(whole.read(ctxb, snap), short.read(ctxb, snap))
	}))
	if whole.more || !short.more || len(short.links) > 3 {
		t.Errorf("more: %v; with a limit of 3: %v, %d links", whole.more, short.more, len(short.links))
	}

	// Release the lock, and let the collector delete the garbage.
	<-s.gc.pass
	st.clock.Advance(time.Hour)
	collectNow(t, s)
	listed := map[cluster.Link]bool{}
	deleted := map[cluster.Link]bool{}
	for _, l := range whole.links {
		listed[l] = true
	}
	for _, l := range all {
		if !st.links.Has(l) {
			deleted[l] = true
		}
	}
	// The deleted objects are: one of the overwritten key, one of the deleted bucket, one of the
	// running upload, three of the aborted upload, two of upload 2 and three of upload 3.
	if len(deleted) != 11 || !maps.Equal(listed, deleted) {
		t.Errorf("listed %v, deleted %v, want the same 11", listed, deleted)
	}
}
