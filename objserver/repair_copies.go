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

// A repair takes the bytes of a damaged chunk from the backups. It first looks up the names (bucket
// and key) that the object and its clones have in the store. If that fails, it searches all
// snapshots, under any name. The bytes count as verified in either of two cases:
//
//  1. With these bytes, the chunk matches its checksum in the object's record.
//  2. The bytes come from the backup of a clone, and that backup matches the checksum in the
//     clone's record. The clone need not cover the whole chunk.
//
// The blocks of a deleted origin can have bytes that no clone needs, and so no backup has. Such a
// block is repaired with zeros in the place of these bytes, and is hollow from then on: its record
// and its header say so. A deleted object can still be read in two ways, and both refuse the zeros:
//
//   - A read that began before the deletion has the old addresses and checksums. It gets no bytes
//     from a repair (repair_read.go).
//   - A rebuild brings the object back if its name was restored. It takes hollow blocks only for
//     clones, and compares each clone with its checksum (rebuild.go).

var (
	errNoBackups = fault.New(fault.NotFound, "the setting backup-dir names no backups")
	errNotSaved  = fault.New(fault.NotFound, "the backup has other bytes")
	// The next two failures are temporary. An object without a name is either garbage, which is
	// deleted soon, or an upload, which will get its name. A name server that does not answer will
	// come back.
	errUnnamed          = fault.New(fault.Unavailable, "no backup has it under a name that it has now")
	errNamesUnreachable = fault.New(fault.Unavailable, "a name server does not answer")
)

// copies finds the right bytes of one object, on the disk or in the backups. It is not safe for
// concurrent use.
type copies struct {
	*repairer
	record *objectRecord
	since  time.Time // when the repair or the fetch for a read began
	// forRead is set if a client's read needs the bytes. The backups are then searched even if the
	// object has no name, because the client may have looked it up just before it lost its name.
	forRead bool

	shares   []*share // the objects whose backups may have the bytes; nil until listShares has run
	complete bool     // c.shares has every clone of the damaged object
	namesErr error    // set if a name server did not answer, so c.shares may lack names
	bytes    int64    // how many bytes the backups have supplied
}

// share is an object whose backup may have a range of the damaged object's bytes. It is the damaged
// object itself, one of its clones, or an earlier clone from which one of these was made.
type share struct {
	// Sought describes this object for Backups.Find. Its field Anywhere says whether the last
	// search covered all snapshots and all names.
	cluster.Sought

	offset  int64               // where this object's bytes begin in the damaged object
	deleted bool                // the object was deleted, but a backup may still have it
	saved   cluster.SavedObject // the copy in a backup; nil until Backups.Find has found one
	err     error               // why the backup of the object was not found, or cannot be read
}

// read reads len(buf) bytes from the offset off of a block, and takes damaged chunks from the
// backups. patch gets the bytes that are verified. It has gaps after a failure, and where nobody
// needs the bytes. damage is the first damage that read has met, and failure says why bytes are
// missing.
func (c *copies) read(ctx context.Context, e extent, off int64, buf []byte) (
	patch *verified.Patch, damage, failure error) {
	// Bypass the page cache, which may have the right bytes while the disk has lost them.
	load := func(at int, b []byte) (verified.Bytes, error) {
		off := off + int64(at)
		// Pass the checksums from the chunk at off on. Each chunk has 4 bytes in e.CRCs.
		return c.s.pools.Load(pools.Direct, e.Addr, c.record.id, off, b, e.CRCs[off/pools.ChunkBytes*4:])
	}
	whole, damage := load(0, buf)
	if !isDamage(damage) { // the read has succeeded, or has failed for another reason than damage
		return verified.PatchOf(whole), nil, damage
	}

	// Read chunk by chunk, to find out which chunks are damaged.
	patch = verified.NewPatch(len(buf))
	for at := 0; at < len(buf); at += pools.ChunkBytes {
		b := buf[at:min(at+pools.ChunkBytes, len(buf))]
		clear(b) // if the file is missing, b would keep the bytes of another object
		data, err := load(at, b)
		if isDamage(err) {
			sum := binary.LittleEndian.Uint32(e.CRCs[(off+int64(at))/pools.ChunkBytes*4:]) // 4 bytes per chunk
			err = c.fill(ctx, &chunk{guess: b, offset: e.Offset + off + int64(at), sum: sum, hollow: e.Hollow,
				patch: patch, at: at})
		} else if err == nil {
			patch.Put(at, data)
		}
		failure = cmp.Or(failure, err)
		// For a client's read, go on after a failure, because the client may need only other
		// chunks.
		if failure != nil && !c.forRead {
			break
		}
	}
	return patch, damage, failure
}

