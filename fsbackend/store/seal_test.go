package store

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/redolog"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
)

// TestSealWhileOwnerGoesOn lets the former owner continue to write while its log is sealed: between
// the two reads of the log, it ends a segment and begins the next one. These later writes are
// ignored and are not taken for damage. (The simulation found this error with seed 4458 of
// TestOwnership in a campaign from 4242: "want records up to LSN 221, got up to LSN 220".)
func TestSealWhileOwnerGoesOn(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	var states []*memfs.FS // after each update
	for i := range 60 {
		mustUpdate(t, s, put(fmt.Sprint("k", i), strings.Repeat("v", 3000)))
		states = append(states, fsys.CrashClone(memfs.Everything))
	}
	s.abandon()
	for i := 0; i+3 < len(states); i++ {
		at := states[i].CrashClone(memfs.Everything)
		later := logsOf(t, states[i+3])
		var once atomic.Bool
		at.BeforeSync(func(_, name string) { // of the first log file: the first read is over
			if strings.Contains(name, "/log-") && !once.Swap(true) {
				replaceLogs(at, later)
			}
		})
		o := smallOptions(at, &fake.Owner{Gen: 2})
		next, err := Open(context.Background(), o)
		if err != nil {
			t.Fatalf("after update %d: %v", i, err)
		}
		wantUpdates(t, next, i+1, fmt.Sprint("after update ", i))
		if !once.Load() {
			t.Errorf("after update %d: the former owner did not continue", i)
		}
		next.abandon()
	}
}

// wantUpdates checks that the store has the first n keys k0, k1 and so on.
func wantUpdates(t *testing.T, s *Store, n int, when string) {
	t.Helper()
	got := contents(t, s)
	for i := range n {
		if k := fmt.Sprint("k", i); !hasKey(got, k) {
			t.Errorf("%s: %s is missing", when, k)
		}
	}
}

// logsOf returns the content of each log file of generation 1.
func logsOf(t *testing.T, fsys *memfs.FS) map[string]string {
	t.Helper()
	m := map[string]string{}
	names, err := fsys.List(fsbackend.GenerationDir(testDir, 1))
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		if strings.HasPrefix(n, "log-") {
			name := fsbackend.GenerationDir(testDir, 1) + "/" + n
			m[name] = string(readFile(t, fsys, name))
		}
	}
	return m
}

// replaceLogs overwrites the log files that exist.
func replaceLogs(fsys *memfs.FS, logs map[string]string) {
	for name, b := range logs {
		f, err := fsys.Open(name)
		if err != nil {
			continue // this state does not have the file yet
		}
		_, _ = f.WriteAt([]byte(b), 0)
		_ = f.Close()
	}
}

// openHook calls opened before it opens a log file for reading.
type openHook struct {
	*memfs.FS
	opened func()
}

func (h openHook) OpenRead(name string) (fsbackend.File, error) {
	if strings.Contains(name, "/log-") {
		h.opened()
	}
	return h.FS.OpenRead(name)
}

// TestPowerCutDuringSeal loses the last update while the log is read for the first time, at each of
// its steps. The update was written and not durable. If it had begun a new segment, the header of
// that segment disappears after it was found. (The simulation found this error with seed
// 189713605104 of TestOwnership: "want sequence 5, got another or none".)
func TestPowerCutDuringSeal(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	before := fsys
	cuts := 0
	for i := range longtest.Size(t, 8, 30) {
		mustUpdate(t, s, put(fmt.Sprint("k", i), strings.Repeat("v", 3000)))
		after := fsys.CrashClone(memfs.Everything)
		for step, cut := 1, i > 0; cut; step++ {
			at := after.CrashClone(memfs.Everything)
			opened := 0
			var durable atomic.Bool // the first read is over; goroutines of the store sync later
			cut = false
			at.BeforeSync(func(_, _ string) { durable.Store(true) })
			o := smallOptions(at, &fake.Owner{Gen: 2})
			o.FS = openHook{at, serialized(func() {
				if durable.Load() {
					return
				}
				opened++
				if opened == step {
					replaceLogs(at, logsOf(t, before))
					cut = true
					cuts++
				}
			})}
			next, err := Open(context.Background(), o)
			if err != nil {
				t.Fatalf("after update %d, power cut at step %d: %v", i, step, err)
			}
			wantUpdates(t, next, i, fmt.Sprintf("after update %d, power cut at step %d", i, step))
			next.abandon()
		}
		before = after
	}
	s.abandon()
	if want := longtest.Size(t, 15, 100); cuts < want {
		t.Errorf("%d power cuts, want at least %d", cuts, want)
	}
}

