package daemon

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// errRestoring keeps a process away from a directory into which a whole store is being restored.
var errRestoring = fault.New(fault.Unavailable, "the restore of this store from a backup is not finished. If it does "+
	"not run any more, repeat ostor restore, which continues it")

// isBeingRestored reports whether a restore into dir is unfinished. It returns false after an
// error, because the caller's next step runs into the same error.
func isBeingRestored(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, discovery.UnfinishedRestore))
	return err == nil
}

// HasServed reports whether this host is known to have served a store in dir.
func HasServed(c Config, dir string) bool {
	dir, err := parse.RealPath(dir)
	if err != nil {
		return false
	}
	mount, err := servedMount(c.Local, dir)
	return err == nil && mount != ""
}

// MakeRestoreDir is MakeDir for a directory into which a store is about to be restored. If root
// calls it on a host that has the services' user, that user becomes the owner of the directory and
// of the parents that had to be created. All files that root then creates in the directory get the
// same owner.
func MakeRestoreDir(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Dir(dir)); errors.Is(err, fs.ErrNotExist) {
		if err := MakeRestoreDir(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	if err := MakeDir(dir); err != nil {
		return err
	}
	// serviceUser returns -1 if this host has no user for the services.
	user := serviceUser()
	// Change the owner only as root. A restore that is being continued keeps the owner that it has.
	if user <= 0 || os.Geteuid() != 0 || isBeingRestored(dir) {
		return nil
	}
	st, err := os.Lstat(dir)
	if err == nil && userOf(st) == 0 && st.Mode()&fs.ModeSymlink != 0 {
		// Follow a symbolic link only if it belongs to root, so that other users cannot choose
		// which directory gets the new owner. The trailing slash makes Lstat and Lchown follow the
		// link.
		dir += "/"
		st, err = os.Lstat(dir)
	}
	// Change the owner only if the directory belongs to root, and is not shared by all users as
	// /tmp is.
	if err == nil && userOf(st) == 0 && st.Mode()&fs.ModeSticky == 0 {
		const sameGroup = -1
		// Ignore an error: a file system without owners refuses the call, and does not need it.
		_ = os.Lchown(dir, user, sameGroup)
	}
	return err
}

// HowToStart returns advice on how to start the store that was restored into dir. The advice fits
// what runs ostor on this host.
func HowToStart(c Config, dir string) string {
	serve := "ostor serve " + cli.Quote(dir)
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	cluster := "  on this host:       ostor cluster create " + cli.Quote(dir) +
		"\n  on each other host: ostor cluster join " + cli.Quote(dir)
	member, membershipErr := ReadMembership(c.localDir())
	isMember := membershipErr == nil
	switch supervisor := (&Env{Config: c, Path: dir}).Supervisor(); {
	case supervisor == agent.Kubernetes:
		return "start the pods of ostor"
	case supervisor == agent.SystemdServe:
		// The advice says restart, because the unit may be in the middle of a start that fails.
		return "start it: systemctl enable ostor && systemctl restart ostor"
	// This host was in a cluster whose store was in dir.
	case isMember && parse.SamePath(member.Mount, dir):
		return "make it a cluster again:\n" + cluster
	case !isMember && supervisor == agent.SystemdAgent:
		return "start it on each host: systemctl start ostor-agentd"
	// Root has made the restore, on a host with the user as whom the systemd units run the
	// services.
	case serviceUser() > 0 && os.Geteuid() == 0:
		return "to make it a cluster:\n" + cluster + "\nto look at it without a cluster: " + serve
	}
	return "start it: " + serve
}
