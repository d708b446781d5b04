package store

import (
	"errors"
	"fmt"
	"path"
	"testing"
	"testing/synctest"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
)

// removeAfter returns a rule that removes generation 1 with all its files right after an operation,
// as the late cleanup of a former owner does.
func removeAfter(t *testing.T, fsys fsbackend.FS, op faultfs.Op, name string) faultfs.Rule {
	dir := fsbackend.GenerationDir(testDir, 1)
	// The tiny Delay lets the operation succeed: a rule with neither Delay nor Err would inject
	// EIO.
	return faultfs.Rule{Ops: op, Name: name, Count: 1, Delay: 1, Then: func() {
		names, err := fsys.List(dir)
		for _, name := range names {
			err = errors.Join(err, fsys.Remove(path.Join(dir, name)))
		}
		if err := errors.Join(err, fsys.Remove(dir)); err != nil {
			t.Error(err)
		}
	}}
}

// TestOldGenerationDisappears removes the directory of an old generation while the store is working
// in that directory. The store must not fail.
func TestOldGenerationDisappears(t *testing.T) {
	t.Parallel()
	old := fsbackend.GenerationDir(testDir, 1)
	// with returns a file system on which generation 1 has one file, and disappears after the first
	// operation op on name.
	with := func(t *testing.T, file string, op faultfs.Op, name string) *faultfs.FS {
		fsys := memfs.New()
		if err := fsys.MkdirAll(old); err != nil {
			t.Fatal(err)
		}
		f, err := fsys.Create(path.Join(old, file))
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		faulty := faultfs.New(fsys, 1, removeAfter(t, fsys, op, name))
		t.Cleanup(func() {
			if faulty.Fired() == 0 {
				t.Error("the directory was not removed")
			}
		})
		return faulty
	}
	t.Run("cleanup", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			fsys := memfs.New()
			s, files := cleanUp(t, fsys, func(*Options) {}, removeAfter(t, fsys, faultfs.OpRemove, old+"/log-*"))
			defer s.abandon()
			if err := s.Err(); err != nil || len(files[1]) > 0 {
				t.Errorf("%v; generation 1 has %v", err, files[1])
			}
		})
	})
	t.Run("reserve", func(t *testing.T) {
		s := &Store{opts: Options{FS: with(t, reserveName, faultfs.OpRemove, reserveName), Dir: testDir}}
		if err := s.removeReserve(1); err != nil {
			t.Error(err)
		}
	})
	t.Run("manifest", func(t *testing.T) {
		fsys := with(t, fsbackend.OwnerName, faultfs.OpList, fsbackend.GenDir)
		if m, err := newestManifest(fsys, testDir, 2); m != nil || err != nil {
			t.Errorf("got %v, %v, want no manifest", m, err)
		}
	})
	for _, op := range []faultfs.Op{faultfs.OpList, faultfs.OpRemove} {
		t.Run(fmt.Sprint("accept loss after ", op), func(t *testing.T) {
			name := map[faultfs.Op]string{faultfs.OpList: old, faultfs.OpRemove: highWaterName(7)}[op]
			if err := AcceptLoss(with(t, highWaterName(7), op, name), testDir); err != nil {
				t.Error(err)
			}
		})
	}
}
