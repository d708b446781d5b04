package nameserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

const (
	collectBatch   = 1000 // objects per call to an object server
	collectServers = 4    // object servers that are called at the same time
	deleteTimeout  = 30 * time.Second
	idlePoll       = 5 * time.Second // pause after a pass that found nothing
)

// garbageJob processes the garbage queue. It polls, because entries are due only some time after
// they were added.
func (s *Server) garbageJob() worker.Job {
	busy := time.Second // the pause after a pass that has found garbage
	idle := idlePoll    // the pause after a pass that has found no garbage
	if s.collectsAtOnce() {
		busy = 20 * time.Millisecond
		idle = 20 * time.Millisecond
	}
	return worker.Job{Name: "garbage", First: busy, Log: s.log, Warning: "cannot delete garbage, will retry",
		Run: func(ctx context.Context) (time.Duration, error) {
			s.downloads.dropExpired()
			const manual = false // respect backoffs and running downloads
			n, err := s.collectDue(ctx, manual)
			if n > 0 {
				return busy, err
			}
			return idle, err
		},
		Report: func() worker.Report {
			report := worker.Count(int64(s.counters.collected.Load()), "objects")
			report.Trouble = s.Unconfirmed()
			if report.Trouble == nil {
				report.Trouble = s.gc.trouble(time.Now())
			}
			return report
		}}
}

// CollectNow ends expired guards, and processes all garbage that is due. It ignores the backoff of
// object servers that have failed, and it does not wait for downloads. It is for tests and
// administrators.
func (s *Server) CollectNow(ctx context.Context) error {
	if err := s.expireNow(ctx); err != nil {
		return err
	}
	// The argument true makes this a manual pass.
	_, err := s.collectDue(ctx, true)
	return err
}

// collectDue makes one pass over the garbage queue, and returns how many entries it has removed. If
// an object server fails, its entries stay in the queue, and the other servers are still processed.
// If manual is set, the pass does not wait for the backoff of failed servers, or for downloads.
func (s *Server) collectDue(ctx context.Context, manual bool) (int, error) {
	if s.Unconfirmed() != nil {
		return 0, nil // delete nothing: a lost name may be found again, and may need a queued object
	}
	if s.opts.Tool || s.opts.KeepGarbage {
		// A command may run the server with a shorter GarbageDelay than the service has. The
		// garbage entries that the service has queued would then seem due too far in the future.
		// isDue would conclude that the clock was set back, and their objects would be deleted too
		// early.
		return 0, nil
	}

	// s.gc.pass is a lock: only one pass runs at a time.
	s.gc.pass <- struct{}{}
	defer func() { <-s.gc.pass }()

	// First replace the entries that stand for many links by entries for single objects.
	n, err := s.expandDue(ctx, manual)
	if err != nil {
		return n, err
	}

	// Then delete the objects, on up to collectServers object servers at a time.
	servers, err := s.garbageServers()
	if err != nil {
		return n, err
	}
	var (
		wg      sync.WaitGroup
		mu      sync.Mutex // guards the variables "n" and "errs"
		errs    []error
		running = make(chan struct{}, collectServers) // a semaphore that limits the goroutines
	)
	for _, id := range servers {
		if !manual && s.gc.isPaused(id, time.Now()) {
			continue
		}
		running <- struct{}{}
		wg.Go(func() {
			defer func() { <-running }()
			done, err := s.collectServer(ctx, id, manual)
			mu.Lock()
			defer mu.Unlock()
			n += done
			if err != nil {
				errs = append(errs, fmt.Errorf("nameserver: garbage of %s: %w", id, err))
			}
		})
	}
	wg.Wait()
	return n, errors.Join(errs...)
}

// garbageServers returns the object servers that have entries in the queue. It needs one seek for
// each server.
func (s *Server) garbageServers() (ids []cluster.ServiceID, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		// Begin at server 1, because 0 is no object server: its entries are those that stand for
		// many links.
		it := snap.Iter(table.GarbagePrefix(1), []byte{table.TagGarbage + 1})
		defer it.Close()
		for ok := it.Next(); ok; {
			id, valid := table.ServerOfGarbageKey(it.Key())
			if !valid {
				return table.ErrMalformed
			}
			ids = append(ids, id)
			// Seek to the entries of the next server, unless id+1 would overflow.
			ok = id != math.MaxUint64 && seekNext(it, table.GarbagePrefix(id+1))
		}
		return it.Err()
	})
	return ids, err
}

