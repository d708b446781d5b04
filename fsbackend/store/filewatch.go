package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
)

// An open store answers from its memory and from open descriptors. It would not notice that a file
// is damaged, removed or renamed, but its next start would. A FileWatch finds that out earlier.
//
//  1. Each check verifies what costs the same in a store of any size: the ring of roots, the
//     headers of the log, and the names, lengths and maps of the tree's files.
//
//  2. The records of the log and the pages of the tree are read at watchRate on average. A tree
//     above maxWatchedTree is left to CheckFiles.
//
//     Why: an idle store must stay cheap, and a long read keeps old pages from being reused.
//
//  3. Damage in the log or the ring leads to a checkpoint, unless the ring is missing.
//
//     Why: the memtable still has the changes, and a start needs no record below the newest root.
//     But if the ring is missing, a start could still recover from the log, which a checkpoint
//     would free.
//
//  4. A check waits for a running write of the log or the tree before it opens their files.
//
//     Why: if the write hangs, the open hangs too. On MooseFS each such call occupies one of the
//     ten threads of the mount, and without a free thread the host loses its leases.

const (
	watchRate      = 32 << 10  // bytes per second that a FileWatch reads on average
	maxWatchedTree = 256 << 20 // bytes of the largest tree whose pages a FileWatch reads
)

// FileWatch checks the files of an open store for damage, each time that Check is called. It does
// not check the manifest, which is the caller's task. It must be used by one goroutine.
type FileWatch struct {
	s         *Store
	log, tree pacedRead
}

// pacedRead limits how often the whole log or the whole tree is read, so that the reads average
// watchRate.
type pacedRead struct {
	last   time.Time // time of the last read
	damage error     // the damage that the last read has found, if any
}

// WatchFiles returns a FileWatch for the store. It reads nothing yet.
func (s *Store) WatchFiles() *FileWatch {
	// The first full read need not come at once, because the recovery has just read the log.
	now := time.Now()
	return &FileWatch{s: s, log: pacedRead{last: now}, tree: pacedRead{last: now}}
}

// Check checks the files once. It returns fault.Corrupt if a file is damaged or missing. Other
// calls of the store may run at the same time.
func (w *FileWatch) Check(ctx context.Context) error { return w.checkAt(ctx, time.Now()) }

// checkAt is Check at a given time, which decides whether the full reads are due.
func (w *FileWatch) checkAt(ctx context.Context, now time.Time) error {
	s := w.s
	if err := s.awaitCheckpoint(ctx); err != nil {
		return err
	}

	// Check the ring of roots and the files of the tree.
	var ringErr, treeErr error
	err := s.View(func(sn *Snapshot) error {
		root := sn.tree.snap.Root()
		ringErr = btree.InspectRing(s.opts.FS, s.opts.Dir, s.home, root)
		treeErr = w.checkTree(ctx, root, now)
		return nil
	})
	if err != nil {
		return err
	}
	if treeErr != nil {
		return treeErr
	}
	// If the ring of roots is missing, make no checkpoint: it would free the log, from which a
	// start can still recover. If the ring is only damaged, write a new root.
	if errors.Is(ringErr, fs.ErrNotExist) {
		return ringErr
	}
	if ringErr != nil {
		return w.replaceRoot(ctx, ringErr)
	}

	// Check the log. After damage, make a checkpoint, so that a start does not need the damaged
	// records.
	logErr := w.checkLog(ctx, now)
	if errors.Is(logErr, fault.Corrupt) {
		return errors.Join(logErr, s.Checkpoint(ctx))
	}
	return logErr
}

// checkTree checks the names, lengths and maps of the tree's files. It also reads all pages, if the
// tree is small enough and such a read is due.
func (w *FileWatch) checkTree(ctx context.Context, root btree.Root, now time.Time) error {
	fsys := w.s.opts.FS
	dir := w.s.opts.Dir
	if err := btree.InspectFiles(fsys, dir, root); err != nil {
		return err
	}
	bytes := int64(root.Pages) * btree.PageBytes
	if bytes > maxWatchedTree {
		return nil
	}
	return w.tree.read(now, bytes, func() error {
		_, err := btree.Inspect(ctx, fsys, dir, root)
		return err
	})
}

