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
	resolveTimeout = 10 * time.Second // limits the time to read the owner file and connect
	pingTimeout    = 2 * time.Second
	// If a ping takes longer than slowPing, and the server answers no call meanwhile, requests to
	// the server are held.
	slowPing = 500 * time.Millisecond

	// The pause between two attempts of one call grows from firstBackoff to maxBackoff.
	firstBackoff = 10 * time.Millisecond
	maxBackoff   = 250 * time.Millisecond

	// A call that times out in less than minSilence says nothing about the server, because its
	// caller must have set a short deadline.
	minSilence = time.Second
	// answerStep is the precision of remote.answered, the time of the last answer.
	answerStep = 100 * time.Millisecond
	// A trial is a call that tests whether a silent server is back. trialPause is the pause between
	// two trials.
	trialPause = 500 * time.Millisecond
	// trialWait is how long other calls wait for the result of a trial.
	trialWait = 100 * time.Millisecond

	// If the mount shows an older owner than we have seen, that owner is accepted only after
	// backwardsFor. Usually the mount just lags behind. But if the files of a service were lost,
	// its generations really start again.
	backwardsFor = 30 * time.Second

	// When a cluster starts, its processes come up in any order. So for startGrace after its own
	// start, a process does not warn about a service that it has never reached.
	startGrace = 30 * time.Second

	// After its last call, a service is pinged for pingFor, and its connection stays open for
	// idleLimit. Both are in units of Options.PollEvery.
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

// NotExecuted makes the function [NotExecuted] return true for this error.
func (notSent) NotExecuted() bool { return true }

// remote is a service in another process. The first call finds the owner of the service and
// connects to it. Later calls use the same connection until the service has a new owner, does not
// answer, or was not used for a while. S is the type of the connection.
type remote[S any] struct {
	t    *Topology
	id   cluster.ServiceID
	dial func(context.Context, Owner, cluster.ServiceID) (S, error)

	// failingSince is when the service stopped answering, or 0 if it has answered the last call.
	// failedLast is when the latest call failed. Both are values of Topology.age.
	failingSince atomic.Int64
	failedLast   atomic.Int64
	warned       atomic.Bool // the warning that the service does not answer was logged

	// A server is silent if its last call timed out. Then only one call at a time, the trial, is
	// sent to it. The other calls fail quickly instead of waiting for a timeout too: see admit.
	silent atomic.Bool
	// A trial is the one call that is sent to a silent server. The channel is closed when that call
	// has ended. The pointer is nil if no trial runs.
	trial atomic.Pointer[chan struct{}]

	// The field "used" is the time of the last call to the server. It is a value of Topology.polls,
	// and so only as exact as the time between two polls.
	used atomic.Int64
	// answered is the time of the last answer, as a value of Topology.age. It can be up to
	// answerStep too early. Unlike the field used, it is not taken from Topology.polls, because
	// polling stops while the mount hangs.
	answered atomic.Int64
	// downloads counts the running reads of objects. They keep the connection open, because a
	// download can last longer than idleLimit.
	downloads atomic.Int32

	// isNew says that the service was added to the volume recently, and has never served. It gets
	// no new objects until it serves.
	isNew atomic.Bool

	current    atomic.Pointer[session[S]] // nil if not connected; written under mu
	outdated   atomic.Bool                // the session in r.current leads to an owner that was replaced
	pinging    atomic.Bool
	pingFailed atomic.Bool  // the last ping has failed
	overdue    atomic.Bool  // a ping has taken longer than slowPing, and none has succeeded since
	replies    atomic.Int64 // counts the answered pings and the new connections

	gate      gate         // the calls of held requests wait here
	lastTrial atomic.Int64 // when a call at the gate was last woken as a trial, as a value of Topology.age

	mu      sync.Mutex
	highest cluster.Generation // the newest generation that we were connected to
	// backwards is the Topology.age at which the mount began to show an owner whose generation is
	// below the field highest. It is 0 if the mount shows no such owner.
	backwards int64
	pending   *attempt[S] // the running search for the owner, or nil
	closed    bool
}

