package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"ostor/internal/base/stall"
	"ostor/internal/observe/logkey"
)

// logQueue writes the records of the access log in a goroutine of its own, so that a file system
// that hangs stops no request. A slow file system holds up requests when the queue is full, and
// loses nothing. If the queue stays full for logPatience, records are dropped until it moves again.
type logQueue struct {
	path    string
	log     *slog.Logger
	records chan []byte
	closing chan struct{}
	writer  *stall.Pending[struct{}]
	dropped atomic.Int64 // since the last write

	busySince atomic.Pointer[time.Time] // of the open or write that runs; nil = none does
	failure   atomic.Pointer[error]     // of the last write
}

// accessLogJob is the name under which ostor ctl jobs shows the trouble of the access log.
const accessLogJob = "access-log"

const (
	logRecords  = 8192
	logPatience = time.Second
	logHangs    = 5 * time.Second // a write that takes so long counts as trouble
)

// newLogQueue writes to the result of open, which may take any time.
func newLogQueue(path string, open func() io.WriteCloser, log *slog.Logger) *logQueue {
	q := &logQueue{path: path, log: log, records: make(chan []byte, logRecords), closing: make(chan struct{})}
	q.busySince.Store(new(time.Now()))
	q.writer = stall.Begin(path, func() (struct{}, error) { return struct{}{}, q.drain(open()) })
	return q
}

// Write queues one record.
func (q *logQueue) Write(p []byte) (int, error) {
	record := bytes.Clone(p)
	select {
	case q.records <- record:
		return len(p), nil
	default:
	}
	if q.dropped.Load() == 0 {
		select {
		case q.records <- record:
			return len(p), nil
		case <-time.After(logPatience):
			q.log.Warn("the access log hangs, and loses lines", logkey.File, q.path)
		}
	}
	q.dropped.Add(1)
	return len(p), nil
}

// trouble returns why lines are not written, or nil.
func (q *logQueue) trouble() error {
	if since := q.busySince.Load(); since != nil && time.Since(*since) >= logHangs {
		return fmt.Errorf("%s hangs", q.path)
	}
	if err := q.failure.Load(); err != nil {
		return fmt.Errorf("the last write to %s failed: %w", q.path, *err)
	}
	return nil
}

// write writes one record, and notes how that went.
func (q *logQueue) write(file io.Writer, record []byte) {
	q.busySince.Store(new(time.Now()))
	if _, err := file.Write(record); err != nil { // as on a full disk, the line is lost
		q.failure.Store(new(err))
	} else {
		q.failure.Store(nil)
	}
}

func (q *logQueue) drain(file io.WriteCloser) error {
	for {
		q.busySince.Store(nil)
		select {
		case record := <-q.records:
			q.write(file, record)
			if n := q.dropped.Swap(0); n > 0 {
				q.log.Warn("the access log has lost lines", logkey.File, q.path, logkey.Count, n)
			}
		case <-q.closing:
			for range len(q.records) {
				_, _ = file.Write(<-q.records)
			}
			return file.Close()
		}
	}
}

// Close writes the queued records. It gives up unless each wait halves the queue.
func (q *logQueue) Close() error {
	select {
	case <-q.closing:
	default:
		close(q.closing)
	}
	for {
		before := len(q.records)
		if _, err := q.writer.Wait(); !errors.Is(err, stall.ErrNoAnswer) {
			return err
		}
		if len(q.records) > before/2 || before == 0 {
			q.log.Warn("the access log hangs, and loses lines", logkey.File, q.path)
			return nil
		}
	}
}
