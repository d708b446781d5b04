package content

import (
	"bufio"
	"context"
	"io"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// An object server needs the size before the bytes, and so does encryption. But only a boundary
// tells where the file of a form ends. So a large file is stored in segments whose sizes are
// guessed, and a segment that the file does not fill is padded. The first guess comes from
// Content-Length, and is right if the form ends as usual: then that segment is the object.
// Otherwise the object is made from the segments, which become garbage.
//
// Segments have guards and never get a name, so a form that is cut off leaves nothing.

// maxSegmentBytes bounds the padding of a form without a length.
const maxSegmentBytes = 16 << 20

// segment is a stored piece of the file of a form.
type segment struct {
	link cluster.Link
	size int64 // with the padding
	used int64
}

// Unsized is a file whose size is only known at its end.
type Unsized struct {
	File   *bufio.Reader
	Body   *s3.Body // empty; it is extended by File, verifies it, and has its size afterwards
	Likely int64    // the size that the file probably has; negative = unknown

	// Admit returns an error when the file may not have so many bytes. It is called before each
	// segment with the size that the file has at least, and at the end with its exact size.
	Admit func(size int64, exact bool) error
}

// StreamUnsized stores a file durably.
func (s *Store) StreamUnsized(ctx context.Context, to Target, f Unsized) (Stored, error) {
	defer s.HashApart(f.Body, f.Likely)()
	segments, err := s.storeSegments(ctx, to, f)
	size := f.Body.Size()
	if err == nil {
		err = f.Admit(size, true)
	}
	if err == nil && len(segments) == 1 && segments[0].size == size {
		return Stored{link: segments[0].link}, nil
	}
	var kept Stored
	if err == nil {
		kept.link, err = s.joinSegments(ctx, to, segments, size)
	}
	links := make([]cluster.Link, len(segments))
	for i := range segments {
		links[i] = segments[i].link
	}
	s.discard(ctx, to, links...)
	return kept, err
}

// storeSegments reads the file to its end. Also with an error, it returns the segments that it has
// stored.
func (s *Store) storeSegments(ctx context.Context, to Target, f Unsized) ([]segment, error) {
	var segments []segment
	body := f.Body
	file := body.Extend(f.File)
	for {
		ahead, err := f.File.Peek(f.File.Size())
		before := body.Size()
		size := int64(len(ahead))
		switch {
		case err != nil && err != io.EOF:
			return segments, err
		case size == 0:
			return segments, drain(file) // the checks run at its end
		case err == io.EOF: // the rest is in the buffer
		case before == 0 && f.Likely >= size:
			size = min(f.Likely, cluster.MaxPutBytes)
		default:
			size = min(8*max(before, size), maxSegmentBytes)
		}
		if err := f.Admit(before+int64(len(ahead)), false); err != nil {
			return segments, err
		}
		unread := func() bool { return body.Size() == before }
		link, err := s.storeOnce(ctx, to, size, io.LimitReader(io.MultiReader(file, padding{}), size), unread)
		if err != nil {
			return segments, err
		}
		segments = append(segments, segment{link: link, size: size, used: body.Size() - before})
	}
}

// padding is an endless reader of zeros.
type padding struct{}

func (padding) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// joinSegments stores the size bytes that the segments have without their padding as one object.
func (s *Store) joinSegments(ctx context.Context, to Target, segments []segment, size int64) (cluster.Link, error) {
	if len(segments) == 1 && to.Cipher == nil {
		link, err := s.cloneObject(ctx, objectRange{segments[0].link, 0, size}, to)
		if err != nil || !link.IsZero() {
			return link, err
		}
	}
	read := func(ctx context.Context, w io.Writer) error { return s.readSegments(ctx, to, segments, w) }
	return s.storePiped(ctx, to, size, true, read, unwrapped)
}

// readSegments writes the file that the segments have to w.
func (s *Store) readSegments(ctx context.Context, to Target, segments []segment, w io.Writer) error {
	for _, seg := range segments {
		offset := int64(0)
		length := seg.used
		out := w
		if to.Cipher != nil {
			offset, length, out = decrypt(to.format(seg.size), 0, seg.used, w)
		}
		if err := s.readFrom(ctx, seg.link, offset, length, out); err != nil {
			return err
		}
	}
	return nil
}
