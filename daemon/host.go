package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/base/atomicfile"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Host is the machine that this process runs on.
type Host struct {
	ID    cluster.HostID
	Local fsbackend.FS // host-local directory, with the lock files that prove the exit of a process
	Run   string       // path of the directory for unix sockets
}

// OpenHost reads the host's identity from the local directory, or creates it. It makes the run
// directory private to the user.
func OpenHost(c Config) (_ *Host, err error) {
	defer func() { err = ExplainOwner(err, c, "") }()
	if err := MakeDir(c.Local); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "make the host-local directory; choose another with --local-dir")
	}
	local, err := fsbackend.NewOS(c.Local)
	if err != nil {
		return nil, err
	}
	id, err := hostID(filepath.Join(c.Local, hostIDFile))
	if err != nil {
		return nil, err
	}
	if err := privateDir(c.Run); err != nil {
		return nil, err
	}
	return &Host{ID: id, Local: local, Run: c.Run}, nil
}

const hostIDFile = "host-id"

// ReadHostID returns the identity in a host-local directory, 0 if there is none yet.
func ReadHostID(local string) (cluster.HostID, error) {
	id, err := readHostID(filepath.Join(local, hostIDFile))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return id, err
}

// RemoveHostID deletes the id of this host, so that the next process creates a new one. No process
// of ostor may run meanwhile.
func RemoveHostID(local string) error { return os.RemoveAll(filepath.Join(local, hostIDFile)) }

// hostID reads the id in a file, or creates it with a random id. Several processes may start at
// once: one of them creates the file, and the others read it.
func hostID(name string) (cluster.HostID, error) {
	// After an attempt has tried to create the file, the next attempt reads it. Another process may
	// have been quicker, and its id counts then.
	const attempts = 3
	for range attempts {
		if id, err := readHostID(name); !errors.Is(err, fs.ErrNotExist) {
			return id, err
		}
		text := []byte(cluster.HostID(cluster.RandomID()).String() + "\n")
		if err := atomicfile.Create(name, text); err != nil && !errors.Is(err, fs.ErrExist) {
			return 0, fmt.Errorf("write the host's identity: %w", err)
		}
	}
	return 0, fault.New(fault.Unavailable, "another process creates and removes %s again and again", name)
}

func readHostID(name string) (cluster.HostID, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return 0, fmt.Errorf("read the host's identity: %w", err)
	}
	id, err := cluster.ParseID(strings.TrimSpace(string(text)))
	if err != nil || id == 0 {
		return 0, fault.New(fault.Invalid, "%s does not hold a host id of 16 hex digits: "+
			"restore it, or remove it to give the host a new identity", name)
	}
	return cluster.HostID(id), nil
}

// ReplaceFile atomically writes a host-local file, so that a reader never sees a part of it.
func ReplaceFile(name string, data []byte, mode fs.FileMode) error {
	return atomicfile.Replace(name, data, mode)
}

// MakeDir creates a directory with mode 0700, and its missing parents. It syncs their names,
// because a power cut would lose everything below a name that is not durable. It refuses a path in
// a drive of MinIO.
func MakeDir(path string) error {
	if err := RefuseMinIO(path); err != nil {
		return err
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	parent := filepath.Dir(path)
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
		if err := MakeDir(parent); err != nil {
			return err
		}
	}
	if err := fsbackend.MakeHostDir(path); err != nil && !errors.Is(err, fs.ErrExist) {
		return fault.Wrap(fault.Invalid, err, "make the directory")
	}
	// Sync the name even if the directory existed, because its creator may have crashed before the
	// sync.
	err = fsbackend.SyncHostDir(parent)
	if errors.Is(err, fs.ErrPermission) {
		// The parent belongs to another user, who has also made the directory. This user may not
		// sync that parent, so do without the sync.
		return nil
	}
	return err
}
