//go:build linux

// Package faults_test runs the table of faults from integration/internal/faults on the file system
// simulator.
package faults_test

import (
	"cmp"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"

	"ostor/integration/internal/faults"
	"ostor/integration/internal/promise"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

func TestMain(m *testing.M) { rig.Main(m, 0) }

// clusters is the number of clusters among which the rows of the table are divided. The clusters
// run in parallel, because they mostly wait.
const clusters = 3

// TestFaults runs each row of the table of faults as a subtest. The environment variable FAULTS
// selects rows, and PROFILE selects a lease profile other than auto. Every second cluster has a
// mount with the weaknesses of real file systems, and the seed decides which clusters these are.
func TestFaults(t *testing.T) {
	longtest.Only(t, "waits for leases")
	rig.NeedFUSE(t)
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool: run contrib/install-e2e-deps.sh")
	}
	const allRows = ""
	rows, err := faults.Choose(faults.Simulated, allRows)
	must.Succeed(t, err)
	chosen, err := faults.Choose(faults.Simulated, os.Getenv("FAULTS"))
	must.Succeed(t, err)
	options := faults.Options{Profile: cmp.Or(os.Getenv("PROFILE"), "auto"), Seed: testseed.New(t)}

	// The rows are dealt out to the clusters in turn. Each cluster runs its chosen rows one after
	// the other.
	reports := make([][]workload.Report, len(rows))
	var running sync.WaitGroup
	for n := range clusters {
		shared := &sharedSite{options: options, weak: (options.Seed+uint64(n))%2 == 0}
		t.Cleanup(func() { shared.close(t) })
		running.Go(func() {
			for i := n; i < len(rows); i += clusters {
				row := rows[i]
				if !slices.ContainsFunc(chosen, func(r faults.Row) bool { return r.Name == row.Name }) {
					continue
				}
				// Stop the cluster after its last row, because an idle cluster would cost processor
				// time.
				row.Final = row.Final || i+clusters >= len(rows)
				t.Run(row.Name, func(t *testing.T) { reports[i] = shared.try(t, row) })
			}
		})
	}
	running.Wait()
	t.Log("\n" + workload.Table(slices.Concat(reports...)))
}

// TestManualFaults checks that the manual lists the faults of the table.
func TestManualFaults(t *testing.T) { promise.Table(t, "cluster-faults", faults.Manual()) }
