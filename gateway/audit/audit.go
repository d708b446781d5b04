package audit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/gateway/internal/footprint"
	"ostor/gateway/internal/held"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/redact"
	"ostor/internal/text/escape"
)

// Dir is the directory in the store that has the audit logs of all hosts.
const Dir = "audit"

// Entry is a line of the log.
type Entry struct {
	Time    time.Time `json:"time"`
	ID      string    `json:"id"` // the two lines of a change have the same id
	State   State     `json:"state"`
	Via     string    `json:"via"`               // "api", "s3", ViaRepair, or "command" (run on the mount)
	Address string    `json:"address,omitempty"` // the client's network address
	User    string    `json:"user,omitempty"`    // id of the user that sent the request
	Action  string    `json:"action"`            // what was done, such as change-user
	// what the action is about: a user, a bucket, a setting
	Subject string          `json:"subject,omitempty"`
	Before  json.RawMessage `json:"before,omitempty"`
	After   json.RawMessage `json:"after,omitempty"`
	Error   string          `json:"error,omitempty"`
	Skipped int64           `json:"skipped,omitempty"` // earlier refused requests that got no line of their own
	// AccessKey is the key that signed the request. If it is a temporary key, ParentKey is the key
	// that created it.
	AccessKey string `json:"accessKey,omitempty"`
	ParentKey string `json:"parentKey,omitempty"`
	// Effects says what exactly the change has altered. It is set only in the second line of a
	// change.
	Effects []footprint.Effect `json:"effects,omitempty"`
	// Previous is the SHA-256 of the line before, "" in the first line of a host.
	Previous string `json:"previous"`
}

// State says what happened.
type State string

// The states.
const (
	Begun   State = "begun" // the change is about to be made
	Done    State = "done"
	Failed  State = "failed"  // nothing was changed, unless Error says that the outcome is unknown
	Refused State = "refused" // the caller may not do this
)

// Log writes the lines of one host. Several processes of the host may write at the same time.
type Log struct {
	fs   fsbackend.FS
	host cluster.HostID
	send func(line []byte) // passes each stored line to the webhook; may be nil
	log  *slog.Logger
	now  func() time.Time

	writeLock chan struct{} // a channel of capacity 1 as a mutex, so that waiting for it can time out
	begun     atomic.Int64  // when the running write began, in nanoseconds since 1970; 0 = none runs
	tail      tail          // guarded by writeLock
	unsettled *pendingWrite // a failed write that may still happen, or nil; guarded by writeLock

	mu      sync.Mutex           // guards refused and skipped; never held during I/O
	refused map[string]time.Time // for each user, when a refused request was last logged
	// how many refused requests were left out of the log since the last one was logged
	skipped int64
}

// New returns the log of a host. If send is not nil, it is called with each line after the line was
// stored.
func New(fsys fsbackend.FS, host cluster.HostID, send func(line []byte), log *slog.Logger) *Log {
	return &Log{fs: fsys, host: host, send: send, log: log, now: time.Now, writeLock: make(chan struct{}, 1),
		refused: map[string]time.Time{}}
}

// Change is a change whose first line is stored.
type Change struct {
	Effects []footprint.Effect // set by the caller before End, which stores them

	log   *Log
	ctx   context.Context
	entry Entry
}

// Start stores the first line of a change. The caller makes the change only if the error is nil,
// and then calls [Change.End].
//
// If the disk is full, two kinds of changes go ahead without their line: deletions, because they
// free space, and disabling a key, because the key's thief may have filled the disk.
func (l *Log) Start(ctx context.Context, e Entry) (*Change, error) {
	e.ID = cluster.NewObjectID().String()
	e.State = Begun
	e.Subject = escape.Shortened(e.Subject, maxText)
	if err := l.write(ctx, e); err != nil {
		isUrgent := strings.HasPrefix(e.Action, "delete-") || e.Action == "disable-key"
		if !errors.Is(err, fault.NoSpace) || !isUrgent {
			return nil, err
		}
		l.failed(&e, err)
	}
	return &Change{log: l, ctx: ctx, entry: e}, nil
}

