package content

import (
	"bytes"
	"context"
	"io"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// Copy describes a copy of content.
type Copy struct {
	From     Source
	To       Target
	Progress Progress
}

// Progress is notified while the bytes of a copy pass through this process, which can take long.
type Progress interface {
	Begin()
	// Add counts bytes that were read. again is true if an earlier, failed attempt had already read
	// them.
	Add(bytes int, again bool)
	End()
}

// Copied is the result of a copy.
type Copied struct {
	Stored
	ETag     string
	Checksum cluster.Checksum
}

// Copy stores a range of an entry's content as a new object or part, with an ETag and a checksum.
//
// If it can, it lets the object servers make clones, which share the space of the bytes. A new
// object must be a single clone, while a new part may consist of several. If the source's ETag and
// checksum also apply to the copy, Copy does not even read the bytes: the object servers protect
// them with checksums of their own.
//
// algorithm is the checksum algorithm of the copy. If it is s3.ChecksumNone, the copy keeps the
// algorithm of its source. A new part keeps it only if CompleteMultipartUpload can combine such
// checksums.
//
// It returns fault.NotFound when the content is gone.
func (s *Store) Copy(ctx context.Context, c Copy, r s3.Range, algorithm s3.ChecksumAlgorithm) (Copied, error) {
	entry := c.From.Entry
	to := c.To
	// Register the copy as a download, so that the source is not freed before it is read or cloned.
	defer s.downloads.End(s.downloads.Begin(c.From.Bucket, entry))

	if algorithm == s3.ChecksumNone {
		algorithm = s3.ChecksumAlgorithm(entry.Checksum.Algorithm)
		cannotCombine := to.Part != 0 && !algorithm.FullObject()
		if algorithm == s3.ChecksumNone || cannotCombine {
			algorithm = DefaultChecksum
		}
	}

	from, err := s.findOriginal(ctx, c.From.Bucket, entry, r)
	if err != nil {
		return Copied{}, err
	}
	// Each object of the source becomes one clone. If the target cannot consist of that many
	// clones, clear from.objects, which makes copyBytes copy the bytes.
	maxObjects := cluster.MaxPieces
	if to.Part == 0 || to.Joined {
		maxObjects = 1
	}
	if !canClone(entry, to) || len(from.objects) > maxObjects {
		from.objects = nil
	}

	// Reuse the source's ETag and checksum if both suit the target. A random ETag does not suit a
	// target whose ETag must be an MD5.
	needsMD5 := to.ETag == ETagMD5
	keepsETag := from.etag != "" && (!needsMD5 || s3.IsMD5(from.etag))
	if keepsETag && from.checksum.Algorithm == cluster.ChecksumAlgorithm(algorithm) {
		// Without a function to wrap the bytes, copyBytes need not read a source that it can clone.
		kept, err := s.copyBytes(ctx, c, r, from, nil)
		if to.ETag == ETagSecret {
			// The target's ETag must reveal nothing about the bytes.
			from.etag = s3.RandomETag()
		}
		return Copied{kept, from.etag, from.checksum}, err
	}

	// Otherwise read the bytes, to compute a new ETag and checksum.
	var body *s3.Body
	kept, err := s.copyBytes(ctx, c, r, from, func(src io.Reader) io.Reader {
		body = s3.NewBody(src, s3.BodyOptions{Size: r.Length, Checksum: s3.Checksum{Algorithm: algorithm}})
		to.ETag.Prepare(body)
		return body
	})
	if err != nil {
		return Copied{}, err
	}
	return Copied{kept, to.ETag.Of(body), ChecksumOf(body.Checksum())}, nil
}

// original says where the source bytes of a copy are stored.
type original struct {
	objects []objectRange // the ranges of objects that have the bytes; nil for an embedded object

	// The ETag and the checksum are known only if the bytes are a whole object, or a whole part of
	// one. Otherwise both are empty.
	etag     string
	checksum cluster.Checksum
}

// findOriginal finds the objects on object servers that store the range r of the version e. If the
// range is the whole version or exactly one part, it also returns their ETag and checksum.
func (s *Store) findOriginal(ctx context.Context, bucket cluster.BucketID, e *cluster.Entry, r s3.Range) (
	o original, err error) {
	if e.PartCount == 0 {
		if !e.Content.Embedded() {
			o.objects = []objectRange{{e.Content, r.Offset, r.Length}}
		}
		if r.Length == e.Size {
			o.etag = e.ETag
			o.checksum = e.Checksum
		}
		return o, nil
	}

	// The version has parts. Fetch them page by page, until they cover the range.
	ns, err := s.topology.KeysFor(bucket, e.Key)
	if err != nil {
		return o, err
	}
	at := r.Offset
	end := r.Offset + r.Length
	for {
		parts, err := ns.Parts(ctx, bucket, e.Key, e.Table, at, partsPage(end-at))
		if err != nil || len(parts) == 0 {
			// Missing parts are no error here. The caller then reads the bytes, and that read
			// reports what is wrong.
			return original{}, err
		}
		if p := &parts[0]; p.Offset == r.Offset && p.Size == r.Length {
			o.etag = p.ETag
			o.checksum = p.Checksum
		}
		// A part is stored in one or more objects. "begin" is the offset in the version at which
		// the next of these objects begins.
		for i := range parts {
			begin := parts[i].Offset
			for l, size := range parts[i].Objects {
				// Take the overlap of this object with the rest of the range.
				from := max(begin, at)
				to := min(begin+size, end)
				if from < to {
					o.objects = append(o.objects, objectRange{link: l, offset: from - begin, length: to - from})
				}
				begin += size
			}
		}
		last := &parts[len(parts)-1]
		at = last.Offset + last.Size
		if at >= end {
			return o, nil
		}
	}
}

// copyBytes stores a range of an entry's content as a new object. When wrap is not nil, the bytes
// pass through the reader that it returns, which is read until io.EOF. Each attempt calls wrap.
func (s *Store) copyBytes(
	ctx context.Context, c Copy, r s3.Range, from original, wrap func(io.Reader) io.Reader,
) (Stored, error) {
	to := c.To
	mustRead := wrap != nil
	if !mustRead {
		wrap = unwrapped
	}

	// Empty and embedded content needs no object server.
	if r.Length == 0 {
		_, err := io.Copy(io.Discard, wrap(strings.NewReader("")))
		return Stored{}, err
	}
	if s.embeds(to, r.Length) {
		var small bytes.Buffer
		if err := s.Read(ctx, c.From, r.Offset, r.Length, &small); err != nil {
			return Stored{}, err
		}
		data, err := io.ReadAll(wrap(&small))
		return Stored{embed: data}, err
	}

	// Try to clone the source, unless the caller has ruled that out by clearing from.objects. The
	// variable "kept" says where the copy is stored, and stays empty unless all objects were
	// cloned.
	var kept Stored
	if from.objects != nil {
		clones, err := s.cloneObjects(ctx, from.objects, to)
		if err != nil {
			return Stored{}, err
		}
		clones = s.allCloned(ctx, clones, to)
		if len(clones) == 1 {
			kept.link = clones[0].Content
		} else {
			kept.pieces = clones
		}
	}
	cloned := !kept.link.IsZero() || kept.pieces != nil
	if cloned && !mustRead {
		return kept, nil
	}

	// Read the bytes. Without a clone they must be stored. With a clone they are read only because
	// they must pass through the function "wrap".
	read := func(ctx context.Context, w io.Writer) error { return s.Read(ctx, c.From, r.Offset, r.Length, w) }
	// The function "watch" wraps the bytes of one attempt, and reports their progress from 0.
	watched := &progressReader{progress: c.Progress}
	watch := func(body io.Reader) io.Reader {
		watched.Reader = body
		watched.read = 0
		return wrap(watched)
	}
	c.Progress.Begin()
	defer c.Progress.End()
	var err error
	if cloned {
		err = pipe(ctx, read, func(_ context.Context, body io.Reader) error { return drain(watch(body)) })
	} else {
		// Only a request that can be held tries another server after a failure.
		kept.link, err = s.storePiped(ctx, to, r.Length, canHold(ctx), read, watch)
	}
	if err != nil {
		s.dropGuard(ctx, to, kept.links()...)
		return Stored{}, err
	}
	return kept, nil
}

// drain reads a body to its end, and discards the bytes.
func drain(body io.Reader) error {
	buf, release := Buffer(SmallBytes)
	defer release()
	// Hide the ReadFrom method of io.Discard, which would ignore buf and read only 8 KiB at a time.
	_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, buf)
	return err
}

// progressReader reports the bytes that it reads.
type progressReader struct {
	io.Reader
	progress Progress
	read     int64 // bytes read in this attempt
	furthest int64 // the most bytes that any attempt has read
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.read += int64(n)
	// The second argument says whether an earlier attempt has read these bytes already.
	r.progress.Add(n, r.read <= r.furthest)
	r.furthest = max(r.furthest, r.read)
	return n, err
}