// queueEntry is an entry of the garbage queue.
type queueEntry struct {
	storeKey []byte
	table.Garbage
	inUse bool // something still refers to the object
}

func (q *queueEntry) link(server cluster.ServiceID) cluster.Link {
	return cluster.Link{Server: server, Object: q.ID}
}

// dueEntries returns up to limit garbage entries of an object server that are due, the oldest
// first. It leaves out the entries that a backup's cut still needs. Unless manual is set, it also
// leaves out those that running downloads need.
func (s *Server) dueEntries(r reader, server cluster.ServiceID, limit int, manual bool) (due []queueEntry, err error) {
	// downloads returns the running downloads that keep garbage. By default there are none.
	downloads := func() downloadSet { return nil }
	if !manual {
		// Delete nothing while some gateways may not have reported their downloads yet.
		if s.awaitsLists() {
			return nil, nil
		}
		// checkRefused fails for an object server that is being removed. There, downloads do not
		// keep garbage.
		if s.checkRefused(r, server) == nil {
			downloads = sync.OnceValue(s.downloads.running) // built lazily, because mostly nothing is due
		}
	}
	now := s.now()
	cuts := s.cuts.all()
	prefix := table.GarbagePrefix(server)
	it := r.Iter(prefix, table.Successor(prefix))
	defer it.Close()
	for len(due) < limit && it.Next() {
		g, err := table.DecodeGarbage(it.Value())
		if err != nil {
			s.log.Error("skipped a garbage entry that cannot be read", logkey.Error, err)
			continue
		}
		// Skip an entry whose key is at another name server, or is moving there.
		if s.staysQueued(&g) {
			continue
		}
		if !s.isDue(g.Due, now) || slices.ContainsFunc(cuts, func(c *cut) bool { return c.retains(it.Key()) }) {
			break // the queue is almost sorted by time, so the later entries can wait too
		}
		if !downloads().needs(&g, now) {
			due = append(due, queueEntry{storeKey: bytes.Clone(it.Key()), Garbage: g})
		}
	}
	return due, it.Err()
}

// staysQueued reports whether an entry must not be processed because its key is at another name
// server, or is moving there.
func (s *Server) staysQueued(g *table.Garbage) bool {
	if g.Kind != table.GarbageBucket {
		return s.isAway(g.Bucket, g.Key)
	}
	// A deleted bucket waits while any of its slots is being handed to another name server.
	st := s.slots.state.Load()
	if st == nil || st.out.phase != moveClosed {
		return false
	}
	all := st.placement.SlotsOf(g.Bucket)
	return all.Overlaps(&st.out.slots)
}

// collectServer deletes all objects of one object server that are due, and returns how many entries
// it has removed from the queue.
func (s *Server) collectServer(ctx context.Context, server cluster.ServiceID, manual bool) (n int, err error) {
	for {
		// 1. Find out which objects nothing refers to. view returns nil only if this process still
		// owned the server after the read. So the removal of their names is durable.
		var due []queueEntry
		err := s.view(func(snap *store.Snapshot) (err error) {
			due, err = s.dueEntries(snap, server, collectBatch, manual)
			if err != nil {
				return err
			}
			return markInUse(snap, server, due)
		})
		if err != nil || len(due) == 0 {
			return n, err
		}
		// 2. Delete these objects on the object server.
		if err := s.deleteObjects(ctx, server, due); err != nil {
			s.counters.refused.Add(1)
			s.gc.failed(server, time.Now(), err)
			return n, err
		}
		s.gc.succeeded(server)
		// 3. Remove the queue's entries, and remove the deleted objects from the link index. The
		//    entry of an object in use is removed too: the object is queued again when its last
		//    reference is removed. Entries of slots that have closed since step 1 stay as they are
		//    (invariant 5 of slots.go).
		err = s.store.Update(ctx, func(tx *store.Tx) error {
			// Accept the batch even on a full disk.
			tx.Frees()
			for i := range due {
				if s.staysQueued(&due[i].Garbage) {
					continue
				}
				tx.Delete(due[i].storeKey)
				if !due[i].inUse {
					tx.Delete(table.LinkKey(due[i].link(server)))
				}
			}
			return nil
		})
		if err != nil {
			return n, err
		}
		// The collector keeps a list in memory of the objects whose guards have ended without a
		// name. Take the processed objects off that list.
		for i := range due {
			if due[i].Source == table.FromGuard {
				s.gc.removeAbandoned(due[i].link(server))
			}
		}
		n += len(due)
		if len(due) < collectBatch {
			return n, nil
		}
	}
}

