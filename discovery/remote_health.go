package discovery

import (
	"context"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// This file watches the connection to a service: it pings the server, closes an idle connection,
// and records whether the server answers.

// poll connects to the new owner if the service has one. Otherwise it pings the server if that was
// used recently, so that a killed or frozen server is noticed before the next call.
//
// The parameter "last" is the time of the previous poll. pings is how many servers the current poll
// may still ping. poll reports whether the service is still in use, and whether it may have a new
// owner that should be found soon.
func (r *remote[S]) poll(last int64, pings *int) (inUse, moving bool) {
	// Close the connection to an unused service, unless a call has just begun to use it.
	if r.unused(last) {
		return !r.disconnect(last), false
	}
	// s is the session with the service's owner, or nil if there is no connection.
	s := r.current.Load()
	failing := r.failingSince.Load() != 0
	// The service is idle if its last call is at least pingFor polls ago.
	idle := last-r.used.Load() >= pingFor
	switch {
	case s != nil && r.outdated.Load():
		// The owner was replaced, so search for the new one. The results of resolve are not needed,
		// because the search runs in the background and stores its session itself.
		_, _ = r.resolve()
		return true, true
	case *pings == 0:
		// This poll may send no more pings.
	case idle && !failing:
		// A server without recent calls is pinged only if it has stopped answering.
	case s != nil:
		*pings--
		r.ping(s)
	case failing:
		*pings--
		// There is no connection to ping. Search for the owner instead, so that the next call finds
		// a session.
		_, _ = r.resolve()
	}
	return true, failing
}

// unused reports whether the service has had no call for idleLimit, so that its connection can be
// closed. The parameter "last" is the time of the previous poll. A service with a running download
// counts as used, and so does a new one that has not served yet.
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

// ping starts to ping the server of the session s, unless a ping is running. The ping runs in the
// background, and its result opens or shuts the gate.
func (r *remote[S]) ping(s *session[S]) {
	p, ok := any(s.server).(Pinger)
	if !ok || !r.pinging.CompareAndSwap(false, true) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed { // Topology.Close may already wait for t.work, so start no goroutine
		return
	}
	r.t.work.Go(func() {
		defer r.pinging.Store(false)
		ctx, cancel := context.WithTimeout(r.t.ctx, pingTimeout)
		defer cancel()
		// If the ping is slow and no call gets an answer either, hold the requests without waiting
		// for the ping's timeout.
		late := time.AfterFunc(slowPing, func() {
			if r.quietFor() > slowPing-answerStep && r.current.Load() == s {
				r.overdue.Store(true)
				r.gate.shut()
			}
		})
		err := p.Ping(ctx)
		late.Stop()
		switch {
		case r.current.Load() != s:
			// The session was replaced, and the result says nothing about the new owner.
		case err == nil:
			// The server answers, so no ping is overdue any more.
			r.overdue.Store(false)
			r.replies.Add(1)
			// If calls have timed out, a successful ping leaves the server marked as silent,
			// because a server answers pings even while its storage hangs. But if the previous ping
			// had failed, the server was frozen, and has resumed.
			wasFrozen := r.pingFailed.Swap(false)
			if wasFrozen || !r.silent.Load() {
				r.succeeded()
			}
		case r.t.ctx.Err() == nil:
			// The ping has failed, and Topology.Close is not the cause.
			r.pingFailed.Store(true)
			r.failed()
			// If the ping was not even executed, the owner may be gone. Drop the connection, so
			// that the next call looks for the new owner.
			if NotExecuted(err) {
				r.drop(s)
			}
		}
	})
}

// probe implements destination. It looks for the owner if there is no connection or the owner has
// changed, and pings the server. It asks for a trial call at most once in each trialPause.
func (r *remote[S]) probe() (trial bool) {
	s := r.current.Load()
	if s == nil || r.outdated.Load() {
		// The search runs in the background. A later probe uses the session that the search stores.
		_, _ = r.resolve()
	}
	if s == nil {
		return false
	}
	r.ping(s)
	// Ask for no trial while a ping hangs. The trial call would hang too, and would miss the start
	// of a new owner.
	if r.overdue.Load() {
		return false
	}
	now := r.t.age()
	if now-r.lastTrial.Load() < int64(trialPause) {
		return false
	}
	r.lastTrial.Store(now)
	return true
}

// failed records that the service did not answer, and shuts the gate. It returns the time until
// which calls should retry.
func (r *remote[S]) failed() time.Time {
	now := r.t.age()
	r.failedLast.Store(now)
	r.failingSince.CompareAndSwap(0, now)
	// Do not warn about a service that may still be starting, together with this process.
	mayBeStarting := r.replies.Load() == 0 && now < int64(startGrace)
	if !mayBeStarting && r.warned.CompareAndSwap(false, true) {
		r.t.log.Warn("service does not answer", logkey.Service, r.id.String())
	}
	r.gate.shut()
	return r.t.began.Add(time.Duration(r.failingSince.Load()) + r.t.opts.RetryFor)
}

// succeeded records that the service has answered, and opens the gate. It loads most fields before
// it stores them, so that ordinary calls avoid those writes to shared memory.
func (r *remote[S]) succeeded() {
	// Clear the marks of a last call that has timed out ("silent") and of a slow ping ("overdue").
	r.silent.Store(false)
	if r.overdue.Load() {
		r.overdue.Store(false)
	}
	if r.warned.Load() && r.warned.CompareAndSwap(true, false) {
		r.t.log.Info("service answers again", logkey.Service, r.id.String())
	}
	if r.failingSince.Load() != 0 {
		r.failingSince.Store(0)
		// Uploads that wait for other object servers can go to this one. If the gate is shut,
		// gate.open wakes them below.
		if r.id.Type() == cluster.TypeObject && !r.gate.isShut.Load() {
			r.t.wakeUploads()
		}
	}
	r.gate.open()
}

// healthy reports whether new objects may be placed on the service. A service that has never served
// is not healthy. A service whose last call failed gets another chance after Options.SkipFor,
// unless a trial is running.
func (r *remote[S]) healthy() bool {
	if r.isNew.Load() {
		return false
	}
	if r.failingSince.Load() == 0 {
		return true
	}
	sinceFailure := time.Duration(r.t.age() - r.failedLast.Load())
	return sinceFailure > r.t.opts.SkipFor && r.trial.Load() == nil
}

// age returns the nanoseconds since New. It is at least 1, so that 0 can mean "never".
func (t *Topology) age() int64 { return int64(time.Since(t.began)) + 1 }
