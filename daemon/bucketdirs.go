package daemon

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/gateway/traffic"
	"ostor/internal/base/atomicfile"
	"ostor/internal/base/stall"
	"ostor/internal/base/worker"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// driveDirsFile names the empty directories that a drive had when its import ended, one in each
// line. They stay for the way back to MinIO, and do not become buckets again.
const driveDirsFile = ImportDir + "/directories"

// bucketDirs turns empty directories into buckets, as MinIO shows each directory at the top of its
// drive. Later it removes the directory, so that a deleted bucket does not come back.
type bucketDirs struct {
	env        *Env
	dir        string // the store, or the drive that it is in
	makeBucket func(ctx context.Context, name string) error
	isDeleted  func(ctx context.Context, name string) bool

	recent  map[string]time.Time // when directories that are not yet removed got their bucket
	kept    []string             // directories that have had their bucket, and stay
	scanned time.Time            // when dir had last changed, at the last complete scan
}

// WatchBucketDirs makes buckets of the empty directories in the store, or in its drive. It returns
// after the first scan, and then looks four times a second until stop is called. The buckets belong
// to the user with the e-mail address owner.
func (e *Env) WatchBucketDirs(ctx context.Context, t *discovery.Topology, accounts *account.Accounts,
	owner string) (stop func()) {
	w := &bucketDirs{env: e, dir: e.Path, recent: map[string]time.Time{}}
	w.makeBucket = func(ctx context.Context, name string) error {
		u, err := accounts.FindEmail(ctx, owner)
		if err != nil {
			return err
		}
		c := Config{Region: e.Config.Region, DefaultBuckets: []string{name}}
		return c.MakeBuckets(ctx, t, u.ID)
	}
	w.isDeleted = func(ctx context.Context, name string) bool {
		ns, err := t.NameServerOfBucket(name)
		if err == nil {
			_, err = ns.GetBucket(ctx, name)
		}
		return fault.KindOf(err) == fault.NoBucket
	}
	if filepath.Base(e.Path) == cli.DriveStore {
		w.dir = filepath.Dir(e.Path)
	}
	const warning = "cannot make a bucket of a directory, will retry"
	if err := w.scan(ctx); err != nil {
		e.Log.Warn(warning, logkey.Error, err)
	}
	stopJob := e.StartJob(ctx, worker.Job{Name: "bucket-directories", Run: worker.Every(time.Second/4, w.look),
		Retry: worker.Backoff{First: time.Second, Max: time.Hour}, Log: e.Log, Warning: warning})
	return func() {
		stopJob()
		for name := range w.recent {
			w.remove(name)
		}
	}
}

// scriptTime is how long a start script may still use a directory that it has made.
const scriptTime = time.Minute

// remove keeps a directory that has got files, or is a mount point.
func (w *bucketDirs) remove(name string) {
	gone, _ := stall.Call(w.dir, func() (bool, error) { // false if the file system hangs
		return forEmptyDirs(filepath.Join(w.dir, name), syscall.Rmdir), nil
	})
	if delete(w.recent, name); !gone {
		w.kept = append(w.kept, name)
	}
}

func (w *bucketDirs) look(ctx context.Context) error {
	for name, made := range w.recent {
		if time.Since(made) > scriptTime || w.isDeleted(ctx, name) {
			w.remove(name)
		}
	}
	st, err := stall.Call(w.dir, func() (fs.FileInfo, error) { return os.Stat(w.dir) })
	if err != nil || st.ModTime().Equal(w.scanned) {
		return err
	}
	// The times of some file systems are so coarse that a second change can keep a recent one.
	isRecent := time.Since(st.ModTime()).Abs() < 2*time.Second
	if err = w.scan(ctx); err == nil && !isRecent {
		w.scanned = st.ModTime()
	}
	return err
}

func (w *bucketDirs) scan(ctx context.Context) error {
	list, isFirst := filepath.Join(w.env.Path, driveDirsFile), false
	var ofDrive []byte
	if w.dir != w.env.Path {
		var err error
		ofDrive, err = parse.ReadFile(list, parse.SettingsLimit)
		if isFirst = errors.Is(err, fs.ErrNotExist); err != nil && !isFirst {
			return err
		}
	}
	skip := append(strings.Fields(string(ofDrive)), w.kept...)
	for _, name := range BucketDirs(w.dir) {
		if _, isRecent := w.recent[name]; isRecent || slices.Contains(skip, name) || w.isInUse(name) {
			continue
		}
		if err := w.makeBucket(ctx, name); err != nil {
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
	if err := w.env.FS.MkdirAll(ImportDir); err != nil { // a restored store lacks it
		return err
	}
	return atomicfile.Replace(list, []byte(strings.Join(w.kept, "\n")), 0o600)
}

// isInUse reports whether a directory is a bucket that MinIO knows, or is named in the settings.
func (w *bucketDirs) isInUse(name string) bool {
	_, err := os.Lstat(filepath.Join(w.dir, miniodrive.SystemDir, "buckets", name))
	c := &w.env.Config
	paths := []string{c.Local, c.Run, c.BackupDir, c.accessLogPath(w.dir)}
	return err == nil || slices.ContainsFunc(paths, func(own string) bool {
		_, below := NameBelow(filepath.Join(w.dir, name), own)
		return below
	})
}

// BucketDirs returns the names of the empty directories in dir that MinIO would take for buckets,
// except those that a store has itself. A directory with only empty directories and clutter, such
// as .gitkeep, is empty too. BucketDirs leaves errors to whoever opens the store.
func BucketDirs(dir string) (names []string) {
	own := []string{audit.Dir, "control", "local", ImportDir, "run", "services", traffic.Dir, "volumes"}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		name := e.Name()
		if e.IsDir() && s3.CheckMinIOBucketName(name) == nil && !slices.Contains(own, name) &&
			!fsbackend.IsClutter(name) && forEmptyDirs(filepath.Join(dir, name), func(string) error { return nil }) {
			names = append(names, name)
		}
	}
	return names
}

// forEmptyDirs calls use for dir and the directories in it, the deepest first. It returns false at
// the first file or error. It gives up on a large directory, which is not the work of a script.
func forEmptyDirs(dir string, use func(dir string) error) bool {
	const large = 100
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	entries, err := f.ReadDir(large)
	_ = f.Close() // it was only read
	if err != nil && !errors.Is(err, io.EOF) || len(entries) == large {
		return false
	}
	for _, e := range entries {
		if !fsbackend.IsClutter(e.Name()) && (!e.IsDir() || !forEmptyDirs(filepath.Join(dir, e.Name()), use)) {
			return false
		}
	}
	return use(dir) == nil
}
