package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestDamagedPage damages each page of a tree in turn. With a damaged leaf, only its keys cannot be
// read. Every other key can be read and written, and a checkpoint that has to change the leaf does
// not stop the store. Acknowledged updates survive a kill, and writes are refused, not lost, when
// the log is full. If the damaged page is not a leaf, the store does not start or some reads fail.
// The store never returns wrong values.
func TestDamagedPage(t *testing.T) {
	t.Parallel()
	const keys = 3000
	key := func(i int) string { return fmt.Sprintf("key%05d", i) }
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	// Store the keys, 100 in each update. Close writes them to the tree.
	for from := 0; from < keys; from += 100 {
		mustUpdate(t, s, func(tx *Tx) error {
			for i := from; i < from+100; i++ {
				tx.Put([]byte(key(i)), []byte("value of "+key(i)))
			}
			return nil
		})
	}
	mustClose(t, s)

	// Find all pages of the tree.
	dir := fsbackend.GenerationDir(testDir, 1)
	type location struct {
		file string
		page btree.PageInfo
		has  []string // the keys in the page, if it is a leaf
	}
	var pages []location
	names, err := fsys.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		number, ok := btree.ParseFileName(name)
		if !ok {
			continue
		}
		err := btree.ScanFile(t.Context(), fsys, testDir, 1, number, func(p btree.PageInfo, entries []btree.PageEntry,
			err error) error {
			x := location{file: dir + "/" + name, page: p}
			for _, e := range entries {
				if p.Kind == "leaf" {
					x.has = append(x.has, string(e.Key))
				}
			}
			pages = append(pages, x)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	// Damage each page in a copy of the files. kinds counts the outcomes for each kind of page.
	kinds := map[string]int{}
	for _, p := range pages {
		c := fsys.CrashClone(memfs.Everything)
		flipAt(t, c, p.file, p.page.ID.Offset()+100)
		s, err := Open(t.Context(), smallOptions(c, &fake.Owner{Gen: 2}))
		// If the start fails, its error must name the damaged page, which must not be a leaf.
		if err != nil {
			x, ok := errors.AsType[*fault.Corruption](err)
			if !ok || x.File != p.file || x.Offset != p.page.ID.Offset() || p.page.Kind == "leaf" {
				t.Errorf("damaged %s: the start fails with %v", p.page.Kind, err)
			}
			kinds[p.page.Kind+", refused"]++
			continue
		}

		// Each read must return the right value, or an error that names the damaged page.
		lost := 0
		err = s.View(func(sn *Snapshot) error {
			for i := range keys {
				v, ok, err := sn.Get([]byte(key(i)))
				x, located := errors.AsType[*fault.Corruption](err)
				switch {
				case located && x.File == p.file && x.Offset == p.page.ID.Offset():
					lost++
				case err != nil || !ok || string(v) != "value of "+key(i):
					return fmt.Errorf("%s: %q, %v, %w", key(i), v, ok, err)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatalf("damaged %s: %v", p.page.Kind, err)
		}
		if err := s.Check(t.Context()); lost > 0 && !errors.Is(err, fault.Corrupt) {
			t.Errorf("damaged %s: Check says %v", p.page.Kind, err)
		}
		// The last word of the outcome says whether any key was unreadable.
		kinds[fmt.Sprintf("%s, opened, %v", p.page.Kind, lost > 0)]++

		// For the first three damaged leaves only, also test writes to the store.
		if p.page.Kind != "leaf" || lost == 0 || kinds["leaf, worked on"] >= 3 {
			s.abandon()
			continue
		}
		kinds["leaf, worked on"]++
		if lost != len(p.has) {
			t.Errorf("a leaf with %d keys costs %d", len(p.has), lost)
		}
		workOnDamaged(t, c, s, p.has)
	}
	t.Logf("%v", kinds)
	if kinds["leaf, opened, true"] < 5 || kinds["branch, opened, true"] == 0 {
		t.Errorf("too few pages were tried: %v", kinds)
	}
}

// TestStartWithoutTreeFile checks that a missing or damaged tree file or page makes the start fail,
// but does not end the ownership: nothing is lost, and the owner may repair the files.
func TestStartWithoutTreeFile(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustClose(t, s)

	// In a copy of the files, damage every page of the tree. In the original, remove the tree file.
	file := fsbackend.GenerationDir(testDir, 1) + "/tree-001"
	damaged := fsys.CrashClone(memfs.Everything)
	info, err := fsys.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	for off := int64(0); off < info.Size; off += btree.PageBytes {
		flipAt(t, damaged, file, off+100)
	}
	if err := fsys.Remove(file); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]*memfs.FS{"missing": fsys, "damaged": damaged} {
		o := &fake.Owner{Gen: 2, Prior: 1}
		if _, err := Open(t.Context(), smallOptions(c, o)); err == nil || !strings.Contains(err.Error(), file) {
			t.Errorf("%s: the start does not name the file: %v", name, err)
		}
		if err := o.Failure(); err != nil {
			t.Errorf("%s: the owner was told to end: %v", name, err)
		}
	}
}

// workOnDamaged gets an open store on the file system c, and the keys of a damaged leaf. It writes
// one of these keys, and then other keys until the log is full. It kills the store, and checks that
// every acknowledged update is there.
func workOnDamaged(t *testing.T, c *memfs.FS, s *Store, damaged []string) {
	t.Helper()
	ctx := context.Background()
	acked := map[string]string{}
	write := func(k string) error {
		v := "new value of " + k + strings.Repeat("x", 2000)
		err := s.Update(ctx, put(k, v))
		if err == nil {
			acked[k] = v
		}
		return err
	}
	// A put does not read the leaf, so it succeeds.
	if err := write(damaged[len(damaged)/2]); err != nil {
		t.Fatalf("write to a damaged leaf: %v", err)
	}
	if err := s.Checkpoint(ctx); !errors.Is(err, fault.Corrupt) {
		t.Fatalf("checkpoint over a damaged leaf: %v", err)
	}
	if !s.Stats().Damaged {
		t.Error("stats do not tell of the damage")
	}

	// No checkpoint can empty the log, so writes must be refused in the end, but not at once.
	var err error
	for i := 0; err == nil && i < 2000; i++ {
		err = write(fmt.Sprintf("other%05d", i))
	}
	if !errors.Is(err, fault.Corrupt) || len(acked) < 50 {
		t.Fatalf("after %d writes: %v", len(acked), err)
	}
	wantAcked := func() {
		t.Helper()
		err := s.View(func(sn *Snapshot) error {
			for k, v := range acked {
				if got, ok, err := sn.Get([]byte(k)); err != nil || !ok || string(got) != v {
					return fmt.Errorf("%s: %d bytes, %v, %w", k, len(got), ok, err)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	wantAcked() // reads go on although the log is full
	s.abandon()
	s = mustOpen(t, smallOptions(c, &fake.Owner{Gen: 3}))
	wantAcked()
	s.abandon()
}

// flipAt damages a file by inverting one bit of the byte at the offset off.
func flipAt(t testing.TB, fsys *memfs.FS, name string, off int64) {
	t.Helper()
	if err := fsys.Flip(name, off, 0x10); err != nil {
		t.Fatal(err)
	}
}

// TestMissingTree checks that a store does not open without its tree file, and that its owner has
// not failed: it may continue with another store or with a rebuild.
func TestMissingTree(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustClose(t, s)
	if err := fsys.Remove(fsbackend.GenerationDir(testDir, 1) + "/tree-001"); err != nil {
		t.Fatal(err)
	}
	o := &fake.Owner{Gen: 2}
	if _, err := Open(t.Context(), smallOptions(fsys, o)); !errors.Is(err, fs.ErrNotExist) || o.Failure() != nil {
		t.Errorf("open: %v; the owner was told: %v", err, o.Failure())
	}
}
