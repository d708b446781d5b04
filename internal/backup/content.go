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
	// chunkBytes is the size of all blobs of an object but the last. Clients copy parts at
	// multiples of it, so their copies have the same blobs.
	chunkBytes = 1 << 20
	// rangeChunks are read together.
	rangeChunks = 4
	// inlineBytes is the size up to which an embedded object stays with its name, where it needs no
	// label and no index.
	inlineBytes = 512
)

// object is the bytes of a version, a part or a piece, as they are stored.
type object struct {
	link  *cluster.Link // in its item
	size  int64
	blobs []repository.Blob // in its entry
}

func chunksOf(size int64) int { return int((size + chunkBytes - 1) / chunkBytes) }

// objectsOf divides the blobs of an entry among the objects of its item. An item that has its bytes
// inline has no blobs and no objects here.
func objectsOf(it *nameserver.Item, blobs []repository.Blob) (all []object, err error) {
	if len(blobs) == 0 && len(it.Data) > 0 {
		return nil, nil
	}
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

// sourceID identifies a chunk, also after ostor has moved its object. The bytes of an object never
// change, so a chunk with a known source id need not be read again.
func (o *object) sourceID(chunk int) (id repository.SourceID) {
	lineage := relocate.LineageOf(o.link.Object)
	binary.LittleEndian.PutUint16(id[copy(id[:], lineage[:]):], uint16(chunk))
	binary.LittleEndian.PutUint32(id[len(lineage)+2:], uint32(o.size))
	return id
}

// bytesOf returns the size of the chunks from first to end-1.
func (o *object) bytesOf(first, end int) int {
	return int(min(int64(end)*chunkBytes, o.size) - int64(first)*chunkBytes)
}

// lacks reports whether the store had lost some of the object.
func (o *object) lacks() bool { return (&repository.Entry{Blobs: o.blobs}).Lacks() }

// lookup returns a version as the store has it now, or nil.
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
	for offset := int64(0); err == nil && it.Entry.PartCount > 0 && offset < it.Entry.Size; {
		var parts []cluster.Part
		parts, err = keys.Parts(ctx, q.Bucket, q.Key, it.Entry.Table, offset, 0)
		if len(parts) == 0 {
			break
		}
		it.Parts = append(it.Parts, parts...)
		offset = parts[len(parts)-1].Offset + parts[len(parts)-1].Size
	}
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.NoBucket {
		return nil, nil
	}
	return it, err
}