// checkLog checks the headers of the log's segments, and the lengths of the sealed segments of
// older generations. It also reads all records, if such a read is due.
func (w *FileWatch) checkLog(ctx context.Context, now time.Time) error {
	s := w.s
	if err := s.redo.AwaitWrite(ctx); err != nil {
		return err
	}
	const headersOnly, withRecords = false, true
	if err := s.redo.Verify(headersOnly); err != nil {
		return err
	}
	bytes := s.redo.VerifyBytes()
	sealed := s.sealedSegments()
	for _, seg := range sealed {
		bytes += seg.End
		if err := s.unlessObsolete(seg, s.statSealed(seg)); err != nil {
			return err
		}
	}
	return w.log.read(now, bytes, func() error {
		for _, seg := range sealed {
			err := seg.ReadSealed(s.opts.FS, func(*redolog.Record) error { return nil })
			if err := s.unlessObsolete(seg, err); err != nil {
				return err
			}
		}
		return s.redo.Verify(withRecords)
	})
}

// read calls verify, which reads the given number of bytes, if enough time has passed since the
// last read for watchRate to allow that many bytes. Otherwise it returns the damage that the last
// read has found.
func (p *pacedRead) read(now time.Time, bytes int64, verify func() error) error {
	if now.Sub(p.last) < time.Duration(bytes/watchRate)*time.Second {
		return p.damage
	}
	err := verify()
	if err == nil || errors.Is(err, fault.Corrupt) {
		p.last = now
		p.damage = err
	}
	return err
}

// replaceRoot writes a new root if the error in the parameter "damage" says that the newest root is
// corrupt. It always returns that error, together with any error of the repair, so that the damage
// is reported.
func (w *FileWatch) replaceRoot(ctx context.Context, damage error) error {
	if !errors.Is(damage, fault.Corrupt) {
		return damage
	}
	err := w.s.Update(ctx, func(tx *Tx) error {
		tx.Frees()
		// A checkpoint needs a change, so delete a key that no caller uses.
		tx.Delete([]byte{0})
		return nil
	})
	if err != nil {
		return errors.Join(damage, err)
	}
	return errors.Join(damage, w.s.Checkpoint(ctx))
}

// awaitCheckpoint waits until the running checkpoint has succeeded or failed. It does not wait
// while the storage is full.
func (s *Store) awaitCheckpoint(ctx context.Context) error {
	s.mu.Lock()
	running := s.frozen
	s.mu.Unlock()
	if running != nil && s.redo.Full() == nil {
		// Ignore an error: if the checkpoint has failed, the check of the files must find the
		// cause.
		_ = s.waitCheckpoint(ctx, running.epoch)
	}
	return ctx.Err()
}

// sealedSegments returns the log segments of older generations that a recovery would still read.
func (s *Store) sealedSegments() []redolog.Segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.sealed)
}

// statSealed returns fault.Corrupt if the file of a sealed segment is missing or too short.
func (s *Store) statSealed(seg redolog.Segment) error {
	info, err := s.opts.FS.Stat(seg.Name())
	if errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.Corrupt, err, "log segment")
	}
	if err == nil && info.Size < seg.End {
		return &fault.Corruption{File: seg.Name(), Offset: info.Size, What: "log segment",
			Want: fmt.Sprintf("%d bytes", seg.End), Got: "end of file"}
	}
	return err
}

// unlessObsolete returns err, an error from reading the sealed segment seg. It returns nil instead
// if the tree has all records of the segment by now, because a checkpoint may then have removed the
// file.
func (s *Store) unlessObsolete(seg redolog.Segment, err error) error {
	if err == nil || s.tree.Root().LSN >= seg.Last {
		return nil
	}
	return err
}
