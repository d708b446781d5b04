package nameserver

import (
	"bytes"
	"context"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/cluster/overflow"
	"ostor/nameserver/internal/table"
)

// abandonedRecordsAge is for how long a search caches the records of buckets.
const abandonedRecordsAge = 10 * time.Second

// abandonedSearch reads the uploads of a server in steps, and finds the abandoned ones. It leaves
// out damaged uploads, which Check reports.
type abandonedSearch struct {
	s *Server
	// next is the store key with which the next step begins, or nil when the search has ended.
	next []byte
	rows int // number of uploads and parts that all steps have read

	// buckets caches the settings of the buckets that have uploads. It is filled when the first
	// idle upload is found.
	buckets map[cluster.BucketID]uploadBucket
	readAt  time.Time // when the cache of buckets was filled
}

// idleUpload is an upload that has received no part for some time.
type idleUpload struct {
	bucket cluster.BucketID
	key    string
	id     cluster.UploadID
	activity
}

// activity sums up the parts that an upload has received.
type activity struct {
	last    time.Time // when the newest part arrived
	parts   int
	bytes   int64
	damaged bool // a part cannot be read, so its time is unknown
}

// uploadBucket has the settings of a bucket that the search for abandoned uploads needs.
type uploadBucket struct {
	rules *lifecycle.Configuration // only the rules that abort uploads
	notes []cluster.Note           // the queues in which an abort is recorded, as for event notifications
}

// searchAbandoned returns a search that begins at the first upload of this server.
func (s *Server) searchAbandoned() *abandonedSearch {
	return &abandonedSearch{s: s, next: []byte{table.TagUpload}}
}

func (a *abandonedSearch) done() bool { return a.next == nil }