// TestOwnerGoesOnDuringSecondRead is like TestSealWhileOwnerGoesOn, but the former owner writes
// later: at each step of the second read. It begins a segment that was unused at the first one.
func TestOwnerGoesOnDuringSecondRead(t *testing.T) {
	t.Parallel()
	var states []*memfs.FS // after each update
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 1}))
		for i := range 10 {
			mustUpdate(t, s, put(fmt.Sprint("k", i), strings.Repeat("v", 4000)))
			synctest.Wait() // for the next segment
			states = append(states, fsys.CrashClone(memfs.Everything))
		}
		s.abandon()
	})
	steps := 0
	for i := 0; i+3 < len(states); i++ {
		later := logsOf(t, states[i+3])
		for step, done := 1, false; !done; step++ {
			at := states[i].CrashClone(memfs.Everything)
			opened := 0
			var second atomic.Bool
			at.BeforeSync(func(_, name string) {
				if strings.Contains(name, "/log-") {
					second.Store(true) // the first read is over
				} else if strings.HasSuffix(name, "/"+fsbackend.ManifestName) {
					second.Store(false)
				}
			})
			done = true
			o := openOptions(at, &fake.Owner{Gen: 2})
			o.FS = openHook{at, serialized(func() {
				if !second.Load() {
					return
				}
				opened++
				if opened == step {
					replaceLogs(at, later)
					done = false
					steps++
				}
			})}
			when := fmt.Sprintf("after update %d, step %d", i, step)
			next, err := Open(t.Context(), o)
			if err != nil {
				t.Fatalf("%s: %v", when, err)
			}
			wantUpdates(t, next, i+1, when)
			next.abandon()
		}
	}
	if steps < 20 {
		t.Errorf("%d steps, want more", steps)
	}
}

// TestNewSegmentDuringSeal has an owner that begins a segment after its logs were read and synced.
// The logs of the generation before it have a segment of the same number. The new owner must not
// serve the later record, because a power cut can still take it away.
func TestNewSegmentDuringSeal(t *testing.T) {
	t.Parallel()
	fsys, n := killedOwners(t, 1)
	var at *memfs.FS
	later := map[string]string{}
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 2}))
		for range 3 { // they fill the first segment
			mustLog(t, s, put(fmt.Sprint("k", n), strings.Repeat("v", 4000)))
			n++
		}
		synctest.Wait()
		at = fsys.CrashClone(memfs.Everything)
		mustLog(t, s, put("kx", strings.Repeat("v", 4000)))
		for number := range uint64(2) {
			name := fsbackend.GenerationDir(testDir, 2) + "/" + redolog.SegmentName(number+1)
			later[name] = string(readFile(t, fsys, name))
		}
		s.abandon()
	})
	at.BeforeSync(func(_, name string) {
		if strings.HasSuffix(name, "2/"+reserveName) { // it comes after the logs
			replaceLogs(at, later)
		}
	})
	s := mustOpen(t, openOptions(at, &fake.Owner{Gen: 3}))
	at.BeforeSync(nil)
	s.abandon()
	s = mustOpen(t, openOptions(at.CrashClone(memfs.Nothing), &fake.Owner{Gen: 4}))
	wantUpdates(t, s, n, "after a power cut")
	s.abandon()
}

// serialized returns f for files that are opened at the same time.
func serialized(f func()) func() {
	var mu sync.Mutex
	return func() {
		mu.Lock()
		defer mu.Unlock()
		f()
	}
}
