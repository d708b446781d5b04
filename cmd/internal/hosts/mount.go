package hosts

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ostor/daemon"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/mounts"
	"ostor/internal/text/parse"
)

// nearestDir returns the directory of the store, or its parent if that directory does not exist
// yet.
func (s *site) nearestDir() string {
	if s.fs == nil {
		return filepath.Dir(s.Dir)
	}
	return s.Dir
}

// checkMount returns all that would go wrong with the file system of the store.
func (s *Setup) checkMount(ctx context.Context, user *serviceUser, verdict mounts.Verdict) error {
	dir := s.nearestDir()
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return refuse("%s: %v: mount the cluster file system, and name a directory in it", dir, err)
	}
	s.choose("store", s.Dir, "on "+verdict.Type)
	problems := []error{checkSandbox(ctx, s.Dir), s.tryFile(dir, verdict.Type, user), s.checkSafety(verdict)}
	// Check that the user ostor owns the store of an existing cluster, and can reach the directory.
	switch {
	// s.state is set if the cluster exists already.
	case s.state != nil && st.Uid == 0:
		problems = append(problems, refuse("the store belongs to root, but the units run as ostor: run "+
			"chown -R ostor: %s", cli.Quote(s.Dir)))
	case s.state != nil && st.Uid != user.Uid:
		problems = append(problems, refuse("the store belongs to user %d, but ostor is user %d on this host. Give it "+
			"the same id as on the other hosts: usermod --uid %[1]d ostor", st.Uid, user.Uid))
	// As the user ostor, test(1) cannot enter the parent directory, or cannot see the directory.
	case user.lacks(ctx, "-x", filepath.Dir(s.Dir)), user.lacks(ctx, "-d", dir):
		problems = append(problems, refuse("the user ostor cannot reach %s: give it the right x for each directory "+
			"above, and give a FUSE mount the option allow_other", s.Dir))
	}
	return errors.Join(problems...)
}

// checkSafety refuses a mount that is known to be unsafe, unless the operator accepts it. It adds a
// note about each requirement that ostor cannot check.
func (s *Setup) checkSafety(v mounts.Verdict) error {
	if v.IsUntested() {
		s.note("ostor is untested on the file system %s. Make sure that it does what ostor needs: see "+
			"docs/reference/guarantees.md.", v.Type)
	}
	if v.Unseen != "" {
		s.note("ostor cannot check all that the file system needs: %s.", v.Unseen)
	}
	if s.Settings.AcceptUnsafeMount || len(v.Hazards) == 0 {
		return nil
	}
	var problems []error
	for _, h := range v.Hazards {
		problems = append(problems, refuse("the mount is not safe: %s. Advice: %s", h, h.Remedy))
	}
	return errors.Join(append(problems, refuse("to use the mount as it is, add --accept-unsafe-mount"))...)
}

// checkPrefix begins the names of the temporary files with which this package tests a mount. A
// store ignores such files (fsbackend.IsClutter).
const checkPrefix = "._ostor-check-"

