package objserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// A backup knows objects by their names. The bytes of a damaged chunk are sought in this order:
//
//  1. Under the names of the object.
//  2. Under the names of its clones.
//  3. If only clones have names, anywhere: a client has renamed the object since the backup.
//
// The blocks of a deleted origin can have bytes that no clone needs, and so no backup has. A chunk
// with such bytes cannot get its checksum back. It gets a new one, if each of its needed bytes is
// from a copy with the checksum that the clone has in its record. Nobody can read the other bytes,
// because a new clone needs a source that exists.

var (
	errNoBackups = fault.New(fault.NotFound, "the setting backup-dir names no backups")
	errNotSaved  = fault.New(fault.NotFound, "the backup has other bytes")
	// Garbage is deleted soon, and an upload gets its name. So these two can pass.
	errUnnamed   = fault.New(fault.Unavailable, "no backup has it under a name that it has now")
	errNamesAway = fault.New(fault.Unavailable, "a name server does not answer")
)

// copies finds the right bytes of one object. It is for one goroutine.
type copies struct {
	*repairer
	record *objectRecord
	since  time.Time
	// forRead is set for a client, who may have found the object just before it lost its name.
	forRead bool

	shares   []*share // nil before list; the object itself, then its clones
	renamed  share    // see step 3
	complete bool     // shares has all clones
	namesErr error    // some names may be missing
	bytes    int64    // that the backups have supplied
}

// share is an object that has a range of the bytes.
type share struct {
	cluster.Sought
	offset int64
	saved  cluster.SavedObject // nil before Find, and after err
	err    error
}

// read fills b from an offset in a block on. It returns the first damage that it has met. After a
// failure b is undefined.
func (c *copies) read(ctx context.Context, e extent, off int64, b []byte) (damage, failure error) {
	// Past the page cache, which may have the right bytes while the disk has lost them.
	readAt := func(off int64, b []byte) error {
		return c.s.pools.ReadDirect(e.Addr, c.record.id, off, b, e.CRCs[off/pools.ChunkBytes*4:])
	}
	if damage = readAt(off, b); !isDamage(damage) {
		return nil, damage
	}
	for chunk := range slices.Chunk(b, pools.ChunkBytes) {
		clear(chunk) // of a missing file, it would keep the bytes of another object
		err := readAt(off, chunk)
		if isDamage(err) {
			err = c.fill(ctx, chunk, e.Offset+off, binary.LittleEndian.Uint32(e.CRCs[off/pools.ChunkBytes*4:]))
		}
		if err != nil {
			return damage, err
		}
		off += int64(len(chunk))
	}
	return damage, nil
}

// fill corrects the chunk at an offset in the object. want is its checksum.
func (c *copies) fill(ctx context.Context, chunk []byte, offset int64, want uint32) (failure error) {
	if h := &c.record.head; h.Sharing == isClone { // its own block only repeats its record
		if copy(chunk, h.Origin.append(nil)); checksum.CRC32C(chunk) != want {
			return errNotSaved
		}
		return nil
	}
	if err := c.list(ctx); err != nil {
		return err
	}
	type span struct{ from, to int64 }
	var needed, vouched []span
	try := func(s *share) (whole bool) {
		part := span{max(offset, s.offset), min(offset+int64(len(chunk)), s.offset+s.Size)}
		if part.from >= part.to {
			return false
		}
		needed = append(needed, part)
		if err := c.fetch(ctx, s, chunk[part.from-offset:part.to-offset], part.from-s.offset); err != nil {
			failure = moreHopeful(failure, err)
			return false
		}
		if sum, known := s.saved.CRC32C(); known && sum == s.CRC32C {
			vouched = append(vouched, part)
		} else {
			vouched = nil // it has overwritten them
		}
		return checksum.CRC32C(chunk) == want
	}
	if slices.ContainsFunc(c.shares, try) {
		return nil
	}
	lacks := func(n span) bool {
		return !slices.ContainsFunc(vouched, func(v span) bool { return v.from <= n.from && n.to <= v.to })
	}
	if c.record.head.Sharing == isDeleted && c.complete && !slices.ContainsFunc(needed, lacks) {
		return nil
	}
	if c.renamed.Renamed && try(&c.renamed) {
		return nil
	}
	return cmp.Or(c.namesErr, failure, errNotSaved)
}

// moreHopeful prefers an error that can pass, and of these the one of a backup.
func moreHopeful(a, b error) error {
	if a == nil || isFinal(a) || errors.Is(a, errUnnamed) && !isFinal(b) {
		return b
	}
	return a
}

// isFinal reports whether a repair would fail again in the same way.
func isFinal(failure error) bool { return fault.KindOf(failure) == fault.NotFound }

// fetch reads from the saved copy of a share. It does not ask again after an error that can pass.
func (c *copies) fetch(ctx context.Context, s *share, p []byte, offset int64) error {
	switch {
	case c.Backups == nil:
		return errNoBackups
	case len(s.Names) == 0 && (!s.Renamed || !c.forRead):
		return errUnnamed
	case s.saved == nil && s.err == nil:
		s.saved, s.err = c.Backups.Find(ctx, s.Sought)
	}
	if s.err != nil {
		return s.err
	}
	err := s.saved.ReadAt(ctx, p, offset)
	if err == nil {
		c.bytes += int64(len(p))
	} else if !isFinal(err) {
		s.err = err
	}
	return err
}

