package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// Directories below the root of the mount's FS.
const (
	servicesDir = "services"
	volumesDir  = "volumes"
	reservedDir = "control/reserved"
)

const (
	claimSuffix      = ".claim" // package lease makes these files
	hostName         = "host"
	volumeName       = "volume"
	fileIdentityName = "origin"
)

// ServiceDir returns the directory of a service: services/<16hex>.
func ServiceDir(id cluster.ServiceID) string { return servicesDir + "/" + id.String() }

// VolumeDir returns the directory of a volume's descriptors: volumes/<16hex>.
func VolumeDir(id cluster.ServiceID) string { return volumesDir + "/" + id.String() }

// Services returns the ids of all service directories, ascending; nil when there are none.
func Services(fsys fsbackend.FS) ([]cluster.ServiceID, error) { return listIDs(fsys, servicesDir) }

// VolumeOf returns the volume that a service belongs to. It returns fault.NotFound when the service
// does not exist.
func VolumeOf(fsys fsbackend.FS, id cluster.ServiceID) (cluster.ServiceID, error) {
	b, err := readFile(fsys, ServiceDir(id)+"/"+volumeName)
	if err != nil {
		return 0, fmt.Errorf("discovery: volume of service %s: %w", id, err)
	}
	v, err := cluster.ParseID(strings.TrimSuffix(string(b), "\n"))
	if err != nil || cluster.ServiceID(v).Type() != cluster.TypeVolume {
		return 0, fault.New(fault.Corrupt, "discovery: %s/%s does not hold a volume id", ServiceDir(id), volumeName)
	}
	return cluster.ServiceID(v), nil
}

// PublishHost writes the host that runs the service in dir, as 16 hex digits and a newline. The
// file is for people and tools. Other mounts may see the former content for some seconds, so
// nothing depends on it.
func PublishHost(fsys fsbackend.FS, dir string, host cluster.HostID) error {
	return replaceFile(fsys, dir, hostName, host, []byte(host.String()+"\n"))
}

// replaceFile replaces the small file dir/base by a rename, unless the file has that content
// already. host is the id of the calling host, and makes the name of the temporary file unique.
func replaceFile(fsys fsbackend.FS, dir, base string, host cluster.HostID, content []byte) error {
	name := dir + "/" + base
	if b, err := readFile(fsys, name); err == nil && string(b) == string(content) {
		return nil
	}
	tmp := name + "." + host.String()
	if err := fsbackend.RemoveIfExists(fsys, tmp); err != nil {
		return fmt.Errorf("discovery: publish %s: %w", base, err)
	}
	if err := createFile(fsys, tmp, content); err != nil {
		return fmt.Errorf("discovery: publish %s: %w", base, err)
	}
	if err := fsys.Rename(tmp, name); err != nil {
		// On a shared mount a failed rename may still happen later, and then replace a file that
		// another host has written meanwhile. Removing the source prevents that.
		_ = fsys.Remove(tmp)
		return fmt.Errorf("discovery: publish %s: %w", base, err)
	}
	return fsys.SyncDir(dir)
}

// createWithDir is like createFile, but first creates the file's directory dir if that is missing.
func createWithDir(fsys fsbackend.FS, dir, name string, b []byte) error {
	if err := createFile(fsys, name, b); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDir(fsys, dir); err != nil {
		return err
	}
	return createFile(fsys, name, b)
}

// listOrMake lists a directory to which the caller will add a file. It creates the directory if
// that is missing.
func listOrMake(fsys fsbackend.FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, makeDir(fsys, dir)
	}
	return names, err
}

// listIDs returns the names in a directory that are ids of 16 hex digits, ascending. It skips other
// names.
func listIDs(fsys fsbackend.FS, dir string) ([]cluster.ServiceID, error) {
	names, err := fsbackend.ListIfExists(fsys, dir)
	if err != nil {
		return nil, fmt.Errorf("discovery: list %s: %w", dir, err)
	}
	var ids []cluster.ServiceID
	for _, n := range names {
		if v, err := cluster.ParseID(n); err == nil && cluster.ServiceID(v).String() == n {
			ids = append(ids, cluster.ServiceID(v))
		}
	}
	return ids, nil
}

// numbers parses the names that consist of a decimal number and the suffix. It returns these
// numbers and the highest of them, which is 0 if no name matches.
func numbers(names []string, suffix string) (list []uint64, highest uint64) {
	for _, n := range names {
		digits, ok := strings.CutSuffix(n, suffix)
		if !ok {
			continue
		}
		if v, ok := parseNumber(digits); ok {
			list = append(list, v)
			highest = max(highest, v)
		}
	}
	return list, highest
}

