package gateway

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"ostor/gateway/access"
	"ostor/internal/cluster"
)

// cacheCounts returns the counters of the bucket cache: records used without a call, records that
// the name server has confirmed as unchanged, records read anew, and records evicted.
func (s *site) cacheCounts() (hits, same, reads, evicted float64) {
	s.t.Helper()
	c := s.gateway.buckets.counts
	return valueOf(s.t, c.hits), valueOf(s.t, c.same), valueOf(s.t, c.reads), valueOf(s.t, c.evicted)
}

// TestBucketCacheRevalidates checks that the cache uses a bucket's record for one second. After
// that the cache asks the name server, which sends the record only if it has changed.
func TestBucketCacheRevalidates(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	now := time.Now()
	s.gateway.clock = func() time.Time { return now }
	s.cluster.buckets["box"] = cluster.Bucket{Name: "box", ID: 7, Owner: 0xa11ce, Epoch: 3}

	// wantLookup looks the bucket up, and checks which of the cache's counters has grown by one.
	type counts struct{ hits, same, reads float64 }
	hit := counts{hits: 1}
	confirmed := counts{same: 1}
	read := counts{reads: 1}
	wantLookup := func(want counts) {
		t.Helper()
		hitsBefore, sameBefore, readsBefore, _ := s.cacheCounts()
		if _, err := s.gateway.bucket(context.Background(), "box"); err != nil {
			t.Fatal(err)
		}
		hits, same, reads, _ := s.cacheCounts()
		if got := (counts{hits - hitsBefore, same - sameBefore, reads - readsBefore}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}

	// The record is used without a call until the last nanosecond of bucketTTL. Then the name
	// server confirms it, and it is good for another bucketTTL.
	wantLookup(read)
	wantLookup(hit)
	now = now.Add(bucketTTL - 1)
	wantLookup(hit)
	now = now.Add(1)
	wantLookup(confirmed)
	wantLookup(hit)

	// The gateway notices a change of the bucket only when the cached record has expired.
	b := s.cluster.buckets["box"]
	b.Epoch = 4
	b.Versioning = cluster.VersioningEnabled
	s.cluster.buckets["box"] = b
	wantLookup(hit)
	now = now.Add(bucketTTL)
	wantLookup(read)
	if got, _ := s.gateway.bucket(context.Background(), "box"); got.Versioning != cluster.VersioningEnabled {
		t.Errorf("got %+v", got)
	}

	// A new bucket with the same name must replace the cached record, even if its epoch is the
	// same.
	b.ID = 8
	b.Versioning = cluster.Unversioned
	s.cluster.buckets["box"] = b
	now = now.Add(bucketTTL)
	wantLookup(read)

	// The record of a deleted bucket leaves the cache.
	delete(s.cluster.buckets, "box")
	now = now.Add(bucketTTL)
	if _, err := s.gateway.bucket(context.Background(), "box"); err == nil {
		t.Error("a deleted bucket is still there")
	}
	if len(s.gateway.buckets.m) != 0 || s.gateway.buckets.bytes != 0 {
		t.Errorf("%d records of %d bytes are kept", len(s.gateway.buckets.m), s.gateway.buckets.bytes)
	}

	// A record with an older epoch does not replace a newer one.
	newer := &cluster.Bucket{Name: "x", ID: 1, Epoch: 5}
	older := &cluster.Bucket{Name: "x", ID: 1, Epoch: 4}
	s.gateway.buckets.put(newer, now)
	s.gateway.buckets.put(older, now)
	if got := s.gateway.buckets.get("x", now); got != newer {
		t.Errorf("got epoch %d", got.Epoch)
	}
}

// TestBucketCacheIsBounded checks that the bucket cache stays within its limits for records and
// bytes, and that it does not evict a record which is used often.
func TestBucketCacheIsBounded(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name        string
		count, size int // how many buckets are cached, and the bytes of each one's policy
	}{{"many small", 3 * maxCachedBuckets, 0}, {"large", 1000, 20 << 10}} {
		s := newSite(t, 1)
		cache := &s.gateway.buckets
		now := time.Now()
		policy := []byte(strings.Repeat("x", tc.size))

		// Add more buckets than the cache may keep, and use the bucket "busy" after each of them.
		cache.put(&cluster.Bucket{Name: "busy", ID: 1, Epoch: 1}, now)
		lost := 0
		for i := range tc.count {
			cache.put(
				&cluster.Bucket{
					Name: fmt.Sprintf("b%d", i), ID: cluster.BucketID(i + 2), Epoch: 1,
					Attrs: []cluster.Attribute{{ID: cluster.AttrPolicy, Value: policy}},
				},
				now)
			if cache.get("busy", now) == nil {
				lost++
			}
			if len(cache.m) > maxCachedBuckets || cache.bytes > maxCachedBytes {
				t.Fatalf("%s: %d records of %d bytes", tc.name, len(cache.m), cache.bytes)
			}
		}

		// The cache's counts of bytes and evictions must agree with the records that it has.
		sum := 0
		for _, e := range cache.m {
			sum += e.size
		}
		_, _, _, evicted := s.cacheCounts()
		if sum != cache.bytes {
			t.Errorf("%s: %d bytes counted of %d", tc.name, cache.bytes, sum)
		}
		if lost > 0 {
			t.Errorf("%s: the busy bucket was missed %d times", tc.name, lost)
		}
		if added := tc.count + 1; int(evicted)+len(cache.m) != added {
			t.Errorf("%s: %v evicted, %d kept of %d", tc.name, evicted, len(cache.m), added)
		}
	}
}

// TestSizeOfDensePolicies checks that a parsed policy takes no more memory than the bucket cache
// estimates. Otherwise a customer could defeat the cache's limit with crafted policies.
func TestSizeOfDensePolicies(t *testing.T) {
	const start = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::box/*","Condition":`
		// Each condition has many short items, which take far more memory than their text.
	for name, condition := range map[string]string{
		"numbers":   `{"NumericEquals":{"s3:max-keys":[` + strings.Repeat("1,", 10_000) + `1]}}`,
		"texts":     `{"StringLike":{"aws:Referer":[` + strings.Repeat("1,", 10_000) + `1]}}`,
		"wildcards": `{"StringLike":{"aws:Referer":"` + strings.Repeat("a*", 10_000) + `"}}`,
		"variables": `{"StringLike":{"aws:Referer":"` + strings.Repeat("a${aws:userid}", 1400) + `"}}`,
	} {
		b := &cluster.Bucket{Name: "box",
			Attrs: []cluster.Attribute{{ID: cluster.AttrPolicy, Value: []byte(start + condition + "}}")}}}
		before := liveHeap()
		settings, err := access.ParseSettings(b)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if used := liveHeap() - before; used > sizeOf(b) {
			t.Errorf("%s: the settings take %d bytes, and the cache counts %d", name, used, sizeOf(b))
		}
		runtime.KeepAlive(settings)
	}
}

// liveHeap collects garbage, and returns the bytes of the heap that are still in use. A test that
// calls it must not run in parallel.
func liveHeap() int {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}
