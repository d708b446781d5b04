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
	// Of objects that wait for a repair, and of those that are known to have none. Reads and the
	// scrub find the others again.
	maxRemembered = 4096

	// A repair that has failed is tried again and again, because the backups may come back or
	// change. The pauses grow to retryAway, or to retryAbsent while the backups answer and lack all
	// objects. They are at least retryShare times as long as the last attempt.
	retryAway   = time.Minute
	retryAbsent = 10 * time.Minute
	retryShare  = 10

	lookEvery   = 10 * time.Second       // for missing files, if files were read or written
	firstRound  = 100 * time.Millisecond // the name servers of the process start after this one
	scanRecords = 100_000                // in one round of the search for the objects of damaged files
)

// repairer repairs the objects of a server.
type repairer struct {
	RepairOptions
	s       *Server
	wake    chan struct{}       // capacity 1: there is work for the job
	waiting *semaphore.Weighted // reads

	repaired atomic.Int64 // objects
	scanning atomic.Bool  // the job empties damaged files

	mu         sync.Mutex
	queue      map[cluster.ObjectID]chan struct{} // closed after the attempt
	unrepaired map[cluster.ObjectID]unrepaired
	patches    []*patch // the oldest first
	newFailure bool     // an object has failed for the first time, or in another way

	// Only the job uses these.
	begun   bool
	calls   int64 // of the pools, when it looked for missing files
	looked  time.Time
	files   []pools.FileID   // that are damaged, as of the last scan
	scanned cluster.ObjectID // the scan goes on after this one
	rescan  alarm
	retry   alarm
}

// unrepaired is an object whose last repair has failed.
type unrepaired struct {
	failure error
	at      time.Time
	told    bool // the log has heard of it
}

// alarm rings after ever longer pauses.
type alarm struct {
	pauses worker.Backoff
	least  time.Duration // of the next pause
	at     time.Time     // zero = not set
}

// rings reports once that the time has come.
func (a *alarm) rings() bool {
	if a.at.IsZero() || time.Now().Before(a.at) {
		return false
	}
	a.at = time.Time{}
	return true
}

// set returns the time until the alarm rings. One that is not needed begins anew.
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

// newRepairer returns nil without options.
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

// ask queues an object, unless its repair has failed and there is no new hope. The channel is
// closed after the attempt. It is nil if that is not soon.
func (r *repairer) ask(id cluster.ObjectID, hope bool) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, failed := r.unrepaired[id]; r.queue[id] == nil && (hope || !failed) && len(r.queue) < maxRemembered {
		r.queue[id] = make(chan struct{})
		pause.Wake(r.wake)
	}
	if r.scanning.Load() {
		return nil
	}
	return r.queue[id]
}

func (r *repairer) job() worker.Job {
	return worker.Job{Name: "repair", First: firstRound, Wake: r.wake, Run: r.round,
		Retry: worker.Backoff{First: time.Second, Max: time.Minute},
		Log:   r.s.log, Warning: "cannot repair damaged objects, will retry",
		Report: func() worker.Report {
			report := worker.Count(r.repaired.Load(), "objects repaired")
			_, report.Trouble = r.hopeful()
			return report
		}}
}

// round repairs the queued objects, and some of those in damaged files.
func (r *repairer) round(ctx context.Context) (time.Duration, error) {
	if !r.begun {
		r.begun = true
		for _, id := range r.s.withOrigins(r.Log.Damaged()) {
			r.ask(id, true)
		}
	}
	again := r.retry.rings()
	begun := time.Now()
	if ids, _ := r.hopeful(); again {
		for _, id := range ids {
			r.ask(id, true)
		}
	}
	if err := r.repairQueue(ctx); err != nil {
		return 0, err
	}
	if again {
		r.retry.least = retryShare * time.Since(begun)
	}
	r.lookAtFiles()
	if r.scanning.Load() {
		return 0, r.scan(ctx)
	}
	return min(lookEvery, r.setRetry(), r.rescan.set(len(r.files) > 0)), nil
}

