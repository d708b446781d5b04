package content

import (
	"bufio"
	"context"
	"io"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// An object server needs the size of an object before its bytes, and so does encryption. But the
// size of the file in a POST form is known only when the boundary behind the file arrives. So a
// large file is stored in segments whose sizes are guessed, and a segment that the file does not
// fill is padded.
//
// The first guess comes from Content-Length, and is right if the form ends as usual. Then that
// segment is the object. Otherwise the object is made from the segments, which become garbage.
//
// Segments that are joined have guards and are never committed, so a form that is cut off leaves
// nothing behind.

// maxSegmentBytes is the largest size that is guessed for a segment without the help of
// Content-Length. So it bounds the padding.
const maxSegmentBytes = 16 << 20

// segment is a stored piece of the file of a form.
type segment struct {
	link cluster.Link
	size int64 // stored bytes, including the padding
	used int64 // how many of the stored bytes belong to the file, and are no padding
}

// Unsized is a file whose size is only known at its end.
type Unsized struct {
	File   *bufio.Reader
	Likely int64 // the size that the file probably has, or negative if unknown

	// Body must be empty at first. File is read through Body, which verifies the file, and
	// afterwards knows the file's size.
	Body *s3.Body

	// Admit returns an error if the file may not have size bytes. It is called before each segment
	// with a lower bound of the file's size, and at the end with the exact size.
	Admit func(size int64, exact bool) error
}

// StreamUnsized durably stores a file whose size is known only at its end. It stores the file in
// segments of guessed sizes, and joins them into one object unless the first guess was right.
func (s *Store) StreamUnsized(ctx context.Context, to Target, f Unsized) (Stored, error) {
	endHashing := s.HashApart(f.Body, f.Likely)
	defer endHashing()
	// Even after an error, go on to the end of this function, which frees the stored segments.
	segments, err := s.storeSegments(ctx, to, f)
	size := f.Body.Size()
	if err == nil {
		const exact = true
		err = f.Admit(size, exact)
	}
	if err == nil && len(segments) == 1 && segments[0].size == size {
		// The first guess was right, so the only segment is the object.
		return Stored{link: segments[0].link}, nil
	}

	// Join the segments, and free them whether or not that succeeds.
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

// storeSegments reads the file to its end, and stores it in segments. Even with an error it returns
// the segments that it has stored, so that the caller can free them.
func (s *Store) storeSegments(ctx context.Context, to Target, f Unsized) ([]segment, error) {
	var segments []segment
	body := f.Body
	file := body.Extend(f.File)
	for {
		// Guess the size of the next segment. Fill the file's read buffer to see what lies ahead:
		// f.File.Size is the size of that buffer. "before" is the number of bytes that are stored
		// already.
		ahead, err := f.File.Peek(f.File.Size())
		before := body.Size()
		size := int64(len(ahead))
		switch {
		case err != nil && err != io.EOF:
			return segments, err
		case size == 0:
			// The file has ended. Read its EOF through body, which verifies the file only then.
			return segments, drain(file)
		case err == io.EOF:
			// The rest of the file is in the buffer, so size is exact.
		case before == 0 && f.Likely >= size:
			// This is the first segment, so try the size that the whole file probably has.
			size = min(f.Likely, cluster.MaxPutBytes)
		default:
			// Let the segments grow quickly, so that a large file needs few of them.
			size = min(8*max(before, size), maxSegmentBytes)
		}
		// Check that the file may have at least the bytes that were seen so far.
		const exact = false
		if err := f.Admit(before+int64(len(ahead)), exact); err != nil {
			return segments, err
		}

		// Store the segment, padded with zeros if the file ends sooner than guessed.
		unread := func() bool { return body.Size() == before }
		padded := io.LimitReader(io.MultiReader(file, padding{}), size)
		link, err := s.storeOnce(ctx, to, size, padded, unread)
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

// joinSegments stores the contents of the segments, without their padding, as one object of size
// bytes.
func (s *Store) joinSegments(ctx context.Context, to Target, segments []segment, size int64) (cluster.Link, error) {
	// A single unencrypted segment only has to lose its padding, which a clone can do.
	if len(segments) == 1 && to.Cipher == nil {
		link, err := s.cloneObject(ctx, objectRange{segments[0].link, 0, size}, to)
		if err != nil || !link.IsZero() {
			return link, err
		}
	}
	read := func(ctx context.Context, w io.Writer) error { return s.readSegments(ctx, to, segments, w) }
	const canResend = true
	return s.storePiped(ctx, to, size, canResend, read, unwrapped)
}

// readSegments writes the contents of the segments to w, decrypted and without their padding.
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
