package objserver

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

const (
	// maxRemembered limits the objects that are queued for a repair, and likewise those whose
	// repair has failed. Reads and the scrub will find further damaged objects again.
	maxRemembered = 4096

	// A failed repair is retried indefinitely, because the backups may come back or change. The
	// pauses between attempts grow up to retryFailing while a backup returns errors, and otherwise
	// up to retryAbsent. A pause is at least retryShare times as long as the last attempt.
	retryFailing = time.Minute
	retryAbsent  = 10 * time.Minute
	retryShare   = 10

	// checkFilesEvery is how often the job checks for missing pool files, if files were read or
	// written.
	checkFilesEvery = 10 * time.Second

	// firstRound is how long the repair job waits after Open, because the name servers of the
	// process start after the object server.
	firstRound = 100 * time.Millisecond

	// scanRecords is how many records one round reads in its search for the objects in damaged
	// files.
	scanRecords = 100_000
)

// repairer repairs the objects of a server.
type repairer struct {
	RepairOptions
	s    *Server
	wake chan struct{} // a send wakes the repair job; capacity 1

	// waiting limits how many reads of damaged objects may wait at the same time, either for the
	// right bytes from a backup or for the repair on disk.
	waiting *semaphore.Weighted

	repaired atomic.Int64 // the number of objects repaired since Open
	scanning atomic.Bool  // the job is moving objects out of damaged files

	mu         sync.Mutex
	queue      map[cluster.ObjectID]chan struct{} // objects to repair; each channel is closed after the attempt
	unrepaired map[cluster.ObjectID]unrepaired
	// Recent fetches of the correct bytes of damaged frames, which reads have asked for. The oldest
	// comes first.
	patches    []*patch
	newFailure bool // a repair has failed for the first time, or in another way than before

	// Only the job's goroutine uses these fields, so they need no lock.
	begun bool // the objects that the RepairLog knows as damaged have been queued
	// The number of reads and writes of pool files that had been made at the last check for missing
	// files.
	calls   int64
	checked time.Time        // when the job last checked for missing files
	files   []pools.FileID   // the damaged files that still have busy blocks
	scanned cluster.ObjectID // the scan for objects in damaged files continues after this id
	rescan  alarm            // rings when the scan for objects in damaged files is to be repeated
	retry   alarm            // rings when the failed repairs are to be tried again
}

// unrepaired is an object whose last repair has failed.
type unrepaired struct {
	failure error
	at      time.Time
	logged  bool // the failure has been reported to the RepairLog
}

// alarm is a retry timer with growing pauses. The repair job polls it.
type alarm struct {
	pauses worker.Backoff
	least  time.Duration // the minimum length of the next pause
	at     time.Time     // when the alarm rings; zero if it is not set
}

// rings reports whether the alarm is due. If so, it clears the alarm.
func (a *alarm) rings() bool {
	if a.at.IsZero() || time.Now().Before(a.at) {
		return false
	}
	a.at = time.Time{}
	return true
}

// set starts the next pause, unless one is running, and returns the time until the alarm rings. If
// needed is false, set instead clears the alarm and resets the backoff.
func (a *alarm) set(needed bool) time.Duration {
	if !needed {
		a.pauses.Reset()
		a.at = time.Time{}
		return worker.Idle
	}
	if a.at.IsZero() {
		a.at = time.Now().Add(max(a.pauses.Next(), a.least))
	}
	return time.Until(a.at)
}

// newRepairer returns nil if o is nil, which means that the server does not repair.
func newRepairer(s *Server, o *RepairOptions) *repairer {
	if o == nil {
		return nil
	}
	return &repairer{RepairOptions: *o, s: s, wake: make(chan struct{}, 1), waiting: semaphore.NewWeighted(maxWaiting),
		queue: map[cluster.ObjectID]chan struct{}{}, unrepaired: map[cluster.ObjectID]unrepaired{},
		retry:  alarm{pauses: worker.Backoff{First: time.Second}},
		rescan: alarm{pauses: worker.Backoff{First: 2 * time.Second, Max: 24 * time.Hour}}}
}

// isOn reports whether the server repairs by itself.
func (r *repairer) isOn() bool { return r != nil && !r.Manual }

