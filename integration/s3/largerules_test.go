package s3

import (
	"context"
	"strconv"
	"strings"
	"testing"

	"ostor/gateway"
	"ostor/gateway/admin"
	"ostor/internal/base/fair"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
)

// thousandRules returns 1,000 lifecycle rules, which do not fit into the record of a bucket. The id
// of rule i is the argument name, followed by i. It expires the keys that begin with i, written
// with four digits.
func thousandRules(name string) string {
	return element("LifecycleConfiguration", times(1000, func(i int) string {
		return "<Rule><ID>" + name + strconv.Itoa(i) + "</ID><Filter><Prefix>" + filled(i, "", 4) +
			"</Prefix></Filter><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>"
	}))
}

// piecesUnavailable is a topology in which requests cannot read the pieces in which large bucket
// settings are stored. Background jobs can still read them.
type piecesUnavailable struct{ cluster.Topology }

// serverOfPieces is the name server of piecesUnavailable.
type serverOfPieces struct{ cluster.NameServer }

func (p piecesUnavailable) NameServerOfBucket(name string) (cluster.NameServer, error) {
	ns, err := p.Topology.NameServerOfBucket(name)
	return serverOfPieces{ns}, err
}

// ListRecords fails if a client's request reads the stored pieces of large bucket settings. Only
// such a request has a user in its context; a background job has none.
func (s serverOfPieces) ListRecords(ctx context.Context, prefix, after string, limit int) (
	[]cluster.Record, bool, error) {
	if fair.UserOf(ctx) != 0 && strings.HasPrefix(prefix, overflow.Directory) {
		return nil, false, fault.New(fault.Unavailable, "the test has taken the pieces away")
	}
	return s.NameServer.ListRecords(ctx, prefix, after, limit)
}

// TestLargeLifecycle stores and replaces 1,000 lifecycle rules. They must show in the
// x-amz-expiration header and in the management API, also after another setting has changed.
func TestLargeLifecycle(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucket("box")
	for _, name := range []string{"first", "second"} {
		s.want(200, "", ask{method: "PUT", target: "/box?lifecycle", body: thousandRules(name)})
		for _, method := range []string{"PUT", "HEAD"} {
			got := s.want(200, "", ask{method: method, target: "/box/0999/key"}).header.Get("X-Amz-Expiration")
			if !strings.HasSuffix(got, `rule-id="`+name+`999"`) {
				t.Errorf("%s: x-amz-expiration is %q", method, got)
			}
		}
	}
	s.want(204, "", ask{method: "PUT", target: "/box?tagging", body: tagXML("a", "b")})
	shown := s.want(200, "", ask{method: "GET", target: admin.Prefix + "/buckets/box/access", who: &s.root})
	if n := strings.Count(shown.body, `"second`); n != 1000 {
		t.Errorf("the management API shows %d rules", n)
	}

	// These rules are within Amazon's limits, but take more bytes than a bucket's settings may.
	tooLarge := element("LifecycleConfiguration", times(1000, func(i int) string {
		return "<Rule><Filter><And><Prefix>" + filled(i, "p", 1024) + "</Prefix>" + longestTags(10, "鍵") +
			"</And></Filter><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>"
	}))
	s.want(400, "EntityTooLarge", ask{method: "PUT", target: "/box?lifecycle", body: tooLarge})
	s.want(204, "", ask{method: "DELETE", target: "/box?lifecycle"})
	s.want(404, "NoSuchLifecycleConfiguration", ask{method: "GET", target: "/box?lifecycle"})
}

// TestManyDestinations checks that the gateway enforces the limit of 200 replication destinations
// before it contacts any of them.
func TestManyDestinations(t *testing.T) {
	t.Parallel()
	s := newLargeSite(t)
	// None of the destinations exists. With 201 of them, the gateway must refuse the request before
	// it finds that out.
	for n, want := range map[int]string{200: "Destination bucket must exist", 201: "cannot exceed 200"} {
		got := s.want(400, "InvalidRequest", ask{method: "PUT", target: "/big?replication",
			body: element("ReplicationConfiguration", "<Role>r</Role>"+times(n, func(i int) string {
				return "<Rule><Priority>" + strconv.Itoa(i) + "</Priority><Filter/><Status>Enabled</Status>" +
					"<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication><Destination>" +
					"<Bucket>arn:aws:s3:::" + filled(i, "b", 8) + "</Bucket></Destination></Rule>"
			}))})
		if !strings.Contains(got.body, want) {
			t.Errorf("%d destinations: %s", n, got.body)
		}
	}
}

// TestLargeReplication writes two objects while requests cannot read the bucket's replication
// rules. The object that a rule selects must still be replicated, and the other object must not.
func TestLargeReplication(t *testing.T) {
	t.Parallel()
	s := newLargeSite(t)
	s.want(200, "", ask{method: "PUT", target: "/big?lifecycle", body: thousandRules("")})
	s.want(200, "", ask{method: "PUT", target: "/big?replication", body: element("ReplicationConfiguration",
		"<Role>r</Role>"+times(1000, func(i int) string {
			return "<Rule><Prefix>" + filled(i, "", 4) + "</Prefix><Status>Enabled</Status><Destination><Bucket>" +
				"arn:aws:s3:::copies</Bucket></Destination></Rule>"
		}))})

	// With this gateway, requests that need the rules fail, but uploads succeed.
	s = s.with(gateway.Options{Topology: piecesUnavailable{s.topology}})
	s.want(503, "ServiceUnavailable", ask{method: "GET", target: "/big?replication"})
	s.want(503, "ServiceUnavailable", ask{method: "PUT", target: "/big?versioning", body: versioningXML("Suspended")})
	for _, key := range []string{"0999", "other"} {
		s.want(200, "", ask{method: "PUT", target: "/big/" + key, body: "c0ntent"})
	}
	awaitStatus := func(key, status string) {
		s.eventually(key+" does not get the status "+status, func() bool {
			return s.do(ask{method: "HEAD", target: "/big/" + key}).header.Get("X-Amz-Replication-Status") == status
		})
	}
	// No rule selects the key "other", so it must end up without a replication status.
	awaitStatus("other", "")
	awaitStatus("0999", "COMPLETED")

	// The replicator has loaded the rules into the gateway's cache, so requests can use them too.
	s.want(200, "", ask{method: "PUT", target: "/big/0000", body: "c0ntent"})
	awaitStatus("0000", "COMPLETED")
	if n := s.count("/copies", "<Key>"); n != 2 {
		t.Errorf("%d objects were copied, want 2", n)
	}
}
