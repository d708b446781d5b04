package migrate

import (
	"bytes"
	"context"
	"crypto/md5"
	"hash"
	"io"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"

	"ostor/internal/fault"
)

// copyParts copies an object as a multipart upload that begins with the headers h. Each piece of
// the plan is a range at the source, and a part at the target. The upload is completed only after
// the bytes are checked.
func (c *copier) copyParts(ctx context.Context, from *original, h http.Header, plan layout, sum checksum) error {
	o := from.object
	// complete has the headers of the request that completes the upload. verified says whether
	// something other than the ETag vouches for the bytes, and kept whether the copy keeps the
	// source's checksum.
	complete := from.identity()
	verified, kept := sum.forUpload(h, complete, plan, partsOf(from.etag()))
	t := &transfer{copier: c, from: from, plan: plan, parts: make([]uploadedPart, len(plan.pieces)),
		sums: make([][]byte, len(plan.pieces))}

	// If the ETag is the MD5 of the whole object, compute that MD5 during the copy.
	want := from.md5()
	if o.stored != nil { // the drive has verified the bytes
		want = nil
		verified = true
	}
	if want != nil {
		t.whole = md5.New()
	}
	// sameParts says whether the copy has the parts of the original. An original without parts has
	// none to lose.
	sameParts := plan.isOriginal() || partsOf(from.etag()) == 0
	err := c.upload(ctx, o, h, complete, func(id string) ([]uploadedPart, error) {
		if err := t.run(ctx, id); err != nil {
			return nil, err
		}

		// Check the bytes before the upload is completed. The variable "sums" has the MD5s of the
		// source's parts, one after the other. The ETag of a multipart object is computed from
		// them.
		sums := bytes.Join(t.sums, nil)
		switch {
		case etagOfParts(sums) == from.etag():
			// The ETag confirms a guessed layout. If each piece is exactly one part of the source,
			// the copy has the original parts after all, and so the same checksum if the upload has
			// asked for one.
			if plan.guessed && len(sums) == md5.Size*len(plan.pieces) {
				sameParts = true
				kept = kept || h.Get("X-Amz-Checksum-Algorithm") != ""
			}
		case want != nil && bytes.Equal(want, t.whole.Sum(nil)), verified:
			// The MD5 of the whole object matches, or a checksum or a drive vouches for the bytes.
		case want != nil && !c.mayBeNoMD5(o):
			return nil, fault.New(fault.Corrupt, damagedReason)
		case want != nil || !plan.guessed:
			// The ETag should have matched. A second read tells a random ETag from damage in
			// transit.
			return t.parts, c.confirm(ctx, from, plan, sums)
		}
		return t.parts, nil
	})

	// Report what the copy could not keep.
	if err == nil && !sameParts {
		c.noteFew(o.finding("parts", "the source does not say where the parts end, or ostor cannot have parts of "+
			"their size. The copy has the same bytes and ETag, but other parts"), fewFindings)
	}
	if err == nil && !kept {
		c.noteFew(o.finding("checksum", "the copy has other parts than the source, so it cannot have the same "+
			sum.algorithm.String()), fewFindings)
	}
	return err
}

// confirm checks bytes that do not match their object's ETag. Either they were damaged in transit,
// or the ETag is no MD5. confirm reads the object a second time, and returns an error if the bytes
// differ. It skips this read once several objects of the bucket have proved to have such ETags.
// sums has the MD5s of the parts in the plan, from the first read.
func (c *copier) confirm(ctx context.Context, from *original, plan layout, sums []byte) error {
	if from.stored != nil { // the drive has verified the bytes
		return nil
	}
	etagLooksLikeMD5 := partsOf(from.etag()) > 0 || from.md5() != nil
	if from.isEncrypted() || !etagLooksLikeMD5 || c.hasRandomETags(from.bucket) {
		return nil
	}

	const ranges = false // the whole object is read, so no Range header is needed
	body, err := from.read(ctx, 0, from.Size, ranges)
	if err != nil {
		return err
	}
	defer body.close()
	again := newPartSums(plan.sizes())
	if _, err := io.Copy(again, body); err != nil {
		return err
	}
	if !bytes.Equal(again.all(), sums) {
		return fault.New(fault.Corrupt, "the source sends other bytes for %s each time", from.object)
	}
	c.noteFew(from.finding("ETag", noMD5Reason), fewFindings)
	return nil
}

