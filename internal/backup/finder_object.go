package backup

import (
	"context"
	"slices"

	"ostor/internal/backup/repository"
	"ostor/internal/base/verified"
	"ostor/internal/fault"
)

// savedObject implements cluster.SavedObject and cluster.VerifiedObject.
type savedObject struct {
	object
	finder *Finder
	repo   *repository.Repository
}

func (o *savedObject) CRC32C() (sum uint32, known bool) {
	if slices.ContainsFunc(o.blobs, hasNoSum) {
		return 0, false
	}
	return o.sum(), true
}

// Load returns up to n verified bytes from offset on. It stops at the end of the chunk that has the
// first byte.
func (o *savedObject) Load(ctx context.Context, offset int64, n int) (verified.Bytes, error) {
	if err := o.checkRange(offset, n); err != nil {
		return verified.Bytes{}, err
	}
	i := int(offset / chunkBytes)
	skip := int(offset % chunkBytes)
	data, err := o.chunk(ctx, i)
	if err != nil {
		return verified.Bytes{}, err
	}
	blob, wrong := verified.Whole(data, o.blobs[i].Sum)
	if wrong != nil {
		return verified.Bytes{}, fault.New(fault.NotFound, "its copy in %s has no checksum that fits", o.repo)
	}
	return blob.Range(skip, min(n, blob.Len()-skip)), nil
}

// checkRange returns fault.Invalid unless the n bytes at offset lie within the object. An empty
// range is refused too.
func (o *savedObject) checkRange(offset int64, n int) error {
	if offset < 0 || n < 1 || offset+int64(n) > o.size {
		return fault.New(fault.Invalid, "the bytes %d+%d are not in an object of %d", offset, n, o.size)
	}
	return nil
}

func (o *savedObject) ReadAt(ctx context.Context, p []byte, offset int64) error {
	if err := o.checkRange(offset, len(p)); err != nil {
		return err
	}
	for len(p) > 0 {
		data, err := o.chunk(ctx, int(offset/chunkBytes))
		if err != nil {
			return err
		}
		n := copy(p, data[offset%chunkBytes:])
		p = p[n:]
		offset += int64(n)
	}
	return nil
}

// chunk returns the bytes of the object's chunk i, from the finder's cache if possible. It returns
// fault.NotFound if the saved copy is damaged.
func (o *savedObject) chunk(ctx context.Context, i int) ([]byte, error) {
	data, err := o.finder.blobs.Get(ctx, o.blobs[i], func() ([]byte, error) {
		all, err := o.repo.Read(ctx, o.blobs[i:i+1], nil)
		if err != nil {
			return nil, err
		}
		return all[0], nil
	})
	if err != nil {
		return nil, err
	}
	if len(data) != o.bytesOf(i, i+1) {
		// The blob is lost or damaged. Drop it from the cache, because a backup may heal it. Drop
		// the cached listing too, because the repository may have been replaced.
		o.finder.blobs.Drop(o.blobs[i])
		o.finder.view.Store(nil)
		return nil, fault.New(fault.NotFound, "its copy in %s is damaged too", o.repo)
	}
	return data, nil
}
