package gateway

import (
	"testing"
	"time"

	"ostor/internal/cluster"
)

// TestVersionIDWithOldRecord checks that a gateway finds a version even if its cached record of the
// bucket is from before versioning was turned on.
func TestVersionIDWithOldRecord(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	old, err := s.gateway.freshBucket(t.Context(), "box")
	if err != nil || old.Versioning != cluster.Unversioned {
		t.Fatal(old, err)
	}
	s.want(200, "", ask{method: "PUT", target: "/box?versioning",
		body: "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"})
	id := s.want(200, "", ask{method: "PUT", target: "/box/k", body: "x"}).header.Get("X-Amz-Version-Id")

	// Put the old record back into the cache, with a time that keeps it from expiring.
	s.gateway.buckets.forget("box")
	s.gateway.buckets.put(old, time.Now().Add(time.Hour))
	s.want(200, "", ask{method: "GET", target: "/box/k?versionId=" + id})
}
