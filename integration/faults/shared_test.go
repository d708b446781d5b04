//go:build linux

package faults_test

import (
	"testing"

	"ostor/integration/internal/faults"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/shortdir"
)

// sharedSite is a site that several subtests use, one after the other. It is the [rig.T] of its
// cluster: failures go to the present subtest, but processes and directories outlive that subtest.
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
		for _, h := range s.site.Hosts { // SIGTERM must still end each agent after all its faults.
			h.StopAgent()
		}
	}
	return s.site.Load.Reports
}

func (s *sharedSite) start() {
	var flags []string
	if s.weak {
		flags = rig.WeakMount
	}
	cluster := rig.IsolatedCluster(s, rig.Simulate(s, 4, flags...), 3)
	s.site = faults.Start(s, cluster, s.options)
	cluster.Hosts[0].Await("ostor status | grep ' on all 3 hosts'") // Wait until all hosts report the same version.
	cluster.Hosts[0].Run("ostor ctl agent-status --wide")
}

// close ends the cluster, if there is one.
func (s *sharedSite) close(t *testing.T) {
	s.T = t
	s.site = nil
	for _, f := range s.cleanups {
		// With defer, the last cleanup runs first, and all of them run even if one ends the test.
		defer f()
	}
	s.cleanups = nil
}
