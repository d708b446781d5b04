package backup

import (
	"context"
	"errors"

	"ostor/internal/backup/repository"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// The repository asks the healer for each lost blob. The store may have changed since the snapshot,
// so the healer looks for the bytes in this order:
//
//  1. The saved object itself, if the store still has its server.
//  2. An object in the same version that has the same lineage, which is the part of an id that
//     ostor's moves and restores keep.
//  3. The object at the same position in that version, if the version has the same time, size and
//     ETag.
//
// Finding a candidate proves nothing. Bytes from an object server are handed over only if a
// checksum confirms them, because wrong bytes under an old blob number would spoil every snapshot
// that has the blob. If no bytes are confirmed, the blob stays lost, and that is no error.

// healer reads contents from the store again when the repository has lost them.
type healer struct {
	*run

	// link is the last object that was read whole because its entry has no sums, and sums has the
	// CRC32C of each of its chunks. sums is nil if the store has lost that object.
	link cluster.Link
	sums []uint32
}

// supply reads the bytes of the lost blob e.Blobs[i] from the volume with the given id. It returns
// no bytes if the store no longer has them. It implements repository.Supply.
func (h *healer) supply(ctx context.Context, id cluster.ServiceID, e *repository.Entry, i int) (
	sourceID repository.SourceID, data []byte, err error) {
	h.bar.Title("healing earlier backups")
	v := h.volumes[id]
	if v == nil {
		return sourceID, nil, nil
	}
	it, objects, err := decode(e)
	if err != nil {
		return sourceID, nil, err
	}

	// Find the object that has the blob, and make i the index of the blob within that object.
	at := 0
	for ; at < len(objects) && i >= len(objects[at].blobs); at++ {
		i -= len(objects[at].blobs)
	}
	if at == len(objects) {
		return sourceID, nil, nil
	}
	saved := objects[at]
	sourceID = saved.sourceID(i)

	// Try the saved object itself.
	if v.hasServer(saved.link.Server) {
		if data, err := h.readChunk(ctx, v, &saved, i); !errors.Is(err, errLost) {
			return sourceID, data, err
		}
	}

	// Try the objects that the same version has in the store now. A candidate has the same lineage
	// as the saved object, or the same position in an unchanged version.
	now, err := v.lookup(ctx, cluster.LookupRequest{Bucket: it.In, Key: it.Entry.Key, Version: it.Entry.Version})
	if err != nil || now == nil {
		return sourceID, nil, err
	}
	sameVersion := it.Upload == nil && fingerprintOf(&it.Entry) == fingerprintOf(&now.Entry)
	position := 0
	for link, size := range now.Objects {
		o := object{link, size, saved.blobs}
		sameLineage := o.sourceID(i) == sourceID
		samePosition := sameVersion && position == at && size == saved.size
		same := sameLineage || samePosition
		position++
		switch {
		case same && link.Embedded() && checksumOf(now).allows(now.Data):
			// The name server has the bytes itself, and they match the entry's checksum, if it has
			// one.
			return sourceID, now.Data, nil
		case same && !link.Embedded():
			if data, err := h.readChunk(ctx, v, &o, i); !errors.Is(err, errLost) {
				return sourceID, data, err
			}
		}
	}
	return sourceID, nil, nil
}

// readChunk reads one chunk of an object from the store. It returns errLost unless a checksum
// confirms the bytes: the sum in the entry, or else the sum of the object server.
func (h *healer) readChunk(ctx context.Context, v *volume, o *object, i int) ([]byte, error) {
	data := make([]byte, o.bytesOf(i, i+1))
	want := o.blobs[i].Sum
	// Zero means that the entry has no sum for this blob.
	if want == 0 {
		if err := h.learnSums(ctx, v, o); err != nil {
			return nil, err
		}
		want = h.sums[i]
	}
	if err := h.countRead(ctx, len(data)); err != nil {
		return nil, err
	}
	if err := v.read(ctx, *o.link, i, data); err != nil {
		return nil, err
	}
	if checksum.CRC32C(data) != want {
		return nil, errLost
	}
	return data, nil
}

// learnSums sets h.sums for an object whose entry has no sums, as in format version 1. The object
// server has only a sum of the whole object. So learnSums reads and verifies the whole object once,
// and keeps the sums of its chunks for the next blobs.
func (h *healer) learnSums(ctx context.Context, v *volume, o *object) error {
	// Read the object, unless the last call has done that.
	if h.link != *o.link {
		var sums []uint32
		err := v.readAll(ctx, o, make([]byte, o.bytesOf(0, rangeChunks)), func(_ int, data []byte) error {
			sums = append(sums, checksum.CRC32C(data))
			return h.countRead(ctx, len(data))
		})
		if errors.Is(err, errLost) {
			sums = nil
		} else if err != nil {
			return err
		}
		h.link = *o.link
		h.sums = sums
	}
	if h.sums == nil {
		return errLost
	}
	return nil
}

// decode returns the item of an entry, and its objects.
func decode(e *repository.Entry) (*nameserver.Item, []object, error) {
	it, err := nameserver.DecodeItem(e.Key, e.Value)
	if err != nil {
		return nil, nil, err
	}
	objects, err := objectsOf(it, e.Blobs)
	if err != nil {
		return nil, nil, err
	}
	return it, objects, nil
}
