// Package driveimport turns the drive of a stopped MinIO into a store, at the first start of
// `ostor server`. Package migrate copies. This package decides when to begin, to stop and to serve.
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
//  3. The notes say that objects are moved before the first one is.
//
//     Why: from then on the store has the only copy, so rule 2 must not apply.
//
//  4. One process at a time imports a drive.
//
//  5. Nothing is moved before the users are in the store, and all bytes of the drive were read.
//
//     Why: an import that stops after that leaves a drive that neither server can serve.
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

// Files of the store.
const (
	notesFile    = daemon.ImportDir + "/notes.json"
	progressFile = daemon.ImportDir + "/progress.json"
	reportFile   = daemon.ImportDir + "/report.txt"
	movingFile   = daemon.ImportDir + "/moving" // is empty, and older than the first move
	earlierFile  = daemon.ImportDir + "/report-of-copies.txt"
)

// notes is what the store remembers of its import.
type notes struct {
	Version   int       `json:"version"`
	LastWrite time.Time `json:"lastWrite"` // of MinIO, before the import
	Moved     bool      `json:"moved"`     // the drive may lack objects that the store has
	Copied    bool      `json:"copied"`    // only the configurations of buckets are missing
}

const notesVersion = 1

// Import is an import that is not finished.
type Import struct {
	Store string // its directory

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

	UploadExpiry string // MINIO_API_STALE_UPLOADS_EXPIRY
}

// DriveOf returns the drive that a store is in, or dir itself.
func DriveOf(dir string) string {
	if filepath.Base(dir) == cli.DriveStore {
		return filepath.Dir(dir)
	}
	return dir
}

// IsPending reports whether dir is a drive of MinIO that is not imported yet, or the store in one.
func IsPending(dir string) bool {
	drive := DriveOf(dir)
	store := filepath.Join(drive, cli.DriveStore)
	if _, err := os.Lstat(filepath.Join(store, daemon.UnfinishedFile)); err == nil {
		return true
	}
	// A store with anything else has served, even if it is damaged.
	entries, err := os.ReadDir(store)
	return daemon.IsDrive(drive) && (err == nil || errors.Is(err, fs.ErrNotExist)) &&
		!slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != daemon.ImportDir })
}

// Begin prepares the store in a drive for which IsPending is true. The caller must call Close.
func Begin(dir string, o Options) (_ *Import, err error) {
	i := &Import{options: o, Store: filepath.Join(DriveOf(dir), cli.DriveStore)}
	if st, err := os.Stat(i.file(movingFile)); err == nil {
		o.Drive.MovedSince = st.ModTime()
	}
	i.drive, err = miniodrive.Open(DriveOf(dir), o.Drive)
	if err != nil {
		return nil, err
	}
	if i.drive.Format == miniodrive.Folder {
		return nil, fault.New(fault.NotFound, "the import into %s is not finished, but %s is gone: put it back",
			i.Store, filepath.Join(i.drive.Dir, miniodrive.SystemDir))
	}
	i.lock, err = os.Open(i.drive.Dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = i.lock.Close()
		}
	}()
	// A file system without locks still has the leases of the store.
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
	switch {
	case !last.After(i.notes.LastWrite) && i.notes.Version != 0:
		return nil
	case i.notes.Moved:
		i.options.Log.Warn("MinIO has run since the import began", "advice", "what it has deleted stays in ostor")
		if err := os.Remove(i.file(progressFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		i.notes.LastWrite = last
		i.notes.Copied = false
		return i.save()
	case i.notes.Version != 0:
		i.options.Log.Warn("MinIO has run since the import began, so it begins again")
		if err := i.discard(); err != nil {
			return err
		}
	case daemon.IsStore(i.Store) == nil:
		return fault.New(fault.Corrupt, "%s is missing, so %s may have the only copy of objects: restore that file",
			i.file(notesFile), i.Store)
	}
	i.isEmpty = true
	i.notes = notes{Version: notesVersion, LastWrite: last}
	if err := os.RemoveAll(i.Store + discarded); err != nil {
		return err
	}
	if err := os.Mkdir(i.Store, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := daemon.MakeDir(i.Store); err != nil { // it makes the name durable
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

// discarded ends the name of a store that is being deleted. Half of one must not look finished.
const discarded = ".old"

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

// Close ends the import. Call it when the start has succeeded or failed. An import that has failed
// before its first object leaves nothing behind.
func (i *Import) Close() error {
	defer i.lock.Close()
	if i.isEmpty {
		return i.discard()
	}
	return nil
}

func (i *Import) file(name string) string { return filepath.Join(i.Store, name) }

func (i *Import) save() error {
	b, err := json.Marshal(i.notes)
	if err != nil {
		return err
	}
	return atomicfile.Replace(i.file(notesFile), append(b, '\n'), 0o600)
}

// readNotes returns notes of version 0 if the store has none.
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

// WarnOfWrites logs if MinIO has used the drive around a store since its import.
func WarnOfWrites(store string, log *slog.Logger) {
	dir := DriveOf(store)
	if dir == store {
		return
	}
	n, err := readNotes(store)
	if err != nil {
		log.Warn("cannot tell whether MinIO has written since the import", logkey.Error, err)
	}
	drive, err := miniodrive.Open(dir, miniodrive.Options{})
	if err != nil || n.Version == 0 { // somebody has deleted MinIO's files, or restored a backup here
		return
	}
	if last := drive.LastWrite(); last.After(n.LastWrite) {
		log.Warn("MinIO has written to this drive since the import, and ostor does not have these changes",
			"at", last.UTC().Format(time.RFC3339), "advice", "stop MinIO; ostor migrate "+cli.Quote(dir)+
				" --to URL --compare lists them, and without --compare copies them, "+
				"but also brings back what was deleted in ostor")
	}
}