// chunk is a damaged chunk.
type chunk struct {
	guess  []byte // the bytes from the disk, overwritten with those that the backups have supplied
	offset int64  // where the chunk begins in the object
	sum    uint32 // the chunk's checksum in the record

	// hollow says that the block is hollow. Then sum may cover zeros where a backup has real bytes.
	hollow bool

	patch *verified.Patch // the buffer that collects the verified bytes of all chunks
	at    int             // where the chunk begins in the buffer of the field "patch"
}

// partOf returns the range of the chunk that lies within the object s, as an offset in the chunk
// and a length. n is zero or negative if they do not overlap.
func (k *chunk) partOf(s *share) (from, n int) {
	begin := max(k.offset, s.offset)
	end := min(k.offset+int64(len(k.guess)), s.offset+s.Size)
	return int(begin - k.offset), int(end - begin)
}

// acceptIfRight reports whether the bytes in k.guess have the chunk's checksum. If so, it adds them
// to the verified bytes in k.patch.
func (k *chunk) acceptIfRight() bool {
	data, wrong := verified.Whole(k.guess, k.sum)
	if wrong == nil {
		k.patch.Put(k.at, data)
	}
	return wrong == nil
}

// fill finds the right bytes of a damaged chunk, and adds them to the verified bytes in k.patch. It
// fails unless it finds all bytes that somebody needs.
func (c *copies) fill(ctx context.Context, k *chunk) (failure error) {
	// The payload of a clone's own block repeats a part of its record, so it needs no backup.
	if h := &c.record.head; h.Sharing == isClone {
		copy(k.guess, h.Origin.append(nil))
		if !k.acceptIfRight() {
			return errNotSaved
		}
		return nil
	}

	// List the objects whose backups may have the bytes: this one and its clones. If the object was
	// deleted, its clones may need no byte of this chunk.
	if err := c.listShares(ctx); err != nil {
		return err
	}
	if c.servesClones(k) {
		return nil
	}

	// First look up the names of these objects in the backups. Then search all snapshots under any
	// name, which is slower.
	for _, anywhere := range []bool{false, true} {
		for _, s := range c.shares {
			_, overlap := k.partOf(s)
			canSearch := anywhere || len(s.Names) > 0
			if overlap <= 0 || !canSearch {
				continue
			}
			// After each fetch, stop if the chunk matches its checksum, or if the clones of a
			// deleted object have all the bytes that they need.
			if err := c.fetch(ctx, s, k, anywhere); err != nil {
				failure = preferTemporary(failure, err)
			} else if k.acceptIfRight() || c.servesClones(k) {
				return nil
			}
		}
	}
	if c.servesClones(k) { // even a failed fetch may have supplied the missing bytes
		return nil
	}
	return cmp.Or(c.namesErr, failure, errNotSaved)
}

// servesClones reports whether a damaged chunk needs no more repair, because its object was
// deleted, and all bytes that the object's clones need have been verified.
func (c *copies) servesClones(k *chunk) bool {
	if c.record.head.Sharing != isDeleted || !c.complete {
		return false
	}
	lacksBytes := func(s *share) bool {
		from, n := k.partOf(s)
		_, has := k.patch.Range(k.at+from, n)
		return n > 0 && !s.deleted && !has
	}
	return !slices.ContainsFunc(c.shares, lacksBytes)
}

// preferTemporary chooses which of two failures to report. It prefers a temporary failure to the
// answer that the backups lack the bytes. Among temporary failures, it prefers that of a backup to
// errUnnamed. earlier may be nil.
func preferTemporary(earlier, later error) error {
	if earlier == nil || isAbsent(earlier) {
		return later
	}
	if errors.Is(earlier, errUnnamed) && !isAbsent(later) {
		return later
	}
	return earlier
}

// isAbsent reports whether the backups have answered, and lack the bytes for now.
func isAbsent(failure error) bool { return fault.KindOf(failure) == fault.NotFound }

// fetch copies bytes from a backup of the object s into k.guess. It copies the range that s has in
// common with the damaged chunk k. The parameter "anywhere" says where to look for the backup. If
// it is false, fetch looks only under the names (bucket and key) that s has in the store. If it is
// true, fetch may also search older snapshots, and under any other name.
func (c *copies) fetch(ctx context.Context, s *share, k *chunk, anywhere bool) error {
	if err := c.find(ctx, s, anywhere); err != nil {
		return err
	}
	from, n := k.partOf(s)
	// the offset in s of the bytes that s shares with the chunk
	offset := k.offset + int64(from) - s.offset
	source, sum := cluster.VerifiedOf(s.saved)

	// If the whole backup of s matches the checksum of s, the backup's bytes count as verified, and
	// go straight into k.patch. That shortcut is needed only if the chunk's own checksum cannot
	// verify the bytes, because s has only a part of the chunk, or because the chunk is hollow.
	isVerifiedCopy := source != nil && sum == s.CRC32C
	chunkSumDecides := n >= len(k.guess) && !k.hollow
	vouches := isVerifiedCopy && !chunkSumDecides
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
		s.err = err // do not read this backup again for other chunks
	}
	return err
}

