package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/fstest/stalefs"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// history records the updates of a run in the order of the store: states[n] is the content after n
// updates.
type history struct {
	mu     sync.Mutex
	states []map[string]string
	acked  atomic.Int64 // number of the last update that was acknowledged
}

func newHistory() *history { return &history{states: []map[string]string{{}}} }

// update runs one random update and records it. The key "n" holds the number of the update. Keys
// that begin with "!" are volatile.
func (h *history) update(s *Store, r *rand.Rand, lazy bool) error {
	n := 0 // the number of this update
	fn := func(tx *Tx) error {
		last, _, err := tx.Get([]byte("n"))
		if err != nil {
			return err
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		n = 1
		if len(last) > 0 {
			n, _ = strconv.Atoi(string(last))
			n++
		}
		h.states = h.states[:n] // the function may run again: drop the state of an earlier run
		next := maps.Clone(h.states[n-1])
		set := func(k, v string) {
			tx.Put([]byte(k), []byte(v))
			next[k] = v
		}
		set("n", fmt.Sprint(n))

		// Make up to three changes, each a put or a delete of an ordinary or a volatile key.
		for range r.IntN(4) {
			k := fmt.Sprintf("k%02d", r.IntN(40))
			switch r.IntN(5) {
			case 0:
				tx.Delete([]byte(k))
				delete(next, k)
			case 1:
				set("!"+k, fmt.Sprintf("%d %s", n, strings.Repeat("p", r.IntN(1000))))
			case 2:
				tx.Delete([]byte("!" + k))
				delete(next, "!"+k)
			default:
				set(k, fmt.Sprintf("%d %s", n, strings.Repeat("v", r.IntN(200))))
			}
		}
		h.states = append(h.states, next)
		return nil
	}
	if lazy {
		return s.UpdateLazy(context.Background(), fn)
	}
	if err := s.Update(context.Background(), fn); err != nil {
		return err
	}
	// Raise acked to n, unless a later update was acknowledged first.
	for {
		old := h.acked.Load()
		if old >= int64(n) || h.acked.CompareAndSwap(old, int64(n)) {
			return nil
		}
	}
}

// sweeper returns a function for Options.Sweep that stores volatile entries in files, as the object
// server stores them in its blocks. Each call writes one file "swept-<generation>-<LSN>" to the top
// directory, encoded as a batch.
func sweeper(fsys fsbackend.FS, generation uint64) func(context.Context, uint64, iter.Seq2[[]byte, []byte]) error {
	return func(_ context.Context, lsn uint64, entries iter.Seq2[[]byte, []byte]) error {
		var ops []entry
		for k, v := range entries {
			ops = append(ops, entry{key: k, value: v})
		}
		if len(ops) == 0 {
			return nil
		}
		name := fmt.Sprintf("swept-%010d-%010d", generation, lsn)
		// A sweep may be repeated, so remove the file of an earlier try.
		if err := fsys.Remove(name); err != nil && !os.IsNotExist(err) {
			return err
		}
		f, err := fsys.Create(name)
		if err != nil {
			return err
		}
		defer f.Close()
		if _, err := f.WriteAt(appendBatch(nil, ops), 0); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
		return fsys.SyncDir("")
	}
}

// addSwept adds volatile entries to the map "got", which has the content of a store. It takes them
// from the files to which the function sweeper has moved them. It adds an entry only if "got" lacks
// it and "want" has it with the same value.
func addSwept(t *testing.T, fsys fsbackend.FS, got, want map[string]string) {
	t.Helper()
	names, err := fsys.List("")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasPrefix(name, "swept-") {
			continue
		}
		ops, err := decodeBatch(readFile(t, fsys, name))
		if err != nil {
			continue // the crash interrupted this sweep
		}
		for _, e := range ops {
			if k := string(e.key); !hasKey(got, k) && want[k] == string(e.value) {
				got[k] = want[k]
			}
		}
	}
}

