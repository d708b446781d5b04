package store

import (
	"bytes"
	"errors"
	"io/fs"
	"path"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// removeOldGenerations removes the unneeded files of older generations, once the tree of the home
// generation contains every record up to the LSN upTo. These files are logs, rings of roots and
// manifests. It also removes directories that are then empty. It leaves claims, releases, and the
// files of other packages (tree-, pool-).
//
// The owner's manifest still names the removed logs. That does no harm, because recovery skips the
// segments whose records are all in the newest root.
func (s *Store) removeOldGenerations(upTo uint64) error {
	// A store that is being rebuilt must not touch the files of earlier generations.
	if s.opts.Anew {
		return nil
	}
	s.mu.Lock()
	sealed := s.sealed
	s.mu.Unlock()
	// The sealed segments stay as long as they have a record that the tree lacks.
	if len(sealed) > 0 && sealed[len(sealed)-1].Last > upTo {
		return nil
	}
	if s.ckpt.cleaned {
		return nil
	}
	gens, err := generations(s.opts.FS, s.opts.Dir)
	if err != nil {
		return fault.Wrap(openKind(err), err, "store: list generations of %s", s.opts.Dir)
	}
	// The old files may go only if the newest root is in the ring of roots of the home generation,
	// where the next recovery looks for it.
	if root := s.tree.Root(); root.Generation != s.home || root.LSN < upTo {
		return nil
	}

	// A recovery does not need the sealed segments any more. But Salvage may need them, as long as
	// the tree has an entry that Options.Sweep has missed (see Options.Unswept).
	s.mu.Lock()
	s.sealed = nil
	s.mu.Unlock()
	if s.needsOldLogs() {
		return nil // a later checkpoint tries the removal again
	}
	kept, err := KeepsOld(s.opts.FS, s.opts.Dir)
	if err != nil {
		return fault.Wrap(openKind(err), err, "store: look at %s", s.opts.Dir)
	}
	if kept {
		gens = nil // the file KeepName forbids every removal
	}
	for _, g := range gens {
		// Leave the generation whose manifest is in use, all later ones, and the home generation.
		if g >= s.manifest || g == s.home {
			continue
		}
		// Remove files only while this process is still the owner.
		if err := s.check(); err != nil {
			return err
		}
		if err := s.removeGeneration(g); err != nil {
			return fault.Wrap(openKind(err), err, "store: clean up generation %d", g)
		}
	}
	s.ckpt.cleaned = true
	return nil
}

// needsOldLogs reports whether the logs of older generations must stay, because the tree may have a
// key with the prefix Options.Unswept. If the tree is lost, only these logs have the value of such
// a key. If a prefix is set, needsOldLogs also returns true when the tree is not open or cannot be
// read.
func (s *Store) needsOldLogs() bool {
	prefix := s.opts.Unswept
	if prefix == nil {
		return false
	}
	if s.tree == nil {
		return true
	}
	tree := s.tree.Snapshot()
	defer tree.Release()
	c := tree.Cursor()
	found := c.Seek(prefix) && bytes.HasPrefix(c.Key(), prefix)
	return found || c.Err() != nil
}

// removeGeneration removes the engine's files of an old generation, and its directory when it is
// empty then. It removes the manifest last: after a crash in between, the directory is still valid.
// A former owner may be doing the same, so any name can disappear.
func (s *Store) removeGeneration(g uint64) error {
	dir := fsbackend.GenerationDir(s.opts.Dir, g)
	names, err := s.opts.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	removed := 0
	for _, name := range names {
		if madeByStore(name) {
			if err := s.opts.FS.Remove(path.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			removed++
		}
	}
	if removed > 0 {
		if err := fsbackend.SyncRemovals(s.opts.FS, dir); err != nil {
			return err
		}
		s.log.Info("removed logs of an old generation", logkey.Generation, g, logkey.Count, removed)
	}

	// The manifest and the directory stay as long as other packages have files there.
	rest := slices.DeleteFunc(names, func(name string) bool {
		return madeByStore(name) || name == fsbackend.ManifestName || name == fsbackend.OwnerName
	})
	if len(rest) > 0 {
		return nil
	}
	for _, name := range [...]string{fsbackend.OwnerName, fsbackend.ManifestName} {
		if err := s.opts.FS.Remove(path.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// On CephFS the empty directory stays until Close, because its removal could block the renewals
	// of the lease.
	if s.postponeRemoval(g) {
		return nil
	}
	return s.removeDirectory(g)
}

// maxPostponed is how many empty directories of old generations may wait for Close to remove them.
// Without this limit, they would pile up in a service that never stops cleanly.
const maxPostponed = 32

// postponeRemoval reports whether the empty directory of generation g must stay until Close, and if
// so, adds it to the list for Close. The removal is postponed on CephFS, where a change of the
// directory gen/ blocks on any lost host that has listed gen/. The renewals of the lease would
// block too, and with them all requests.
func (s *Store) postponeRemoval(g uint64) bool {
	if slices.Contains(s.ckpt.postponed, g) {
		return true
	}
	if !fsbackend.OnCephFS(s.opts.FS) || len(s.ckpt.postponed) >= maxPostponed {
		return false
	}
	s.ckpt.postponed = append(s.ckpt.postponed, g)
	return true
}

// removePostponed removes the directories that postponeRemoval has left. The checkpointer must have
// ended.
func (s *Store) removePostponed() error {
	for _, g := range s.ckpt.postponed {
		if err := s.usable(); err != nil {
			return err
		}
		if err := s.removeDirectory(g); err != nil {
			return err
		}
	}
	return nil
}

// removeDirectory removes the directory of an old generation, if it is empty.
func (s *Store) removeDirectory(g uint64) error {
	err := s.opts.FS.Remove(fsbackend.GenerationDir(s.opts.Dir, g))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		// Only log the error. Another package may have created a file in the directory meanwhile.
		s.log.Debug("cannot remove the directory of an old generation", logkey.Generation, g, logkey.Error, err)
		return nil
	}
	return s.opts.FS.SyncDir(path.Join(s.opts.Dir, fsbackend.GenDir))
}

// rootsName is the name of the file in which package btree keeps the latest roots of a tree (the
// ring of roots).
const rootsName = "roots"
