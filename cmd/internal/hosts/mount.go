package hosts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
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
	"ostor/internal/text/parse"
)

// nearestDir returns the directory of the store, or its parent while there is none.
func (s *site) nearestDir() string {
	if s.fs == nil {
		return filepath.Dir(s.Dir)
	}
	return s.Dir
}

// checkMount returns all that would go wrong with the file system of the store.
func (s *Setup) checkMount(ctx context.Context, user *serviceUser) error {
	dir := s.nearestDir()
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return refuse("%s: %v: mount the cluster file system, and name a directory in it", dir, err)
	}
	kind := fsbackend.TypeOf(dir)
	s.choose("store", s.Dir, "on "+kind)
	problems := []error{checkSandbox(ctx, s.Dir), s.tryFile(dir, kind, user)}
	if strings.HasPrefix(kind, "nfs") {
		mounts, err := os.ReadFile("/proc/self/mountinfo")
		device := uint64(st.Dev) //nolint:unconvert // it has another type on macOS
		problems = append(problems, err, checkNFS(optionsOf(string(mounts), device)))
	}
	switch {
	case s.state != nil && st.Uid == 0:
		problems = append(problems, refuse("the store belongs to root, but the units run as ostor: run "+
			"chown -R ostor: %s", cli.Quote(s.Dir)))
	case s.state != nil && st.Uid != user.Uid:
		problems = append(problems, refuse("the store belongs to user %d, but ostor is user %d on this host. Give it "+
			"the same id as on the other hosts: usermod --uid %[1]d ostor", st.Uid, user.Uid))
	case user.lacks(ctx, "-x", filepath.Dir(s.Dir)), user.lacks(ctx, "-d", dir):
		problems = append(problems, refuse("the user ostor cannot reach %s: give it the right x for each directory "+
			"above, and give a FUSE mount the option allow_other", s.Dir))
	}
	return errors.Join(problems...)
}

// checkPrefix begins the names of the files of tryFile. A store ignores them (fsbackend.IsClutter).
const checkPrefix = "._ostor-check-"

// tryFile tries what ostor needs of a file system on files that it removes again.
func (s *Setup) tryFile(dir, kind string, user *serviceUser) error {
	removeOldChecks(dir)
	f, err := os.CreateTemp(dir, checkPrefix)
	if err != nil {
		return refuse("this host cannot write to %s (%v): each host of a cluster needs a mount on which root may "+
			"write, and free space", dir, errors.Unwrap(err))
	}
	defer func() { _, _ = f.Close(), os.Remove(f.Name()) }()
	var problems []error
	if info, err := f.Stat(); err == nil && time.Since(info.ModTime()).Abs() > time.Minute {
		s.note("The clocks of this host and of the file system differ by %s. Run NTP on both.",
			time.Since(info.ModTime()).Abs().Round(time.Second))
	}
	if strings.Contains(kind, "ceph-fuse") && usesPageCache(f) {
		s.note("ceph-fuse uses the page cache. ostor bypasses it, but another program that reads the store's files " +
			"can deadlock the mount. To prevent that, mount it with --fuse_disable_pagecache=true.")
	}
	if err := f.Chown(int(user.Uid), -1); err != nil {
		problems = append(problems, refuse("root cannot give files in %s to the user ostor (%v): export the file "+
			"system with no_root_squash, or with maproot=0:0 on MooseFS", dir, errors.Unwrap(err)))
	}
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

// removeOldChecks removes the files of checks that were killed. Newer ones may be of other hosts.
func removeOldChecks(dir string) {
	files, _ := fs.Glob(os.DirFS(dir), checkPrefix+"*") // the pattern is valid
	for _, name := range files {
		name = filepath.Join(dir, name)
		if info, err := os.Lstat(name); err == nil && time.Since(info.ModTime()) > time.Hour {
			_ = os.RemoveAll(name)
		}
	}
}

// usesPageCache tells how a FUSE file was opened: Linux shares no mapping of one that bypasses the
// cache. The options of ceph-fuse can come from its monitors, so they show nowhere on this host.
func usesPageCache(f *os.File) bool {
	page, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ, unix.MAP_SHARED)
	return err == nil && unix.Munmap(page) == nil
}

// optionsOf returns the options of the file system on a device, from /proc/self/mountinfo.
func optionsOf(mountinfo string, device uint64) []string {
	id := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	for line := range strings.Lines(mountinfo) {
		if f := strings.Fields(line); len(f) > 2 && f[2] == id {
			return strings.Split(f[len(f)-1], ",")
		}
	}
	return nil
}

// checkNFS takes the options of a mount as the kernel shows them.
func checkNFS(options []string) error {
	const advice = "unmount it, and mount it with hard,lookupcache=none,actimeo=0"
	switch has := func(option string) bool { return slices.Contains(options, option) }; {
	case !has("lookupcache=none") || !has("acdirmax=0") || !has("acregmax=0"):
		return refuse("NFS caches names or attributes on this host, which makes takeovers unsafe: %s", advice)
	case !has("hard"):
		return refuse("the NFS mount is soft, so services would end while its server is away: %s", advice)
	}
	return nil
}

// checkSandbox refuses a directory that the units in contrib hide, or make read-only.
func checkSandbox(ctx context.Context, dir string) error {
	isIn := func(paths string) bool {
		return slices.ContainsFunc(strings.Fields(paths), func(path string) bool {
			return parse.IsBelow(dir, strings.TrimLeft(path, "-+"))
		})
	}
	for _, u := range []unit{replicaUnit, agentUnit} {
		if isIn("/home /root") && u.property(ctx, "ProtectHome") == "yes" ||
			isIn("/tmp /var/tmp") && u.property(ctx, "PrivateTmp") == "yes" {
			return refuse("the sandbox of %s hides %s: mount the file system below /mnt or /srv", u, dir)
		}
		if isIn("/usr /boot /etc "+u.property(ctx, "ReadOnlyPaths")) &&
			!isIn(filepath.Dir(daemon.PackagedDir)+" "+u.property(ctx, "ReadWritePaths")) {
			return refuse("%s is read-only in the sandbox of %s: mount the file system below /mnt or /srv, or add "+
				"its path to ReadWritePaths with systemctl edit %[2]s", dir, u)
		}
	}
	return nil
}
