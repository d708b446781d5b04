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

// Following says how Follow works, and who hears of it. Its functions are never called at the same
// time.
type Following struct {
	// Every is the time between the beginnings of two passes over a source that does not report
	// its changes, and between two calls of Behind for other sources, which are listed rarely: see
	// fullListings.
	Every time.Duration
	// Note hears how the source is followed, and why it must be listed again.
	Note func(text string)
	// Behind hears how far the target is behind the source, when that has changed.
	Behind func(Behind)
	// Synced hears of each pass over all keys.
	Synced func(Pass)
}

// Behind says what the source has reported, and the target does not have yet.
type Behind struct {
	Waiting int       `json:"waiting"` // changes
	Failed  int       `json:"failed"`  // changes of them that failed, and are tried again
	Newest  time.Time `json:"newest"`  // when the source reported its newest change
}

// Pass is a comparison of all keys, which has copied the differences.
type Pass struct {
	// Since is when the pass began: the target has everything that was written before, unless keys
	// have failed.
	Since time.Time     `json:"since"`
	Took  time.Duration `json:"took"` // in nanoseconds
	Last  bool          `json:"last"`
	Report
}

const (
	// maxWaiting bounds the memory for changes that wait. It is some 10 MB for usual keys.
	maxWaiting = 100_000
	tryAgain   = time.Minute
	// After a long time without a connection, the source is listed anyway.
	maxUnconnected = 5 * time.Minute
)

// fullListings returns the time between two listings of a source that reports its changes. They
// only find what it has forgotten to report, so they may take a twentieth of the time.
func (o *Following) fullListings(took time.Duration) time.Duration { return max(360*o.Every, 20*took) }

