//go:build linux

package packages

import (
	"os"
	"path/filepath"
	"testing"

	"ostor/integration/internal/rig"
)

// settings is the file that the documents tell users to edit.
const settings = "/etc/ostor/ostor.yaml"

// machine is a Debian host in a container, with methods for the steps that several tests share.
type machine struct {
	*rig.Machine
	t *testing.T
}

// newMachine boots a fresh Debian, and copies files into the working directory of its
// administrator.
func newMachine(t *testing.T, files ...string) *machine {
	t.Helper()
	return &machine{rig.NewMachine(t, files...), t}
}

// newServer boots a machine on which the packaged service runs, as docs/install.md leaves it.
func newServer(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t, built(t, debFile))
	m.Run("apt install ./"+debFile, "systemctl enable --now ostor")
	return m
}

// user returns an S3 client that runs in the network of this machine. The client works until the
// machine is turned off.
func (m *machine) user(address string, k keys) user {
	return user{m.t, rig.TransportOf(m.Pid), address, k}
}

// fleet is a group of hosts that share a network and a file system. Each host has installed the
// deb.
type fleet struct {
	*testing.T
	rack  *rig.Rack
	hosts []*machine
	deb   string // the package that new hosts install
}

// newFleet boots n hosts. For a real cluster file system, set OSTOR_MOUNTS to its mount points,
// with colons between them.
func newFleet(t *testing.T, n int) *fleet {
	t.Helper()
	mounts := filepath.SplitList(os.Getenv("OSTOR_MOUNTS"))
	s := &fleet{T: t, rack: rig.NewRack(t, mounts...), deb: built(t, debFile)}
	for range n {
		s.addHost()
	}
	return s
}

// addHost boots the next host, and installs the deb on it.
func (s *fleet) addHost() *machine {
	s.Helper()
	m := &machine{s.rack.AddMachine(s.deb), s.T}
	// The first of the manual's commands installs the package.
	m.Run(installDeb(s.T)[0])
	s.hosts = append(s.hosts, m)
	return m
}
