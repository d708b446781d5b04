package audit

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/webhook"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Webhook sends the lines of the audit log to a URL, in order, with one POST request for each.
// While the URL does not answer, it queues up to maxQueued lines and retries. Further lines are
// dropped, but the log on the mount still has them.
type Webhook struct {
	client *webhook.Client
	log    *slog.Logger
	jobs   worker.Group
	wake   chan struct{} // wakes the job when there is a line, or Close was called
	next   []byte        // the line that the job tries to send; nil = none

	sent atomic.Int64
	// refused says why the URL has rejected the last line for good. It is nil if that line was
	// accepted.
	refused atomic.Pointer[error]

	mu     sync.Mutex
	closed bool
	lines  chan []byte
}

const (
	maxQueued   = 10_000
	sendTimeout = 10 * time.Second
	firstPause  = time.Second
	lastPause   = time.Minute
	closeWait   = 5 * time.Second
)

// NewWebhook starts to send to a URL. token is sent as a bearer token, unless it is empty.
func NewWebhook(url, token string, log *slog.Logger) *Webhook {
	w := &Webhook{client: webhook.New(url, token), log: log, lines: make(chan []byte, maxQueued),
		wake: make(chan struct{}, 1)}
	w.jobs.Start(context.Background(), worker.Job{Name: "audit-webhook", First: worker.Idle, Wake: w.wake,
		Run: w.sendNext, Retry: worker.Backoff{First: firstPause, Max: lastPause},
		Log: log, Warning: "cannot send an entry of the audit log to the webhook, will retry", Report: w.report})
	return w
}

// report returns how many lines the job has sent. If the URL has rejected the last line, the report
// has that error.
func (w *Webhook) report() worker.Report {
	report := worker.Count(w.sent.Load(), "entries")
	if err := w.refused.Load(); err != nil {
		report.Trouble = *err
	}
	return report
}

// Jobs describes the background job.
func (w *Webhook) Jobs() []worker.Status { return w.jobs.Status() }

// Send queues a line.
func (w *Webhook) Send(line []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed {
		select {
		case w.lines <- bytes.Clone(line):
			pause.Wake(w.wake)
			return
		default: // the queue is full
		}
	}
	w.log.Error("an entry of the audit log is not sent to the webhook, which does not answer")
}

// Close sends the queued lines and stops the webhook. It gives up after closeWait.
func (w *Webhook) Close() {
	w.mu.Lock()
	if !w.closed {
		w.closed = true
		close(w.lines)
	}
	w.mu.Unlock()
	pause.Wake(w.wake)
	timer := time.AfterFunc(closeWait, w.jobs.Stop)
	w.jobs.Wait()
	timer.Stop()
	w.client.Close()
}

// sendNext is one round of the background job: it sends the oldest queued line, and returns the
// time until the next round. After a temporary error it keeps the line for a retry. It drops a line
// that the URL rejects as invalid.
func (w *Webhook) sendNext(ctx context.Context) (time.Duration, error) {
	if w.next == nil {
		select {
		case line, open := <-w.lines:
			if !open {
				return worker.Done, nil
			}
			w.next = line
		default:
			return worker.Idle, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	switch err := w.client.Post(ctx, w.next); {
	case err == nil:
		w.refused.Store(nil)
		w.sent.Add(1)
	case errors.Is(err, fault.Invalid):
		w.log.Error("the webhook refuses an entry of the audit log", logkey.Error, err)
		w.refused.Store(&err)
	default:
		return 0, err
	}
	w.next = nil
	return 0, nil
}
