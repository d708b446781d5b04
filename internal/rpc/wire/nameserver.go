package wire

import (
	"context"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// NameServer implements cluster.NameServer by calls to a name server.
type NameServer struct{ Records }

var _ cluster.NameServer = NameServer{}

// NewNameServer returns a name server that sends its calls with the Caller.
func NewNameServer(to Caller) NameServer { return NameServer{Records{to}} }

type sealRequest struct {
	ID    cluster.BucketID
	Epoch cluster.Epoch
	Force bool
}

// sealFields encodes or decodes the request to close, seal or reopen a bucket.
func sealFields(c *codec, v *sealRequest) {
	u64(c, &v.ID)
	u64(c, &v.Epoch)
	c.bool(&v.Force)
}

var sealBucket = newCall(56, "SEAL_BUCKET_EVERYWHERE", repeatable, sealFields, empty,
	noReply(func(srv cluster.NameServer, ctx context.Context, r sealRequest) error {
		return srv.SealBucket(ctx, r.ID, r.Epoch, r.Force)
	}))

// SealBucket implements cluster.NameServer.
func (s NameServer) SealBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch, force bool) error {
	return sealBucket.do(ctx, s.To, sealRequest{id, epoch, force})
}

var holdBucket = newCall(74, "HOLD_BUCKET", repeatable, sealFields, empty,
	noReply(func(srv cluster.NameServer, ctx context.Context, r sealRequest) error {
		return srv.HoldBucket(ctx, r.ID, r.Epoch)
	}))

// HoldBucket implements cluster.NameServer. A name server of 0.2.0 cannot close a bucket, so it is
// asked to seal the bucket instead.
func (s NameServer) HoldBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	err := holdBucket.do(ctx, s.To, sealRequest{ID: id, Epoch: epoch})
	if fault.KindOf(err) == fault.NotSupported {
		err = s.SealBucket(ctx, id, epoch, false /* force */)
	}
	return err
}

var unsealBucket = newCall(37, "UNSEAL_BUCKET", repeatable, sealFields, empty,
	noReply(func(srv cluster.NameServer, ctx context.Context, r sealRequest) error {
		return srv.UnsealBucket(ctx, r.ID, r.Epoch)
	}))

// UnsealBucket implements cluster.NameServer.
func (s NameServer) UnsealBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	return unsealBucket.do(ctx, s.To, sealRequest{ID: id, Epoch: epoch})
}

// GUARD is never sent twice, because an object must get at most one guard. A second guard could
// revive the object while its deletion is under way.
var guard = newCall(2, "GUARD", losable,
	func(c *codec, v *cluster.Guard) {
		u64(c, &v.Bucket)
		u64(c, &v.Timeout)
		link(c, &v.Content)
		c.string(&v.Key)
	},
	empty, noReply(cluster.NameServer.Guard))

// Guard implements cluster.NameServer.
func (s NameServer) Guard(ctx context.Context, g cluster.Guard) error { return guard.do(ctx, s.To, g) }

var dropGuard = newCall(9, "DROP_GUARD", repeatable,
	func(c *codec, v *[]cluster.Link) { list(c, v, link) },
	empty, noReply(cluster.NameServer.DropGuard))

// DropGuard implements cluster.NameServer.
func (s NameServer) DropGuard(ctx context.Context, links []cluster.Link) error {
	return dropGuard.do(ctx, s.To, links)
}

var createEntry = newChange(3, "CREATE", createFields, entry, cluster.NameServer.CreateEntry, created)

// CreateEntry implements cluster.NameServer.
func (s NameServer) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	return sendReserved(ctx, s.To, createEntry, &r, &r.Reserved)
}

// embedded is an entry with the bytes of its embedded object.
type embedded struct {
	Entry cluster.Entry
	Data  []byte
}

type createEmbeddedRequest struct {
	Request cluster.CreateEntryRequest
	Data    []byte
}

// createFields encodes or decodes the request to create an entry.
func createFields(c *codec, v *cluster.CreateEntryRequest) {
	u64(c, &v.Bucket)
	u8(c, &v.Versioning)
	entry(c, &v.Entry)
	conditionWith(c, &v.Condition, &v.Notes, &v.Reserved)
}

