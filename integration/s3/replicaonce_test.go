package s3

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testgateway"
)

// moveTime is how long a simulated move of a name server to another host takes. See the type
// moving.
const moveTime = 2 * time.Minute

// moving is a topology in which the name server seems to move to another host during each change of
// a key. As with a real topology, a call gets its answer only if its context lets it wait for the
// whole move. It is meant for a gateway's background jobs, so tests send the writes of clients
// through another gateway.
type moving struct{ cluster.Topology }

func (t moving) KeysFor(b cluster.BucketID, key string) (cluster.Keys, error) {
	keys, err := t.Topology.KeysFor(b, key)
	return movingKeys{keys}, err
}

type movingKeys struct{ cluster.Keys }

// answered returns what the caller gets from a call that the name server has executed just before
// it moves to another host. If the caller's context lets it wait for moveTime, the caller gets the
// arguments result and err. Otherwise the result is lost, and the call fails as unavailable.
func answered[T any](ctx context.Context, result T, err error) (T, error) {
	if r := hold.Of(ctx); r == nil || hold.SettleLimit(r) < moveTime {
		return *new(T), fault.Unavailable
	}
	return result, err
}

func (k movingKeys) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	e, err := k.Keys.CreateEntry(ctx, r)
	return answered(ctx, e, err)
}

func (k movingKeys) CreateEmbedded(ctx context.Context, r cluster.CreateEntryRequest, data []byte) (
	cluster.Entry, error) {
	e, err := k.Keys.CreateEmbedded(ctx, r, data)
	return answered(ctx, e, err)
}

func (k movingKeys) CompleteUpload(ctx context.Context, r cluster.CompleteUploadRequest) (cluster.Entry, error) {
	e, err := k.Keys.CompleteUpload(ctx, r)
	return answered(ctx, e, err)
}

func (k movingKeys) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	d, err := k.Keys.DeleteEntry(ctx, r)
	return answered(ctx, d, err)
}

// UpdateEntry acts as if the call arrived when the name server is already moving to another host.
// So it is executed only if the caller's context lets it wait for the whole move.
func (k movingKeys) UpdateEntry(ctx context.Context, r cluster.UpdateEntryRequest) (cluster.Entry, error) {
	if held := hold.Of(ctx); held == nil || held.Limit() < moveTime {
		return cluster.Entry{}, fault.Unavailable
	}
	return k.Keys.UpdateEntry(ctx, r)
}

// TestReplicasOnceDuringMoves replicates within the cluster, while each name server moves to
// another host as soon as it has stored a replica. No replica may be stored twice.
func TestReplicasOnceDuringMoves(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("box")
	s.versionedBucket("copies")
	s.replicate("box", "copies", nil)
	// Keep this gateway from replicating, so that the changes stay queued for the other gateway.
	testgateway.CloseReaders(s.current.Load())
	large := string(content(300_000))
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: "small"})
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: large})
	s.want(204, "", ask{method: "DELETE", target: "/box/k"})
	s.putInParts("/box/k", "part")

	// Tell a gateway that sees the moves to replicate the key.
	other := s.with(gateway.Options{Topology: moving{s.topology}})
	ns, err := s.topology.NameServerOfBucket("box")
	must.Succeed(t, err)
	b, err := ns.GetBucket(t.Context(), "box")
	must.Succeed(t, err)
	const replicationReader = 1
	other.gateway.Changes()[replicationReader].Add(b.ID, "k")
	s.wait("/box/k", "COMPLETED")
	if got, want := s.versions("copies", "k"), s.versions("box", "k"); !slices.Equal(got, want) {
		t.Errorf("the destination has %q, want %q", got, want)
	}
	all := s.want(200, "", ask{method: "GET", target: "/copies?versions"}).body
	if n := strings.Count(all, "<DeleteMarker>"); n != 1 {
		t.Errorf("the destination has %d delete markers", n)
	}
}

// TestLogOnceDuringMoves checks that an object with the lines of a bucket's access log is stored
// only once, although the name server moves to another host before it has answered the write.
func TestLogOnceDuringMoves(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/logs", header: []string{"X-Amz-Acl: log-delivery-write"}})
	s.want(200, "", ask{method: "PUT", target: "/box?logging", body: "<BucketLoggingStatus><LoggingEnabled>" +
		"<TargetBucket>logs</TargetBucket><TargetPrefix/></LoggingEnabled></BucketLoggingStatus>"})
	other := s.with(gateway.Options{Topology: moving{s.topology},
		LogEvery: func() time.Duration { return time.Millisecond }}).withJobs()
	other.want(404, "NoSuchKey", ask{method: "GET", target: "/box/none"})
	logs := func() int { return strings.Count(s.want(200, "", ask{method: "GET", target: "/logs"}).body, "<Key>") }
	s.eventually("there is no log", func() bool { return logs() > 0 })
	other.gateway.Stop() // This delivers all lines that are left, so a repetition would show.
	if n := logs(); n != 1 {
		t.Errorf("one request has %d log objects", n)
	}
}
