package discovery

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const (
	resolveTimeout = 10 * time.Second // for reading the owner record and connecting
	pingTimeout    = 2 * time.Second
	// If a ping takes longer, and no call is answered meanwhile, requests are held.
	slowPing = 500 * time.Millisecond

	// Pauses between two attempts of one call.
	firstBackoff = 10 * time.Millisecond
	maxBackoff   = 250 * time.Millisecond

	// A call that timed out earlier than this says nothing about the server: its caller had set a
	// short deadline.
	minSilence = time.Second
	// How exactly the time of the last answer is known.
	answerStep = 100 * time.Millisecond
	// The pause between two trials of a silent server.
	trialPause = 500 * time.Millisecond
	// How long other calls wait for the result of a trial.
	trialWait = 100 * time.Millisecond

	// How long the mount must show an older owner before we believe it. Usually an older owner
	// means that the mount is late. But if the files of a service were lost, its generations begin
	// anew.
	backwardsFor = 30 * time.Second

	// When a cluster starts, its processes come up in any order. For so long after its own start, a
	// process does not warn about a service that it has never reached.
	startGrace = 30 * time.Second

	// How long after its last call a service is pinged, and how long the connection stays open; in
	// units of Options.PollEvery.
	pingFor   = 60
	idleLimit = 300
)

// NotExecuted reports whether the call that returned err was certainly not executed. An error in
// the chain of err says so by a method NotExecuted that returns true. The connections that
// Options.DialName and DialObject return mark an error in this way when they could not connect, or
// when the server refused the request before it looked at it.
func NotExecuted(err error) bool {
	e, ok := errors.AsType[interface {
		error
		NotExecuted() bool
	}](err)
	return ok && e.NotExecuted()
}

// notSent marks the error of a call that did not reach the service.
type notSent struct{ error }

func (e notSent) Unwrap() error { return e.error }

// NotExecuted is for the function of the same name.
func (notSent) NotExecuted() bool { return true }

// remote is a service in another process. The first call finds the owner of the service and
// connects to it. Later calls use the same connection until the service has a new owner, does not
// answer, or was not used for a while. S is the type of the connection.
type remote[S any] struct {
	t    *Topology
	id   cluster.ServiceID
	dial func(context.Context, Owner, cluster.ServiceID) (S, error)

	// When the service stopped answering, and when a call failed last. See Topology.age; 0 means
	// that the last call was answered.
	failingSince atomic.Int64
	failedLast   atomic.Int64
	warned       atomic.Bool // the log says that the service does not answer

	// A server is silent when its last call timed out. Then one call at a time tries it again, and
	// the others don't wait for a timeout too: see admit.
	silent atomic.Bool
	trial  atomic.Pointer[chan struct{}] // closed when that call has ended; nil: none runs

	used atomic.Int64 // time of the last call, rounded down to a poll (Topology.polls)
	// answered is the time of the last answer: see Topology.age. It is up to answerStep too early.
	// Polls cannot measure it, because they stand still with the mount.
	answered atomic.Int64
	// downloads counts the reads of objects that run. They can last longer than idleLimit.
	downloads atomic.Int32

	// The service was added to the volume a short time ago, and has never served. It gets no new
	// objects until it serves.
	isNew atomic.Bool

	current  atomic.Pointer[session[S]] // nil: not connected. Written under mu
	outdated atomic.Bool                // current leads to an owner that was replaced
	pinging  atomic.Bool
	deaf     atomic.Bool  // the last ping has failed
	overdue  atomic.Bool  // a ping has taken longer than slowPing, and none has succeeded since
	replies  atomic.Int64 // counts the answered pings and the new sessions

	gate      gate         // for the calls of held requests
	lastTrial atomic.Int64 // when one of them was asked to try

	mu        sync.Mutex
	highest   cluster.Generation // the newest generation that we were connected to
	backwards int64              // since when the mount shows an older owner; 0: it does not
	pending   *attempt[S]        // nil: nobody is looking for the owner
	closed    bool
}

