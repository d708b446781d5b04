package objserver

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Orphans are objects that no name server knows. They remain when a guard is lost in a power cut
// before it was durable (docs/design/objects.md). The search for orphans compares the
// objects with the lists of all name servers of the volume, in the order of their ids. Then it asks
// the name servers about the objects that no list has. It puts the orphans into the trash
// (trash.go), and deletes those that have been there for long enough.
//
// The regular search examines only the objects that are new since the last search (searchstate.go).
// So its cost depends on how much was written since then. All objects are examined when a name
// server says that names may have been lost, and every fullSearchEvery. Rules:
//
//  1. The search only examines objects that are older than OrphanAge. Their names have been written
//     by then, or their guards have expired.
//  2. An object is an orphan only if every name server of the volume says that it is unknown. All
//     answers must arrive within cluster.UnknownFor, and the name servers of the volume must not
//     change meanwhile.
//  3. If too many of the examined objects are unknown, on this server or in the whole volume, none
//     of them is put into the trash. A name server has probably lost names, or was restored from an
//     old backup. Then the bytes may be the only copy. The next search examines them again.
const (
	orphanBatch = 1 << 16 // objects that are compared with the lists of the name servers at a time
	maxOrphans  = 1 << 20 // the most orphans that one pass puts into the trash; further passes follow

	// A search accepts up to plausibleOrphans orphans, or one in plausibleShare of the examined
	// objects if that is more. If it finds more, a name server has probably lost names, so it puts
	// none of them into the trash.
	plausibleOrphans = 10
	plausibleShare   = 10

	// outageRetry is the pause after a search that failed because a server was unreachable. It is
	// short, because the status is degraded until the next search.
	outageRetry = 30 * time.Second

	// A search that has waited for countTimeout for the orphan counts of other object servers is
	// reported as failed.
	countTimeout = 72 * time.Hour

	firstSearchDelay = 10 * time.Minute // the time from Open to the first search
	searchRetry      = time.Hour        // pause after a search that failed
	fullSearchEvery  = 30 * 24 * time.Hour
	restFactor       = 4 // after each batch, the search rests this many times as long as the batch took
	maxRest          = time.Minute
	// the pause between two transactions that delete orphans
	deletePause = 50 * time.Millisecond

	// answerMaxAge limits the time from the name servers' answer that an object is unknown to the
	// start of the object's deletion. The answer is valid for cluster.UnknownFor, and half of that
	// time is left for the deletion itself.
	answerMaxAge = cluster.UnknownFor / 2
)

// OrphanReport is the result of a search for orphans.
type OrphanReport struct {
	Examined   int64 // objects that were old enough to be examined
	Trashed    int64 // orphans that were put into the trash
	Freed      int64 // orphans that were deleted after their time in the trash
	FreedBytes int64 // the total size of the deleted orphans
	Returned   int64 // objects that left the trash, because a name server knows them
	Kept       int64 // orphans that were not put into the trash, because there were too many
}

// FreeOrphans searches all objects for orphans, puts them into the trash, and deletes those whose
// time there is over.
//
// It stops with fault.Unavailable when a name server does not answer in time, or when the name
// servers of the volume change. It returns fault.Precondition when there are too many orphans to be
// plausible.
func (s *Server) FreeOrphans(ctx context.Context) (OrphanReport, error) {
	const all = true // examine every object, not only the new ones
	return s.freeOrphans(ctx, all)
}

