package s3

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/changes"
)

// replicaRule returns a replication configuration with one rule for all objects. The arguments
// "rule" and "destination" have further XML elements for <Rule> and <Destination>.
func replicaRule(bucket, rule, destination string) string {
	return "<ReplicationConfiguration><Role>r</Role><Rule><ID>all</ID><Priority>1</Priority><Filter/>" +
		"<Status>Enabled</Status><DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>" + rule +
		"<Destination><Bucket>arn:aws:s3:::" + bucket + "</Bucket>" + destination +
		"</Destination></Rule></ReplicationConfiguration>"
}

// eventually waits until ok returns true. After a minute it fails the test with the message what.
func (s *site) eventually(what string, ok func() bool) {
	s.t.Helper()
	if !soon.Reached(ok) {
		s.t.Fatal(what)
	}
}

// TestReplicaModifications changes the tags of a replica. The original must get them only if the
// rule enables ReplicaModifications.
func TestReplicaModifications(t *testing.T) {
	t.Parallel()
	a := newReplicatingSite(t)
	b := newReplicatingSite(t)
	a.versionedBucket("photos")
	b.versionedBucket("photos")
	a.replicate("photos", "photos", b)
	b.replicate("photos", "photos", a)
	a.want(200, "", ask{method: "PUT", target: "/photos/k", body: "x"})
	a.wait("/photos/k", "COMPLETED")

	tags := func(s *replicatingSite) string {
		return s.want(200, "", ask{method: "GET", target: "/photos/k?tagging"}).between("Value")
	}

	// Without ReplicaModifications, a change of the replica does not reach the original. A later
	// change of the original overwrites it.
	b.want(200, "", ask{method: "PUT", target: "/photos/k?tagging", body: tagXML("a", "ignored")})
	nextMillisecond()
	a.want(200, "", ask{method: "PUT", target: "/photos/k?tagging", body: tagXML("a", "original")})
	b.eventually("the replica has no tags", func() bool { return tags(b) == "original" })
	if got := tags(a); got != "original" {
		t.Errorf("the original has got the tag %q, although no rule asks for it", got)
	}

	// With ReplicaModifications, the replica's change reaches the original.
	b.want(200, "", ask{method: "PUT", target: "/photos?replication", body: replicaRule("photos",
		"<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications>"+
			"</SourceSelectionCriteria>", "")})
	b.want(200, "", ask{method: "PUT", target: "/photos/k?tagging", body: tagXML("a", "back")})
	a.eventually("the original has no new tags", func() bool { return tags(a) == "back" })
	if n := len(a.versions("photos", "k")) + len(b.versions("photos", "k")); n != 2 {
		t.Errorf("there are %d versions, want one on each side", n)
	}
}

