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

// Progress is told while the bytes of a copy pass through this process, which can take long.
type Progress interface {
	Begin()
	// Add counts bytes. again says that an attempt that has failed got as far.
	Add(bytes int, again bool)
	End()
}

// Copied is the result of a copy.
type Copied struct {
	Stored
	ETag     string
	Checksum cluster.Checksum
}

// Copy stores a range of an entry's content as a new object or part, with an ETag and a
// checksum. If it can, it lets the object servers make clones, which share the space of the bytes.
// An object can only be one clone, a part can have several pieces. If the ETag and the checksum of
// the bytes are known, too, Copy does not even read them. The object servers have checksums
// of their own. So without an algorithm, the copy keeps the checksum of its source. For a part, it
// must be one that CompleteMultipartUpload can combine.
//
// It returns fault.NotFound when the content is gone.
func (s *Store) Copy(ctx context.Context, c Copy, r s3.Range, a s3.ChecksumAlgorithm) (Copied, error) {
	e := c.From.Entry
	to := c.To
	defer s.downloads.End(s.downloads.Begin(c.From.Bucket, e)) // clones need the source too
	if a == s3.ChecksumNone {
		a = s3.ChecksumAlgorithm(e.Checksum.Algorithm)
		if a == s3.ChecksumNone || to.Part != 0 && !a.FullObject() {
			a = DefaultChecksum
		}
	}
	from, err := s.findOriginal(ctx, c.From.Bucket, e, r)
	if err != nil {
		return Copied{}, err
	}
	if n := len(from.objects); !canClone(e, to) || n > cluster.MaxPieces || n > 1 && (to.Part == 0 || to.Joined) {
		from.objects = nil
	}
	// A random ETag is replaced by an MD5 when the target bucket has MD5s.
	sameETag := from.etag != "" && (s3.IsMD5(from.etag) || to.ETag != ETagMD5)
	if sameETag && from.checksum.Algorithm == cluster.ChecksumAlgorithm(a) {
		kept, err := s.copyBytes(ctx, c, r, from, nil)
		if to.ETag == ETagSecret {
			from.etag = s3.RandomETag()
		}
		return Copied{kept, from.etag, from.checksum}, err
	}
	var body *s3.Body
	kept, err := s.copyBytes(ctx, c, r, from, func(src io.Reader) io.Reader {
		body = s3.NewBody(src, s3.BodyOptions{Size: r.Length, Checksum: s3.Checksum{Algorithm: a}})
		to.ETag.Prepare(body)
		return body
	})
	if err != nil {
		return Copied{}, err
	}
	return Copied{kept, to.ETag.Of(body), ChecksumOf(body.Checksum())}, nil
}

// original says where the bytes of a copy are.
type original struct {
	objects []objectRange // that have the bytes; nil if a name server has them

	// Of the bytes. They are only set if the bytes are a whole object, or a whole part of one.
	etag     string
	checksum cluster.Checksum
}

// findOriginal finds the objects that have the bytes of a range.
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
	ns, err := s.topology.KeysFor(bucket, e.Key)
	if err != nil {
		return o, err
	}
	for at, end := r.Offset, r.Offset+r.Length; ; {
		parts, err := ns.Parts(ctx, bucket, e.Key, e.Table, at, partsPage(end-at))
		if err != nil || len(parts) == 0 { // reading the bytes says what is wrong
			return original{}, err
		}
		if p := &parts[0]; p.Offset == r.Offset && p.Size == r.Length {
			o.etag = p.ETag
			o.checksum = p.Checksum
		}
		for i := range parts {
			begin := parts[i].Offset
			for l, size := range parts[i].Objects {
				if from, to := max(begin, at), min(begin+size, end); from < to {
					o.objects = append(o.objects, objectRange{l, from - begin, to - from})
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
	read := func(ctx context.Context, w io.Writer) error { return s.Read(ctx, c.From, r.Offset, r.Length, w) }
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
		kept.link, err = s.storePiped(ctx, to, r.Length, canHold(ctx), read, watch)
	}
	if err != nil {
		s.dropGuard(ctx, to, kept.links()...)
		return Stored{}, err
	}
	return kept, nil
}

// drain reads a body and forgets it.
func drain(body io.Reader) error {
	buf, release := Buffer(SmallBytes)
	defer release()
	_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, buf) // io.Discard itself reads 8 KiB at a time
	return err
}

// progressReader reports the bytes that it reads.
type progressReader struct {
	io.Reader
	progress Progress
	read     int64 // in this attempt
	furthest int64 // of all attempts
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.read += int64(n)
	r.progress.Add(n, r.read <= r.furthest)
	r.furthest = max(r.furthest, r.read)
	return n, err
}
