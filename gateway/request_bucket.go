package gateway

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/access"
	"ostor/gateway/internal/content"
	"ostor/gateway/notify"
	"ostor/gateway/policy"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/fault"
)

// This step finds the record of the request's bucket, and the name server of its key.

// bucketState is the bucket of one request.
type bucketState struct {
	bkt      *cluster.Bucket  // the record, which must not be modified; nil for operations on the account
	settings *access.Settings // the access settings of bkt
	fresh    bool             // bkt was read from the name server for this request: see currentBucket
}

// bucketCache keeps bucket records with their decoded access settings, so that a request for an
// object does not ask two name servers.
//
// A cached record is trusted for bucketTTL. After that, the gateway asks the name server whether id
// and epoch are still the same, and a short answer renews the record. So every gateway sees a
// change, for example of versioning or a policy, within bucketTTL.
//
// A stale record does no harm to names and bytes: a bucket that is deleted and created again gets a
// new BucketID, and name servers refuse the old id (see [call.renewBucket]). The cache does not
// remember that a bucket does not exist.
type bucketCache struct {
	mu     sync.RWMutex
	m      map[string]*cachedBucket // by name; bounded by maxCachedBuckets and maxCachedBytes
	bytes  int
	counts *cacheCounts
}

// cachedBucket is one record in the bucketCache, with its decoded settings. Only the atomic fields
// change.
type cachedBucket struct {
	b           *cluster.Bucket // the record, which must not be modified
	settings    atomic.Pointer[access.Settings]
	lifecycle   atomic.Pointer[lifecycle.Configuration]
	events      atomic.Pointer[notify.Configuration]
	replication atomic.Pointer[replication.Configuration]
	cors        atomic.Pointer[s3.CORSConfiguration]
	until       atomic.Int64 // when the record expires, as Unix time in ns
	used        atomic.Bool  // the record was used since the last eviction
	size        int          // estimated bytes, with the decoded settings
}

var (
	defaultSettings access.Settings
	blockedSettings = access.Settings{Block: access.BlockAll}
)

// settingsOf returns the access settings of a bucket. It returns fault.Corrupt when they are
// damaged: then nobody has access. If the cluster blocks public access, the result has all four
// settings of Block Public Access switched on.
func (g *Gateway) settingsOf(b *cluster.Bucket) (*access.Settings, error) {
	blocked := g.settings.blockPublic()
	if !access.HasSettings(b) {
		if blocked {
			return &blockedSettings, nil
		}
		return &defaultSettings, nil
	}
	s, err := decodeOnce(g, b, func(e *cachedBucket) *atomic.Pointer[access.Settings] { return &e.settings },
		access.ParseSettings)
	if err != nil || !blocked {
		return s, err
	}
	all := *s // change a copy, because s may be cached
	all.Block = access.BlockAll
	return &all, nil
}

// decodeOnce decodes a setting of a bucket. If b is the cached record, it decodes only the first
// time, and keeps the result in the cache entry. The function field selects where in that entry.
func decodeOnce[T any](g *Gateway, b *cluster.Bucket, field func(*cachedBucket) *atomic.Pointer[T],
	decode func(*cluster.Bucket) (*T, error)) (*T, error) {
	e := g.buckets.find(b.Name)
	if e == nil || e.b != b {
		return decode(b)
	}
	if v := field(e).Load(); v != nil {
		return v, nil
	}
	v, err := decode(b)
	if err == nil {
		field(e).Store(v)
	}
	return v, err
}

// cacheCounts has the metrics of the bucket cache: lookups by their result, and evictions.
type cacheCounts struct{ hits, same, reads, evicted prometheus.Counter }

const (
	bucketTTL        = time.Second
	maxCachedBuckets = 10000
	maxCachedBytes   = 64 << 20
)

// sizeOf estimates the memory of a record, with what is decoded from its attributes.
func sizeOf(b *cluster.Bucket) int {
	const recordOverhead, attributeOverhead = 512, 64 // in bytes
	// copies is the memory of a value and its decoded form, as a multiple of the value's length.
	const copies = 4
	n := recordOverhead + len(b.Name) + len(b.Location)
	for _, attribute := range b.Attrs {
		n += attributeOverhead + copies*len(attribute.Value)
		if attribute.ID == cluster.AttrPolicy {
			n += policy.Memory(string(attribute.Value))
		}
	}
	return n
}

// find returns the cached record of a bucket even if it has expired, or nil.
func (bc *bucketCache) find(name string) *cachedBucket {
	bc.mu.RLock()
	defer bc.mu.RUnlock()
	return bc.m[name]
}

// get returns the cached record of a bucket, or nil if there is none or it has expired.
func (bc *bucketCache) get(name string, now time.Time) *cluster.Bucket {
	e := bc.find(name)
	if e == nil || now.UnixNano() >= e.until.Load() {
		return nil
	}
	if !e.used.Load() { // write only if needed, because many requests share the entry
		e.used.Store(true)
	}
	bc.counts.hits.Inc()
	return e.b
}

// put caches a record. The parameter "now" is a time before the name server was asked for it.
func (bc *bucketCache) put(b *cluster.Bucket, now time.Time) {
	e := &cachedBucket{b: b, size: sizeOf(b)}
	e.until.Store(now.Add(bucketTTL).UnixNano())
	bc.mu.Lock()
	defer bc.mu.Unlock()
	old := bc.m[b.Name]
	// If the cached record is newer, keep it. A read that overlapped with an update must not bring
	// the old record back.
	if old != nil && old.b.ID == b.ID && old.b.Epoch > b.Epoch {
		return
	}
	if old != nil {
		bc.bytes -= old.size
		delete(bc.m, b.Name)
	}
	if len(bc.m) >= maxCachedBuckets || bc.bytes+e.size > maxCachedBytes {
		bc.evict(e.size)
	}
	if bc.m == nil {
		bc.m = make(map[string]*cachedBucket)
	}
	bc.m[b.Name] = e
	bc.bytes += e.size
}