// End stores the second line of the change. before and after are the states of what was changed, or
// nil. failure is the error of the change, or nil if it has succeeded.
func (c *Change) End(before, after any, failure error) {
	e := c.entry
	e.State = Done
	e.Effects = c.Effects
	if failure != nil {
		e.State = Failed
		e.Error = escape.Shortened(failure.Error(), maxText)
		after = nil
	}
	var beforeErr, afterErr error
	e.Before, beforeErr = content(before)
	e.After, afterErr = content(after)
	// Write the line even if its states could not be encoded, because that is better than no line.
	if err := errors.Join(beforeErr, afterErr, c.log.write(detached(c.ctx), e)); err != nil {
		c.log.failed(&e, err) // only log it: the change was made, and the client must get its result
	}
}

// Begin is like Start, for a change without Effects. It returns the method [Change.End] of that
// change.
func (l *Log) Begin(ctx context.Context, e Entry) (end func(before, after any, failure error), err error) {
	c, err := l.Start(ctx, e)
	if err != nil {
		return nil, err
	}
	return c.End, nil
}

// SignedWith reports whether the request was signed with an access key, or with one of that key's
// temporary keys.
func (e *Entry) SignedWith(accessKey string) bool {
	if accessKey == "" {
		return false
	}
	return e.AccessKey == accessKey || e.ParentKey == accessKey
}

// maxText bounds the length of an entry's Subject and Error, which may quote any text of a request.
// It leaves room for the longest name of an object.
const maxText = 1400

// ViaRepair is the value of Entry.Via in the lines that object servers write about repairs. The
// field After of such a line says what was damaged.
const ViaRepair = "repair"

// Add stores lines about ostor's own changes, with one sync. The caller sets their ID and State.
func (l *Log) Add(ctx context.Context, entries ...Entry) error {
	if len(entries) == 0 {
		return nil
	}
	return l.write(detached(ctx), entries...)
}

// detached returns the context for writing a line that its request does not depend on. The write
// continues if the client disconnects, and the gateway does not hold the request while the mount
// hangs.
func detached(ctx context.Context) context.Context { return context.WithoutCancel(hold.Without(ctx)) }

// failed reports in the log of the process that a line of the audit log could not be written.
func (l *Log) failed(e *Entry, err error) {
	l.log.Error("the audit log lacks a line about a change", "action", e.Action, "subject", e.Subject,
		"user", e.User, "state", e.State, logkey.Error, err)
}

// content encodes the state before or after a change as JSON. It returns nil for nil.
func content(v any) (json.RawMessage, error) {
	if v == nil {
		return nil, nil
	}
	return encode(v)
}

// encode returns JSON without a line end. Characters of HTML stay as they are.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

const (
	// refusedEvery is the shortest time between two lines about refused requests of one user. All
	// unauthenticated senders together count as one user.
	refusedEvery = time.Second
	maxRefused   = 10_000 // bounds the number of users in Log.refused
)

// Refuse logs that a request was refused. If the user has had such a line within refusedEvery, or
// the mount does not answer, it only counts the request. The next line about a refusal has that
// count.
func (l *Log) Refuse(ctx context.Context, e Entry) {
	now := l.now()
	l.mu.Lock()
	if now.Sub(l.refused[e.User]) < refusedEvery {
		l.skipped++
		l.mu.Unlock()
		return
	}
	if len(l.refused) >= maxRefused {
		clear(l.refused)
	}
	l.refused[e.User] = now
	e.Skipped = l.skipped
	l.skipped = 0
	l.mu.Unlock()
	e.ID = cluster.NewObjectID().String()
	e.State = Refused
	if err := l.write(detached(ctx), e); err != nil {
		// The line is lost, so the next one counts this request and those that it was to report.
		l.mu.Lock()
		l.skipped += e.Skipped + 1
		l.mu.Unlock()
	}
}

func (l *Log) dir() string { return path.Join(Dir, l.host.String()) }

const (
	monthForm    = "2006-01"
	extension    = ".jsonl"
	lockName     = "lock"
	lockTries    = 500 // how often to try to get the lock, 10 ms apart
	maxLine      = 1 << 20
	writeTimeout = 5 * time.Second
)

var errHangs = fault.New(fault.Unavailable, "the audit log cannot be written, because its file system does not answer")

