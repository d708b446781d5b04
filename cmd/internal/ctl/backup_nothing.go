package ctl

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"ostor/backups"
	"ostor/daemon"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/fault"
)

// whyNoBackups returns, as cause, an error that explains why --backup-dir has no backups. unused is
// true if the location seems to be right, but not used yet: the directory is empty, or its first
// backup has not finished.
func whyNoBackups(ctx context.Context, c daemon.Config) (unused bool, cause error) {
	dir := c.BackupDir
	if hasBackups(ctx, c, dir) {
		// The caller has found no backup, so these are the files of an unfinished one.
		return true, fault.New(fault.NotFound, "%s has no finished backup", dir)
	}
	if near := findBackups(ctx, c); near != "" {
		return false, fault.New(fault.NotFound, "%s has no backups, but %s has: name that one", dir, near)
	}
	if backend.IsURL(dir) {
		return false, fault.New(fault.NotFound, "%s has no backups: check the bucket and the whole prefix, in which "+
			"case matters", dir)
	}
	if err := daemon.CheckBackupDir(c, dir); fault.KindOf(err) == fault.Unavailable {
		// The directory seems to belong to a file system that is not mounted.
		return false, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(entries, backup.IsForeign) {
		return false, fault.New(fault.NotFound, "%s has other files, but no backups: check its name", dir)
	}
	return true, fault.New(fault.NotFound, "%s has no backups: is it the right directory, and is its file system "+
		"mounted?", dir)
}

// findBackups searches near --backup-dir for the backups that the user may have meant. For a bucket
// it tries all shorter prefixes. For a directory it tries two levels below it, and its parent. It
// returns the location, or "" if it finds no backups.
func findBackups(ctx context.Context, c daemon.Config) string {
	var near []string
	if backend.IsURL(c.BackupDir) {
		scheme, prefix, _ := strings.Cut(strings.TrimRight(c.BackupDir, "/"), "://")
		for strings.Contains(prefix, "/") {
			prefix = path.Dir(prefix)
			near = append(near, scheme+"://"+prefix)
		}
	} else {
		// "header" marks a repository, and "cluster.key" a directory of name backups.
		for _, pattern := range []string{"*/header", "*/cluster.key", "*/*/header", "*/*/cluster.key"} {
			found, _ := fs.Glob(os.DirFS(c.BackupDir), pattern) // the patterns are valid
			for _, name := range found {
				near = append(near, filepath.Join(c.BackupDir, path.Dir(name)))
			}
		}
		near = append(near, filepath.Join(c.BackupDir, ".."))
	}
	if at := slices.IndexFunc(near, func(text string) bool { return hasBackups(ctx, c, text) }); at >= 0 {
		return near[at]
	}
	return ""
}

// hasBackups reports whether the directory or URL in text has name backups or a repository.
func hasBackups(ctx context.Context, c daemon.Config, text string) bool {
	if !backend.IsURL(text) {
		if empty, err := backups.IsEmpty(text); err == nil && !empty {
			return true
		}
	}
	be, err := backend.Open(ctx, text, c.BackupProfile)
	return err == nil && repository.Exists(ctx, be)
}
