package gateway

import (
	"context"
	"hash/fnv"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// fakeCluster is a small in-memory cluster with several name servers and object servers. It
// produces faults that real servers do not produce on demand. It has only the parts that these
// tests need; integration/s3 uses the real servers.
type fakeCluster struct {
	mu      sync.Mutex
	names   []*fakeNames              // the name servers
	bytes   map[cluster.Link][]byte   // the contents of the objects on all object servers
	guards  map[cluster.Link]bool     // the objects that have a guard
	dropped int                       // how many guards DropGuard has removed
	buckets map[string]cluster.Bucket // the records of the buckets, by name
	sealed  map[cluster.BucketID]bool // the buckets that refuse requests because of their deletion
	seq     uint64                    // the sequence number of the latest version

	// A test can set these hooks. If a hook returns an error, the call fails with that error.
	onRead   func(cluster.Link) error   // runs before each read of an object
	onLookup func() error               // runs before each Lookup
	onGuard  func() error               // runs before each Guard
	onCreate func() error               // runs before each CreateEntry
	refuse   map[cluster.ServiceID]bool // the object servers that are unavailable
	next     uint64                     // counts the calls of PlaceObject, which chooses servers round-robin
}

// fakeNames is a name server of a fakeCluster.
type fakeNames struct {
	cluster.NameServer // nil, so that the methods which fakeNames lacks panic
	c                  *fakeCluster
	entries            map[cluster.BucketID]map[string]cluster.Entry
	parts              func() []cluster.Part // supplies the result of every call of Parts
}

// Usage reports zero usage for every bucket.
func (*fakeNames) Usage(_ context.Context, r cluster.UsageRequest) ([]cluster.Usage, error) {
	return make([]cluster.Usage, len(r.Buckets)), nil
}

// ListUploads returns an empty page: the fake stores no uploads.
func (*fakeNames) ListUploads(context.Context, cluster.ListUploadsRequest) (cluster.UploadPage, error) {
	return cluster.UploadPage{}, nil
}

const fakeObjectServers = 2

// newFake returns an empty cluster with the given number of name servers.
func newFake(names int) *fakeCluster {
	c := &fakeCluster{
		bytes: map[cluster.Link][]byte{}, guards: map[cluster.Link]bool{}, buckets: map[string]cluster.Bucket{},
		sealed: map[cluster.BucketID]bool{}, refuse: map[cluster.ServiceID]bool{},
	}
	for range names {
		c.names = append(c.names, &fakeNames{c: c, entries: map[cluster.BucketID]map[string]cluster.Entry{}})
	}
	return c
}

// KeysFor chooses the name server by a hash of the key's directory.
func (c *fakeCluster) KeysFor(_ cluster.BucketID, key string) (cluster.Keys, error) {
	h := fnv.New32a()
	_, _ = io.WriteString(h, key[:strings.LastIndexByte(key, '/')+1])
	return c.names[h.Sum32()%uint32(len(c.names))], nil
}

// Shares returns all name servers, because each of them can have keys of any bucket.
func (c *fakeCluster) Shares(cluster.BucketID) (all []cluster.Share, err error) {
	for _, n := range c.names {
		all = append(all, cluster.Share{NameServer: n})
	}
	return all, nil
}

// RetryMoved never asks for a retry, because keys do not move between the fake's name servers.
func (c *fakeCluster) RetryMoved(context.Context, int, error) bool { return false }

func (c *fakeCluster) NameServerOfBucket(string) (cluster.NameServer, error) { return c.names[0], nil }
func (c *fakeCluster) NameServerOfRecord(string) (cluster.NameServer, error) { return c.names[0], nil }

func (c *fakeCluster) RecordServers() ([]cluster.NameServer, error) {
	var all []cluster.NameServer
	for _, n := range c.names {
		all = append(all, n)
	}
	return all, nil
}

func (c *fakeCluster) EachNameServer(f func(cluster.NameServer) error) error {
	for _, n := range c.names {
		if err := f(n); err != nil {
			return err
		}
	}
	return nil
}

// PlaceObject chooses the object servers in rotation, whatever the storage class is.
func (c *fakeCluster) PlaceObject(uint8, uint64) (cluster.ServiceID, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next++
	return cluster.NewServiceID(cluster.TypeObject, c.next%fakeObjectServers), nil
}

func (c *fakeCluster) HasClass(class uint8) bool { return class == cluster.StandardClass }

func (c *fakeCluster) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	if c.refuse[id] {
		return nil, fault.New(fault.Unavailable, "%s is away", id)
	}
	return &fakeBytes{c: c, id: id}, nil
}

// TakeChanges returns nothing, because the fake queues no changes for events or replication.
func (n *fakeNames) TakeChanges(context.Context, cluster.TakeChangesRequest) ([]cluster.Change, error) {
	return nil, nil
}

