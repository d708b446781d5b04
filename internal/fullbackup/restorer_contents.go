package fullbackup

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

	"ostor/internal/archive"
	"ostor/internal/cluster"
)

// guardTime is enough for the largest object at 10 MB a second.
func guardTime(size int64) time.Duration { return 12*time.Hour + time.Duration(size/10e6)*time.Second }

// withContents stores some objects of an item, gives the item their links, and calls commit. It
// does only as much of that as the mode allows.
func (r *restorer) withContents(ctx context.Context, w *work, objects []object, commit func(cluster.Keys) error) error {
	if slices.ContainsFunc(objects, func(o object) bool { return slices.Contains(o.refs, 0) }) {
		return errDamaged
	}
	keys, err := r.volume.KeysFor(w.In, w.Entry.Key)
	if err != nil || r.mode == planning {
		return err
	}
	guarded := make([]cluster.Link, len(objects))
	put := func(i int) error { return r.put(ctx, keys, w, &objects[i], &guarded[i]) }
	if len(objects) == 1 {
		err = put(0)
	} else {
		g, running := errgroup.WithContext(ctx)
		g.SetLimit(largeWriters)
		for i := 0; i < len(objects) && running.Err() == nil; i++ {
			g.Go(func() error { return put(i) })
		}
		err = cmp.Or(g.Wait(), ctx.Err())
	}
	if err == nil && r.mode == writing {
		err = commit(keys)
	}
	if guarded = slices.DeleteFunc(guarded, cluster.Link.IsZero); err != nil && len(guarded) > 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = keys.DropGuard(ctx, guarded) // otherwise they expire
	}
	return err
}

// put stores one object.
func (r *restorer) put(ctx context.Context, keys cluster.Keys, w *work, o *object, guarded *cluster.Link) (err error) {
	switch {
	case o.link.Embedded():
		return r.readContent(ctx, w, o, func(body io.Reader) (err error) {
			w.Data, err = io.ReadAll(body)
			return err
		})
	case r.mode == checking:
		return r.readContent(ctx, w, o, func(body io.Reader) error {
			_, err := io.Copy(io.Discard, body)
			return err
		})
	}
	type filler func(cluster.ObjectServer, cluster.ObjectID) (cluster.ObjectInfo, error)
	create := func(id cluster.ServiceID, fill filler) error {
		*o.link = cluster.Link{Server: id, Object: r.newID(o.link.Object)}
		*guarded = *o.link
		server, err := r.volume.ObjectServer(id)
		if err == nil {
			err = keys.Guard(ctx, cluster.Guard{Bucket: w.In, Key: w.Entry.Key, Content: *o.link,
				Timeout: guardTime(w.Entry.Size)})
		}
		if err == nil {
			_, err = fill(server, o.link.Object)
		}
		return err
	}
	original, stored := r.copies.find(o, w.Entry.StorageClass)
	defer func() { stored(*o.link, err) }()
	if !original.IsZero() {
		err := create(original.Server, func(s cluster.ObjectServer, id cluster.ObjectID) (cluster.ObjectInfo, error) {
			return s.CloneObject(ctx, id, original.Object, 0, o.size)
		})
		if err == nil { // otherwise a client may have deleted the original
			return nil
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

// readContent calls use with the bytes of an object. An error of the backup comes first.
func (r *restorer) readContent(ctx context.Context, w *work, o *object, use func(io.Reader) error) error {
	if w.small != nil {
		if blobs, err := w.small(); err == nil && int64(len(blobs[w.at])) == o.size {
			r.Bar.Add(o.size)
			return use(bytes.NewReader(blobs[w.at]))
		}
	}
	b := &body{ctx: ctx, r: r, rest: o.refs, buffers: <-r.buffers}
	defer func() {
		b.reading.Wait()
		r.buffers <- b.buffers
	}()
	b.readAhead()
	if b.advance(); b.err != nil { // before a server waits for the bytes
		return b.err
	}
	err := use(b)
	return cmp.Or(b.err, err)
}

// body reads the next range of an object while the server takes the one before.
type body struct {
	ctx     context.Context
	r       *restorer
	rest    []archive.Ref
	buffers *[2][]byte
	blobs   [][]byte
	err     error

	reading  sync.WaitGroup // sets the next two
	ahead    [][]byte
	aheadErr error
}

func (b *body) readAhead() {
	refs := b.rest[:min(len(b.rest), rangeChunks)]
	if b.rest, b.ahead = b.rest[len(refs):], nil; len(refs) == 0 {
		return
	}
	b.buffers[0], b.buffers[1] = b.buffers[1], b.buffers[0]
	if b.buffers[0] == nil {
		b.buffers[0] = make([]byte, rangeChunks*chunkBytes+64<<10)
	}
	b.reading.Go(func() { b.ahead, b.aheadErr = b.r.Archive.Read(b.ctx, refs, b.buffers[0]) })
}

func (b *body) advance() {
	b.reading.Wait()
	b.blobs, b.err = b.ahead, b.aheadErr
	if slices.ContainsFunc(b.blobs, func(blob []byte) bool { return blob == nil }) {
		b.err = errDamaged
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
	if b.blobs[0] = b.blobs[0][n:]; len(b.blobs[0]) == 0 {
		b.blobs = b.blobs[1:]
	}
	b.r.Bar.Add(int64(n))
	return n, nil
}

// sharedCopies lets restored objects with the same bytes share their space, as copies do. It
// remembers the first maxOriginals large objects.
type sharedCopies struct {
	mu        sync.Mutex
	originals map[[sha256.Size]byte]*original
}

type original struct {
	storing sync.WaitGroup
	link    cluster.Link // zero after a failure
}

const maxOriginals = 400_000

// find waits for an earlier object with the same blobs, if there is one. The caller must call
// stored with its own result.
func (c *sharedCopies) find(o *object, class uint8) (l cluster.Link, stored func(cluster.Link, error)) {
	stored = func(cluster.Link, error) {}
	if o.size <= smallBytes {
		return l, stored
	}
	b := []byte{class}
	for _, ref := range o.refs {
		b = binary.LittleEndian.AppendUint64(b, uint64(ref))
	}
	key := sha256.Sum256(b)
	c.mu.Lock()
	if first := c.originals[key]; first != nil {
		c.mu.Unlock()
		first.storing.Wait()
		return first.link, stored
	}
	defer c.mu.Unlock()
	if c.originals == nil {
		c.originals = map[[sha256.Size]byte]*original{}
	}
	first := &original{}
	if first.storing.Add(1); len(c.originals) < maxOriginals {
		c.originals[key] = first
	}
	return l, func(l cluster.Link, err error) {
		if err == nil {
			first.link = l
		}
		first.storing.Done()
	}
}
