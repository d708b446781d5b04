package readiness

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// away is a cluster without name servers.
type away struct {
	cluster.Topology
	asked atomic.Int64
}

func (a *away) NameServerOfBucket(string) (cluster.NameServer, error) {
	a.asked.Add(1)
	return nil, fault.Unavailable
}

// TestCostIsBounded asks often while the cluster is away. TestHealth in package gateway has a
// cluster that answers.
func TestCostIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		servers := new(away)
		c := New(servers, nil)
		for checks := int64(1); checks <= 2; checks++ {
			for range 100 {
				if c.Ready() {
					t.Fatal("ready without a name server")
				}
			}
			if got := servers.asked.Load(); got != checks*readyServers {
				t.Errorf("%d checks asked %d servers, want %d each", checks, got, readyServers)
			}
			time.Sleep(readyFor)
		}
	})
}
