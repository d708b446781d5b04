package pools

import (
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
)

// TestUnlinkBesideCleanup removes the directory of an old generation, as the store's cleanup does,
// right after Unlink has removed its last pool file. Unlink must succeed all the same.
func TestUnlinkBesideCleanup(t *testing.T) {
	t.Parallel()
	const oldGeneration, home, pool, seed = 3, 4, 0, 1
	mount := newFS(t, oldGeneration, home)
	old := reserve(t, open(t, mount, oldGeneration), pool).FileID
	// The callback Then of the faultfs.Rule below runs when the removal of the pool file has taken
	// effect. The tiny Delay lets the removal succeed: a rule with neither Delay nor Err would
	// inject EIO.
	p := open(t, faultfs.New(mount, seed, faultfs.Rule{Ops: faultfs.OpRemove, Delay: 1, Then: func() {
		if err := mount.Remove(fsbackend.GenerationDir(testDir, oldGeneration)); err != nil {
			t.Error(err)
		}
	}}), home)
	if ids := p.RetireEmpty(1); len(ids) != 1 || ids[0] != old {
		t.Fatalf("retired %v, want %v", ids, old)
	}
	if err := p.Unlink(old); err != nil {
		t.Error(err)
	}
	if err := p.Err(); err != nil {
		t.Errorf("writes are refused: %v", err)
	}
}

// TestOpenBesideUnlink lets a former owner unlink a file that Open has just listed. Open must
// succeed without the file.
func TestOpenBesideUnlink(t *testing.T) {
	t.Parallel()
	const oldGeneration, home, pool, seed = 3, 4, 0, 1
	mount := newFS(t, oldGeneration, home)
	old := reserve(t, open(t, mount, oldGeneration), pool).FileID
	unlink := func() {
		if err := mount.Remove(old.Name(testDir)); err != nil {
			t.Error(err)
		}
	}
	// The faultfs.Rule below calls unlink right after the old generation's directory has been
	// listed. The tiny Delay lets the listing succeed: a rule with neither Delay nor Err would
	// inject EIO.
	p := open(t, faultfs.New(mount, seed,
		faultfs.Rule{Ops: faultfs.OpList, Name: fsbackend.GenerationName(oldGeneration), Delay: 1, Then: unlink}), home)
	if ids := p.Files(); len(ids) > 0 {
		t.Errorf("files are %v, want none", ids)
	}
}