// init prepares r for the service id, to which dial connects. It must be called before any other
// method. The caller holds t.mu.
func (r *remote[S]) init(t *Topology, id cluster.ServiceID,
	dial func(context.Context, Owner, cluster.ServiceID) (S, error)) {
	r.t = t
	r.id = id
	r.dial = dial
	r.closed = t.closed
	r.gate.t = t
	r.gate.service = id
	r.gate.to = r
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

// call runs f with a connection to the owner of the service, and retries after a failure. If ctx
// belongs to a request that can be held, call retries for as long as that request may wait.
// Otherwise it retries until ctx ends, or until the service has not answered for Options.RetryFor.
//
// A call that is not idempotent is retried only if the failed try was certainly not executed.
func call[S, T any](ctx context.Context, r *remote[S], idempotent bool, f func(S) (T, error)) (T, error) {
	if request := heldRequest(ctx); request != nil {
		return callHeld(ctx, r, request, idempotent, f)
	}
	return callBriefly(ctx, r, idempotent, f)
}

// callHeld implements call for a request that can be held. Between tries it waits at the gate.
func callHeld[S, T any](ctx context.Context, r *remote[S], request hold.Request, idempotent bool,
	f func(S) (T, error)) (v T, err error) {
	h := r.gate.begin(ctx, request)
	defer h.end()
	// Repeat the call unless the function try forbids that with a zero retryUntil. Do not repeat it
	// either after an error which says that the service is of a newer release, because that error
	// would recur.
	why := h.repeat(func() (again bool) {
		var retryUntil time.Time
		v, retryUntil, err = try(ctx, r, idempotent, f)
		return !retryUntil.IsZero() && !fault.IsNewer(err)
	})
	if why != nil {
		return v, gaveUp(why, err)
	}
	return v, err
}

// callBriefly implements call for a caller that cannot be held. It retries for at most
// Options.RetryFor.
func callBriefly[S, T any](ctx context.Context, r *remote[S], idempotent bool, f func(S) (T, error)) (T, error) {
	var zero T
	retry := worker.Backoff{First: firstBackoff, Max: maxBackoff}
	// The first retry follows at once, and the later ones back off.
	for delay := time.Duration(0); ; delay = retry.Next() {
		end, err := r.admit(ctx)
		if err != nil {
			return zero, notSent{err}
		}
		v, retryUntil, err := try(ctx, r, idempotent, f)
		end()
		if err == nil {
			return v, nil
		}
		// A context from WithoutRetries has a value for onceKey, and forbids retries.
		mayRetry := !retryUntil.IsZero() && ctx.Value(onceKey{}) == nil
		if !mayRetry || !sleep(ctx, delay, retryUntil) {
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

// try runs f once, and records what the result says about the health of the service. After an
// error, retryUntil is the time until which retries make sense. It is zero if the call must not be
// retried.
func try[S, T any](ctx context.Context, r *remote[S], idempotent bool, f func(S) (T, error)) (
	v T, retryUntil time.Time, err error) {
	begin := time.Now()
	// Record the use before connect, so that disconnect cannot close the session of this call. Most
	// calls find the value up to date, and avoid a write to shared memory.
	if now := r.t.polls.Load(); r.used.Load() != now {
		r.used.Store(now)
	}

	s, err := r.connect(ctx)
	mayRetry := true
	if err != nil {
		err = notSent{err}
	} else {
		v, err = f(s.server)
		if err == nil {
			// Update the time only once in each answerStep, so that most calls avoid a write.
			if now := r.t.age(); now-r.answered.Load() > int64(answerStep) {
				r.answered.Store(now)
			}
			r.succeeded()
			return v, retryUntil, nil
		}
		// An error on the caller's side, such as a failed read of the body, says nothing about the
		// server.
		if own, ok := errors.AsType[callerFailed](err); ok {
			return v, retryUntil, own.error
		}

		// An error can be the regular answer of the server, such as "not found".
		refused := NotExecuted(err)
		mayRetry = idempotent || refused
		if isAnswer(err, mayRetry) {
			r.succeeded()
			return v, retryUntil, err
		}
		// Drop the connection if the owner may be gone, so that the next try looks for the new one.
		ownerMayBeGone := refused || fault.KindOf(err) == fault.Stale
		if ownerMayBeGone && ctx.Err() == nil {
			r.drop(s)
		}
	}

	// The call got no answer. Decide whether that counts against the service.
	if errors.Is(ctx.Err(), context.Canceled) { // the caller gave up, which says nothing about the server
		return v, retryUntil, err
	}
	if current := r.current.Load(); s != nil && current != nil && current != s {
		// The service has a new owner by now. A failure of the old owner must not count against the
		// new one.
		if mayRetry {
			retryUntil = time.Now().Add(r.t.opts.RetryFor)
		}
		return v, retryUntil, err
	}
	// A timeout marks the server as silent only if no other call got an answer either. Otherwise
	// the server is only busy, perhaps with many calls of the same user.
	if timedOut(err, time.Since(begin)) && r.quietFor() > minSilence {
		r.silent.Store(true)
	}
	// Record the failure. That shuts the gate, and returns the time until which calls should retry.
	retryLimit := r.failed()
	if mayRetry {
		retryUntil = retryLimit
	}
	return v, retryUntil, err
}

// callerFailed marks an error that arose on the caller's side, such as a failed read of the body.
// It says nothing about the server.
type callerFailed struct{ error }

// quietFor returns a lower bound for the time since the service last answered a call.
func (r *remote[S]) quietFor() time.Duration {
	// The time of the last answer is 0 if the service has never answered, and can be up to
	// answerStep too early.
	if last := r.answered.Load(); last != 0 {
		return time.Duration(r.t.age()-last) - answerStep
	}
	return math.MaxInt64
}

// isAnswer reports whether err is the result of an executed call, and not a failure to reach the
// service. fault.Stale can be either: the server has lost its service, or a record has changed. It
// counts as an answer if the call cannot be retried.
func isAnswer(err error, mayRetry bool) bool {
	switch fault.KindOf(err) {
	case fault.Unavailable:
		return false
	case fault.Stale:
		return !mayRetry
	}
	return true
}

// timedOut reports whether err is the timeout of a call that has waited for at least minSilence.
func timedOut(err error, waited time.Duration) bool {
	if waited < minSilence {
		return false
	}
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
}

// sleep waits for d, and returns true. It returns false early if ctx ends, or if the wait would
// last beyond until or the deadline of ctx. For d = 0 it only checks whether ctx has ended.
func sleep(ctx context.Context, d time.Duration, until time.Time) bool {
	if ctx.Err() != nil {
		return false
	}
	if d == 0 {
		return true
	}
	end := time.Now().Add(d)
	if end.After(until) {
		return false
	}
	if deadline, ok := ctx.Deadline(); ok && end.After(deadline) {
		return false
	}
	return pause.For(ctx, d) == nil
}

// admit decides whether a call may be sent. While the server is silent, it admits only one call at
// a time as a trial, and returns an error for the others. These wait a moment for the result of the
// trial first, because the server may have recovered long ago.
//
// An admitted caller must call end after its call.
func (r *remote[S]) admit(ctx context.Context) (end func(), err error) {
	if !r.silent.Load() {
		return func() {}, nil
	}
	// One call at a time, the trial, may test the silent server, but only trialPause after the last
	// failure. The call that manages to set r.trial becomes the trial.
	if r.t.age()-r.failedLast.Load() >= int64(trialPause) {
		done := make(chan struct{})
		if r.trial.CompareAndSwap(nil, &done) {
			return func() {
				r.trial.Store(nil)
				close(done)
			}, nil
		}
		// Another call is the trial. Wait a moment for its result.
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

// resolve starts to look for the owner and to connect to it, or returns the search that is running
// already.
func (r *remote[S]) resolve() (*attempt[S], error) {
	// Make the polls check this service from now on.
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
	// The search runs in its own goroutine and without mu. The mount and the network may hang, and
	// the callers must still meet their deadlines.
	r.t.work.Go(func() {
		ctx, cancel := context.WithTimeout(r.t.ctx, resolveTimeout)
		defer cancel()
		// r.outdated says that the current session leads to an owner that was replaced. Clear the
		// flag before the search, so that a change of owner during the search causes another
		// search.
		outdated := r.outdated.Swap(false)
		a.session, a.err = r.find(ctx)

		// Make the new session the current one. After a failure, the old one stays.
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

// plausible reports whether generation g, which the mount shows as the owner, may really own the
// service. That is so if no higher generation was seen, or if the mount has shown a lower one for
// backwardsFor. plausible also returns the highest generation that was seen.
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
		_ = c.Close() // no data depends on the result
	}
}

// stop prevents further searches for the owner, and further pings.
func (r *remote[S]) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// close closes the connection. No search may be running.
func (r *remote[S]) close() { closeSession(r.current.Swap(nil)) }

// changed notes that generation g of the service answers now. The old session stays in use until we
// are connected to the new owner. That is safe, because the replies of the old owner are valid
// until its lease ends.
func (r *remote[S]) changed(g cluster.Generation) {
	// The service has served, so it may get new objects.
	r.isNew.Store(false)
	if s := r.current.Load(); s == nil || g > s.generation {
		r.outdated.Store(true)
	}
}