// init must be called first. mu of t is held.
func (r *remote[S]) init(t *Topology, id cluster.ServiceID,
	dial func(context.Context, Owner, cluster.ServiceID) (S, error)) {
	r.t = t
	r.id = id
	r.dial = dial
	r.closed = t.closed
	r.gate.t, r.gate.service, r.gate.to = t, id, r
}

// session is a connection to one generation of the service.
type session[S any] struct {
	server     S
	generation cluster.Generation
	host       cluster.HostID
}

// attempt is a search for the owner. session and err are set before done is closed.
type attempt[S any] struct {
	done    chan struct{}
	session *session[S]
	err     error
}

// call runs f with a connection to the owner of the service. After a failure it runs f again, until
// ctx ends or the service has not answered for Options.RetryFor, or for as long as the request of
// ctx is held. If the call is not idempotent, it runs f again only when the first call was
// certainly not executed.
func call[S, T any](ctx context.Context, r *remote[S], idempotent bool, f func(S) (T, error)) (T, error) {
	if request := heldRequest(ctx); request != nil {
		return callHeld(ctx, r, request, idempotent, f)
	}
	return callBriefly(ctx, r, idempotent, f)
}

func callHeld[S, T any](ctx context.Context, r *remote[S], request hold.Request, idempotent bool,
	f func(S) (T, error)) (v T, err error) {
	h := r.gate.begin(ctx, request)
	defer h.end()
	if why := h.repeat(func() bool {
		var until time.Time
		v, until, err = try(ctx, r, idempotent, f)
		return !until.IsZero() && !fault.IsNewer(err)
	}); why != nil {
		return v, gaveUp(why, err)
	}
	return v, err
}

func callBriefly[S, T any](ctx context.Context, r *remote[S], idempotent bool, f func(S) (T, error)) (T, error) {
	var zero T
	retry := worker.Backoff{First: firstBackoff, Max: maxBackoff}
	for delay := time.Duration(0); ; delay = retry.Next() {
		end, err := r.admit(ctx)
		if err != nil {
			return zero, notSent{err}
		}
		v, until, err := try(ctx, r, idempotent, f)
		end()
		if err == nil || until.IsZero() || ctx.Value(onceKey{}) != nil || !sleep(ctx, delay, until) {
			return v, err
		}
	}
}

type onceKey struct{}

// WithoutRetries returns a context whose calls to services return their first failure. It is for a
// caller that makes very many calls, and decides itself which ones are worth a wait.
func WithoutRetries(ctx context.Context) context.Context {
	return context.WithValue(ctx, onceKey{}, true)
}

// try runs f once. After an error, until says how long it makes sense to try again; zero means that
// it does not.
func try[S, T any](ctx context.Context, r *remote[S], idempotent bool, f func(S) (T, error)) (
	v T, until time.Time, err error) {
	begin := time.Now()
	if now := r.t.polls.Load(); r.used.Load() != now { // most calls need not write
		r.used.Store(now) // before connect: see disconnect
	}
	s, err := r.connect(ctx)
	again := true
	if err != nil {
		err = notSent{err}
	} else {
		v, err = f(s.server)
		if err == nil {
			if now := r.t.age(); now-r.answered.Load() > int64(answerStep) { // most calls need not write
				r.answered.Store(now)
			}
			r.succeeded()
			return v, until, nil
		}
		if own, ok := errors.AsType[callerFailed](err); ok {
			return v, until, own.error
		}
		refused := NotExecuted(err)
		again = idempotent || refused
		if isAnswer(err, again) {
			r.succeeded()
			return v, until, err
		}
		if ctx.Err() == nil && (refused || fault.KindOf(err) == fault.Stale) {
			r.drop(s)
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) { // the caller gave up, which says nothing about the server
		return v, until, err
	}
	if now := r.current.Load(); s != nil && now != nil && now != s {
		// The service has a new owner by now. The failure of the old one must not count against it.
		if again {
			until = time.Now().Add(r.t.opts.RetryFor)
		}
		return v, until, err
	}
	// While others get answers, the server is only busy, perhaps with many calls of the same user.
	if timedOut(err, time.Since(begin)) && r.quietFor() > minSilence {
		r.silent.Store(true)
	}
	if end := r.failed(); again {
		until = end
	}
	return v, until, err
}

// callerFailed marks an error of the caller's own, which says nothing about the server.
type callerFailed struct{ error }

// quietFor returns for how long no call was answered, at least.
func (r *remote[S]) quietFor() time.Duration {
	if last := r.answered.Load(); last != 0 {
		return time.Duration(r.t.age()-last) - answerStep
	}
	return math.MaxInt64
}

// isAnswer reports whether err is the result of an executed call, and not a failure to reach the
// service. fault.Stale can be either: the server is no longer the owner, or a record has changed.
// It is taken as an answer when the call cannot be sent again.
func isAnswer(err error, again bool) bool {
	switch fault.KindOf(err) {
	case fault.Unavailable:
		return false
	case fault.Stale:
		return !again
	}
	return true
}

// timedOut reports whether err is the timeout of a call that waited for long enough.
func timedOut(err error, waited time.Duration) bool {
	return waited >= minSilence && (errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded))
}

