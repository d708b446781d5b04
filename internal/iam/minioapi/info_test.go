package minioapi

import (
	"slices"
	"testing"

	"ostor/gateway/admin"
)

// TestServersOfCluster checks how the hosts of a cluster appear as MinIO's servers. A host has the
// uptime of its oldest service, and its id if it has no name.
func TestServersOfCluster(t *testing.T) {
	t.Parallel()
	c := admin.Cluster{State: "degraded", Version: "1.0",
		Hosts:    []admin.Host{{ID: "1", Name: "one", State: "active"}, {ID: "2", State: "silent"}},
		Services: []admin.Service{{Host: "1", Uptime: 9}, {Host: "1", Uptime: 4}}}
	const version = "ostor 1.0 (cluster degraded: see ostor status)"
	want := []server{{online, "one", 9, version}, {offline, "2", 0, version}}
	if got := serversOf(&c, "s3"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
