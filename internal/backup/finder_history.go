package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// After a restore or a copy, an object can be in any snapshot, under any name. Only reading all
// names finds it. But most objects that are sought in this way are simply newer than the last
// backup, and a lost disk has thousands of them. So names are read once for all objects
// (finder_sieve.go), and an object that was not found is sought again only in the snapshots that
// have appeared since then.

// searchedHistory is what the searches know about the snapshots of one repository.
type searchedHistory struct {
	// lock is a mutex that a context can interrupt, because it is held during I/O. It guards
	// snapshots and known, and the sieves.
	lock      chan struct{}
	snapshots map[string]*knownSnapshot // by id
	known     int                       // how many snapshots were ever added to the map "snapshots"

	mu sync.Mutex

	// absent has the objects that a search has not found. The value is how many snapshots were
	// known at that search.
	absent map[searchKey]int

	// Until pausedUntil, no search reads all names for an object that is newer than the backups.
	pausedUntil time.Time
}

// knownSnapshot has the runs of the volumes of a snapshot.
type knownSnapshot struct {
	number     int              // 0 for the first snapshot that became known, 1 for the next, and so on
	parent     string           // the id of the parent snapshot
	all, added []repository.Run // the runs with all names, and those with the changes since the parent
}

// searchKey identifies the object that a search was for.
type searchKey struct {
	object  cluster.ObjectID
	content cluster.Content
}

const (
	maxAbsent = 8192

	// If the search for an object that is newer than the backups finds nothing, further such
	// searches pause. The pause is pauseFactor times the duration of that search, and at least
	// leastPause.
	pauseFactor = 10
	leastPause  = time.Minute
)

func newSearchedHistory() *searchedHistory {
	return &searchedHistory{lock: make(chan struct{}, 1), absent: map[searchKey]int{}}
}

// anywhere searches all snapshots for an object, under any name. It returns fault.Corrupt if it
// finds nothing, and some names of the snapshots are damaged or gone.
//
// Two things must be read again for each object: the repository's index, and the names that do not
// fit into the filter in memory (sieve). That rarely pays for an object that is newer than the
// backups, because they have its bytes only if it was restored and renamed. So only one such object
// at a time gets that search, with a pause after each miss. The object server asks again later for
// the objects that were skipped.
func (v *view) anywhere(ctx context.Context, s *cluster.Sought) (*object, error) {
	key := searchKey{object: s.ID}
	if len(s.Names) > 0 {
		key.content = s.Names[0].Content
	}
	// q.searched is the number of snapshots that earlier searches have read without finding the
	// object. q.damage will have the last damage that this search meets.
	q := &historySearch{view: v, sought: s, searched: v.history.searched(key)}

	// At the first search for an object that is old enough to be saved, try the index.
	if q.searched == 0 && v.mayHave(s) {
		if o, err := v.bySourceID(ctx, s); o != nil || err != nil {
			return o, err
		}
	}

	// Search the names that the filter in memory covers.
	if err := q.sift(ctx); err != nil || q.found != nil {
		return q.found, err
	}

	// Read the remaining names. For an object that is newer than the backups, do so only if
	// claimSearch allows it.
	if len(q.rest) > 0 && !v.mayHave(s) {
		if !v.history.claimSearch() {
			return nil, q.damage
		}
		defer func(begun time.Time) { v.history.endSearch(begun, q.found != nil) }(time.Now())
	}
	const allEntries = -1
	for _, next := range q.rest {
		if err := q.note(findIn(next, s, allEntries)); err != nil || q.found != nil {
			return q.found, err
		}
	}

	// Remember the miss, unless damaged names may have hidden the object.
	if q.damage == nil {
		v.history.recordMiss(key, q.known)
	}
	return nil, q.damage
}

// searched returns how many snapshots earlier searches have read without finding the object.
func (h *searchedHistory) searched(key searchKey) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.absent[key]
}

// recordMiss remembers that a search has not found an object, and how many snapshots were known
// then. A later search needs to read only the snapshots that have become known since.
func (h *searchedHistory) recordMiss(key searchKey, snapshots int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.absent) >= maxAbsent {
		clear(h.absent)
	}
	h.absent[key] = snapshots
}

