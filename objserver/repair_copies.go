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
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// The bytes of a damaged chunk are sought under the names of the object and of its clones, and then
// anywhere in the backups. They count as verified in two ways:
//
//  1. The chunk has the checksum in the record again.
//  2. They are from a copy of a clone, which has the checksum in the record of that clone. The copy
//     need not have the whole chunk.
//
// The blocks of a deleted origin can have bytes that no clone needs, and so no backup has. Such a
// block is repaired with zeros in the place of these bytes, and is hollow from then on: its record
// and its header say so. A deleted object can still be read in two ways, and both refuse the zeros:
//
//   - A read that began before the deletion has the old addresses and checksums. It gets no patch
//     (repair_read.go).
//   - A rebuild brings the object back if its name was restored. It takes hollow blocks only for
//     clones, and compares each clone with its checksum (rebuild.go).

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

	shares   []*share // nil before list
	complete bool     // shares has all clones
	namesErr error    // some names may be missing
	bytes    int64    // that the backups have supplied
}

// share is an object that has a range of the bytes.
type share struct {
	cluster.Sought // Anywhere says how far the last search went
	offset         int64
	deleted        bool                // nobody needs its bytes, but a backup may have them
	saved          cluster.SavedObject // nil before Find, and after err
	err            error
}

// read returns the bytes from an offset in a block on, as many as buf has room for, and the first
// damage that it has met. The patch has gaps where nobody needs the bytes, and after a failure.
func (c *copies) read(ctx context.Context, e extent, off int64, buf []byte) (
	patch *verified.Patch, damage, failure error) {
	// Past the page cache, which may have the right bytes while the disk has lost them.
	load := func(at int, b []byte) (verified.Bytes, error) {
		off := off + int64(at)
		return c.s.pools.Load(pools.Direct, e.Addr, c.record.id, off, b, e.CRCs[off/pools.ChunkBytes*4:])
	}
	whole, damage := load(0, buf)
	if !isDamage(damage) {
		return verified.PatchOf(whole), nil, damage
	}
	patch = verified.NewPatch(len(buf))
	for at := 0; at < len(buf); at += pools.ChunkBytes {
		b := buf[at:min(at+pools.ChunkBytes, len(buf))]
		clear(b) // a missing file would leave the bytes of another object
		data, err := load(at, b)
		if isDamage(err) {
			sum := binary.LittleEndian.Uint32(e.CRCs[(off+int64(at))/pools.ChunkBytes*4:])
			err = c.fill(ctx, &chunk{guess: b, offset: e.Offset + off + int64(at), sum: sum, hollow: e.Hollow,
				patch: patch, at: at})
		} else if err == nil {
			patch.Put(at, data)
		}
		failure = cmp.Or(failure, err)
		if failure != nil && !c.forRead { // a read may need only other chunks
			break
		}
	}
	return patch, damage, failure
}

// chunk is a damaged chunk.
type chunk struct {
	guess  []byte // what the disk has, and on top of it what the backups have
	offset int64  // in the object
	sum    uint32
	hollow bool // sum may be of zeros, where a backup has the real bytes

	patch *verified.Patch // gets the bytes that are verified
	at    int             // in patch
}

// partOf returns the range of the chunk that a share has. n is not positive if it has none.
func (k *chunk) partOf(s *share) (from, n int) {
	begin := max(k.offset, s.offset)
	end := min(k.offset+int64(len(k.guess)), s.offset+s.Size)
	return int(begin - k.offset), int(end - begin)
}

// isRight moves the guess to the patch if it has the checksum.
func (k *chunk) isRight() bool {
	data, wrong := verified.Whole(k.guess, k.sum)
	if wrong == nil {
		k.patch.Put(k.at, data)
	}
	return wrong == nil
}

// fill puts the right bytes of a chunk into its patch. It fails unless it finds all that are
// needed.
func (c *copies) fill(ctx context.Context, k *chunk) (failure error) {
	if h := &c.record.head; h.Sharing == isClone { // its own block only repeats its record
		copy(k.guess, h.Origin.append(nil))
		if !k.isRight() {
			return errNotSaved
		}
		return nil
	}
	if err := c.list(ctx); err != nil {
		return err
	}
	if c.serves(k) {
		return nil
	}
	for _, anywhere := range []bool{false, true} {
		for _, s := range c.shares {
			if _, n := k.partOf(s); n <= 0 || !anywhere && len(s.Names) == 0 {
				continue
			}
			if err := c.fetch(ctx, s, k, anywhere); err != nil {
				failure = moreHopeful(failure, err)
			} else if k.isRight() || c.serves(k) {
				return nil
			}
		}
	}
	if c.serves(k) { // a fetch that has failed may have brought a part
		return nil
	}
	return cmp.Or(c.namesErr, failure, errNotSaved)
}