// transfer copies the pieces of one object into an upload.
type transfer struct {
	*copier
	from  *original
	plan  layout
	parts []uploadedPart
	sums  [][]byte  // for each piece, the MD5s of the source's parts in it
	whole hash.Hash // the MD5 of the pieces so far; nil if the ETag is not the object's MD5
}

// run copies all pieces into the upload with the given id, in parallel if it can. It copies them in
// order, from one reply, if the source does not serve ranges, or if the MD5 of the whole object is
// needed.
func (t *transfer) run(ctx context.Context, id string) error {
	pieces := t.plan.pieces
	ranges := len(pieces) > 1 && t.from.hasRanges(ctx)
	inOrder := len(pieces) // how many pieces are copied one after the other
	// t.whole is set if the MD5 of the whole object is needed.
	if ranges && t.whole == nil {
		inOrder = 1 // the first piece comes from the reply that is already open
	}
	for i := range inOrder {
		if err := retry(ctx, func() error { return t.copyNext(ctx, id, i, ranges) }); err != nil {
			return err
		}
	}
	t.from.close()

	// Copy the other pieces in parallel, each with its own range request. The semaphore
	// t.copier.parts limits how many run at once.
	all, ctx := errgroup.WithContext(ctx)
	for i := inOrder; i < len(pieces); i++ {
		select {
		case t.copier.parts <- struct{}{}:
		case <-ctx.Done():
			if err := all.Wait(); err != nil {
				return err
			}
			return ctx.Err()
		}
		all.Go(func() error {
			defer func() { <-t.copier.parts }()
			return retry(ctx, func() error {
				// The last argument asks for a range request.
				body, err := t.from.read(ctx, pieces[i].offset, pieces[i].size, true)
				if err != nil {
					return err
				}
				defer body.close()
				t.parts[i], t.sums[i], err = t.putPart(ctx, t.from.object, id, pieces[i], body)
				return err
			})
		})
	}
	return all.Wait()
}

// copyNext copies piece i from the source's open reply into the upload with the given id. After an
// error it closes the reply, and the next try opens a new one. ranges says whether the source
// serves ranges.
func (t *transfer) copyNext(ctx context.Context, id string, i int, ranges bool) (err error) {
	p := t.plan.pieces[i]
	from := t.from
	if from.body == nil {
		from.body, err = from.read(ctx, p.offset, from.Size-p.offset, ranges)
		if err != nil {
			return err
		}
	}
	body := io.LimitReader(from.body, p.size)
	whole := t.whole
	if whole != nil { // hash into a clone, so that a failed try leaves t.whole unchanged
		whole, err = whole.(hash.Cloner).Clone()
		if err != nil {
			return err
		}
		body = io.TeeReader(body, whole)
	}
	t.parts[i], t.sums[i], err = t.putPart(ctx, from.object, id, p, body)
	if err != nil {
		from.close()
		return err
	}
	t.whole = whole
	return nil
}

// partSums computes the MD5 of each part of the bytes that are written to it.
type partSums struct {
	left []int64 // how many bytes the current part and each later part still need
	md5  hash.Hash
	done []byte // the MD5s of the complete parts, one after the other
}

func newPartSums(sizes []int64) *partSums {
	return &partSums{left: slices.Clone(sizes), md5: md5.New()}
}

// Write hashes b, and finishes each part whose end it reaches. It ignores bytes after the last
// part.
func (s *partSums) Write(b []byte) (int, error) {
	// s.left has the number of bytes that each remaining part still lacks, and s.done the MD5s of
	// the finished parts.
	for rest := b; len(s.left) > 0; {
		n := min(int64(len(rest)), s.left[0])
		_, _ = s.md5.Write(rest[:n]) // never fails
		rest = rest[n:]
		s.left[0] -= n
		if s.left[0] > 0 {
			break
		}
		s.done = s.md5.Sum(s.done)
		s.left = s.left[1:]
		s.md5.Reset()
	}
	return len(b), nil
}

// all returns the MD5s of the complete parts, one after the other.
func (s *partSums) all() []byte {
	_, _ = s.Write(nil) // completes the parts of size 0
	return s.done
}
