package changes

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const (
	// maxWorkers limits the workers that deliver the keys in the Reader's queue. It also limits the
	// workers that one search starts for each name server.
	maxWorkers = 32
	// maxSearchWorkers limits the workers for all name servers together, including those of earlier
	// searches that still run.
	maxSearchWorkers = 8 * maxWorkers
	// maxQueued limits the keys in the queue. The search finds the keys that did not fit.
	maxQueued = 10_000
	// handleTimeout limits a call of the handler. The call must end before the gateway's
	// reservation of the key expires, because the name server then gives the changes to another
	// gateway.
	handleTimeout = cluster.TakenFor * 3 / 4
	// restAfterNothing is how long a worker of the search pauses if it could deliver none of a
	// key's changes. So a target that is unreachable for long costs little, even with a million
	// changes.
	restAfterNothing = 50 * time.Millisecond
	// renewEvery is the interval at which a slow handler's reservation is renewed. A name server
	// that has moved withholds its changes from other gateways for ReclaimFor, so several renewals
	// can reach it in time.
	renewEvery = cluster.ReclaimFor / 4
	// againAfter is the pause between two calls to a name server that moves.
	againAfter = time.Second
)

// Handler sends events to their targets.
type Handler interface {
	// Wants reports whether a target may want an event of a key. It is called before each write in
	// a bucket that has AttrNotification.
	Wants(b *cluster.Bucket, event, key string) bool
	Deliverer
}

// Deliverer takes the changes of a queue. Several goroutines call its methods at once, but two
// calls of Deliver for the same key never overlap.
type Deliverer interface {
	// Active reports whether there are any targets at all.
	Active() bool
	// Deliver reports changes of one key, the oldest first. b is a recent record of their bucket.
	// NoteOf decodes the note of a change, which says what has caused it.
	//
	// notes has an element for each change. The element is nil if the change is done. Otherwise it
	// is an encoded Note, which is stored with the change for its retry. After an error, all
	// changes are retried with their old notes.
	Deliver(ctx context.Context, b *cluster.Bucket, changes []cluster.Change) (notes [][]byte, err error)
}

// Options of New. All are required, except Slow and Trouble.
type Options struct {
	Topology cluster.Topology
	Queue    cluster.Queue
	Handler  Deliverer
	// Slow must be set if the handler can take longer than a name server's reservation of a key
	// lasts. The Reader reserves the key again and again until the handler has ended.
	Slow bool
	// Bucket returns the record of a bucket, or fault.NoBucket.
	Bucket func(ctx context.Context, name string) (*cluster.Bucket, error)
	// Trouble returns why changes wait for their targets, or nil. It must not block.
	Trouble func() error
	Logger  *slog.Logger
}

// Reader fetches the changes of objects from the name servers, and gives them to a handler. It is
// safe for concurrent use.
type Reader struct {
	o      Options
	ctx    context.Context
	cancel context.CancelFunc
	stop   chan struct{}  // ends the periodic search for changes
	jobs   worker.Group   // runs the periodic search for changes
	tasks  sync.WaitGroup // counts the running workers
	begun  atomic.Bool    // Start was called
	// missed is set if the last search for changes could not reach a name server. Only the job that
	// searches uses the field.
	missed bool

	reporting atomic.Int64 // how many keys are being delivered
	reported  atomic.Int64 // how many changes were delivered

	mu      sync.Mutex
	queue   []name
	later   map[name]bool // keys that addLater will put into the queue again after a pause
	workers int
	closed  bool
	failure error // the last error of a worker since the current search began
}

// name identifies a key in a bucket.
type name struct {
	bucket cluster.BucketID
	key    string
}

