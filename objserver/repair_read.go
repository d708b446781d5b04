package objserver

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A read that meets damage goes on with a patch: the right bytes of one frame, in memory.
//
//  1. A read does not depend on the repair on disk.
//
//     Why: the disk may be full, and the repair of a large object takes long.
//
//  2. A read waits only for a moment, and only a few reads do. The others get fault.Repairing,
//     while the patch is fetched on. The gateway asks again.
//
//     Why: a call that takes long makes the server look dead, and takes one of its connections.
//     Reads of intact objects would wait for a slow backup too.
//
//  3. A read gets a patch only if its object still exists afterwards.
//
//     Why: the patch is from a later record than the read. If the object was deleted meanwhile,
//     that record may have zeros for its bytes.

const (
	maxPatches   = 8
	maxWaiting   = 16 // reads
	patchWait    = time.Second
	patchTimeout = 2 * time.Minute
	// A patch stays for the next range of the same frame. A failure stays only for the reads that
	// were sent away.
	keepPatch   = 10 * time.Second
	keepFailure = 2 * time.Second
)

var errRepairing = fault.New(fault.Repairing, "objserver: the bytes are damaged, and are being fetched from a backup")

// unreadable is the error of a read that has met damage in a block.
type unreadable struct {
	error
	sent  int64 // bytes before the damage
	frame frameKey
	skip  int64 // bytes of the frame before the damage
}

func (u *unreadable) Unwrap() error { return u.error }

// unreadable describes the error of a block, after the bytes up to sent were written.
func (s *Server) unreadable(loc *location, sent int64, err error) error {
	r := s.rangeReader(loc, 0)
	r.at = sent
	if !isDamage(err) || r.findExtent() != nil {
		return err
	}
	skip, _ := r.restOfFrame()
	return &unreadable{err, sent - loc.offset, r.frameKey(sent - skip), skip}
}

// readOn continues a read after an error.
func (r *repairer) readOn(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer,
	err error) error {
	var repaired <-chan struct{}
	for err != nil {
		u, ok := err.(*unreadable) //nolint:errorlint // one that w has returned is about another object
		if !ok {
			return err
		}
		frame, failure := r.patch(ctx, u.frame)
		if errors.Is(failure, fault.Repairing) {
			return failure
		}
		if errors.Is(failure, ErrOvertaken) {
			return errNotFound(id)
		}
		if _, err := r.s.stat(id); err != nil {
			return err
		}
		repaired = r.ask(u.frame.object, failure == nil)
		if frame == nil {
			return r.explain(u.error, failure)
		}
		data, ok := frame.Range(int(u.skip), int(min(int64(frame.Len())-u.skip, length-u.sent)))
		if !ok { // a failure about other bytes of the frame does not matter
			return r.explain(u.error, cmp.Or(failure, errNotSaved))
		}
		if err := r.s.write(w, data); err != nil {
			return err
		}
		done := u.sent + int64(data.Len())
		offset += done
		length -= done
		err = nil
		if length > 0 {
			err = r.s.readStored(ctx, id, offset, length, w)
		}
	}
	r.awaitRepair(repaired)
	return nil
}

// explain returns the error of a read whose damage remains.
func (r *repairer) explain(damage, failure error) error {
	if err := r.s.opts.Owner.Check(); err != nil { // a new owner has moved the object, and removed its file
		return err
	}
	if r.Backups == nil {
		return damage
	}
	return fault.Wrap(fault.KindOf(damage), damage, "cannot repair: %v", failure)
}

// awaitRepair gives the repair a moment after the client has its bytes. So a server that stops next
// has usually finished it, and clients cannot find damage much faster than it is repaired.
func (r *repairer) awaitRepair(repaired <-chan struct{}) {
	if repaired == nil || !r.waiting.TryAcquire(1) {
		return
	}
	defer r.waiting.Release(1)
	select {
	case <-repaired:
	case <-time.After(patchWait / 2):
	case <-r.s.closing.Done():
	}
}

