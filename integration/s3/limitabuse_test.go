package s3

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// TestStrangersUseNoLimits sends requests without permission to a bucket with rate limits. These
// refused requests must not use up the owner's rate.
func TestStrangersUseNoLimits(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "12345"})
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"limits":{"get":10,"put":10,"list":10,"delete":10}}`)
	time.Sleep(1100 * time.Millisecond) // The gateway caches a bucket's record for a second.

	// Bob and an anonymous client exceed the limits. They must be denied, and never get SlowDown.
	deletion := "<Delete><Object><Key>x</Key></Object></Delete>"
	for _, a := range []ask{
		{method: "GET", target: "/box/a", anonymous: true}, {method: "GET", target: "/box/a", who: &s.bob},
		{method: "DELETE", target: "/box/a?uploadId=00000000000000000000000000000001", who: &s.bob},
		{method: "POST", target: "/box?delete", body: deletion, header: []string{md5Header(deletion)}, who: &s.bob},
	} {
		for range 30 {
			if got := s.do(a); got.status == 503 {
				t.Fatalf("%s %s: %s", a.method, a.target, got.body)
			}
		}
	}

	// Alice's requests are still within the limits.
	s.want(200, "", ask{method: "GET", target: "/box/a"})
	s.want(204, "", ask{method: "DELETE", target: "/box/b"})
}

// TestSlowTransfers starts many downloads from a bucket with a low bandwidth limit. The gateway
// must refuse some, so that it keeps capacity for other clients.
func TestSlowTransfers(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: strings.Repeat("x", 5<<20)})
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"limits":{"bytesOut":100000}}`)
	time.Sleep(1100 * time.Millisecond) // The gateway caches a bucket's record for a second.

	// A gateway runs 1024 requests at a time. At most an eighth of them may be transfers that one
	// bucket's limit slows down. Start 20 more transfers than that, and wait until 20 are refused.
	const most = 1024 / 8
	var served, refused atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var work sync.WaitGroup
	for range most + 20 {
		work.Go(func() {
			r := s.signed(ask{method: "GET", target: "/box/a"}).WithContext(ctx)
			// The signer needed the host in the URL, but the request line must have only the path.
			r.URL.Opaque = "/box/a"
			resp, err := transport.RoundTrip(r)
			if err != nil {
				return
			}
			defer func() { _ = resp.Body.Close() }()
			if resp.StatusCode == 503 {
				refused.Add(1)
			} else {
				served.Add(1)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
		})
	}
	for begun := time.Now(); refused.Load() < 20 && time.Since(begun) < 2*time.Minute; {
		time.Sleep(10 * time.Millisecond)
	}
	stop()
	work.Wait()
	if served.Load() > most || refused.Load() < 20 {
		t.Errorf("%d downloads at the same time, %d were refused; want at most %d", served.Load(), refused.Load(), most)
	}
}

// unavailableNameServer is a name server that fails all calls for usage and for the buckets of an
// owner.
type unavailableNameServer struct{ cluster.NameServer }

func (unavailableNameServer) Usage(context.Context, cluster.UsageRequest) ([]cluster.Usage, error) {
	return nil, fault.New(fault.Unavailable, "away")
}

func (unavailableNameServer) ListOwned(context.Context, cluster.ListBucketsRequest) (cluster.OwnedPage, error) {
	return cluster.OwnedPage{}, fault.New(fault.Unavailable, "away")
}

// TestQuotaWithoutNameServer overwrites an object of a user who has a quota, while a name server is
// unavailable. The overwrite must succeed, because the object does not need that server.
func TestQuotaWithoutNameServer(t *testing.T) {
	t.Parallel()
	overwriteWithoutNameServer(t)
}

// BenchmarkBoundQuota fails if an overwrite under a quota waits for an unavailable name server.
func BenchmarkBoundQuota(b *testing.B) {
	for b.Loop() {
		if took := overwriteWithoutNameServer(b); took > 5*time.Second {
			b.Errorf("an overwrite took %v", took)
		}
	}
}

// overwriteWithoutNameServer writes one object five times for a user with a quota, while a name
// server fails the calls for usage. Each write must succeed. It returns the time of the slowest.
func overwriteWithoutNameServer(t testing.TB) (slowest time.Duration) {
	// The site has three name servers and one object server.
	s := newSite(t, 3, 1)
	s.bucket("box")
	manage[any](s, 200, "PATCH", "/users/"+s.alice.ID.String(), `{"limits":{"quotaBytes":1000000}}`)

	// Choose a name server that does not have the bucket's record, and make it unavailable.
	for n, id := range s.topology.Volume().Names {
		b, err := s.cluster.Names[n].ListBuckets(t.Context(), cluster.ListBucketsRequest{Limit: 10})
		must.Succeed(t, err)
		if len(b.Buckets) == 0 {
			s.topology.SetLocalName(id, unavailableNameServer{s.cluster.Names[n]})
			defer s.topology.SetLocalName(id, s.cluster.Names[n])
			break
		}
	}
	for i := range 5 {
		begun := time.Now()
		x := s.do(ask{method: "PUT", target: "/box/a", body: strings.Repeat("x", 300000)})
		slowest = max(slowest, time.Since(begun))
		if x.status != 200 {
			t.Errorf("overwrite %d: %d %s", i, x.status, x.body)
		}
	}
	return slowest
}

// TestLimitOfDeletes sends DeleteObjects faster than the bucket's limit allows. The gateway must
// refuse a whole request and not single keys, because clients retry only whole requests.
func TestLimitOfDeletes(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"limits":{"delete":1}}`)
	time.Sleep(1100 * time.Millisecond) // The gateway caches a bucket's record for a second.
	deletion := "<Delete><Object><Key>x</Key></Object></Delete>"
	a := ask{method: "POST", target: "/box?delete", body: deletion, header: []string{md5Header(deletion)}}
	s.want(200, "", a)
	// Repeat the request until it is refused. A repetition may pass, because the limit allows one
	// more request each second.
	for range 50 {
		x := s.do(a)
		if x.status == 503 {
			return
		}
		if x.status != 200 || strings.Contains(x.body, "<Error>") {
			t.Fatalf("%d %s", x.status, x.body)
		}
	}
	t.Error("50 requests at once with delete=1")
}

// TestLimitOfMissingKeys checks that requests for an object that does not exist count towards the
// bucket's rate limit.
func TestLimitOfMissingKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"limits":{"get":1}}`)
	time.Sleep(1100 * time.Millisecond) // The gateway caches a bucket's record for a second.
	for range 50 {
		if s.do(ask{method: "GET", target: "/box/none"}).status == 503 {
			return
		}
	}
	t.Error("50 requests at once with get=1")
}
