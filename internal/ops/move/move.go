package move

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The directories of an unfinished move, in the new store.
const (
	workDir       = "unfinished-move"  // holds everything until the move is done
	copyDir       = workDir + "/store" // the copy of the store
	identitiesDir = workDir + "/origins"
)

const (
	servicesDir = "services"
	volumesDir  = "volumes"
	auditDir    = "audit"
	usageDir    = "usage"
)

// storeDirs are the top directories of a store. volumesDir comes last, because it is what makes a
// directory a store.
var storeDirs = []string{"control", servicesDir, auditDir, usageDir, volumesDir}

// retiredNames are the directories and files that get retiredSuffix when the old store is taken out
// of use. Without them, a directory counts neither as a store nor as the storage of a cluster.
var retiredNames = []string{volumesDir, "control/storage"}

const retiredSuffix = ".moved"

// Options describe a move.
type Options struct {
	From, To       string       // absolute paths, for the record and for messages
	Source, Target fsbackend.FS // the old store's directory at From, and the new one at To

	// SetAttributes gives a directory of Target the redundancy that its original has. If it is nil,
	// the copy gets the default redundancy, and the files that record the redundancy of the
	// originals are not copied.
	SetAttributes func(dir, attributes string) error
}

// Move is a move that this process works on.
type Move struct {
	Options
	stage Stage
	lock  fsbackend.File
}

// Open begins a move, or continues one. The caller must close the returned Move.
func Open(o Options) (_ *Move, err error) {
	m := &Move{Options: o}
	m.lock, err = lock(o.Source)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = m.Close() // The first error is the one to report.
		}
	}()
	if err := Check(o); err != nil {
		return nil, err
	}

	// A new move leaves a record in the old store.
	record, stage, err := Read(o.Source)
	if err != nil {
		return nil, err
	}
	if stage == NotMoving {
		record = Record{ID: rand.Text(), From: o.From, To: o.To}
		if err := writeFile(o.Source, recordFile, record.Append(nil)); err != nil {
			return nil, err
		}
	}
	// A new move begins in the stage Copying, and a continued one keeps its stage.
	m.stage = max(stage, Copying)

	// Write the record to the new directory too, which marks that directory as the target of this
	// move.
	if _, err := Arrival(o.Target); errors.Is(err, fs.ErrNotExist) {
		return m, writeFile(o.Target, arrivalFile, record.Append(nil))
	}
	return m, nil
}

// Check returns the error with which Open would refuse a move, and changes nothing. o.Target may be
// nil, if the new directory does not exist yet.
func Check(o Options) error {
	record, stage, err := Read(o.Source)
	if err != nil {
		return err
	}
	switch {
	case stage == Done && record.To != o.To:
		return fault.New(fault.Precondition, "the store in %s has moved to %s", o.From, record.To)
	case stage != NotMoving && record.To != o.To:
		return fault.New(fault.Precondition, "the store is being moved to %s: name that directory, or first run "+
			"ostor cluster move --cancel", record.To)
	}

	// Accept a target that has the record of this move.
	var names []string
	if o.Target != nil {
		if arrival, err := Arrival(o.Target); err == nil && arrival == record {
			return nil
		}
		names, err = o.Target.List("")
		if err != nil {
			return err
		}
	}

	// A target without the record of this move is acceptable only if the move is not done yet, and
	// the target is empty.
	if stage == Done {
		return fault.New(fault.Precondition, "%s lacks the store that has moved there: mount its file system", o.To)
	}
	for _, name := range names {
		// An interrupted Open may have left the unfinished record of the move.
		if !fsbackend.IsClutter(name) && name != arrivalFile+partialSuffix {
			return fault.New(fault.Precondition, "%s holds other files (%q): name an empty or new directory",
				o.To, name)
		}
	}
	return nil
}

