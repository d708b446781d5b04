package rig

import (
	"os"
	"path/filepath"
	"strconv"

	"ostor/internal/testkit/must"
)

// Rack is a network of machines. They all share the directory /mnt/cluster for the store, and
// /backup for its backups.
type Rack struct {
	// Mounts has the directories that new machines see as /mnt/cluster. Each new machine gets the
	// next one, round robin.
	Mounts []string

	t        T
	network  *Network
	backups  string // the directory that the machines see as /backup
	machines int    // how many machines were added
}

// NewRack returns a rack without machines. Its machines will share a new directory on the cluster
// file system that has these mount points. Without mount points, they share a local directory.
func NewRack(t T, mounts ...string) *Rack {
	t.Helper()
	if len(mounts) == 0 {
		mounts = []string{t.TempDir()}
	}
	r := &Rack{t: t, network: NewNetwork(t), backups: publicDir(t, t.TempDir())}

	// Create the shared directory through the first mount. All other mounts show it under the same
	// name.
	name := filepath.Base(publicDir(t, mounts[0]))
	for _, mount := range mounts {
		r.Mounts = append(r.Mounts, filepath.Join(mount, name))
	}
	return r
}

// AddMachine boots one more machine in the rack's network, and copies the given files into its root
// directory. The first machine is host1 at 10.0.0.1.
func (r *Rack) AddMachine(files ...string) *Machine {
	r.t.Helper()
	mount := r.Mounts[r.machines%len(r.Mounts)]
	r.machines++
	// Create the link before the machine. Cleanups run in reverse, so the link then outlasts the
	// machine's shutdown.
	link := r.network.Join(r.machines)

	m := unpackMachine(r.t, files)
	m.Link = link
	m.Hostname = "host" + strconv.Itoa(r.machines)
	m.options = []string{"--network-namespace-path", link.Path(), "--bind", mount + ":/mnt/cluster",
		"--bind", r.backups + ":/backup"}
	must.Succeed(r.t, os.WriteFile(m.Dir+"/etc/hostname", []byte(m.Hostname+"\n"), 0o644))
	m.Boot()
	return m
}

// publicDir makes a directory that all users can read, for the time of the test.
func publicDir(t T, parent string) string {
	t.Helper()
	dir, err := os.MkdirTemp(parent, "rack-")
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, os.RemoveAll(dir)) })
	must.Succeed(t, os.Chmod(dir, 0o755))
	return dir
}
