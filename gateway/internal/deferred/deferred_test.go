package deferred

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

const valueBytes = 100 << 10

// site has a cache with room for three values, and counts how often it decodes one.
type site struct {
	t       *testing.T
	cache   *Cache
	server  cluster.NameServer
	decoded atomic.Int64
}

// newSite starts a test cluster, and a cache with room for three values. Each value counts with
// four times its size (see sizeOf).
func newSite(t *testing.T) *site {
	t.Parallel()
	topology := testcluster.Start(t, testcluster.Options{}).Topology
	return &site{t: t, cache: New(topology, 3*4*valueBytes), server: must.Get(topology.NameServerOfBucket("any"))}
}

// rules returns attributes with a lifecycle value that is too large for a bucket's record, and
// repeats the given byte.
func rules(fill byte) []cluster.Attribute {
	return []cluster.Attribute{{ID: cluster.AttrLifecycle, Value: bytes.Repeat([]byte{fill}, valueBytes)}}
}

// bucket creates a bucket whose large lifecycle value repeats the given byte.
func (s *site) bucket(owner cluster.UserID, fill byte) cluster.Bucket {
	return must.Get(s.server.CreateBucket(s.t.Context(), cluster.Bucket{Name: fmt.Sprint("b", owner, fill),
		ID: cluster.BucketID(cluster.RandomID()), Owner: owner, Attrs: rules(fill)}))
}

// get reads a bucket's lifecycle value through the cache. It returns the value's first byte, or nil
// if there is no value.
func (s *site) get(b cluster.Bucket) *byte {
	return must.Get(Get(s.t.Context(), s.cache, &b, cluster.AttrLifecycle, func(value []byte) (*byte, error) {
		s.decoded.Add(1)
		return new(value[0]), nil
	}))
}

// TestRequestsShareOneRead checks that 20 concurrent requests for one value decode it only once.
func TestRequestsShareOneRead(t *testing.T) {
	s := newSite(t)
	b := s.bucket(1, 'a')
	var requests sync.WaitGroup
	for range 20 {
		requests.Go(func() {
			if got := *s.get(b); got != 'a' {
				t.Errorf("got %c", got)
			}
		})
	}
	requests.Wait()
	if n := s.decoded.Load(); n != 1 {
		t.Errorf("the value was read %d times", n)
	}
}

// TestLargestAccountGivesWay checks that an account with many values evicts its own, and not the
// single value of another account.
func TestLargestAccountGivesWay(t *testing.T) {
	s := newSite(t)
	const modestAccount, greedyAccount = 1, 2
	modest := s.bucket(modestAccount, 'a')
	s.get(modest)
	for fill := range byte(10) {
		s.get(s.bucket(greedyAccount, 'b'+fill))
		if s.cache.bytes > s.cache.limit {
			t.Fatalf("the cache has %d bytes", s.cache.bytes)
		}
	}

	// The first account's value must still be cached, so getting it decodes nothing.
	s.decoded.Store(0)
	s.get(modest)
	if s.decoded.Load() != 0 {
		t.Error("the other account has pushed the value out")
	}
}

// TestOldRecord checks that Get with a stale record of a bucket returns the current value, or nil
// if the value was removed.
func TestOldRecord(t *testing.T) {
	s := newSite(t)
	old := s.bucket(1, 'a')
	b := old
	b.Attrs = rules('b')
	b = must.Get(s.server.UpdateBucket(t.Context(), b))
	// The first Get reads the new value, and the second finds it in the cache.
	for range 2 {
		if got := *s.get(old); got != 'b' || s.decoded.Load() != 1 {
			t.Errorf("got %c after %d reads, want the new value after one", got, s.decoded.Load())
		}
	}
	b.Attrs = nil
	must.Get(s.server.UpdateBucket(t.Context(), b))
	if got := s.get(old); got != nil {
		t.Errorf("got %c of a value that was removed", *got)
	}
}