// lock locks the file that keeps two moves of a store apart. Closing the file unlocks it.
func lock(store fsbackend.FS) (fsbackend.File, error) {
	f, err := store.Create(lockFile)
	if errors.Is(err, fs.ErrExist) {
		f, err = store.Open(lockFile)
	}
	if err != nil {
		return nil, err
	}
	err = f.Lock()
	if errors.Is(err, fault.Exists) {
		err = fault.New(fault.Busy, "ostor cluster move runs already, perhaps on another host: wait for it, or stop it")
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Close lets another process work on the move.
func (m *Move) Close() error { return m.lock.Close() }

// Stage returns how far the move has come.
func (m *Move) Stage() Stage { return m.stage }

// Stop keeps processes from starting on the old store. The caller then ends those that run. Stop
// also undoes the renames in the old store that an interrupted Finish has made.
func (m *Move) Stop() error {
	if m.stage == Done {
		return errDone
	}
	// Set the stage first, because the file may exist even if its creation reports an error.
	m.stage = Stopped
	if err := fsbackend.EnsureEmptyFile(m.Source, stoppedFile); err != nil {
		return err
	}
	return reinstate(m.Source)
}

var errDone = fault.New(fault.Precondition, "the copy has replaced the old store, so the move can only be completed")

// Resume lets the old store serve again after Stop, or after a Finish that has failed.
func (m *Move) Resume() error {
	if err := resume(m.Source); err != nil {
		return err
	}
	m.stage = Copying
	return nil
}

// resume lets the old store serve again. It undoes the renames of Finish, and removes the file that
// keeps processes from starting.
func resume(store fsbackend.FS) error {
	if err := reinstate(store); err != nil {
		return err
	}
	if err := fsbackend.RemoveIfExists(store, stoppedFile); err != nil {
		return err
	}
	return store.SyncDir("")
}

// reinstate makes the old store a store again, by undoing the renames with which Finish has taken
// it out of use. It returns errDone if the move is done.
func reinstate(store fsbackend.FS) error {
	done, err := fsbackend.Exists(store, doneFile)
	if err != nil {
		return err
	}
	if done {
		return errDone
	}
	for _, name := range slices.Backward(retiredNames) {
		if err := renameIfExists(store, name+retiredSuffix, name); err != nil {
			return err
		}
	}
	return nil
}

// CheckReleased returns fault.Busy unless each server has stopped cleanly.
func (m *Move) CheckReleased() error {
	_, err := m.releasedGenerations()
	return err
}

// releasedGenerations returns the last generation of each server. It returns fault.Busy if a server
// has not released its lease.
func (m *Move) releasedGenerations() (map[cluster.ServiceID]uint64, error) {
	ids, err := discovery.Services(m.Source)
	if err != nil {
		return nil, err
	}
	generations := map[cluster.ServiceID]uint64{}
	for _, id := range ids {
		// The empty Status says that no earlier result is known.
		s, err := lease.ReadStatus(m.Source, discovery.ServiceDir(id), lease.Status{})
		if err != nil {
			return nil, err
		}
		// A server with the generation 0 has never run.
		if s.Generation != 0 && !s.Released {
			return nil, fault.New(fault.Busy, "server %s still runs, or has not stopped in order", id)
		}
		generations[id] = s.Generation
	}
	return generations, nil
}

// Finish copies and verifies all that the copy lacks, and takes the old store out of use. Call it
// after Stop, when CheckReleased succeeds. After an error, Resume is possible unless Stage returns
// Done. progress is called with the size of each copied chunk, from several goroutines.
func (m *Move) Finish(ctx context.Context, progress func(bytes int64)) (Copied, error) {
	before, err := m.releasedGenerations()
	if err != nil {
		return Copied{}, err
	}
	copied, err := (&pass{Options: m.Options, isLast: true, progress: progress}).run(ctx)
	if err != nil {
		return copied, err
	}

	// Take the old store out of use by renaming the entries in retiredNames. Only then check that
	// no server has started meanwhile (rule 4 in doc.go).
	for _, name := range retiredNames {
		if err := renameIfExists(m.Source, name, name+retiredSuffix); err != nil {
			return copied, err
		}
	}
	after, err := m.releasedGenerations()
	if err != nil {
		return copied, err
	}
	if !maps.Equal(before, after) {
		return copied, fault.New(fault.Busy, "a server has run while its files were copied")
	}

	// Set the stage first, because doneFile can still appear later, even if its creation reports an
	// error.
	m.stage = Done
	return copied, fsbackend.EnsureEmptyFile(m.Source, doneFile)
}

// Complete makes the copy a store. Call it when the stage is Done. It can be repeated.
func (m *Move) Complete() error {
	if m.stage != Done {
		return fault.New(fault.Precondition, "the copy is not finished")
	}
	// Refuse if the old store can serve, because the copy is then outdated. This state is possible
	// because a call to create doneFile can report an error, and still take effect after the old
	// store has resumed.
	if serves, err := fsbackend.Exists(m.Source, volumesDir); serves || err != nil {
		return errors.Join(err, fault.New(fault.Precondition, "%s may be newer than its copy: remove its file %s, "+
			"and repeat the command", m.From, doneFile))
	}
	// Sync doneFile again, because its creator may have been killed before the sync.
	if err := fsbackend.EnsureEmptyFile(m.Source, doneFile); err != nil {
		return err
	}

	// Give all files their real names, and move the directories of the copy to the top.
	if err := m.renameOpenFiles(copyDir); err != nil {
		return err
	}
	for _, dir := range storeDirs {
		if err := renameIfExists(m.Target, path.Join(copyDir, dir), dir); err != nil {
			return err
		}
	}
	if isStore, err := fsbackend.Exists(m.Target, volumesDir); !isStore {
		return errors.Join(err, fault.New(fault.Corrupt, "the copy in %s has lost its directory %s", m.To, volumesDir))
	}
	// workDir has only empty directories left, and the file identities of the originals.
	return fsbackend.RemoveAll(context.Background(), m.Target, workDir)
}

// renameOpenFiles gives the files below a directory of the copy their real names. A file has
// openSuffix if it was copied while its original could still change.
func (m *Move) renameOpenFiles(dir string) error {
	names, err := fsbackend.ListIfExists(m.Target, dir)
	if err != nil || len(names) == 0 {
		return err
	}
	for _, base := range names {
		name := path.Join(dir, base)
		original, isOpen := strings.CutSuffix(name, openSuffix)
		// Only a file that can be sealed may have openSuffix. Any other name may be a directory, so
		// search below it.
		switch {
		case !canBeSealed(strings.TrimPrefix(original, copyDir+"/")):
			err = m.renameBelow(name)
		case isOpen:
			err = m.Target.Rename(name, original)
		}
		if err != nil {
			return err
		}
	}
	return m.Target.SyncDir(dir)
}

// renameBelow calls renameOpenFiles if name is a directory.
func (m *Move) renameBelow(name string) error {
	info, err := m.Target.Stat(name)
	if err != nil || !info.Dir {
		return err
	}
	return m.renameOpenFiles(name)
}

// Cancel ends a move that is not done, and lets the old store serve again. If target has the copy
// of this move, Cancel deletes the copy and returns true. target is nil if its directory is gone.
func Cancel(ctx context.Context, source, target fsbackend.FS) (deleted bool, err error) {
	sourceLock, err := lock(source)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, sourceLock.Close()) }()
	record, _, err := Read(source)
	if err != nil {
		return false, err
	}
	if err := resume(source); err != nil {
		return false, err
	}

	// Delete the copy only if the target has the record of this very move.
	if target != nil {
		arrival, err := Arrival(target)
		deleted = err == nil && arrival == record
	}
	if deleted {
		if err := fsbackend.RemoveAll(ctx, target, workDir); err != nil {
			return false, err
		}
		if err := fsbackend.RemoveIfExists(target, arrivalFile); err != nil {
			return false, err
		}
	}
	if err := fsbackend.RemoveIfExists(source, recordFile); err != nil {
		return deleted, err
	}
	return deleted, source.SyncDir("")
}

// LeftBehind returns the names in the top directory of the old store that do not belong to ostor,
// and so are not copied.
func LeftBehind(store fsbackend.FS) ([]string, error) {
	names, err := store.List("")
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(storeDirs, strings.TrimSuffix(name, retiredSuffix)) || IsOwnFile(name) ||
			fsbackend.IsClutter(name)
	}), err
}
