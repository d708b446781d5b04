package gateway

import (
	"testing"
	"time"

	"ostor/gateway/access"
	"ostor/internal/cluster"
)

// TestUploadFollowsTheOwner gives a bucket to another account during an upload. The object's entry
// must name the new owner, so that no later move of the content can return the object to the former
// owner.
func TestUploadFollowsTheOwner(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})

	// Prepare the record that the bucket has after it was given to bob's account.
	b := s.cluster.buckets["box"]
	former := access.FormerOwner{User: b.Owner, Until: time.Now()}
	b.Owner = 0xb0b
	b.Epoch++
	b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrOwners, access.EncodeOwners([]access.FormerOwner{former}))

	// The guard is set in the middle of the upload. Put the new record into the gateway's cache
	// then.
	s.cluster.onGuard = func() error {
		s.gateway.buckets.put(&b, s.gateway.clock())
		return nil
	}
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "x"})
	e, err := s.cluster.names[0].Lookup(t.Context(), cluster.LookupRequest{Bucket: b.ID, Key: "key"})
	if err != nil || e.Owner != b.Owner {
		t.Errorf("the object belongs to %s, want %s: %v", e.Owner, b.Owner, err)
	}
}
