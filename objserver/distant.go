package objserver

import (
	"context"
	"io"

	"ostor/internal/base/frames"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
)

// Distant is an object server on another host, whose files this process does not read. It caches
// large objects that are read repeatedly, so that their bytes stop crossing the network. It sends
// all other calls to its Remote.
type Distant struct {
	Remote
	cache *ReadCache
}

// NewDistant wraps a remote object server, so that repeated reads use a cache in this process.
func NewDistant(to Remote, cache *ReadCache) *Distant { return &Distant{Remote: to, cache: cache} }

// ReadObjects implements cluster.BatchReader.
func (d *Distant) ReadObjects(ctx context.Context, objects []cluster.SizedObject, p []byte) (int, error) {
	return cluster.ReadObjects(ctx, d.Remote, objects, p)
}

// ReadObject implements cluster.ObjectServer. The first read of a range goes straight to the
// server. A repeated read first calls StatObject, so that it never serves a deleted object from the
// cache.
func (d *Distant) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	if length < minFrameBytes || !d.cache.seenBefore(frameKey{object: id, offset: offset}) {
		return d.Remote.ReadObject(ctx, id, offset, length, w)
	}
	info, err := d.StatObject(ctx, id)
	if err != nil {
		return err
	}
	if offset < 0 || length > info.Size-offset { // let the server report the invalid range
		return d.Remote.ReadObject(ctx, id, offset, length, w)
	}

	// Send each frame that the cache has from there. Let the server send the gaps between them to
	// r, which passes the bytes on to the client and caches them.
	r := &repeatedRead{cache: d.cache, id: id, info: info, at: offset, end: offset + length, client: w}
	defer r.dropFrame()
	for r.at < r.end && err == nil {
		if f := d.cache.get(r.keyAt(r.at)); f != nil {
			err = r.sendCached(f)
		} else {
			err = d.Remote.ReadObject(ctx, id, r.at, r.nextCached()-r.at, r)
		}
		// Between two steps, stop if ctx has ended.
		if err == nil && r.at < r.end {
			err = context.Cause(ctx)
		}
	}
	return err
}

// repeatedRead sends a range to a client, from the cache or from the server.
type repeatedRead struct {
	cache   *ReadCache
	id      cluster.ObjectID
	info    cluster.ObjectInfo
	at, end int64 // the part of the range that is not sent yet, as offsets in the object
	client  io.Writer
	filling *frame // the cache frame that gets the bytes from the server; nil if they are not cached
}

// keyAt returns the key of the frame that contains the byte at an offset of the object.
func (r *repeatedRead) keyAt(offset int64) frameKey {
	return frameKey{object: r.id, size: r.info.Size, crc: r.info.CRC32C, offset: offset - offset%frameBytes}
}

// frameEnd returns where the current frame ends in the object.
func (r *repeatedRead) frameEnd() int64 { return min(r.keyAt(r.at).offset+frameBytes, r.info.Size) }

// nextCached returns the offset in the object of the next frame that is in the cache, after the
// current one. If the range has no such frame, it returns the end of the range.
func (r *repeatedRead) nextCached() int64 {
	at := r.frameEnd()
	for at < r.end && !r.cache.has(r.keyAt(at)) {
		at += frameBytes
	}
	return min(at, r.end)
}

// sendCached sends the client the bytes that it wants from the cached frame f, and releases f.
func (r *repeatedRead) sendCached(f *frame) error {
	defer r.cache.release(f)
	data := f.data.Range(int(r.at%frameBytes), int(min(r.frameEnd(), r.end)-r.at))
	n, err := r.client.Write(data.Data())
	r.at += int64(n)
	return err
}

// Write passes bytes of the server on to the client, and fills frames with them.
func (r *repeatedRead) Write(p []byte) (int, error) {
	n, err := r.client.Write(p)
	for rest := p[:n]; len(rest) > 0; {
		inFrame := min(int64(len(rest)), r.frameEnd()-r.at)
		r.fill(rest[:inFrame])
		rest = rest[inFrame:]
	}
	return n, err
}

// fill advances the read by p, which lies within the current frame. If that frame is being cached,
// fill copies p to it, and adds it to the cache once it is complete.
func (r *repeatedRead) fill(p []byte) {
	// Begin to cache a frame only at its first byte, if the range covers it, and it is not too
	// short.
	end := r.frameEnd()
	readsWholeFrame := r.at%frameBytes == 0 && end <= r.end
	if readsWholeFrame && end-r.at >= minFrameBytes {
		r.beginFrame()
	}
	f := r.filling
	if f != nil {
		copy(f.memory[r.at%frameBytes:], p)
	}
	r.at += int64(len(p))
	if f != nil && r.at == end {
		// The server has verified these bytes before it sent them.
		r.cache.keep(f, verified.ByServer(f.memory[:end-f.key.offset]))
		r.dropFrame()
	}
}

// beginFrame sets r.filling to a new frame, if there is memory and the cache admits the frame.
func (r *repeatedRead) beginFrame() {
	memory := frames.Alloc()
	if memory == nil {
		return
	}
	const readBefore = true // only repeated reads get here
	r.filling = r.cache.admit(r.keyAt(r.at), readBefore)
	if r.filling == nil {
		frames.Free(memory)
		return
	}
	r.filling.memory = memory
}

// dropFrame releases the frame that is being filled, if there is one.
func (r *repeatedRead) dropFrame() {
	if r.filling != nil {
		r.cache.release(r.filling)
		r.filling = nil
	}
}