func (n *fakeNames) CreateBucket(_ context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if old, ok := n.c.buckets[b.Name]; ok {
		return old, fault.Exists
	}
	b.Epoch = 1
	n.c.buckets[b.Name] = b
	return b, nil
}

func (n *fakeNames) GetBucket(_ context.Context, name string) (cluster.Bucket, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	b, ok := n.c.buckets[name]
	if !ok {
		return b, fault.NoBucket
	}
	return b, nil
}

// GetBucketSince returns the record of a bucket. If the record still has the given id and epoch, it
// returns an empty record and true instead.
func (n *fakeNames) GetBucketSince(
	ctx context.Context, name string, id cluster.BucketID, epoch cluster.Epoch,
) (cluster.Bucket, bool, error) {
	b, err := n.GetBucket(ctx, name)
	if err != nil {
		return cluster.Bucket{}, false, err
	}
	if unchanged := b.ID == id && b.Epoch == epoch; unchanged {
		return cluster.Bucket{}, true, nil
	}
	return b, false, nil
}

func (n *fakeNames) DeleteBucket(_ context.Context, name string, _ cluster.BucketID, _ cluster.Epoch) error {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	delete(n.c.buckets, name)
	return nil
}

// ListOwned returns a page of the buckets that r.Owner owns.
func (n *fakeNames) ListOwned(_ context.Context, r cluster.ListBucketsRequest) (cluster.OwnedPage, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	var p cluster.OwnedPage
	// All fake name servers share one map of buckets. Only the first reports them, so that a merged
	// listing has each bucket once.
	if n != n.c.names[0] {
		return p, nil
	}
	for _, name := range slices.Sorted(maps.Keys(n.c.buckets)) {
		if b := n.c.buckets[name]; b.Owner == r.Owner && strings.HasPrefix(name, r.Prefix) && name > r.After {
			if len(p.Buckets) == r.Limit {
				p.More = true
				break
			}
			p.Buckets = append(p.Buckets, b.Owned())
		}
	}
	return p, nil
}

// SealBucket makes the whole cluster refuse requests for the bucket. Without force, it fails if
// this name server has objects of the bucket.
func (n *fakeNames) SealBucket(_ context.Context, id cluster.BucketID, _ cluster.Epoch, force bool) error {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if len(n.entries[id]) > 0 && !force {
		return fault.NotEmpty
	}
	n.c.sealed[id] = true
	return nil
}

// HoldBucket closes an empty bucket before its deletion. The fake treats a closed bucket like a
// sealed one.
func (n *fakeNames) HoldBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	const force = false
	return n.SealBucket(ctx, id, epoch, force)
}

// ListVersions returns an empty page. The tests that list versions use real servers.
func (n *fakeNames) ListVersions(context.Context, cluster.ListVersionsRequest) (cluster.ListPage, error) {
	return cluster.ListPage{}, nil
}

func (n *fakeNames) UnsealBucket(_ context.Context, id cluster.BucketID, _ cluster.Epoch) error {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	delete(n.c.sealed, id)
	return nil
}

// ApplyRecords discards the changes. The tests that need stored records use real servers.
func (n *fakeNames) ApplyRecords(context.Context, []cluster.RecordChange) error { return nil }

// GetUpload pretends that every upload exists, and belongs to account 1.
func (n *fakeNames) GetUpload(
	_ context.Context, _ cluster.BucketID, key string, id cluster.UploadID,
) (cluster.Upload, error) {
	return cluster.Upload{ID: id, Key: key, Owner: 1}, nil
}

// ListRecords returns an empty last page, because the fake stores no records.
func (n *fakeNames) ListRecords(context.Context, string, string, int) ([]cluster.Record, bool, error) {
	return nil, false, nil
}

// UpdateBucket replaces the record of a bucket, unless it has changed since the caller read b.
func (n *fakeNames) UpdateBucket(_ context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	old, ok := n.c.buckets[b.Name]
	switch {
	case !ok || old.ID != b.ID:
		return b, fault.NoBucket
	case old.Epoch != b.Epoch:
		return b, fault.Stale
	}
	b.Epoch++
	n.c.buckets[b.Name] = b
	return b, nil
}

// Guard runs the hook onGuard, and then stores a guard for the object that is about to be written.
func (n *fakeNames) Guard(_ context.Context, g cluster.Guard) error {
	if n.c.onGuard != nil {
		if err := n.c.onGuard(); err != nil {
			return err
		}
	}
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.c.sealed[g.Bucket] {
		return fault.NoBucket
	}
	n.c.guards[g.Content] = true
	return nil
}

