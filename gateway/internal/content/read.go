package content

import (
	"context"
	"fmt"
	"io"

	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Source is a version whose content is read.
type Source struct {
	Bucket cluster.BucketID
	Entry  *cluster.Entry
	Cipher *sse.Key // the key of an encrypted entry, otherwise nil
}

// Lookup returns an entry. With withData it also returns the bytes of an embedded object.
func Lookup(ctx context.Context, ns cluster.Keys, r *cluster.LookupRequest, withData bool) (
	e cluster.Entry, data []byte, err error) {
	if !withData {
		e, err = ns.Lookup(ctx, *r)
		return e, nil, err
	}
	e, data, err = ns.ReadEntry(ctx, *r)
	if err == nil && e.Content.Embedded() && int64(len(data)) != e.StoredSize() {
		err = fault.New(fault.Corrupt, "gateway: got %d of the %d bytes of %q", len(data), e.StoredSize(), e.Key)
	}
	return e, data, err
}

// LookupAgain returns a version as it is now. It returns fault.NotFound if the version was replaced
// or deleted.
func (s *Store) LookupAgain(ctx context.Context, bucket cluster.BucketID, e *cluster.Entry) (cluster.Entry, error) {
	ns, err := s.topology.KeysFor(bucket, e.Key)
	if err != nil {
		return cluster.Entry{}, err
	}
	current, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: bucket, Key: e.Key, Version: e.Version})
	bucketGone := fault.KindOf(err) == fault.NoBucket
	differs := current.Version != e.Version || current.ETag != e.ETag || current.Size != e.Size
	if bucketGone || (err == nil && differs) {
		err = fault.New(fault.NotFound, "gateway: version %s of %q was replaced", e.Version, e.Key)
	}
	return current, err
}

// Read writes the bytes [offset, offset+length) of a version to w. The range must not be empty, and
// must be within the version. It returns fault.NotFound when an object server does not have the
// bytes.
func (s *Store) Read(ctx context.Context, from Source, offset, length int64, w io.Writer) error {
	bucket := from.Bucket
	e := from.Entry
	cipherKey := from.Cipher
	// Register the read as a download, so that the bytes are not freed if the version is deleted.
	defer s.downloads.End(s.downloads.Begin(bucket, e))

	// The version is a single object on an object server.
	if e.PartCount == 0 && !e.Content.Embedded() {
		if cipherKey != nil {
			offset, length, w = decrypt(sse.Content{Key: *cipherKey, Size: e.Size}, offset, length, w)
		}
		// The callback fetches the current link, in case the bytes move to another server during
		// the read.
		return s.readLink(ctx, e.Content, offset, length, w, func() (cluster.Link, error) {
			current, err := s.LookupAgain(ctx, bucket, e)
			return current.Content, err
		})
	}
	ns, err := s.topology.KeysFor(bucket, e.Key)
	if err != nil {
		return err
	}

	// The version is embedded, so the name server has its bytes.
	if e.PartCount == 0 {
		r := cluster.LookupRequest{Bucket: bucket, Key: e.Key, Version: e.Version}
		const withData = true
		_, data, err := Lookup(ctx, ns, &r, withData)
		if err != nil {
			return err
		}
		return ReadEmbedded(from, data, offset, length, w)
	}

	// The version has parts. Fetch their list page by page, and read what each adds to the range.
	for length > 0 {
		parts, err := ns.Parts(ctx, bucket, e.Key, e.Table, offset, partsPage(length))
		if err != nil {
			return fmt.Errorf("gateway: parts: %w", err)
		}
		if len(parts) == 0 {
			return fault.New(fault.Corrupt, "the parts of an object end at byte %d of %d", offset, e.Size)
		}

		// Prepare one read, a stretch, for each part that has bytes of the range.
		stretches := make([]stretch, 0, len(parts))
		for i := 0; i < len(parts) && length > 0; i++ {
			p := &parts[i]
			// "skip" is the number of bytes of the part that come before the rest of the range.
			skip := offset - p.Offset
			if skip < 0 || skip > p.Size {
				return fault.New(
					fault.Corrupt, "part %d has the bytes %d+%d, not byte %d", p.Number, p.Offset, p.Size, offset)
			}
			n := min(p.Size-skip, length)
			if n == 0 {
				continue
			}
			stretches = append(stretches, stretch{n, func(ctx context.Context, w io.Writer) error {
				at := skip
				size := n
				if cipherKey != nil {
					at, size, w = decrypt(sse.Content{Key: *cipherKey, Part: p.Number, Size: p.Size}, skip, n, w)
				}
				// The callback fetches this one part again, in case its bytes move during the read.
				return s.readPart(ctx, p, at, size, w, func() ([]cluster.Part, error) {
					return ns.Parts(ctx, bucket, e.Key, e.Table, p.Offset+skip, 1)
				})
			}})
			offset += n
			length -= n
		}
		if err := s.readStretches(ctx, stretches, w); err != nil {
			return err
		}
	}
	return nil
}