// evict makes room for size bytes and frees an eighth of the cache, so that the next calls of put
// need no eviction. Its first pass spares the records that were used since the last eviction.
func (bc *bucketCache) evict(size int) {
	for range 2 {
		for name, e := range bc.m {
			if len(bc.m) <= maxCachedBuckets*7/8 && bc.bytes+size <= maxCachedBytes*7/8 {
				return
			}
			// Spare a used record, but clear its flag, so that the second pass can drop it.
			if e.used.CompareAndSwap(true, false) {
				continue
			}
			delete(bc.m, name)
			bc.bytes -= e.size
			bc.counts.evicted.Inc()
		}
	}
}

func (bc *bucketCache) forget(name string) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	if e := bc.m[name]; e != nil {
		bc.bytes -= e.size
		delete(bc.m, name)
	}
}

// bucket returns the record of a bucket from the cache or from its name server. The caller must not
// modify it. It returns fault.NoBucket when the bucket does not exist.
func (g *Gateway) bucket(ctx context.Context, name string) (*cluster.Bucket, error) {
	if b := g.buckets.get(name, g.clock()); b != nil {
		return b, nil
	}
	return g.freshBucket(ctx, name)
}

// freshBucket returns the current record of a bucket from its name server, and updates the cache.
// If a record is cached, the name server need only confirm it.
func (g *Gateway) freshBucket(ctx context.Context, name string) (*cluster.Bucket, error) {
	now := g.clock() // read the clock first, so that the record is at least as new as this time
	ns, err := g.topology.NameServerOfBucket(name)
	if err != nil {
		return nil, err
	}
	var b cluster.Bucket
	same := false // the name server has confirmed the cached record
	old := g.buckets.find(name)
	if old == nil {
		b, err = ns.GetBucket(ctx, name)
	} else {
		b, same, err = ns.GetBucketSince(ctx, name, old.b.ID, old.b.Epoch)
	}
	switch {
	case fault.KindOf(err) == fault.NoBucket:
		g.buckets.forget(name)
		return nil, err
	case err != nil:
		// The name server has failed, so let the cached record expire. Until it is confirmed again,
		// it serves only for the logs and CORS headers of refused requests.
		if old != nil {
			old.until.Store(0)
		}
		return nil, err
	case same:
		g.buckets.counts.same.Inc()
		old.used.Store(true)
		old.until.Store(now.Add(bucketTTL).UnixNano())
		return old.b, nil
	}
	g.buckets.counts.reads.Inc()
	g.buckets.put(&b, now)
	return &b, nil
}

// lookupError turns fault.NoBucket into InvalidBucketName if the name is so unusual that only an
// import could create such a bucket. Other errors stay as they are.
func lookupError(name string, err error) error {
	if fault.KindOf(err) == fault.NoBucket && s3.CheckMinIOBucketName(name) != nil {
		return s3.ErrInvalidBucketName
	}
	return err
}

// findBucket finds the record of the request's bucket.
func (c *call) findBucket(ctx context.Context) (err error) {
	if c.mayUseCache() {
		c.bkt, err = c.g.bucket(ctx, c.bucket)
	} else {
		c.bkt, err = c.g.freshBucket(ctx, c.bucket)
		c.fresh = true
	}
	if err != nil {
		return lookupError(c.bucket, err)
	}
	return nil
}

// mayUseCache reports whether the operation may start with a cached bucket record.
func (c *call) mayUseCache() bool {
	switch c.op.record {
	case cachedRecord:
		return true
	case cachedSmallBody:
		return c.r.ContentLength >= 0 && c.r.ContentLength <= content.SmallBytes
	}
	return false
}

// currentBucket returns a record of the request's bucket that is not older than the request. It
// does not replace c.bkt, by which the request was authorised.
func (c *call) currentBucket(ctx context.Context) (*cluster.Bucket, error) {
	if c.fresh {
		return c.bkt, nil
	}
	return c.g.freshBucket(ctx, c.bucket)
}

// renewBucket replaces the bucket record of a request after a name server refused the bucket's id.
// It returns nil when the request should be tried again, because the cached record belonged to a
// deleted bucket. Otherwise it returns fault.NoBucket, or fault.Unavailable while the bucket is
// being deleted.
func (c *call) renewBucket(ctx context.Context) error {
	b, err := c.g.freshBucket(ctx, c.bucket)
	if err != nil {
		return err
	}
	// A stale cache has not caused the failure if the bucket still has the same id, or if the
	// request has already used a fresh record.
	if b.ID == c.bkt.ID || c.fresh {
		return fault.New(fault.Unavailable, "bucket %s is being deleted", c.bucket)
	}
	c.bkt = b
	c.fresh = true
	return c.authorize()
}

// nameServer returns the name server of the request's key.
func (c *call) nameServer() (cluster.Keys, error) {
	return c.g.topology.KeysFor(c.bkt.ID, c.key)
}

// attr returns the value of an attribute, nil when it is not set.
func attr(attrs []cluster.Attribute, id uint16) []byte { return cluster.GetAttribute(attrs, id) }
