package daemon

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ostor/internal/base/atomicfile"
	"ostor/internal/base/mountinfo"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// An empty directory can be meant for a new store, or it can be a mount point whose file system is
// not mounted. To tell the two apart, a host records in its local directory which stores it has
// served, and on which file system each store was. It also reads which file systems it is
// configured to mount.

// mountTables are the files in which the system describes mounts.
type mountTables struct {
	mounted string // current mounts, in the format of /proc/self/mountinfo
	fstab   string // configured mounts
	units   string // directory of the administrator's systemd units
}

var systemTables = mountTables{mountinfo.File, "/etc/fstab", "/etc/systemd/system"}

// IsStore returns fault.NotFound when dir holds no store, and the error of CheckNotMoved when its
// store has moved. It creates nothing.
func IsStore(dir string) error {
	_, err := os.Stat(filepath.Join(dir, "volumes"))
	if errors.Is(err, fs.ErrNotExist) {
		if err := CheckNotMoved(dir); err != nil {
			return err
		}
		return fault.New(fault.NotFound, "%s holds no store: is its file system mounted?", dir)
	}
	return err
}

// CheckMount returns an error when dir seems to be a mount point whose file system is not mounted:
// a store must not be made or served there. Config.New turns that check off. It also refuses an
// unfinished restore, and a store that has moved.
func CheckMount(c Config, dir string) error { return checkMount(c, dir, systemTables) }

// checkMount is CheckMount with the given mount tables.
func checkMount(c Config, dir string, t mountTables) error {
	if isBeingRestored(dir) {
		return errRestoring
	}
	if err := CheckNotMoved(dir); err != nil {
		return err
	}
	// With --new, the operator accepts a directory without its file system or its store.
	if c.New {
		return nil
	}
	// noStore is nil if dir has a store. The access also triggers an automount.
	noStore := IsStore(dir)
	if noStore != nil && fault.KindOf(noStore) != fault.NotFound {
		return fmt.Errorf("look for a store in %s: %w", dir, noStore)
	}
	dir, mounted, err := t.locate(dir)
	if err != nil {
		return err
	}

	// If this host has served a store in dir, its file system must be mounted, and the store must
	// still be there.
	lastMount, err := servedMount(c.Local, dir)
	switch {
	case err != nil:
		return err
	case lastMount != "" && !slices.Contains(mounted, lastMount):
		return fault.New(fault.Unavailable, "the store in %s is on the file system of %s, which is not mounted: "+
			"mount it; to serve the directory without it, add --new", dir, lastMount)
	case lastMount != "" && noStore != nil:
		return fault.New(fault.Unavailable, "there is no store in %s any more, but this host has served one there: "+
			"mount its file system, or restore it; to start with a new, empty store, add --new", dir)
	case lastMount != "":
		return nil
	}

	// If this host has never served a store in dir, each file system that is configured above dir
	// must be mounted.
	for _, m := range t.expected() {
		if within(dir, m.point) && !slices.Contains(mounted, m.point) {
			return fault.New(fault.Unavailable, "%s expects a file system on %s, which is not mounted: mount it; "+
				"to keep a store in %s without it, add --new", m.source, m.point, dir)
		}
	}
	return nil
}

// within reports whether a clean path is dir or lies below it.
func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// locate returns the path of dir without symbolic links, and the mount points of all mounted file
// systems.
func (t mountTables) locate(dir string) (real string, mounted []string, err error) {
	real, err = parse.RealPath(dir)
	if err != nil {
		return "", nil, err
	}
	mounted, err = t.mountPoints()
	return real, mounted, err
}

// OnOwnMount reports whether dir is on another mount than the root, such as a container's volume.
func OnOwnMount(dir string) bool {
	dir, mounted, _ := systemTables.locate(dir) // After an error, mounted is empty.
	return slices.ContainsFunc(mounted, func(point string) bool { return point != "/" && within(dir, point) })
}

// mountPoints returns the mount points of all mounted file systems.
func (t mountTables) mountPoints() ([]string, error) {
	all, err := t.mounts()
	if err != nil {
		return nil, err
	}
	points := []string{"/"} // In a chroot, the mount table lacks the root.
	for _, m := range all {
		points = append(points, m.Point)
	}
	return points, nil
}

