package nameserver

import (
	"cmp"
	"context"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// This file stores the attributes that do not fit into the record of their bucket (package
// overflow). A value can be larger than a batch, so its pieces are staged in small batches before
// the record changes. Invariants:
//
//  1. A record refers only to values whose pieces all exist. The batch that stores the record
//     checks that. So after a crash, a bucket has either the old value or the new one.
//  2. Each bucket has an overflow list, which names every value that has pieces. A value joins the
//     list before its first piece is written, and leaves it in the batch that removes its pieces.
//  3. Each change of the record removes the values that the record does not refer to, and so does
//     each staging. So the leftovers of interrupted changes do not accumulate.
//  4. The name of a piece contains the checksum of its value. So staging never changes a value in
//     use.

// layout says which attributes of a bucket will be stored in its record, and which in pieces.
type layout struct {
	// attrs are the attributes as the record will have them, with references for large values.
	attrs []cluster.Attribute
	// moved has the large values of the request that go into pieces outside the record.
	moved map[overflow.Ref][]byte
}

// layOut moves the largest attributes out of the record of a bucket until the rest fits. It returns
// fault.TooLarge for a bucket that exceeds a limit of package overflow.
func layOut(b *cluster.Bucket) (layout, error) {
	// These are the bytes that a record needs besides its location and the values of its attributes
	// (FORMAT.md, "Large attributes").
	const recordOverhead, attributeOverhead = 64, 5
	size := recordOverhead + len(b.Location)
	shown := 0 // bytes of the values that come with each read of the bucket
	for _, a := range b.Attrs {
		size += attributeOverhead + len(a.Value)
		// A deferred value is so large that callers get only a reference, and read it on demand.
		if !overflow.IsDeferred(a.ID, len(a.Value)) {
			shown += len(a.Value)
		} else if len(a.Value) > overflow.MaxDeferredBytes {
			return layout{}, fault.New(fault.TooLarge, "attribute %d of bucket %q exceeds %d bytes", a.ID, b.Name,
				overflow.MaxDeferredBytes)
		}
	}
	if shown > overflow.MaxShownBytes {
		return layout{}, fault.New(fault.TooLarge, "the attributes of bucket %q exceed %d bytes", b.Name,
			overflow.MaxShownBytes)
	}
	// If the record fits as it is, no value needs to be moved.
	l := layout{attrs: b.Attrs}
	if size <= overflow.RecordBytes {
		return l, nil
	}

	// Replace values by references, the largest first, until the record is small enough.
	l.moved = map[overflow.Ref][]byte{}
	largestFirst := slices.Clone(b.Attrs)
	slices.SortStableFunc(largestFirst, func(a, b cluster.Attribute) int {
		return cmp.Compare(len(b.Value), len(a.Value))
	})
	for _, a := range largestFirst {
		if !overflow.CanMove(a.ID) || len(a.Value) <= overflow.RefBytes {
			continue
		}
		ref := overflow.RefTo(a.Value)
		l.moved[ref] = a.Value
		l.attrs = cluster.SetAttribute(l.attrs, a.ID, ref.Encode())
		size -= len(a.Value) - overflow.RefBytes
		if size <= overflow.RecordBytes {
			return l, nil
		}
	}
	return layout{}, fault.New(fault.TooLarge, "the attributes in the record of bucket %q exceed %d bytes", b.Name,
		overflow.RecordBytes)
}

// refsIn returns the references to large values in attrs, without duplicates.
func refsIn(attrs []cluster.Attribute) (refs []overflow.Ref) {
	for _, a := range attrs {
		if ref, ok := overflow.RefIn(a); ok && !slices.Contains(refs, ref) {
			refs = append(refs, ref)
		}
	}
	return refs
}

// stagedPieces is how many pieces of a large attribute one batch writes. Other changes can run
// between two batches.
const stagedPieces = 8

// stage writes the pieces of the large attributes in a layout, before the record of the bucket
// changes. It skips the values that the record refers to already. current returns the stored
// record, or an error if the change cannot succeed any more.
func (r *records) stage(ctx context.Context, name string, l layout,
	current func(getter) (cluster.Bucket, error)) error {
	if len(l.moved) == 0 {
		return nil
	}

	// used has the values that the stored record refers to, and fresh the new ones to write.
	var used []overflow.Ref
	err := r.member.View(ctx, func(v replica.View) error {
		old, err := current(v)
		used = refsIn(old.Attrs)
		return err
	})
	if err != nil {
		return err
	}
	fresh := slices.DeleteFunc(refsIn(l.attrs), func(ref overflow.Ref) bool {
		return l.moved[ref] == nil || slices.Contains(used, ref)
	})
	if len(fresh) == 0 {
		return nil
	}

	// r.staging is a lock. Stage one change at a time, because two stagings for one bucket would
	// remove each other's pieces.
	select {
	case r.staging <- struct{}{}:
		defer func() { <-r.staging }()
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, context.Cause(ctx), "wait for other changes of large settings")
	}

	// Write the pieces in small batches. Each batch checks that the change can still succeed. It
	// also calls keepOnly, which removes the pieces that interrupted changes have left, and keeps
	// those of the values in the variable "listed".
	listed := slices.Concat(used, fresh)
	for _, ref := range fresh {
		for first := 0; first < ref.Pieces(); first += stagedPieces {
			err := r.member.Update(ctx, func(tx replica.Editor) error {
				if _, err := current(tx); err != nil {
					return err
				}
				if err := keepOnly(tx, name, listed); err != nil {
					return err
				}
				for i := first; i < min(first+stagedPieces, ref.Pieces()); i++ {
					const epoch = 1 // a piece is stored as a service record that never changes
					tx.Put(pieceKey(name, ref, i), table.EncodeRecord(epoch, overflow.Piece(l.moved[ref], i)))
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// commit runs in the batch that changes a record's attributes from old to the layout's. It checks
// that all pieces of the new values exist, and removes the values that are not needed any more.
func (l layout) commit(tx replica.Editor, name string, old []cluster.Attribute) error {
	used := refsIn(old)
	refs := refsIn(l.attrs)
	for _, ref := range refs {
		if slices.Contains(used, ref) {
			continue
		}
		if l.moved[ref] == nil {
			return fault.New(fault.Invalid, "an attribute refers to a value that bucket %q does not have", name)
		}
		for i := range ref.Pieces() {
			_, found, err := tx.Get(pieceKey(name, ref, i))
			if err != nil {
				return err
			}
			// A piece is missing if the partner was the primary for a while, and staged another
			// value for this bucket.
			if !found {
				return fault.New(fault.Unavailable, "another change of bucket %q has come between", name)
			}
		}
	}
	return keepOnly(tx, name, refs)
}

// keepOnly removes the pieces of all large attribute values of a bucket, except those in refs. It
// stores refs as the bucket's overflow list, which names the values that may have pieces.
func keepOnly(tx replica.Editor, name string, refs []overflow.Ref) error {
	listed, err := listedRefs(tx, name)
	if err != nil || slices.Equal(listed, refs) {
		return err
	}
	for _, ref := range listed {
		if slices.Contains(refs, ref) {
			continue
		}
		for i := range ref.Pieces() {
			tx.Delete(pieceKey(name, ref, i))
		}
	}
	if len(refs) == 0 {
		tx.Delete(refListKey(name))
		return nil
	}
	const epoch = 1 // the list is stored as a service record, whose epoch is not used
	tx.Put(refListKey(name), table.EncodeRecord(epoch, encodeRefList(refs)))
	return nil
}

// listedRefs returns the overflow list of a bucket, which names all its values that may have
// pieces.
func listedRefs(r getter, name string) ([]overflow.Ref, error) {
	v, found, err := r.Get(refListKey(name))
	if err != nil || !found {
		return nil, err
	}
	record, err := table.DecodeRecord(v, overflow.Directory+name)
	if err != nil {
		return nil, err
	}
	return decodeRefList(record.Value)
}

const formatRefList = 1

// encodeRefList encodes a list of references: the format byte, and then each reference.
func encodeRefList(refs []overflow.Ref) []byte {
	b := []byte{formatRefList}
	for _, ref := range refs {
		b = append(b, ref.Encode()...)
	}
	return b
}

func decodeRefList(b []byte) (refs []overflow.Ref, err error) {
	const what = "the list of a bucket's large settings"
	if len(b) == 0 || b[0] != formatRefList {
		return nil, fault.Undecodable(what, b, formatRefList)
	}
	for encoded := range slices.Chunk(b[1:], overflow.RefBytes) {
		ref, ok := overflow.DecodeRef(encoded)
		if !ok {
			return nil, fault.Undecodable(what, b, formatRefList)
		}
		refs = append(refs, ref)
	}
	return refs, nil
}

// refListKey returns the store key of the list of a bucket's large attribute values.
func refListKey(name string) []byte { return table.StringKey(table.TagRecord, overflow.Directory+name) }

// pieceKey returns the store key of piece i of a large attribute value, in the bucket with the
// given name.
func pieceKey(name string, ref overflow.Ref, i int) []byte {
	return table.StringKey(table.TagRecord, ref.PieceName(name, i))
}

// showBucket turns a stored record into the bucket that callers see. It replaces the references to
// large attributes by their values. Only deferred values stay references: they are so large that
// callers read them on demand.
func showBucket(r getter, b *cluster.Bucket) error {
	for i, a := range b.Attrs {
		ref, ok := overflow.RefIn(a)
		if !ok || overflow.IsDeferred(a.ID, ref.Bytes) {
			continue
		}
		value, err := joinPieces(r, b.Name, ref)
		if err != nil {
			return err
		}
		b.Attrs[i].Value = value
	}
	return nil
}

// shown returns the attributes that callers see once the layout is stored. The values that were
// moved into pieces are back in place of their references, except the deferred values, which
// callers read on demand.
func (l layout) shown() []cluster.Attribute {
	attrs := l.attrs
	for _, a := range l.attrs {
		if ref, ok := overflow.RefIn(a); ok && l.moved[ref] != nil && !overflow.IsDeferred(a.ID, ref.Bytes) {
			attrs = cluster.SetAttribute(attrs, a.ID, l.moved[ref])
		}
	}
	return attrs
}

// joinPieces reads the pieces of a large value, and returns the whole value.
func joinPieces(r getter, bucket string, ref overflow.Ref) ([]byte, error) {
	return ref.Join(bucket, func(name string) ([]byte, error) {
		v, found, err := r.Get(table.StringKey(table.TagRecord, name))
		if err != nil {
			return nil, err
		}
		if !found {
			return nil, fault.New(fault.Corrupt, "piece %q of a setting of bucket %q is missing", name, bucket)
		}
		piece, err := table.DecodeRecord(v, name)
		return piece.Value, err
	})
}
