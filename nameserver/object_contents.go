package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/ops/relocate"
	"ostor/nameserver/internal/table"
)

// ContentsOf describes the bytes that object servers have for a key: the bytes of its versions, of
// their parts, and of the parts of its running uploads. It is for repairs.
func (s *Server) ContentsOf(bucket cluster.BucketID, key string) (all []relocate.Content, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		if err := s.checkKey(snap, bucket, key); err != nil {
			return err
		}

		// addVersion describes the object of a version, or each of its parts.
		addVersion := func(raw []byte) error {
			e, err := table.DecodeEntry(raw, key, table.DetailAll)
			if err != nil {
				return err
			}
			if e.PartCount == 0 {
				// Embedded objects and versions without bytes have no object server.
				if e.Content.Server != 0 {
					whole := cluster.Part{Size: e.Size, Content: e.Content, ETag: e.ETag, Checksum: e.Checksum}
					all = append(all, describeContent(&e, &whole))
				}
				return nil
			}
			return scan(snap, table.TablePrefix(bucket, key, e.Table), func(_, v []byte) error {
				parts, err := table.DecodeChunk(v, nil)
				for i := range parts {
					all = append(all, describeContent(&e, &parts[i]))
				}
				return err
			})
		}

		// Add the current version, and then the noncurrent ones.
		h, err := getHead(snap, table.NameKey(table.TagHead, bucket, key, 0))
		if err == nil && h.Entry != nil {
			err = addVersion(h.Entry)
		}
		if err == nil {
			err = scan(snap, table.NameKey(table.TagVersion, bucket, key, 0),
				func(_, v []byte) error { return addVersion(v) })
		}
		if err != nil {
			return err
		}

		// Add the parts of the running uploads.
		return scan(snap, table.NameKey(table.TagUpload, bucket, key, 0), func(k, v []byte) error {
			// The key of an upload's record ends with the upload's id.
			id := cluster.UploadID(k[len(k)-len(cluster.UploadID{}):])
			u, err := table.DecodeUpload(v, key, id, table.DetailAll)
			if err != nil {
				return err
			}
			// The store keys of the upload's parts begin with the object key and the upload's id.
			// u.Template is the entry that the completed object will have.
			return scan(snap, append(table.NameKey(table.TagPart, bucket, key, len(id)), id[:]...),
				func(_, v []byte) error {
					p, err := table.DecodePart(v)
					all = append(all, describeContent(&u.Template, &p))
					return err
				})
		})
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// describeContent describes the bytes of the part p for a repair. e is the version that has the
// part, or the template of the part's upload.
func describeContent(e *cluster.Entry, p *cluster.Part) relocate.Content {
	c := relocate.Content{Version: e.Version, Class: e.StorageClass, Part: p.Number, Size: p.Size, ETag: p.ETag,
		Checksum: p.Checksum}
	if e.Encrypted {
		c.Envelope = cluster.GetAttribute(e.Attrs, cluster.AttrSSE)
	}
	for l, size := range p.Objects {
		if e.Encrypted {
			size = cluster.StoredBytes(size)
		}
		c.Objects = append(c.Objects, cluster.Piece{Size: size, Content: l})
	}
	return c
}

// CorrectClass sets the storage class of a version whose bytes are on object servers of that class
// already. It is for repairs, and causes no event.
func (s *Server) CorrectClass(ctx context.Context, bucket cluster.BucketID, key string, version cluster.VersionID,
	class uint8) error {
	// The last argument asks for no change to be queued, so there is no event.
	return s.setClass(ctx, bucket, &dueName{key: key, version: version, class: class}, nil)
}
