// Package driveimport turns the drive of a stopped MinIO into a store, at the first start of
// `ostor server`. Package migrate does the copying. This package decides when to begin, when to
// stop, and when the store may serve.
//
// # Rules
//
//  1. The store is in cli.DriveStore, and is not served while it has daemon.UnfinishedFile. That
//     file is durable before the store has a volume, and is removed last.
//
//     Why: clients would take a missing object for a deleted one, and a sync tool would delete its
//     own copy.
//
//  2. An unfinished store is deleted if MinIO has run since it began, unless objects were moved.
//
//     Why: users and objects that were deleted meanwhile must not come back. No client has written
//     to that store.
//
//  3. The file notes.json records that objects are being moved before the first object is moved.
//
//     Why: from then on the store has the only copy, so rule 2 must not apply.
//
//  4. One process at a time imports a drive.
//
//  5. Nothing is moved before the users are in the store, and all bytes of the drive were read.
//
//     Why: an import that fails after its first move leaves a drive that neither MinIO nor ostor
//     can serve.
//
// During Fill, one goroutine logs the progress and watches for writes of MinIO.
package driveimport

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/base/atomicfile"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// The files of an import, relative to the store.
const (
	notesFile    = daemon.ImportDir + "/notes.json"
	progressFile = daemon.ImportDir + "/progress.json"
	reportFile   = daemon.ImportDir + "/report.txt"
	// an empty file, created before the first object is moved
	movingFile  = daemon.ImportDir + "/moving"
	earlierFile = daemon.ImportDir + "/report-of-copies.txt"
)

// notes is the state of an import, which the store keeps in notes.json.
type notes struct {
	Version   int       `json:"version"`
	LastWrite time.Time `json:"lastWrite"` // MinIO's last write before the import
	Moved     bool      `json:"moved"`     // the drive may lack objects that the store has
	Copied    bool      `json:"copied"`    // everything is copied, except the configurations of buckets
}

const notesVersion = 1

// Import is an import that is not finished.
type Import struct {
	Store string // the directory of the store

	drive   *miniodrive.Drive
	options Options
	notes   notes
	lock    *os.File
	isEmpty bool // no run has begun to copy objects
}

// Options say how to import.
type Options struct {
	Drive      miniodrive.Options
	Skip, Move bool // the settings import-skip and import-move
	Region     string
	NoKMS      bool
	Log        *slog.Logger

	// UploadExpiry is the value of MinIO's variable MINIO_API_STALE_UPLOADS_EXPIRY.
	UploadExpiry string
}

// DriveOf returns the drive's directory if dir is the store inside a drive. Otherwise it returns
// dir.
func DriveOf(dir string) string {
	if filepath.Base(dir) == cli.DriveStore {
		return filepath.Dir(dir)
	}
	return dir
}

// IsPending reports whether a drive of MinIO still has to be imported. dir is the drive, or the
// store inside of it.
func IsPending(dir string) bool {
	drive := DriveOf(dir)
	store := filepath.Join(drive, cli.DriveStore)
	if _, err := os.Lstat(filepath.Join(store, daemon.UnfinishedFile)); err == nil {
		return true
	}
	if !daemon.IsDrive(drive) {
		return false
	}
	entries, err := os.ReadDir(store)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	// A store that contains more than the import's own directory has served clients. It must not be
	// replaced, even if it is damaged.
	hasServed := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != daemon.ImportDir })
	return !hasServed
}

// Begin prepares the store in a drive for which IsPending is true. The caller must call Close.
func Begin(dir string, o Options) (_ *Import, err error) {
	i := &Import{options: o, Store: filepath.Join(DriveOf(dir), cli.DriveStore)}
	// If an earlier run has begun to move objects, tell the drive's reader when that was.
	if st, err := os.Stat(i.file(movingFile)); err == nil {
		o.Drive.MovedSince = st.ModTime()
	}
	i.drive, err = miniodrive.Open(DriveOf(dir), o.Drive)
	if err != nil {
		return nil, err
	}
	// Without MinIO's system directory, the drive looks like a plain folder.
	if i.drive.Format == miniodrive.Folder {
		return nil, fault.New(fault.NotFound, "the import into %s is not finished, but %s is gone: put it back",
			i.Store, filepath.Join(i.drive.Dir, miniodrive.SystemDir))
	}

	// Lock the drive's directory, so that only one process imports it.
	i.lock, err = os.Open(i.drive.Dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = i.lock.Close()
		}
	}()
	// Ignore all errors of Flock except EWOULDBLOCK. On a file system without locks, the leases of
	// the store still keep a second process out. IsPending is checked again, because another
	// process may have finished the import just before the lock was taken.
	err = syscall.Flock(int(i.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) || !IsPending(dir) {
		return nil, fault.New(fault.Exists, "another ostor is importing %s", i.drive.Dir)
	}
	if err := i.drive.CheckStopped(); err != nil {
		return nil, err
	}
	err = i.prepare()
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return nil, fault.Wrap(fault.Denied, err, "user %d cannot put a store into the drive of MinIO; run ostor as "+
			"the user of MinIO, on a writable volume (in a container: the image ostor:minio)", os.Geteuid())
	}
	return i, err
}