// list finds the clones of the object, and all names.
func (c *copies) list(ctx context.Context) error {
	if c.shares != nil {
		return nil
	}
	shares, err := c.loadShares()
	if err != nil {
		return err
	}
	c.shares = shares
	c.namesErr = c.findNames(discovery.WithoutRetries(ctx))
	h := &c.record.head
	if h.Sharing == isDeleted || len(shares[0].Names) == 0 {
		c.renamed.Sought = cluster.Sought{ID: c.record.id, ObjectInfo: h.info(), Since: c.since, Renamed: true,
			Names: c.names()}
	}
	return nil
}

func (c *copies) loadShares() (shares []*share, err error) {
	shares = []*share{}
	add := func(id cluster.ObjectID, h *head, offset int64) {
		sought := cluster.Sought{ID: id, ObjectInfo: h.info(), Since: c.since}
		shares = append(shares, &share{Sought: sought, offset: offset})
	}
	if h := &c.record.head; h.Sharing != isDeleted {
		add(c.record.id, h, 0)
	}
	c.complete = true
	err = c.s.store.View(func(sn *store.Snapshot) error {
		return eachClone(sn, c.record.id, func(id cluster.ObjectID) bool {
			h, _, ok, _ := loadHead(sn, id) // Check reports a damaged record
			if c.complete = c.complete && ok && len(shares) < cluster.MaxFindLinks; c.complete {
				add(id, &h, h.Origin.Offset)
			}
			return c.complete
		})
	})
	return shares, err
}

// findNames asks the name servers until each share has its name.
func (c *copies) findNames(ctx context.Context) (failure error) {
	if c.s.opts.Names == nil {
		return nil
	}
	servers, err := c.s.opts.Names()
	if err != nil {
		return errNamesAway
	}
	unnamed := map[cluster.ObjectID]*share{}
	for _, s := range c.shares {
		unnamed[s.ID] = s
	}
	for _, ns := range servers {
		var ids []cluster.ObjectID
		for id := range unnamed {
			ids = append(ids, id)
		}
		if len(ids) == 0 {
			break
		}
		holders, err := ns.FindLinks(ctx, c.s.opts.ID, ids)
		if err != nil {
			failure = errNamesAway
		}
		for _, h := range holders {
			if s := unnamed[h.Object]; s != nil {
				s.Names = append(s.Names, NameOf(ctx, ns, h))
				delete(unnamed, h.Object)
			}
		}
	}
	if len(unnamed) == 0 {
		return nil
	}
	return failure
}

// NameOf asks the name server of a holder for the rest of its name. It leaves out what it cannot
// find.
func NameOf(ctx context.Context, ns cluster.Keys, h cluster.LinkHolder) cluster.ObjectName {
	name := cluster.ObjectName{LinkHolder: h}
	if h.Version.IsZero() {
		return name
	}
	if e, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: h.Bucket, Key: h.Key, Version: h.Version}); err == nil {
		name.ETag, name.Null = e.ETag, e.Null
	}
	return name
}

func (c *copies) names() (all []cluster.ObjectName) {
	for _, s := range c.shares {
		all = append(all, s.Names...)
	}
	return all
}

// describe completes the report of a repair.
func (c *copies) describe(ctx context.Context, r *Repair) (err error) {
	if c.record.head.Sharing != isClone { // this was only its own block
		if r.Readable, err = c.s.clonesOf(r.Object); err != nil {
			return err
		}
		r.Readable = slices.Insert(r.Readable, 0, r.Object)
	}
	if r.Err == nil {
		return nil
	}
	if err := c.list(ctx); err != nil {
		return err
	}
	r.Names, r.Bytes = c.names(), c.bytes
	r.unnamed = len(r.Names) == 0 && len(r.Readable) > 0 && c.complete && c.namesErr == nil && c.s.opts.Names != nil
	for _, n := range r.Names {
		r.Holders = append(r.Holders, n.LinkHolder)
	}
	return nil
}

// bucketsTime bounds the search for the names of buckets, of which there can be millions.
const bucketsTime = 2 * time.Second

// nameBuckets fills in the names of buckets, as far as it finds them.
func (r *repairer) nameBuckets(ctx context.Context, repairs []*Repair) {
	wanted := map[cluster.BucketID][]*cluster.ObjectName{}
	for _, repair := range repairs {
		for i := range repair.Names {
			n := &repair.Names[i]
			wanted[n.Bucket] = append(wanted[n.Bucket], n)
		}
	}
	if len(wanted) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(discovery.WithoutRetries(ctx), bucketsTime)
	defer cancel()
	servers, _ := r.s.opts.Names() // they have just answered
	for _, ns := range servers {
		walk := cluster.WalkBucketsOf([]cluster.BucketLister{ns}, cluster.ListBucketsRequest{}, cluster.AllBuckets)
		for b, err := range walk.All(ctx) {
			if err != nil {
				break
			}
			for _, n := range wanted[b.ID] {
				n.BucketName = b.Name
			}
			if delete(wanted, b.ID); len(wanted) == 0 {
				return
			}
		}
	}
}
