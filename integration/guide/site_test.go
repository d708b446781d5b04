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

// bucket has the objects of the load.
const bucket = "load"

// site is a set of isolated hosts on which a test follows the manual.
type site struct {
	*rig.Cluster
	t      *testing.T
	reader *transcript.Reader // types the commands of the manual
	home   string             // the directory in which the reader's shells begin

	copies   bool // the file system keeps as many copies of a file as its attributes say
	released bool // the hosts began with the programs of a release
}

// newSite returns hosts on the simulator.
func newSite(t *testing.T, hosts int, simulatorFlags ...string) *site {
	t.Helper()
	longtest.Only(t, "builds the programs, and starts several hosts")
	return siteOn(t, rig.Simulate(t, hosts, simulatorFlags...), hosts)
}

// newSiteWithCopies returns hosts whose file system keeps copies of files. That is a real MooseFS
// under `make guide`.
func newSiteWithCopies(t *testing.T, hosts int) *site {
	t.Helper()
	if realFS() != "" {
		return newSiteOnMooseFS(t, hosts)
	}
	s := newSite(t, hosts, rig.Copies(t, hosts)...)
	s.copies = true
	return s
}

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

// checkOwners fails unless the services' user owns some files. files has the arguments of find that
// choose them. The check may need several tries, because running services remove files, and the
// simulator creates each file as root before it changes the owner.
func checkOwners(h *rig.Host, files string) {
	h.Await("! find " + files + " -ignore_readdir_race ! -user ostor 2>&1 | grep .")
}
