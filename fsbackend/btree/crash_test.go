package btree

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

// workload returns batches with long values, overwrites and deletes. The last batch also deletes
// all keys of the earlier batches. after[i] is the tree's content after i batches.
func workload(steps int) (batches []map[string]*string, after []model) {
	m := model{}
	after = append(after, maps.Clone(m))
	for step := range steps {
		edits := make(map[string]*string)
		// Each batch changes 120 of 400 keys. A few values need overflow pages, and every fifth
		// change is a delete.
		for i := range 120 {
			k := fmt.Sprintf("bucket/%04d", (i*7+step*31)%400)
			v := fmt.Sprintf("%d.%d", step, i) + strings.Repeat("x", i*3)
			if i%37 == 5 {
				v += strings.Repeat("y", 9000)
			}
			edits[k] = &v
			if (i+step)%5 == 0 {
				edits[k] = nil
			}
		}
		if step == steps-1 {
			for k := range m {
				edits[k] = nil
			}
		}
		m.edit(edits)
		batches = append(batches, edits)
		after = append(after, maps.Clone(m))
	}
	return batches, after
}

// mustBe opens and checks the tree in fs. Its LSN must be between lo and hi, and its content must
// be after[LSN]. Then mustBe checks that the tree accepts another batch.
func mustBe(t *testing.T, fs fsbackend.FS, after []model, lo, hi int) {
	t.Helper()
	tr, err := Open(t.Context(), Options{FS: fs, Dir: testDir, Home: 1, FileBytes: 1 << 20})
	if err != nil {
		t.Fatalf("open after crash: %v", err)
	}
	defer func() { _ = tr.Close() }()
	at := int(tr.Root().LSN)
	if at < lo || at > hi {
		t.Fatalf("tree is at LSN %d, want %d to %d", at, lo, hi)
	}
	if err := tr.Check(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	s := tr.Snapshot()
	equal(t, s, after[at])
	s.Release()

	// The recovered tree must still be able to free space and to change.
	const idle = true
	tr.Trim(idle)
	v := "after"
	if err := tr.Apply(t.Context(), uint64(at)+1, sorted(map[string]*string{"later": &v})); err != nil {
		t.Fatalf("apply after crash: %v", err)
	}
	if err := tr.Check(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
}

// equal fails the test unless the snapshot has exactly the entries of m.
func equal(t *testing.T, s *Snapshot, m model) {
	t.Helper()
	n := 0
	c := s.Cursor()
	for ok := c.First(); ok; ok = c.Next() {
		if want, ok := m[string(c.Key())]; !ok || want != string(c.Value()) {
			t.Fatalf("key %q: unexpected or with another value (%v)", c.Key(), c.Err())
		}
		n++
	}
	if c.Err() != nil || n != len(m) {
		t.Fatalf("tree has %d entries, want %d (%v)", n, len(m), c.Err())
	}
}

// TestCrashEverywhere cuts the power before and after each sync. Of the bytes that were not synced,
// none, all or some survive.
func TestCrashEverywhere(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	batches, after := workload(7)
	fs := newFS(t)
	if err := errors.Join(fs.SyncDir(""), fs.SyncDir(testDir)); err != nil {
		t.Fatal(err)
	}
	acked := 0 // the number of batches whose Apply has returned
	crashes := 0
	// crash checks what a power failure at this moment could leave. The tree must have all
	// acknowledged batches, and may have the one that is being applied.
	crash := func(string, string) {
		some := memfs.Some(rng.Uint64())
		other := memfs.Some(rng.Uint64())
		for _, keep := range []memfs.Keep{memfs.Nothing, memfs.Everything, some, other} {
			crashes++
			mustBe(t, fs.CrashClone(keep), after, acked, acked+1)
		}
	}
	tr := openTree(t, fs, nil)
	fs.OnSync(crash)
	fs.BeforeSync(crash)
	for i, b := range batches {
		if err := tr.Apply(t.Context(), uint64(i)+1, sorted(b)); err != nil {
			t.Fatal(err)
		}
		acked = i + 1
	}
	fs.OnSync(nil)
	fs.BeforeSync(nil)
	// Each of the 7 batches syncs at least twice. Each sync has 4 crashes before it and 4 after it.
	if crashes < 7*4*4 {
		t.Errorf("only %d crashes", crashes)
	}
}

// failFS makes one operation fail: the nth operation that match accepts.
type failFS struct {
	fsbackend.FS
	n     atomic.Int64 // number of operations until the failure; if it is negative, none fails
	match func(op string) bool
	tear  bool // A failing write still writes its first half.
	err   error
	hit   atomic.Pointer[string] // the kind of operation that has failed
}

// fail counts an operation. It returns f.err if this is the one that must fail, and otherwise nil.
func (f *failFS) fail(op string) error {
	if f.match(op) && f.n.Add(-1) == 0 {
		f.hit.Store(&op)
		return f.err
	}
	return nil
}

// wrap takes the result of an open or create, and wraps the file so that its operations can fail.
func (f *failFS) wrap(h fsbackend.File, err error) (fsbackend.File, error) {
	if err != nil {
		return nil, err
	}
	return &failFile{h, f}, nil
}

func (f *failFS) Create(n string) (fsbackend.File, error) {
	if err := f.fail("create"); err != nil {
		return nil, err
	}
	return f.wrap(f.FS.Create(n))
}
func (f *failFS) Open(n string) (fsbackend.File, error)     { return f.wrap(f.FS.Open(n)) }
func (f *failFS) OpenRead(n string) (fsbackend.File, error) { return f.wrap(f.FS.OpenRead(n)) }
func (f *failFS) SyncDir(n string) error {
	if err := f.fail("syncdir"); err != nil {
		return err
	}
	return f.FS.SyncDir(n)
}

type failFile struct {
	fsbackend.File
	fs *failFS
}

func (f *failFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.fs.fail("read"); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

// WriteAt fails if it is the chosen operation. A write to the ring of roots counts as its own kind
// of operation.
func (f *failFile) WriteAt(p []byte, off int64) (int, error) {
	op := "write"
	if strings.HasSuffix(f.Name(), RootsName) {
		op = "write root"
	}
	if err := f.fs.fail(op); err != nil {
		n := 0
		if f.fs.tear {
			n, _ = f.File.WriteAt(p[:len(p)/2], off)
		}
		return n, err
	}
	return f.File.WriteAt(p, off)
}

func (f *failFile) Datasync() error {
	if err := f.fs.fail("datasync"); err != nil {
		return err
	}
	return f.File.Datasync()
}

// TestEveryOperationFails lets the nth operation on the file system fail, for each n. The tree must
// keep its old root, and must be intact after a crash. Unless a sync has failed, it must also
// accept the same batch again.
func TestEveryOperationFails(t *testing.T) {
	t.Parallel()
	batches, after := workload(6)
	seen := make(map[string]int) // how often each kind of operation has failed
	for n := 1; ; n++ {
		mem := newFS(t)
		if err := errors.Join(mem.SyncDir(""), mem.SyncDir(testDir)); err != nil {
			t.Fatal(err)
		}

		// Vary the failure: every second one tears a write, and every third one is a full disk.
		fs := &failFS{FS: mem, err: syscall.EIO, match: func(string) bool { return true }, tear: n%2 == 0}
		if n%3 == 0 {
			fs.err = syscall.ENOSPC
		}
		fs.n.Store(-1) // Nothing fails during Open.
		tr, err := Open(t.Context(), Options{FS: fs, Dir: testDir, Home: 1, FileBytes: 1 << 20, CacheBytes: 1})
		if err != nil {
			t.Fatal(err)
		}
		fs.n.Store(int64(n))
		failedOnce := false
		for i := 0; i < len(batches); i++ {
			err := tr.Apply(t.Context(), uint64(i)+1, sorted(batches[i]))
			if err == nil {
				continue
			}
			// fs.hit has the kind of the operation that the test has made fail, or nil if none has
			// failed.
			op := fs.hit.Load()
			if failedOnce || op == nil || !errors.Is(err, fs.err) {
				t.Fatalf("n=%d: apply: %v", n, err)
			}
			failedOnce = true
			seen[*op]++

			// The open tree must be unchanged. After a crash, it may or may not have the batch.
			if got := tr.Root().LSN; got != uint64(i) {
				t.Fatalf("n=%d: root moved to LSN %d by a failed apply", n, got)
			}
			s := tr.Snapshot()
			equal(t, s, after[i])
			s.Release()
			mustBe(t, mem.CrashClone(memfs.Everything), after, i, i+1)
			mustBe(t, mem.CrashClone(memfs.Some(uint64(n))), after, i, i+1)
			// After a failed sync, the tree accepts no further batch.
			if *op == "datasync" || *op == "syncdir" {
				if err := tr.Apply(t.Context(), uint64(i)+1, sorted(batches[i])); !errors.Is(err, fault.Unavailable) {
					t.Fatalf("n=%d: apply after a failed %s: %v, want unavailable", n, *op, err)
				}
				break
			}
			i-- // Retry the same batch.
		}
		fs.n.Store(-1) // Nothing fails during the check.
		if tr.failed == nil {
			if err := tr.Check(t.Context(), 0); err != nil {
				t.Fatalf("n=%d: %v", n, err)
			}
		}
		if err := tr.Close(); err != nil {
			t.Fatal(err)
		}
		if fs.hit.Load() == nil {
			// The workload has fewer than n operations, so each of them has failed once.
			t.Logf("%d operations failed: %v", n-1, seen)
			break
		}
	}
	for _, op := range []string{"create", "write", "write root", "datasync", "syncdir", "read"} {
		if seen[op] == 0 {
			t.Errorf("no %s failed", op)
		}
	}
}

// TestNoSpace checks that Apply fails while the disk is full, and succeeds when there is room
// again.
func TestNoSpace(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	tr := openTree(t, fs, nil)
	v := strings.Repeat("v", 1000)
	// put applies batch i, which has 200 new keys with 1000 bytes each.
	put := func(i int) error {
		edits := make(map[string]*string)
		for j := range 200 {
			edits[fmt.Sprintf("%06d", i*200+j)] = &v
		}
		return tr.Apply(context.Background(), uint64(i), sorted(edits))
	}
	if err := put(1); err != nil {
		t.Fatal(err)
	}

	// Leave 64 KiB of space, which is too little for another batch.
	fs.SetCapacity(fs.Used() + 1<<16)
	for range 5 {
		if err := put(2); !errors.Is(err, fault.NoSpace) {
			t.Fatalf("apply on a full disk: %v, want no space", err)
		}
	}
	if err := tr.Check(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	const unlimited = 0
	fs.SetCapacity(unlimited)
	if err := put(2); err != nil {
		t.Fatal(err)
	}
	if got := tr.Root().Entries; got != 400 {
		t.Errorf("%d entries, want 400", got)
	}
}

// TestFlippedBits flips one bit in each page in turn. Inspect must report a corruption with the
// page's file and offset. Each Get must either return the right value or report corruption.
func TestFlippedBits(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	fs := newFS(t)
	batches, after := workload(4)

	// Leave out the last batch, which would delete the earlier keys.
	tr := openTree(t, fs, nil)
	for i, b := range batches[:3] {
		if err := tr.Apply(t.Context(), uint64(i)+1, sorted(b)); err != nil {
			t.Fatal(err)
		}
	}
	root := tr.Root()
	// m has the keys and values that the tree must have after three batches.
	m := after[3]
	name := root.Directory.file().name(testDir)
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	caught := 0
	// Visit the live pages of the file. Free pages lie between them, so search three times their
	// number.
	for i := range tr.space.files[0].live.count() * 3 {
		if i >= tr.space.perFile || !tr.space.files[0].live.has(i) {
			continue
		}

		// Flip a random bit of the page.
		off := int64(i)*PageBytes + rng.Int64N(PageBytes)
		flip := []byte{0}
		if _, err := f.ReadAt(flip, off); err != nil {
			t.Fatal(err)
		}
		original := flip[0]
		flip[0] ^= 1 << rng.IntN(8)
		if _, err := f.WriteAt(flip, off); err != nil {
			t.Fatal(err)
		}

		_, err := Inspect(t.Context(), fs, testDir, root)
		var bad *fault.Corruption
		if !errors.As(err, &bad) || bad.File != name {
			t.Fatalf("page %d flipped at %d: check returned %v", i, off, err)
		}
		// A damaged long value may be reported at its first page.
		if bad.Offset != int64(i)*PageBytes && !strings.HasPrefix(bad.What, "overflow") {
			t.Fatalf("page %d flipped at %d: check reports the wrong offset: %v", i, off, err)
		}
		caught++

		// Read all keys through a new pager, whose cache is empty.
		s := &Snapshot{g: newPager(fs, testDir, noHome, 1<<20), root: root}
		for k, want := range m {
			v, ok, err := s.Get([]byte(k))
			if errors.Is(err, fault.Corrupt) {
				continue
			}
			if err != nil || !ok || string(v) != want {
				t.Fatalf("page %d flipped: get %q: %v %v", i, k, ok, err)
			}
		}
		_ = s.g.close()

		// Repair the page.
		if _, err := f.WriteAt([]byte{original}, off); err != nil {
			t.Fatal(err)
		}
	}
	if caught < 20 {
		t.Errorf("only %d pages tried", caught)
	}
	if _, err := Inspect(t.Context(), fs, testDir, root); err != nil {
		t.Fatalf("after restoring: %v", err)
	}
}

// TestFileOfFailedAttempt lets an Apply fail after it has created a file, which the next Apply then
// uses. The file's name must be durable before the root that needs the file.
func TestFileOfFailedAttempt(t *testing.T) {
	t.Parallel()
	mem := newFS(t)
	if err := mem.SyncDir(""); err != nil {
		t.Fatal(err)
	}
	f := faultfs.New(mem, 1)
	tr := openTree(t, f, nil)
	v := "v"

	// The first Apply creates the tree file, but its write fails. The second one succeeds.
	f.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: "tree-*", Count: 1, Err: fault.NoSpace})
	if err := tr.Apply(t.Context(), 1, sorted(map[string]*string{"k": &v})); !errors.Is(err, fault.NoSpace) {
		t.Fatalf("apply on a full disk: %v, want no space", err)
	}
	if err := tr.Apply(t.Context(), 1, sorted(map[string]*string{"k": &v})); err != nil {
		t.Fatal(err)
	}

	// The key must survive a crash that loses all that was not synced.
	after := openTree(t, mem.CrashClone(memfs.Nothing), nil)
	s := after.Snapshot()
	defer s.Release()
	equal(t, s, model{"k": v})
}
