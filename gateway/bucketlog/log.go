package bucketlog

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// Limits of a Log.
const (
	maxBytes      = 64 << 20       // the most memory that all batches may take
	largeBytes    = 4 << 20        // a batch of this size is delivered at once
	batchBytes    = 1 << 10        // what a batch takes in memory besides its lines
	maxDeliveries = 8              // how many batches are delivered at the same time
	keepFor       = 24 * time.Hour // how long the delivery of a batch is retried
)

// Batch has access log lines of one bucket and one day, which become one log object.
type Batch struct {
	Source *cluster.Bucket // the newest record of the bucket that the Log has seen; must not be modified
	Day    time.Time       // the start of the day, in UTC
	Lines  []byte
}

// Options of New.
type Options struct {
	// Deliver stores a batch. It may be called by several goroutines at once. After an error, the
	// Log calls it again later.
	Deliver func(ctx context.Context, b Batch) error
	// Every returns the time between two deliveries.
	Every   func() time.Duration
	Dropped prometheus.Counter // lines that were dropped
	Logger  *slog.Logger
}

// Log collects the lines of all buckets until they are delivered.
type Log struct {
	o      Options
	jobs   worker.Group
	wake   chan struct{}   // wakes the job for a first line, or for a batch of largeBytes
	due    time.Time       // the next delivery of all batches, or zero; only the job uses it
	ctx    context.Context // the context of deliveries
	cancel context.CancelFunc
	once   sync.Once // runs finish only once

	mu        sync.Mutex
	open      map[key]*batch // the batches that take new lines
	all       []*batch       // all batches that wait for delivery, oldest first
	bytes     int            // the memory of all lines and batches
	dropped   int            // how many lines were dropped since the last warning
	closed    bool
	delivered int64 // how many batches were delivered
	trouble   error // the error of the last failed delivery; nil once all batches are delivered
}

// key says to which batch a line belongs.
type key struct {
	bucket cluster.BucketID
	day    time.Time // the start of the day, in UTC
}

// batch is a Batch with the state of its delivery.
type batch struct {
	key
	Batch
	begun   time.Time // when the batch got its first line, or was last delivered
	sending bool      // the batch's lines are being delivered
	failed  bool      // the last delivery has failed
}

// New returns a Log. It collects lines, but delivers none before Start.
func New(o Options) *Log {
	l := &Log{o: o, wake: make(chan struct{}, 1), open: map[key]*batch{}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Start starts the deliveries. The caller must call Close.
func (l *Log) Start() {
	l.jobs.Start(l.ctx, worker.Job{Name: "bucket-logs", First: worker.Idle, Wake: l.wake, Run: l.round,
		Report: l.report})
}

// Jobs describes the background job.
func (l *Log) Jobs() []worker.Status { return l.jobs.Status() }

func (l *Log) report() worker.Report {
	l.mu.Lock()
	defer l.mu.Unlock()
	report := worker.Count(l.delivered, "log objects")
	report.Trouble = l.trouble
	return report
}

// Close delivers all lines. It returns when ctx ends at the latest. Lines that come later are lost,
// such as the lines that log the writing of the last log objects. Close may be called again.
func (l *Log) Close(ctx context.Context) {
	defer l.cancel()
	// When ctx ends, cancel the deliveries. The deferred call removes that hook again.
	defer context.AfterFunc(ctx, l.cancel)()
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		l.once.Do(l.finish)
	}()
	select {
	case <-finished:
	case <-ctx.Done(): // a name server may hang in a commit, which cannot be cancelled
	}
}

// finish stops the job, makes a last delivery, and counts what is left as dropped.
func (l *Log) finish() {
	l.jobs.Stop()
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	const all = true
	_ = l.deliver(all) // deliver has logged the error
	l.mu.Lock()
	for _, b := range l.all {
		l.drop(b)
	}
	l.mu.Unlock()
	l.warnDropped()
}

// Add adds a line, which ends with a line feed, to the access log of the bucket source. The
// parameter "at" is the time of the request.
func (l *Log) Add(source *cluster.Bucket, at time.Time, line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	if l.bytes+batchBytes+len(line) > maxBytes {
		l.makeRoom()
	}

	// Find or begin the batch for this bucket and day. The very first batch wakes the idle job.
	k := key{source.ID, at.UTC().Truncate(24 * time.Hour)}
	b := l.open[k]
	if b == nil {
		b = &batch{key: k, begun: time.Now()}
		b.Day = k.day
		l.open[k] = b
		l.all = append(l.all, b)
		l.bytes += batchBytes
		if len(l.all) == 1 {
			pause.Wake(l.wake)
		}
	}
	b.Source = source
	b.Lines = append(b.Lines, line...)
	l.bytes += len(line)
	if len(b.Lines) >= largeBytes {
		// The batch is full: later lines begin a new one, and this one is delivered at once.
		delete(l.open, k)
		pause.Wake(l.wake)
	}
}

// makeRoom drops the oldest batches until an eighth of maxBytes is free. It first drops batches
// whose delivery has failed, so that a bucket with a bad target does not cost other buckets their
// lines. Batches that are being delivered stay: these are at most maxDeliveries batches of about
// largeBytes. The caller holds l.mu.
func (l *Log) makeRoom() {
	// The first pass drops only failed batches, and the second pass the others.
	for _, failed := range [...]bool{true, false} {
		for _, b := range l.all {
			if l.bytes > maxBytes*7/8 && b.failed == failed && !b.sending {
				l.drop(b)
			}
		}
	}
	l.forgetEmpty()
}

// drop discards the lines of a batch, and counts them. The caller holds l.mu, and must call
// forgetEmpty afterwards.
func (l *Log) drop(b *batch) {
	n := bytes.Count(b.Lines, []byte("\n"))
	l.dropped += n
	l.o.Dropped.Add(float64(n))
	l.bytes -= len(b.Lines)
	b.Lines = nil
}

// forgetEmpty removes the batches without lines.
func (l *Log) forgetEmpty() {
	l.all = slices.DeleteFunc(l.all, func(b *batch) bool {
		if len(b.Lines) > 0 {
			return false
		}
		l.bytes -= batchBytes
		// A full batch is not in l.open, where a newer batch may have its key.
		if l.open[b.key] == b {
			delete(l.open, b.key)
		}
		return true
	})
}

// round is one run of the background job, and returns the time until the next. It delivers all
// batches once the interval Options.Every has passed since the first line. Only large batches are
// delivered earlier. The wait matters for a bucket that logs into itself: without it, each log
// object would at once cause another. Deliveries use l.ctx, so that stopping the job does not
// interrupt them.
func (l *Log) round(context.Context) (time.Duration, error) {
	// l.due is the end of the running interval, and is zero if none runs. The variable "all" says
	// that the interval is over.
	all := !l.due.IsZero() && !time.Now().Before(l.due)
	if l.due.IsZero() {
		l.due = time.Now().Add(l.o.Every())
	}
	err := l.deliver(all)
	if !all {
		return time.Until(l.due), err
	}

	// The delivery interval is over. The next interval begins at once if lines are left, and
	// otherwise when the next line is added.
	l.warnDropped()
	l.due = time.Time{}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) > 0 { // some batches have failed, or have got lines meanwhile
		return 0, err
	}
	return worker.Idle, err
}

