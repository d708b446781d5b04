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

// whyNoBackups explains an empty list. unused is true if nothing suggests a wrong name: it is an
// empty directory, or its first backup has not ended.
func whyNoBackups(ctx context.Context, c daemon.Config) (unused bool, cause error) {
	dir := c.BackupDir
	if hasBackups(ctx, c, dir) {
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

// findBackups returns a backend with backups above --backup-dir, or up to two directories below it.
func findBackups(ctx context.Context, c daemon.Config) string {
	var near []string
	if backend.IsURL(c.BackupDir) {
		scheme, prefix, _ := strings.Cut(strings.TrimRight(c.BackupDir, "/"), "://")
		for strings.Contains(prefix, "/") {
			prefix = path.Dir(prefix)
			near = append(near, scheme+"://"+prefix)
		}
	} else {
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

func hasBackups(ctx context.Context, c daemon.Config, text string) bool {
	if !backend.IsURL(text) {
		if empty, err := backups.IsEmpty(text); err == nil && !empty {
			return true
		}
	}
	p, err := backend.Open(ctx, text, c.BackupProfile)
	return err == nil && repository.Exists(ctx, p)
}
