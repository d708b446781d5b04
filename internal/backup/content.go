package backup

import (
	"context"
	"encoding/binary"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"
	"ostor/nameserver"
)

const (
	// chunkBytes is the size of each blob of an object, except for the last blob. Clients copy
	// parts at multiples of this size, so a copy has the same blobs as its source.
	chunkBytes = 1 << 20

	// rangeChunks is how many chunks are read with one request.
	rangeChunks = 4

	// inlineBytes is the size up to which an embedded object is saved inside its entry. It then
	// needs no blob, and takes no room in the repository's index.
	inlineBytes = 512
)

// object is the stored bytes of a version, a part or a piece.
type object struct {
	link  *cluster.Link // points into the nameserver.Item that has the object
	size  int64
	blobs []repository.Blob // the object's share of Entry.Blobs, in the same memory
}

// chunksOf returns how many chunks an object of this size has. The last chunk may be shorter.
func chunksOf(size int64) int { return int((size + chunkBytes - 1) / chunkBytes) }

// objectsOf divides the blobs of an entry among the objects of its item. An item that has its bytes
// inline has no blobs and no objects here.
func objectsOf(it *nameserver.Item, blobs []repository.Blob) (all []object, err error) {
	if len(blobs) == 0 && len(it.Data) > 0 {
		return nil, nil
	}
	// Each object takes as many blobs from the front as it has chunks.
	for link, size := range it.Objects {
		n := chunksOf(size)
		if size <= 0 || n > len(blobs) {
			return nil, fault.New(fault.Corrupt, "the backup of %q has too few contents", it.Entry.Key)
		}
		all = append(all, object{link, size, blobs[:n]})
		blobs = blobs[n:]
	}
	return all, nil
}

// sourceID returns the id of one chunk of the object. The id stays the same when ostor moves the
// object. The bytes of an object never change, so a chunk with a known source id need not be read
// again.
func (o *object) sourceID(chunk int) (id repository.SourceID) {
	// The id consists of the lineage (the part of the object's id that a move keeps), the number of
	// the chunk in 2 bytes, and the object's size in 4 bytes.
	lineage := relocate.LineageOf(o.link.Object)
	copy(id[:], lineage[:])
	binary.LittleEndian.PutUint16(id[len(lineage):], uint16(chunk))
	binary.LittleEndian.PutUint32(id[len(lineage)+2:], uint32(o.size))
	return id
}

// bytesOf returns the size of the chunks from first to end-1.
func (o *object) bytesOf(first, end int) int {
	return int(min(int64(end)*chunkBytes, o.size) - int64(first)*chunkBytes)
}

// lacks reports whether the store had lost some of the object.
func (o *object) lacks() bool { return (&repository.Entry{Blobs: o.blobs}).Lacks() }

// lookup returns a version as the store has it now, with all its parts. It returns nil if the
// version does not exist.
func (v *volume) lookup(ctx context.Context, q cluster.LookupRequest) (it *nameserver.Item, err error) {
	keys, err := v.KeysFor(q.Bucket, q.Key)
	if err != nil {
		return nil, err
	}
	it = &nameserver.Item{In: q.Bucket}
	err = v.withRetries(ctx, func() (err error) {
		it.Entry, it.Data, err = keys.ReadEntry(ctx, q)
		return err
	})

	// If the version has parts, fetch them page by page.
	const defaultLimit = 0
	for offset := int64(0); err == nil && it.Entry.PartCount > 0 && offset < it.Entry.Size; {
		var parts []cluster.Part
		parts, err = keys.Parts(ctx, q.Bucket, q.Key, it.Entry.Table, offset, defaultLimit)
		if len(parts) == 0 {
			break
		}
		it.Parts = append(it.Parts, parts...)
		offset = parts[len(parts)-1].Offset + parts[len(parts)-1].Size
	}
	// The error comes from the read of the entry or of its parts.
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.NoBucket {
		return nil, nil
	}
	return it, err
}
