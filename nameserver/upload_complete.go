package nameserver

import (
	"bytes"
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// CompleteUpload implements [cluster.NameServer]. The part table gets the id of the upload, so that
// a repeated call recognizes the object that the first call has created.
func (s *Server) CompleteUpload(ctx context.Context, r cluster.CompleteUploadRequest) (e cluster.Entry, err error) {
	if err := checkComplete(&r); err != nil {
		return e, err
	}
	err = s.change(ctx, func(tx *store.Tx) error {
		k, err := s.editKey(tx, r.Bucket, r.Key)
		if err != nil {
			return err
		}
		u, err := getUpload(tx, r.Bucket, r.Key, r.ID)
		// If the upload is gone, this may be a repeat of the request that has completed it.
		if fault.KindOf(err) == fault.NoUpload {
			e, err = k.completedBy(&r)
			return err
		}
		if err != nil {
			return err
		}
		parts, err := chooseParts(tx, &r)
		if err != nil {
			return err
		}
		if err := checkConditions(&r.Condition, k.head.Entry); err != nil {
			return err
		}

		// Build the object's entry from the upload's template.
		e = u.Template
		e.Key = r.Key
		e.Modified = table.FromMillis(table.Millis(r.Modified))
		e.ETag = r.ETag
		e.Checksum = r.Checksum
		last := parts[len(parts)-1]
		e.Size = last.Offset + last.Size
		e.PartCount = int32(len(parts))
		e.Table = cluster.ObjectID(r.ID)
		if err := checkEntryBytes(&e); err != nil {
			return err
		}

		// Store the part table, end the upload, and add the version.
		putTable(tx, r.Bucket, &e, parts)
		if err := s.endUpload(tx, &k.usage, r.ID, u.Template.StorageClass); err != nil {
			return err
		}
		k.reserved = r.Reserved
		added, err := k.put(&e, table.EncodeHead(&e), r.Versioning, r.Notes)
		if err != nil || !added {
			return err
		}
		return k.announce(&e, r.Notes)
	}, func() cluster.Receipt { return receiptWith(&e) })
	if err != nil {
		return cluster.Entry{}, err
	}
	return e, nil
}

func checkComplete(r *cluster.CompleteUploadRequest) error {
	if err := checkUpload(r.Bucket, r.Key, r.ID); err != nil {
		return err
	}
	if err := checkVersioning(r.Versioning); err != nil {
		return err
	}
	if err := checkCondition(&r.Condition); err != nil {
		return err
	}
	if err := checkTime(r.Modified); err != nil {
		return err
	}
	if err := checkDigest(r.ETag, r.Checksum); err != nil {
		return err
	}
	if err := checkNotes(r.Notes); err != nil {
		return err
	}
	if len(r.Parts) == 0 {
		return fault.New(fault.Invalid, "request to complete an upload names no parts")
	}
	if len(r.Parts) > cluster.MaxParts {
		return fault.New(fault.Invalid, "request names %d parts, at most %d are allowed",
			len(r.Parts), cluster.MaxParts)
	}
	if n := r.Parts[0].Number; n < 1 {
		return fault.New(fault.InvalidPart, "part %d was not uploaded: numbers begin with 1", n)
	}
	for i := 1; i < len(r.Parts); i++ {
		if r.Parts[i].Number <= r.Parts[i-1].Number {
			return fault.New(fault.PartOrder, "part %d comes after part %d", r.Parts[i].Number, r.Parts[i-1].Number)
		}
	}
	return nil
}

// chooseParts returns the uploaded parts that the request names, with their offsets in the object.
func chooseParts(tx *store.Tx, r *cluster.CompleteUploadRequest) ([]cluster.Part, error) {
	it := tx.Iter(table.PartKey(r.Bucket, r.Key, r.ID, 0), table.PartKey(r.Bucket, r.Key, r.ID, cluster.MaxParts+1))
	defer it.Close()
	parts := make([]cluster.Part, 0, len(r.Parts))
	for i := range r.Parts {
		want := &r.Parts[i]
		p, err := findPart(it, want.Number)
		if err != nil {
			return nil, err
		}
		if !matches(want, &p) {
			return nil, fault.New(fault.InvalidPart, "part %d has a different ETag or checksum", want.Number)
		}
		// Each part begins where the previous one ends. Only the last may be small.
		if i > 0 {
			last := &parts[i-1]
			if last.Size < cluster.MinPartBytes {
				return nil, fault.New(fault.PartTooSmall,
					"part %d has %d bytes: all parts except the last need at least %d",
					last.Number, last.Size, cluster.MinPartBytes)
			}
			p.Offset = last.Offset + last.Size
		}
		if p.Offset+p.Size > cluster.MaxObjectBytes {
			return nil, fault.New(fault.TooLarge, "the object would exceed %d bytes", int64(cluster.MaxObjectBytes))
		}
		parts = append(parts, p)
	}
	return parts, nil
}

// findPart advances an iterator over the parts of an upload to the part with a number, and returns
// that part.
func findPart(it *store.Iter, number int32) (p cluster.Part, err error) {
	for p.Number < number && it.Next() {
		p, err = table.DecodePart(it.Value())
		if err != nil {
			return p, err
		}
	}
	if err := it.Err(); err != nil {
		return p, err
	}
	if p.Number != number {
		return p, fault.New(fault.InvalidPart, "part %d was not uploaded", number)
	}
	return p, nil
}

// matches reports whether an uploaded part has the ETag and checksum that the request names.
func matches(want *cluster.CompletePart, p *cluster.Part) bool {
	if want.ETag != p.ETag {
		return false
	}
	c := &want.Checksum
	if c.Algorithm == cluster.ChecksumNone {
		return true
	}
	return c.Algorithm == p.Checksum.Algorithm && bytes.Equal(c.Value, p.Checksum.Value)
}

// putTable stores the part table of a version, divided into chunks.
func putTable(tx *store.Tx, bucket cluster.BucketID, e *cluster.Entry, parts []cluster.Part) {
	for index := uint32(0); len(parts) > 0; index++ {
		chunk := parts[:table.ChunkLen(parts)]
		last := &chunk[len(chunk)-1]
		value := table.EncodeChunk(chunk)
		if e.Encrypted {
			table.SetEncrypted(value)
		}
		tx.Put(table.ChunkKey(bucket, e.Key, e.Table, last.Offset+last.Size, index), value)
		parts = parts[len(chunk):]
	}
}

// completedBy handles a repeated request, for an upload that has ended. It returns the current
// version if that was created by the same request, otherwise fault.NoUpload.
func (k *keyEditor) completedBy(r *cluster.CompleteUploadRequest) (e cluster.Entry, err error) {
	// The part table of a completed upload has the upload's id. So the current version is the
	// result of this request if its table has that id, and has the parts that the request lists.
	cur := k.head.Entry
	if cur == nil || cur.Table() != cluster.ObjectID(r.ID) || int(cur.PartCount()) != len(r.Parts) {
		return e, noUpload(r.ID)
	}
	parts, err := tableParts(k.tx, r.Bucket, r.Key, cur.Table())
	if err != nil {
		return e, err
	}
	for i := range r.Parts {
		if i >= len(parts) || parts[i].Number != r.Parts[i].Number || !matches(&r.Parts[i], &parts[i]) {
			return e, noUpload(r.ID)
		}
	}
	e, err = table.DecodeEntry(cur, r.Key, table.DetailAll)
	if err != nil {
		return e, err
	}
	e.Latest = true
	return e, nil
}

// tableParts returns all parts of a part table. These are at most cluster.MaxParts, which take
// about 1.5 MB.
func tableParts(r reader, bucket cluster.BucketID, key string, tableID cluster.ObjectID) (
	parts []cluster.Part, err error) {
	err = scan(r, table.TablePrefix(bucket, key, tableID), func(_, v []byte) error {
		parts, err = table.DecodeChunk(v, parts)
		return err
	})
	return parts, err
}

// Parts implements [cluster.NameServer]. It returns fault.NotFound when the table or its part at
// offset is gone, and no parts when offset is at or after the end. With offset 0 the first part is
// included, even if it is empty.
//
// It also answers for a bucket that is closed or sealed, as long as the table exists. That is
// because a download asks for the parts in pages, and may outlive its bucket.
func (s *Server) Parts(ctx context.Context, bucket cluster.BucketID, key string, tableID cluster.ObjectID, offset int64,
	limit int) (parts []cluster.Part, err error) {
	if err := checkName(bucket, key); err != nil {
		return nil, err
	}
	limit, err = checkLimit(limit)
	if err != nil {
		return nil, err
	}
	if offset < 0 || offset > cluster.MaxObjectBytes {
		return nil, fault.New(fault.Invalid, "offset %d is out of range", offset)
	}
	err = s.view(func(snap *store.Snapshot) error {
		if err := s.checkKeyIsHere(bucket, key); err != nil {
			return err
		}
		parts, err = partsFrom(snap, bucket, key, tableID, offset, limit)
		if err != nil {
			return err
		}

		// Find out whether the collector has removed the wanted part.
		var gone bool
		if len(parts) > 0 {
			// The collector removes a table in steps, from its beginning. So the part at offset may
			// be gone while later parts still exist.
			gone = parts[0].Offset > offset
		} else {
			gone, err = isEmpty(snap, table.TablePrefix(bucket, key, tableID))
		}
		if err != nil || !gone {
			return err
		}
		// If the part is gone with its bucket, report that as the cause.
		if err := s.checkNotSealed(snap, bucket); err != nil {
			return err
		}
		return fault.New(fault.NotFound, "no part table %s of %q", tableID, key)
	})
	if err != nil {
		return nil, err
	}
	return parts, ctx.Err()
}

// partsFrom returns up to limit parts of a table, beginning with the one that contains offset.
func partsFrom(r reader, bucket cluster.BucketID, key string, tableID cluster.ObjectID, offset int64, limit int) (
	parts []cluster.Part, err error) {
	lo := table.TablePrefix(bucket, key, tableID)
	hi := table.Successor(lo)
	if offset > 0 {
		// A chunk's key has its end offset, so this seeks to the first chunk that ends after
		// offset.
		lo = table.ChunkKey(bucket, key, tableID, offset+1, 0)
	}
	it := r.Iter(lo, hi)
	defer it.Close()
	// Read chunk by chunk. The result also ends early once its parts refer to pageObjects objects.
	for objects := 0; len(parts) < limit && objects < pageObjects && it.Next(); {
		before := len(parts)
		parts, err = table.DecodeChunk(it.Value(), parts)
		if err != nil {
			return nil, err
		}
		objects += numberOfObjects(parts[before:])
		// Drop the parts that end before offset. Only the first chunk can have such parts.
		for offset > 0 && len(parts) > 0 && parts[0].Offset+parts[0].Size <= offset {
			parts = parts[1:]
		}
		offset = 0 // keep all parts of the later chunks
	}
	return parts[:min(limit, len(parts))], it.Err()
}