// freeOrphans is FreeOrphans. If all is not set, it examines only objects that no earlier search
// has examined, unless it is time to examine all of them.
func (s *Server) freeOrphans(ctx context.Context, all bool) (r OrphanReport, err error) {
	// The channel orphansMu is a lock, so that only one search runs at a time.
	s.orphansMu <- struct{}{}
	defer func() { <-s.orphansMu }()

	// Start again from the first object if names may have been lost since the last search of all
	// objects, or if that was long ago.
	last, err := s.loadSearchState()
	if err != nil {
		return r, err
	}
	names, err := s.nameIndexes(ctx)
	if err != nil {
		return r, err
	}
	now := time.Now()
	// With Abs, a full search is also due if the clock was set far back.
	fullSearchDue := names != last.names || now.Sub(last.full).Abs() >= fullSearchEvery
	if all || fullSearchDue {
		all = true
		last = searchState{full: now, names: names}
	}

	// One pass finds at most maxOrphans orphans. If it finds that many, search the same range
	// again.
	for more := true; more; {
		found, err := s.searchOrphans(ctx, last.through, all)
		if err != nil {
			return r, err
		}
		r.Examined = found.Examined
		if err := s.checkPlausible(ctx, found.OrphanCount); err != nil {
			r.Kept = int64(len(found.newOrphans))
			s.n.orphansKept.Add(r.Kept)
			return r, err
		}

		// Objects that have a name again leave the trash, and the new orphans enter it.
		if err := s.returnFromTrash(ctx, found.known, &r); err != nil {
			return r, err
		}
		n, err := s.putInTrash(ctx, found.newOrphans)
		r.Trashed += n
		s.n.orphansTrashed.Add(n)
		if err != nil {
			return r, err
		}
		more = len(found.newOrphans) >= maxOrphans
		if !more {
			last.through = found.through
		}
	}
	if err := s.saveSearchState(ctx, last); err != nil {
		return r, err
	}

	// Delete the objects whose time in the trash is over.
	now = time.Now()
	due := func(t cluster.TrashedObject) bool { return !now.Before(t.Since.Add(s.opts.TrashFor)) }
	const noByteLimit = 0
	return r, s.deleteTrashed(ctx, noByteLimit, due, &r)
}

// CountOrphans counts the orphans. notTrashed is the number of those that are not in the trash yet.
// It changes nothing.
func (s *Server) CountOrphans(ctx context.Context) (c cluster.OrphanCount, notTrashed int64, err error) {
	// The channel orphansMu is a lock, so that only one search runs at a time.
	s.orphansMu <- struct{}{}
	defer func() { <-s.orphansMu }()
	const all = true
	found, err := s.searchOrphans(ctx, cluster.ObjectID{}, all)
	return found.OrphanCount, int64(len(found.newOrphans)), err
}

// orphanSearch is the result of searchOrphans.
type orphanSearch struct {
	cluster.OrphanCount
	newOrphans []cluster.TrashedObject // the orphans to put into the trash, at most maxOrphans
	known      []cluster.TrashedObject // objects that are in the trash, although a name server knows them
	through    cluster.ObjectID        // every object up to this id was old enough, and was examined
}

// searchOrphans examines the objects whose ids are greater than after. Unless the parameter "all"
// is set, it stops at the first id whose time is younger than OrphanAge. Ids come from the clocks
// of gateways, so a few old objects may follow that id. The next search finds them.
func (s *Server) searchOrphans(ctx context.Context, after cluster.ObjectID, all bool) (found orphanSearch, err error) {
	if s.opts.Names == nil {
		return found, fault.New(fault.NotSupported, "objserver: the name servers are not known")
	}
	cutoffMs := time.Now().Add(-s.opts.OrphanAge).UnixMilli() // younger objects are not examined
	// found.through is the id up to which every object was old enough, and was examined.
	found.through = after
	skipped := false // an object was too young, so found.through must not advance any further
	for {
		// List the next batch of objects that are old enough.
		from := after
		ids := make([]cluster.ObjectID, 0, 1024)
		sizes := make(map[cluster.ObjectID]int64)
		seen := 0
		err := s.Objects(ctx, after, func(id cluster.ObjectID, size, createdMs int64) bool {
			if !all && id.Made().UnixMilli() > cutoffMs {
				return false
			}
			after = id
			seen++
			if createdMs <= cutoffMs {
				ids = append(ids, id)
				sizes[id] = size
			} else {
				skipped = true
			}
			if !skipped {
				found.through = id
			}
			return len(ids) < orphanBatch
		})
		if err != nil || seen == 0 {
			return found, err
		}

		// Ask the name servers about them, and then rest in proportion to the time that this took.
		begun := time.Now()
		if err := s.searchBatch(ctx, from, after, ids, sizes, &found); err != nil {
			return found, err
		}
		rest := min(restFactor*time.Since(begun), maxRest)
		if s.opts.OrphanEvery < 0 {
			rest = 0 // there are no regular searches, so a tool is waiting for the result
		}
		if err := s.restBetweenBatches(ctx, rest); err != nil {
			return found, err
		}
	}
}