// find looks for a backup of the object s, and stores the result in s. A later call searches again
// only if the search under the object's names has found nothing, and the parameter "anywhere"
// allows a search of all snapshots under any name. So find does not retry after a temporary error.
func (c *copies) find(ctx context.Context, s *share, anywhere bool) error {
	if c.Backups == nil {
		return errNoBackups
	}
	// If neither the damaged object nor a clone has a name, search only for a client that is
	// reading.
	hasName := func(s *share) bool { return len(s.Names) > 0 }
	if !c.forRead && !slices.ContainsFunc(c.shares, hasName) {
		return errUnnamed
	}
	// If a backup was found already, s.err says whether it has turned out to be unreadable.
	// Otherwise s.err is the result of the last search, and nil before the first one.
	if s.saved != nil {
		return s.err
	}
	isFirstSearch := s.err == nil
	isWiderSearch := isAbsent(s.err) && anywhere && !s.Anywhere
	if isFirstSearch || isWiderSearch {
		s.Anywhere = anywhere
		s.saved, s.err = c.Backups.Find(ctx, s.Sought)
	}
	return s.err
}

// listShares sets c.shares to the objects whose backups may have the damaged bytes, and looks up
// their names. It does nothing if it has done so before.
func (c *copies) listShares(ctx context.Context) error {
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

// loadShares returns the objects whose backups may have the damaged bytes: the object, its clones,
// and the earlier clones from which these were made. It sets c.complete if it could list all
// clones.
func (c *copies) loadShares() (shares []*share, err error) {
	added := map[cluster.ObjectID]bool{}
	add := func(id cluster.ObjectID, info cluster.ObjectInfo, offset int64, deleted bool) {
		if !added[id] {
			sought := cluster.Sought{ID: id, ObjectInfo: info, Written: c.record.id.Made(), Since: c.since}
			shares = append(shares, &share{Sought: sought, offset: offset, deleted: deleted})
			added[id] = true
		}
	}
	// The object itself has all bytes, from offset 0.
	add(c.record.id, c.record.head.info(), 0, c.record.head.Sharing == isDeleted)
	c.complete = true

	// Add its clones, until there are too many or a record cannot be read.
	var former []formerSource
	err = c.s.store.View(func(sn *store.Snapshot) error {
		return eachClone(sn, c.record.id, func(id cluster.ObjectID) bool {
			h, _, ok, _ := loadHead(sn, id) // ignore a damaged record, which Check reports
			c.complete = c.complete && ok && len(shares) < cluster.MaxFindLinks
			if c.complete {
				const deleted = false
				add(id, h.info(), h.Origin.Offset, deleted)
				sources, _ := loadSources(sn, c.record.id, id) // sources are only hints, so ignore an error
				former = append(former, sources...)
			}
			return c.complete
		})
	})
	for _, s := range former {
		// former has the earlier clones from which the listed clones were made. Add them as deleted
		// objects. An earlier clone that still exists was added above, so add skips it here.
		const deleted = true
		add(s.id, cluster.ObjectInfo{Size: s.Size, CRC32C: s.CRC}, s.Offset, deleted)
	}
	return shares, err
}

// describe completes the report r of a repair: the objects that it affects, their names, and how
// many bytes came from backups.
func (c *copies) describe(ctx context.Context, r *Repair) (err error) {
	if c.record.head.Sharing != isClone { // damage to a clone's own block affects no reader
		r.Readable, err = c.s.clonesOf(r.Object)
		if err != nil {
			return err
		}
		r.Readable = slices.Insert(r.Readable, 0, r.Object)
	}
	if r.Err == nil { // the object was intact
		return nil
	}
	if err := c.listShares(ctx); err != nil {
		return err
	}
	r.Names = c.names()
	r.Bytes = c.bytes
	knowsAllNames := c.complete && c.namesErr == nil && c.s.opts.Names != nil
	r.unnamed = knowsAllNames && len(r.Names) == 0 && len(r.Readable) > 0
	for _, n := range r.Names {
		r.Holders = append(r.Holders, n.LinkHolder)
	}
	return nil
}
