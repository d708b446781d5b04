package notify

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/account"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Limits of one target.
const (
	connectTimeout = 5 * time.Second
	// The timeout sendTimeout is for one message, from connecting to the acknowledgement.
	sendTimeout  = 10 * time.Second
	closeTimeout = time.Second
	idleTime     = time.Minute // a connection that is idle for this long is closed
	firstPause   = time.Second // the pause after a target's first failure
	lastPause    = time.Minute // the longest pause
	maxSending   = 64          // how many messages may be in flight to a target
)

var targetBackoff = worker.Backoff{First: firstPause, Max: lastPause}

// outlet sends messages to one target.
type outlet struct {
	target  account.Target
	log     *slog.Logger
	now     func() time.Time
	open    func(ctx context.Context, t *account.Target) (connection, error)
	sending chan struct{} // a semaphore with capacity maxSending
	metrics outletMetrics

	closing sync.WaitGroup

	mu      sync.Mutex
	current *opened // the target's connection; nil if there is none
	closed  bool

	// After a failure, one message at a time tries the target.
	pauses int       // how many pauses there were in a row; 0 while the target works
	until  time.Time // when the pause ends
	trying bool      // a message is trying the target after a pause
	cause  error     // the error that has caused the pause

	// The field "warned" is the time of the last warning that an event was too large.
	warned time.Time

	failures streak // the recent failures in which the target has not answered
	oversize streak // the recent failures in which a message was too large for the target
}

// streak is a series of failures.
type streak struct{ first, last time.Time }

// A series of failures counts as a problem once it has lasted for longStreak, which is longer than
// the restart of a broker. Waiting events are retried about once a minute, so the series is over if
// it has had no failure for staleAfter.
const (
	longStreak = time.Minute
	staleAfter = 5 * time.Minute
)

// add records a failure. If the last one is older than staleAfter, a new series begins.
func (s *streak) add(now time.Time) {
	if now.Sub(s.last) > staleAfter {
		s.first = now
	}
	s.last = now
}

// isProblem reports whether the series of failures has lasted for longStreak, and is not over yet.
func (s *streak) isProblem(now time.Time) bool {
	return s.last.Sub(s.first) >= longStreak && now.Sub(s.last) <= staleAfter
}

// fails reports whether events have been waiting for the target for longStreak or more.
func (o *outlet) fails() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.failures.isProblem(o.now()) || o.oversize.isProblem(o.now())
}

// trouble returns why events wait for the target: it has failed lately, or events have been too
// large for it for some time. Otherwise it returns nil.
func (o *outlet) trouble() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch now := o.now(); {
	case o.pauses > 0 && now.Sub(o.failures.last) <= staleAfter:
		return fmt.Errorf("event target %s: %w", o.target.Name, o.cause)
	case o.oversize.isProblem(now):
		return fmt.Errorf("event target %s: an event is too large for it", o.target.Name)
	}
	return nil
}

type outletMetrics struct {
	sent, failed, refused prometheus.Counter
	pending               prometheus.Gauge
}

// opened is a connection that several messages use.
type opened struct {
	ready chan struct{} // closed when conn and err are set
	conn  connection
	err   error
	users int
	idle  *time.Timer
}

// send sends a message and waits for the acknowledgement. It returns fault.Invalid when the target
// refuses this message for good. After any other error, the message must be sent again.
func (o *outlet) send(ctx context.Context, m *message) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	o.metrics.pending.Inc()
	defer o.metrics.pending.Dec()

	// Take a place in the semaphore that bounds the messages in flight.
	select {
	case o.sending <- struct{}{}:
		defer func() { <-o.sending }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// Fail at once if the target is paused after a failure.
	firstAfterPause, err := o.admit()
	if err != nil {
		return err
	}
	// Do not let the caller cancel the call. That would close the connection, which other messages
	// share.
	err = o.deliver(context.WithoutCancel(ctx), m)
	o.note(firstAfterPause, err)
	return err
}

// admit decides whether a message may be sent. During a pause it returns the error that has caused
// the pause. After a pause it lets one message try the target, and returns first = true for that
// message.
func (o *outlet) admit() (first bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.pauses == 0:
		return false, nil
	case o.trying || o.now().Before(o.until):
		return false, o.cause
	}
	o.trying = true
	return true, nil
}