// ask queues an object for a repair. An object whose last repair has failed is only queued if
// retryFailed is set. ask returns a channel that is closed after the attempt. It returns nil if the
// object is not in the queue, or if the job is busy emptying damaged files, which may delay the
// attempt.
func (r *repairer) ask(id cluster.ObjectID, retryFailed bool) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, failed := r.unrepaired[id]
	worthTrying := retryFailed || !failed
	if r.queue[id] == nil && worthTrying && len(r.queue) < maxRemembered {
		r.queue[id] = make(chan struct{})
		pause.Wake(r.wake)
	}
	if r.scanning.Load() {
		return nil
	}
	return r.queue[id]
}

// job returns the background job that repairs damaged objects.
func (r *repairer) job() worker.Job {
	return worker.Job{Name: "repair", First: firstRound, Wake: r.wake, Run: r.round,
		Retry: worker.Backoff{First: time.Second, Max: time.Minute},
		Log:   r.s.log, Warning: "cannot repair damaged objects, will retry",
		Report: func() worker.Report {
			report := worker.Count(r.repaired.Load(), "objects repaired")
			_, report.Trouble = r.retriable()
			return report
		}}
}

// round repairs the queued objects, and some objects in damaged files. It returns the time until
// the next round.
func (r *repairer) round(ctx context.Context) (time.Duration, error) {
	const retryFailed = true // queue objects even if their last repair has failed

	// In the first round, queue the objects that are known to be damaged.
	if !r.begun {
		r.begun = true
		for _, id := range r.s.withOrigins(r.Log.Damaged()) {
			r.ask(id, retryFailed)
		}
	}

	// Repair the queued objects, and also those that have failed before if their retry is due.
	// r.retry and r.rescan are timers that the job polls: "rings" reports whether one is due.
	isRetry := r.retry.rings()
	begun := time.Now()
	if isRetry {
		ids, _ := r.retriable()
		for _, id := range ids {
			r.ask(id, retryFailed)
		}
	}
	if err := r.repairQueue(ctx); err != nil {
		return 0, err
	}
	if isRetry {
		r.retry.least = retryShare * time.Since(begun) // slow retries get longer pauses
	}

	// While objects are being moved out of damaged files, the next round follows at once. Otherwise
	// the next round comes when the first of three things is due: a check of the files, a retry, or
	// a repeated scan. The scan is repeated only while r.files lists damaged files that still have
	// blocks in use.
	r.checkFiles()
	if r.scanning.Load() {
		return 0, r.scan(ctx)
	}
	return min(checkFilesEvery, r.setRetry(), r.rescan.set(len(r.files) > 0)), nil
}

// setRetry schedules the next try of the failed repairs, and returns the time until then. A new
// failure resets the backoff, so that it does not have to wait for the long pause of an old
// failure.
func (r *repairer) setRetry() time.Duration {
	ids, trouble := r.retriable()
	// The pauses may grow longer if the backups merely lack the bytes than if a backup is failing.
	r.retry.pauses.Max = retryAbsent
	if trouble != nil {
		r.retry.pauses.Max = retryFailing
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// Start the backoff again only if its first pause would end before the present alarm.
	if r.newFailure && time.Until(r.retry.at) > max(r.retry.pauses.First, r.retry.least) {
		r.retry.set(false) // clear the alarm, and reset its backoff
	}
	r.newFailure = false
	return r.retry.set(len(ids) > 0)
}

// retriable returns the unrepaired objects that are worth another try. trouble is set if a repair
// has failed for a reason that the operator should know, such as an unreachable backup.
func (r *repairer) retriable() (ids []cluster.ObjectID, trouble error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, u := range r.unrepaired {
		if errors.Is(u.failure, errNoBackups) || errors.Is(u.failure, errNoRecord) { // a retry cannot help
			continue
		}
		ids = append(ids, id)
		// A routine failure is no trouble, nor is the answer that the backups lack the bytes.
		if !isRoutine(u.failure) && !isAbsent(u.failure) {
			trouble = u.failure
		}
	}
	return ids, trouble
}

// isRoutine reports whether a failure happens in normal operation: the object has no name, a name
// server does not answer, or the object was moved or deleted.
func isRoutine(failure error) bool {
	return errors.Is(failure, errUnnamed) || errors.Is(failure, errNamesUnreachable) || errors.Is(failure, ErrOvertaken)
}

// repairQueue repairs the queued objects, and wakes those who wait for them. After an error, the
// objects stay in the queue.
func (r *repairer) repairQueue(ctx context.Context) error {
	r.mu.Lock()
	r.dropPatches() // free the expired bytes that were fetched for reads
	ids := slices.SortedFunc(maps.Keys(r.queue), compareIDs)
	r.mu.Unlock()
	if len(ids) == 0 {
		return nil
	}
	if err := r.repair(ctx, ids, func(*Repair) {}); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		close(r.queue[id])
		delete(r.queue, id)
	}
	return nil
}

