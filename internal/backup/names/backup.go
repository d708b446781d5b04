package names

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"ostor/backups"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/base/atomicfile"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/repair"
	"ostor/internal/text/parse"
	"ostor/nameserver"
)

// BackupOptions are the options of [BackupAll].
type BackupOptions struct {
	Dir         string    // the directory that holds the backups
	KeepSince   time.Time // points in time before this are removed; zero = all are kept
	OnlyRunning bool      // fail if no name server runs, instead of opening their files
	Terminal    io.Writer // gets a progress bar, if it is a terminal
}

// BackupAll backs up all name servers of the volume, which adds a point in time to a directory of
// backups. If a name server cannot be backed up, the report lists it, and BackupAll returns no
// error.
func BackupAll(ctx context.Context, e *daemon.Env, o BackupOptions) (r backups.Report, err error) {
	empty, err := backups.IsEmpty(o.Dir)
	if err != nil {
		return r, err
	}
	if err := CheckDir(e, o.Dir, empty); err != nil {
		return r, err
	}
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return r, err
	}
	keys, err := daemon.KeyFiles(e.FS, e.Config)
	if err != nil {
		return r, err
	}
	names, err := findNames(ctx, e, v.Names)
	if err != nil {
		return r, err
	}
	defer names.close()
	if len(names.running) == 0 && o.OnlyRunning {
		return r, fault.New(fault.Unavailable, "no name server answers: is ostor running?")
	}
	bar := progress.Start(o.Terminal, fmt.Sprintf("backing up %d name servers", len(v.Names)), progress.Bytes)
	r, err = backups.Run(ctx, o.Dir, backups.Source{
		Volume: func() (discovery.Volume, error) { return discovery.LoadVolume(e.FS, v.ID) },
		Backup: names.backup, Keys: keys,
	}, o.KeepSince, func(n int) { bar.Add(int64(n)) })
	bar.Finish()
	if err != nil {
		return r, err
	}
	RememberDir(e, o.Dir)
	return r, nil
}

// RememberDir records on this host that dir holds backups. This lets CheckDir notice later if the
// directory's file system is not mounted.
func RememberDir(e *daemon.Env, dir string) {
	if err := daemon.RememberBackupDir(e.Config, dir); err != nil {
		e.Log.Warn("cannot note the directory of the backups; a missing mount will go unnoticed", logkey.Error, err)
	}
}

// CheckDir returns an error if dir is unfit for backups: if it is inside the store, or if it is
// empty and its file system seems not to be mounted.
func CheckDir(e *daemon.Env, dir string, empty bool) error {
	if parse.IsBelow(dir, e.Path) {
		return fault.New(fault.Invalid, "%s is in the ostor directory: use another file system, so that an accident "+
			"does not take both", dir)
	}
	if !empty {
		return nil
	}
	return daemon.CheckBackupDir(e.Config, dir)
}

// BackupOne writes the backup of one name server to the new file output. It asks the running
// server, or reads the files of a stopped one. The result "running" reports which it has done.
func BackupOne(ctx context.Context, e *daemon.Env, id cluster.ServiceID, output string) (
	r nameserver.BackupReport, running bool, err error) {
	c, running, err := repair.DialRunning(ctx, e.DialName, id)
	if err != nil {
		return r, false, err
	}
	// Verify the stream of a running server while it is written to the file.
	if running {
		err = writeWhole(output, func(w io.Writer) (err error) {
			r, err = backups.Verified(w, func(w io.Writer) error { return c.Backup(ctx, w) })
			if err == nil && r.Service != id {
				err = fault.New(fault.Corrupt, "the backup is of name server %s, not %s", r.Service, id)
			}
			return err
		})
		return r, true, errors.Join(err, c.Close())
	}
	err = e.WithName(ctx, id, func(s *nameserver.Server) error {
		return writeWhole(output, func(w io.Writer) (err error) {
			r, err = s.Backup(ctx, id, w)
			return err
		})
	})
	return r, false, err
}

// writeWhole creates a new file atomically: the file appears under its name only when it is
// complete and durable. It refuses to replace an existing file.
func writeWhole(name string, write func(io.Writer) error) error {
	if _, err := os.Lstat(name); err == nil {
		return fault.New(fault.Exists, "%s exists: name a new file, or remove this one first", name)
	}
	return atomicfile.Stream(name, write)
}