// TestReplicaOwner replicates to a bucket of another user. The replica belongs to that user only if
// the rule says so, and their policy allows it.
func TestReplicaOwner(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("here")
	// bobs sends a PUT as bob, who owns the destination.
	bobs := func(target, body string) {
		t.Helper()
		s.want(200, "", ask{method: "PUT", target: target, body: body, who: &s.bob, header: []string{md5Header(body)}})
	}
	bobs("/there", "")
	bobs("/there?versioning", versioningXML("Enabled"))
	bobs("/there?ownershipControls", ownedByWriter)
	// allow lets alice perform these actions in the destination.
	allow := func(actions string) {
		t.Helper()
		s.want(204, "", ask{method: "PUT", target: "/there?policy", who: &s.bob, body: fmt.Sprintf(
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"%s"},"Action":[%s],`+
				`"Resource":"arn:aws:s3:::there/*"}]}`, s.alice.ID, actions)})
	}
	allow(`"s3:ReplicateObject"`) // As at Amazon, this one action is enough to store replicas.
	account := "<Account>" + s.bob.ID.String() + "</Account>"
	override := account + "<AccessControlTranslation><Owner>Destination</Owner></AccessControlTranslation>"
	// The override of the owner fails until bob allows it, which he does before the last case.
	for _, tc := range []struct {
		key, rule, status, owner string
	}{
		{"alices", account, "COMPLETED", s.alice.ID.String()},
		{"refused", override, "FAILED", ""},
		{"bobs", override, "COMPLETED", s.bob.ID.String()},
	} {
		if tc.key == "bobs" {
			allow(`"s3:PutObject","s3:ReplicateObject","s3:ObjectOwnerOverrideToBucketOwner"`)
		}
		s.want(200, "", ask{method: "PUT", target: "/here?replication", body: replicaRule("there", "", tc.rule)})
		s.want(200, "", ask{method: "PUT", target: "/here/" + tc.key, body: "x"})
		s.wait("/here/"+tc.key, tc.status)
		if tc.owner == "" {
			continue
		}
		who := &s.bob
		if tc.owner == s.alice.ID.String() {
			who = &s.alice
		}
		got := s.want(200, "", ask{method: "GET", target: "/there/" + tc.key + "?acl", who: who})
		if got.between("ID") != tc.owner {
			t.Errorf("%s: %s", tc.key, got.body)
		}
	}
}

// TestReplicationEvents checks the events for a successful replication, and for one that the
// destination refuses.
func TestReplicationEvents(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	heard := make(heardEvents, 100)
	s.events = heard
	s.restart()
	s.versionedBucket("box")
	s.versionedBucket("copies")
	s.notify("box")
	s.replicate("box", "copies", nil)
	// next receives one event. An event of replication must also name the rule, the destination,
	// and the reason of a failure.
	next := func(event, key, reason string) {
		t.Helper()
		select {
		case e := <-heard:
			if e.Event != event || e.Key != key {
				t.Errorf("got %s of %s, want %s of %s", e.Event, e.Key, event, key)
				return
			}
			if !strings.HasPrefix(event, "Replication:") {
				return
			}
			want := changes.Copy{Rule: "all", Bucket: "arn:aws:s3:::copies", Reason: reason}
			if e.Copy == nil || *e.Copy != want {
				t.Errorf("%s says %+v, want the reason %q", event, e.Copy, reason)
			}
		case <-time.After(time.Minute):
			t.Fatalf("nobody has heard of %s of %s", event, key)
		}
	}

	// An upload and a delete marker each have their own event, and then one for their replication.
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: "x"})
	next(changes.ObjectPut, "k", "")
	next(changes.Replicated, "k", "")
	s.want(204, "", ask{method: "DELETE", target: "/box/k"})
	next(changes.ObjectHidden, "k", "")
	next(changes.Replicated, "k", "")

	// The destination refuses the next object.
	s.want(204, "", ask{method: "PUT", target: "/copies?policy", body: `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::copies/*"}]}`})
	s.want(200, "", ask{method: "PUT", target: "/box/other", body: "x"})
	next(changes.ObjectPut, "other", "")
	next(changes.ReplicationFailed, "other", "DstPutObjectNotPermitted")
}

// TestReplicateHistory replicates the versions that a bucket had before it got its replication
// rules.
func TestReplicateHistory(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("old")
	s.versionedBucket("new")
	// Both keys get three versions, and "gone" also gets a delete marker.
	last := "" // the id of the third version of "gone"
	for _, key := range []string{"k", "gone"} {
		for _, text := range []string{"1", "2", "3"} {
			a := s.want(200, "", ask{method: "PUT", target: "/old/" + key, body: text})
			last = a.header.Get("X-Amz-Version-Id")
		}
	}
	s.want(204, "", ask{method: "DELETE", target: "/old/gone"})
	s.replicate("old", "new", nil)
	// Send the request twice, as an operator does after an interruption.
	for range 2 {
		got, _ := manage[admin.ReplicationPage](s.site, 200, "POST", "/buckets/old/replicate", "")
		if got.Objects != 7 {
			t.Errorf("got %+v, want 7 versions", got)
		}
	}
	// Change both keys, so that a gateway starts to replicate them at once.
	s.want(200, "", ask{method: "PUT", target: "/old/k?tagging", body: tagXML("a", "c")})
	s.want(200, "", ask{method: "PUT", target: "/old/gone?tagging&versionId=" + last, body: tagXML("a", "c")})
	all := []string{etagOf("3"), etagOf("2"), etagOf("1")}
	// In a list of versions, "" stands for a current delete marker.
	s.eventually("the versions did not arrive in their order", func() bool {
		return slices.Equal(s.versions("new", "k"), all) &&
			slices.Equal(s.versions("new", "gone"), append([]string{""}, all...))
	})
}
