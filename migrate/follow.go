package migrate

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// Following has the options and callbacks of Follow. The callbacks never run concurrently.
type Following struct {
	// Every is the interval between the starts of two passes, if the source does not report its
	// changes. A source that does report them is listed far less often (see fullListings). For such
	// a source, Every is the interval between the calls of Behind.
	Every time.Duration
	// Note is called with messages that say how the source is followed, and why it must be listed
	// again.
	Note func(text string)
	// Behind is called when the backlog of changes is different from the last call.
	Behind func(Behind)
	// Synced is called after each pass over all keys.
	Synced func(Pass)
}

// Behind is the backlog of Follow: the changes that the source has reported, and that the target
// does not have yet.
type Behind struct {
	Waiting int       `json:"waiting"` // the number of changes that are not copied yet
	Failed  int       `json:"failed"`  // how many of the waiting changes have failed, and will be retried
	Newest  time.Time `json:"newest"`  // when the source reported its newest change
}

// Pass is a comparison of all keys, which has copied the differences.
type Pass struct {
	// Since is when the pass began. The target has everything that was written before that time,
	// except for keys whose copy has failed.
	Since time.Time     `json:"since"`
	Took  time.Duration `json:"took"` // in nanoseconds
	Last  bool          `json:"last"` // this is the final pass, after which Follow returns
	Report
}

const (
	// maxWaiting is the most changes that are kept for copying. With usual keys they take about 10
	// MB.
	maxWaiting = 100_000
	// tryAgain is the interval between the retries of failed changes.
	tryAgain = time.Minute
	// maxUnconnected is how long a pass waits for a broken event connection to come back. Then the
	// source is listed anyway.
	maxUnconnected = 5 * time.Minute
)

// fullListings returns the pause between two listings of a source that reports its changes. took is
// the duration of the last listing. These listings only find changes whose events were lost, so
// they get at most a twentieth of the time.
func (o *Following) fullListings(took time.Duration) time.Duration { return max(360*o.Every, 20*took) }

// Follow copies the buckets, and then what changes at the source, also what is deleted there. When
// ctx ends, it compares all keys a last time, copies the differences, and returns. So the target
// has everything that was written before ctx ended. When ctx ends during the first copy, Follow
// returns at once.
//
// Follow subscribes to the changes before it lists the first key, so no change falls between the
// two.
func (m *Migration) Follow(ctx context.Context, o Following) error {
	if m.From.drive != nil {
		return fault.New(fault.Invalid, "only a server can be followed")
	}
	buckets, err := m.names(ctx)
	if err != nil {
		return err
	}
	f := newFollower(m, &o)
	f.start(ctx)
	defer f.stop()

	// Make the first copy. Its state file is of no use once the copy is complete.
	state, err := m.copyFirst(ctx, buckets)
	if err == nil {
		err = state.remove()
	}
	if err != nil {
		return err
	}
	m.Bar.Finish()

	// Repeat the passes until ctx ends. Meanwhile the workers copy the reported changes, and the
	// backlog is reported at intervals. pause.Every starts these reports now, and the deferred call
	// stops them.
	defer pause.Every(o.Every, f.reportBacklog)()
	for {
		p, err := f.pass(ctx, laterPass)
		switch {
		case ctx.Err() != nil:
			return f.finish(context.WithoutCancel(ctx), buckets)
		case err != nil: // perhaps one of the stores is unreachable
			f.miss()
			m.find(Finding{What: NotCopied, Reason: err.Error()})
		default:
			f.synced(&p)
		}
		f.wait(ctx, &p)
	}
}

// pass compares all keys, and copies the differences.
func (f *follower) pass(ctx context.Context, kind passKind) (Pass, error) {
	// This pass finds all changes that were missed so far, and counts the keys from zero.
	f.mu.Lock()
	f.missed = false
	f.full = false
	f.mu.Unlock()
	p := Pass{Since: time.Now()}
	c := &f.counts
	for _, n := range []*atomic.Int64{&c.keys, &c.versions, &c.bytes, &c.newer} {
		n.Store(0)
	}
	buckets, err := f.names(ctx)
	if err == nil {
		err = f.copyAll(ctx, buckets, &state{}, kind)
	}
	p.Took = time.Since(p.Since)
	p.Report = f.report(len(buckets))
	return p, err
}

