//go:build linux

package faults_test

import (
	"testing"

	"ostor/integration/internal/faults"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/shortdir"
)

// sharedSite is a cluster that several subtests use, one after the other. It implements [rig.T] for
// that cluster: failures go to the running subtest, but processes and directories outlive that
// subtest.
type sharedSite struct {
	*testing.T
	options faults.Options
	weak    bool // the simulator has the flags of rig.WeakMount

	site     *faults.Site // nil until a row needs it
	cleanups []func()
}

func (s *sharedSite) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }
func (s *sharedSite) TempDir() string  { return shortdir.New(s) }

// try runs a row, and returns its reports. After a failure, the next row gets a new cluster.
func (s *sharedSite) try(t *testing.T, row faults.Row) []workload.Report {
	s.T = t
	defer func() {
		if t.Failed() || row.Final {
			s.close(t)
		}
	}()
	t.Logf("weak mount: %t", s.weak)
	if s.site == nil {
		s.start()
	}
	s.site.Load.Reports = nil
	s.site.Try(row)
	if row.Final && !t.Failed() {
		for _, h := range s.site.Hosts { // Check that SIGTERM still stops each agent after all faults.
			h.StopAgent()
		}
	}
	return s.site.Load.Reports
}

// start starts a cluster of three hosts on the simulator, with a spare mount for a fourth host.
func (s *sharedSite) start() {
	var flags []string
	if s.weak {
		flags = rig.WeakMount
	}
	const mounts, hosts = 4, 3
	cluster := rig.IsolatedCluster(s, rig.Simulate(s, mounts, flags...), hosts)
	s.site = faults.Start(s, cluster, s.options)
	cluster.Hosts[0].Await("ostor status | grep ' on all 3 hosts'") // Wait until all hosts report one version.
	cluster.Hosts[0].Run("ostor ctl agent-status --wide")
}

// close stops the cluster, if there is one.
func (s *sharedSite) close(t *testing.T) {
	s.T = t
	s.site = nil
	for _, f := range s.cleanups {
		defer f() // With defer, the cleanups run in reverse order, and all run even if one fails the test.
	}
	s.cleanups = nil
}