// deleteObjects asks an object server to delete the objects that are not in use.
func (s *Server) deleteObjects(ctx context.Context, server cluster.ServiceID, due []queueEntry) error {
	ids := make([]cluster.ObjectID, 0, len(due))
	for i := range due {
		if due[i].inUse {
			s.counters.spared.Add(1)
			s.log.Warn("kept a queued object that is in use", logkey.Object, cluster.ObjectID(due[i].ID).String(),
				logkey.Bucket, due[i].Bucket.String())
			continue
		}
		ids = append(ids, due[i].ID)
	}
	if len(ids) == 0 {
		return nil
	}
	os, err := s.opts.Objects.ObjectServer(server)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	if err := os.DeleteObjects(ctx, ids); err != nil {
		return err
	}
	s.counters.collected.Add(uint64(len(ids)))
	return nil
}

// markInUse sets inUse in each entry whose object is still referenced in the state that r shows. It
// checks the guards, and the versions or parts from which the entry came.
func markInUse(r reader, server cluster.ServiceID, due []queueEntry) error {
	type objectKey struct {
		bucket cluster.BucketID
		key    string
	}
	// If an entry came from a guard or a part, any version or part of its key may refer to the
	// object. Group these entries by key, so that each key is searched only once.
	byKey := make(map[objectKey]map[cluster.ObjectID][]*queueEntry)
	for i := range due {
		q := &due[i]
		if q.Kind != table.GarbageLink {
			return fault.New(fault.Corrupt, "garbage entry of kind %d in the queue of object server %s", q.Kind, server)
		}
		l := q.link(server)
		_, guarded, err := r.Get(table.GuardKey(l))
		if err != nil {
			return err
		}
		if guarded {
			q.inUse = true
			continue
		}

		// If the garbage came from a version, only that version or the key's current version can
		// still refer to the object.
		if q.Source == table.FromVersion {
			q.inUse, err = versionHas(r, &q.Garbage, func(e table.RawEntry) bool { return e.Content() == l })
			if err != nil {
				return err
			}
			continue
		}
		k := objectKey{q.Bucket, q.Key}
		if byKey[k] == nil {
			byKey[k] = make(map[cluster.ObjectID][]*queueEntry)
		}
		byKey[k][q.ID] = append(byKey[k][q.ID], q)
	}

	// Search all versions and parts of each collected key.
	for k, byID := range byKey {
		err := eachReferenceOfKey(r, k.bucket, k.key, func(ref reference) {
			if ref.link.Server == server {
				for _, q := range byID[ref.link.Object] {
					q.inUse = true
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// versionHas reports whether fn returns true for the version that g names, or for the current
// version of the key.
func versionHas(r reader, g *table.Garbage, fn func(table.RawEntry) bool) (bool, error) {
	h, err := getHead(r, table.NameKey(table.TagHead, g.Bucket, g.Key, 0))
	if err != nil || h.Entry == nil {
		return false, err
	}
	if fn(h.Entry) {
		return true, nil
	}
	b, ok, err := r.Get(table.VersionKey(g.Bucket, g.Key, g.Version))
	if err != nil || !ok {
		return false, err
	}
	e, err := table.RawEntryOf(b)
	return err == nil && fn(e), err
}
