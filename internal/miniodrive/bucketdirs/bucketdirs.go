// Package bucketdirs turns empty directories into buckets, because MinIO shows each directory at
// the top of its drive as a bucket. Later it removes the directory, so that a deleted bucket does
// not come back.
//
// [Watch] runs one background job.
package bucketdirs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/gateway/traffic"
	"ostor/internal/base/atomicfile"
	"ostor/internal/base/stall"
	"ostor/internal/base/worker"
	"ostor/internal/cli"
	"ostor/internal/miniodrive"
	"ostor/internal/miniodrive/drivestore"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// driveDirsFile lists the empty directories that a drive had when its import ended, one on each
// line. These directories are kept in case the user goes back to MinIO, and do not become buckets a
// second time.
const driveDirsFile = drivestore.ImportDir + "/directories"

// Options say where the directories are, and how they become buckets.
type Options struct {
	Store string       // the path of the store, which may be in a drive
	FS    fsbackend.FS // the file system of the store
	Log   *slog.Logger

	MakeBucket func(ctx context.Context, name string) error
	IsDeleted  func(ctx context.Context, bucket string) bool
	IsInUse    func(dir string) bool // reports whether the settings name dir, or something in it
}

// watcher is the state of [Watch].
type watcher struct {
	Options
	dir string // the watched directory: the store, or the drive that contains it

	// recent has the directories that wait for their removal, and when each one's bucket was made.
	recent  map[string]time.Time
	kept    []string  // directories for which a bucket was made, and that will not be removed
	scanned time.Time // the modification time of dir at the last complete scan
}

// Watch makes buckets of the empty directories in a store, or in the MinIO drive that contains the
// store. It returns after the first scan. A job in the group then polls four times a second, until
// stop is called. stop also removes the directories that have become buckets and still wait for
// their removal.
func Watch(ctx context.Context, group *worker.Group, o Options) (stop func()) {
	w := &watcher{Options: o, dir: o.Store, recent: map[string]time.Time{}}
	if filepath.Base(o.Store) == cli.DriveStore {
		w.dir = filepath.Dir(o.Store)
	}
	const warning = "cannot make a bucket of a directory, will retry"
	if err := w.scan(ctx); err != nil {
		o.Log.Warn(warning, logkey.Error, err)
	}
	stopJob := group.Start(ctx, worker.Job{Name: "bucket-directories", Run: worker.Every(time.Second/4, w.poll),
		Retry: worker.Backoff{First: time.Second, Max: time.Hour}, Log: o.Log, Warning: warning})
	return func() {
		stopJob()
		for name := range w.recent {
			w.remove(name)
		}
	}
}

// scriptTime is how long a directory stays after it has become a bucket, because the start script
// that has made it may still use it.
const scriptTime = time.Minute

// remove removes a directory that has become a bucket. The directory stays if it has got files, or
// is a mount point.
func (w *watcher) remove(name string) {
	gone, _ := stall.Call(w.dir, func() (bool, error) { // false if the file system hangs
		return forEmptyDirs(filepath.Join(w.dir, name), syscall.Rmdir), nil
	})
	delete(w.recent, name)
	if !gone {
		w.kept = append(w.kept, name)
	}
}

// poll removes the directories whose scriptTime has passed or whose bucket is deleted, and scans
// w.dir if it has changed.
func (w *watcher) poll(ctx context.Context) error {
	// A directory stays for scriptTime after its bucket was made, because the start script that has
	// made the directory may still use it.
	for name, made := range w.recent {
		if time.Since(made) > scriptTime || w.IsDeleted(ctx, name) {
			w.remove(name)
		}
	}
	st, err := stall.Call(w.dir, func() (fs.FileInfo, error) { return os.Stat(w.dir) })
	if err != nil || st.ModTime().Equal(w.scanned) {
		return err
	}
	// Do not remember a recent modification time. Some file systems have such coarse times that a
	// second change would not alter it, and would go unnoticed.
	isRecent := time.Since(st.ModTime()).Abs() < 2*time.Second
	err = w.scan(ctx)
	if err == nil && !isRecent {
		w.scanned = st.ModTime()
	}
	return err
}

// scan makes a bucket for each new empty directory. The directories that the first scan of a drive
// finds are never removed, and scan lists them in driveDirsFile.
func (w *watcher) scan(ctx context.Context) error {
	// If the store is in a drive, read which directories the drive had. Without that list, this is
	// the first scan.
	list := filepath.Join(w.Store, driveDirsFile)
	isFirst := false
	var ofDrive []byte
	if w.dir != w.Store {
		var err error
		ofDrive, err = parse.ReadFile(list, parse.SettingsLimit)
		isFirst = errors.Is(err, fs.ErrNotExist)
		if err != nil && !isFirst {
			return err
		}
	}
	// Skip the drive's own directories, and those that have got their bucket already. Of the
	// latter, w.kept has those that will stay, and w.recent those that wait for their removal.
	skip := append(strings.Fields(string(ofDrive)), w.kept...)
	for _, name := range List(w.dir) {
		if _, isRecent := w.recent[name]; isRecent || slices.Contains(skip, name) || w.isInUse(name) {
			continue
		}
		if err := w.MakeBucket(ctx, name); err != nil {
			return err
		}
		if isFirst {
			w.kept = append(w.kept, name)
		} else {
			w.recent[name] = time.Now()
		}
	}
	if !isFirst {
		return nil
	}
	// A store that was restored from a backup has no import directory.
	if err := w.FS.MkdirAll(drivestore.ImportDir); err != nil {
		return err
	}
	return atomicfile.Replace(list, []byte(strings.Join(w.kept, "\n")), 0o600)
}

// isInUse reports whether a directory is a bucket that MinIO knows, or is named in the settings.
func (w *watcher) isInUse(name string) bool {
	_, err := os.Lstat(filepath.Join(w.dir, miniodrive.SystemDir, "buckets", name))
	return err == nil || w.IsInUse(filepath.Join(w.dir, name))
}

// List returns the names of the empty directories in dir that MinIO would take for buckets, except
// ostor's own directories. A directory with only empty directories and clutter, such as .gitkeep,
// is empty too. List ignores errors: whoever opens the store will meet them.
func List(dir string) (names []string) {
	own := []string{audit.Dir, "control", "local", drivestore.ImportDir, "run", "services", traffic.Dir, "volumes"}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		name := e.Name()
		if !e.IsDir() || s3.CheckMinIOBucketName(name) != nil {
			continue
		}
		if slices.Contains(own, name) || fsbackend.IsClutter(name) {
			continue
		}
		// With a function that does nothing, forEmptyDirs only checks that the directory is empty.
		if forEmptyDirs(filepath.Join(dir, name), func(string) error { return nil }) {
			names = append(names, name)
		}
	}
	return names
}

// forEmptyDirs calls use for dir and the directories in it, the deepest first. It returns false at
// the first file or error. It also gives up on a large directory, because a start script would not
// have made one.
func forEmptyDirs(dir string, use func(dir string) error) bool {
	const large = 100
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	entries, err := f.ReadDir(large)
	_ = f.Close() // closing a read-only file loses nothing
	failed := err != nil && !errors.Is(err, io.EOF)
	if failed || len(entries) == large {
		return false
	}
	for _, e := range entries {
		// Ignore what a file system or a tool has put there, such as lost+found.
		if fsbackend.IsClutter(e.Name()) {
			continue
		}
		if !e.IsDir() || !forEmptyDirs(filepath.Join(dir, e.Name()), use) {
			return false
		}
	}
	return use(dir) == nil
}