// restBetweenBatches waits for d. Meanwhile it deletes objects from the trash if that is urgent,
// because a search may take days.
func (s *Server) restBetweenBatches(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return s.interrupted(ctx)
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	// The channel s.outOfSpace gets a signal when a write finds the file system full.
	full := s.outOfSpace
	for {
		select {
		case <-timer.C:
			return s.interrupted(ctx)
		case <-ctx.Done():
			return ctx.Err()
		case <-s.closing.Done():
			return fault.New(fault.Unavailable, "objserver: closing")
		case <-s.emptyRequested:
			s.logTrashError(ctx, s.emptyTrash(ctx))
		case <-full:
			s.logTrashError(ctx, s.makeRoom(ctx))
			full = nil // make room at most once per rest, because that calls all name servers
		}
	}
}

// logTrashError logs why orphans could not be deleted from the trash.
func (s *Server) logTrashError(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil && s.closing.Err() == nil {
		s.log.Warn("could not delete orphans from the trash", logkey.Error, err.Error())
	}
}

// searchBatch finds the orphans among ids, and adds them to found. ids is sorted, and has the
// objects with ids in (from, to] that are old enough to be examined.
func (s *Server) searchBatch(ctx context.Context, from, to cluster.ObjectID, ids []cluster.ObjectID,
	sizes map[cluster.ObjectID]int64, found *orphanSearch) error {
	// Read which objects of the range are in the trash already.
	const noLimit = 0
	list, err := s.selectTrash(from, to, noLimit, nil)
	if err != nil {
		return err
	}
	inTrash := make(map[cluster.ObjectID]cluster.TrashedObject, len(list))
	for _, t := range list {
		inTrash[t.Object] = t
	}
	// Objects that an administrator has restored from the trash are never orphans.
	ids = slices.DeleteFunc(ids, func(id cluster.ObjectID) bool { return inTrash[id].State == cluster.TrashKept })
	found.Examined += int64(len(ids))
	s.n.orphansExamined.Add(int64(len(ids)))

	// Compare ids with the lists of the name servers, and then ask about those that no list has.
	unlisted, err := s.unlisted(ctx, from, to, ids)
	if err != nil {
		return err
	}
	unknown, err := s.unknownToAll(ctx, unlisted)
	if err != nil {
		return err
	}

	// Decide which state the orphans get in the trash.
	state := cluster.TrashFound
	if s.opts.BelieveOrphans {
		state = cluster.TrashBelieved
	}
	for _, id := range unknown {
		t, trashed := inTrash[id]
		delete(inTrash, id)
		// found.Unknown is the number from which checkPlausible decides whether there are too many
		// orphans. Orphans that an administrator has confirmed (TrashBelieved) do not count.
		if t.State != cluster.TrashBelieved {
			found.Unknown++
		}
		if !trashed {
			t = cluster.TrashedObject{Object: id, Size: sizes[id], Since: time.Now()}
		}
		// An orphan needs a trash record if it has none (state 0), or if its state rises from
		// TrashFound to TrashBelieved.
		if t.State < state && len(found.newOrphans) < maxOrphans {
			t.State = state
			found.newOrphans = append(found.newOrphans, t)
		}
	}

	// The orphans have been removed from inTrash. So if an examined object is still in that map, a
	// name server knows it.
	for _, id := range ids {
		if t, ok := inTrash[id]; ok {
			found.known = append(found.known, t)
		}
	}
	return nil
}

// checkPlausible returns fault.Precondition when there are so many orphans, on this server or in
// the whole volume, that a name server has probably lost names. The parameter "here" is the count
// of this server.
func (s *Server) checkPlausible(ctx context.Context, here cluster.OrphanCount) error {
	if s.opts.BelieveOrphans {
		return nil
	}
	volume := here
	if s.opts.Tally != nil {
		var err error
		volume, err = s.opts.Tally(ctx, here)
		if err != nil {
			return err
		}
	}
	for _, c := range [...]cluster.OrphanCount{here, volume} {
		if c.Unknown > max(plausibleOrphans, c.Examined/plausibleShare) {
			return fault.New(fault.Precondition,
				"objserver: %d of %d objects are unknown to all name servers, which is too many to be believed. "+
					"Did a name server lose names? If not, see ostor fsck --believe-orphans", c.Unknown, c.Examined)
		}
	}
	return nil
}

