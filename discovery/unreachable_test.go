package discovery

import (
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// TestWithdrawnReportStaysAway cuts the power of a host right after it has withdrawn its report of
// unreachable hosts. The report must not come back.
func TestWithdrawnReportStaysAway(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	must.Succeed(t, PublishUnreachable(fsys, Unreachable{Host: 1, Seq: 7, Hosts: []cluster.HostID{2}}))
	must.Succeed(t, PublishUnreachable(fsys, Unreachable{Host: 1, Seq: 8})) // an empty report withdraws the last one

	signs, err := Alive(fsys.CrashClone(memfs.Nothing))
	must.Succeed(t, err)
	if seq := signs[1].Unreachable; seq != 0 {
		t.Errorf("report %d has come back", seq)
	}
}