func readFile(t *testing.T, fsys fsbackend.FS, name string) []byte {
	t.Helper()
	f, err := fsys.OpenRead(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return b
}

// crashOptions returns options with so small a log and memtable that checkpoints are frequent.
func crashOptions(fsys fsbackend.FS, o Owner) Options {
	opts := smallOptions(fsys, o)
	opts.SegmentBytes = 16 << 10
	opts.LogBytes = 96 << 10
	opts.MemtableBytes = 24 << 10
	opts.Sweep = sweeper(fsys, o.Generation())
	return opts
}

// verifyRecovered opens the store after a crash and compares it with the history: the content must
// be a complete state, at or after the update with the number acked. The host that opens the store
// has a stale cache, which shows the files of the file system in the parameter "earlier". The
// parameter "what" names the case in failures. verifyRecovered returns the store and the number of
// the recovered update.
func verifyRecovered(t *testing.T, fsys, earlier *memfs.FS, o *fake.Owner, h *history, acked int64,
	what string) (s *Store, state int) {
	t.Helper()
	opts := crashOptions(fsys, o)
	opts.FS = stalefs.Old(fsys, earlier)
	s, err := Open(context.Background(), opts)
	if err != nil {
		t.Fatalf("%s: open: %v", what, err)
	}

	// The key "n" says which update the store has recovered.
	got := contents(t, s)
	n := 0
	if v, ok := got["n"]; ok {
		fmt.Sscan(v, &n)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if int64(n) < acked || n >= len(h.states) {
		t.Fatalf("%s: recovered update %d, acknowledged %d, made %d", what, n, acked, len(h.states)-1)
	}
	want := h.states[n]
	addSwept(t, fsys, got, want)
	// The store must have no key that the expected state lacks. Swept entries may come back from a
	// log that was not recycled yet, but deleted keys of the tree must not.
	for k := range got {
		if !hasKey(want, k) {
			t.Fatalf("%s: update %d: %q is there", what, n, k)
		}
	}
	if !maps.Equal(got, want) {
		for k, v := range want {
			if got[k] != v {
				t.Errorf("%s: update %d: %q: got %.20q, want %.20q", what, n, k, got[k], v)
			}
		}
		t.FailNow()
	}
	return s, n
}

// TestCrashAtEverySync simulates a power cut at every sync of a run, with several choices of which
// unsynced writes reached the disk. A new generation must recover each result. For some of them,
// the test cuts that generation's power before its first checkpoint, and recovers again.
func TestCrashAtEverySync(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	updates := 60
	randomKeeps := 2 // random choices of unsynced writes at each sync
	if os.Getenv("OSTOR_CRASH") == "long" {
		updates = 400
		randomKeeps = 4
	}
	type crash struct {
		fsys    *memfs.FS
		earlier *memfs.FS // the old files that the recovering host has in its cache
		acked   int64
		what    string
	}
	var mu sync.Mutex
	var crashes []crash
	var states []*memfs.FS // the files at each sync, as other hosts saw them
	h := newHistory()
	fsys := newFS(t)
	points := 0
	// At each sync, save what a power cut would leave, and pick an earlier state as the stale
	// cache.
	fsys.OnSync(func(op, name string) {
		mu.Lock()
		defer mu.Unlock()
		points++
		keeps := []memfs.Keep{memfs.Nothing, memfs.Everything}
		for range randomKeeps {
			keeps = append(keeps, memfs.Some(r.Uint64()))
		}
		states = append(states, fsys.CrashClone(memfs.Everything))
		for i, k := range keeps {
			// Read the number of the last acknowledged update before the clone is made. The clone
			// need not contain updates that are acknowledged later.
			acked := h.acked.Load()
			crashes = append(crashes, crash{fsys.CrashClone(k), states[r.IntN(len(states))], acked,
				fmt.Sprintf("point %d (%s %s) keep %d", points, op, path.Base(name), i)})
		}
	})

	// Run updates, with a checkpoint, a kill or a clean restart now and then.
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, crashOptions(fsys, own))
	wr := testseed.Rand(t)
	for i := range updates {
		switch {
		case i%29 == 28:
			if err := s.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
		case i%23 == 22:
			// Kill the owner, and go on as the next generation. A durable update comes first, so
			// that no lazy update is lost and the history stays valid.
			const lazy = false
			if err := h.update(s, wr, lazy); err != nil {
				t.Fatal(err)
			}
			own.Lose()
			own = &fake.Owner{Gen: own.Gen + 1}
			old := s
			s = mustOpen(t, crashOptions(fsys, own))
			old.abandon()
		case i%37 == 36: // restart cleanly
			mustClose(t, s)
			own = &fake.Owner{Gen: own.Gen + 1, Prior: own.Gen}
			s = mustOpen(t, crashOptions(fsys, own))
		}
		lazy := wr.IntN(4) == 0
		if err := h.update(s, wr, lazy); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, s)
	fsys.OnSync(nil)
	t.Logf("%d updates, %d sync points, %d crashes", updates, points, len(crashes))

	// Recover from each power cut. A quick run tries only one out of five.
	try := longtest.Sample(t, 5)
	for i, c := range crashes {
		if !try() {
			continue
		}
		next := &fake.Owner{Gen: own.Gen + 1}
		// n is the number of the last update that the recovered store contains.
		s, n := verifyRecovered(t, c.fsys, c.earlier, next, h, c.acked, c.what)
		if s.Home() != next.Gen {
			t.Fatalf("%s: home is %d after a kill, want %d", c.what, s.Home(), next.Gen)
		}
		if i%3 != 0 {
			s.abandon()
			continue
		}

		// After every third recovery, make a few updates, cut the power again, and then restart
		// cleanly.
		after := &history{states: slices.Clone(h.states[:n+1])}
		ar := rand.New(rand.NewPCG(uint64(i), 2))
		const lazy = false
		for range 3 {
			if err := after.update(s, ar, lazy); err != nil {
				t.Fatal(err)
			}
		}
		second := c.fsys.CrashClone(memfs.Some(uint64(i)))
		s.abandon()
		s, _ = verifyRecovered(t, second, c.earlier, &fake.Owner{Gen: own.Gen + 2}, after,
			after.acked.Load(), c.what+", second")
		mustClose(t, s)
		s, _ = verifyRecovered(t, second, second.CrashClone(memfs.Everything),
			&fake.Owner{Gen: own.Gen + 3, Prior: own.Gen + 2}, after, after.acked.Load(),
			c.what+", inherited")
		mustClose(t, s)
	}
}

// abandon ends a store's goroutines without a checkpoint, like a kill.
func (s *Store) abandon() {
	s.writer <- struct{}{} // takes the writer lock
	s.closed = true
	<-s.writer
	s.ckpt.cancel()
	s.ckpt.wg.Wait()
	_ = s.redo.Close(context.Background())
	_ = s.tree.Close()
}