// DropGuard removes the guards of abandoned writes. It deletes their contents at once, because the
// fake has no garbage collection.
func (n *fakeNames) DropGuard(_ context.Context, links []cluster.Link) error {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for _, l := range links {
		if n.c.guards[l] {
			n.c.dropped++
			delete(n.c.guards, l)
			delete(n.c.bytes, l)
		}
	}
	return nil
}

// CreateEntry runs the hook onCreate, checks the conditions of the request, and stores the entry.
// The fake keeps only one version of each key.
func (n *fakeNames) CreateEntry(_ context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	if n.c.onCreate != nil {
		if err := n.c.onCreate(); err != nil {
			return cluster.Entry{}, err
		}
	}
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	e := r.Entry
	old, exists := n.entries[r.Bucket][e.Key]
	switch {
	case n.c.sealed[r.Bucket]:
		return e, fault.NoBucket
	case r.Condition.IfNoneMatch == "*" && exists:
		return e, fault.Precondition
	case r.Condition.IfMatch != "" && !exists:
		return e, fault.NotFound
	case r.Condition.IfMatch != "" && r.Condition.IfMatch != old.ETag:
		return e, fault.Precondition
	case !e.Content.IsZero() && !n.c.guards[e.Content]:
		return e, fault.GuardGone
	}

	// The new content has a name from here on, and needs no guard. Free the content that it
	// replaces.
	delete(n.c.guards, e.Content)
	delete(n.c.bytes, old.Content)
	if n.entries[r.Bucket] == nil {
		n.entries[r.Bucket] = map[string]cluster.Entry{}
	}
	n.c.seq++
	e.Version = cluster.VersionID{Generation: 1, Sequence: n.c.seq}
	e.Latest = true
	n.entries[r.Bucket][e.Key] = e
	return e, nil
}

// ReadEntry is Lookup. It returns no bytes with the entry, because the fake embeds no objects.
func (n *fakeNames) ReadEntry(ctx context.Context, r cluster.LookupRequest) (cluster.Entry, []byte, error) {
	e, err := n.Lookup(ctx, r)
	return e, nil, err
}

func (n *fakeNames) Lookup(_ context.Context, r cluster.LookupRequest) (cluster.Entry, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.c.onLookup != nil {
		if err := n.c.onLookup(); err != nil {
			return cluster.Entry{}, err
		}
	}
	if n.c.sealed[r.Bucket] {
		return cluster.Entry{}, fault.NoBucket
	}
	e, ok := n.entries[r.Bucket][r.Key]
	if !ok {
		return e, fault.NotFound
	}
	return e, nil
}

// Parts ignores its arguments, and returns what the test's function n.parts supplies.
func (n *fakeNames) Parts(
	context.Context, cluster.BucketID, string, cluster.ObjectID, int64, int,
) ([]cluster.Part, error) {
	return n.parts(), nil
}

func (n *fakeNames) DeleteEntry(_ context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.c.sealed[r.Bucket] {
		return cluster.Deleted{}, fault.NoBucket
	}
	e, ok := n.entries[r.Bucket][r.Key]
	delete(n.entries[r.Bucket], r.Key)
	delete(n.c.bytes, e.Content)
	return cluster.Deleted{Found: ok}, nil
}

// List follows the contract of cluster.NameServer in the simplest way: it scans all keys.
func (n *fakeNames) List(_ context.Context, r cluster.ListRequest) (cluster.ListPage, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	var p cluster.ListPage
	if n.c.sealed[r.Bucket] {
		return p, fault.NoBucket
	}
	last := "" // the key or common prefix that was added to the page last
	for _, key := range slices.Sorted(maps.Keys(n.entries[r.Bucket])) {
		if !strings.HasPrefix(key, r.Prefix) || key <= r.After {
			continue
		}

		// A key with the delimiter after the prefix is listed as its common prefix, and each common
		// prefix only once.
		name := key
		isPrefix := false
		if i := strings.Index(key[len(r.Prefix):], r.Delimiter); r.Delimiter != "" && i >= 0 {
			name = key[:len(r.Prefix)+i+len(r.Delimiter)]
			isPrefix = true
		}
		onEarlierPage := isPrefix && strings.HasPrefix(r.After, name)
		if name == last || onEarlierPage {
			continue
		}
		if len(p.Entries)+len(p.Prefixes) == r.Limit {
			p.More = true
			p.Next = last
			break
		}
		last = name
		if isPrefix {
			p.Prefixes = append(p.Prefixes, name)
		} else {
			p.Entries = append(p.Entries, n.entries[r.Bucket][key])
		}
	}
	return p, nil
}

// fakeBytes is an object server of a fakeCluster.
type fakeBytes struct {
	cluster.ObjectServer
	c  *fakeCluster
	id cluster.ServiceID
}

