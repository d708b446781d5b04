package traffic

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/checksum"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// Dir has the files of all gateways.
const Dir = "usage"

// FlushEvery is the time between two writes of the log. A gateway that dies loses the counts that
// it has collected since its last write.
const FlushEvery = 5 * time.Second

// Key says whose requests to which bucket are counted together.
type Key struct {
	Bucket  string         `json:"bucket,omitempty"`
	Created int64          `json:"created,omitempty"` // when the bucket was created, in seconds since 1970
	User    cluster.UserID `json:"user,omitzero"`
	Owner   cluster.UserID `json:"owner,omitzero"` // the bucket's owner; 0 in the files of release 0.5.0
}

// Counts has the number of requests of each kind, and the bytes of the bodies that were received
// and sent.
type Counts struct {
	Get    int64 `json:"get,omitempty"`
	Put    int64 `json:"put,omitempty"`
	List   int64 `json:"list,omitempty"`
	Delete int64 `json:"delete,omitempty"`
	Other  int64 `json:"other,omitempty"`
	In     int64 `json:"in,omitempty"`
	Out    int64 `json:"out,omitempty"`
}

// Add adds other counts.
func (c *Counts) Add(o Counts) {
	c.Get += o.Get
	c.Put += o.Put
	c.List += o.List
	c.Delete += o.Delete
	c.Other += o.Other
	c.In += o.In
	c.Out += o.Out
}

// Item has the counts of a key.
type Item struct {
	Key
	Counts
}

// Options of Open.
type Options struct {
	FS      fsbackend.FS
	Gateway cluster.ServiceID
	Period  time.Duration
	// On reports whether counting is turned on. It is called before each write of the log. While it
	// returns false, nothing is counted.
	On func() bool
	// Keep returns how long files are kept.
	Keep   func() time.Duration
	Now    func() time.Time // nil = time.Now
	Logger *slog.Logger
}

// Log counts the requests of one gateway.
type Log struct {
	o    Options
	jobs worker.Group
	// The channel "wake" wakes the background job when the first request is counted, and when the
	// counts have very many keys.
	wake chan struct{}
	once sync.Once // runs Close only once

	mu    sync.Mutex
	new   batch // the counts since the last write
	ended batch // unwritten counts of a period that has ended

	// Only the background job, which writes the log, uses these fields.
	// The field "collecting" is set while the job lets counts collect for FlushEvery before it
	// writes them.
	collecting bool
	name       string    // the name of the period's file without extension, or ""
	end        time.Time // the end of the current period
	// crowded is set if the period has many files. Close then pauses the log instead of ending it,
	// so that the next gateway continues it: see pause.go.
	crowded bool
	file    fsbackend.File // the log of the current period; nil if it must be opened again
	size    int64          // how many bytes of the log are durable
	total   map[Key]Counts // the counts of the whole period; nil if there are too many keys
	line    []byte         // the line that is not durable yet; a retry writes it at the same offset
	added   map[Key]Counts // the counts that the field "line" encodes
	counted time.Time      // when the first of the requests in the field "line" was counted
}

// batch has counts that wait for their write.
type batch struct {
	counts     map[Key]Counts
	first, end time.Time // the time of the first count, and the end of its period
}

const (
	// maxKeys bounds the maps of counts. Once a map is full, the counts of further keys are added
	// to the empty key.
	maxKeys = 100_000
	// maxLogBytes is the size at which a log is ended before its period is over.
	maxLogBytes = 64 << 20
)

// Open starts a Log. It makes no file before the first request.
func Open(o Options) *Log {
	if o.Now == nil {
		o.Now = time.Now
	}
	l := &Log{o: o, wake: make(chan struct{}, 1)}
	l.jobs.Start(context.Background(), worker.Job{Name: "traffic", First: worker.Idle, Wake: l.wake, Run: l.round,
		Retry: worker.Backoff{First: FlushEvery, Max: FlushEvery}, Log: o.Logger, Warning: flushWarning})
	return l
}

const flushWarning = "cannot store the usage of users and buckets, will retry"

// Jobs describes the background job.
func (l *Log) Jobs() []worker.Status { return l.jobs.Status() }

// Count adds the counts of a request to those of its key. It does no I/O.
func (l *Log) Count(k Key, c Counts) {
	l.mu.Lock()
	now := l.o.Now()

	// The batch l.new collects the counts since the last write. When its period has ended, move it
	// to l.ended and begin another batch, unless l.ended still waits to be written.
	if l.ended.counts == nil && !now.Before(l.new.end) {
		l.ended = l.new
		l.new = batch{}
	}
	if l.new.counts == nil {
		l.new = batch{map[Key]Counts{}, now, l.endOf(now)}
	}
	n := len(l.new.counts)
	sum, known := l.new.counts[k]
	// If the batch has too many keys, add the counts of each further key to the empty key.
	if !known && n >= maxKeys {
		k = Key{}
		sum = l.new.counts[k]
	}
	sum.Add(c)
	l.new.counts[k] = sum
	l.mu.Unlock()

	// Wake the job that writes the log at the first count, and again if the map threatens to
	// overflow.
	isHalfFull := n == maxKeys/2 && !known
	if n == 0 || isHalfFull {
		pause.Wake(l.wake)
	}
}

