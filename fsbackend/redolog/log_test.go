package redolog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

// bytesPayload is a payload of plain bytes.
type bytesPayload []byte

func (p bytesPayload) PayloadBytes() int             { return len(p) }
func (p bytesPayload) AppendPayload(b []byte) []byte { return append(b, p...) }

const testDir = "gen/0000000001"

// newFS returns a file system in memory, in which testDir exists and is durable.
func newFS(t testing.TB) *memfs.FS {
	fsys := memfs.New()
	if err := fsys.MkdirAll(testDir); err != nil {
		t.Fatal(err)
	}
	for _, d := range []string{"", "gen"} {
		if err := fsys.SyncDir(d); err != nil {
			t.Fatal(err)
		}
	}
	return fsys
}

// testOptions returns the options of a silent log of generation 1, with at most four small
// segments.
func testOptions(fsys fsbackend.FS) Options {
	return Options{
		FS:           fsys,
		Dir:          testDir,
		Home:         1,
		Generation:   1,
		SegmentBytes: 16 << 10,
		MaxSegments:  4,
		Logger:       slog.New(slog.NewTextHandler(io.Discard, nil)),
	}
}

func mustOpen(t testing.TB, o Options) *Log {
	t.Helper()
	l, err := Open(context.Background(), o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// add takes the log's lock, and appends a record with the payload p.
func (l *Log) add(p []byte, lazy bool) (LSN, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Append(bytesPayload(p), lazy)
}

// payload returns the content of record n in these tests. Its length varies with n.
func payload(n LSN) []byte { return fmt.Appendf(nil, "record %d %0*d", n, int(n*7%300), 0) }

// readAllRecords reads and verifies the records with an LSN above the parameter "after", as a new
// owner does. It returns the LSN of the last one.
func readAllRecords(t testing.TB, fsys fsbackend.FS, after LSN) (last LSN, err error) {
	t.Helper()
	const home = 1
	all, err := List(fsys, testDir, home)
	if err != nil {
		return 0, err
	}
	segs, err := Relevant(all, after)
	if err != nil {
		return 0, err
	}
	last = after
	for i := range segs {
		const noLimit = 0
		err := segs[i].Read(fsys, noLimit, after, func(r *Record) error {
			if want := payload(r.LSN); string(r.Payload) != string(want) {
				return fmt.Errorf("record %d: got %q, want %q", r.LSN, r.Payload, want)
			}
			last = max(last, r.LSN)
			return nil
		})
		if err != nil {
			return 0, err
		}
		// Each segment must begin where the previous one ends.
		if i+1 < len(segs) && segs[i].Last+1 != segs[i+1].Header.First {
			return 0, fmt.Errorf("%s ends at %d, the next begins at %d: %w", segs[i].Name(), segs[i].Last,
				segs[i+1].Header.First, fault.Corrupt)
		}
	}
	return last, CheckUnused(fsys, all, home, last)
}

// TestCrashAtEverySync cuts the power at each sync while segments are recycled. The log must then
// be a prefix of the appended records, with all records that were durable.
func TestCrashAtEverySync(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	fsys := newFS(t)
	type crash struct {
		fsys           *memfs.FS
		durable, after LSN // the newest durable record and the newest recycled record, at the crash
	}
	var mu sync.Mutex // guards crashes, l and recycled
	var crashes []crash
	var l *Log
	var recycled LSN

	// At each sync, save four states that a power cut could leave. The log's goroutines call this
	// hook, so it has its own random source, which mu guards.
	keep := rand.New(rand.NewPCG(r.Uint64(), 1))
	fsys.OnSync(func(op, name string) {
		mu.Lock()
		defer mu.Unlock()
		some := memfs.Some(keep.Uint64())
		other := memfs.Some(keep.Uint64())
		for _, k := range []memfs.Keep{memfs.Nothing, memfs.Everything, some, other} {
			var durable LSN
			if l != nil { // l is nil during Open.
				durable = l.Durable()
			}
			crashes = append(crashes, crash{fsys.CrashClone(k), durable, recycled})
		}
	})
	o := testOptions(fsys)
	opened := mustOpen(t, o)
	mu.Lock()
	l = opened
	mu.Unlock()

	// Append records, and recycle all segments whenever the log is full.
	var last LSN
	for last < 600 {
		lazy := r.IntN(3) == 0
		lsn, err := l.add(payload(last+1), lazy)
		if errors.Is(err, fault.NoSpace) {
			if err := l.Wait(t.Context(), last); err != nil {
				t.Fatal(err)
			}
			mu.Lock()
			recycled = last
			mu.Unlock()
			if err := l.Recycle(last); err != nil {
				t.Fatal(err)
			}
			waitRoom(t, l)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if lsn != last+1 {
			t.Fatalf("got LSN %d, want %d", lsn, last+1)
		}
		last = lsn
		if r.IntN(2) == 0 {
			if err := l.Wait(t.Context(), lsn); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := l.Durable(); got != last {
		t.Errorf("durable after close: got %d, want %d", got, last)
	}

	// Recover from each saved state.
	fsys.OnSync(nil)
	t.Logf("%d crashes, %+v", len(crashes), l.Stats())
	for i, c := range crashes {
		got, err := readAllRecords(t, c.fsys, c.after)
		if err != nil {
			t.Fatalf("crash %d: %v", i, err)
		}
		if got < c.durable {
			t.Fatalf("crash %d: read up to %d, durable was %d", i, got, c.durable)
		}
	}
}

// waitRoom waits until a segment is free.
func waitRoom(t testing.TB, l *Log) {
	t.Helper()
	for {
		l.mu.Lock()
		const payloadBytes, keepFree = 0, 0
		ok := l.FitsLocked(payloadBytes, keepFree) && len(l.free) > 0
		room, _ := l.RoomLocked()
		l.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-room:
		case <-time.After(time.Minute):
			t.Fatal("no segment became free")
		}
	}
}

// TestLazyRidesWithNext checks that lazy records start no commit, and are written with the next
// record that is not lazy.
func TestLazyRidesWithNext(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	o := testOptions(fsys)
	o.LazyDelay = time.Hour
	l := mustOpen(t, o)
	const lazy, urgent = true, false
	for range 5 {
		if _, err := l.add([]byte("lazy"), lazy); err != nil {
			t.Fatal(err)
		}
	}
	if s := l.Stats(); s.Commits != 0 || s.Durable != 0 {
		t.Errorf("lazy records were committed: %+v", s)
	}

	// One record that is not lazy takes the five lazy ones along.
	lsn, err := l.add([]byte("urgent"), urgent)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Wait(t.Context(), lsn); err != nil {
		t.Fatal(err)
	}
	if s := l.Stats(); s.Commits != 1 || s.Durable != 6 {
		t.Errorf("got %+v, want one commit of 6 records", s)
	}
	lsn, err = l.add([]byte("lazy"), lazy)
	if err != nil {
		t.Fatal(err)
	}
	// Waiting for a lazy record starts a commit.
	if err := l.Wait(t.Context(), lsn); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestLazyIsBounded checks that a lazy record is committed after LazyDelay, even if nobody waits
// for it.
func TestLazyIsBounded(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	synced := make(chan struct{}, 16)
	o := testOptions(fsys)
	o.LazyDelay = 5 * time.Millisecond
	l := mustOpen(t, o)
	fsys.OnSync(func(op, _ string) {
		if op == "datasync" {
			synced <- struct{}{}
		}
	})
	const lazy = true
	if _, err := l.add([]byte("lazy"), lazy); err != nil {
		t.Fatal(err)
	}
	select {
	case <-synced:
	case <-time.After(time.Minute):
		t.Fatal("a lazy record stayed in memory")
	}
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestAppendErrors checks the limit of a record's size, a cancelled Wait, and calls after Close.
func TestAppendErrors(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	l := mustOpen(t, testOptions(fsys))
	const lazy = false

	// A segment has 16 KiB, of which its header and the record's header take a part.
	if _, err := l.add(make([]byte, 16<<10), lazy); !errors.Is(err, fault.TooLarge) {
		t.Errorf("too large: got %v", err)
	}
	lsn, err := l.add(make([]byte, 16<<10-HeaderBytes-RecordHeaderBytes), lazy)
	if err != nil || lsn != 1 {
		t.Errorf("largest record: got %d, %v", lsn, err)
	}

	// A cancelled Wait may still succeed, if the record is durable by then.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.Wait(ctx, lsn); err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := l.add([]byte("x"), lazy); !errors.Is(err, fault.Unavailable) {
		t.Errorf("append after close: got %v", err)
	}
	if err := l.Wait(t.Context(), lsn); err != nil {
		t.Errorf("wait for a durable record after close: %v", err)
	}
}

// TestManyWriters checks order and durability with concurrent writers, and that they share commits.
func TestManyWriters(t *testing.T) {
	t.Parallel()
	// The number of shared commits depends on scheduling, so the best of several runs counts.
	const tries = 10
	for try := 1; ; try++ {
		s := manyWriters(t)
		if s.Commits <= s.Records/4 {
			return
		}
		if try == tries {
			t.Fatalf("%d commits for %d records in the last of %d tries", s.Commits, s.Records, tries)
		}
	}
}

// manyWriters lets concurrent writers append to a new log, checks the callbacks and the records,
// and returns the log's statistics.
func manyWriters(t *testing.T) Stats {
	t.Helper()
	fsys := newFS(t)
	o := testOptions(fsys)
	o.SegmentBytes = 1 << 20

	// Record the last LSN of each group, once when the group is closed and once when it is durable.
	var cuts, durables []LSN
	o.OnGroupEnd = func(last LSN) { cuts = append(cuts, last) }
	var l *Log
	o.OnDurable = func(last LSN) {
		durables = append(durables, last)
		if l.Durable() >= last {
			t.Errorf("Wait returned for record %d before OnDurable was called", last)
		}
	}
	l = mustOpen(t, o)
	const writers, each = 16, 200
	const lazy = false
	var wg sync.WaitGroup
	for range writers {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for range each {
				l.mu.Lock()
				lsn, err := l.Append(bytesPayload(payload(l.LastLocked()+1)), lazy)
				l.mu.Unlock()
				if err == nil {
					err = l.Wait(context.Background(), lsn)
				}
				if err != nil || l.Durable() < lsn {
					t.Errorf("record %d: %v, durable %d", lsn, err, l.Durable())
				}
			}
		}()
	}
	wg.Wait()
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	// Both callbacks must have seen the same groups, and all records must be readable.
	s := l.Stats()
	if s.Records != writers*each {
		t.Errorf("%d records by %d writers", s.Records, writers)
	}
	if fmt.Sprint(cuts) != fmt.Sprint(durables) || cuts[len(cuts)-1] != writers*each {
		t.Errorf("cuts and durable states differ: %d and %d", len(cuts), len(durables))
	}
	// No record has been recycled, so read all records after LSN 0.
	if last, err := readAllRecords(t, fsys, 0); err != nil || last != writers*each {
		t.Errorf("read back %d, %v", last, err)
	}
	return s
}
