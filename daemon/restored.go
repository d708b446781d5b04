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

// isBeingRestored is false after an error, which the caller's next step meets too.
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

// MakeRestoreDir is MakeDir for a directory that is about to get a store. On a host with the
// packages, root gives it to the user of the services, with the parents that it had to make. All
// that root then makes in it gets that owner too.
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
	user := serviceUser()
	if user <= 0 || os.Geteuid() != 0 || isBeingRestored(dir) { // a restore that continues keeps its owner
		return nil
	}
	st, err := os.Lstat(dir)
	if err == nil && userOf(st) == 0 && st.Mode()&fs.ModeSymlink != 0 {
		dir += "/" // follow only a link of root: others must not choose what is given away
		st, err = os.Lstat(dir)
	}
	if err == nil && userOf(st) == 0 && st.Mode()&fs.ModeSticky == 0 {
		_ = os.Lchown(dir, user, -1) // a file system without owners refuses it, and does not need it
	}
	return err
}

// HowToStart says how to start the store that was restored into dir, in the way of this host.
func HowToStart(c Config, dir string) string {
	serve := "ostor serve " + cli.Quote(dir)
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	cluster := "  on this host:       ostor cluster create " + cli.Quote(dir) +
		"\n  on each other host: ostor cluster join " + cli.Quote(dir)
	member, notMember := ReadMembership(c.localDir())
	switch supervisor := (&Env{Config: c, Path: dir}).Supervisor(); {
	case supervisor == agent.Kubernetes:
		return "start the pods of ostor"
	case supervisor == agent.SystemdServe:
		return "start it: systemctl enable ostor && systemctl restart ostor" // it may be in a failing start
	case notMember == nil && parse.SamePath(member.Mount, dir):
		return "make it a cluster again:\n" + cluster
	case notMember != nil && supervisor == agent.SystemdAgent:
		return "start it on each host: systemctl start ostor-agentd"
	case serviceUser() > 0 && os.Geteuid() == 0:
		return "to make it a cluster:\n" + cluster + "\nto look at it without a cluster: " + serve
	}
	return "start it: " + serve
}