var createEmbedded = newChange(45, "CREATE_EMBEDDED",
	func(c *codec, v *createEmbeddedRequest) {
		createFields(c, &v.Request)
		c.bytes(&v.Data)
	},
	entry, func(srv cluster.NameServer, ctx context.Context, r createEmbeddedRequest) (cluster.Entry, error) {
		return srv.CreateEmbedded(ctx, r.Request, r.Data)
	},
	func(r *createEmbeddedRequest, done *cluster.Receipt) cluster.Entry { return created(&r.Request, done) })

// CreateEmbedded implements cluster.NameServer.
func (s NameServer) CreateEmbedded(ctx context.Context, r cluster.CreateEntryRequest, data []byte) (
	cluster.Entry, error) {
	q := createEmbeddedRequest{r, data}
	return sendReserved(ctx, s.To, createEmbedded, &q, &q.Request.Reserved)
}

type createFromPartsRequest struct {
	Request cluster.CreateEntryRequest
	Parts   []cluster.Part
}

// createFromPartsFields encodes or decodes the request to create an entry from parts.
func createFromPartsFields(c *codec, v *createFromPartsRequest) {
	createFields(c, &v.Request)
	list(c, &v.Parts, part)
}

// serveCreateFromParts answers CREATE_FROM_PARTS and CREATE_FROM_PIECES.
func serveCreateFromParts(srv cluster.NameServer, ctx context.Context, r createFromPartsRequest) (
	cluster.Entry, error) {
	return srv.CreateFromParts(ctx, r.Request, r.Parts)
}

// createdFromParts rebuilds the lost reply of CreateFromParts from the request and its receipt.
func createdFromParts(r *createFromPartsRequest, done *cluster.Receipt) cluster.Entry {
	e := created(&r.Request, done)
	e.PartCount = int32(len(r.Parts))
	return e
}

var (
	createFromParts = newChange(65, "CREATE_FROM_PARTS", createFromPartsFields, entry, serveCreateFromParts,
		createdFromParts)
	createFromPieces = newChange(67, "CREATE_FROM_PIECES", createFromPartsFields, entry, serveCreateFromParts,
		createdFromParts)
)

// CreateFromParts implements cluster.NameServer.
func (s NameServer) CreateFromParts(ctx context.Context, r cluster.CreateEntryRequest, parts []cluster.Part) (
	cluster.Entry, error) {
	call := createFromParts
	// Parts with pieces use another operation code, which a server that cannot store them refuses.
	if slices.ContainsFunc(parts, func(p cluster.Part) bool { return len(p.Pieces) > 0 }) {
		call = createFromPieces
	}
	q := createFromPartsRequest{r, parts}
	return sendReserved(ctx, s.To, call, &q, &q.Request.Reserved)
}

var readEntry = newCall(46, "READ_ENTRY", idempotent, lookupFields,
	func(c *codec, v *embedded) {
		entry(c, &v.Entry)
		c.bytes(&v.Data)
	},
	func(srv cluster.NameServer, ctx context.Context, r cluster.LookupRequest) (e embedded, err error) {
		e.Entry, e.Data, err = srv.ReadEntry(ctx, r)
		return e, err
	})

// ReadEntry implements cluster.NameServer.
func (s NameServer) ReadEntry(ctx context.Context, r cluster.LookupRequest) (cluster.Entry, []byte, error) {
	e, err := readEntry.send(ctx, s.To, r)
	return e.Entry, e.Data, err
}

// lookupFields encodes or decodes a LookupRequest that no notes may follow.
func lookupFields(c *codec, v *cluster.LookupRequest) {
	// The variable "unused" gets the bit that announces a list of notes. Only the call UPDATE may
	// set that bit.
	var unused bool
	lookupWith(c, v, &unused)
	if unused {
		c.fail("unknown bits")
	}
}

// lookupWith encodes or decodes a LookupRequest with one more bit, noted, which says that a list of
// cluster.Note follows later in the message.
func lookupWith(c *codec, v *cluster.LookupRequest, noted *bool) {
	imported := v.Imported != ""
	u64(c, &v.Bucket)
	version(c, &v.Version)
	c.bits(&v.Null, &v.Bypass, noted, &imported)
	c.string(&v.Key)
	if imported {
		c.string(&v.Imported)
	}
}

var lookup = newCall(1, "LOOKUP", idempotent, lookupFields, entry, cluster.NameServer.Lookup)

// Lookup implements cluster.NameServer.
func (s NameServer) Lookup(ctx context.Context, r cluster.LookupRequest) (cluster.Entry, error) {
	return lookup.send(ctx, s.To, r)
}

