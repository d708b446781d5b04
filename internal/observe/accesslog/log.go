package accesslog

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"syscall"
	"time"

	"ostor/internal/base/stall"
	"ostor/internal/observe/logkey"
)

// Stderr is the path that stands for standard error.
const Stderr = "-"

// Job is the name under which ostor jobs shows that the access log cannot be written.
const Job = "access-log"

// Options say where a gateway logs its requests.
type Options struct {
	Path   string // a file, [Stderr], or "" for no log
	Size   int64  // the bytes of all files of the log together; 0 = no bound
	JSON   bool
	Volume uint64
	Logger *slog.Logger // gets the errors of the access log itself
}

// Log is the access log of a running gateway. Close it after the last request.
type Log struct {
	Lines *Writer // nil if there is no access log
	queue *queue  // nil unless the log is a file
}

// Start opens an access log. It can fail only for a log without a size limit, which the operator
// has asked for. A log with a size limit is on by default, and must not keep a gateway from
// starting. It loses lines until its file can be opened.
func Start(o Options) (Log, error) {
	switch o.Path {
	case "":
		return Log{}, nil
	case Stderr:
		return Log{Lines: NewWriter(os.Stderr, o.JSON, o.Volume)}, nil
	}

	// Start returns an error only for a log without a size limit, and even then not if the file
	// system hangs or is full.
	opening := stall.Begin(o.Path, func() (*File, error) { return Open(o.Path, o.Size) })
	_, err := opening.Wait()
	isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	// Optional logs a warning and returns nil if the file system hangs, so a hang is no failure.
	failed := stall.Optional(o.Logger, "access-log", err) != nil
	if failed && o.Size == 0 && !isFull {
		return Log{}, err
	}

	// The queue's goroutine waits for the file, however long that takes.
	open := func() io.WriteCloser {
		f, err := opening.Result()
		if err != nil {
			o.Logger.Error("the access log loses lines until it can be opened", logkey.Error, err)
		}
		return f
	}

	// Only a log with a size limit reports lost lines in a line of its own. Other programs may read
	// the logs without a limit, and expect a request in each line.
	var lostLine func(int64) []byte
	if o.Size > 0 {
		lostLine = func(count int64) []byte { return LostLine(o.JSON, time.Now(), count) }
	}
	q := newQueue(o.Path, open, lostLine, o.Logger)
	return Log{Lines: NewWriter(q, o.JSON, o.Volume), queue: q}, nil
}

// IsFile reports whether the lines go to a file, in which [Search] can find them.
func (l Log) IsFile() bool { return l.queue != nil }

// Flush returns when all queued lines are in the file, or with an error that says why they are not.
func (l Log) Flush() error {
	if l.queue == nil {
		return nil
	}
	return l.queue.flush()
}

// Trouble returns an error that says why lines cannot be written at the moment, or nil if they can.
func (l Log) Trouble() error {
	if l.queue == nil {
		return nil
	}
	return l.queue.trouble()
}

// Close writes the queued lines, and closes the file.
func (l Log) Close() error {
	if l.queue == nil {
		return nil
	}
	return l.queue.Close()
}