// deliver delivers all batches, or only the large ones that have not failed before. It
// logs new failures, and returns one of the errors.
func (l *Log) deliver(all bool) error {
	var todo []*batch
	l.mu.Lock()
	for _, b := range l.all {
		isLarge := len(b.Lines) >= largeBytes
		if all || (isLarge && !b.failed) {
			todo = append(todo, b)
		}
	}
	l.mu.Unlock()
	failures := make([]error, len(todo))
	var workers errgroup.Group
	workers.SetLimit(maxDeliveries)
	for i, b := range todo {
		workers.Go(func() error {
			failures[i] = l.deliverOne(b)
			return nil
		})
	}
	_ = workers.Wait() // always nil

	l.mu.Lock()
	defer l.mu.Unlock()
	// Warn only of batches that fail for the first time: "count" is their number, "first" is the
	// first of them, and "why" is its error. "failed" is the last error of any batch.
	var first *batch
	var why, failed error
	count := 0
	for i, b := range todo {
		if failures[i] != nil && !b.failed {
			count++
			if first == nil {
				first = b
				why = failures[i]
			}
		}
		b.failed = failures[i] != nil
		if b.failed {
			failed = fmt.Errorf("access log of bucket %s: %w", b.Source.Name, failures[i])
		}
	}
	if all || failed != nil { // only a delivery of all batches can clear the stored error
		l.trouble = failed
	}
	l.forgetEmpty()
	if first != nil {
		l.o.Logger.Warn("cannot deliver access logs of buckets, will retry", slog.Int("buckets", count),
			slog.String(logkey.Bucket, first.Source.Name), slog.Any(logkey.Error, why))
	}
	return failed
}

// deliverOne delivers the lines that a batch has now. After an error it keeps them.
func (l *Log) deliverOne(b *batch) error {
	l.mu.Lock()
	what := b.Batch // Add only appends, so these lines do not change
	b.sending = len(what.Lines) > 0
	l.mu.Unlock()
	if len(what.Lines) == 0 { // the batch was dropped meanwhile
		return nil
	}
	err := l.o.Deliver(l.ctx, what)
	l.mu.Lock()
	defer l.mu.Unlock()
	b.sending = false
	switch {
	case err == nil:
		// Keep only the lines that were added during the delivery.
		b.Lines = slices.Clone(b.Lines[len(what.Lines):])
		b.begun = time.Now()
		l.delivered++
		l.bytes -= len(what.Lines)
	case time.Since(b.begun) > keepFor:
		l.drop(b)
	}
	return err
}

// warnDropped logs how many lines were dropped since the last call.
func (l *Log) warnDropped() {
	l.mu.Lock()
	n := l.dropped
	l.dropped = 0
	l.mu.Unlock()
	if n > 0 {
		l.o.Logger.Warn("lines of the access logs of buckets were dropped", slog.Int("lines", n))
	}
}