// step reads the next uploads. It returns the ones that have been idle for expiry, and to which no
// lifecycle rule applies.
func (a *abandonedSearch) step(ctx context.Context, now time.Time, expiry time.Duration) (
	found []idleUpload, err error) {
	err = a.s.view(func(snap *store.Snapshot) error {
		found, err = a.readIdle(snap, now.Add(-expiry))
		return err
	})
	if err != nil || len(found) == 0 {
		return nil, err
	}

	// The lifecycle rules of the buckets are cached. Read them if the cache is empty or old.
	if a.buckets == nil || time.Since(a.readAt) > abandonedRecordsAge {
		if err := a.readBuckets(ctx); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(found, a.isLeftToBucket), nil
}

// readIdle reads the next uploads, and returns those that have had no activity after the time
// "since".
func (a *abandonedSearch) readIdle(snap *store.Snapshot, since time.Time) (found []idleUpload, err error) {
	it := snap.Iter(a.next, []byte{table.TagUpload + 1})
	defer it.Close()
	// One step ends after lifecycleRows uploads and parts, or when it has found enough.
	for limit := a.rows + lifecycleRows; it.Next(); a.rows++ {
		if a.rows >= limit || len(found) >= lifecycleFound {
			a.next = bytes.Clone(it.Key())
			return found, nil
		}

		// Skip uploads that are damaged, belong to another name server, or began after the time
		// "since".
		bucket, key, id, ok := table.SplitName(it.Key())
		if !ok || len(id) != len(cluster.UploadID{}) || a.s.isAway(bucket, key) {
			continue
		}
		u, err := table.DecodeUpload(it.Value(), key, cluster.UploadID(id), table.DetailListing)
		if err != nil || u.Initiated.After(since) {
			continue
		}

		// The last activity is the newest part, or the start of an upload without parts.
		got, err := readActivity(snap, bucket, key, u.ID)
		if err != nil {
			return nil, err
		}
		a.rows += got.parts
		if u.Initiated.After(got.last) {
			got.last = u.Initiated
		}
		if !got.damaged && !got.last.After(since) {
			found = append(found, idleUpload{bucket: bucket, key: key, id: u.ID, activity: got})
		}
	}
	a.next = nil
	return found, it.Err()
}

// readActivity reads the parts of an upload, and sums them up.
func readActivity(r reader, bucket cluster.BucketID, key string, id cluster.UploadID) (got activity, err error) {
	err = scan(r, table.PartsPrefix(bucket, key, id), func(_, v []byte) error {
		p, err := table.DecodePart(v)
		got.damaged = got.damaged || err != nil
		got.parts++
		got.bytes += p.Size
		if p.Modified.After(got.last) {
			got.last = p.Modified
		}
		return nil
	})
	return got, err
}

// withoutArriving filters out the uploads for which a part may still be arriving (rule 2 of
// abandoned.go). The guard of a write names its key but not its upload, so any write to the key
// counts.
func (s *Server) withoutArriving(ctx context.Context, uploads []idleUpload, expiry time.Duration) (
	[]idleUpload, error) {
	if len(uploads) == 0 {
		return nil, nil
	}
	var oldest map[linkName]time.Time
	// Read the guards in a transaction. A snapshot would lack the guards that are not durable yet,
	// and guards are synced lazily.
	err := s.store.Update(ctx, func(tx *store.Tx) (err error) {
		oldest, err = oldestWrites(tx)
		return err
	})
	if err != nil {
		return nil, err
	}
	// Drop an upload if a write to its key began before the upload expired, and is still running.
	return slices.DeleteFunc(uploads, func(u idleUpload) bool {
		begun, ok := oldest[linkName{u.bucket, u.key}]
		return ok && !begun.After(u.last.Add(expiry))
	}), nil
}

// oldestWrites returns when the oldest running write of each key began. Each running write has a
// guard, and the id of the guarded object contains the time at which the write began.
func oldestWrites(r reader) (map[linkName]time.Time, error) {
	oldest := map[linkName]time.Time{}
	err := scan(r, []byte{table.TagGuard}, func(k, v []byte) error {
		link, ok := table.LinkOfKey(k)
		if !ok {
			return table.ErrMalformed
		}
		g, err := table.DecodeGuard(v)
		if err != nil {
			return err
		}
		name := linkName{g.Bucket, g.Key}
		begun := link.Object.Made()
		if other, ok := oldest[name]; !ok || begun.Before(other) {
			oldest[name] = begun
		}
		return nil
	})
	return oldest, err
}

// isLeftToBucket reports whether the search must skip an upload because a lifecycle rule of its
// bucket applies to it. It is also true if the bucket is gone, or if its rules cannot be read.
func (a *abandonedSearch) isLeftToBucket(u idleUpload) bool {
	b, ok := a.buckets[u.bucket]
	if !ok {
		return true
	}
	// The time is zero if no rule aborts the upload.
	at, _ := b.rules.AbortsUpload(u.key, u.last, a.s.opts.Lifecycle.Day())
	return !at.IsZero()
}

// readBuckets reads the records of the buckets that have uploads on this server. A record cannot be
// looked up by the bucket's id, so it lists buckets until it has seen all the wanted ones.
func (a *abandonedSearch) readBuckets(ctx context.Context) error {
	wanted, err := a.s.bucketsWithUploads()
	if err != nil {
		return err
	}
	walk, err := cluster.WalkBuckets(a.s.opts.Lifecycle.Topology, cluster.ListBucketsRequest{}, cluster.AllBuckets)
	if err != nil {
		return err
	}
	a.buckets = map[cluster.BucketID]uploadBucket{}
	for b, err := range walk.All(ctx) {
		if err != nil {
			return err
		}
		if !wanted[b.ID] {
			continue
		}
		// Skip a bucket whose rules cannot be read. The daily lifecycle pass reports that error.
		if rules, err := a.abortRulesOf(ctx, b); err == nil {
			a.buckets[b.ID] = uploadBucket{rules: rules, notes: notesFor(b)}
		}
		delete(wanted, b.ID)
		if len(wanted) == 0 {
			break
		}
	}
	a.readAt = time.Now()
	return nil
}

// abortRulesOf returns the lifecycle rules of a bucket that abort uploads. The other rules can take
// megabytes, so the search does not keep them.
func (a *abandonedSearch) abortRulesOf(ctx context.Context, b *cluster.Bucket) (*lifecycle.Configuration, error) {
	whole, err := overflow.Whole(ctx, a.s.opts.Lifecycle.Topology, b, cluster.AttrLifecycle)
	if err != nil {
		return nil, err
	}
	aborting := &lifecycle.Configuration{}
	value := cluster.GetAttribute(whole.Attrs, cluster.AttrLifecycle)
	if value == nil {
		return aborting, nil
	}
	all, err := lifecycle.Parse(value)
	if err != nil {
		return nil, err
	}
	for _, r := range all.Rules {
		if r.AbortUploads != nil {
			aborting.Rules = append(aborting.Rules, r)
		}
	}
	return aborting, nil
}

// bucketsWithUploads returns the buckets that have uploads on this server. It reads only one upload
// of each bucket.
func (s *Server) bucketsWithUploads() (map[cluster.BucketID]bool, error) {
	found := map[cluster.BucketID]bool{}
	err := s.view(func(snap *store.Snapshot) error {
		it := snap.Iter([]byte{table.TagUpload}, []byte{table.TagUpload + 1})
		defer it.Close()
		for more := it.Next(); more; {
			id, _, ok := table.SplitBucketKey(it.Key())
			if !ok {
				return table.ErrMalformed
			}
			found[id] = true
			more = seekNext(it, table.Successor(table.AppendBucketPrefix(nil, table.TagUpload, id)))
		}
		return it.Err()
	})
	return found, err
}