// patch is a frame that is being fetched, or was.
type patch struct {
	frame frameKey
	done  chan struct{} // closed when data and err are set
	data  *verified.Patch
	err   error

	// repairer.mu guards these.
	awaited bool      // a read was sent away
	until   time.Time // zero while it is fetched
}

// patch returns the right bytes of a frame, and why some are missing. The caller must not change
// them. They are nil if all are missing.
func (r *repairer) patch(ctx context.Context, frame frameKey) (*verified.Patch, error) {
	if r.Backups == nil {
		return nil, errNoBackups
	}
	p := r.findPatch(frame)
	if p == nil {
		return nil, errRepairing
	}
	if r.waiting.TryAcquire(1) {
		select {
		case <-p.done:
		case <-time.After(patchWait):
		case <-ctx.Done():
		}
		r.waiting.Release(1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.until.IsZero() {
		p.awaited = true
		return nil, errRepairing
	}
	return p.data, p.err
}

// findPatch begins to fetch a frame, unless that was done. It returns nil if too many are fetched.
func (r *repairer) findPatch(frame frameKey) *patch {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropPatches()
	if i := slices.IndexFunc(r.patches, func(p *patch) bool { return p.frame == frame }); i >= 0 {
		return r.patches[i]
	}
	if len(r.patches) == maxPatches {
		oldest := slices.IndexFunc(r.patches, func(p *patch) bool { return !p.until.IsZero() })
		if oldest < 0 {
			return nil
		}
		r.patches = slices.Delete(r.patches, oldest, oldest+1)
	}
	if r.s.enter() != nil { // so Close waits for the goroutine
		return nil
	}
	p := &patch{frame: frame, done: make(chan struct{})}
	r.patches = append(r.patches, p)
	go func() {
		defer r.s.leave()
		r.finish(p)
	}()
	return p
}

// dropPatches drops those that have expired. The caller holds mu.
func (r *repairer) dropPatches() {
	now := time.Now()
	r.patches = slices.DeleteFunc(r.patches, func(p *patch) bool { return !p.until.IsZero() && !now.Before(p.until) })
}

func (r *repairer) finish(p *patch) {
	ctx, cancel := context.WithTimeout(r.s.closing, patchTimeout)
	defer cancel()
	data, err := r.fetch(ctx, p.frame)
	if errors.Is(err, errNamesAway) || r.s.closing.Err() != nil { // both pass, so the read may wait
		err = errRepairing
	}
	if err == nil {
		r.ask(p.frame.object, true) // also if no read comes back
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p.data = data
	p.err = err
	p.until = time.Now()
	switch {
	case err == nil:
		p.until = p.until.Add(keepPatch)
	case p.awaited && !errors.Is(err, errRepairing):
		p.until = p.until.Add(keepFailure)
	}
	close(p.done)
}

// fetch returns the right bytes of a frame. After an error it may return some of them.
func (r *repairer) fetch(ctx context.Context, frame frameKey) (*verified.Patch, error) {
	defer r.s.pins.release(frame.object, r.s.pins.acquire(frame.object))
	loaded, _, err := r.s.loadObjects([]cluster.ObjectID{frame.object}, false)
	if err != nil || len(loaded) == 0 {
		return nil, cmp.Or(err, ErrOvertaken)
	}
	o := loaded[0]
	i := slices.IndexFunc(o.list, func(e extent) bool { return frame.offset < e.Offset+e.Length })
	if i < 0 || o.list[i].isFreed() || o.head.CreatedMs != frame.created || o.head.CRC != frame.crc {
		return nil, ErrOvertaken
	}
	e := o.list[i]
	off := frame.offset - e.Offset
	buf := fsbackend.AlignedBuffer(int(min(e.Addr.Pool.BlockBytes(), frameBytes)))[:min(e.Length-off, frameBytes)]
	c := &copies{repairer: r, record: &o.objectRecord, since: time.Now(), forRead: true}
	data, _, err := c.read(ctx, e, off, buf)
	return data, err
}