// write appends lines, each with the hash of the line before. It gives up after writeTimeout,
// unless the gateway holds the request while the mount hangs. The lines may still be written after
// an error.
func (l *Log) write(ctx context.Context, entries ...Entry) error {
	wait := writeTimeout
	// If another write has hung for writeTimeout already, do not wait that long again. Fail at
	// once, or let the gateway hold the request at once.
	if begun := l.begun.Load(); begun != 0 && time.Since(time.Unix(0, begun)) > writeTimeout {
		if hold.Of(ctx) == nil {
			return errHangs
		}
		wait = 0
	}
	ctx, cancel := held.ForMount(ctx, wait)
	defer cancel()

	// l.writeLock is a channel that serves as a mutex, so that the wait for it can be given up.
	select {
	case l.writeLock <- struct{}{}:
	case <-ctx.Done():
		return errHangs
	}
	l.begun.Store(time.Now().UnixNano())
	done := make(chan error, 1)
	// The goroutine ends when the file system answers. It keeps writeLock until then, so at most
	// one runs.
	go func() {
		lines, err := l.append(entries)
		// Pass each stored line to the webhook, if there is one.
		for i := 0; err == nil && l.send != nil && i < len(lines); i++ {
			l.send(lines[i])
		}
		l.begun.Store(0)
		<-l.writeLock
		done <- err
	}()
	select {
	case err := <-done:
		kind := fault.Unavailable
		if errors.Is(err, fault.NoSpace) {
			kind = fault.NoSpace
		}
		if err != nil {
			err = fault.Wrap(kind, err, "write the audit log")
		}
		return err
	case <-ctx.Done():
		return errHangs
	}
}

// tail caches the end of the newest file. The file stays open, so that writing a line needs few
// operations on the mount.
type tail struct {
	name     string
	file     fsbackend.File // nil if the end of the newest file must be looked up again
	end      int64
	previous string // hash of the last line
}

// close closes the file, if one is open, and forgets the cached end of the log.
func (t *tail) close() error {
	f := t.file
	*t = tail{}
	if f == nil {
		return nil
	}
	return f.Close()
}

// append adds lines to the log, under the lock that the processes of this host share. All lines go
// to the newest file, even if the clock was set back to an earlier month.
func (l *Log) append(entries []Entry) (lines [][]byte, err error) {
	lock, err := l.lock()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	now := l.now().UTC().Truncate(time.Millisecond)

	// First repeat any failed write that may still take effect. Then find the end of the log.
	pending, err := l.open(pendingName)
	if err != nil {
		return nil, err
	}
	defer func() { _ = pending.Close() }()
	if err := l.finishPending(pending); err != nil {
		return nil, err
	}
	if err := l.findTail(now.Format(monthForm) + extension); err != nil {
		return nil, errors.Join(err, l.tail.close())
	}

	// Encode the lines, each with the hash of the one before, and write them all at once.
	var all []byte
	previous := l.tail.previous
	for _, e := range entries {
		e.Time = now
		e.Previous = previous
		e.Action = redact.Text(e.Action)
		e.Subject = redact.Text(e.Subject)
		e.Error = redact.Text(e.Error)
		line, err := encode(e)
		if err != nil {
			return nil, err
		}
		if len(line) >= maxLine {
			return nil, fault.New(fault.TooLarge, "an entry of %d bytes", len(line))
		}
		lines = append(lines, line)
		all = append(append(all, line...), '\n')
		previous = hash(line)
	}
	if err := l.writeLines(pending, all); err != nil {
		return nil, errors.Join(err, l.tail.close()) // the next call reads the end of the file again
	}
	l.tail.end += int64(len(all))
	l.tail.previous = previous
	return lines, nil
}