// endOf returns the end of the period that contains t.
func (l *Log) endOf(t time.Time) time.Time { return t.Truncate(l.o.Period).Add(l.o.Period) }

// Close writes the last counts and ends the period, unless the next gateway should continue it.
func (l *Log) Close() {
	l.once.Do(func() {
		l.jobs.Stop()
		if err := l.flush(); err != nil {
			l.o.Logger.Warn(flushWarning, logkey.Error, err)
		} else if l.name != "" && l.crowded {
			// The period has many files already, so let the next gateway continue this one.
			l.pause()
			return
		}
		l.endPeriod()
	})
}

// round is one run of the background job. It writes the waiting counts once FlushEvery has passed
// since the first of them, or sooner if they have very many keys. While there are no requests, the
// job sleeps until the end of the period.
func (l *Log) round(context.Context) (time.Duration, error) {
	l.mu.Lock()
	keys := len(l.new.counts)
	l.mu.Unlock()
	if !l.collecting && keys > 0 && keys <= maxKeys/2 {
		l.collecting = true
		return FlushEvery, nil
	}
	err := l.flush()
	l.collecting = err != nil // a retry need not wait for FlushEvery a second time
	if l.name == "" {
		return worker.Idle, err
	}
	// Add jitter, so that the gateways do not all end their periods at the same moment.
	return l.end.Sub(l.o.Now()) + rand.N(overAfter/2), err
}

// flush writes what was counted since the last call. After an error it must be called again.
func (l *Log) flush() error {
	// First retry the line that an earlier call has failed to write.
	if l.line != nil {
		if err := l.write(); err != nil {
			return err
		}
	}
	// Up to two batches of counts wait: that of a period that has ended, and that of the current
	// period. Write each batch as one line, or drop it if counting is switched off.
	for range 2 {
		b := l.take()
		if len(b.counts) == 0 || !l.o.On() {
			continue
		}
		l.line = encode(b.counts)
		l.added = b.counts
		l.counted = b.first
		// The line goes into a new file if it belongs to a later period, or if the log is full.
		if !l.bookedAt().Before(l.end) || l.size >= maxLogBytes {
			l.endPeriod()
		}
		if err := l.write(); err != nil {
			return err
		}
	}
	// End the current period if its time is over.
	if !l.o.Now().Before(l.end) {
		l.endPeriod()
	}
	return nil
}

// take removes and returns the oldest batch of counts that waits for its write.
func (l *Log) take() batch {
	l.mu.Lock()
	defer l.mu.Unlock()
	oldest := &l.ended
	if oldest.counts == nil {
		oldest = &l.new
	}
	b := *oldest
	*oldest = batch{}
	return b
}

// bookedAt returns a time that lies in the period to which the counts in l.line are added. That is
// normally the period in which the requests were made. But if that period ended so long ago that
// readers may soon take it as complete, the counts go into the current period.
func (l *Log) bookedAt() time.Time {
	if now := l.o.Now(); now.Sub(l.endOf(l.counted)) > overAfter/2 {
		return now
	}
	return l.counted
}

// write appends l.line to the log of the current period, and syncs the log. It first begins a
// period if there is none. A retry counts nothing twice, because it writes the same bytes at the
// same offset.
func (l *Log) write() error {
	if l.name == "" {
		if err := l.beginPeriod(); err != nil {
			return err
		}
	}
	if l.file == nil {
		f, err := l.o.FS.Open(l.name + ".log")
		// If somebody has read and deleted the period, forget the period and the unwritten line.
		if errors.Is(err, fs.ErrNotExist) {
			l.name = ""
			l.line = nil
			l.added = nil
			return nil
		}
		if err != nil {
			return err
		}
		l.file = f
	}
	_, err := l.file.WriteAt(l.line, l.size)
	if err == nil {
		err = l.file.Datasync()
	}
	if err != nil {
		l.drop()
		return err
	}

	// The line is durable. Add its counts, which are in l.added, to the totals of the period. The
	// totals are given up (set to nil) once they have too many keys.
	l.size += int64(len(l.line))
	if l.total != nil {
		for k, c := range l.added {
			sum := l.total[k]
			sum.Add(c)
			l.total[k] = sum
		}
		if len(l.total) > maxKeys {
			l.total = nil
		}
	}
	l.line = nil
	l.added = nil
	return nil
}

// drop closes the file of the log, if it is open. The next write opens it again.
func (l *Log) drop() {
	if l.file != nil {
		_ = l.file.Close()
		l.file = nil
	}
}

const timeForm = "20060102T150405Z"

// dir returns the directory with this gateway's files.
func (l *Log) dir() string { return Dir + "/" + l.o.Gateway.String() }