// Follow copies the buckets, and then what changes at the source, also what is deleted there. When
// ctx ends, it compares all keys a last time, copies the differences, and returns. So the target
// has everything that was written before ctx ended. When ctx ends during the first copy, Follow
// returns at once.
//
// Follow listens to the changes before it lists the first key. So no change is between both.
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
	state, err := m.copyFirst(ctx, buckets)
	if err == nil {
		err = state.remove()
	}
	if err != nil {
		return err
	}
	m.Bar.Finish()
	defer pause.Every(o.Every, f.tell)()
	for {
		p, err := f.pass(ctx, laterPass)
		switch {
		case ctx.Err() != nil:
			return f.finish(context.WithoutCancel(ctx), buckets)
		case err != nil: // perhaps one of the stores is away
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

// synced reports a pass, and all that was copied since the one before.
func (f *follower) synced(p *Pass) {
	f.counts.copied.Add(-p.Copied)
	f.counts.deleted.Add(-p.Deleted)
	f.counts.failed.Add(-p.Failed)
	f.Migration.mu.Lock()
	defer f.Migration.mu.Unlock()
	f.o.Synced(*p)
}

// wait returns when the next pass is due, or when ctx ends.
func (f *follower) wait(ctx context.Context, p *Pass) {
	for ctx.Err() == nil {
		f.mu.Lock()
		due := p.Since.Add(f.o.Every)
		switch {
		case !f.reports || f.connected && f.missed:
		case f.connected:
			due = p.Since.Add(p.Took + f.o.fullListings(p.Took))
		default:
			due = f.since.Add(maxUnconnected)
			if end := p.Since.Add(p.Took + maxUnconnected); end.After(due) {
				due = end
			}
		}
		f.mu.Unlock()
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

// finish makes the last pass. first are the buckets that have their configurations.
func (f *follower) finish(ctx context.Context, first []string) error {
	f.note("comparing all keys a last time")
	p, err := f.pass(ctx, lastPass)
	if err != nil {
		return err
	}
	// Changes of tags and locks are only in the queue.
	f.hangUp()
	f.mu.Lock()
	f.retry()
	for len(f.waiting) > 0 {
		f.idle.Wait()
	}
	if !f.full { // else some failed keys may be missing
		f.counts.failed.Store(int64(len(f.failed)))
	}
	f.mu.Unlock()
	buckets, err := f.names(ctx)
	if err != nil {
		return err
	}
	for _, b := range buckets {
		if slices.Contains(first, b) {
			continue
		}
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
	queue  chan change   // changes in waiting that no worker has taken; it has a place for each
	wake   chan struct{} // wait must look again
	cancel context.CancelFunc
	hangUp context.CancelFunc // ends the connection to the source
	all    sync.WaitGroup

	mu        sync.Mutex
	waiting   map[change]bool // including changes being copied; true: reported again
	idle      *sync.Cond      // waiting has become shorter
	failed    map[change]bool // tried again after some time
	retried   time.Time
	newest    time.Time
	told      Behind
	reports   bool      // the source can report changes
	connected bool      // it does now
	since     time.Time // when connected became what it is
	missed    bool      // there may be changes that it has not reported, or that are not in waiting
	full      bool      // there were too many changes
}

func newFollower(m *Migration, o *Following) *follower {
	f := &follower{Migration: m, o: o, queue: make(chan change, maxWaiting), wake: make(chan struct{}, 1),
		waiting: map[change]bool{}, failed: map[change]bool{}}
	f.idle = sync.NewCond(&f.mu)
	m.failedAt = f.failKey
	return f
}

// miss says that all keys must be compared again.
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
		f.missed = true
		f.full = true
	}
}

// start returns when the source reports its changes, or when it is clear that it does not yet.
func (f *follower) start(ctx context.Context) {
	f.copier = f.Migration.copier(&state{})
	var working, listening context.Context
	working, f.cancel = context.WithCancel(context.WithoutCancel(ctx)) // the last pass is after the end of ctx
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
	case <-late.C: // keys are listed until it answers, and once more
	case <-ctx.Done():
	}
}

func (f *follower) stop() {
	f.cancel()
	f.all.Wait()
}

func (f *follower) note(format string, args ...any) {
	f.Migration.mu.Lock()
	defer f.Migration.mu.Unlock()
	f.o.Note(escape.Sprintf(format, args...))
}

// listen keeps the connection to the source. It calls answered after the first answer.
func (f *follower) listen(ctx context.Context, answered func()) {
	defer answered()
	bucket := "" // MinIO has a request for one bucket, and one for all
	if len(f.Buckets) == 1 {
		bucket = f.Buckets[0]
	}
	retry := worker.Backoff{First: time.Second, Max: 30 * time.Second}
	for {
		began := time.Now()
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
		was := f.connect(false)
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
		if was {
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

// connect says whether the source reports its changes from now on. It returns what was before.
func (f *follower) connect(now bool) (before bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before = f.connected
	if now {
		f.reports, f.missed = true, true // it does not report what happened before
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
	if len(f.Buckets) > 0 && !slices.Contains(f.Buckets, c.bucket) || c.key == "" {
		return
	}
	if id := e.S3.Object.VersionID; id != "" && id != nullID {
		f.versioned.Store(c.bucket, true)
	}
	f.mu.Lock()
	f.newest = time.Now()
	full := f.full
	if !f.put(c) {
		f.full = true
		f.missed = true
		pause.Wake(f.wake)
	}
	full = f.full && !full
	f.mu.Unlock()
	if full {
		f.note("more than %d changes wait, so all keys are listed again. Until then, changes of tags and locks "+
			"are not noticed", maxWaiting)
	}
}

// put adds a change to waiting. It returns false if there are too many. The caller holds mu.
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
	f.queue <- c // it has a place for each
	return true
}

func (f *follower) work(ctx context.Context) {
	for {
		var c change
		select {
		case c = <-f.queue:
		case <-ctx.Done():
			return
		}
		f.mu.Lock()
		f.waiting[c] = false // from here on, another change needs another copy
		f.mu.Unlock()
		err := f.copyChange(ctx, c)
		if ctx.Err() != nil {
			return
		}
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

// errReported says that a key failed, and Found has heard why.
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
	var p pair
	p.from, err = f.lookupSource(ctx, c.bucket, c.key)
	if err != nil {
		return ignoreGone(err)
	}
	p.to, err = f.To.lookup(ctx, c.bucket, c.key, true)
	if err != nil || p == (pair{}) {
		return err
	}
	f.settleETags(ctx, c.bucket, p)
	if f.copyKey(ctx, f.copier, c.bucket, &job{pair: p}, true) {
		return errReported
	}
	if c.version == "" || p.from == nil || p.to == nil {
		return nil
	}
	// A version that was copied just now has its tags and locks.
	for i := range p.from.versions {
		v := &p.from.versions[i]
		if v.ID == c.version && slices.ContainsFunc(p.to.versions, v.same) {
			return f.copyDetails(ctx, &object{bucket: c.bucket, key: c.key, version: *v,
				single: len(p.from.versions) == 1})
		}
	}
	return nil
}

// ignoreGone returns nil for the error that the bucket was deleted at the source.
func ignoreGone(err error) error {
	if codeOf(err) == s3.ErrNoSuchBucket.Code {
		return nil
	}
	return err
}

// copyDetails copies the tags and locks of a version that the target has.
func (m *Migration) copyDetails(ctx context.Context, o *object) error {
	for _, d := range []struct{ name, none string }{
		{"tagging", "<Tagging><TagSet></TagSet></Tagging>"},
		{"retention", "<Retention></Retention>"},
		{"legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>"},
	} {
		read := func(s *Store) (string, error) {
			_, text, err := s.send(ctx, request{method: http.MethodGet, bucket: o.bucket, key: o.key,
				query: o.query(d.name, "")}, nil, nil)
			if s3client.HasStatus(err, http.StatusNotFound, http.StatusBadRequest, http.StatusNotImplemented) {
				return d.none, nil // it has none, or the bucket or the store cannot have one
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
		f.put(c) // there is a place, because it leaves failed
	}
}

// tell says how far the target is behind. It also looks after the failed changes.
func (f *follower) tell() {
	f.mu.Lock()
	if time.Since(f.retried) > tryAgain {
		f.retry()
	}
	b := Behind{Waiting: len(f.waiting) + len(f.failed), Failed: len(f.failed), Newest: f.newest}
	changed := b != f.told
	f.told = b
	f.mu.Unlock()
	if changed {
		f.Migration.mu.Lock()
		defer f.Migration.mu.Unlock()
		f.o.Behind(b)
	}
}

// keyLocks let one worker at a time change a key at the target.
type keyLocks struct {
	mu     sync.Mutex
	locked map[[2]string]chan struct{} // closed when the key is free
}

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
		l.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