// New returns a Reader. It reads the changes of the keys that are passed to Add. Start begins the
// search for the changes of other keys.
func New(o Options) *Reader {
	r := &Reader{o: o, stop: make(chan struct{}), later: map[name]bool{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Start begins the periodic search for changes that nobody has delivered. The caller must call
// Close.
func (r *Reader) Start() {
	r.begun.Store(true)
	busy := make(chan struct{}, maxSearchWorkers) // a semaphore for the workers of all searches
	// Pause between the searches instead of using a ticker. A name server offers a change again
	// only after the change's reservation has expired, which takes TakenFor, and a ticker could ask
	// a moment too early.
	r.jobs.Start(r.ctx, worker.Job{Name: jobNames[r.o.Queue], First: cluster.TakenFor, Report: r.describe,
		Run: worker.Every(cluster.TakenFor, func(context.Context) error { return r.search(busy) })})
}

var jobNames = map[cluster.Queue]string{cluster.QueueEvents: "events", cluster.QueueReplication: "replication"}

// Jobs describes the search and the workers as one background job.
func (r *Reader) Jobs() []worker.Status { return r.jobs.Status() }

// describe returns the status of the search and the workers, for Jobs.
func (r *Reader) describe() worker.Report {
	report := worker.Count(r.reported.Load(), "changes")
	report.Busy = r.reporting.Load() > 0
	if r.o.Trouble != nil {
		report.Trouble = r.o.Trouble()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	report.Trouble = cmp.Or(report.Trouble, r.failure)
	return report
}

// Started reports whether Start was called. Commands never call Start, only servers do.
func (r *Reader) Started() bool { return r.begun.Load() }

// Close ends the periodic search for undelivered changes, and delivers the changes of the keys that
// were passed to Add before. It returns when ctx ends at the latest. Other gateways deliver the
// rest. Close may be called again.
func (r *Reader) Close(ctx context.Context) {
	r.mu.Lock()
	if !r.closed {
		r.closed = true
		close(r.stop)
	}
	r.mu.Unlock()
	defer r.cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		r.jobs.Stop()
		r.tasks.Wait()
	}()
	select {
	case <-ended:
	case <-ctx.Done(): // a name server may hang in a commit, which cannot be cancelled
	}
}

// Add queues a key, so that a worker soon delivers its changes. It does not wait. If the queue is
// full, the key is left to the search.
func (r *Reader) Add(bucket cluster.BucketID, key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || len(r.queue) >= maxQueued {
		return
	}
	r.queue = append(r.queue, name{bucket, key})
	if r.workers < maxWorkers {
		r.workers++
		r.tasks.Go(r.work)
	}
}

// work delivers the changes of the keys in the queue, until the queue is empty.
func (r *Reader) work() {
	for {
		r.mu.Lock()
		if len(r.queue) == 0 {
			r.queue = nil
			r.workers--
			r.mu.Unlock()
			return
		}
		n := r.queue[0]
		r.queue = r.queue[1:]
		r.mu.Unlock()
		// If the key's name server cannot be found, its changes are left to the periodic search.
		if keys, err := r.o.Topology.KeysFor(n.bucket, n.key); err == nil {
			r.warn(r.read(keys, n))
		}
	}
}

// read takes the changes of a key from its name server and delivers them, unless another reader has
// reserved the key.
func (r *Reader) read(keys cluster.Keys, n name) error {
	for more := true; more; {
		changes, err := keys.TakeChanges(r.ctx,
			cluster.TakeChangesRequest{Queue: r.o.Queue, Bucket: n.bucket, Key: n.key})
		if fault.KindOf(err) == fault.Busy {
			// The name server has just moved, and withholds the key for a while, in case another
			// gateway had reserved it. Try again later.
			r.addLater(n)
			return nil
		}
		if err != nil || len(changes) == 0 {
			return err
		}
		_, more, err = r.report(changes)
		if err != nil {
			return err
		}
	}
	return nil
}

// addLater adds a key again after a pause. It occupies no worker meanwhile.
func (r *Reader) addLater(n name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.later[n] || len(r.later) >= maxQueued {
		return
	}
	r.later[n] = true
	r.tasks.Go(func() {
		r.awaitMove()
		r.mu.Lock()
		delete(r.later, n)
		r.mu.Unlock()
		r.Add(n.bucket, n.key)
	})
}

// report gives changes of one key to the handler, and tells the name server the outcome. The result
// "done" is how many of them need no retry. The result "more" says that the key has further changes
// that can be taken at once.
func (r *Reader) report(changes []cluster.Change) (done int, more bool, err error) {
	r.reporting.Add(1)
	defer r.reporting.Add(-1)
	first := &changes[0]
	b, err := r.o.Bucket(r.ctx, first.BucketName)
	// Another id means that the bucket was deleted, and a new one has its name.
	if err == nil && b.ID != first.Bucket {
		err = fault.New(fault.NoBucket, "bucket %s was deleted", first.BucketName)
	}
	// The changes of a deleted bucket stay unfinished here, because the name server itself removes
	// them from its queue.
	if err != nil {
		return 0, false, err
	}
	// deliver returns a note for each change, which is nil unless the change needs a retry.
	notes, err := r.deliver(b, changes)
	if err != nil {
		return 0, false, err
	}

	// The name server deletes each change whose note is nil, and keeps the others for a retry.
	finish := cluster.FinishChangesRequest{Queue: r.o.Queue, Bucket: first.Bucket, Key: first.Key,
		Changes: make([]cluster.FinishedChange, len(changes))}
	for i := range changes {
		finish.Changes[i] = cluster.FinishedChange{ID: changes[i].ID, Note: notes[i]}
		if notes[i] == nil {
			done++
		}
	}
	r.reported.Add(int64(done))
	more, err = r.finish(finish)
	// If no change of a full page was delivered, the next page would be the same one. Do not ask
	// for it.
	isStuck := done == 0 && len(changes) >= cluster.MaxTakenChanges
	return done, more && !isStuck, err
}

// finish tells the name server which changes were delivered. It retries for as long as the name
// server is unreachable, because otherwise the changes would be delivered again.
func (r *Reader) finish(q cluster.FinishChangesRequest) (more bool, err error) {
	for {
		keys, err := r.o.Topology.KeysFor(q.Bucket, q.Key)
		if err != nil {
			return false, err
		}
		more, err = keys.FinishChanges(r.ctx, q)
		if kind := fault.KindOf(err); kind != fault.Unavailable && kind != fault.Stale && kind != fault.Elsewhere {
			return more, err
		}
		if !r.awaitMove() {
			return false, err
		}
	}
}

// deliver calls the handler. For a Slow handler, it renews the reservation of the key until the
// handler returns.
func (r *Reader) deliver(b *cluster.Bucket, changes []cluster.Change) (notes [][]byte, err error) {
	if !r.o.Slow {
		ctx, cancel := context.WithTimeout(r.ctx, handleTimeout)
		defer cancel()
		return r.o.Handler.Deliver(ctx, b, changes)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		notes, err = r.o.Handler.Deliver(r.ctx, b, changes)
	}()
	timer := time.NewTicker(renewEvery)
	defer timer.Stop()
	for {
		select {
		case <-ended:
			return notes, err
		case <-timer.C:
			// If this renewal fails, the one at the next tick is still in time.
			r.warn(r.renew(&changes[0]))
		}
	}
}

// renew reserves the key of a change for another [cluster.TakenFor]. It does so by calling
// FinishChanges with an empty list of changes.
func (r *Reader) renew(c *cluster.Change) error {
	keys, err := r.o.Topology.KeysFor(c.Bucket, c.Key)
	if err == nil {
		_, err = keys.FinishChanges(r.ctx, cluster.FinishChangesRequest{Queue: r.o.Queue, Bucket: c.Bucket, Key: c.Key})
	}
	return err
}

// search looks for undelivered changes on all name servers, if there are any targets. busy is the
// semaphore for the workers of all searches. search returns the last error that was logged since it
// began.
func (r *Reader) search(busy chan struct{}) error {
	r.mu.Lock()
	r.failure = nil
	r.mu.Unlock()
	if !r.o.Handler.Active() {
		return nil
	}
	var servers sync.WaitGroup
	var missed atomic.Bool
	err := r.o.Topology.EachNameServer(func(ns cluster.NameServer) error {
		servers.Go(func() {
			err := r.searchServer(ns, busy)
			// Log an unreachable name server only if the previous search could not reach one
			// either. A server that moves is back by the next search. Until then ostor status
			// reports the server itself, and must not blame the targets.
			if errors.Is(err, fault.Unavailable) {
				missed.Store(true)
				if !r.missed {
					return
				}
			}
			r.warn(err)
		})
		return nil
	})
	servers.Wait()
	r.missed = missed.Load()
	r.warn(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failure
}

// searchServer delivers the changes that a name server offers. The gateways share this work,
// because the name server offers each key to only one of them. searchServer does not wait for its
// workers, because one large copy would then delay the next search for all other keys. busy is the
// semaphore for the workers of all searches.
func (r *Reader) searchServer(ns cluster.NameServer, busy chan struct{}) error {
	own := make(chan struct{}, maxWorkers) // a semaphore for the workers of this call
	for r.acquire(own) && r.acquire(busy) {
		// Without a key in the request, the name server chooses one.
		changes, err := ns.TakeChanges(r.ctx, cluster.TakeChangesRequest{Queue: r.o.Queue})
		if err != nil || len(changes) == 0 {
			<-busy
			return err
		}
		r.tasks.Go(func() {
			defer func() {
				<-own
				<-busy
			}()
			done, more, err := r.report(changes)
			r.warn(err)
			if more {
				r.Add(changes[0].Bucket, changes[0].Key)
			}
			// If no change was delivered, rest before the worker is freed, so that an unreachable
			// target costs little.
			if done == 0 {
				_ = pause.For(r.ctx, restAfterNothing) // only an error if the Reader is closed
			}
		})
	}
	return nil
}

// acquire waits for room in the semaphore workers, and takes it. It returns false if the Reader is
// closed.
func (r *Reader) acquire(workers chan struct{}) bool {
	select {
	case workers <- struct{}{}:
		return !r.stopped()
	case <-r.stop:
		return false
	}
}

// awaitMove pauses for againAfter, to give a name server time to move. It returns false if the
// Reader is closed meanwhile.
func (r *Reader) awaitMove() bool {
	select {
	case <-time.After(againAfter):
		return true
	case <-r.stop:
		return false
	}
}

func (r *Reader) stopped() bool {
	select {
	case <-r.stop:
		return true
	default:
		return false
	}
}

// warn logs an error and keeps it for the status, unless it is nil or only says that a bucket was
// deleted or a key has moved. The changes are retried later.
func (r *Reader) warn(err error) {
	switch fault.KindOf(err) {
	case fault.NoBucket, fault.Elsewhere:
		return
	}
	if err != nil && r.ctx.Err() == nil {
		r.o.Logger.Warn("cannot report some changes of objects, will retry", logkey.Error, err)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.failure = err
	}
}
