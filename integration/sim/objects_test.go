package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/objserver"
	"ostor/pools"
)

// Services with an odd number are object servers, so that the run covers package pools and its
// files. Each object is put at most once and deleted at most once. In the history, it is a key that
// is absent before the put and after the delete.

// firstObjectKey separates the keys of the history: lower ones belong to stores, higher ones to
// objects.
const firstObjectKey = 1000

// object is an object that clients know.
type object struct {
	key     int // the object's key in the history
	id      cluster.ObjectID
	value   int64 // the number of the put that has created the object
	deleted bool  // a delete of the object has begun

	// Only a clone has the following fields. The clone shares size bytes of the object with the id
	// in from, beginning at offset. A chain of clones leads back to a first object: root is its
	// value, and rootOffset is where the shared bytes begin in it.
	from       cluster.ObjectID
	offset     int
	root       int64
	rootOffset int
	size       int
}

// bytes returns the content of an object.
func (o *object) bytes() []byte {
	// A clone has a range of the first object in its chain of clones.
	if o.root != 0 {
		return objectBytes(o.root)[o.rootOffset:][:o.size]
	}
	return objectBytes(o.value)
}

// cloneOf makes o a clone of a range of another object.
func (o *object) cloneOf(w *world, from *object) {
	size := len(from.bytes())
	o.from = from.id
	o.root = from.value
	o.rootOffset = 0
	// The source may be a clone itself.
	if from.root != 0 {
		o.root = from.root
		o.rootOffset = from.rootOffset
	}

	// Half of the ranges begin at the start of the source, and half reach to its end.
	if w.chance(0.5) {
		o.offset = w.below(size)
	}
	o.rootOffset += o.offset
	o.size = 1 + w.below(size-o.offset)
	if w.chance(0.5) {
		o.size = size - o.offset
	}
}

// objectBytes returns the content of an object that is not a clone. A quarter of the objects are
// large enough to be written straight to blocks, and the others go through the log.
func objectBytes(value int64) []byte {
	// The multiplications scatter the sizes of consecutive values.
	size := 60 + int(value*131%1900)
	if value%4 == 0 {
		size = 3000 + int(value*977%60000)
	}
	// The repeated text has 20 bytes.
	return bytes.Repeat(fmt.Appendf(nil, "%019d.", value), size/20+1)[:size]
}

// openObjects opens an object server outside of a cluster. Its buffers and files are small, so that
// a short run fills them.
func (p *process) openObjects(l *lease.Lease) (*objserver.Server, error) {
	// The negative JanitorEvery turns the janitor's own rounds off.
	return objserver.Open(p.ctx, objserver.Options{FS: p.fs, Dir: p.s.dir, Owner: owner{l, p}, ID: objectService,
		SmallBytes: 2000, BufferBytes: 1 << 20, SegmentBytes: 64 << 10, LogBytes: 1 << 20,
		MemtableBytes: 24 << 10, CacheBytes: 64 << 10, JanitorEvery: -1, Logger: quiet,
		Geometry: func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 2} }})
}