// findTail sets l.tail to the end of the newest file, and starts a new file in a new month. month
// is the file name for the current month. The cached tail is kept, unless another process of this
// host has written since.
func (l *Log) findTail(month string) error {
	names, err := files(l.fs, l.dir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// Stay with the newest file if it is of a later month, as after the clock was set back.
	name := month
	if len(names) > 0 {
		name = max(name, names[len(names)-1])
	}

	// If the file still has the size that we know, nobody else has written.
	if t := &l.tail; t.file != nil && t.name == name && slices.Contains(names, name) {
		info, err := l.fs.Stat(path.Join(l.dir(), name))
		if err == nil && info.Size == t.end {
			return nil
		}
	}
	if err := l.tail.close(); err != nil {
		return err
	}

	// Find the last line, whose hash the next line needs. The newest file may have no line yet, so
	// go back through the files until one has a line.
	var last []byte
	for i := len(names) - 1; i >= 0 && last == nil; i-- {
		// An older file is only read. The file with the chosen name becomes l.tail, too.
		if names[i] != name {
			last, err = l.lastLine(names[i])
			if err != nil {
				return err
			}
			continue
		}
		last, err = l.openTail(name)
		if err != nil {
			return err
		}
	}
	if l.tail.file == nil { // the month has no file yet
		if _, err := l.openTail(name); err != nil {
			return err
		}
	}
	if last != nil {
		l.tail.previous = hash(last)
	}
	return nil
}

// openTail opens the newest file, makes it l.tail, and returns its last whole line. If a crash has
// left a partial line after that, it overwrites the partial line with spaces. It does not truncate
// the file: a truncation that fails may still happen later, and would then cut off new lines.
func (l *Log) openTail(name string) (last []byte, err error) {
	t := &l.tail
	t.name = name
	t.file, err = l.open(name)
	if err != nil {
		t.file = nil
		return nil, err
	}
	t.end, last, err = lastLine(t.file)
	if err != nil {
		return nil, err
	}
	size, err := t.file.Size()
	if err == nil && size > t.end {
		// The last byte of the partial line becomes a newline.
		_, err = t.file.WriteAt(append(bytes.Repeat([]byte{' '}, int(size-t.end-1)), '\n'), t.end)
		t.end = size
	}
	return last, err
}

// Close closes the file. It waits for a line that is being written, but not for a mount that hangs.
func (l *Log) Close() error {
	select {
	case l.writeLock <- struct{}{}: // takes the lock for writing, which is a channel
		defer func() { <-l.writeLock }()
		return l.tail.close()
	case <-time.After(writeTimeout):
		return errHangs
	}
}

// lock locks the host's lock file, which keeps the other processes of this host from writing.
// Closing the file unlocks it.
func (l *Log) lock() (f fsbackend.File, err error) {
	f, err = l.open(lockName)
	if err != nil {
		return nil, err
	}
	for try := 0; ; try++ {
		err = f.Lock()
		if err == nil {
			return f, nil
		}
		// fault.Exists means that another process has the lock.
		if !errors.Is(err, fault.Exists) || try == lockTries {
			return nil, errors.Join(err, f.Close())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// open opens a file in the directory of the host, or creates it.
func (l *Log) open(name string) (fsbackend.File, error) {
	name = path.Join(l.dir(), name)
	f, err := l.fs.Open(name)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	if err := l.fs.MkdirAll(l.dir()); err != nil {
		return nil, err
	}
	f, err = l.fs.Create(name)
	if errors.Is(err, fs.ErrExist) {
		f, err = l.fs.Open(name)
	}
	if err != nil {
		return nil, err
	}

	// Make the new name durable, and the directories above it, which may be new too.
	if err := errors.Join(l.fs.SyncDir(""), l.fs.SyncDir(Dir), l.fs.SyncDir(l.dir())); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func hash(line []byte) string {
	sum := sha256.Sum256(line)
	return hex.EncodeToString(sum[:])
}

// lastLine returns the last whole line in one of this host's files, or nil if it has none.
func (l *Log) lastLine(name string) (line []byte, err error) {
	f, err := l.fs.OpenRead(path.Join(l.dir(), name))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	_, line, err = lastLine(f)
	return line, err
}

// lastLine returns the last whole line of a file, and where it ends. line is nil when there is
// none.
//
// A power cut can leave parts of a line that was being written, even its end without its beginning.
// Such a line is not valid JSON, and is skipped. That loses nothing, because its write was never
// acknowledged.
func lastLine(f fsbackend.File) (end int64, line []byte, err error) {
	size, err := f.Size()
	if err != nil {
		return 0, nil, err
	}

	// Search backwards in a window at the end of the file, which grows until it has a valid line.
	for window := int64(64 << 10); ; window *= 8 {
		begin := max(0, size-window)
		b := make([]byte, size-begin)
		if _, err := f.ReadUncachedAt(b, begin); err != nil && err != io.EOF {
			return 0, nil, err
		}
		lines := bytes.SplitAfter(b, []byte("\n"))
		// "end" is the offset at which line i ends.
		end = size
		for i := len(lines) - 1; i >= 0; i-- {
			if i == 0 && begin > 0 {
				break // the window may begin in the middle of this line, so read a larger one
			}
			if text, whole := bytes.CutSuffix(lines[i], []byte("\n")); whole && json.Valid(text) {
				return end, text, nil
			}
			end -= int64(len(lines[i]))
		}
		if begin == 0 {
			return 0, nil, nil
		}
	}
}

// files returns the names of the monthly log files in a host's directory, the oldest first.
func files(fsys fsbackend.FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	return slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, extension) }), err
}