// CreateObject reads the body into memory, and stores it if it has the announced size.
func (f *fakeBytes) CreateObject(
	ctx context.Context, id cluster.ObjectID, size int64, body io.Reader,
) (cluster.ObjectInfo, error) {
	b := make([]byte, 0, min(size, 1<<20))
	buf := make([]byte, 64<<10)
	for {
		if err := ctx.Err(); err != nil {
			return cluster.ObjectInfo{}, err
		}
		n, err := body.Read(buf)
		b = append(b, buf[:n]...)
		if err == io.EOF {
			break
		}
		if err != nil {
			return cluster.ObjectInfo{}, err
		}
	}
	if int64(len(b)) != size {
		return cluster.ObjectInfo{}, fault.Truncated
	}
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	f.c.bytes[cluster.Link{Server: f.id, Object: id}] = b
	return cluster.ObjectInfo{Size: size}, nil
}

// CloneObject stores a range of the object from as the new object id. That counts as a read, so the
// hook onRead runs first.
func (f *fakeBytes) CloneObject(
	_ context.Context, id, from cluster.ObjectID, offset, length int64,
) (cluster.ObjectInfo, error) {
	l := cluster.Link{Server: f.id, Object: from}
	if f.c.onRead != nil {
		if err := f.c.onRead(l); err != nil {
			return cluster.ObjectInfo{}, err
		}
	}
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	b, ok := f.c.bytes[l]
	if !ok {
		return cluster.ObjectInfo{}, fault.NotFound
	}
	f.c.bytes[cluster.Link{Server: f.id, Object: id}] = b[offset:][:length]
	return cluster.ObjectInfo{Size: length}, nil
}

func (f *fakeBytes) ReadObject(_ context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	l := cluster.Link{Server: f.id, Object: id}
	if f.c.onRead != nil {
		if err := f.c.onRead(l); err != nil {
			return err
		}
	}
	f.c.mu.Lock()
	b, ok := f.c.bytes[l]
	f.c.mu.Unlock()
	if !ok {
		return fault.NotFound
	}
	_, err := w.Write(b[offset : offset+length])
	return err
}

func (f *fakeBytes) StatObject(context.Context, cluster.ObjectID) (cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, fault.NotFound // Only health checks call this method.
}

func (f *fakeBytes) DeleteObjects(_ context.Context, ids []cluster.ObjectID) error {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	for _, id := range ids {
		delete(f.c.bytes, cluster.Link{Server: f.id, Object: id})
	}
	return nil
}

// fakeAccounts has the users of a test, indexed by their access keys.
type fakeAccounts map[string]s3.Credential

// Session refuses every token, because the fake has no temporary keys.
func (f fakeAccounts) Session(context.Context, string, string) (s3.Credential, error) {
	return s3.Credential{}, s3.ErrInvalidToken
}

func (f fakeAccounts) CreateSession(context.Context, account.NewSession) (account.Temporary, error) {
	return account.Temporary{}, fault.New(fault.Unavailable, "there are no sessions here")
}

// ObjectKey returns the key that encrypts SSE-S3 objects. In the fake it is all zeros.
func (f fakeAccounts) ObjectKey() (account.ObjectKeyID, []byte) {
	return account.ObjectKeyID{1}, make([]byte, account.KeyBytes)
}

func (f fakeAccounts) Targets(context.Context) ([]account.Target, error) { return nil, nil }

// ObjectKeyOf returns the same all-zero encryption key for every id.
func (f fakeAccounts) ObjectKeyOf(context.Context, account.ObjectKeyID) ([]byte, error) {
	return make([]byte, account.KeyBytes), nil
}

func (f fakeAccounts) Describe(ctx context.Context, id cluster.UserID) (account.User, error) {
	email, err := f.Email(ctx, id)
	return account.User{ID: id, Email: email}, err
}

func (f fakeAccounts) Identity(_ context.Context, id cluster.UserID) (s3.Credential, error) {
	for _, c := range f {
		if c.UserID == uint64(id) {
			return c, nil
		}
	}
	return s3.Credential{}, s3.ErrInvalidAccessKeyID
}

func (f fakeAccounts) Lookup(_ context.Context, key string) (s3.Credential, error) {
	if c, ok := f[key]; ok {
		return c, nil
	}
	return s3.Credential{}, s3.ErrInvalidAccessKeyID
}

func (f fakeAccounts) Email(_ context.Context, id cluster.UserID) (string, error) {
	for _, c := range f {
		if c.UserID == uint64(id) {
			return c.Email, nil
		}
	}
	return "", fault.New(fault.NotFound, "no user %s", id)
}

// Used does nothing: the fake does not record when an access key was last used.
func (f fakeAccounts) Used(string) {}

func (f fakeAccounts) Limits(context.Context, cluster.UserID) (account.Effective, error) {
	return account.Effective{}, nil
}