// unlisted returns the elements of ids that no name server lists. They may be orphans. ids is
// sorted, and lies in the range (from, to]. Each name server sends only the objects that it knows
// in this range. So the cost depends on the number of objects, and hardly on the number of name
// servers.
func (s *Server) unlisted(ctx context.Context, from, to cluster.ObjectID, ids []cluster.ObjectID) (
	[]cluster.ObjectID, error) {
	names, err := s.opts.Names()
	if err != nil {
		return nil, err
	}
	ids = slices.Clone(ids)
	for _, ns := range names {
		for after, more := from, len(ids) > 0; more; {
			page, err := s.listLinks(ctx, ns, after, to)
			if err != nil {
				return nil, err
			}
			// Remove the objects of this page from ids. Both lists are sorted, so one pass is
			// enough.
			listed := page.Objects
			next := 0 // the index of the next id to compare in the slice "listed"
			ids = slices.DeleteFunc(ids, func(id cluster.ObjectID) bool {
				for next < len(listed) && compareIDs(listed[next], id) < 0 {
					next++
				}
				return next < len(listed) && listed[next] == id
			})
			more = len(listed) >= cluster.MaxListLinks // a full page may be followed by another
			if more {
				after = listed[len(listed)-1]
			}
		}
	}
	return ids, nil
}

// listLinks calls ListLinks. It returns fault.Internal when the last id of the answer is not
// greater than after, because the search would then make no progress.
func (s *Server) listLinks(ctx context.Context, ns cluster.NameServer, after, last cluster.ObjectID) (
	cluster.LinkPage, error) {
	ctx, cancel := context.WithTimeout(ctx, answerMaxAge)
	defer cancel()
	p, err := ns.ListLinks(ctx, s.opts.ID, after, last)
	if err != nil {
		return p, fault.Wrap(fault.KindOf(err), err, "objserver: list the objects of a name server")
	}
	if n := len(p.Objects); n > 0 && compareIDs(p.Objects[n-1], after) <= 0 {
		return p, fault.New(fault.Internal, "objserver: the list after object %v ends with object %v",
			after, p.Objects[n-1])
	}
	return p, nil
}

// nameIndexes returns a number that changes whenever a name server may have lost names of objects,
// and whenever the set of the volume's name servers changes.
func (s *Server) nameIndexes(ctx context.Context) (sum uint64, err error) {
	if s.opts.Names == nil {
		return 0, fault.New(fault.NotSupported, "objserver: the name servers are not known")
	}
	names, err := s.opts.Names()
	for _, ns := range names {
		// Ask for an empty range of ids, because only the Index of the answer is needed.
		p, err := s.listLinks(ctx, ns, cluster.ObjectID{}, cluster.ObjectID{})
		if err != nil {
			return 0, err
		}
		sum ^= p.Index // each index is a random number, so a change of any one changes the sum
	}
	return sum, err
}

// unknownToAll returns the objects that no name server of the volume knows. ids must be in order.
func (s *Server) unknownToAll(ctx context.Context, ids []cluster.ObjectID) ([]cluster.ObjectID, error) {
	names, err := s.opts.Names()
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, fault.New(fault.Unavailable, "objserver: cannot search for orphans: the volume has no name servers")
	}
	ctx, cancel := context.WithTimeout(ctx, answerMaxAge)
	defer cancel()

	// Ask each name server only about the objects that the previous ones did not know.
	for _, ns := range names {
		if len(ids) == 0 {
			return nil, nil
		}
		unknown, err := ns.UnknownLinks(ctx, s.opts.ID, ids)
		if err != nil {
			return nil, fault.Wrap(fault.KindOf(err), err, "objserver: ask a name server about orphans")
		}
		for _, id := range unknown {
			if _, asked := slices.BinarySearchFunc(ids, id, compareIDs); !asked {
				return nil, fault.New(fault.Internal,
					"objserver: a name server answered about object %v, but was not asked about it", id)
			}
		}
		ids = unknown
	}

	// A name server that has joined meanwhile was not asked. So fail unless the volume still has
	// the same name servers.
	namesNow, err := s.opts.Names()
	if err != nil {
		return nil, err
	}
	if !slices.Equal(namesNow, names) {
		return nil, fault.New(fault.Unavailable,
			"objserver: the name servers of the volume changed during the search for orphans")
	}
	return ids, nil
}

// sleep waits for d. It returns an error when ctx ends or the server is closing.
func (s *Server) sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return s.interrupted(ctx)
	case <-ctx.Done():
		return ctx.Err()
	case <-s.closing.Done():
		return fault.New(fault.Unavailable, "objserver: closing")
	}
}