// mounts returns the mounted file systems.
func (t mountTables) mounts() ([]mountinfo.Mount, error) {
	table, err := os.ReadFile(t.mounted)
	if err != nil {
		return nil, fmt.Errorf("read what is mounted: %w", err)
	}
	return slices.DeleteFunc(mountinfo.Parse(string(table)), func(m mountinfo.Mount) bool {
		// An autofs entry is only a trigger. Nothing is mounted there until a program opens the
		// path.
		return m.Type == "autofs"
	}), nil
}

// isSelfBind reports whether m is a bind mount of a directory onto itself. The sandbox of a systemd
// unit has such mounts, but a shell on the same host does not see them.
func isSelfBind(m mountinfo.Mount, all []mountinfo.Mount) bool {
	return slices.ContainsFunc(all, func(parent mountinfo.Mount) bool {
		// A mount is bound onto itself if it has the device of its parent mount, and its root is
		// the directory that the parent mount has at the same mount point.
		return m.Parent == parent.ID && m.Device == parent.Device &&
			m.Root == filepath.Join(parent.Root, strings.TrimPrefix(m.Point, parent.Point))
	})
}

// expectedMount is a configured mount, with the file that configures it.
type expectedMount struct{ point, source string }

// expected returns the mounts of fstab and of the administrator's systemd units. It skips files
// that it cannot read.
func (t mountTables) expected() (all []expectedMount) {
	table, _ := os.ReadFile(t.fstab)
	for line := range strings.Lines(string(table)) {
		// The fields of a line are the device, the mount point, the type, and more.
		if f := strings.Fields(line); len(f) >= 3 && f[0][0] != '#' && f[1][0] == '/' {
			all = append(all, expectedMount{filepath.Clean(mountinfo.Unescape(f[1])), t.fstab})
		}
	}
	// A mount unit names its mount point in a line "Where=PATH".
	units, _ := filepath.Glob(filepath.Join(t.units, "*.mount"))
	for _, name := range units {
		unit, _ := os.ReadFile(name)
		for line := range strings.Lines(string(unit)) {
			key, value, _ := strings.Cut(line, "=")
			if point := strings.TrimSpace(value); strings.TrimSpace(key) == "Where" && filepath.IsAbs(point) {
				all = append(all, expectedMount{filepath.Clean(point), name})
			}
		}
	}
	return all
}

// servedFile returns the host-local file which records that this host has served the store in path.
// path must have no symbolic links. The file has one line, the mount point of the store's file
// system.
func servedFile(local, path string) string { return noteFile(local, "served", path) }

// noteFile returns the name of a host-local file about the store in path, below the subdirectory
// what. path must have no symbolic links.
func noteFile(local, what, path string) string {
	sum := sha256.Sum256([]byte(path))
	return filepath.Join(local, what, hex.EncodeToString(sum[:8]))
}

// servedMount returns the mount point of the store that this host has served in path, "" when it
// served none.
func servedMount(local, path string) (string, error) {
	point, err := os.ReadFile(servedFile(local, path))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read which stores this host has served: %w", err)
	}
	return strings.TrimSuffix(string(point), "\n"), nil
}

// rememberStore records in the host-local directory that this host serves the store. Only
// CheckMount uses the record, so a failure is logged and not returned.
func (e *Env) rememberStore() {
	if err := rememberStore(e.Config.Local, e.Path, systemTables); err != nil {
		e.Log.Warn("cannot note the served store; a missing mount will go unnoticed", logkey.Error, err)
	}
}

// rememberStore records in the host-local directory the mount point of the file system that has
// dir.
func rememberStore(local, dir string, t mountTables) error {
	dir, err := parse.RealPath(dir)
	if err != nil {
		return err
	}
	mounted, err := t.mounts()
	if err != nil {
		return err
	}
	// Of all mount points that contain dir, the longest is that of dir's file system. Ignore a
	// directory that is bound onto itself, because only the sandbox of a systemd unit has such a
	// mount.
	point := "/"
	for _, m := range mounted {
		if within(dir, m.Point) && len(m.Point) > len(point) && !isSelfBind(m, mounted) {
			point = m.Point
		}
	}
	if last, err := servedMount(local, dir); err == nil && last == point {
		return nil
	}
	name := servedFile(local, dir)
	if err := MakeDir(filepath.Dir(name)); err != nil {
		return err
	}
	return atomicfile.Replace(name, []byte(point+"\n"), 0o600)
}