// claimSearch reports whether the caller may now read all saved names, to search for an object that
// is newer than the backups. If so, it blocks other such searches until endSearch, or for
// leastPause.
func (h *searchedHistory) claimSearch() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Now().Before(h.pausedUntil) {
		return false
	}
	h.pausedUntil = time.Now().Add(leastPause)
	return true
}

// endSearch ends a search that claimSearch has allowed. If it has found nothing, further such
// searches are blocked for a multiple of its duration.
func (h *searchedHistory) endSearch(begun time.Time, found bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pausedUntil = time.Now()
	if !found {
		h.pausedUntil = h.pausedUntil.Add(max(leastPause, pauseFactor*time.Since(begun)))
	}
}

// historySearch is the state of one call of view.anywhere.
type historySearch struct {
	*view
	sought *cluster.Sought
	// Snapshots whose number is lower than the field "searched" were covered by an earlier search.
	searched int

	known int // how many snapshots were known when the method sift ran
	// rest has cursors over the entries that the method sift has left out, because its filter was
	// full.
	rest   []repository.Cursor
	damage error // the last damage that the search has met
	found  *object
}

// note records the result of one step of the search. It keeps damage in q.damage, so that the
// search goes on, and returns only errors of the backend.
func (q *historySearch) note(found *object, err error) error {
	q.found = found
	if fault.KindOf(err) == fault.Corrupt {
		q.damage = err
		return nil
	}
	return err
}

// sift searches the names of the snapshots with the help of the filter in memory (q.sieve). It
// leaves the names for which the filter has no room in q.rest. It begins with the smallest runs,
// because they have the latest changes.
func (q *historySearch) sift(ctx context.Context) error {
	h := q.history
	// Take the lock, unless ctx ends first.
	select {
	case h.lock <- struct{}{}:
		defer func() { <-h.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := q.learnSnapshots(ctx); err != nil {
		return err
	}

	// Collect the runs to search.
	var runs []repository.Run
	for _, snap := range h.snapshots {
		switch {
		case snap.number < q.searched:
		// An earlier search has covered this snapshot.
		case h.snapshots[snap.parent] != nil:
			// The parent covers all other names.
			runs = append(runs, snap.added...)
		default:
			runs = append(runs, snap.all...)
		}
	}
	runs = slices.DeleteFunc(runs, func(r repository.Run) bool { return len(r.Pages) == 0 })
	// Among runs of equal size, the one with the higher blob number is newer, and comes first.
	slices.SortFunc(runs, func(a, b repository.Run) int {
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(b.Pages[0], a.Pages[0]))
	})
	// Remember how many snapshots this search covers.
	q.known = h.known
	for _, run := range runs {
		found, rest, err := q.sieve.find(ctx, q.repo, run, q.sought)
		// q.note stores the result. It returns no error for damage, so that the search goes on.
		if err := q.note(found, err); err != nil || found != nil {
			return err
		}
		if rest != nil {
			q.rest = append(q.rest, rest)
		}
	}
	return nil
}

// learnSnapshots reads the new snapshots of the view, and forgets those that are gone.
func (q *historySearch) learnSnapshots(ctx context.Context) error {
	h := q.history
	listed := map[string]*knownSnapshot{}
	var unknown []repository.SnapshotName
	for _, name := range q.snapshots {
		if snap := h.snapshots[name.ID]; snap != nil {
			listed[name.ID] = snap
		} else {
			unknown = append(unknown, name)
		}
	}
	read := make([]*repository.Snapshot, len(unknown))
	err := q.repo.EachSnapshot(ctx, unknown, func(i int, snap *repository.Snapshot) error {
		read[i] = snap
		return nil
	})
	// Keep what was read even after an error, so that the next search continues from here.
	h.snapshots = listed
	for i, snap := range read {
		if snap == nil {
			q.damage = fmt.Errorf("the backup of %s: %w", unknown[i], repository.ErrNames)
			continue
		}
		known := &knownSnapshot{number: h.known, parent: snap.Parent}
		for _, volume := range snap.Volumes {
			known.all = append(known.all, volume.Tree.Runs...)
			known.added = append(known.added, volume.Tree.Added)
		}
		listed[snap.Name.ID] = known
		h.known++
	}
	return err
}