// objectRequest runs one operation on a random object in process p, and records it in the history.
func (s *service) objectRequest(ctx context.Context, p *process, kind opKind) {
	w := s.w
	// Choose the object. A put makes a new one, which may be a clone. Other operations prefer
	// recent objects.
	var o object
	s.mu.Lock()
	switch n := len(s.objects); {
	case kind == opPut || n == 0:
		kind = opPut
		// Each service has its own range of keys in the history.
		o = object{key: firstObjectKey*(s.id+1)*1000 + n, id: cluster.NewObjectID()}
		// With a chance of 40 %, the new object is a clone of a random object, unless that is
		// deleted. The draw n selects no object.
		if from := w.below(n + 1); from < n && !s.objects[from].deleted && w.chance(0.4) {
			o.cloneOf(w, &s.objects[from])
		}
	default:
		at := w.below(n)
		// Half of the time, take one of the eight newest objects.
		if w.chance(0.5) {
			at = max(0, n-1-w.below(8))
		}
		o = s.objects[at]
		// Each object is deleted only once.
		if kind == opErase && o.deleted {
			kind = opGet
		}
		s.objects[at].deleted = o.deleted || kind == opErase
	}
	op := w.hist.begin(o.key, kind)
	if kind == opPut {
		o.value = w.hist.value(op)
		s.objects = append(s.objects, o)
	}
	s.mu.Unlock()

	w.n.ops.Add(1)
	// Wait while the process is frozen. Then admit counts the request in p.running.
	if p.pause() != nil || !p.admit() {
		// The process is dead or has stopped serving, so the request has not begun.
		const hadNoEffect = true
		w.hist.fail(op, hadNoEffect)
		return
	}
	defer p.running.Add(-1)
	found, err := p.object(ctx, kind, &o)
	if p.pause() != nil { // a dead process cannot send its reply
		err = errDead
	}
	if err != nil {
		p.checkDamage(err, kindNames[kind]+" of an object")
		hadNoEffect := kind == opGet // a failed write may still have happened
		w.hist.fail(op, hadNoEffect)
		return
	}
	s.replied(op, kind, found)
}

// object gets, erases or creates an object. A get returns the object's value, or 0 if it does not
// exist.
func (p *process) object(ctx context.Context, kind opKind, o *object) (int64, error) {
	want := o.bytes()
	if kind == opGet {
		var b bytes.Buffer
		switch err := p.objects.ReadObject(ctx, o.id, 0, int64(len(want)), &b); {
		case errors.Is(err, fault.NotFound):
			return 0, nil
		case err != nil:
			return 0, err
		case !bytes.Equal(b.Bytes(), want):
			return 0, fault.New(fault.Corrupt, "object %v holds other bytes than were put: %.30q", o.id, b.Bytes())
		}
		return o.value, nil
	}
	// The calls that write may sleep while they hold the store's writer lock, so they need
	// lockWriter.
	if !p.lockWriter() {
		return 0, errDead
	}
	defer p.unlockWriter()
	ctx, cancel := context.WithTimeout(ctx, 6*unit)
	defer cancel()
	if kind == opErase {
		return 0, p.objects.DeleteObjects(ctx, []cluster.ObjectID{o.id})
	}
	if isClone := o.root != 0; isClone {
		_, err := p.objects.CloneObject(ctx, o.id, o.from, int64(o.offset), int64(o.size))
		return 0, err
	}
	_, err := p.objects.CreateObject(ctx, o.id, int64(len(want)), bytes.NewReader(want))
	return 0, err
}

// engine is a store or a server that a process runs.
type engine interface {
	Checkpoint(ctx context.Context) error
	Close(ctx context.Context) error
	Check(ctx context.Context) error
}

// open opens the store or server of the service, which recovers its data.
func (p *process) open(l *lease.Lease) (err error) {
	if isInCluster := p.s.sid != 0; isInCluster {
		return p.openCluster(l)
	}
	if p.s.isObjects() {
		p.objects, err = p.openObjects(l)
		if err == nil {
			p.engine = p.objects
		}
		return err
	}
	p.store, err = p.openStore(l)
	if err == nil {
		p.engine = p.store
	}
	return err
}

// isObjects reports whether a service outside of a cluster is an object server, and not a plain
// store with keys.
func (s *service) isObjects() bool { return s.id%2 == 1 }

// drainAndLock waits until a process that admits no new requests has finished its running ones, and
// then takes writerLock. It returns false, without the lock, if they take longer than limit.
func (p *process) drainAndLock(limit time.Duration) bool {
	for began := time.Now(); p.running.Load() > 0; time.Sleep(unit / 20) {
		if time.Since(began) > limit {
			return false
		}
	}
	// Sending takes the lock. Unlike lockWriter, this does not give up in a dead process.
	p.writerLock <- struct{}{}
	return true
}
