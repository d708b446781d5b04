package fullbackup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"ostor/internal/archive"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/relocate"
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
	link *cluster.Link // in its item
	size int64
	refs []archive.Ref // in its entry
}

func chunksOf(size int64) int { return int((size + chunkBytes - 1) / chunkBytes) }

// objectsOf divides the blobs of an entry among the objects of its item.
func objectsOf(it *nameserver.Item, refs []archive.Ref) (all []object, err error) {
	if len(refs) == 0 && len(it.Data) > 0 {
		return nil, nil
	}
	for link, size := range it.Objects {
		n := chunksOf(size)
		if size <= 0 || n > len(refs) {
			return nil, fault.New(fault.Corrupt, "the backup of %q has too few contents", it.Entry.Key)
		}
		all, refs = append(all, object{link, size, refs[:n]}), refs[n:]
	}
	return all, nil
}

// origin identifies a chunk, also after ostor has moved its object.
func (o *object) origin(chunk int) (id archive.Origin) {
	lineage := relocate.LineageOf(o.link.Object)
	binary.LittleEndian.PutUint16(id[copy(id[:], lineage[:]):], uint16(chunk))
	binary.LittleEndian.PutUint32(id[len(lineage)+2:], uint32(o.size))
	return id
}

// bytesOf returns the size of the chunks from first to end-1.
func (o *object) bytesOf(first, end int) int {
	return int(min(int64(end)*chunkBytes, o.size) - int64(first)*chunkBytes)
}

// read fills buffer with the bytes from a chunk on. It reports false if they are lost.
func (v *volume) read(ctx context.Context, l cluster.Link, chunk int, buffer []byte) (ok bool, err error) {
	err = patiently(ctx, func() error {
		server, err := v.ObjectServer(l.Server)
		if err != nil {
			return err
		}
		return server.ReadObject(ctx, l.Object, int64(chunk)*chunkBytes, int64(len(buffer)),
			bytes.NewBuffer(buffer[:0]))
	})
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.Corrupt || kind == fault.Invalid {
		return false, nil
	}
	return err == nil, err
}

// lookup returns a version as the store has it now, or nil.
func (v *volume) lookup(ctx context.Context, q cluster.LookupRequest) (it *nameserver.Item, err error) {
	keys, err := v.KeysFor(q.Bucket, q.Key)
	if err != nil {
		return nil, err
	}
	it = &nameserver.Item{In: q.Bucket}
	err = patiently(ctx, func() (err error) {
		it.Entry, it.Data, err = keys.ReadEntry(ctx, q)
		return err
	})
	for offset := int64(0); err == nil && it.Entry.PartCount > 0 && offset < it.Entry.Size; {
		var parts []cluster.Part
		if parts, err = keys.Parts(ctx, q.Bucket, q.Key, it.Entry.Table, offset, 0); len(parts) == 0 {
			break
		}
		it.Parts, offset = append(it.Parts, parts...), parts[len(parts)-1].Offset+parts[len(parts)-1].Size
	}
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.NoBucket {
		return nil, nil
	}
	return it, err
}

// supply implements archive.Supply. Only an object of the same lineage has the same bytes.
func (v *volume) supply(ctx context.Context, e *archive.Entry, i int) (origin archive.Origin, data []byte, err error) {
	it, err := nameserver.DecodeItem(e.Key, e.Value)
	if err != nil {
		return origin, nil, err
	}
	objects, err := objectsOf(it, e.Refs)
	for len(objects) > 0 && i >= len(objects[0].refs) {
		objects, i = objects[1:], i-len(objects[0].refs)
	}
	if len(objects) == 0 {
		return origin, nil, err
	}
	o := &objects[0]
	origin, data = o.origin(i), make([]byte, o.bytesOf(i, i+1))
	if desc := v.Volume(); slices.Contains(desc.Objects(), o.link.Server) {
		if ok, err := v.read(ctx, *o.link, i, data); ok || err != nil {
			return origin, data, err
		}
	}
	now, err := v.lookup(ctx, cluster.LookupRequest{Bucket: it.In, Key: it.Entry.Key, Version: it.Entry.Version})
	for link, size := range cmp.Or(now, &nameserver.Item{}).Objects {
		if err != nil || (&object{link: link, size: size}).origin(i) != origin {
			continue
		}
		if link.Embedded() {
			return origin, now.Data, nil
		}
		if ok, err := v.read(ctx, *link, i, data); ok || err != nil {
			return origin, data, err
		}
	}
	return origin, nil, err
}