// checkFiles checks for missing and damaged pool files, and begins a scan for their objects if a
// file is newly damaged. It repeats the scan while a damaged file has blocks in use, because an
// upload may have been under way, or the backup may have been unreachable.
func (r *repairer) checkFiles() {
	st := r.s.pools.Stats()
	// Look for missing files only now and then, and only if files were read or written meanwhile.
	if calls := st.Preads + st.Pwrites; calls != r.calls && time.Since(r.checked) >= checkFilesEvery {
		if r.s.pools.FindMissing() == nil { // ignore an error, because other calls report a failing mount
			r.calls = calls
		}
		r.checked = time.Now()
	}

	// A newly damaged file restarts the scan from the first object, and resets the pauses between
	// scans.
	files := r.s.pools.DamagedFiles()
	if slices.ContainsFunc(files, func(f pools.FileID) bool { return !slices.Contains(r.files, f) }) {
		r.rescan.set(false)
		r.scanned = cluster.ObjectID{}
		r.scanning.Store(true)
	} else if r.rescan.rings() {
		r.scanning.Store(true)
	}
	r.files = files
}

// scan repairs the next batch of objects with blocks in damaged files. It clears r.scanning after
// the last batch.
func (r *repairer) scan(ctx context.Context) error {
	ids, last, err := r.s.objectsIn(ctx, r.files, r.scanned)
	if err != nil {
		return err
	}
	if err := r.repair(ctx, ids, func(*Repair) {}); err != nil {
		return err
	}
	r.scanned = last
	// A zero id means that objectsIn has reached the end of the objects.
	r.scanning.Store(!last.IsZero())
	return nil
}

// objectsIn returns the next batch of objects that have blocks in the given files, beginning after
// an id. To continue, pass last as after. The result "last" is zero when all objects have been
// searched.
func (s *Server) objectsIn(ctx context.Context, files []pools.FileID, after cluster.ObjectID) (
	ids []cluster.ObjectID, last cluster.ObjectID, err error) {
	isIn := func(b Block) bool {
		_, found := slices.BinarySearchFunc(files, b.Addr.FileID, pools.FileID.Compare)
		return found
	}
	err = s.store.View(func(sn *store.Snapshot) error {
		// Start behind all records of the given id. The keys of its continuations have two more
		// bytes than the key of its object record, so three bytes 0xff skip them.
		it := sn.Iter(append(appendObjectKey(nil, after), 0xff, 0xff, 0xff), []byte{prefixObject + 1})
		defer it.Close()
		d := Decoder{NoText: true}
		for n := 0; len(files) > 0 && it.Next(); n++ {
			if len(it.Key()) == objectKeyBytes { // end a batch only between two objects
				if n >= scanRecords || len(ids) >= moveObjects {
					return s.interrupted(ctx)
				}
				last = cluster.ObjectID(it.Key()[1:])
			}
			record, _ := d.Decode(it.Key(), it.Value()) // ignore a damaged record, which Check reports
			if slices.ContainsFunc(record.Blocks, isIn) && !slices.Contains(ids, record.Object) {
				ids = append(ids, record.Object)
			}
		}
		last = cluster.ObjectID{} // all objects have been searched
		return it.Err()
	})
	return ids, last, err
}

