package kms

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/sse"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// State says whether a service can be used.
type State int

// The states.
const (
	Unknown      State = iota // the first check has not ended
	Works                     // requests to the KMS succeed
	TokenEnds                 // requests succeed, but the token expires soon and cannot be renewed
	TokenRefused              // Vault refuses the token, or its file cannot be read
	Away                      // Vault does not answer or is sealed, or the file with keys is unusable
)

// The intervals of a Watch.
const (
	checkEvery     = time.Minute            // the time between checks while the KMS works
	retryEvery     = 5 * time.Second        // the time between checks while the KMS does not work
	tokenPollEvery = 2 * time.Second        // the time between reads of the token's file
	leastPause     = 250 * time.Millisecond // the least time between two checks
	// The warnings about denied keys are at least deniedEvery apart, because customers can cause
	// them.
	deniedEvery = 10 * time.Second
)

// Watch is a Service that wraps another one, checks regularly whether that works, and logs when
// this changes. It renews the token of a [Vault].
//
// The state comes only from the Watch's own checks. A failed request only makes the next check come
// sooner, so no customer can cause a false alarm with the name of a key.
type Watch struct {
	service Service
	log     *slog.Logger
	jobs    worker.Group
	wake    chan struct{} // wakes the job after suspect was set
	suspect atomic.Bool   // a request found the service unavailable
	changed chan struct{}

	// Only the job uses these fields.
	earliest, due time.Time // the earliest and the regular time of the next check
	checked       string    // the Vault token that the last check used

	mu    sync.Mutex
	state State
	cause error // why the state is not Works
	// The field "key" is the name of the last KMS key that worked. Checks use this key, because a
	// policy may deny DefaultKey.
	key    string
	denied time.Time // when a denied key was last logged
}

var _ Service = (*Watch)(nil)

// NewWatch returns a Watch of a service. It checks nothing before Run.
func NewWatch(s Service, log *slog.Logger) *Watch {
	return &Watch{service: s, log: log, key: DefaultKey,
		wake: make(chan struct{}, 1), changed: make(chan struct{}, 1)}
}

// NewKey implements Service.
func (w *Watch) NewKey(ctx context.Context, name string) (Outer, error) {
	outer, err := w.service.NewKey(ctx, name)
	w.note(name, err)
	return outer, err
}

// Open implements Service.
func (w *Watch) Open(ctx context.Context, name string, sealed []byte) (sse.Key, error) {
	key, err := w.service.Open(ctx, name, sealed)
	w.note(name, err)
	return key, err
}

// State returns the result of the last check.
func (w *Watch) State() State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// Changed gets a value when the state has changed. It is for one reader.
func (w *Watch) Changed() <-chan struct{} { return w.changed }

// note records the result of a request that has used the named key. It triggers a check if the
// request has found the service unavailable while the Watch's state says otherwise.
func (w *Watch) note(name string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.key = name
	// The states up to TokenEnds are those in which no check has found the service unusable.
	case errors.Is(err, fault.Unavailable) && w.state <= TokenEnds:
		w.suspect.Store(true)
		pause.Wake(w.wake)
	case errors.Is(err, fault.Denied) && time.Since(w.denied) >= deniedEvery:
		// Warn of a denied key at most once in the time deniedEvery.
		w.denied = time.Now()
		w.log.Warn("the policy of the token for Vault denies a key, so the client gets AccessDenied", logkey.Error, err)
	}
}

// Run checks the service until ctx ends.
func (w *Watch) Run(ctx context.Context) {
	w.jobs.Start(ctx, worker.Job{Name: "kms", Wake: w.wake, Run: w.round, Report: w.report})
	w.jobs.Wait()
}

// Jobs describes the background job.
func (w *Watch) Jobs() []worker.Status { return w.jobs.Status() }

// round makes a check when it is due, or sooner when a request has failed or the token was
// replaced.
func (w *Watch) round(ctx context.Context) (time.Duration, error) {
	// Keep a distance between checks, however many requests fail.
	if left := time.Until(w.earliest); left > 0 {
		return left, nil
	}
	token := w.token()
	suspect := w.suspect.Swap(false)
	if left := time.Until(w.due); left > 0 && token == w.checked && !suspect {
		return min(left, tokenPollEvery), nil
	}
	found := w.check(ctx)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	w.enter(found)
	w.checked = token
	w.earliest = time.Now().Add(leastPause)
	w.due = time.Now().Add(found.next)
	return leastPause, w.report().Trouble
}

// report returns the status of the job. The status has an error if the service does not work, or if
// the token expires soon.
func (w *Watch) report() (r worker.Report) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch w.state {
	case TokenEnds:
		r.Trouble = errors.Join(errors.New("the token for Vault expires soon"), w.cause)
	case TokenRefused, Away:
		r.Trouble = w.cause
	}
	return r
}

// token returns the token of the service, "" if it has none.
func (w *Watch) token() (token string) {
	if v, ok := w.service.(Vault); ok {
		token, _ = v.token() // Ignore the error here, because the next check reports it.
	}
	return token
}

// finding is the result of a check.
type finding struct {
	state State
	cause error
	left  time.Duration // the remaining lifetime of the token
	next  time.Duration // the pause until the next check
}

// check renews the token, and then tests the service by asking for a new key as a request does.
func (w *Watch) check(ctx context.Context) finding {
	w.mu.Lock()
	name := w.key
	w.mu.Unlock()
	// f.next is the time until the next check.
	f := finding{state: Works, next: checkEvery}
	// Renew the token first, so that it stays valid even while the transit engine is unavailable.
	if v, ok := w.service.(Vault); ok {
		token, err := v.renewToken(ctx)
		f.cause = err
		f.left = time.Duration(token.Left) * time.Second
		if token.Life > 0 { // check several times before the token expires
			f.next = min(f.next, max(f.left, time.Second)/4)
		}
		if errors.Is(err, fault.Unavailable) {
			f.next = min(f.next, retryEvery)
		}
		if token.endsSoon() {
			f.state = TokenEnds
		}
	}

	// A missing or denied key is no failure here: the service has answered.
	if _, err := w.service.NewKey(ctx, name); errors.Is(err, fault.Unavailable) {
		f.state = Away
		f.cause = err
		f.next = min(f.next, retryEvery)
		if _, ok := errors.AsType[tokenError](err); ok {
			f.state = TokenRefused
		}
	}
	return f
}

// enter stores the result of a check. If the state has changed, enter logs that and signals
// Changed.
func (w *Watch) enter(f finding) {
	w.mu.Lock()
	before := w.state
	w.state = f.state
	w.cause = f.cause
	w.mu.Unlock()
	if f.state == before {
		return
	}
	switch {
	case f.state == TokenEnds:
		w.log.Warn("the token for Vault expires soon and cannot be renewed: put a new one into its file",
			"left", f.left, logkey.Error, f.cause)
	case f.state == TokenRefused:
		w.log.Error("requests with SSE-KMS get 503: put a valid token for Vault into its file", logkey.Error, f.cause)
	case f.state == Away:
		w.log.Error("requests with SSE-KMS get 503: the key management service cannot be used", logkey.Error, f.cause)
	// In the remaining cases, the state is Works.
	case f.cause != nil:
		w.log.Warn("the token for Vault works, but cannot be renewed: does it have the policy \"default\"?",
			logkey.Error, f.cause)
	case before != Unknown:
		w.log.Info("the key management service works again")
	}
	pause.Wake(w.changed)
}
