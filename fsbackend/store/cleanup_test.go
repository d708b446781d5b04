package store

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/cephlike"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
)

// cleanUp lets generation 1 write logs, and kills it. Then generation 2 makes a checkpoint, which
// cleans up, while the given faults apply. The function in the parameter "before" can change the
// options of generation 2. cleanUp returns the open store of generation 2, and the files that each
// generation has in the end.
func cleanUp(t *testing.T, fsys *memfs.FS, before func(o *Options), faults ...faultfs.Rule) (
	s *Store, files map[uint64][]string) {
	t.Helper()
	o := crashOptions(fsys, &fake.Owner{Gen: 1})
	// These sizes are so large that generation 1 makes no checkpoint.
	o.SegmentBytes = 64 << 10
	o.MemtableBytes = 1 << 20
	o.LogBytes = 1 << 20
	old := mustOpen(t, o)
	for i := range 6 {
		mustUpdate(t, old, put(fmt.Sprint("k", i), strings.Repeat("v", 3000)))
	}
	synctest.Wait()
	old.abandon()
	_ = fsys.Remove(fsbackend.GenerationDir(testDir, 1) + "/tree-001") // without a checkpoint, a tree file is empty
	f := faultfs.New(fsys, 1)
	o = crashOptions(f, &fake.Owner{Gen: 2})
	before(&o)
	s = mustOpen(t, o)
	f.Add(faults...)
	// The update may begin a checkpoint, too. The cleanup may also come before the update, so a
	// fault can make either call fail.
	err := errors.Join(s.Update(t.Context(), put("new", "1")), s.Checkpoint(t.Context()))
	if err != nil && s.Err() == nil && !errors.Is(err, fault.NoSpace) {
		t.Errorf("checkpoint: %v", err)
	}
	time.Sleep(time.Millisecond) // a fault may delay the cleanup, which is the end of the checkpoint
	synctest.Wait()

	// List the files of the generations 0 to 9.
	files = map[uint64][]string{}
	for g := range uint64(10) {
		names, err := fsys.List(fsbackend.GenerationDir(testDir, g))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		files[g] = names
	}
	return s, files
}

// TestCleanup checks which files of other generations the first checkpoint removes.
func TestCleanup(t *testing.T) {
	t.Parallel()
	create := func(t *testing.T, f fsbackend.FS, generation uint64, name string) {
		t.Helper()
		dir := fsbackend.GenerationDir(testDir, generation)
		if err := f.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Create(dir + "/" + name); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		before     func(t *testing.T, o *Options)
		generation uint64
		want       []string // kinds of files that remain of that generation; nil if its directory is gone
	}{
		"logs and manifest": {func(t *testing.T, o *Options) { create(t, o.FS, 1, fsbackend.OwnerName) }, 1, nil},
		"files of other packages": {func(t *testing.T, o *Options) { create(t, o.FS, 1, "pool-1") }, 1,
			[]string{"manifest", "pool-1"}},
		"a later generation": {func(t *testing.T, o *Options) { create(t, o.FS, 9, "log-00000001") }, 9,
			[]string{"log"}},
		"after a rebuild with losses": {func(t *testing.T, o *Options) {
			if err := KeepOld(o.FS, testDir); err != nil {
				t.Fatal(err)
			}
		}, 1, []string{"log", "manifest"}},
		"during a rebuild": {func(_ *testing.T, o *Options) { o.Anew = true }, 1,
			[]string{"log", "manifest"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, files := cleanUp(t, newFS(t), func(o *Options) { tc.before(t, o) })
			// Reduce the names to kinds of files, such as "log" for "log-00000001". Ignore the
			// reserve and the ring of roots.
			var got []string
			for _, name := range files[tc.generation] {
				name, _, _ = strings.Cut(name, "-0")
				if name != reserveName && name != rootsName && !slices.Contains(got, name) {
					got = append(got, name)
				}
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("%s: %q remain, want %q", name, got, tc.want)
			}
			if s.sealed != nil {
				t.Errorf("%s: old logs still count as bytes that a recovery would read", name)
			}
			mustClose(t, s)
		})
	}
}

