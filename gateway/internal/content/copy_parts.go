package content

import (
	"context"
	"slices"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// CopyParts copies a multipart object part by part, so that the copy has the same parts. Amazon
// joins the parts and computes an MD5 of all bytes, but for that every byte would have to be read.
//
// It returns fault.NotFound when a part is gone.
func (s *Store) CopyParts(ctx context.Context, c Copy) (Copied, error) {
	e := c.From.Entry
	to := c.To
	// Register the whole copy as one download, so that the source is not freed meanwhile. Only long
	// downloads are reported to the name servers, and the read of a single part would be too short
	// for that.
	defer s.downloads.End(s.downloads.Begin(c.From.Bucket, e))
	parts, err := s.allParts(ctx, c.From.Bucket, e)
	if err != nil {
		return Copied{}, err
	}

	// Each copy begins as its source part without any objects, and gets clones if possible.
	copies := slices.Clone(parts)
	for i := range copies {
		copies[i].SetObjects(nil)
	}
	if canClone(e, to) {
		err = s.cloneParts(ctx, parts, copies, to)
	}

	// Copy the bytes of the parts that were not cloned. The first error, also one from cloning,
	// skips all further work, and is handled at the end, where the guards are dropped.
	sameETags := true
	for i := 0; i < len(copies) && err == nil; i++ {
		p := &copies[i]
		cloned := !p.Content.IsZero() || p.Pieces != nil
		if p.Size == 0 || cloned {
			continue
		}
		c.To.Part = p.Number
		var done Copied
		r := s3.Range{Offset: p.Offset, Length: p.Size}
		done, err = s.Copy(ctx, c, r, s3.ChecksumAlgorithm(p.Checksum.Algorithm))
		sameETags = sameETags && done.ETag == p.ETag
		p.Content = done.link
		p.Pieces = done.pieces
		p.ETag = done.ETag
		p.Checksum = done.Checksum
	}

	// The copy keeps the source's ETag, unless the ETag of a part has changed.
	etag := e.ETag
	if err == nil && !sameETags {
		etag, err = multipartETag(copies)
	}
	if err != nil {
		s.dropGuard(ctx, to, linksOf(copies...)...)
		return Copied{}, err
	}
	return Copied{Stored{parts: copies}, etag, e.Checksum}, nil
}

// allParts returns the parts of an object.
func (s *Store) allParts(ctx context.Context, bucket cluster.BucketID, e *cluster.Entry) ([]cluster.Part, error) {
	ns, err := s.topology.KeysFor(bucket, e.Key)
	if err != nil {
		return nil, err
	}
	var parts []cluster.Part
	for offset := int64(0); ; offset = parts[len(parts)-1].Offset {
		const defaultLimit = 0
		page, err := ns.Parts(ctx, bucket, e.Key, e.Table, offset, defaultLimit)
		if err != nil {
			return nil, err
		}
		// Ask for each page at the offset of the last known part, and not behind it. Otherwise an
		// empty last part would be missed. So each page begins with the last known part again,
		// which must be stored only once.
		before := max(1, len(parts))
		parts = append(parts[:before-1], page...)
		if len(parts) == int(e.PartCount) {
			return parts, nil
		}
		// The page has brought no new part, although parts are missing.
		if len(parts) <= before {
			return nil, fault.New(fault.Corrupt, "gateway: %q has %d of %d parts", e.Key, len(parts), e.PartCount)
		}
	}
}

// multipartETag returns the ETag of an object with these parts.
func multipartETag(parts []cluster.Part) (string, error) {
	etags := make([]string, len(parts))
	for i := range parts {
		etags[i] = parts[i].ETag
	}
	return s3.MultipartETag(etags)
}
