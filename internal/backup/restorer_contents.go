package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// guardTime returns the timeout for the guard of an object: 12 hours, plus the time to write the
// object at 10 MB a second.
func guardTime(size int64) time.Duration { return 12*time.Hour + time.Duration(size/10e6)*time.Second }

// withContents stores the given objects of an item, gives the item their new links, and calls
// commit. In the modes planning and checking, it writes nothing and does not call commit.
//
// Each object gets a guard before its bytes, as in a PUT, and commit ends the guards. So the
// garbage collector removes the objects of a restore that fails or is killed, but no object that
// has a name. If the kill also ends the name servers, guards can be lost: see [Restore.fill].
func (r *restorer) withContents(ctx context.Context, w *work, objects []object, commit func(cluster.Keys) error) (
	err error) {
	// The snapshot lacks bytes that the store had already lost at the time of the backup.
	if slices.ContainsFunc(objects, func(o object) bool { return o.lacks() }) {
		return errDamaged
	}
	keys, err := r.volume.KeysFor(w.In, w.Entry.Key)
	if err != nil || r.mode == planning {
		return err
	}

	// After a failure, drop the guards that were set, so that the objects are collected soon.
	guarded := make([]cluster.Link, len(objects))
	defer func() {
		guarded = slices.DeleteFunc(guarded, cluster.Link.IsZero)
		if err != nil && len(guarded) > 0 {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			_ = keys.DropGuard(ctx, guarded) // if this fails, the guards expire by themselves
		}
	}()

	// Store the objects, several at a time if there are many.
	put := func(i int) error { return r.put(ctx, keys, w, &objects[i], &guarded[i]) }
	if len(objects) == 1 {
		err = put(0)
	} else {
		g, running := errgroup.WithContext(ctx)
		g.SetLimit(largeWriters)
		for i := 0; i < len(objects) && running.Err() == nil; i++ {
			g.Go(func() error { return put(i) })
		}
		err = g.Wait()
	}
	if err != nil {
		return err
	}
	if ctx.Err() != nil || r.mode != writing {
		return ctx.Err()
	}
	return commit(keys)
}

// put stores one object, and sets guarded to its new link. If the object has a doubtful blob that
// turns out to be wrong, put returns errDamaged, so that the object gets no name.
func (r *restorer) put(ctx context.Context, keys cluster.Keys, w *work, o *object, guarded *cluster.Link) error {
	doubtful, err := r.putBytes(ctx, keys, w, o, guarded)
	if err != nil || !doubtful {
		return err
	}
	// w.wrong returns the doubtful blobs that have turned out to be wrong.
	wrong, err := w.wrong()
	if slices.ContainsFunc(o.blobs, func(b repository.Blob) bool { return slices.Contains(wrong, b.Ref) }) {
		return errDamaged
	}
	return err
}

// putBytes writes the bytes of one object, and reports whether one of its blobs is
// [repository.Blob.Doubtful]. If this restore has already written an object with the same bytes, it
// clones that object. It sets guarded to the link of the new object.
func (r *restorer) putBytes(ctx context.Context, keys cluster.Keys, w *work, o *object, guarded *cluster.Link) (
	doubtful bool, err error) {
	switch {
	case o.link.Embedded():
		// The bytes of an embedded object are sent to the name server together with its entry.
		return r.readContent(ctx, w, o, func(body io.Reader) (err error) {
			w.Data, err = io.ReadAll(body)
			return err
		})
	case r.mode == checking:
		// The checking pass only reads the bytes, to find damage.
		return r.readContent(ctx, w, o, func(body io.Reader) error {
			_, err := io.Copy(io.Discard, body)
			return err
		})
	}

	// create gives the object a new link on the server with the given id, guards that link, and
	// calls fill to write the bytes. It then compares the server's checksum with the saved one.
	type filler func(cluster.ObjectServer, cluster.ObjectID) (cluster.ObjectInfo, error)
	create := func(id cluster.ServiceID, fill filler) error {
		*o.link = cluster.Link{Server: id, Object: w.newID(o.link.Object)}
		*guarded = *o.link
		server, err := r.volume.objects.ObjectServer(id)
		if err != nil {
			return err
		}
		guard := cluster.Guard{Bucket: w.In, Key: w.Entry.Key, Content: *o.link, Timeout: guardTime(w.Entry.Size)}
		if err := keys.Guard(ctx, guard); err != nil {
			return err
		}
		got, err := fill(server, o.link.Object)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(o.blobs, hasNoSum) && got.CRC32C != o.sum() {
			return fault.New(fault.Unavailable, "object server %s has got other bytes than the backup has", id)
		}
		return nil
	}

	// Clone an earlier object with the same bytes, if there is one. Later objects with these bytes
	// may be waiting to clone this one. The deferred call of stored() tells them the result.
	first, stored := r.copies.find(o, w.Entry.StorageClass)
	defer func() { stored(original{*o.link, doubtful}, err) }()
	if !first.link.IsZero() {
		err := create(first.link.Server, func(s cluster.ObjectServer, id cluster.ObjectID) (cluster.ObjectInfo, error) {
			return s.CloneObject(ctx, id, first.link.Object, 0, o.size)
		})
		// If the clone has failed, write the bytes instead. A client may have deleted the original.
		if err == nil {
			return first.doubtful, nil
		}
	}
	return r.readContent(ctx, w, o, func(body io.Reader) error {
		server, err := r.volume.PlaceObject(w.Entry.StorageClass, rand.Uint64())
		if err != nil {
			return err
		}
		return create(server, func(s cluster.ObjectServer, id cluster.ObjectID) (cluster.ObjectInfo, error) {
			return s.CreateObject(ctx, id, o.size, body)
		})
	})
}