// prepare continues with the store of an earlier run, or makes a new one.
func (i *Import) prepare() (err error) {
	last := i.drive.LastWrite()
	i.notes, err = readNotes(i.Store)
	if err != nil {
		return err
	}
	// The notes are the saved state of an earlier run. Their version is 0 if there are none.
	hasBegun := i.notes.Version != 0
	hasMinIOWritten := last.After(i.notes.LastWrite)
	switch {
	case hasBegun && !hasMinIOWritten:
		// Continue where the earlier run has stopped.
		return nil
	case i.notes.Moved:
		// An earlier run has begun to move objects, and MinIO has written since. The store has the
		// only copy of the moved objects, so keep the store, and go over the drive again.
		i.options.Log.Warn("MinIO has run since the import began", "advice", "what it has deleted stays in ostor")
		if err := os.Remove(i.file(progressFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		i.notes.LastWrite = last
		i.notes.Copied = false
		return i.save()
	case hasBegun:
		i.options.Log.Warn("MinIO has run since the import began, so it begins again")
		if err := i.discard(); err != nil {
			return err
		}
	// There is a store, but there are no notes of an import.
	case daemon.IsStore(i.Store) == nil:
		return fault.New(fault.Corrupt, "%s is missing, so %s may have the only copy of objects: restore that file",
			i.file(notesFile), i.Store)
	}

	// Remove what an interrupted deletion of an earlier store has left. Then make a new store that
	// is marked as unfinished.
	i.isEmpty = true
	i.notes = notes{Version: notesVersion, LastWrite: last}
	if err := os.RemoveAll(i.Store + discarded); err != nil {
		return err
	}
	if err := os.Mkdir(i.Store, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	// The directory exists by now. MakeDir makes its name durable.
	if err := daemon.MakeDir(i.Store); err != nil {
		return err
	}
	if err := daemon.MakeDir(i.file(daemon.ImportDir)); err != nil {
		return err
	}
	if err := atomicfile.Replace(i.file(daemon.UnfinishedFile), nil, 0o600); err != nil {
		return err
	}
	return i.save()
}

// discarded is the suffix that a store gets before it is deleted. Without the rename, a
// half-deleted store could look like a finished one.
const discarded = ".old"

// discard deletes the unfinished store. It first renames the store durably, so that a crash cannot
// leave a part of it under its real name.
func (i *Import) discard() error {
	if err := os.RemoveAll(i.Store + discarded); err != nil {
		return err
	}
	if err := os.Rename(i.Store, i.Store+discarded); err != nil {
		return err
	}
	if err := fsbackend.SyncHostDir(i.drive.Dir); err != nil {
		return err
	}
	return os.RemoveAll(i.Store + discarded)
}

// Close releases the lock on the drive. Call it once the server has started, or has failed to. If
// no object was copied yet, Close deletes the unfinished store.
func (i *Import) Close() error {
	defer i.lock.Close()
	if i.isEmpty {
		return i.discard()
	}
	return nil
}

// file returns the path of a file in the store.
func (i *Import) file(name string) string { return filepath.Join(i.Store, name) }

// save writes the import's state to notes.json, atomically.
func (i *Import) save() error {
	b, err := json.Marshal(i.notes)
	if err != nil {
		return err
	}
	return atomicfile.Replace(i.file(notesFile), append(b, '\n'), 0o600)
}

// readNotes reads the import's state from notes.json. If the store has no such file, the result has
// Version 0.
func readNotes(store string) (n notes, err error) {
	name := filepath.Join(store, notesFile)
	b, err := parse.ReadFile(name, parse.StateLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return n, nil
	}
	if err != nil {
		return n, err
	}
	if err := json.Unmarshal(b, &n); err != nil {
		return n, fault.Wrap(fault.Corrupt, err, "read %s", name)
	}
	if n.Version != notesVersion {
		return n, fault.UnknownVersion(name, n.Version)
	}
	return n, nil
}

// WarnOfWrites logs a warning if MinIO has written to the drive that contains a store, after the
// drive was imported.
func WarnOfWrites(store string, log *slog.Logger) {
	dir := DriveOf(store)
	// A store that is not inside a drive was not imported.
	if dir == store {
		return
	}
	n, err := readNotes(store)
	if err != nil {
		log.Warn("cannot tell whether MinIO has written since the import", logkey.Error, err)
	}
	drive, err := miniodrive.Open(dir, miniodrive.Options{})
	if err != nil || n.Version == 0 {
		// There is nothing to compare: somebody has deleted MinIO's files, or has restored a backup
		// here.
		return
	}
	if last := drive.LastWrite(); last.After(n.LastWrite) {
		log.Warn("MinIO has written to this drive since the import, and ostor does not have these changes",
			"at", last.UTC().Format(time.RFC3339), "advice", "stop MinIO; ostor migrate "+cli.Quote(dir)+
				" --to URL --compare lists them, and without --compare copies them, "+
				"but also brings back what was deleted in ostor")
	}
}