// settle updates r.unrepaired with the outcomes of a batch of repairs, and returns those that
// should be reported to RepairLog.End. begun has the repairs that were passed to RepairLog.Begin,
// which must always be reported.
func (r *repairer) settle(repairs, begun []*Repair) (news []*Repair) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, repair := range repairs {
		// Do not log an ordinary failure if the object has no name, because nobody misses such an
		// object. Only the scrub reports it. Also keep silent while the names cannot be looked up.
		nobodyMissesIt := isRoutine(repair.Failure) && len(repair.Names) == 0
		silent := nobodyMissesIt || errors.Is(repair.Failure, errNamesUnreachable)
		if !silent || slices.Contains(begun, repair) {
			news = append(news, repair)
		}
		if repair.Failure == nil {
			delete(r.unrepaired, repair.Object)
			if repair.Err != nil { // there was damage, and it is gone
				r.repaired.Add(1)
			}
			continue
		}

		// Remember the failure. It is the same as before if both times the backups lacked the
		// bytes, or both times something else went wrong.
		before, known := r.unrepaired[repair.Object]
		failsAsBefore := known && isAbsent(before.failure) == isAbsent(repair.Failure)
		loggedBefore := before.logged && failsAsBefore
		// The last argument says whether the failure has been logged, now or before.
		remembered := r.remember(repair.Object, repair.Failure, !silent || loggedBefore)
		if remembered && !failsAsBefore {
			r.newFailure = true
		}
		// A failure that cannot be remembered would look new at each attempt, so it counts as
		// repeated.
		repair.Again = loggedBefore || !remembered
	}
	return news
}

// remember records that the repair of an object has failed. It returns false if r.unrepaired has no
// room for the object. The caller holds mu.
func (r *repairer) remember(id cluster.ObjectID, failure error, logged bool) bool {
	if _, known := r.unrepaired[id]; !known && len(r.unrepaired) >= maxRemembered {
		return false
	}
	r.unrepaired[id] = unrepaired{failure, time.Now(), logged}
	return true
}

// forget drops the record of an object's failed repair, if there is one.
func (r *repairer) forget(id cluster.ObjectID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.unrepaired, id)
}

var errNoRecord = fault.New(fault.NotFound, "its record is damaged")

// afterScrub repairs the damage that the scrub has found, and returns the damage that remains.
func (r *repairer) afterScrub(ctx context.Context, damaged []Damage) []Damage {
	if !r.isOn() || len(damaged) == 0 {
		return damaged
	}
	ids := make([]cluster.ObjectID, len(damaged))
	for i, d := range damaged {
		ids[i] = d.Object
	}

	// Repair the objects, and drop those that are intact afterwards.
	intact := map[cluster.ObjectID]bool{}
	err := r.repair(ctx, ids, func(done *Repair) { intact[done.Object] = done.Failure == nil })
	damaged = slices.DeleteFunc(damaged, func(d Damage) bool { return intact[d.Object] })

	// An object that the repair did not examine has a damaged record, unless the repair has failed
	// as a whole.
	for _, d := range damaged {
		if _, examined := intact[d.Object]; examined {
			continue
		}
		r.mu.Lock()
		// The last argument says that the failure has not been logged yet.
		r.remember(d.Object, errNoRecord, false)
		r.mu.Unlock()
		if err != nil {
			const retryFailed = true
			r.ask(d.Object, retryFailed) // let the job retry, and show the error in its status
		}
	}
	return damaged
}

// beforeScrub checks the system blocks of the pool files, which the scrub does not read. It then
// wakes the job, which empties the damaged files.
func (r *repairer) beforeScrub(ctx context.Context) {
	if r.isOn() {
		_ = r.s.pools.CheckSystemBlocks(ctx) // it only fails when ctx ends, which stops the scrub too
		pause.Wake(r.wake)
	}
}

// scrubbed is called after a complete scrub, with the time at which it began. It forgets the failed
// repairs from before that time. Their objects must have been deleted, because the scrub would have
// recorded a new failure if the damage were still there.
func (r *repairer) scrubbed(begun time.Time) {
	if !r.isOn() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.unrepaired, func(_ cluster.ObjectID, u unrepaired) bool { return u.at.Before(begun) })
}

// count sets st.Repaired, and lowers st.DamagedObjects if objects were repaired since the last
// scrub.
func (r *repairer) count(st *Stats) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	st.Repaired = r.repaired.Load()
	// r.unrepaired lists the objects that are still damaged. If that map is full, it may lack some
	// of them, and so gives no bound.
	if st.Repaired > 0 && len(r.unrepaired) < maxRemembered {
		st.DamagedObjects = min(st.DamagedObjects, int64(len(r.unrepaired)))
	}
}
