package nameserver

import (
	"bytes"
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

const (
	expandBatch = 512 // entries removed per transaction
	// A transaction stops after the entry with which it has queued this many objects.
	expandObjects = 1024
	expandChunks  = 8    // chunks of part tables removed per transaction
	expandPage    = 64   // queue entries read at a time
	skipLimit     = 8192 // entries of moved slots that one transaction skips at most
)

// expandDue processes the queue entries that stand for many links: a part table, an ended upload or
// a sealed bucket. It replaces each by one entry per link. Each step removes some of the data and
// queues its links in one batch, so the work continues where it stopped, even after a restart.
func (s *Server) expandDue(ctx context.Context, manual bool) (n int, err error) {
	for {
		var due []queueEntry
		err := s.view(func(snap *store.Snapshot) (err error) {
			due, err = s.dueEntries(snap, manyLinks, expandPage, manual)
			return err
		})
		if err != nil || len(due) == 0 {
			return n, err
		}
		for i := range due {
			q := &due[i]
			switch q.Kind {
			case table.GarbageTable:
				err = s.expandTable(ctx, q)
			case table.GarbageUpload:
				err = s.expandUpload(ctx, q)
			case table.GarbageBucket:
				err = s.expandBucket(ctx, q)
			default:
				err = fault.New(fault.Corrupt, "garbage entry of kind %d in the queue of server 0", q.Kind)
			}
			if err != nil {
				return n, err
			}
			n++
		}
	}
}

// repeat calls step in one transaction after the other until step reports that it is done. The
// first call gets the parameter "at" as its position, and each call returns the position for the
// next one.
func repeat[Position any](ctx context.Context, s *Server, at Position,
	step func(tx *store.Tx, at Position) (next Position, done bool, err error)) error {
	for done := false; !done; {
		next := at
		err := s.store.Update(ctx, func(tx *store.Tx) (err error) {
			// The transaction frees space, so it is accepted even on a full disk.
			tx.Frees()
			next, done, err = step(tx, at)
			return err
		})
		if err != nil {
			return err
		}
		at = next
	}
	return nil
}

// expandTable removes a part table in steps, and queues the objects of all its parts. The last step
// also removes the table's own entry q from the garbage queue.
func (s *Server) expandTable(ctx context.Context, q *queueEntry) error {
	prefix := table.TablePrefix(q.Bucket, q.Key, q.ID)
	return repeat(ctx, s, prefix, func(tx *store.Tx, at []byte) (next []byte, done bool, err error) {
		if s.staysQueued(&q.Garbage) {
			return nil, true, nil
		}
		// As a safety check, make sure that no version uses the table.
		inUse, err := versionHas(tx, &q.Garbage, func(e table.RawEntry) bool { return e.Table() == q.ID })
		if err != nil {
			return nil, false, err
		}
		if inUse {
			s.keepInUse(tx, q)
			return nil, true, nil
		}
		next, done, err = s.removeRange(tx, table.TagTable, at, table.Successor(prefix), expandChunks, nil)
		if done {
			tx.Delete(q.storeKey)
		}
		return next, done, err
	})
}

// expandUpload removes the parts of an ended upload, and queues their objects. If the upload was
// completed, it keeps the objects that the completed version uses.
func (s *Server) expandUpload(ctx context.Context, q *queueEntry) error {
	id := cluster.UploadID(q.ID)
	first := table.PartKey(q.Bucket, q.Key, id, 0)
	end := table.PartKey(q.Bucket, q.Key, id, cluster.MaxParts+1)
	return repeat(ctx, s, first, func(tx *store.Tx, at []byte) (next []byte, done bool, err error) {
		if s.staysQueued(&q.Garbage) {
			return nil, true, nil
		}
		// As a safety check, make sure that the upload has really ended.
		_, running, err := tx.Get(table.UploadKey(q.Bucket, q.Key, id))
		if err != nil {
			return nil, false, err
		}
		if running {
			s.keepInUse(tx, q)
			return nil, true, nil
		}
		// If the upload was completed, the part table with its id has the objects to keep. Each
		// step reads that table again, because ReplaceLink may have changed links since.
		parts, err := tableParts(tx, q.Bucket, q.Key, q.ID)
		if err != nil {
			return nil, false, err
		}
		keep := make(map[cluster.Link]bool, len(parts))
		for i := range parts {
			for l := range parts[i].Objects {
				keep[l] = true
			}
		}
		next, done, err = s.removeRange(tx, table.TagPart, at, end, expandBatch, keep)
		if done {
			tx.Delete(q.storeKey)
		}
		return next, done, err
	})
}

// keepInUse drops a queue entry whose part table or upload is still in use, and keeps that data.
// Such an entry can only come from a bug.
func (s *Server) keepInUse(tx *store.Tx, q *queueEntry) {
	s.counters.spared.Add(1)
	s.log.Error("kept a queued part table or upload that is in use", logkey.Bucket, q.Bucket.String(),
		logkey.Object, cluster.ObjectID(q.ID).String())
	tx.Delete(q.storeKey)
}

// expandBucket removes the content of a sealed bucket and queues its links.
func (s *Server) expandBucket(ctx context.Context, q *queueEntry) error {
	return repeat(ctx, s, wipeProgress{}, func(tx *store.Tx, at wipeProgress) (wipeProgress, bool, error) {
		if s.staysQueued(&q.Garbage) {
			return at, true, nil
		}
		v, err := getSeal(tx, q.Bucket)
		if err != nil {
			return at, false, err
		}
		// Remove one batch of the content. If the bucket is not sealed any more, UnsealBucket has
		// removed the content already.
		if v.Sealed() {
			// len(wipeOrder) asks to empty all tables, including that of the queued changes.
			if next, done, err := s.wipeBucket(tx, q.Bucket, len(wipeOrder), at); err != nil || !done {
				return next, false, err
			}
		}
		tx.Delete(q.storeKey)
		return at, true, nil
	})
}

// wipeProgress says how much of a sealed bucket was removed. It is in memory only: after a restart
// wipeBucket starts again and finds the rest.
type wipeProgress struct {
	table int    // index in wipeOrder
	next  []byte // store key to continue with; nil = the beginning of the table
}

// wipeOrder is the order in which the tables of a sealed bucket are emptied. Uploads are first, so
// that no upload is ever without its parts. Queued changes are last: see unsealWipes.
var wipeOrder = [...]byte{table.TagUpload, table.TagPart, table.TagTable, table.TagVersion, table.TagHead,
	table.TagChange}

// unsealWipes is how many tables of wipeOrder UnsealBucket empties. It keeps the queued changes,
// because they must still be delivered.
const unsealWipes = len(wipeOrder) - 1

// wipeBucket removes one batch of a sealed bucket's content. tables says how many of the tables in
// wipeOrder are to be emptied. The caller has checked in tx that the bucket is sealed.
func (s *Server) wipeBucket(tx *store.Tx, bucket cluster.BucketID, tables int, p wipeProgress) (
	next wipeProgress, done bool, err error) {
	tag := wipeOrder[p.table]
	prefix := table.AppendBucketPrefix(nil, tag, bucket)
	lo := p.next
	limit := expandBatch
	if lo == nil {
		lo = prefix
	}
	if tag == table.TagTable {
		limit = expandChunks
	}

	// When the table has nothing more of the bucket, the next batch begins with the next table.
	next = p
	var empty bool
	next.next, empty, err = s.removeRange(tx, tag, lo, table.Successor(prefix), limit, nil)
	if empty {
		next.table++
	}
	return next, next.table == tables, err
}

// removeRange removes up to limit entries of a table in [lo, hi), and queues their links, except
// the links in keep. It returns the store key to continue with, and whether the range is empty now.
func (s *Server) removeRange(tx *store.Tx, tag byte, lo, hi []byte, limit int, keep map[cluster.Link]bool) (
	next []byte, empty bool, err error) {
	it := tx.Iter(lo, hi)
	defer it.Close()
	now := s.now()
	var keys [][]byte // the store keys to delete after the walk
	skipped := 0      // number of entries that were skipped because their slots have moved
	queued := 0       // number of objects that were queued
	for it.Next() {
		if len(keys) >= limit || skipped >= skipLimit || queued >= expandObjects {
			next = bytes.Clone(it.Key())
			break
		}
		bucket, key, _, ok := table.SplitName(it.Key())
		if !ok {
			return nil, false, table.ErrMalformed
		}
		if s.isAway(bucket, key) {
			skipped++
			continue
		}

		// Queue the objects that the entry refers to.
		g := table.Garbage{Kind: table.GarbageLink, Source: table.FromPart, Due: now, Bucket: bucket, Key: key}
		if tag == table.TagHead || tag == table.TagVersion {
			g.Source = table.FromVersion
		}
		c, err := decodeContent(tag, it.Value())
		if err != nil {
			return nil, false, err
		}
		c.eachReference(func(ref reference) {
			if !keep[ref.link] {
				g.ID = ref.link.Object
				s.enqueue(tx, ref.link.Server, g)
				queued++
			}
		})

		// An embedded object is removed together with its version. For a queued change, the stored
		// length of its queue must go down by one.
		if c.version != nil && c.version.Embedded() {
			keys = append(keys, table.DataKey(c.version.Content().Object))
		}
		if tag == table.TagChange {
			if err := countChange(tx, it.Key(), -1); err != nil {
				return nil, false, err
			}
		}
		keys = append(keys, bytes.Clone(it.Key()))
	}
	if err := it.Err(); err != nil {
		return nil, false, err
	}
	for _, k := range keys {
		tx.Delete(k)
	}
	return next, next == nil, nil
}