// orphanJob searches for orphans at regular intervals. Between the searches it deletes objects from
// the trash when an administrator wants that, or when the file system is full.
func (s *Server) orphanJob() worker.Job {
	first := min(firstSearchDelay, s.opts.OrphanEvery)
	due := time.Now().Add(first)     // when the next search begins
	var failed atomic.Pointer[error] // points to the error of the last search, which may be nil
	round := func(ctx context.Context) (time.Duration, error) {
		// The job also runs when it is woken for the trash, so a search is not always due.
		err := s.serveTrash(ctx)
		if !time.Now().Before(due) {
			next, searchErr := s.searchAndLog(ctx)
			due = time.Now().Add(next)
			err = errors.Join(err, searchErr)
			failed.Store(&searchErr)
		}
		return time.Until(due), err
	}
	return worker.Job{Name: "orphans", First: first, Wake: s.wakeOrphans, Run: round,
		Report: func() worker.Report {
			report := worker.Count(s.n.orphansExamined.Load(), "objects")
			if err := failed.Load(); err != nil {
				report.Trouble = *err
			}
			return report
		}}
}

// askTrash asks the orphan job to delete objects from the trash. request is s.emptyRequested or
// s.outOfSpace. A running search serves the request in its next rest, and otherwise serveTrash
// does.
func (s *Server) askTrash(request chan struct{}) {
	pause.Wake(request)
	pause.Wake(s.wakeOrphans)
}

// serveTrash answers a waiting request to delete objects from the trash.
func (s *Server) serveTrash(ctx context.Context) (err error) {
	// The channel orphansMu is a lock: a send takes it, and a receive releases it.
	select {
	case <-s.emptyRequested:
		s.orphansMu <- struct{}{}
		err = s.emptyTrash(ctx)
		<-s.orphansMu
		s.logTrashError(ctx, err)
	case <-s.outOfSpace:
		begun := time.Now()
		s.orphansMu <- struct{}{}
		err = s.makeRoom(ctx)
		<-s.orphansMu
		s.logTrashError(ctx, err)
		// Pause, because on a full disk one request to make room follows the other, and each causes
		// calls to all name servers.
		_ = s.sleep(ctx, max(roomEvery, min(restFactor*time.Since(begun), maxRest)))
	default:
		return nil
	}
	// Only one request was served, but both s.emptyRequested and s.outOfSpace may have had one.
	pause.Wake(s.wakeOrphans)
	return err
}

// searchAndLog does a regular search for orphans, logs its outcome, and returns the time until the
// next one.
func (s *Server) searchAndLog(ctx context.Context) (next time.Duration, err error) {
	begun := time.Now()
	const all = false // examine only the new objects, unless a search of all objects is due
	r, err := s.freeOrphans(ctx, all)
	// s.uncountedSince is the time since which searches have been waiting for other object servers
	// to count their orphans. A successful search ends that wait.
	if err == nil {
		s.uncountedSince = time.Time{}
	}
	switch {
	case s.interrupted(ctx) != nil: // the server is stopping, which is not worth a message
	case fault.KindOf(err) == fault.Precondition:
		s.log.Error("too many orphans, none was put into the trash", logkey.Count, r.Kept, logkey.Error, err.Error())
	case errors.Is(err, cluster.ErrNotCounted):
		s.log.Info("search for orphans waits for other object servers", "reason", err.Error())
		if s.uncountedSince.IsZero() {
			s.uncountedSince = begun
		}
		// Some server has to count its orphans before the others have. So waiting for their counts
		// is no failure until it has lasted countTimeout.
		if begun.Sub(s.uncountedSince) < countTimeout {
			err = nil
		}
		return min(searchRetry, s.opts.OrphanEvery), err
	case err != nil:
		s.log.Warn("search for orphans failed, will be repeated", logkey.Error, err.Error())
		// If a server was unreachable, try again sooner.
		if errors.Is(err, fault.Unavailable) || errors.Is(err, context.DeadlineExceeded) {
			// Pause for at least as long as the failed search has taken, but no longer than after
			// any other failure.
			return min(max(outageRetry, time.Since(begun)), searchRetry, s.opts.OrphanEvery), err
		}
		return min(searchRetry, s.opts.OrphanEvery), err
	default:
		s.n.orphanPasses.Add(1)
		s.log.Info("search for orphans finished", logkey.Count, r.Examined, "trashed", r.Trashed,
			"freed", r.Freed, logkey.Bytes, r.FreedBytes, logkey.Duration, time.Since(begun))
	}
	return s.opts.OrphanEvery, err
}