// sleep waits for d. It returns false, without waiting to the end, if ctx or until ends before. For
// d = 0 only the end of ctx counts.
func sleep(ctx context.Context, d time.Duration, until time.Time) bool {
	if ctx.Err() != nil {
		return false
	}
	if d == 0 {
		return true
	}
	end := time.Now().Add(d)
	if deadline, ok := ctx.Deadline(); end.After(until) || ok && end.After(deadline) {
		return false
	}
	return pause.For(ctx, d) == nil
}

// admit returns an error if the server is silent. One call at a time may try it again. The others
// wait a moment for the result, because the server may have recovered long ago. The caller must
// call end after its call.
func (r *remote[S]) admit(ctx context.Context) (end func(), err error) {
	if !r.silent.Load() {
		return func() {}, nil
	}
	if r.t.age()-r.failedLast.Load() >= int64(trialPause) {
		done := make(chan struct{})
		if r.trial.CompareAndSwap(nil, &done) {
			return func() {
				r.trial.Store(nil)
				close(done)
			}, nil
		}
		if trial := r.trial.Load(); trial != nil {
			limit := time.NewTimer(trialWait)
			defer limit.Stop()
			select {
			case <-*trial:
			case <-limit.C:
			case <-ctx.Done():
			}
		}
		if !r.silent.Load() {
			return func() {}, nil
		}
	}
	return nil, fault.New(fault.Unavailable, "service %s does not answer", r.id)
}

