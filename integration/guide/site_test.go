//go:build linux

package guide

import (
	"os"
	"path/filepath"
	"testing"

	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/longtest"
)

func TestMain(m *testing.M) { rig.Main(m, 3) }

// bucket is the name of the bucket to which the load writes.
const bucket = "load"

// site is a cluster of hosts that have Linux namespaces of their own, with a simulated reader who
// types the manual's commands on them.
type site struct {
	*rig.Cluster
	t      *testing.T
	reader *transcript.Reader // types the commands of the manual
	home   string             // the directory in which the reader's shells begin

	copies   bool // the file system replicates files as their attributes say
	released bool // the hosts were set up with the programs of an earlier release
}

// newSite returns hosts on the simulator.
func newSite(t *testing.T, hosts int, simulatorFlags ...string) *site {
	t.Helper()
	longtest.Only(t, "builds the programs, and starts several hosts")
	return siteOn(t, rig.Simulate(t, hosts, simulatorFlags...), hosts)
}

// newSiteWithCopies returns hosts whose file system keeps copies of files. That file system is the
// simulator, or a real MooseFS under `make guide`.
func newSiteWithCopies(t *testing.T, hosts int) *site {
	t.Helper()
	if realFS() != "" {
		return newSiteOnMooseFS(t, hosts)
	}
	s := newSite(t, hosts, rig.Copies(t, hosts)...)
	s.copies = true
	return s
}

// siteOn returns a site of new hosts that share fs. If fs is nil, the test must mount one itself.
func siteOn(t *testing.T, fs rig.FileSystem, hosts int) *site {
	t.Helper()
	s := &site{t: t, home: t.TempDir()}
	s.Cluster = rig.IsolatedCluster(t, fs, hosts)
	s.reader = transcript.NewReader(t, s.typeStep)
	return s
}

// slow skips a test that takes minutes, unless `make hosts` runs it.
func slow(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_E2E") == "" {
		t.Skip("takes minutes: set OSTOR_E2E=1")
	}
}

// path returns the path of a file that all hosts see.
func (s *site) path(name string) string { return filepath.Join(s.home, name) }

// checkOwners checks that the user ostor owns all files that the given arguments of find select. It
// retries, because running services remove files during the search, and because the simulator
// creates each file as root before it changes the owner.
func checkOwners(h *rig.Host, files string) {
	h.Await("! find " + files + " -ignore_readdir_race ! -user ostor 2>&1 | grep .")
}
