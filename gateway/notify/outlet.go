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
	sendTimeout    = 10 * time.Second // from the first byte to the acknowledgement; also connects
	closeTimeout   = time.Second
	idleTime       = time.Minute // then its connection is closed
	firstPause     = time.Second // after a failure
	lastPause      = time.Minute
	maxSending     = 64 // messages that are being sent at the same time
)

var targetBackoff = worker.Backoff{First: firstPause, Max: lastPause}

// outlet sends messages to one target.
type outlet struct {
	target  account.Target
	log     *slog.Logger
	now     func() time.Time
	open    func(ctx context.Context, t *account.Target) (connection, error)
	sending chan struct{} // has an element for each message that is being sent
	metrics outletMetrics

	closing sync.WaitGroup

	mu      sync.Mutex
	current *opened // nil = none
	closed  bool

	// After a failure, one message at a time tries the target.
	pauses int       // in a row; 0 = the target works
	until  time.Time // when the pause ends
	trying bool
	cause  error

	warned time.Time // when the log last told of an event that is too large

	failures, oversize streak
}

// streak is a series of failures.
type streak struct{ first, last time.Time }

// A streak is a problem when it is older than a restart of a broker. Waiting events are tried about
// once a minute, so a streak without new failures has ended.
const (
	longStreak = time.Minute
	staleAfter = 5 * time.Minute
)

func (s *streak) add(now time.Time) {
	if now.Sub(s.last) > staleAfter {
		s.first = now
	}
	s.last = now
}

func (s *streak) isProblem(now time.Time) bool {
	return s.last.Sub(s.first) >= longStreak && now.Sub(s.last) <= staleAfter
}

// fails reports whether events wait for the target, and not only since a moment.
func (o *outlet) fails() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.failures.isProblem(o.now()) || o.oversize.isProblem(o.now())
}

// trouble returns why events wait for the target, or nil.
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
	ready chan struct{} // is closed when conn and err are set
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
	select {
	case o.sending <- struct{}{}:
		defer func() { <-o.sending }()
	case <-ctx.Done():
		return ctx.Err()
	}
	first, err := o.admit()
	if err != nil {
		return err
	}
	// The connection belongs to others too. So a caller that leaves does not end the call.
	err = o.deliver(context.WithoutCancel(ctx), m)
	o.note(first, err)
	return err
}

// admit returns an error while the target is not to be asked. first is set for the only message
// that tries it after a pause.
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

// note counts a result, and begins or ends a pause.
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
			return // it was sent before the pause
		}
		o.pauses++
		o.until = o.now().Add(targetBackoff.After(o.pauses))
		o.cause = err
		o.log.Warn("cannot send events to a target, will retry", "target", o.target.Name, logkey.Error, err)
	}
}

// noteAnswer counts what a working target has said about a message. The caller holds mu.
func (o *outlet) noteAnswer(err error) {
	switch {
	case err == nil:
		o.metrics.sent.Inc()
	case isRefused(err):
		o.metrics.refused.Inc()
		o.log.Error("an event target refuses an event, which is dropped", "target", o.target.Name, logkey.Error, err)
	default:
		o.metrics.failed.Inc()
		o.oversize.add(o.now())
		if o.now().Sub(o.warned) >= lastPause {
			o.warned = o.now()
			o.log.Warn("cannot send an event to a target, will retry", "target", o.target.Name, logkey.Error, err)
		}
	}
}

func (o *outlet) deliver(ctx context.Context, m *message) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	c, err := o.connect(ctx)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "connect")
	}
	// This also ends calls of libraries that do not look at ctx.
	inTime := context.AfterFunc(ctx, c.conn.close)
	err = c.conn.send(ctx, m)
	o.release(c, !inTime() || !hasAnswered(err))
	return err
}

// hasAnswered reports whether the result of a message shows that the target works for others.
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
	if isNew {
		c.conn, c.err = o.open(ctx, &o.target)
		close(c.ready)
	}
	select {
	case <-c.ready:
	case <-ctx.Done():
		o.release(c, false)
		return nil, ctx.Err()
	}
	if c.err != nil {
		o.release(c, true)
		return nil, c.err
	}
	return c, nil
}

// release ends the use of a connection. A broken one is closed at once, others when they were idle
// for a while.
func (o *outlet) release(c *opened, broken bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c.users--
	switch {
	case o.current != c: // it was closed
	case broken:
		o.drop()
	case c.users > 0:
	case c.idle == nil:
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
	o.closing.Go(func() { // a target that hangs may need some time
		<-c.ready
		if c.conn != nil {
			c.conn.close()
		}
	})
}

// close ends the outlet. Messages that are being sent fail.
func (o *outlet) close() {
	o.mu.Lock()
	o.closed = true
	o.drop()
	o.mu.Unlock()
	o.closing.Wait()
}
