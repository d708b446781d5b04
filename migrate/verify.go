package migrate

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"strings"

	"ostor/internal/fault"
)

// verify reads a version at the target, and compares the bytes with its ETag. If they do not match,
// because the ETag is no MD5 or the copy has other parts, it compares them with the source's bytes.
func (c *copier) verify(ctx context.Context, o *object) error {
	if o.Marker {
		return nil
	}
	return retry(ctx, func() error {
		// Hash the copy as a whole, and also part by part if it has a multipart ETag.
		plan, err := c.to.layoutOf(ctx, o)
		if err != nil {
			return err
		}
		parts := newPartSums(plan.sizes())
		ofTarget := md5.New()
		ofSource := md5.New()
		to := io.Writer(ofTarget)
		if partsOf(o.ETag) > 0 {
			to = io.MultiWriter(ofTarget, parts)
		}
		copied := *o
		// Ask the target for the version by its id, if it has one.
		copied.Current = o.Current && o.ID == nullID
		if err := c.readAll(ctx, c.to, &copied, to); err != nil {
			return err
		}
		if etag := strings.ToLower(o.ETag); etag == hex.EncodeToString(ofTarget.Sum(nil)) ||
			etag == etagOfParts(parts.all()) {
			return nil
		}

		// The ETag proves nothing, so hash the source. A reply of another size suggests that the
		// source has decompressed the object. Then ask again with o.packed set, which requests the
		// stored bytes.
		err = c.readAll(ctx, c.from, o, ofSource)
		if errors.Is(err, errOtherSize) {
			o.packed = true
			ofSource.Reset()
			err = c.readAll(ctx, c.from, o, ofSource)
		}
		if err == nil && !bytes.Equal(ofTarget.Sum(nil), ofSource.Sum(nil)) {
			return fault.New(fault.Corrupt, "%s has other bytes than at the source", o)
		}
		return err
	})
}

// readAll reads all bytes of a version from the store s, and copies them to the given writer.
func (c *copier) readAll(ctx context.Context, s *Store, o *object, to io.Writer) error {
	from, err := s.open(ctx, o)
	if err != nil {
		return err
	}
	defer from.close()
	_, err = io.Copy(to, c.counted(from.body))
	return err
}