// connect returns the current session, or waits until there is one. It waits for at most
// Options.RetryFor, because the mount and the network may hang.
func (r *remote[S]) connect(ctx context.Context) (*session[S], error) {
	if s := r.current.Load(); s != nil {
		return s, nil
	}
	a, err := r.resolve()
	if err != nil {
		return nil, err
	}
	limit := time.NewTimer(r.t.opts.RetryFor)
	defer limit.Stop()
	select {
	case <-a.done:
		return a.session, a.err
	case <-limit.C:
		return nil, fault.Wrap(fault.Unavailable, os.ErrDeadlineExceeded, "find and reach service %s", r.id)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// resolve starts to look for the owner, or joins a search that is running.
func (r *remote[S]) resolve() (*attempt[S], error) {
	r.t.follow(r.id, r)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending != nil {
		return r.pending, nil
	}
	if r.closed || r.dial == nil {
		return nil, fault.New(fault.Unavailable, "service %s cannot be reached from here", r.id)
	}
	a := &attempt[S]{done: make(chan struct{})}
	r.pending = a
	// This runs without mu and in its own goroutine, because the mount and the network may hang and
	// the deadlines of the callers must hold.
	r.t.work.Go(func() {
		ctx, cancel := context.WithTimeout(r.t.ctx, resolveTimeout)
		defer cancel()
		outdated := r.outdated.Swap(false) // a change from now on needs another search
		a.session, a.err = r.find(ctx)
		r.mu.Lock()
		r.pending = nil
		old := r.current.Load()
		if a.err == nil {
			r.highest = a.session.generation
			r.current.Store(a.session)
			r.silent.Store(false)
			r.overdue.Store(false)
			r.replies.Add(1)
		} else if outdated {
			r.outdated.Store(true)
		}
		r.mu.Unlock()
		close(a.done)
		if a.err == nil {
			r.t.log.Debug("service found", logkey.Service, r.id.String(), logkey.Generation,
				uint64(a.session.generation))
			closeSession(old)
			r.gate.open()
		}
	})
	return a, nil
}

// find looks up the owner of the service and connects to it. Every error has the kind
// fault.Unavailable, so that a damaged owner record, for example, is not reported as a damaged
// object.
func (r *remote[S]) find(ctx context.Context) (*session[S], error) {
	o, err := ReadOwner(r.t.opts.FS, ServiceDir(r.id))
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "find service %s", r.id)
	}
	if highest, ok := r.plausible(o.Generation); !ok {
		return nil, fault.New(fault.Unavailable,
			"find service %s: the mount shows generation %s, but %s was seen before", r.id, o.Generation, highest)
	}
	s, err := r.dial(ctx, o, r.id)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "reach service %s", r.id)
	}
	return &session[S]{server: s, generation: o.Generation, host: o.Host}, nil
}

// plausible reports whether generation g may own the service now. It also returns the highest
// generation that was seen.
func (r *remote[S]) plausible(g cluster.Generation) (highest cluster.Generation, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g >= r.highest {
		r.backwards = 0
		return r.highest, true
	}
	if r.backwards == 0 {
		r.backwards = r.t.age()
	}
	return r.highest, r.t.age()-r.backwards >= int64(backwardsFor)
}

// drop forgets a session that does not answer, so that the next call looks for the owner again.
func (r *remote[S]) drop(s *session[S]) {
	r.mu.Lock()
	dropped := r.current.CompareAndSwap(s, nil)
	r.mu.Unlock()
	if dropped {
		closeSession(s)
	}
}

func closeSession[S any](s *session[S]) {
	if s == nil {
		return
	}
	if c, ok := any(s.server).(io.Closer); ok {
		_ = c.Close() // an error cannot lose anything
	}
}

// stop prevents further searches.
func (r *remote[S]) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// close closes the connection. No search may be running.
func (r *remote[S]) close() { closeSession(r.current.Swap(nil)) }

// changed notes that generation g of the service answers now. The old session stays in use until we
// are connected to the new owner. The replies of the old owner are valid until its lease ends.
func (r *remote[S]) changed(g cluster.Generation) {
	r.isNew.Store(false)
	if s := r.current.Load(); s == nil || g > s.generation {
		r.outdated.Store(true)
	}
}

// poll looks for a new owner when there is one, and pings a server that was used a short time ago.
// So a server that is killed or freezes is known before the next call. last is the time of the poll
// before this one. pings is how many servers this poll may still ping. poll reports whether the
// service is still in use, and whether it may have a new owner that should be found soon.
func (r *remote[S]) poll(last int64, pings *int) (inUse, moving bool) {
	if r.unused(last) {
		return !r.disconnect(last), false
	}
	s := r.current.Load()
	failing := r.failingSince.Load() != 0
	switch {
	case s != nil && r.outdated.Load():
		_, _ = r.resolve()
		return true, true
	case *pings == 0 || !failing && last-r.used.Load() >= pingFor:
	case s != nil:
		*pings--
		r.ping(s)
	case failing:
		*pings--
		_, _ = r.resolve() // so that the next call finds a session
	}
	return true, failing
}

// unused reports whether there was no call for a while.
func (r *remote[S]) unused(last int64) bool {
	return !r.isNew.Load() && r.downloads.Load() == 0 && last-r.used.Load() >= idleLimit
}

