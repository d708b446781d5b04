package s3

import (
	"fmt"
	"testing"

	"ostor/gateway/s3"
)

// TestHeadersOfReplicasGiveNoRights sends the headers of replication by hand. With these headers
// and s3:ReplicateObject, a user can change the tags of replicas, but not of originals. One of the
// headers carries the expired retention of a replica. It must not satisfy a policy's condition on
// the lock mode, unless the request really sets that retention.
func TestHeadersOfReplicasGiveNoRights(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.want(200, "", ask{method: "PUT", target: "/box", header: []string{"x-amz-bucket-object-lock-enabled: true"}})
	s.want(200, "", ask{method: "PUT", target: "/box/original", body: "x"})
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: fmt.Sprintf(`{"Statement":[
		{"Effect":"Allow","Principal":{"AWS":"%[1]s"},"Action":"s3:ReplicateObject","Resource":"arn:aws:s3:::box/*"},
		{"Effect":"Allow","Principal":{"AWS":"%[1]s"},"Action":"s3:PutObjectRetention","Resource":"arn:aws:s3:::box/*",
			"Condition":{"StringEquals":{"s3:object-lock-mode":"COMPLIANCE"}}}]}`, s.bob.ID)})
	// bobs sends a PUT as bob, and checks the status and the error code.
	bobs := func(status int, code, target, body, header string) {
		t.Helper()
		s.want(status, code,
			ask{method: "PUT", target: target, body: body, who: &s.bob, header: []string{md5Header(body), header}})
	}
	const (
		replica = s3.ReplicaHeader + ": 2020-01-02T03:04:05Z"
		tags    = "<Tagging><TagSet><Tag><Key>public</Key><Value>yes</Value></Tag></TagSet></Tagging>"
	)
	// Bob can store a replica and tag it, but he can change neither the tags nor the retention of
	// the original.
	bobs(200, "", "/box/replica", "x", replica)
	bobs(200, "", "/box/replica?tagging", tags, replica)
	bobs(404, "NoSuchVersion", "/box/replica?tagging&versionId=null", tags, replica)
	bobs(403, "AccessDenied", "/box/original?tagging", tags, replica)
	bobs(403, "AccessDenied", "/box/original?retention", "<Retention/>",
		s3.ReplicaRetainedHeader+": COMPLIANCE 2020-01-02T03:04:05Z")
}

// TestTakenDestinationGetsNoCopies lets another account create a bucket with the name of a deleted
// destination, and open it to the source's account. The new bucket must get no replicas from the
// old rule.
func TestTakenDestinationGetsNoCopies(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("source")
	s.versionedBucket("copies")
	s.replicate("source", "copies", nil)
	s.want(204, "", ask{method: "DELETE", target: "/copies"})
	s.want(200, "", ask{method: "PUT", target: "/copies", who: &s.bob})
	s.want(200, "", ask{method: "PUT", target: "/copies?versioning", body: versioningXML("Enabled"), who: &s.bob})
	s.want(204, "", ask{method: "PUT", target: "/copies?policy", who: &s.bob, body: fmt.Sprintf(`{"Statement":
		{"Effect":"Allow","Principal":{"AWS":"%s"},"Action":"s3:*",
			"Resource":["arn:aws:s3:::copies","arn:aws:s3:::copies/*"]}}`, s.alice.ID)})
	s.want(200, "", ask{method: "PUT", target: "/source/secret", body: "x"})
	s.wait("/source/secret", "FAILED")
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/copies/secret", who: &s.bob})

	// Once the source's account stores its rules again, the new bucket gets replicas.
	s.replicate("source", "copies", nil)
	s.want(200, "", ask{method: "PUT", target: "/source/shared", body: "x"})
	s.wait("/source/shared", "COMPLETED")
}
