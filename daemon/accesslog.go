package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/requests"
)

// serviceLogs is the directory that systemd creates when it starts a packaged service.
const serviceLogs = "/var/log/ostor"

// accessLogPath returns the file of the access log of a store, "-" for standard error, or "".
//
// A log with a size needs no name. A service then has it in its directory of logs. A server that
// somebody starts by hand may not write there, and its local directory may serve several stores.
func (c *Config) accessLogPath(store string) string {
	if c.AccessLog != "" || c.accessLogMiB() == 0 {
		return c.AccessLog
	}
	if dir, _, _ := strings.Cut(os.Getenv("LOGS_DIRECTORY"), ":"); dir != "" {
		return filepath.Join(dir, "access.log")
	}
	return filepath.Join(c.Local, "access-"+storeTag(store)+".log")
}

func (c *Config) accessLogMiB() int64 {
	if c.NoAccessLog {
		return 0
	}
	return c.AccessLogSize
}

// checkAccessLog returns the error that keeps a gateway from starting. A log with a size never
// does, because it is on by default.
func (c *Config) checkAccessLog(log *slog.Logger, dir string) error {
	if c.AccessLog == "" || c.AccessLog == "-" || c.AccessLogSize > 0 {
		return nil
	}
	made := []string{dir, c.Local, c.Run}
	if dir == "" { // the settings are for a service that has not started yet
		made = append(made, serviceLogs)
	}
	err := stall.Do(c.AccessLog, func() error { return canWrite(c.AccessLog, made...) })
	return fault.Wrap(fault.Invalid, unlessHung(log, "access-log", err), "--access-log")
}

// accessLog is the access log of a gateway. Close it after the last request.
type accessLog struct {
	lines *accesslog.Writer // nil = there is none
	queue *logQueue         // nil unless it is a file
}

func (c *Config) openAccessLog(log *slog.Logger, store string, volume uint64) (accessLog, error) {
	path, size, asJSON := c.accessLogPath(store), c.accessLogMiB()<<20, c.LogJSON
	switch path {
	case "":
		return accessLog{}, nil
	case "-":
		return accessLog{lines: accesslog.NewWriter(os.Stderr, asJSON, volume)}, nil
	}
	opening := stall.Begin(path, func() (*accesslog.File, error) { return accesslog.Open(path, size) })
	_, err := opening.Wait()
	isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	if unlessHung(log, "access-log", err) != nil && size == 0 && !isFull {
		return accessLog{}, wrongSettings(fault.Wrap(fault.Invalid, err,
			"open the access log; choose another file with --access-log"))
	}
	open := func() io.WriteCloser {
		f, err := opening.Result()
		if err != nil {
			log.Error("the access log loses lines until it can be opened", logkey.Error, err)
		}
		return f
	}
	var lostLine func(int64) []byte
	if size > 0 { // programs may read the other logs, and expect a request in each line
		lostLine = func(count int64) []byte { return accesslog.LostLine(asJSON, time.Now(), count) }
	}
	q := newLogQueue(path, open, lostLine, log)
	return accessLog{lines: accesslog.NewWriter(q, asJSON, volume), queue: q}, nil
}

// trouble returns why lines are not written, or nil.
func (l accessLog) trouble() error {
	if l.queue == nil {
		return nil
	}
	return l.queue.trouble()
}

// Close writes the lines that wait.
func (l accessLog) Close() error {
	if l.queue == nil {
		return nil
	}
	return l.queue.Close()
}

// gatewayRequests is what a gateway knows about its requests.
type gatewayRequests struct {
	*requests.Log
	access accessLog
	file   requests.LogFile // of access
}

// answer returns the requests in memory. For a search of the logs, it writes the lines that wait,
// and names its file.
func (g *gatewayRequests) answer(q *requests.Question) requests.Answer {
	a := g.Answer(q)
	a.KnowsLogs = true
	if !q.Query.Log || len(a.Gateways) == 0 {
		return a
	}
	var gap error
	switch {
	case g.access.lines == nil:
		gap = errors.New("it keeps no access log; the setting access-log-size turns one on")
	case g.access.queue == nil:
		gap = errors.New("its access log goes to standard error, which can't be searched")
	default:
		gap = g.access.queue.flush()
		a.Files = []requests.LogFile{g.file}
	}
	if gap != nil {
		a.Unlogged = []string{g.file.Host + ": " + gap.Error()}
	}
	return a
}

// logFile describes the access log of this process.
func (e *Env) logFile() requests.LogFile {
	path, _ := filepath.Abs(e.Config.accessLogPath(e.Path)) // it fails only without a working directory
	name := fnv.New32a()
	fmt.Fprint(name, e.Host.ID, path)
	hostname, _ := os.Hostname()
	return requests.LogFile{Name: fmt.Sprintf("%08x", name.Sum32()), Path: path,
		Host: cmp.Or(printableName(hostname), e.Host.ID.String())}
}

// searchLogs returns the answer of this host's gateways together with a page of their logs. An
// agent also searches the log of a gateway that does not run at the moment.
func (e *Env) searchLogs(ctx context.Context, q *requests.Question, gateways *requests.Answer) requests.Answer {
	files := slices.Clone(gateways.Files)
	if path := e.Config.accessLogPath(e.Path); e.isAgent && path != "" && path != "-" {
		files = append(files, e.logFile())
	}
	slices.SortFunc(files, func(a, b requests.LogFile) int { return strings.Compare(a.Name, b.Name) })
	files = slices.CompactFunc(files, func(a, b requests.LogFile) bool { return a.Name == b.Name })
	a := askEach(files, func(file requests.LogFile) requests.Answer {
		page, err := stall.Call(file.Path, func() (requests.Answer, error) { return accesslog.Search(ctx, file, q) })
		neverHadGateway := errors.Is(err, fs.ErrNotExist) && !slices.Contains(gateways.Files, file)
		if err != nil && !neverHadGateway {
			page.Unlogged = []string{file.Host + ": its access log can't be searched: " + err.Error()}
		}
		return page
	})
	a.Merge(gateways)
	a.Files = nil
	return a
}
