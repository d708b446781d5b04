package gateway

import (
	"errors"
	"testing"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// failLookups makes every later lookup of an object fail, as if the name server were down.
func (c *fakeCluster) failLookups() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onLookup = func() error { return fault.Unavailable }
}

// TestFailedLookupGivesReplicationNoRights sends a change of tags as a replica would. The right to
// replicate allows that change only for a version that is a replica or is gone. If the name server
// cannot say which it is, the request must fail.
func TestFailedLookupGivesReplicationNoRights(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	s.want(200, "", ask{method: "PUT", target: "/box?versioning",
		body: "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"})
	s.setPolicy("box", alice, bucketRule("Replicas", "Allow", "s3:ReplicateObject", "box/*"))
	tagOriginal := ask{method: "PUT", target: "/box/k?tagging&versionId=null", key: bob,
		body:   "<Tagging><TagSet><Tag><Key>public</Key><Value>yes</Value></Tag></TagSet></Tagging>",
		header: []string{s3.ReplicaHeader + ": 2020-01-02T03:04:05Z", "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD"}}
	s.want(403, "AccessDenied", tagOriginal)

	s.cluster.failLookups()
	s.want(503, "ServiceUnavailable", tagOriginal)
}

// TestExplainReportsFailedLookup checks that explain does not call an object missing when the name
// server has failed to look it up.
func TestExplainReportsFailedLookup(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	s.cluster.failLookups()

	_, err := s.gateway.explain(t.Context(), &admin.Question{Action: "s3:GetObject", Resource: "box/k"})
	if !errors.Is(err, fault.Unavailable) {
		t.Errorf("got %v, want the error of the name server", err)
	}
}