// parseNumber parses a name that fsbackend.GenerationName has made. It refuses other spellings,
// because otherwise "+1" or "01" would be a second name for 1.
func parseNumber(digits string) (v uint64, ok bool) {
	v, err := strconv.ParseUint(digits, 10, 64)
	return v, err == nil && v != 0 && fsbackend.GenerationName(v) == digits
}

// numberedName returns the name of file n of a service, in a directory with files of several
// services.
func numberedName(id cluster.ServiceID, n uint64) string {
	return id.String() + "." + fsbackend.GenerationName(n)
}

// parseNumbered returns the service and the number of a name that numberedName made.
func parseNumbered(name string) (id cluster.ServiceID, n uint64, ok bool) {
	service, digits, _ := strings.Cut(name, ".")
	v, err := cluster.ParseID(service)
	n, ok = parseNumber(digits)
	id = cluster.ServiceID(v)
	return id, n, ok && err == nil && id.String() == service
}

// numbersOf parses the names that numberedName has made for one service. It returns their numbers
// and the highest of them, which is 0 if no name matches.
func numbersOf(names []string, id cluster.ServiceID) (list []uint64, highest uint64) {
	prefix := id.String() + "."
	var own []string
	for _, n := range names {
		if digits, ok := strings.CutPrefix(n, prefix); ok {
			own = append(own, digits)
		}
	}
	const noSuffix = ""
	return numbers(own, noSuffix)
}

// readFile returns the content of a small file. It returns fault.NotFound when the file does not
// exist, and fault.Denied when the file or a directory above it is a symbolic link.
func readFile(fsys fsbackend.FS, name string) ([]byte, error) {
	b, err := fsbackend.ReadFile(fsys, name, control.MaxBytes)
	if err != nil {
		// An FS refuses to follow a symbolic link, but its error does not name that reason.
		if err := refuseLinks(fsys, name); err != nil {
			return nil, err
		}
		return nil, withKind(err)
	}
	return b, nil
}

// refuseLinks returns fault.Denied when name or a directory above it is a symbolic link. Somebody
// with access to the mount could have planted the link to make this program read other files or
// send requests to other addresses.
func refuseLinks(fsys fsbackend.FS, name string) error {
	// Visit each prefix name[:i] that ends before a slash, and at last the whole name.
	for i := range len(name) + 1 {
		if i < len(name) && name[i] != '/' {
			continue
		}
		info, err := fsys.Stat(name[:i])
		if err != nil {
			return withKind(err)
		}
		if info.Link {
			return fault.New(fault.Denied, "%s is a symbolic link: refused", name[:i])
		}
		if wantDir := i < len(name); info.Dir != wantDir {
			return fault.New(fault.Corrupt, "%s: directory is %t, want %t", name[:i], info.Dir, wantDir)
		}
	}
	return nil
}

// createFile makes a new file with its content and name durable. It returns fs.ErrExist when the
// name is taken.
func createFile(fsys fsbackend.FS, name string, content []byte) error {
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	return writeNewFile(fsys, f, path.Dir(name), content)
}

// writeNewFile writes the content of a file that was just created in dir, makes the content and the
// name durable, and closes f.
func writeNewFile(fsys fsbackend.FS, f fsbackend.File, dir string, content []byte) error {
	_, err := f.WriteAt(content, 0)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	return err
}

// makeDir durably creates a directory and its parents. dir must be at least two levels below the
// root.
func makeDir(fsys fsbackend.FS, dir string) error {
	if err := fsys.MkdirAll(dir); err != nil {
		return err
	}
	return syncAbove(fsys, dir)
}

// syncAbove syncs all parents of a directory, so that the path to the directory is durable.
func syncAbove(fsys fsbackend.FS, dir string) error {
	const root = ""
	above := []string{root}
	for d := path.Dir(dir); d != "."; d = path.Dir(d) {
		above = append(above, d)
	}
	return fsbackend.SyncDirs(fsys, above...)
}

// withKind gives fs.ErrNotExist and fs.ErrExist their fault kinds, without adding to the message.
// It returns other errors unchanged.
func withKind(err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fault.Wrap(fault.NotFound, err, "")
	case errors.Is(err, fs.ErrExist):
		return fault.Wrap(fault.Exists, err, "")
	}
	return err
}

// misplaced returns the error for a valid file whose content belongs to another path. content says
// what the file really holds, such as "heartbeat 3 of host 7".
func misplaced(name, content string) error {
	return fault.New(fault.Corrupt, "discovery: %s is the %s: it was copied or moved here from another place", name,
		content)
}