var updateEntry = newChange(5, "UPDATE",
	func(c *codec, v *cluster.UpdateEntryRequest) {
		noted := len(v.Notes) > 0
		lookupWith(c, &v.LookupRequest, &noted)
		list(c, &v.Set, attribute)
		if noted {
			notes(c, &v.Notes)
		}
	},
	entry, cluster.NameServer.UpdateEntry,
	func(r *cluster.UpdateEntryRequest, done *cluster.Receipt) cluster.Entry { return entryOf(r.Key, done) })

// UpdateEntry implements cluster.NameServer.
func (s NameServer) UpdateEntry(ctx context.Context, r cluster.UpdateEntryRequest) (cluster.Entry, error) {
	return updateEntry.send(ctx, s.To, r)
}

var replaceLink = newCall(54, "REPLACE_LINK", idempotent,
	func(c *codec, v *cluster.ReplaceLinkRequest) {
		u64(c, &v.Bucket)
		version(c, &v.Version)
		link(c, &v.Old)
		link(c, &v.New)
		c.string(&v.Key)
	},
	empty, noReply(cluster.NameServer.ReplaceLink))

// ReplaceLink implements cluster.NameServer.
func (s NameServer) ReplaceLink(ctx context.Context, r cluster.ReplaceLinkRequest) error {
	return replaceLink.do(ctx, s.To, r)
}

// deleted encodes or decodes the result of DeleteEntry.
func deleted(c *codec, v *cluster.Deleted) {
	c.bool(&v.Found)
	c.bool(&v.DeleteMarker)
	version(c, &v.Version)
	c.bool(&v.Null)
}

var deleteEntry = newChange(6, "DELETE",
	func(c *codec, v *cluster.DeleteEntryRequest) {
		lookupFields(c, &v.LookupRequest)
		u8(c, &v.Versioning)
		u64(c, &v.Owner)
		c.time(&v.Modified)
		condition(c, &v.Condition, &v.Notes)
	},
	deleted, cluster.NameServer.DeleteEntry,
	func(_ *cluster.DeleteEntryRequest, done *cluster.Receipt) cluster.Deleted { return done.Deleted })

// DeleteEntry implements cluster.NameServer.
func (s NameServer) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	return deleteEntry.send(ctx, s.To, r)
}

// listPage encodes or decodes a page of a listing of objects or versions.
func listPage(c *codec, v *cluster.ListPage) {
	c.bool(&v.More)
	version(c, &v.NextVersion)
	c.string(&v.Next)
	list(c, &v.Prefixes, (*codec).string)
	list(c, &v.Entries, entry)
}

// listFields encodes or decodes a ListRequest without its slots.
func listFields(c *codec, v *cluster.ListRequest) {
	u64(c, &v.Bucket)
	u64(c, &v.Limit)
	c.string(&v.Prefix)
	c.string(&v.Delimiter)
	c.string(&v.After)
}

var listEntries = newCall(7, "LIST", idempotent, listFields, listPage, cluster.NameServer.List)

// List implements cluster.NameServer.
func (s NameServer) List(ctx context.Context, r cluster.ListRequest) (cluster.ListPage, error) {
	// Only the operation LIST_SHARE has a field for slots.
	if r.Slots != nil {
		return listShare.send(ctx, s.To, r)
	}
	return listEntries.send(ctx, s.To, r)
}

// listVersionsFields encodes or decodes a ListVersionsRequest without its slots.
func listVersionsFields(c *codec, v *cluster.ListVersionsRequest) {
	u64(c, &v.Bucket)
	u64(c, &v.Limit)
	version(c, &v.VersionMarker)
	c.string(&v.Prefix)
	c.string(&v.Delimiter)
	c.string(&v.KeyMarker)
}

var listVersions = newCall(8, "LIST_VERSIONS", idempotent, listVersionsFields, listPage,
	cluster.NameServer.ListVersions)

// ListVersions implements cluster.NameServer.
func (s NameServer) ListVersions(ctx context.Context, r cluster.ListVersionsRequest) (cluster.ListPage, error) {
	// Only the operation LIST_VERSIONS_SHARE has a field for slots.
	if r.Slots != nil {
		return listVersionsShare.send(ctx, s.To, r)
	}
	return listVersions.send(ctx, s.To, r)
}
