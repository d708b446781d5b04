package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/backup"
	"ostor/internal/backup/repository"
	"ostor/internal/base/pause"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// backupWhole saves one snapshot of the whole store. If b.Every is set, it saves one in each
// interval until the command is stopped. With newDir, it creates the repository's directory if
// necessary.
func backupWhole(out result, b *backup.Backup, newDir bool) (err error) {
	ctx := out.cmd.Context()
	e := b.Env
	b.Rate = backup.RateOf(e.Config)
	b.Terminal = out.cmd.ErrOrStderr()
	if _, err := backupDir(e.Config); err != nil {
		return err
	}
	rec := recorderOf(out, e.FS, e.Path, e.Config, b.Every)
	b.Runner = &rec.Runner

	// Open the backend inside of an attempt, so that ostor status learns of a failure.
	err = rec.Attempt(ctx, discovery.TaskBackup, func() (err error) {
		b.Backend, b.Passphrase, err = openBackend(out.cmd, e.Config, newDir)
		if err != nil {
			return err
		}
		if newDir {
			err = b.PrepareDir(ctx, progressOf(out), warningsOf(out))
		}
		// ErrSkipped keeps the recorder from recording a success before the backup has run.
		return cmp.Or(err, backup.ErrSkipped)
	})
	if !errors.Is(err, backup.ErrSkipped) {
		// The backend could not be opened or prepared.
		return err
	}
	if b.Every > 0 {
		// blameKey turns the error for a bad passphrase into a usage error, so that systemd does
		// not restart the command.
		return blameKey(backupEvery(ctx, b, rec, out))
	}
	keepSince, err := cli.ParseTime("backup-keep", e.Config.BackupKeep, time.Now())
	if err == nil {
		_, err = backupOnce(ctx, b, rec, out, keepSince)
	}
	if err != nil && ctx.Err() != nil {
		return fault.New(fault.Unavailable, "stopped: start the same command again to continue")
	}
	return err
}

// backupEvery makes a backup in each interval. It retries a failed backup after a minute at most.
// It gives up only if no backup has worked yet, and the error shows that the settings are wrong.
func backupEvery(ctx context.Context, b *backup.Backup, rec *backup.Recorder, out result) error {
	worked := false
	for {
		begun := time.Now()
		wait := b.Every
		keepSince, err := cli.ParseTime("backup-keep", b.Env.Config.BackupKeep, begun)
		if err != nil {
			return err
		}
		saved, err := backupOnce(ctx, b, rec, out, keepSince)
		worked = worked || saved
		switch {
		case err == nil || ctx.Err() != nil:
			// The backup has worked, or the command is being stopped.
		case !worked && suggestsWrongSettings(err):
			return err
		default:
			progressOf(out)(escape.Sprintf("backup failed, will retry: %v", err))
		}
		if !saved {
			wait = min(wait, time.Minute)
		}
		// Wait for the rest of the interval, and end if the command is stopped meanwhile.
		if pause.For(ctx, wait-time.Since(begun)) != nil || ctx.Err() != nil {
			return nil //nolint:nilerr // a signal is the normal way to end the loop
		}
	}
}

// suggestsWrongSettings reports whether the error of a backup is one that wrong settings cause.
func suggestsWrongSettings(err error) bool {
	wrongKinds := []fault.Kind{fault.Denied, fault.Exists, fault.Invalid, fault.NoBucket}
	return slices.Contains(wrongKinds, fault.KindOf(err)) || errors.Is(err, repository.ErrEncrypted)
}

// backupOnce makes one backup, records its result, and prints it. saved is true if a snapshot was
// saved, which is possible despite an error.
func backupOnce(ctx context.Context, b *backup.Backup, rec *backup.Recorder, out result, keepSince time.Time) (
	saved bool, err error) {
	var r backup.Report
	err = rec.Attempt(ctx, discovery.TaskBackup, func() (err error) {
		r, err = b.RunChecked(ctx, keepSince)
		return err
	})
	for _, note := range r.Notes {
		progressOf(out)(escape.Line(note))
	}
	if r.Pinned > 0 {
		progressOf(out)("a running restore or verification keeps " + parse.FormatCount(r.Pinned, "old backup"))
	}
	if r.Snapshot == nil {
		return false, err
	}
	printErr := printBackup(out, b, &r)
	return true, cmp.Or(printErr, err)
}

// printBackup prints the result of a backup that has saved a snapshot. It returns fault.Corrupt if
// the snapshot lacks contents that the store has lost.
func printBackup(out result, b *backup.Backup, r *backup.Report) error {
	snap := r.Snapshot
	text := escape.Sprintf("backup of %s in %s, with contents: %s, %s read, %s written", snap.Name, b.Backend,
		parse.FormatCount(int(snap.Changed), "change"), parse.ColumnSize.Format(r.Read),
		parse.ColumnSize.Format(r.Written))
	if r.Healed > 0 {
		text += fmt.Sprintf(", %s healed", parse.FormatCount(r.Healed, "object"))
	}
	if r.Removed > 0 {
		text += fmt.Sprintf(", %s removed", parse.FormatCount(r.Removed, "old backup"))
	}
	if b.Passphrase == "" && snap.Parent == "" {
		// Warn only for a snapshot without a parent, which is normally the first one, so that the
		// warning is not repeated at each backup.
		text += "\nit is not encrypted, and has the keys of all users: protect it, or see --backup-key-file"
	}
	for _, o := range r.Lost {
		text += "\nlost in the store: " + o.String()
	}
	err := out.print(fields{"time": snap.Name.String(), "contents": true, "encrypted": b.Passphrase != "",
		"changed": snap.Changed, "read_bytes": r.Read, "written_bytes": r.Written, "removed": r.Removed,
		"healed": r.Healed, "lost": snap.Lost, "lost_objects": append([]backup.Object{}, r.Lost...)}, "%s", text)
	if err == nil && snap.Lost > 0 {
		err = fault.New(fault.Corrupt, "the backup has everything but the contents of %s, which the store cannot "+
			"read: restore them from an older backup, upload them again, or delete them",
			parse.FormatCount(int(snap.Lost), "object"))
	}
	return err
}
