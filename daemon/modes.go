package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Files can lose their modes: through the fsGroup of Kubernetes, through chmod -R, or in a copy.
// ostor then restores the modes of those of its own files that must be private.

// privateDir makes sure that dir exists and that only this user can enter it, because others could
// use the sockets in it. It refuses a directory that belongs to another user. As an exception, root
// may use a directory of the services' user.
func privateDir(dir string) error {
	if err := RefuseMinIO(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fault.Wrap(fault.Invalid, err, "make the directory for sockets; choose another with --run-dir")
	}
	st, err := os.Lstat(dir)
	switch {
	case err != nil:
		return err
	case !st.IsDir():
		return fault.New(fault.Invalid, "%s must be a directory, and not a link; choose another with --run-dir", dir)
	case !mayTrust(st):
		return fault.Wrap(fault.Invalid, fs.ErrPermission,
			"the directory for sockets, %s, must belong to this user; choose another with --run-dir", dir)
	case st.Mode().Perm()&0o077 == 0: // The directory is private already.
		return nil
	}
	if err := restrictRunDir(dir, st); err != nil {
		return fault.New(fault.Invalid, "other users can enter %s, the directory for sockets, and ostor cannot give "+
			"it the mode 0700: %v; choose another with --run-dir", dir, err)
	}
	return nil
}

// mayTrust reports whether a file in the run directory belongs to this user. For root, a file of
// the services' user counts too.
func mayTrust(st fs.FileInfo) bool {
	owner := userOf(st)
	if owner == os.Getuid() {
		return true
	}
	return os.Getuid() == 0 && owner == serviceUser()
}

// restrictRunDir gives the run directory the mode 0700. seen is the caller's Lstat of dir, and dir
// must still be that directory. It refuses a directory that serves other purposes too, such as /tmp
// or a home directory. It also refuses a directory in which another user has put a socket.
func restrictRunDir(dir string, seen fs.FileInfo) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	if st, err := root.Stat("."); err != nil || !os.SameFile(st, seen) {
		return errors.New("it was replaced")
	}
	if seen.Mode()&fs.ModeSticky != 0 {
		return errors.New("it is meant for all users")
	}
	if err := onlyOurSockets(root); err != nil {
		return err
	}
	if err := chmod(root, ".", 0o700); err != nil {
		return err
	}
	// Some file systems accept a chmod and ignore it.
	if st, err := root.Stat("."); err != nil || st.Mode().Perm()&0o077 != 0 {
		return errors.New("its file system keeps no modes")
	}
	// Check the entries again, because other users could add some until the chmod. If they did,
	// restore the old mode, so that the next start does not skip this check.
	if err := onlyOurSockets(root); err != nil {
		return errors.Join(err, chmod(root, ".", seen.Mode()))
	}
	return nil
}

// onlyOurSockets returns an error if a run directory has anything but ostor's sockets. It accepts
// regular files with the names of sockets, because a copy may have turned sockets into empty files.
func onlyOurSockets(dir *os.Root) error {
	entries, err := fs.ReadDir(dir.FS(), ".")
	if err != nil {
		return err
	}
	for _, e := range entries {
		st, err := dir.Lstat(e.Name())
		switch {
		// Ignore an entry that has vanished, or that fsbackend counts as clutter.
		case errors.Is(err, fs.ErrNotExist), fsbackend.IsClutter(e.Name()):
		case err != nil:
			return err
		// Refuse a file of another user, unless that user is root.
		case !mayTrust(st) && userOf(st) != 0:
			return fmt.Errorf("%q in it belongs to user %d", e.Name(), userOf(st))
		// The type of a regular file is 0, so this accepts sockets and regular files.
		case !strings.HasSuffix(e.Name(), ".sock") || st.Mode().Type()&^fs.ModeSocket != 0:
			return fmt.Errorf("%q in it is not a socket of ostor", e.Name())
		}
	}
	return nil
}

// protectSecrets removes the permissions of other users from the secret files in the store and in
// the host-local directory. The group keeps its permissions, because the services may get their
// access through the group. Files in other directories are left to the administrator.
func (e *Env) protectSecrets() {
	c := &e.Config
	files := []string{filepath.Join(c.Local, memberIdentity), c.Key, c.MetricsToken, c.HTTPSKey, c.TLSKey,
		c.KMS, c.KMSToken, c.OIDCToken, c.RootPasswordFile}
	// Ignore an error, because the later read of the keys reports it.
	keys, _ := c.keyStore(e.FS).NamesOnMount()
	for _, name := range keys {
		files = append(files, filepath.Join(e.Path, path.Dir(KeyFile), name))
	}
	for _, file := range files {
		for _, dir := range []string{e.Path, c.Local} {
			if name, ok := NameBelow(dir, file); ok {
				protectSecret(dir, name, e.Log)
			}
		}
	}
}

// NameBelow returns the name of file relative to dir, and reports whether file is dir or lies below
// it.
func NameBelow(dir, file string) (string, bool) {
	absDir, dirErr := filepath.Abs(dir)
	absFile, fileErr := filepath.Abs(file)
	name, err := filepath.Rel(absDir, absFile)
	// IsLocal is false if the relative name leads out of dir.
	return name, file != "" && errors.Join(dirErr, fileErr, err) == nil && filepath.IsLocal(name)
}

// protectSecret removes the permissions of other users from the regular file name in dir, and logs
// a warning. It follows no symbolic link that leads out of dir.
func protectSecret(dir, name string, log *slog.Logger) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return
	}
	defer func() { _ = root.Close() }()
	st, err := root.Lstat(name)
	// Leave the file alone if it is missing or no regular file, or if only its owner and its group
	// have access.
	if err != nil || !st.Mode().IsRegular() || st.Mode().Perm()&0o007 == 0 {
		return
	}
	log = log.With(logkey.File, filepath.Join(dir, name))
	if err := chmod(root, name, st.Mode().Perm()&0o660); err != nil {
		log.Warn("all users of this host have access to a secret", logkey.Error, err)
		return
	}
	log.Warn("all users of this host had access to a secret: its mode was corrected")
}

// chmod is os.Root.Chmod without fchmodat2, which the seccomp filters of older container runtimes
// answer with EPERM.
func chmod(dir *os.Root, name string, mode fs.FileMode) error {
	// O_NONBLOCK keeps the call from blocking if the file is a named pipe.
	f, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Chmod(mode), f.Close())
}