// disconnect closes the connection to an unused service. It returns false when somebody uses the
// service now.
func (r *remote[S]) disconnect(last int64) bool {
	r.mu.Lock()
	s := r.current.Swap(nil)
	// A call first notes that it uses the service, and then loads the session. So if the service is
	// still unused here, no new call has the session.
	gone := r.pending == nil && r.unused(last)
	if !gone {
		r.current.Store(s)
	}
	r.mu.Unlock()
	if gone {
		closeSession(s)
	}
	return gone
}

// ping starts to ping the server, unless a ping is running.
func (r *remote[S]) ping(s *session[S]) {
	p, ok := any(s.server).(Pinger)
	if !ok || !r.pinging.CompareAndSwap(false, true) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed { // Topology.Close may be waiting for work
		return
	}
	r.t.work.Go(func() {
		defer r.pinging.Store(false)
		ctx, cancel := context.WithTimeout(r.t.ctx, pingTimeout)
		defer cancel()
		late := time.AfterFunc(slowPing, func() {
			if r.quietFor() > slowPing-answerStep && r.current.Load() == s {
				r.overdue.Store(true)
				r.gate.shut()
			}
		})
		err := p.Ping(ctx)
		late.Stop()
		switch {
		case r.current.Load() != s: // it says nothing about the successor
		case err == nil:
			r.overdue.Store(false)
			r.replies.Add(1)
			// A server answers pings also while its storage hangs, but not while it is frozen.
			if thawed := r.deaf.Swap(false); thawed || !r.silent.Load() {
				r.succeeded()
			}
		case r.t.ctx.Err() == nil:
			r.deaf.Store(true)
			r.failed()
			if NotExecuted(err) {
				r.drop(s)
			}
		}
	})
}

// probe implements destination.
func (r *remote[S]) probe() (trial bool) {
	s := r.current.Load()
	if s == nil || r.outdated.Load() {
		_, _ = r.resolve()
	}
	if s == nil {
		return false
	}
	r.ping(s)
	if r.overdue.Load() { // a call would hang too, and miss the start of a successor
		return false
	}
	now := r.t.age()
	if now-r.lastTrial.Load() < int64(trialPause) {
		return false
	}
	r.lastTrial.Store(now)
	return true
}

// failed records that the service did not answer. It returns until when calls should try again.
func (r *remote[S]) failed() time.Time {
	now := r.t.age()
	r.failedLast.Store(now)
	r.failingSince.CompareAndSwap(0, now)
	mayBeStarting := r.replies.Load() == 0 && now < int64(startGrace)
	if !mayBeStarting && r.warned.CompareAndSwap(false, true) {
		r.t.log.Warn("service does not answer", logkey.Service, r.id.String())
	}
	r.gate.shut()
	return r.t.began.Add(time.Duration(r.failingSince.Load()) + r.t.opts.RetryFor)
}

func (r *remote[S]) succeeded() {
	r.silent.Store(false)
	if r.overdue.Load() {
		r.overdue.Store(false)
	}
	if r.warned.Load() && r.warned.CompareAndSwap(true, false) { // most calls need not write
		r.t.log.Info("service answers again", logkey.Service, r.id.String())
	}
	if r.failingSince.Load() != 0 {
		r.failingSince.Store(0)
		if r.id.Type() == cluster.TypeObject && !r.gate.isShut.Load() { // otherwise open does that
			r.t.wakeUploads()
		}
	}
	r.gate.open()
}

// healthy reports whether new objects may be placed on the service: it has served, and it answered
// the last call, or its last failure is longer ago than Options.SkipFor.
func (r *remote[S]) healthy() bool {
	return !r.isNew.Load() && (r.failingSince.Load() == 0 ||
		r.t.age()-r.failedLast.Load() > int64(r.t.opts.SkipFor) && r.trial.Load() == nil)
}

// age returns the nanoseconds since New. It is at least 1, so that 0 can mean "never".
func (t *Topology) age() int64 { return int64(time.Since(t.began)) + 1 }
