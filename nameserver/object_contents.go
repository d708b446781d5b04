package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/relocate"
)

// ContentsOf describes the bytes that object servers have for a key: those of its versions, of
// their parts, and of the parts of its running uploads. It is for repairs.
func (s *Server) ContentsOf(bucket cluster.BucketID, key string) (all []relocate.Content, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		if err := s.checkKey(snap, bucket, key); err != nil {
			return err
		}
		addVersion := func(raw []byte) error {
			e, err := decodeEntry(raw, key, detailAll)
			if err != nil || e.PartCount == 0 {
				whole := cluster.Part{Size: e.Size, Content: e.Content, ETag: e.ETag, Checksum: e.Checksum}
				if err == nil && e.Content.Server != 0 {
					all = append(all, describeContent(&e, &whole))
				}
				return err
			}
			return scan(snap, tablePrefix(bucket, key, e.Table), func(_, v []byte) error {
				parts, err := decodeChunk(v, nil)
				for i := range parts {
					all = append(all, describeContent(&e, &parts[i]))
				}
				return err
			})
		}
		h, err := getHead(snap, nameKey(tagHead, bucket, key, 0))
		if err == nil && h.entry != nil {
			err = addVersion(h.entry)
		}
		if err == nil {
			err = scan(snap, nameKey(tagVersion, bucket, key, 0), func(_, v []byte) error { return addVersion(v) })
		}
		if err != nil {
			return err
		}
		return scan(snap, nameKey(tagUpload, bucket, key, 0), func(k, v []byte) error {
			id := cluster.UploadID(k[len(k)-len(cluster.UploadID{}):])
			u, err := decodeUpload(v, key, id, detailAll)
			if err != nil {
				return err
			}
			return scan(snap, append(nameKey(tagPart, bucket, key, len(id)), id[:]...), func(_, v []byte) error {
				p, err := decodePart(v)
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

// describeContent describes a part of a version, or of the template of an upload.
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
	return s.setClass(ctx, bucket, &dueName{key: key, version: version, class: class}, nil)
}
