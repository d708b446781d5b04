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

// TestSealWhileOwnerGoesOn lets the former owner continue to write while the new owner seals its
// log: between the two reads of the log, the former owner ends a segment and begins the next one.
// These later writes must not be taken for damage.
func TestSealWhileOwnerGoesOn(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	var states []*memfs.FS // the files after each update
	for i := range 60 {
		mustUpdate(t, s, put(fmt.Sprint("k", i), strings.Repeat("v", 3000)))
		states = append(states, fsys.CrashClone(memfs.Everything))
	}
	s.abandon()

	// Recover from each state, and let the log jump three updates ahead in the middle of the
	// recovery.
	for i := 0; i+3 < len(states); i++ {
		at := states[i].CrashClone(memfs.Everything)
		later := logsOf(t, states[i+3])
		var once atomic.Bool
		// The new owner syncs the first log file between its two reads.
		at.BeforeSync(func(_, name string) {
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

// replaceLogs overwrites files with the contents in logs, which maps paths to contents. It skips
// files that do not exist.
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

// openHook is a file system that calls the function opened before it opens a log file for reading.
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

// TestPowerCutDuringSeal loses the last update, which was written but not durable, while a new
// owner reads the log for the first time. It does so at each open of a log file in turn. If the
// update had begun a new segment, the header of that segment disappears after it was found. Open
// must succeed all the same.
func TestPowerCutDuringSeal(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	before := fsys // the files without the last update
	cuts := 0
	for i := range longtest.Size(t, 8, 30) {
		mustUpdate(t, s, put(fmt.Sprint("k", i), strings.Repeat("v", 3000)))
		after := fsys.CrashClone(memfs.Everything)
		// Cut the power at the first open of a log file, then at the second, and so on, until the
		// first read has no more opens.
		cut := i > 0
		for step := 1; cut; step++ {
			at := after.CrashClone(memfs.Everything)
			opened := 0
			// durable is set by the first sync, which ends the first read. It is atomic, because
			// goroutines of the store sync later too.
			var durable atomic.Bool
			cut = false
			at.BeforeSync(func(_, _ string) { durable.Store(true) })
			o := smallOptions(at, &fake.Owner{Gen: 2})
			o.FS = openHook{at, serialized(func() {
				if durable.Load() {
					return
				}
				opened++
				if opened == step {
					replaceLogs(at, logsOf(t, before)) // this is the power cut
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
// later: at each step of the second read in turn. It begins a segment that was unused during the
// first read.
func TestOwnerGoesOnDuringSecondRead(t *testing.T) {
	t.Parallel()
	var states []*memfs.FS // the files after each update
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 1}))
		for i := range 10 {
			mustUpdate(t, s, put(fmt.Sprint("k", i), strings.Repeat("v", 4000)))
			synctest.Wait() // wait until the log has prepared its next segment
			states = append(states, fsys.CrashClone(memfs.Everything))
		}
		s.abandon()
	})
	steps := 0
	for i := 0; i+3 < len(states); i++ {
		later := logsOf(t, states[i+3])
		// Let the former owner write at the first open of a log file in the second read, then at
		// the next open, and so on, until that read has no more opens.
		done := false
		for step := 1; !done; step++ {
			at := states[i].CrashClone(memfs.Everything)
			opened := 0
			var second atomic.Bool // set during the second read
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
					replaceLogs(at, later) // the log jumps three updates ahead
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

// TestNewSegmentDuringSeal has a former owner that begins a segment after the new owner has read
// and synced its logs. An even older generation has a segment of the same number. The new owner
// must not serve the late record, because a power cut can still lose it.
func TestNewSegmentDuringSeal(t *testing.T) {
	t.Parallel()
	fsys, n := killedOwners(t, 1)
	var at *memfs.FS             // the files before the late record
	later := map[string]string{} // the two segments of generation 2 with the late record
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 2}))
		for range 3 { // three updates fill the first segment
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

	// Generation 3 starts, and the late record appears while it syncs the files of generation 2.
	at.BeforeSync(func(_, name string) {
		if strings.HasSuffix(name, "2/"+reserveName) { // the reserve is synced after the logs
			replaceLogs(at, later)
		}
	})
	s := mustOpen(t, openOptions(at, &fake.Owner{Gen: 3}))
	at.BeforeSync(nil)
	s.abandon()

	// After a power cut, the next owner must still be able to start, with all earlier records.
	s = mustOpen(t, openOptions(at.CrashClone(memfs.Nothing), &fake.Owner{Gen: 4}))
	wantUpdates(t, s, n, "after a power cut")
	s.abandon()
}

// serialized returns a function that calls f under a lock, because a recovery opens several files
// at the same time.
func serialized(f func()) func() {
	var mu sync.Mutex
	return func() {
		mu.Lock()
		defer mu.Unlock()
		f()
	}
}
