package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// A high-water mark records how far the log was durable, independently of the log's own bytes. It
// is an empty file durable-<LSN> in the home's directory. Every record up to that LSN was durable
// before the file was made. A new owner that finds a shorter log does not see everything that was
// written. It refuses to start, because it would serve less than was acknowledged.
//
// Every mount shows new names to other hosts immediately. So the mark helps where a host's cache
// shows old content. If a power cut loses the newest mark, a recovery can detect less, which does
// no harm. The directory is synced all the same: a name that the mount has lost makes the next sync
// of the directory fail, perhaps much later, and that failure ends the ownership.

const (
	highWaterPrefix = "durable-"
	highWaterEvery  = 5 * time.Second // default of Options.HighWaterEvery; as often as a lease is renewed
)

// highWaterName returns the file name of the mark which says that the log is durable up to lsn.
func highWaterName(lsn uint64) string { return fmt.Sprintf("%s%020d", highWaterPrefix, lsn) }

// ParseHighWaterMark returns the LSN in the name of a high-water mark.
func ParseHighWaterMark(name string) (lsn uint64, ok bool) {
	digits, ok := strings.CutPrefix(name, highWaterPrefix)
	if !ok {
		return 0, false
	}
	lsn, err := strconv.ParseUint(digits, 10, 64)
	return lsn, err == nil && highWaterName(lsn) == name
}

// highWaterMarks returns the names of the high-water marks in the directory of a generation, and
// the highest LSN among them.
func highWaterMarks(fsys fsbackend.FS, dir string, generation uint64) (names []string, highest uint64, err error) {
	all, err := fsys.List(fsbackend.GenerationDir(dir, generation))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, 0, err
	}
	for _, name := range all {
		if lsn, ok := ParseHighWaterMark(name); ok {
			names = append(names, name)
			highest = max(highest, lsn)
		}
	}
	return names, highest, nil
}

// ShortLog is the error of a recovery whose log ends before the high-water mark. AcceptLoss lets
// the service start all the same.
type ShortLog struct{ home, last, highWater uint64 }

func (e *ShortLog) Error() string {
	return fmt.Sprintf("the log of generation %d ends at record %d, but record %d was durable: "+
		"this host sees old content of the mount, or the files are a copy of a running service. "+
		"Start the service on another host; if the records are lost, see `ostor ctl accept-loss --help`",
		e.home, e.last, e.highWater)
}

// Unwrap gives the error the kind Unavailable, not Corrupt: the files may be complete, and a later
// try or another host may see them.
func (e *ShortLog) Unwrap() error { return fault.Unavailable }

// shortTries is how many times recovery reads a log that is shorter than its high-water mark says.
// Recovery waits 1, 2 and 4 seconds in between.
const shortTries = 4

// AcceptLoss lets a service start without the records that it lost. The caller must own the
// service. AcceptLoss removes the high-water marks, so that the service starts with the records in
// its log. It also removes the file [KeepName], so that old generations can be cleaned up.
func AcceptLoss(fsys fsbackend.FS, dir string) error {
	gens, err := generations(fsys, dir)
	if err != nil {
		return err
	}
	for _, g := range gens {
		names, _, err := highWaterMarks(fsys, dir, g)
		for _, name := range names {
			if e := fsys.Remove(path.Join(fsbackend.GenerationDir(dir, g), name)); !errors.Is(e, fs.ErrNotExist) {
				err = errors.Join(err, e)
			}
		}
		err = errors.Join(err, fsbackend.SyncRemovals(fsys, fsbackend.GenerationDir(dir, g)))
		if err != nil {
			return err
		}
	}
	kept, err := KeepsOld(fsys, dir)
	if !kept { // kept is also false after an error
		return err
	}
	return errors.Join(fsys.Remove(path.Join(dir, KeepName)), fsys.SyncDir(dir))
}

// highWaterLoop publishes a high-water mark every Options.HighWaterEvery, if the log has grown.
// While the log does not grow, it calls reclaimDirectory instead. It ends when the store is closed
// or fails.
func (s *Store) highWaterLoop() {
	defer s.ckpt.wg.Done()
	ticker := time.NewTicker(s.opts.HighWaterEvery)
	defer ticker.Stop()
	idleRounds := 0
	for {
		select {
		case <-s.ckpt.stop.Done():
			return
		case <-ticker.C:
		}
		before := s.highWater
		s.publishHighWater()
		idleRounds++
		if s.highWater != before {
			idleRounds = 0
		}
		if idleRounds == reclaimAfter {
			idleRounds = 0
			s.reclaimDirectory()
		}
	}
}

// highWaterLoop calls [ReclaimDirectory] after reclaimAfter rounds without a new high-water mark.
const reclaimAfter = 2

// reclaimDirectory calls [ReclaimDirectory] for the home generation, and only logs an error. It
// bypasses the quarantine, because the call does no harm if it takes effect late.
func (s *Store) reclaimDirectory() {
	if s.Err() != nil {
		return
	}
	if err := ReclaimDirectory(s.quarantine.Unwrap(), s.opts.Dir, s.home); err != nil {
		s.log.Debug("cannot reclaim the directory from other hosts", logkey.Error, err)
	}
}

// ReclaimDirectory makes other hosts give up their CephFS capabilities on the directory of a
// generation. Only the owner of the generation may call it. A host that has read a file there, as
// each gateway does to find the server, keeps a capability on the directory until somebody changes
// the directory. If that host were lost, the creation of the next file would block until the host's
// session ends, and so would every request that opens a file.
//
// To change the directory, ReclaimDirectory creates and removes the high-water mark for LSN 0. That
// mark is true for every log, so it does no harm if it stays behind.
func ReclaimDirectory(fsys fsbackend.FS, dir string, generation uint64) error {
	if !fsbackend.OnCephFS(fsys) {
		return nil
	}
	return fsbackend.Touch(fsys, path.Join(fsbackend.GenerationDir(dir, generation), highWaterName(0)))
}

// publishHighWater makes a high-water mark for the newest durable record and removes the older
// marks. The log does not need the mark, so an error in making it is only logged. A failed sync of
// the directory fails the store, because other names may be lost, too.
func (s *Store) publishHighWater() {
	lsn := s.redo.Durable()
	dir := fsbackend.GenerationDir(s.opts.Dir, s.home)
	if lsn <= s.highWater || s.Err() != nil {
		return
	}
	// Bypass the quarantine, so that a failed call here does not prevent a clean release. Such a
	// call is harmless even if it takes effect later: a mark that appears late is still true, and a
	// mark that disappears late only lets a recovery detect less.
	marks := s.quarantine.Unwrap()
	f, err := marks.Create(path.Join(dir, highWaterName(lsn)))
	if err == nil {
		err = f.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		s.log.Warn("cannot create the high-water mark", logkey.LSN, lsn, logkey.Error, err)
		return
	}
	s.highWater = lsn

	// Remove the older marks, which the new one replaces.
	for _, name := range s.highWaterNames {
		if err := marks.Remove(path.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Debug("cannot remove an old high-water mark", logkey.Error, err)
		}
	}
	s.highWaterNames = append(s.highWaterNames[:0], highWaterName(lsn))
	if err := s.opts.FS.SyncDir(dir); err != nil && !errors.Is(err, fault.NoSpace) {
		s.fail(fmt.Errorf("store: sync the directory of the high-water mark: %w", err))
	}
}