// serves reports whether the object was deleted, and the patch has all that its clones need.
func (c *copies) serves(k *chunk) bool {
	return c.record.head.Sharing == isDeleted && c.complete && !slices.ContainsFunc(c.shares, func(s *share) bool {
		from, n := k.partOf(s)
		_, has := k.patch.Range(k.at+from, n)
		return n > 0 && !s.deleted && !has
	})
}

// moreHopeful prefers an error that can pass, and of these the one of a backup.
func moreHopeful(a, b error) error {
	if a == nil || isAbsent(a) || errors.Is(a, errUnnamed) && !isAbsent(b) {
		return b
	}
	return a
}

// isAbsent reports whether the backups have answered, and lack the bytes for now.
func isAbsent(failure error) bool { return fault.KindOf(failure) == fault.NotFound }

// fetch reads the part of a chunk that a share has from its saved copy.
func (c *copies) fetch(ctx context.Context, s *share, k *chunk, anywhere bool) error {
	if err := c.find(ctx, s, anywhere); err != nil {
		return err
	}
	from, n := k.partOf(s)
	offset := k.offset + int64(from) - s.offset
	source, sum := cluster.VerifiedOf(s.saved)
	// Where the copy has the whole chunk, the checksum of the chunk decides.
	vouches := source != nil && sum == s.CRC32C && (n < len(k.guess) || k.hollow)
	var err error
	if vouches {
		var part verified.Bytes
		for done := 0; done < n && err == nil; done += part.Len() {
			part, err = source.Load(ctx, offset+int64(done), n-done)
			copy(k.guess[from+done:], part.Data())
			k.patch.Put(k.at+from+done, part)
		}
	} else {
		err = s.saved.ReadAt(ctx, k.guess[from:][:n], offset)
	}
	if err == nil {
		c.bytes += int64(n)
	} else if !isAbsent(err) {
		s.err = err
	}
	return err
}

// find looks for the saved copy of a share. It does not ask again after an error that can pass.
func (c *copies) find(ctx context.Context, s *share, anywhere bool) error {
	switch {
	case c.Backups == nil:
		return errNoBackups
	case !c.forRead && !slices.ContainsFunc(c.shares, func(s *share) bool { return len(s.Names) > 0 }):
		return errUnnamed
	case s.saved == nil && (s.err == nil || isAbsent(s.err) && anywhere && !s.Anywhere):
		s.Anywhere = anywhere
		s.saved, s.err = c.Backups.Find(ctx, s.Sought)
	}
	return s.err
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
	return nil
}

// loadShares returns the object, its clones, and the deleted clones from which those were made.
func (c *copies) loadShares() (shares []*share, err error) {
	added := map[cluster.ObjectID]bool{}
	add := func(id cluster.ObjectID, info cluster.ObjectInfo, offset int64, deleted bool) {
		if !added[id] {
			sought := cluster.Sought{ID: id, ObjectInfo: info, Written: c.record.id.Made(), Since: c.since}
			shares = append(shares, &share{Sought: sought, offset: offset, deleted: deleted})
			added[id] = true
		}
	}
	add(c.record.id, c.record.head.info(), 0, c.record.head.Sharing == isDeleted)
	c.complete = true
	var former []formerSource
	err = c.s.store.View(func(sn *store.Snapshot) error {
		return eachClone(sn, c.record.id, func(id cluster.ObjectID) bool {
			h, _, ok, _ := loadHead(sn, id) // Check reports a damaged record
			c.complete = c.complete && ok && len(shares) < cluster.MaxFindLinks
			if c.complete {
				add(id, h.info(), h.Origin.Offset, false)
				sources, _ := loadSources(sn, c.record.id, id) // they are only hints
				former = append(former, sources...)
			}
			return c.complete
		})
	})
	for _, s := range former {
		add(s.id, cluster.ObjectInfo{Size: s.Size, CRC32C: s.CRC}, s.Offset, true)
	}
	return shares, err
}

// describe completes the report of a repair.
func (c *copies) describe(ctx context.Context, r *Repair) (err error) {
	if c.record.head.Sharing != isClone { // this was only its own block
		r.Readable, err = c.s.clonesOf(r.Object)
		if err != nil {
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
	r.Names = c.names()
	r.Bytes = c.bytes
	r.unnamed = len(r.Names) == 0 && len(r.Readable) > 0 && c.complete && c.namesErr == nil && c.s.opts.Names != nil
	for _, n := range r.Names {
		r.Holders = append(r.Holders, n.LinkHolder)
	}
	return nil
}