// TestCleanupFails makes one operation of the cleanup fail. The state of the mount is unknown then,
// so the store must fail. The exception is a failure for lack of space: then the next checkpoint
// cleans up.
func TestCleanupFails(t *testing.T) {
	t.Parallel()
	for _, rule := range []faultfs.Rule{
		{Ops: faultfs.OpRemove, Name: "log-00000001"},
		{Ops: faultfs.OpRemove, Name: "manifest"},
		{Ops: faultfs.OpList, Name: "gen"},
		{Ops: faultfs.OpList, Name: "0000000001"},
		{Ops: faultfs.OpSyncDir, Name: "0000000001"},
		{Ops: faultfs.OpSyncDir, Name: "gen"},
		{Ops: faultfs.OpStat, Name: KeepName},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, files := cleanUp(t, newFS(t), func(*Options) {}, rule)
			if s.Err() == nil {
				t.Errorf("%+v: the store goes on with %v", rule, files)
			}
			s.abandon()
		})
	}

	// A removal that fails for lack of space is repeated by the next checkpoint.
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s, _ := cleanUp(t, fsys, func(*Options) {},
			faultfs.Rule{Ops: faultfs.OpRemove, Name: "manifest", Count: 1, Err: fault.NoSpace})
		time.Sleep(time.Minute) // wait until updates are accepted again
		mustUpdate(t, s, put("again", "1"))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if _, err := fsys.Stat(fsbackend.GenerationDir(testDir, 1)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("after the next checkpoint, generation 1 is still there: %v", err)
		}
		mustClose(t, s)
	})
	// It is no failure if somebody else removes the same files at the same time.
	synctest.Test(t, func(t *testing.T) {
		s, files := cleanUp(t, newFS(t), func(*Options) {},
			faultfs.Rule{Ops: faultfs.OpRemove, Err: fs.ErrNotExist, Land: faultfs.Whole})
		// The map "files" has the files of each generation. Generation 1 must have none left.
		if s.Err() != nil || files[1] != nil {
			t.Errorf("files that are gone: %v, files %q", s.Err(), files[1])
		}
		s.abandon()
		s, _ = cleanUp(t, newFS(t), func(*Options) {},
			faultfs.Rule{Ops: faultfs.OpList, Name: "0000000001", Err: fs.ErrNotExist})
		if s.Err() != nil {
			t.Errorf("a directory that is gone: %v", s.Err())
		}
		s.abandon()
	})
}

// TestCleanupOfInherited has an owner that continues the files of generation 1. The owner's own
// directory has only a manifest. The cleanup must remove neither that manifest nor the manifest of
// generation 1.
func TestCleanupOfInherited(t *testing.T) {
	t.Parallel()
	fsys, _ := killedOwners(t, 1) // leaves the files of one owner that was killed
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 2, Prior: 1}))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for i := range uint64(2) {
			generation := i + 1
			if _, err := ReadManifest(fsys, testDir, generation); err != nil {
				t.Error(err)
			}
		}
		mustClose(t, s)
	})
}

// TestCleanupAfterClose has a former owner that has closed its store, so all its records are in the
// tree. The next owner must remove the reserve that the former owner has left.
func TestCleanupAfterClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		for generation := range uint64(2) {
			s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: generation + 1}))
			mustLog(t, s, put("a", "1"))
			mustClose(t, s)
		}
		names, err := fsys.List(fsbackend.GenerationDir(testDir, 1))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("list generation 1: %v", err)
		}
		if slices.Contains(names, reserveName) {
			t.Errorf("generation 1 still has %q", names)
		}
	})
}

// TestCleanupWaitsForNoLostHost cleans up on CephFS, where a lost host has listed gen/. The lease
// must still be able to list that directory. So the empty directory of the old generation is
// removed only when the store closes.
func TestCleanupWaitsForNoLostHost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		old := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 1}))
		mustLog(t, old, put("old", "1"))
		old.abandon()
		oldDir := fsbackend.GenerationDir(testDir, 1)
		genDir := testDir + "/" + fsbackend.GenDir

		// Another host lists gen/ and is then lost. The owner makes a checkpoint, which cleans up.
		ceph := cephlike.New(fsys)
		own := ceph.Mount()
		s := mustOpen(t, openOptions(own, &fake.Owner{Gen: 2}))
		lost := ceph.Mount()
		_, err := lost.List(genDir)
		must.Succeed(t, err)
		lost.Lose()
		mustLog(t, s, put("new", "1"))
		must.Succeed(t, s.Checkpoint(t.Context()))
		synctest.Wait()

		// A listing of gen/ must return at once, and the old directory must be empty but still
		// there.
		listed := make(chan error, 1)
		go func() {
			_, err := own.List(genDir)
			listed <- err
		}()
		synctest.Wait()
		if len(listed) == 0 {
			t.Error("a listing of gen/ waits for the lost host")
		}
		if names, err := fsys.List(oldDir); len(names) > 0 || err != nil {
			t.Errorf("the old generation has %v, %v, want an empty directory", names, err)
		}

		// Once the lost host is evicted, Close can remove the directory.
		lost.Evict()
		must.Succeed(t, <-listed)
		mustClose(t, s)
		if _, err := fsys.Stat(oldDir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the directory of the old generation after Close: got %v, want none", err)
		}
	})
}