// readContent calls use with a reader for the saved bytes of an object, and reports whether one of
// its blobs is doubtful. If both the repository and use fail, it returns the error of the
// repository.
func (r *restorer) readContent(ctx context.Context, w *work, o *object, use func(io.Reader) error) (
	doubtful bool, err error) {
	// A small object is read together with the others of its batch. If that has failed, read it
	// alone.
	if w.small != nil {
		if blobs, err := w.small(); err == nil && int64(len(blobs[w.at])) == o.size {
			r.Bar.Add(o.size)
			return o.blobs[0].Doubtful(blobs[w.at]), use(bytes.NewReader(blobs[w.at]))
		}
	}

	// Wait for a free pair of buffers, and give it back when no read uses it any more.
	b := &body{ctx: ctx, r: r, rest: o.blobs, buffers: <-r.buffers}
	defer func() {
		b.reading.Wait()
		r.buffers <- b.buffers
	}()
	b.readAhead()
	b.advance()
	// Fail before use is called, so that no server waits for bytes that will not come.
	if b.err != nil {
		return false, b.err
	}
	err = use(b)
	return b.doubtful, cmp.Or(b.err, err)
}

// body is a reader for the saved bytes of an object. It prefetches the next range of blobs while
// the server takes the current range.
type body struct {
	ctx     context.Context
	r       *restorer
	rest    []repository.Blob // the blobs that were not requested yet
	buffers *[2][]byte
	blobs   [][]byte // the unread bytes of the current range
	err     error

	doubtful bool // one of the blobs so far was doubtful

	asked    []repository.Blob // the blobs that are being prefetched
	reading  sync.WaitGroup    // waits for the goroutine that sets ahead and aheadErr
	ahead    [][]byte
	aheadErr error
}

// readAhead starts to read the next range of blobs in the background.
func (b *body) readAhead() {
	b.asked = b.rest[:min(len(b.rest), rangeChunks)]
	b.rest = b.rest[len(b.asked):]
	b.ahead = nil
	if len(b.asked) == 0 {
		return
	}
	// Read into the buffer that does not hold the current range. It has 64 KiB to spare, because
	// each blob takes a few more bytes than its size.
	b.buffers[0], b.buffers[1] = b.buffers[1], b.buffers[0]
	if b.buffers[0] == nil {
		b.buffers[0] = make([]byte, rangeChunks*chunkBytes+64<<10)
	}
	b.reading.Go(func() { b.ahead, b.aheadErr = b.r.Repository.Read(b.ctx, b.asked, b.buffers[0]) })
}

// advance waits for the prefetched range, makes it the current one, and prefetches the next.
func (b *body) advance() {
	b.reading.Wait()
	b.blobs = b.ahead
	b.err = b.aheadErr
	for i, data := range b.blobs {
		b.doubtful = b.doubtful || b.asked[i].Doubtful(data)
		if data == nil {
			b.err = errDamaged
		}
	}
	b.readAhead()
}

func (b *body) Read(p []byte) (int, error) {
	if len(b.blobs) == 0 && b.err == nil {
		b.advance()
	}
	if len(b.blobs) == 0 || b.err != nil {
		return 0, cmp.Or(b.err, io.EOF)
	}
	n := copy(p, b.blobs[0])
	b.blobs[0] = b.blobs[0][n:]
	if len(b.blobs[0]) == 0 {
		b.blobs = b.blobs[1:]
	}
	b.r.Bar.Add(int64(n))
	return n, nil
}

// sharedCopies lets restored objects with the same bytes share their space, as copies made by
// CopyObject do. It remembers the first maxOriginals large objects.
//
// Without it, a store with many copies might not fit on a disk of the size that it had.
type sharedCopies struct {
	mu        sync.Mutex
	originals map[[sha256.Size]byte]*awaited
}

// original is a restored object that later objects with the same bytes can clone.
type original struct {
	link     cluster.Link // zero if the object could not be stored
	doubtful bool
}

// awaited is an original that another worker may still be storing. The embedded original is valid
// once storing.Wait has returned.
type awaited struct {
	original
	storing sync.WaitGroup
}

const maxOriginals = 400_000

// find returns an earlier object with the same blobs and storage class, after waiting until that
// object is stored. If there is none, it returns a zero link. The caller must call the returned
// function "stored" with the result of storing its own object, because later objects may be waiting
// for it.
func (c *sharedCopies) find(o *object, class uint8) (_ original, stored func(original, error)) {
	stored = func(original, error) {}
	// Small objects are never cloned.
	if o.size <= smallBytes {
		return original{}, stored
	}

	// The key is a hash over the storage class, and the number and checksum of each blob.
	b := []byte{class}
	for _, blob := range o.blobs {
		b = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(b, uint64(blob.Ref)), blob.Sum)
	}
	key := sha256.Sum256(b)
	c.mu.Lock()
	if first := c.originals[key]; first != nil {
		c.mu.Unlock()
		first.storing.Wait()
		return first.original, stored
	}
	defer c.mu.Unlock()
	// This is the first object with these bytes, so later ones will wait for it.
	if c.originals == nil {
		c.originals = map[[sha256.Size]byte]*awaited{}
	}
	first := &awaited{}
	first.storing.Add(1)
	if len(c.originals) < maxOriginals {
		c.originals[key] = first
	}
	return original{}, func(own original, err error) {
		if err == nil {
			first.original = own
		}
		first.storing.Done()
	}
}
