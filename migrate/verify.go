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

// verify reads a version at the target, and compares the bytes with its ETag. When the ETag is no
// MD5, or the copy has other parts, it compares them with the source's bytes.
func (c *copier) verify(ctx context.Context, o *object) error {
	if o.Marker {
		return nil
	}
	return retry(ctx, func() error {
		plan, err := c.to.layoutOf(ctx, o)
		if err != nil {
			return err
		}
		parts := newPartSums(plan.sizes())
		ours := md5.New()
		theirs := md5.New()
		to := io.Writer(ours)
		if partsOf(o.ETag) > 0 {
			to = io.MultiWriter(ours, parts)
		}
		copied := *o
		copied.Current = o.Current && o.ID == nullID
		if err := c.readAll(ctx, c.to, &copied, to); err != nil {
			return err
		}
		if etag := strings.ToLower(o.ETag); etag == hex.EncodeToString(ours.Sum(nil)) ||
			etag == etagOfParts(parts.all()) {
			return nil
		}
		err = c.readAll(ctx, c.from, o, theirs)
		if errors.Is(err, errOtherSize) {
			o.packed = true
			theirs.Reset()
			err = c.readAll(ctx, c.from, o, theirs)
		}
		if err == nil && !bytes.Equal(ours.Sum(nil), theirs.Sum(nil)) {
			return fault.New(fault.Corrupt, "%s has other bytes than at the source", o)
		}
		return err
	})
}

func (c *copier) readAll(ctx context.Context, s *Store, o *object, to io.Writer) error {
	from, err := s.open(ctx, o)
	if err != nil {
		return err
	}
	defer from.close()
	_, err = io.Copy(to, c.counted(from.body))
	return err
}
