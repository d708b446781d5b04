package accesslog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/base/stall"
	"ostor/internal/observe/logkey"
)

// queue collects the lines of the access log, and writes them in a goroutine of its own. So a
// request makes no system call for its line, and a file system that hangs stops no request.
//
// If the file system is slow, requests wait while the queue is full, and no line is lost. If the
// queue stays full for fullTimeout, new lines are dropped until a write ends.
type queue struct {
	path string
	log  *slog.Logger

	// lostLine returns the line that reports lost lines in the file. If it is nil, the file gets no
	// such line.
	lostLine func(count int64) []byte
	writer   *stall.Pending[struct{}]

	begun   chan struct{} // wakes the writer when the empty queue gets a line
	urgent  chan struct{} // tells the writer to write at once, without waiting for more lines
	closing chan struct{}

	mu        sync.Mutex
	waiting   []byte        // the queued lines
	written   chan struct{} // closed and replaced when the writer has ended a round
	rounds    int64         // how often the writer has written out the queue, or found it empty
	busySince time.Time     // when the running open or write began, or zero if none is running
	dropping  bool          // new lines are dropped until the writer ends a round
	lost      int64         // the number of lines lost since the last successful write
	failure   error         // the error of the last write
}

const (
	queueBytes  = 4 << 20 // the capacity of the queue
	batchBytes  = 1 << 20 // once this many bytes are queued, they are written without delay
	fullTimeout = time.Second
	// After a write has taken this long, the queue reports that the file hangs.
	hangsAfter = 5 * time.Second
)

// The writer delays each write to collect more lines. A gateway that is killed loses the lines of
// that delay. A write wakes threads and costs as much as several requests, so a busy gateway uses a
// longer delay.
const (
	writeDelay     = 50 * time.Millisecond
	busyWriteDelay = 500 * time.Millisecond
	busyBytes      = 8 << 10 // the gateway counts as busy if its last write was this large
)

// newQueue returns a queue that writes to the file that open returns. open runs on the writer's
// goroutine, and may block for any time.
func newQueue(path string, open func() io.WriteCloser, lostLine func(int64) []byte, log *slog.Logger) *queue {
	q := &queue{path: path, log: log, lostLine: lostLine, busySince: time.Now(), written: make(chan struct{}),
		begun: make(chan struct{}, 1), urgent: make(chan struct{}, 1), closing: make(chan struct{})}
	q.writer = stall.Begin(path, func() (struct{}, error) { return struct{}{}, q.drain(open()) })
	return q
}

// Write queues one line.
func (q *queue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	// While the queue is full, wait for the writer. If that times out, drop lines instead.
	for len(q.waiting) >= queueBytes {
		if q.dropping {
			q.lost++
			return len(line), nil
		}
		if !q.awaitRound() && !q.dropping {
			q.dropping = true
			q.log.Warn("the access log hangs, and loses lines", logkey.File, q.path)
		}
	}

	// Wake the writer for the first line, and make it hurry once a whole batch is queued.
	if len(q.waiting) == 0 {
		pause.Wake(q.begun)
	}
	q.waiting = append(q.waiting, line...)
	if len(q.waiting) >= batchBytes {
		pause.Wake(q.urgent)
	}
	return len(line), nil
}

// awaitRound wakes the writer, and reports whether it finishes a write of the queue within
// fullTimeout. The caller must have locked q.mu, which is unlocked during the wait.
func (q *queue) awaitRound() bool {
	written := q.written
	pause.Wake(q.begun)
	pause.Wake(q.urgent)
	q.mu.Unlock()
	defer q.mu.Lock()
	select {
	case <-written:
		return true
	case <-time.After(fullTimeout):
		return false
	}
}

// flush returns when all queued lines are in the file, or with an error that says why they are not.
func (q *queue) flush() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	// Wait for the round that is running, and for one more if lines are queued behind it.
	goal := q.rounds
	if !q.busySince.IsZero() {
		goal++
	}
	if len(q.waiting) > 0 {
		goal++
	}
	for q.rounds < goal {
		if !q.awaitRound() {
			return fmt.Errorf("the newest lines wait for %s", q.path)
		}
	}
	return q.failure
}

// trouble returns an error that says why lines cannot be written at the moment, or nil if they can.
func (q *queue) trouble() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.busySince.IsZero() && time.Since(q.busySince) >= hangsAfter {
		return fmt.Errorf("%s hangs", q.path)
	}
	return q.failure
}

// drain is the writer's loop. It writes the queued lines in rounds until the queue is closed, and
// then closes the file.
func (q *queue) drain(file io.WriteCloser) error {
	var spare []byte
	for {
		spare = q.writeRound(file, spare)
		delay := writeDelay
		if len(spare) >= busyBytes { // spare still has the lines that were just written
			delay = busyWriteDelay
		}

		// Wait for the first new line.
		select {
		case <-q.begun:
		case <-q.closing:
			q.writeRound(file, spare)
			return file.Close()
		}

		// Wait a little longer, to collect more lines for the same write.
		select {
		case <-time.After(delay):
		case <-q.urgent:
		case <-q.closing:
		}
	}
}

// writeRound writes the queued lines. It gives the buffer spare to the queue for new lines. It
// returns the buffer that it has written, which is the spare for the next round.
func (q *queue) writeRound(file io.Writer, spare []byte) []byte {
	// Take the lines out of the queue, and write them without the lock.
	q.mu.Lock()
	lines := q.waiting
	lost := q.lost
	failure := q.failure
	q.waiting = spare[:0]
	q.lost = 0
	q.busySince = time.Now()
	q.mu.Unlock()
	if len(lines) > 0 {
		lost, failure = q.write(file, lines, lost)
	}

	// Publish the outcome, and wake all who wait for the end of this round.
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lost += lost
	q.failure = failure
	q.busySince = time.Time{}
	q.dropping = false
	q.rounds++
	close(q.written)
	q.written = make(chan struct{})
	return lines
}

// write writes lines to the file. If earlier lines were lost, it then writes a line that reports
// their number, "lost". It returns how many lost lines remain to be reported.
func (q *queue) write(file io.Writer, lines []byte, lost int64) (int64, error) {
	n, err := file.Write(lines)
	if err == nil && lost > 0 && q.lostLine != nil {
		_, err = file.Write(q.lostLine(lost))
	}
	if err != nil { // as on a full disk
		lost += int64(bytes.Count(lines[n:], []byte("\n")))
		return lost, fmt.Errorf("the last write to %s failed: %w", q.path, err)
	}
	if lost > 0 {
		q.log.Warn("the access log has lost lines", logkey.File, q.path, logkey.Count, lost)
	}
	return 0, nil
}

// Close writes the queued lines. It gives up if no write ends within the timeout of package stall.
func (q *queue) Close() error {
	// Close may be called twice.
	select {
	case <-q.closing:
	default:
		close(q.closing)
	}

	// Wait for the writer as long as it makes progress.
	for {
		before := q.roundsEnded()
		if _, err := q.writer.Wait(); !errors.Is(err, stall.ErrNoAnswer) {
			return err
		}
		if q.roundsEnded() == before {
			q.log.Warn("the access log hangs, and loses lines", logkey.File, q.path)
			return nil
		}
	}
}

func (q *queue) roundsEnded() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.rounds
}