// note counts the result of a message. It pauses the target after a failure, and ends the pauses
// after an answer. The parameter "first" says that this message was the one to try the target after
// a pause.
func (o *outlet) note(first bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if first {
		o.trying = false
	}
	switch {
	case hasAnswered(err):
		if o.pauses > 0 {
			o.log.Info("an event target answers again", "target", o.target.Name)
		}
		o.pauses = 0
		o.failures = streak{}
		o.noteAnswer(err)
	default:
		o.metrics.failed.Inc()
		o.failures.add(o.now())
		if o.pauses > 0 && !first {
			return // the message was sent before the pause began, so it does not lengthen the pause
		}
		o.pauses++
		o.until = o.now().Add(targetBackoff.After(o.pauses))
		o.cause = err
		o.log.Warn("cannot send events to a target, will retry", "target", o.target.Name, logkey.Error, err)
	}
}

// noteAnswer counts and logs what a working target has said about a message: it has accepted it,
// has refused it for good, or finds it too large. The caller holds mu.
func (o *outlet) noteAnswer(err error) {
	switch {
	case err == nil:
		o.metrics.sent.Inc()
	case isRefused(err):
		o.metrics.refused.Inc()
		o.log.Error("an event target refuses an event, which is dropped", "target", o.target.Name, logkey.Error, err)
	default:
		// The message is too large. Warn about that at most once per interval of lastPause.
		o.metrics.failed.Inc()
		o.oversize.add(o.now())
		if o.now().Sub(o.warned) >= lastPause {
			o.warned = o.now()
			o.log.Warn("cannot send an event to a target, will retry", "target", o.target.Name, logkey.Error, err)
		}
	}
}

// deliver sends a message over the target's shared connection, within sendTimeout.
func (o *outlet) deliver(ctx context.Context, m *message) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	c, err := o.connect(ctx)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "connect")
	}

	// Close the connection on a timeout. That also aborts the calls of libraries that ignore ctx.
	stop := context.AfterFunc(ctx, c.conn.close)
	err = c.conn.send(ctx, m)
	timedOut := !stop()
	broken := timedOut || !hasAnswered(err)
	o.release(c, broken)
	return err
}

// hasAnswered reports whether the result of a message shows that the target works, even if it has
// not accepted this message.
func hasAnswered(err error) bool { return err == nil || isRefused(err) || isTooLarge(err) }

// isRefused reports whether a target refuses a message for good.
func isRefused(err error) bool { return fault.KindOf(err) == fault.Invalid }

// connect returns the connection of the target, and opens it if there is none. The caller must
// release it.
func (o *outlet) connect(ctx context.Context) (*opened, error) {
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return nil, fault.New(fault.Unavailable, "the event target was changed or removed")
	}
	c := o.current
	isNew := c == nil
	if isNew {
		c = &opened{ready: make(chan struct{})}
		o.current = c
	}
	c.users++
	o.mu.Unlock()

	// The first caller that needs the connection opens it, outside of the lock. The other callers
	// wait for it.
	if isNew {
		c.conn, c.err = o.open(ctx, &o.target)
		close(c.ready)
	}
	const intact, broken = false, true
	select {
	case <-c.ready:
	case <-ctx.Done():
		o.release(c, intact)
		return nil, ctx.Err()
	}
	if c.err != nil {
		o.release(c, broken)
		return nil, c.err
	}
	return c, nil
}

// release ends one use of a connection. A broken connection is closed at once. Any other is closed
// after it has been idle for idleTime.
func (o *outlet) release(c *opened, broken bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c.users--
	switch {
	case o.current != c: // the connection was already dropped
	case broken:
		o.drop()
	case c.users > 0: // other messages still use the connection
	case c.idle == nil: // the connection is idle for the first time, so it has no timer yet
		c.idle = time.AfterFunc(idleTime, func() {
			o.mu.Lock()
			defer o.mu.Unlock()
			if o.current == c && c.users == 0 {
				o.drop()
			}
		})
	default:
		c.idle.Reset(idleTime)
	}
}

// drop closes the current connection. The caller holds mu.
func (o *outlet) drop() {
	c := o.current
	o.current = nil
	if c == nil {
		return
	}
	if c.idle != nil {
		c.idle.Stop()
	}
	// Close it in the background, because that can take some time if the target hangs.
	o.closing.Go(func() {
		<-c.ready
		if c.conn != nil {
			c.conn.close()
		}
	})
}

// close closes the connection to the target, and waits until that is done. Messages that are being
// sent fail, and so do later ones.
func (o *outlet) close() {
	o.mu.Lock()
	o.closed = true
	o.drop()
	o.mu.Unlock()
	o.closing.Wait()
}