// readPart writes a range of the stored bytes of a part to w. After a failed read it calls newest,
// which fetches the part from the name server again.
func (s *Store) readPart(
	ctx context.Context, p *cluster.Part, offset, length int64, w io.Writer, newest func() ([]cluster.Part, error),
) error {
	// read reads from the link l, which belongs to the piece with the given index, or to the whole
	// part if it has no pieces.
	read := func(l cluster.Link, piece int, offset, length int64) error {
		return s.readLink(ctx, l, offset, length, w, func() (cluster.Link, error) {
			current, err := newest()
			switch {
			case err != nil || len(current) == 0:
				return cluster.Link{}, err
			case piece < len(current[0].Pieces):
				return current[0].Pieces[piece].Content, nil
			}
			return current[0].Content, nil
		})
	}
	if len(p.Pieces) == 0 {
		return read(p.Content, 0, offset, length)
	}

	// The part consists of several objects, its pieces. Read the share of each. In the loop, offset
	// is relative to the start of the current piece.
	for i := range p.Pieces {
		size := p.Pieces[i].Size
		if n := min(size-offset, length); n > 0 {
			if err := read(p.Pieces[i].Content, i, offset, n); err != nil {
				return err
			}
			offset += n
			length -= n
		}
		offset -= size
	}
	return nil
}

// decrypt translates a range of the plain text into the range of stored bytes that must be read for
// it. The writer that it returns takes these stored bytes, and writes the plain text to w.
func decrypt(c sse.Content, offset, length int64, w io.Writer) (from, size int64, to io.Writer) {
	from, size = c.Stored(offset, length)
	return from, size, c.Decrypt(w, offset, length)
}

// ReadEmbedded is [Store.Read] for an embedded object whose stored bytes [Lookup] has returned as
// data.
func ReadEmbedded(from Source, data []byte, offset, length int64, w io.Writer) error {
	if from.Cipher != nil {
		offset, length, w = decrypt(sse.Content{Key: *from.Cipher, Size: from.Entry.Size}, offset, length, w)
	}
	_, err := w.Write(data[offset:][:length])
	return err
}

// partsPage returns how many parts to request from a name server for a range of length bytes: as
// many as the range can touch, up to a limit. All parts except the last have at least MinPartBytes.
func partsPage(length int64) int {
	const partialEnds, maxPage = 2, 1000 // a range can begin and end within a part
	return int(min(length/cluster.MinPartBytes+partialEnds, maxPage))
}

// readLink writes a range of an object or part to w. The bytes can move to another object server
// meanwhile. So after an error it calls newest to get the current link, and continues with that
// link if it has changed.
func (s *Store) readLink(
	ctx context.Context, l cluster.Link, offset, length int64, w io.Writer, newest func() (cluster.Link, error),
) error {
	// out counts the bytes that w has taken, and remembers an error of w.
	out := cluster.ClientWriter{W: w}
	var repair repairWaiter
	for {
		err := s.readFrom(ctx, l, offset+out.N, length-out.N, &out)
		if err == nil || out.Err != nil || ctx.Err() != nil {
			return err
		}
		if repair.wait(ctx, l.Server, out.N, err) {
			continue
		}

		// Find out whether the bytes have moved.
		current, lookupErr := newest()
		if lookupErr != nil {
			return err
		}
		if current == l {
			s.recordLoss(l, err)
			return err
		}
		// Follow the new link only if it leads to an object server, and if bytes are left to read.
		onObjectServer := current.Server.Type() == cluster.TypeObject
		if !onObjectServer || out.N == length {
			return err
		}
		l = current
	}
}

// recordLoss records that an object cannot be read although a name refers to it, so that the status
// of the volume shows the loss.
func (s *Store) recordLoss(l cluster.Link, cause error) {
	if r, ok := s.topology.(cluster.LossRecorder); ok {
		r.RecordLoss(l, cause)
	}
}

// readFrom writes a range of the object that l refers to into w. It does not follow an object that
// has moved.
func (s *Store) readFrom(ctx context.Context, l cluster.Link, offset, length int64, w io.Writer) error {
	os, err := s.topology.ObjectServer(l.Server)
	if err != nil {
		return fmt.Errorf("gateway: object server %s: %w", l.Server, err)
	}
	if err := os.ReadObject(ctx, l.Object, offset, length, w); err != nil {
		return fmt.Errorf("gateway: read object %s on %s: %w", l.Object, l.Server, err)
	}
	return nil
}
