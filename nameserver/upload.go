package nameserver

import (
	"bytes"
	"context"
	"strings"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// CreateUpload implements [cluster.NameServer]. It returns fault.Exists when the id is in use, or
// was used and still has parts.
func (s *Server) CreateUpload(ctx context.Context, bucket cluster.BucketID, u cluster.Upload) error {
	if err := checkCreateUpload(bucket, &u); err != nil {
		return err
	}
	if err := s.raiseVersions(ctx, &u.Template); err != nil {
		return err
	}
	key := table.UploadKey(bucket, u.Key, u.ID)
	value := table.EncodeUpload(&u)
	return s.change(ctx, func(tx *store.Tx) error {
		if err := s.checkKey(tx, bucket, u.Key); err != nil {
			return err
		}
		_, exists, err := tx.Get(key)
		if err != nil {
			return err
		}
		if exists {
			return fault.New(fault.Exists, "upload %s exists", u.ID)
		}
		// After an upload has ended, its parts or its part table stay for a while. A new upload
		// with the same id would be mixed up with them.
		for _, tag := range [...]byte{table.TagPart, table.TagTable} {
			empty, err := isEmpty(tx, append(table.AppendName(nil, tag, bucket, u.Key), u.ID[:]...))
			if err != nil {
				return err
			}
			if !empty {
				return fault.New(fault.Exists, "upload %s was used before", u.ID)
			}
		}
		tx.Put(key, value)
		usage := s.editUsage(tx, bucket, u.Key)
		const uploads, bytes = 1, 0
		usage.upload(u.ID, u.Template.StorageClass, uploads, bytes)
		return usage.store()
	}, nil) // nil: the receipt needs no details
}

// checkCreateUpload validates an upload, and clears the fields of its template that are set when
// the upload is completed.
func checkCreateUpload(bucket cluster.BucketID, u *cluster.Upload) error {
	if err := checkName(bucket, u.Key); err != nil {
		return err
	}
	if u.ID.IsZero() {
		return fault.New(fault.Invalid, "upload has no id")
	}
	if err := checkTime(u.Initiated); err != nil {
		return err
	}
	if err := checkMetadata(&u.Template); err != nil {
		return err
	}
	t := &u.Template
	t.Key = ""
	t.Version = cluster.VersionID{}
	t.Null = false
	t.Latest = false
	t.DeleteMarker = false
	t.Size = 0
	t.ETag = ""
	t.Content = cluster.Link{}
	t.PartCount = 0
	t.Table = cluster.ObjectID{}
	return nil
}

// GetUpload implements [cluster.NameServer].
func (s *Server) GetUpload(_ context.Context, bucket cluster.BucketID, key string, id cluster.UploadID) (
	u cluster.Upload, err error) {
	if err := checkUpload(bucket, key, id); err != nil {
		return u, err
	}
	err = s.view(func(snap *store.Snapshot) error {
		if err := s.checkKey(snap, bucket, key); err != nil {
			return err
		}
		u, err = getUpload(snap, bucket, key, id)
		return err
	})
	return u, err
}

// checkUpload validates the name and the id of an upload. The zero id counts as an unknown upload.
func checkUpload(bucket cluster.BucketID, key string, id cluster.UploadID) error {
	if err := checkName(bucket, key); err != nil {
		return err
	}
	if id.IsZero() {
		return noUpload(id)
	}
	return nil
}

func noUpload(id cluster.UploadID) error { return fault.New(fault.NoUpload, "no upload %s", id) }

func getUpload(r reader, bucket cluster.BucketID, key string, id cluster.UploadID) (cluster.Upload, error) {
	v, ok, err := r.Get(table.UploadKey(bucket, key, id))
	if err != nil {
		return cluster.Upload{}, err
	}
	if !ok {
		return cluster.Upload{}, noUpload(id)
	}
	return table.DecodeUpload(v, key, id, table.DetailAll)
}

// checkRunning returns the storage class of a running upload. It returns fault.NoUpload when the
// upload has ended or never existed.
func checkRunning(r reader, bucket cluster.BucketID, key string, id cluster.UploadID) (class uint8, err error) {
	v, ok, err := r.Get(table.UploadKey(bucket, key, id))
	if err != nil {
		return 0, err
	}
	if !ok {
		return 0, noUpload(id)
	}
	return table.ClassOfUpload(v)
}

// PutPart implements [cluster.NameServer].
func (s *Server) PutPart(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID,
	p cluster.Part) error {
	if err := checkUpload(bucket, key, id); err != nil {
		return err
	}
	if err := checkPart(&p); err != nil {
		return err
	}
	p.Offset = 0 // a part gets its offset only when the upload is completed
	pkey := table.PartKey(bucket, key, id, p.Number)
	value := table.EncodePart(&p)
	var used []*guardItem
	err := s.change(ctx, func(tx *store.Tx) (err error) {
		if err := s.checkKey(tx, bucket, key); err != nil {
			return err
		}
		class, err := checkRunning(tx, bucket, key, id)
		if err != nil {
			return err
		}
		if err := checkPieces(tx, &p, pkey, value); err != nil {
			return err
		}
		used, err = s.consumeGuards(tx, []cluster.Part{p}, bucket, key)
		if err != nil {
			return err
		}

		// The part replaces any earlier one with the same number, whose bytes become garbage.
		added := p.Size
		v, replaces, err := tx.Get(pkey)
		if err != nil {
			return err
		}
		if replaces {
			old, err := table.DecodePart(v)
			if err != nil {
				return err
			}
			s.discardPart(tx, bucket, key, &old)
			added -= old.Size
		}
		tx.Put(pkey, value)
		usage := s.editUsage(tx, bucket, key)
		const newUploads = 0
		usage.upload(id, class, newUploads, added)
		return usage.store()
	}, nil) // nil: the receipt needs no details
	if err == nil {
		s.guards.remove(used...)
	}
	return err
}

const (
	// fewPieces is how many pieces a part may always have. A piece is a range of a part whose bytes
	// are in one object.
	fewPieces = 4
	// maxPartsBytes limits the total size of an upload's part records when a part with more than
	// fewPieces is added. All records must fit into the batch that completes the upload, even if
	// further parts with fewPieces each bring the upload to 10,000 parts.
	maxPartsBytes = 2 << 20
	// pageObjects roughly limits the number of objects that the parts in one reply refer to.
	pageObjects = 20_000
)

// numberOfObjects returns how many objects the parts refer to: one for each piece, or one for a
// part that is not divided into pieces.
func numberOfObjects(parts []cluster.Part) (n int) {
	for i := range parts {
		n += max(1, len(parts[i].Pieces))
	}
	return n
}

// checkPieces returns fault.NotSupported if p has many pieces, and the stored parts of its upload
// would then take more than maxPartsBytes. key and value are the store entry of p.
func checkPieces(r reader, p *cluster.Part, key, value []byte) error {
	if len(p.Pieces) <= fewPieces {
		return nil
	}
	size := len(value)
	uploadPrefix := key[:len(key)-4] // without the number of the part
	return scan(r, uploadPrefix, func(k, v []byte) error {
		if bytes.Equal(k, key) { // the old part with this number is replaced, so it does not count
			return nil
		}
		size += len(v)
		if size > maxPartsBytes {
			return fault.New(fault.NotSupported, "the parts of the upload have too many pieces")
		}
		return nil
	})
}

func checkPart(p *cluster.Part) error {
	if p.Number < 1 || p.Number > cluster.MaxParts {
		return fault.New(fault.Invalid, "part number is %d, must be 1 to %d", p.Number, cluster.MaxParts)
	}
	if err := checkContents(p); err != nil {
		return err
	}
	if err := checkTime(p.Modified); err != nil {
		return err
	}
	return checkDigest(p.ETag, p.Checksum)
}

// checkContents checks the objects of a part. A part is either one object, or at least two pieces
// that add up to its size.
func checkContents(p *cluster.Part) error {
	if len(p.Pieces) == 0 {
		return checkContent(p.Size, p.Content, cluster.MaxPutBytes)
	}
	size := int64(0)
	for i := range p.Pieces {
		piece := &p.Pieces[i]
		if err := checkContent(piece.Size, piece.Content, cluster.MaxPutBytes); err != nil {
			return err
		}
		if piece.Size == 0 {
			return fault.New(fault.Invalid, "part %d has an empty piece", p.Number)
		}
		size += piece.Size
	}
	// A part with pieces must have no link of its own in p.Content.
	n := len(p.Pieces)
	validCount := n >= 2 && n <= cluster.MaxPieces
	validSize := size == p.Size && size <= cluster.MaxPutBytes
	if !validCount || !validSize || !p.Content.IsZero() {
		return fault.New(fault.Invalid, "part %d of %d bytes has %d pieces with %d bytes", p.Number, p.Size, n, size)
	}
	return nil
}

// discardPart adds the bytes of a part to the garbage queue.
func (s *Server) discardPart(tx *store.Tx, bucket cluster.BucketID, key string, p *cluster.Part) {
	for l := range p.Objects {
		s.enqueue(tx, l.Server, table.Garbage{Kind: table.GarbageLink, Source: table.FromPart,
			Due:    s.now() + s.delayMs(),
			Bucket: bucket, ID: l.Object, Key: key})
	}
}

// ListParts implements [cluster.NameServer].
func (s *Server) ListParts(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID, after int32,
	limit int) (parts []cluster.Part, more bool, err error) {
	if err := checkUpload(bucket, key, id); err != nil {
		return nil, false, err
	}
	limit, err = checkLimit(limit)
	if err != nil {
		return nil, false, err
	}
	after = max(0, min(after, cluster.MaxParts))
	err = s.view(func(snap *store.Snapshot) error {
		objects := 0
		if err := s.checkKey(snap, bucket, key); err != nil {
			return err
		}
		if _, err := checkRunning(snap, bucket, key, id); err != nil {
			return err
		}
		it := snap.Iter(table.PartKey(bucket, key, id, after+1), table.PartKey(bucket, key, id, cluster.MaxParts+1))
		defer it.Close()
		for it.Next() {
			// The page is full by the number of parts, or by the number of their pieces.
			if len(parts) == limit || objects >= pageObjects {
				more = true
				return nil
			}
			p, err := table.DecodePart(it.Value())
			if err != nil {
				return err
			}
			parts = append(parts, p)
			objects += len(p.Pieces)
		}
		return it.Err()
	})
	if err != nil {
		return nil, false, err
	}
	return parts, more, ctx.Err()
}

// AbortUpload implements [cluster.NameServer].
func (s *Server) AbortUpload(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID) error {
	return s.abortUpload(ctx, bucket, key, id, nil)
}

// abortUpload aborts an upload for a client or for a lifecycle rule. The parameter "notes" says
// which events to queue for the abort. Only lifecycle rules pass notes.
func (s *Server) abortUpload(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID,
	notes []cluster.Note) error {
	if err := checkUpload(bucket, key, id); err != nil {
		return err
	}
	return s.change(ctx, func(tx *store.Tx) error { return s.abortIn(tx, bucket, key, id, notes) }, nil)
}

// abortIn aborts an upload in a transaction.
func (s *Server) abortIn(tx *store.Tx, bucket cluster.BucketID, key string, id cluster.UploadID,
	notes []cluster.Note) error {
	if err := s.checkKey(tx, bucket, key); err != nil {
		return err
	}
	class, err := checkRunning(tx, bucket, key, id)
	if err != nil {
		return err
	}
	tx.Frees() // an abort works even on a full disk
	usage := s.editUsage(tx, bucket, key)
	if err := s.endUpload(tx, &usage, id, class); err != nil {
		return err
	}
	if err := s.queueChange(tx, notes, cluster.ChangeAborted, bucket, &cluster.Entry{Key: key}); err != nil {
		return err
	}
	return usage.store()
}

// endUpload removes a completed or aborted upload, and subtracts it from the usage counters. The
// upload may have 10,000 parts, so these are left to the collector. The collector keeps the objects
// that are in the part table with the upload's id, and frees the others.
func (s *Server) endUpload(tx *store.Tx, usage *usageEditor, id cluster.UploadID, class uint8) error {
	size, _, err := sizeOfParts(tx, usage.bucket, usage.key, id)
	if err != nil {
		return err
	}
	// Subtract one upload, and the bytes of its parts.
	usage.upload(id, class, -1, -size)
	tx.Delete(table.UploadKey(usage.bucket, usage.key, id))
	s.enqueue(tx, manyLinks, table.Garbage{Kind: table.GarbageUpload, Source: table.FromPart,
		Due: s.now() + s.delayMs(), Bucket: usage.bucket, ID: id, Key: usage.key})
	return nil
}

// ListUploads implements [cluster.NameServer]. The uploads of a key are sorted by id. An id begins
// with the time at which the upload was created.
func (s *Server) ListUploads(ctx context.Context, r cluster.ListUploadsRequest) (page cluster.UploadPage, err error) {
	l, err := newListing(r.Bucket, r.Prefix, r.Delimiter, r.KeyMarker, r.Limit)
	if err != nil {
		return page, err
	}
	err = s.view(func(snap *store.Snapshot) error {
		// The filter "here" hides the keys of slots that this server is not to list.
		here, err := s.listedKeys(snap, r.Bucket, r.Slots)
		if err != nil {
			return err
		}
		lo, hi := l.bounds(table.TagUpload, r.KeyMarker)
		// The page may continue between two uploads of a key: just after the one in the marker.
		if !r.UploadMarker.IsZero() && l.listsAlone(r.KeyMarker) {
			lo = append(table.UploadKey(r.Bucket, r.KeyMarker, r.UploadMarker), 0)
		}
		if bytes.Compare(lo, hi) >= 0 {
			return nil
		}
		it := snap.Iter(lo, hi)
		defer it.Close()
		canceled := cancelCheck{ctx: ctx}
		for ok := it.Next(); ok; {
			if err := canceled.err(); err != nil {
				return err
			}
			_, key, rest, valid := table.SplitName(it.Key())
			if !valid || len(rest) != len(cluster.UploadID{}) {
				return table.ErrMalformed
			}
			if !here.shows(key) {
				ok = it.Next()
				continue
			}
			if l.full() {
				page.More = true
				return nil
			}

			// A common prefix is one item. Seek past all keys that begin with it.
			if cp := l.commonPrefix(key); cp != "" {
				cp = strings.Clone(cp) // do not keep the whole key in memory, which may be much longer
				page.Prefixes = append(page.Prefixes, cp)
				page.NextKey = cp
				page.NextUpload = cluster.UploadID{}
				l.count(len(cp))
				ok = seekNext(it, l.afterPrefix(table.TagUpload, cp))
				continue
			}

			// A listing shows only a few fields of the upload's template.
			id := cluster.UploadID(rest)
			u, err := table.DecodeUpload(it.Value(), key, id, table.DetailListing)
			if err != nil {
				return err
			}
			t := &u.Template
			u.Template = cluster.Entry{Owner: t.Owner, StorageClass: t.StorageClass, Checksum: t.Checksum}
			page.Uploads = append(page.Uploads, u)
			page.NextKey = key
			page.NextUpload = id
			l.count(len(key) + u.Template.ListedBytes())
			ok = it.Next()
		}
		return it.Err()
	})
	if err != nil {
		return cluster.UploadPage{}, err
	}
	if !page.More {
		page.NextKey = ""
		page.NextUpload = cluster.UploadID{}
	}
	return page, nil
}