// tryFile tests whether a file system does what ostor needs. It uses temporary files in dir. kind
// is the type of the mount.
func (s *Setup) tryFile(dir, kind string, user *serviceUser) error {
	removeOldChecks(dir)
	f, err := os.CreateTemp(dir, checkPrefix)
	if err != nil {
		return refuse("this host cannot write to %s (%v): each host of a cluster needs a mount on which root may "+
			"write, and free space", dir, errors.Unwrap(err))
	}
	defer func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}()

	// Use the new file to check the clock, the page cache, and that root can change an owner.
	var problems []error
	if info, err := f.Stat(); err == nil && time.Since(info.ModTime()).Abs() > time.Minute {
		s.note("The clocks of this host and of the file system differ by %s. Run NTP on both.",
			time.Since(info.ModTime()).Abs().Round(time.Second))
	}
	if kind == "fuse.ceph-fuse" && usesPageCache(f) {
		s.note("ceph-fuse uses the page cache. ostor bypasses it, but another program that reads the store's files " +
			"can deadlock the mount. To prevent that, mount it with --fuse_disable_pagecache=true.")
	}
	if err := f.Chown(int(user.Uid), -1); err != nil {
		problems = append(problems, refuse("root cannot give files in %s to the user ostor (%v): export the file "+
			"system with no_root_squash, or with maproot=0:0 on MooseFS", dir, errors.Unwrap(err)))
	}

	// Try the file operations that the services need, in a temporary directory.
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		return err
	}
	sub := checkPrefix + rand.Text()
	if err := fsys.MkdirAll(sub); err != nil {
		return err
	}
	defer func() { _ = fsys.Remove(sub) }()
	for _, p := range agent.Probe(fsys, sub, "probe") {
		if p.Required && p.Err != nil {
			problems = append(problems, refuse("the mount lacks %s (%v), so %s: see docs/file-systems.md", p.What,
				p.Err, p.Without))
		}
	}
	return errors.Join(problems...)
}

// makeCheckFile makes an empty file with a new name in a directory.
func makeCheckFile(dir string) (name string, remove func(), err error) {
	f, err := os.CreateTemp(dir, checkPrefix)
	if err != nil {
		return "", nil, err
	}
	_ = f.Close() // Nothing was written, so an error does not matter.
	return filepath.Base(f.Name()), func() { _ = os.Remove(f.Name()) }, nil
}

// removeOldChecks removes the files that killed checks have left. It keeps files younger than an
// hour, because they may belong to a running check of another host.
func removeOldChecks(dir string) {
	files, _ := fs.Glob(os.DirFS(dir), checkPrefix+"*") // Only a malformed pattern causes an error.
	for _, name := range files {
		name = filepath.Join(dir, name)
		if info, err := os.Lstat(name); err == nil && time.Since(info.ModTime()) > time.Hour {
			_ = os.RemoveAll(name)
		}
	}
}

// usesPageCache reports whether a FUSE file was opened with the page cache. It tries a shared
// mapping, which Linux refuses for a file that bypasses the cache. Reading the mount's options
// would not do, because ceph-fuse can get them from its monitors.
func usesPageCache(f *os.File) bool {
	const offset, length = 0, 1
	page, err := unix.Mmap(int(f.Fd()), offset, length, unix.PROT_READ, unix.MAP_SHARED)
	return err == nil && unix.Munmap(page) == nil
}

// checkSandbox refuses a directory that the sandbox of ostor's systemd units hides, or makes
// read-only.
func checkSandbox(ctx context.Context, dir string) error {
	// isIn reports whether dir is below one of the space-separated paths. systemd allows the
	// prefixes - and + before a path.
	isIn := func(paths string) bool {
		return slices.ContainsFunc(strings.Fields(paths), func(path string) bool {
			return parse.IsBelow(dir, strings.TrimLeft(path, "-+"))
		})
	}
	for _, u := range []unit{replicaUnit, agentUnit} {
		isHiddenHome := isIn("/home /root") && u.property(ctx, "ProtectHome") == "yes"
		isHiddenTmp := isIn("/tmp /var/tmp") && u.property(ctx, "PrivateTmp") == "yes"
		if isHiddenHome || isHiddenTmp {
			return refuse("the sandbox of %s hides %s: mount the file system below /mnt or /srv", u, dir)
		}
		// The directory must not be below a read-only path of the unit, unless it is also below a
		// writable one.
		if isIn("/usr /boot /etc "+u.property(ctx, "ReadOnlyPaths")) &&
			!isIn(filepath.Dir(daemon.PackagedDir)+" "+u.property(ctx, "ReadWritePaths")) {
			return refuse("%s is read-only in the sandbox of %s: mount the file system below /mnt or /srv, or add "+
				"its path to ReadWritePaths with systemctl edit %[2]s", dir, u)
		}
	}
	return nil
}
