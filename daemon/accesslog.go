package daemon

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// reopenCheck is how often a log file checks that its name still leads to it.
const reopenCheck = time.Second

// logFile appends to a file that may be moved away. Within a second it creates a new file under the
// old name, so logrotate needs no signal.
type logFile struct {
	path string
	now  func() time.Time

	mu      sync.Mutex
	f       *os.File // nil = it could not be opened yet; its methods then return an error
	checked time.Time
}

// openLogFile returns a logFile also with an error. Its Write tries again.
func openLogFile(path string) (*logFile, error) {
	l := &logFile{path: path, now: time.Now}
	// On a full disk the file is created later, and the records until then are lost.
	if err := l.open(); err != nil && !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return l, fault.Wrap(fault.Invalid, err, "open the access log; choose another file with --access-log")
	}
	return l, nil
}

func (l *logFile) open() error {
	f, err := os.OpenFile(l.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	if l.f != nil {
		_ = l.f.Close() // nothing is buffered
	}
	l.f, l.checked = f, l.now()
	return nil
}

// Write appends one record. While no new file can be created it appends to the old one.
func (l *logFile) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := l.now(); now.Sub(l.checked) >= reopenCheck {
		l.checked = now
		named, err := os.Stat(l.path)
		opened, ferr := l.f.Stat()
		if err != nil || ferr != nil || !os.SameFile(named, opened) {
			_ = l.open()
		}
	}
	return l.f.Write(p)
}

// Close closes the file.
func (l *logFile) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.f == nil {
		return nil
	}
	return l.f.Close()
}

// accessLog returns the logger of --access-log, nil for none. Close the closer after the last
// request.
func (c *Config) accessLog(log *slog.Logger) (*slog.Logger, io.Closer, error) {
	switch c.AccessLog {
	case "":
		return nil, io.NopCloser(nil), nil
	case "-":
		return slog.New(logHandler(os.Stderr, c.LogJSON, nil)), io.NopCloser(nil), nil
	}
	path := c.AccessLog
	opening := stall.Begin(path, func() (*logFile, error) { return openLogFile(path) })
	if _, err := opening.Wait(); unlessHung(log, "access-log", err) != nil {
		return nil, nil, wrongSettings(err)
	}
	q := newLogQueue(path, func() io.WriteCloser {
		f, err := opening.Result()
		if err != nil {
			log.Error("the access log loses lines until it can be opened", logkey.Error, err)
		}
		return f
	}, log)
	return slog.New(logHandler(q, c.LogJSON, nil)), q, nil
}