// beginPeriod continues a paused log, or else creates the next log and removes old files. A new
// period begins with its first request, and ends at a multiple of Options.Period.
func (l *Log) beginPeriod() error {
	if err := l.makeDir(); err != nil {
		return err
	}
	// "now" is normally the time at which the unwritten requests were counted, and not the time of
	// the clock.
	now := l.bookedAt().UTC()
	if l.resume(now) {
		return nil
	}

	// The name has the start time. If it is taken, try the next second, for up to a minute.
	for start := now.Truncate(time.Second); ; start = start.Add(time.Second) {
		end := l.endOf(start)
		name := fmt.Sprintf("%s/%s-%d", l.dir(), start.Format(timeForm), int(end.Sub(start).Seconds()))
		f, err := l.o.FS.Create(name + ".log")
		// If a .sum file has this name, another gateway with the same id has already used the name,
		// and has ended its period. So treat the name as taken.
		if err == nil && exists(l.o.FS, name+".sum") {
			err = errors.Join(f.Close(), l.o.FS.Remove(name+".log"), fs.ErrExist)
		}
		if err == nil {
			l.name = name
			l.end = end
			l.file = f
			l.size = 0
			l.total = map[Key]Counts{}
			break
		}
		if !errors.Is(err, fs.ErrExist) || start.Sub(now) > time.Minute {
			return err
		}
	}
	// Make the new file durable. If that fails, forget the period, so that the next write begins
	// another.
	if err := l.o.FS.SyncDir(l.dir()); err != nil {
		l.drop()
		l.name = ""
		return err
	}
	removeOld(l.o.FS, l.o.Gateway.String(), now, l.o.Keep())
	return nil
}

// makeDir creates the directory of this gateway if it is missing.
func (l *Log) makeDir() error {
	if exists(l.o.FS, l.dir()) {
		return nil
	}
	if err := l.o.FS.MkdirAll(l.dir()); err != nil {
		return err
	}
	// Make both new directories durable: Dir in the root of the file system, and the gateway's
	// directory in Dir.
	return errors.Join(l.o.FS.SyncDir(""), l.o.FS.SyncDir(Dir))
}

// endPeriod replaces the log of the current period by a file with its sums. If that fails, the log
// stays, and readers get the same counts from it.
func (l *Log) endPeriod() {
	name := l.name
	total := l.total
	l.drop()
	l.name = ""
	l.end = time.Time{}
	l.size = 0
	l.total = nil
	if name == "" || total == nil {
		return
	}
	if err := writeSums(l.o.FS, name, total); err != nil {
		l.o.Logger.Warn("cannot store the sums of a period", logkey.Error, err)
	}
}

// writeSums writes the totals of a period to name.sum, and removes name.log once the sums are
// durable.
func writeSums(fsys fsbackend.FS, name string, total map[Key]Counts) error {
	if !exists(fsys, name+".log") {
		return nil // somebody has read and deleted the period
	}
	f, err := fsys.Create(name + ".sum")
	if err != nil {
		return err
	}
	_, err = f.WriteAt(encode(total), 0)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return err
	}
	if err := fsys.SyncDir(path.Dir(name)); err != nil {
		return err
	}
	err = fsys.Remove(name + ".log")
	if errors.Is(err, fs.ErrNotExist) { // somebody has deleted the period meanwhile
		err = fsys.Remove(name + ".sum")
	}
	return err
}

// encode returns a line with the counts: a checksum of 8 hexadecimal digits, a space, and the items
// as JSON.
func encode(counts map[Key]Counts) []byte {
	items := make([]Item, 0, len(counts))
	for k, c := range counts {
		items = append(items, Item{k, c})
	}
	slices.SortFunc(items, compare)
	b, err := json.Marshal(items)
	if err != nil {
		panic(err) // strings and numbers always marshal
	}
	return fmt.Appendf(nil, "%08x %s\n", checksum.CRC32C(b), b)
}

// compare orders items by the bucket's name, its creation time, the user who sent the requests, and
// the bucket's owner.
func compare(a, b Item) int {
	if c := strings.Compare(a.Bucket, b.Bucket); c != 0 {
		return c
	}
	if a.Created != b.Created {
		// Clamp the difference to -1 or 1.
		return int(min(max(a.Created-b.Created, -1), 1))
	}
	return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Owner, b.Owner))
}

// decode adds the counts of all complete lines in b to sum, and returns the number of valid lines.
// Each line has a checksum of 8 digits, a space, and JSON.
func decode(b []byte, sum map[Key]Counts) (lines int) {
	for {
		line, rest, complete := bytes.Cut(b, []byte("\n"))
		if !complete {
			return lines
		}
		b = rest
		var items []Item
		// The checksum is line[:8], and covers the JSON in line[9:].
		if len(line) < 9 || fmt.Sprintf("%08x", checksum.CRC32C(line[9:])) != string(line[:8]) ||
			json.Unmarshal(line[9:], &items) != nil {
			continue // skip a damaged line; the other lines are still right
		}
		lines++
		for _, item := range items {
			c := sum[item.Key]
			c.Add(item.Counts)
			sum[item.Key] = c
		}
	}
}