// synced passes p to Following.Synced. It subtracts what p has copied, deleted and failed from the
// running counts, so that the next pass reports only what has happened since.
func (f *follower) synced(p *Pass) {
	f.counts.copied.Add(-p.Copied)
	f.counts.deleted.Add(-p.Deleted)
	f.counts.failed.Add(-p.Failed)
	// Migration.mu serialises the calls of the user's callbacks.
	f.Migration.mu.Lock()
	defer f.Migration.mu.Unlock()
	f.o.Synced(*p)
}

// wait returns when the next pass is due, or when ctx ends.
func (f *follower) wait(ctx context.Context, p *Pass) {
	for ctx.Err() == nil {
		f.mu.Lock()
		// p is the last pass, and p.Since is when it began.
		due := p.Since.Add(f.o.Every)
		switch {
		// The source does not report its changes, or some events were missed. Only a pass finds
		// these changes, so do not delay it.
		case !f.reports, f.connected && f.missed:
		case f.connected:
			// The source reports its changes as events, so passes over all keys can be rare.
			due = p.Since.Add(p.Took + f.o.fullListings(p.Took))
		// Give the broken connection time to come back. That time counts from when the connection
		// broke (f.since), or from the end of the last pass if that is later.
		default:
			due = f.since.Add(maxUnconnected)
			if end := p.Since.Add(p.Took + maxUnconnected); end.After(due) {
				due = end
			}
		}
		f.mu.Unlock()

		// Sleep until then, but compute the time again if the state of the connection changes.
		left := time.Until(due)
		if left <= 0 {
			return
		}
		timer := time.NewTimer(left)
		select {
		case <-timer.C:
		case <-f.wake:
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// finish makes the last pass. The parameter "first" has the buckets of the first copy, whose
// configurations are copied already.
func (f *follower) finish(ctx context.Context, first []string) error {
	f.note("comparing all keys a last time")
	p, err := f.pass(ctx, lastPass)
	if err != nil {
		return err
	}
	// A pass does not find changes of tags and locks. So close the event connection, retry the
	// failed changes, and wait until the queue is empty.
	f.hangUp()
	f.mu.Lock()
	f.retry()
	for len(f.waiting) > 0 {
		f.idle.Wait()
	}
	if !f.full { // after an overflow, f.failed may lack some failed keys
		f.counts.failed.Store(int64(len(f.failed)))
	}
	f.mu.Unlock()

	// Copy the configurations of the buckets that were created after the first copy.
	buckets, err := f.names(ctx)
	if err != nil {
		return err
	}
	for _, b := range buckets {
		if slices.Contains(first, b) {
			continue
		}
		// The argument false says that this is no dry run.
		if err := errors.Join(f.configure(ctx, b), f.examine(ctx, b, false)); err != nil {
			return err
		}
	}
	if f.ReadBack {
		if err := f.compareAll(ctx, buckets); err != nil {
			return err
		}
	}
	p.Last = true
	p.Took = time.Since(p.Since)
	p.Report = f.report(len(buckets))
	f.synced(&p)
	return nil
}

// follower copies the changes that the source reports, while other goroutines list all keys.
type follower struct {
	*Migration
	o      *Following
	copier *copier
	queue  chan change   // the waiting changes that no worker has taken yet; never full
	wake   chan struct{} // makes the method "wait" compute its deadline again
	cancel context.CancelFunc
	hangUp context.CancelFunc // ends the connection to the source
	all    sync.WaitGroup     // waits for the listener and the workers

	mu sync.Mutex
	// The keys of this map are the queued and the running changes. A value is true if the source
	// has reported the change again meanwhile.
	waiting   map[change]bool
	idle      *sync.Cond      // signalled when a worker has finished a change
	failed    map[change]bool // changes that failed, and wait for their retry
	retried   time.Time       // when the failed changes were last queued again
	newest    time.Time       // when the last event came
	backlog   Behind          // the argument of the last call of Following.Behind
	reports   bool            // the source can report changes
	connected bool            // the event connection is open
	since     time.Time       // when the connection last opened or closed
	missed    bool            // the queue may lack some changes, so a pass is needed
	full      bool            // changes were dropped, because more than maxWaiting were pending
}

func newFollower(m *Migration, o *Following) *follower {
	f := &follower{Migration: m, o: o, queue: make(chan change, maxWaiting), wake: make(chan struct{}, 1),
		waiting: map[change]bool{}, failed: map[change]bool{}}
	f.idle = sync.NewCond(&f.mu)
	m.failedAt = f.failKey
	return f
}

// miss records that changes may have been missed, so that all keys are compared again.
func (f *follower) miss() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.missed = true
}

// failKey remembers a key that could not be copied. It is tried again without another listing.
func (f *follower) failKey(bucket, key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.waiting)+len(f.failed) < maxWaiting {
		f.failed[change{bucket: bucket, key: key}] = true
	} else {
		// There is no room to remember the key, so the next pass over all keys must find it.
		f.missed = true
		f.full = true
	}
}

// start starts the listener and the workers. It returns when the first attempt to subscribe to the
// source's changes has succeeded or failed, or after lateAnswer.
func (f *follower) start(ctx context.Context) {
	f.copier = f.Migration.copier(&state{})
	var working, listening context.Context
	// The workers outlive ctx, because they are needed for the last pass, which begins when ctx
	// ends.
	working, f.cancel = context.WithCancel(context.WithoutCancel(ctx))
	listening, f.hangUp = context.WithCancel(working)
	answered := make(chan struct{})
	f.all.Go(func() { f.listen(listening, sync.OnceFunc(func() { close(answered) })) })
	for range f.Workers {
		f.all.Go(func() { f.work(working) })
	}
	late := time.NewTimer(lateAnswer)
	defer late.Stop()
	select {
	case <-answered:
	case <-late.C:
		// The source is slow to answer. Until it does, passes find the changes, and one more pass
		// follows after its answer.
	case <-ctx.Done():
	}
}

func (f *follower) stop() {
	f.cancel()
	f.all.Wait()
}

// note passes a message to Following.Note, under the lock that serialises all callbacks.
func (f *follower) note(format string, args ...any) {
	f.Migration.mu.Lock()
	defer f.Migration.mu.Unlock()
	f.o.Note(escape.Sprintf(format, args...))
}

// listen keeps an event connection to the source open, and reconnects with backoff. It calls
// answered once the first attempt has succeeded or failed.
func (f *follower) listen(ctx context.Context, answered func()) {
	defer answered()
	// MinIO can report the events of one bucket, or of all buckets if the name is "".
	bucket := ""
	if len(f.Buckets) == 1 {
		bucket = f.Buckets[0]
	}
	retry := worker.Backoff{First: time.Second, Max: 30 * time.Second}
	for {
		began := time.Now()
		// The first function is called once the source has begun to report, and f.add for each
		// event. f.connect records whether the connection is open, and returns the previous state.
		err := f.From.listen(ctx, bucket, func(late bool) {
			f.connect(true)
			if late {
				f.note("%s reports its changes up to %s late, as some versions of MinIO do: there can be more to copy "+
					"than is shown", f.From, maxDelay)
			}
			answered()
		}, f.add)
		if ctx.Err() != nil {
			return
		}
		wasConnected := f.connect(false)

		// If the source has no events at all, stop listening and rely on the passes.
		if errors.Is(err, errNoEvents) {
			reason := "does not report its changes"
			if codeOf(err) == s3.ErrAccessDenied.Code {
				reason = "refuses to report its changes: if it is MinIO, its key needs s3:ListenNotification"
			}
			f.note("each round compares all keys of both stores, because %s %s", f.From, reason)
			f.mu.Lock()
			f.reports = false
			f.mu.Unlock()
			pause.Wake(f.wake)
			return
		}

		// The connection has failed or ended, so connect again. The backoff starts anew after a
		// connection that has lasted a while.
		if wasConnected {
			f.note("the connection that reports changes has ended (%v): all keys are listed when it is back", err)
		}
		answered()
		if time.Since(began) > time.Minute {
			retry.Reset()
		}
		if pause.For(ctx, retry.Next()) != nil {
			return
		}
	}
}

// connect records whether the event connection is open, and returns the previous state.
func (f *follower) connect(now bool) (before bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before = f.connected
	if now {
		// A connection has succeeded, so the source is known to report its changes.
		f.reports = true
		f.missed = true // the source does not report what changed before the connection began
		pause.Wake(f.wake)
	}
	if before != now {
		f.connected = now
		f.since = time.Now()
	}
	return before
}

// add puts a reported change into the queue.
func (f *follower) add(e *event) {
	c := e.change()
	isSelected := len(f.Buckets) == 0 || slices.Contains(f.Buckets, c.bucket)
	if !isSelected || c.key == "" {
		return
	}

	// A version id shows that the bucket has versioning, so its keys must be looked up by versions.
	if id := e.S3.Object.VersionID; id != "" && id != nullID {
		f.versioned.Store(c.bucket, true)
	}
	f.mu.Lock()
	f.newest = time.Now()
	wasFull := f.full
	// If the queue has no room, the change is dropped. Wake the follower for a pass over all keys,
	// which will find the change.
	if !f.put(c) {
		f.full = true
		f.missed = true
		pause.Wake(f.wake)
	}
	becameFull := f.full && !wasFull
	f.mu.Unlock()
	if becameFull {
		f.note("more than %d changes wait, so all keys are listed again. Until then, changes of tags and locks "+
			"are not noticed", maxWaiting)
	}
}

// put queues a change, or marks it for another copy if it is queued or running already. It returns
// false if too many changes wait. The caller holds f.mu.
func (f *follower) put(c change) bool {
	delete(f.failed, c)
	if _, ok := f.waiting[c]; ok {
		f.waiting[c] = true
		return true
	}
	if len(f.waiting)+len(f.failed) >= maxWaiting {
		return false
	}
	f.waiting[c] = false
	f.queue <- c // never blocks: the queue has room for maxWaiting changes
	return true
}

// work copies the changes of the queue until ctx ends.
func (f *follower) work(ctx context.Context) {
	for {
		var c change
		select {
		case c = <-f.queue:
		case <-ctx.Done():
			return
		}
		f.mu.Lock()
		// A further event for this change sets the value to true, which causes another copy.
		f.waiting[c] = false
		f.mu.Unlock()
		err := f.copyChange(ctx, c)
		if ctx.Err() != nil {
			return
		}

		// Queue the change again if it was reported during the copy. If it failed, keep it for a
		// retry.
		f.mu.Lock()
		again := f.waiting[c]
		delete(f.waiting, c)
		switch {
		case again:
			f.put(c)
		case err != nil:
			f.failed[c] = true
		}
		f.idle.Broadcast()
		f.mu.Unlock()
		if err != nil && !errors.Is(err, errReported) {
			f.find(Finding{Bucket: c.bucket, Key: c.key, Version: c.version, What: NotCopied, Reason: err.Error()})
		}
	}
}

// errReported says that a key was not copied, and that a finding has reported the reason already.
var errReported = errors.New("the key is not copied")

// copyChange makes a key at the target the same as at the source.
func (f *follower) copyChange(ctx context.Context, c change) error {
	if _, ok := f.prepared.Load(c.bucket); !ok {
		if err := f.prepare(ctx, c.bucket); err != nil {
			return ignoreGone(err)
		}
	}
	unlock, err := f.busy.lock(ctx, c.bucket, c.key)
	if err != nil {
		return err
	}
	defer unlock()

	// Look the key up in both stores, and copy the difference. There is nothing to do if neither
	// store has the key.
	var p pair
	p.from, err = f.lookupSource(ctx, c.bucket, c.key)
	if err != nil {
		return ignoreGone(err)
	}
	const versioned, deletions = true, true
	p.to, err = f.To.lookup(ctx, c.bucket, c.key, versioned)
	if err != nil || p == (pair{}) {
		return err
	}
	// settleETags corrects the ETags that the source's listing has wrong, so that those versions
	// are not copied again. copyKey returns true after a failure, which it has reported already.
	f.settleETags(ctx, c.bucket, p)
	if f.copyKey(ctx, f.copier, c.bucket, &job{pair: p}, deletions) {
		return errReported
	}
	// c.version is set only if the change concerns the tags or locks of that version.
	if c.version == "" || p.from == nil || p.to == nil {
		return nil
	}
	// Copy tags and locks only if the target had the version before. A version that copyKey has
	// just copied has them already.
	for i := range p.from.versions {
		v := &p.from.versions[i]
		if v.ID == c.version && slices.ContainsFunc(p.to.versions, v.same) {
			return f.copyDetails(ctx, &object{bucket: c.bucket, key: c.key, version: *v,
				single: len(p.from.versions) == 1})
		}
	}
	return nil
}

// ignoreGone returns nil if err says that the bucket was deleted at the source, and otherwise err.
func ignoreGone(err error) error {
	if codeOf(err) == s3.ErrNoSuchBucket.Code {
		return nil
	}
	return err
}

// copyDetails copies the tags and locks of a version that the target has.
func (m *Migration) copyDetails(ctx context.Context, o *object) error {
	// Each detail is a subresource. The field "none" has the document that says that the detail is
	// not set.
	for _, d := range []struct{ name, none string }{
		{"tagging", "<Tagging><TagSet></TagSet></Tagging>"},
		{"retention", "<Retention></Retention>"},
		{"legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>"},
	} {
		read := func(s *Store) (string, error) {
			_, text, err := s.send(ctx, request{method: http.MethodGet, bucket: o.bucket, key: o.key,
				query: o.query(d.name, "")}, nil, nil)
			if s3client.HasStatus(err, http.StatusNotFound, http.StatusBadRequest, http.StatusNotImplemented) {
				// The version lacks this detail, or the bucket or the store does not support it.
				return d.none, nil
			}
			return string(text), err
		}
		want, err := read(m.From)
		if err != nil {
			return err
		}
		now, err := read(m.To)
		if err != nil {
			return err
		}
		if want == d.none && now == d.none {
			continue
		}
		h := http.Header{"X-Amz-Bypass-Governance-Retention": {"true"}}
		if _, _, err := m.To.send(ctx, request{method: http.MethodPut, bucket: o.bucket, key: o.key,
			query: o.query(d.name, ""), header: h}, []byte(want), nil); err != nil {
			return err
		}
	}
	return nil
}

// retry puts the failed changes into the queue again. The caller holds mu.
func (f *follower) retry() {
	f.retried = time.Now()
	for c := range f.failed {
		f.put(c) // The call always succeeds, because f.put first removes c from f.failed.
	}
}

// reportBacklog calls Following.Behind if the backlog has changed. It also queues the failed
// changes again when their retry is due.
func (f *follower) reportBacklog() {
	f.mu.Lock()
	if time.Since(f.retried) > tryAgain {
		f.retry()
	}
	b := Behind{Waiting: len(f.waiting) + len(f.failed), Failed: len(f.failed), Newest: f.newest}
	changed := b != f.backlog
	f.backlog = b
	f.mu.Unlock()
	if changed {
		// Migration.mu serialises the calls of the user's callbacks.
		f.Migration.mu.Lock()
		defer f.Migration.mu.Unlock()
		f.o.Behind(b)
	}
}

// keyLocks let one worker at a time change a key at the target.
type keyLocks struct {
	mu sync.Mutex
	// For each locked bucket and key, a channel that is closed when the key is unlocked.
	locked map[[2]string]chan struct{}
}

// lock waits until no other worker has locked the key, and then locks it. It fails only if ctx
// ends.
func (l *keyLocks) lock(ctx context.Context, bucket, key string) (unlock func(), err error) {
	id := [2]string{bucket, key}
	for {
		l.mu.Lock()
		other, locked := l.locked[id]
		if !locked {
			mine := make(chan struct{})
			if l.locked == nil {
				l.locked = map[[2]string]chan struct{}{}
			}
			l.locked[id] = mine
			l.mu.Unlock()
			return func() {
				l.mu.Lock()
				delete(l.locked, id)
				l.mu.Unlock()
				close(mine)
			}, nil
		}

		// Wait until the present holder unlocks the key, and then compete for it again.
		l.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
