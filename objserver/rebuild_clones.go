package objserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// DeletedSums returns a checksum for each deleted object that still has clones: the one that was
// computed when the object was uploaded. If it fails with fault.Corrupt, it also returns the
// checksums that it could read.
func (s *Server) DeletedSums(ctx context.Context) (map[cluster.ObjectID]uint32, error) {
	sums := map[cluster.ObjectID]uint32{}
	var failed error
	err := s.eachHead(ctx, cluster.ObjectID{}, func(id cluster.ObjectID, h *head) bool {
		if h.Sharing != isDeleted {
			return true
		}
		var loaded []*movedObject
		const includePending = false
		loaded, _, failed = s.loadObjects([]cluster.ObjectID{id}, includePending)
		// Skip an object of which an earlier rebuild could not find a block. Its record has that
		// block as freed, with checksums of zero. That rebuild could not compute the object's
		// checksum, and the next rebuild may find the block.
		wasMissed := func(e extent) bool { return e.isFreed() && slices.Max(e.CRCs) == 0 }
		if len(loaded) > 0 && !slices.ContainsFunc(loaded[0].list, wasMissed) {
			sums[id] = h.CRC
		}
		return failed == nil
	})
	return sums, cmp.Or(err, failed)
}

// originOf decodes the payload of a clone's own block, which says where the clone's bytes are.
// wantSize is the size of the object, or 0 if that is unknown. ok is false if the payload does not
// describe a clone of that size.
func originOf(payload []byte, wantSize int64) (o origin, ok bool) {
	o, rest, err := decodeOrigin(payload)
	sizeFits := wantSize == o.Size || wantSize == 0
	return o, err == nil && len(rest) == 0 && sizeFits
}

// findOrigin finds out whether an object is a clone. It is if one of the blocks in found has a
// payload that says where the object's bytes are, and findOrigin then returns that description.
// wantSize is the size of the object, or 0 if that is unknown.
func (r *rebuild) findOrigin(wantSize int64, found []candidate) (o origin, ok bool) {
	for _, c := range found {
		if c.header.SizeBytes != originBytes || c.header.Length != originBytes {
			continue
		}
		var payload [originBytes]byte
		sum := binary.LittleEndian.AppendUint32(nil, c.header.CRC) // the payload is a single chunk
		if r.s.pools.Read(c.addr, c.header.Object, 0, payload[:], sum) != nil {
			continue // assemble will report the unreadable block
		}
		o, ok = originOf(payload[:], wantSize)
		if ok {
			return o, true
		}
	}
	return o, false
}

// restoreClones recreates the clones in r.clones. Origins that had been deleted are restored for
// that purpose, and are deleted again in the end.
func (r *rebuild) restoreClones(ctx context.Context) error {
	if len(r.clones) == 0 {
		return nil
	}
	deleted, err := r.restoreOrigins(ctx)
	if err != nil {
		return err
	}
	for id, o := range r.clones {
		err := r.restoreClone(ctx, id, o)
		switch kind := fault.KindOf(err); {
		case err == nil:
			delete(r.missing, id)
			r.report.Objects++
		case kind == fault.Corrupt, kind == fault.NotFound, r.opts.SkipUnreadable && kind == fault.Unavailable:
			r.missing[id] = fmt.Errorf("clone of object %v: %w", o.Object, err)
		default:
			return err
		}
	}
	return r.s.DeleteObjects(ctx, deleted)
}

// restoreClone recreates the clone id, if the bytes of its origin that o describes still have the
// clone's checksum.
func (r *rebuild) restoreClone(ctx context.Context, id cluster.ObjectID, o origin) error {
	var loc location
	pin, err := r.s.locate(ctx, &loc, o.Object, o.Offset, o.Size)
	defer r.s.unpin(pin)
	if err != nil {
		return err
	}
	crc, err := r.s.rangeCRC(ctx, &loc, o.Size)
	if err == nil && crc != o.CRC {
		err = fault.New(fault.Corrupt, "its bytes have crc %08x instead of %08x", crc, o.CRC)
	}
	if err != nil {
		return err
	}
	noSource := cluster.ObjectID{} // skips the check that the source of the clone still exists
	_, err = r.s.commitClone(ctx, id, noSource, o, createdAt(id))
	return err
}

// restoreOrigins creates the objects that clones need, but that have no name any more. Some of
// their blocks may be missing. The caller deletes these objects when it has made the clones.
func (r *rebuild) restoreOrigins(ctx context.Context) (deleted []cluster.ObjectID, err error) {
	// Find the origins that the new tree lacks.
	origins := make(map[cluster.ObjectID]bool)
	err = r.s.store.View(func(sn *store.Snapshot) error {
		for _, o := range r.clones {
			_, _, ok, err := loadHead(sn, o.Object)
			if err != nil {
				return err
			}
			if !ok {
				origins[o.Object] = true
			}
		}
		return nil
	})
	if err != nil || len(origins) == 0 {
		return nil, err
	}

	// Read all headers again, this time for the blocks of the origins.
	report := r.report
	r.ids = slices.SortedFunc(maps.Keys(origins), compareIDs)
	r.candidates = nil
	if err := r.readHeaders(ctx); err != nil {
		return nil, err
	}

	// Build a record for each origin. The candidates are sorted by object, so the next n of them
	// are the blocks of one origin.
	for found := r.candidates; len(found) > 0; {
		n := 1
		for n < len(found) && found[n].object == found[0].object {
			n++
		}
		id := r.ids[found[0].object]
		const unknownSize, partial = 0, true
		rec, err := r.assemble(id, unknownSize, found[:n], partial)
		found = found[n:]
		if fault.KindOf(err) == fault.Corrupt {
			continue
		}
		if err == nil {
			err = r.addObject(ctx, id, rec)
		}
		if err != nil {
			return nil, err
		}
		deleted = append(deleted, id)
	}
	// Restore the report. It must not count the headers twice, and must not count the origins,
	// which will be deleted.
	r.report = report
	if err := r.writeRecords(ctx); err != nil {
		return nil, err
	}
	return deleted, r.writeRegions(ctx)
}