// setRetry returns the time until the failed repairs are tried again. A new failure does not wait
// for the long pauses of an old one.
func (r *repairer) setRetry() time.Duration {
	ids, trouble := r.hopeful()
	r.retry.pauses.Max = retryAbsent
	if trouble != nil {
		r.retry.pauses.Max = retryAway
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newFailure && time.Until(r.retry.at) > max(r.retry.pauses.First, r.retry.least) {
		r.retry.set(false)
	}
	r.newFailure = false
	return r.retry.set(len(ids) > 0)
}

// hopeful returns the unrepaired objects that are worth another try, and the failure of a backup
// if that is the cause.
func (r *repairer) hopeful() (ids []cluster.ObjectID, trouble error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, u := range r.unrepaired {
		if errors.Is(u.failure, errNoBackups) || errors.Is(u.failure, errNoRecord) {
			continue
		}
		ids = append(ids, id)
		if !isQuiet(u.failure) && !isAbsent(u.failure) {
			trouble = u.failure
		}
	}
	return ids, trouble
}

// isQuiet reports whether a failure is part of the normal life of a store.
func isQuiet(failure error) bool {
	return errors.Is(failure, errUnnamed) || errors.Is(failure, errNamesAway) || errors.Is(failure, ErrOvertaken)
}

// repairQueue leaves the objects in the queue after an error.
func (r *repairer) repairQueue(ctx context.Context) error {
	r.mu.Lock()
	r.dropPatches()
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

// lookAtFiles begins a scan if a file is newly damaged. While one has blocks in use, scans are
// repeated: an upload may have been under way, or the backup away.
func (r *repairer) lookAtFiles() {
	st := r.s.pools.Stats()
	if calls := st.Preads + st.Pwrites; calls != r.calls && time.Since(r.looked) >= lookEvery {
		if r.s.pools.FindMissing() == nil { // others report a mount that fails
			r.calls = calls
		}
		r.looked = time.Now()
	}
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

// scan repairs the next objects with blocks in damaged files.
func (r *repairer) scan(ctx context.Context) error {
	ids, last, err := r.s.objectsIn(ctx, r.files, r.scanned)
	if err != nil {
		return err
	}
	if err := r.repair(ctx, ids, func(*Repair) {}); err != nil {
		return err
	}
	r.scanned = last
	r.scanning.Store(!last.IsZero())
	return nil
}

// objectsIn returns some objects with blocks in these files, beginning after an id. The next call
// goes on after last, which is zero at the end.
func (s *Server) objectsIn(ctx context.Context, files []pools.FileID, after cluster.ObjectID) (
	ids []cluster.ObjectID, last cluster.ObjectID, err error) {
	isIn := func(b Block) bool {
		_, found := slices.BinarySearchFunc(files, b.Addr.FileID, pools.FileID.Compare)
		return found
	}
	err = s.store.View(func(sn *store.Snapshot) error {
		it := sn.Iter(append(appendObjectKey(nil, after), 0xff, 0xff, 0xff), []byte{prefixObject + 1})
		defer it.Close()
		d := Decoder{NoText: true}
		for n := 0; len(files) > 0 && it.Next(); n++ {
			if len(it.Key()) == objectKeyBytes {
				if n >= scanRecords || len(ids) >= moveObjects {
					return s.interrupted(ctx)
				}
				last = cluster.ObjectID(it.Key()[1:])
			}
			record, _ := d.Decode(it.Key(), it.Value()) // Check reports a damaged record
			if slices.ContainsFunc(record.Blocks, isIn) && !slices.Contains(ids, record.Object) {
				ids = append(ids, record.Object)
			}
		}
		last = cluster.ObjectID{}
		return it.Err()
	})
	return ids, last, err
}

// settle remembers the outcomes of a batch, and returns those that the log should get.
func (r *repairer) settle(repairs, begun []*Repair) (news []*Repair) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, repair := range repairs {
		// Nobody misses an object without a name. Only the scrub reports it.
		silent := isQuiet(repair.Failure) && len(repair.Names) == 0 || errors.Is(repair.Failure, errNamesAway)
		if !silent || slices.Contains(begun, repair) {
			news = append(news, repair)
		}
		if repair.Failure != nil {
			before, known := r.unrepaired[repair.Object]
			alike := known && isAbsent(before.failure) == isAbsent(repair.Failure)
			same := before.told && alike
			r.newFailure = r.newFailure || !alike && (known || len(r.unrepaired) < maxRemembered)
			repair.Again = !r.remember(repair.Object, repair.Failure, !silent || same) || same
		} else {
			delete(r.unrepaired, repair.Object)
			if repair.Err != nil {
				r.repaired.Add(1)
			}
		}
	}
	return news
}

// remember returns false if there is no room. The caller holds mu.
func (r *repairer) remember(id cluster.ObjectID, failure error, told bool) bool {
	if _, known := r.unrepaired[id]; !known && len(r.unrepaired) >= maxRemembered {
		return false
	}
	r.unrepaired[id] = unrepaired{failure, time.Now(), told}
	return true
}

func (r *repairer) forget(id cluster.ObjectID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.unrepaired, id)
}

var errNoRecord = fault.New(fault.NotFound, "its record is damaged")

// afterScrub repairs what the scrub has found, and returns the rest.
func (r *repairer) afterScrub(ctx context.Context, damaged []Damage) []Damage {
	if !r.isOn() || len(damaged) == 0 {
		return damaged
	}
	ids := make([]cluster.ObjectID, len(damaged))
	for i, d := range damaged {
		ids[i] = d.Object
	}
	intact := map[cluster.ObjectID]bool{}
	err := r.repair(ctx, ids, func(done *Repair) { intact[done.Object] = done.Failure == nil })
	damaged = slices.DeleteFunc(damaged, func(d Damage) bool { return intact[d.Object] })
	for _, d := range damaged {
		if _, examined := intact[d.Object]; examined {
			continue
		}
		r.mu.Lock()
		r.remember(d.Object, errNoRecord, false)
		r.mu.Unlock()
		if err != nil {
			r.ask(d.Object, true) // the job shows the error
		}
	}
	return damaged
}

// beforeScrub looks at the files as a whole. The scrub reads only their blocks.
func (r *repairer) beforeScrub(ctx context.Context) {
	if r.isOn() {
		_ = r.s.pools.CheckSystemBlocks(ctx) // the scrub ends with ctx too
		pause.Wake(r.wake)
	}
}

// scrubbed forgets the objects in which a whole scrub has found no damage: they were deleted.
func (r *repairer) scrubbed(begun time.Time) {
	if !r.isOn() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.unrepaired, func(_ cluster.ObjectID, u unrepaired) bool { return u.at.Before(begun) })
}

// count corrects the statistics for repairs after the last scrub.
func (r *repairer) count(st *Stats) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	st.Repaired = r.repaired.Load()
	if st.Repaired > 0 && len(r.unrepaired) < maxRemembered {
		st.DamagedObjects = min(st.DamagedObjects, int64(len(r.unrepaired)))
	}
}
