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

// A read that meets damage continues with a patch: the right bytes of one frame, which are fetched
// from a backup and kept in memory. Rules:
//
//  1. A read does not depend on the repair on disk.
//
//     Why: the disk may be full, and the repair of a large object takes long.
//
//  2. A read waits only briefly for its patch, and only a few reads wait at the same time. The
//     others get fault.Repairing, while the fetch continues in the background. The gateway retries.
//
//     Why: a call that takes long makes the server look dead, and occupies one of its connections.
//     Reads of intact objects would then wait for a slow backup too.
//
//  3. A read uses a patch only if the object still exists after the patch was fetched.
//
//     Why: the fetch loads the object's record later than the read has. If the object was deleted
//     in between, a repair may have replaced some of its bytes by zeros.

const (
	// The most patches that are kept or being fetched at a time. A patch has the correct bytes of a
	// damaged frame.
	maxPatches   = 8
	maxWaiting   = 16              // the most reads that wait for a backup or for a repair at the same time
	patchWait    = time.Second     // how long a read waits for the correct bytes of a damaged frame
	patchTimeout = 2 * time.Minute // how long the fetch of a damaged frame's correct bytes may take

	// The right bytes of a damaged frame stay in memory for keepPatch, because the next read may
	// need them too. A failure to fetch them is remembered for keepFailure, and only if a read has
	// got fault.Repairing and will retry.
	keepPatch   = 10 * time.Second
	keepFailure = 2 * time.Second
)

var errRepairing = fault.New(fault.Repairing, "objserver: the bytes are damaged, and are being fetched from a backup")

// unreadable is the error of a read that has met damage in a block.
type unreadable struct {
	error
	sent  int64    // how many bytes the read has sent before the damage
	frame frameKey // the frame with the damage
	skip  int64    // the offset in the damaged frame at which the read must continue
}

func (u *unreadable) Unwrap() error { return u.error }

// unreadable wraps the error of a read in an *unreadable, if it is damage to a block. The parameter
// "sent" is the offset in the object up to which the client has got its bytes.
func (s *Server) unreadable(loc *location, sent int64, err error) error {
	// This reader reads nothing. It only serves to find the frame in which the read has stopped.
	r := s.rangeReader(loc, 0)
	r.at = sent
	if !isDamage(err) || r.findExtent() != nil {
		return err
	}
	skip, _ := r.restOfFrame()
	sentBytes := sent - loc.offset
	return &unreadable{err, sentBytes, r.frameKey(sent - skip), skip}
}

// readOn continues a read that has failed with err. As long as the errors are damage, it gets the
// right bytes of the damaged frame from a backup, sends them, and reads the rest from the blocks
// again.
func (r *repairer) readOn(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer,
	err error) error {
	// The channel "repaired" is closed after the last repair on disk that this read has asked for.
	var repaired <-chan struct{}
	for err != nil {
		// Do not unwrap err. A wrapped *unreadable can come from the writer w, and then describes
		// damage to another object.
		u, ok := err.(*unreadable) //nolint:errorlint // one that w has returned is about another object
		if !ok {
			return err
		}

		// Get the right bytes of the damaged frame.
		frame, failure := r.patch(ctx, u.frame)
		if errors.Is(failure, fault.Repairing) {
			return failure
		}
		if errors.Is(failure, ErrOvertaken) {
			return errNotFound(id)
		}
		// These bytes are only valid if the object still exists. If it was deleted meanwhile, a
		// repair may have replaced them by zeros.
		if _, err := r.s.stat(id); err != nil {
			return err
		}

		// Ask for the repair on disk. If the backups had the right bytes, retry the repair even if
		// an earlier attempt has failed.
		retryFailed := failure == nil
		repaired = r.ask(u.frame.object, retryFailed)
		if frame == nil {
			return r.explain(u.error, failure)
		}

		// Send the part of the frame that the client wants, and continue behind it. u.skip is the
		// offset in the frame at which the read has stopped, and u.sent the number of bytes that it
		// had sent until then.
		data, ok := frame.Range(int(u.skip), int(min(int64(frame.Len())-u.skip, length-u.sent)))
		// The frame lacks the wanted bytes. Only in this case does a failure of the fetch matter.
		if !ok {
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

// explain returns the error for a read whose damage could not be repaired. failure says why not.
func (r *repairer) explain(damage, failure error) error {
	// If the lease is lost, there may be no damage. A new owner may have moved the object, and
	// removed its file.
	if err := r.s.opts.Owner.Check(); err != nil {
		return err
	}
	if r.Backups == nil {
		return damage
	}
	return fault.Wrap(fault.KindOf(damage), damage, "cannot repair: %v", failure)
}

// awaitRepair lets a read wait briefly for the repair on disk, after the client has got its bytes.
// So the repair has usually finished if the server stops right after the read, and clients cannot
// find damage much faster than it is repaired. The channel "repaired" is closed after the attempt,
// and may be nil.
func (r *repairer) awaitRepair(repaired <-chan struct{}) {
	if repaired == nil || !r.waiting.TryAcquire(1) { // do not wait if too many reads are waiting
		return
	}
	defer r.waiting.Release(1)
	select {
	case <-repaired:
	case <-time.After(patchWait / 2):
	case <-r.s.closing.Done():
	}
}

// patch is a fetch of the right bytes of one damaged frame from the backups, with its result. The
// fetch may be running, or have ended.
type patch struct {
	frame frameKey
	done  chan struct{} // closed when data and err are set
	data  *verified.Patch
	err   error

	// repairer.mu guards the following fields.
	awaited bool      // a read has got fault.Repairing, and will come back for the result
	until   time.Time // when the result expires; zero while the fetch is running
}

// patch returns the right bytes of a damaged frame, which it fetches from the backups or has in
// memory. The caller must not change them. The error says why some bytes are missing, and the
// result is nil if all are. patch returns errRepairing if the fetch has not ended in time.
func (r *repairer) patch(ctx context.Context, frame frameKey) (*verified.Patch, error) {
	if r.Backups == nil {
		return nil, errNoBackups
	}
	// Join the fetch of this frame, or start one. p is nil if too many fetches are running, or the
	// server is closed.
	p := r.findPatch(frame)
	if p == nil {
		return nil, errRepairing
	}

	// Wait briefly for the fetch, unless too many reads are waiting already.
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
	// p.until is the time at which the result expires, and is zero while the fetch is still
	// running. p.awaited then records that a read will come back for the result.
	if p.until.IsZero() {
		p.awaited = true
		return nil, errRepairing
	}
	return p.data, p.err
}

// findPatch returns the running or finished fetch of a damaged frame's right bytes, and starts one
// if there is none yet. It returns nil if maxPatches fetches are running, or if the server is
// closed.
func (r *repairer) findPatch(frame frameKey) *patch {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropPatches()
	if i := slices.IndexFunc(r.patches, func(p *patch) bool { return p.frame == frame }); i >= 0 {
		return r.patches[i]
	}

	// If the list is full, drop the oldest fetch that has ended. Only such a fetch has an expiry
	// time.
	if len(r.patches) == maxPatches {
		oldest := slices.IndexFunc(r.patches, func(p *patch) bool { return !p.until.IsZero() })
		if oldest < 0 {
			return nil
		}
		r.patches = slices.Delete(r.patches, oldest, oldest+1)
	}
	// Count the goroutine that fetches the patch as a call of the server, so that Close waits for
	// it.
	if r.s.enter() != nil {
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

// dropPatches drops the finished fetches whose results have expired. The caller holds mu.
func (r *repairer) dropPatches() {
	now := time.Now()
	r.patches = slices.DeleteFunc(r.patches, func(p *patch) bool { return !p.until.IsZero() && !now.Before(p.until) })
}

// finish runs the fetch p: it gets the right bytes of a damaged frame, stores the result in p, and
// wakes the reads that wait for it.
func (r *repairer) finish(p *patch) {
	ctx, cancel := context.WithTimeout(r.s.closing, patchTimeout)
	defer cancel()
	data, err := r.fetch(ctx, p.frame)
	// An unreachable name server and a closing server are temporary, so let the gateway retry.
	if errors.Is(err, errNamesUnreachable) || r.s.closing.Err() != nil {
		err = errRepairing
	}
	if err == nil {
		// Repair the object on disk, even if no read comes back for the bytes.
		const retryFailed = true
		r.ask(p.frame.object, retryFailed)
	}

	// Keep the bytes for further reads: p.until is the time at which the result expires. A failure
	// expires at once, unless it is final and a read will come back for it (p.awaited).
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

// fetch returns the right bytes of a frame: intact chunks from the disk, and the others from the
// backups. After an error it may return some of them.
func (r *repairer) fetch(ctx context.Context, frame frameKey) (*verified.Patch, error) {
	// Pin the object now, and release it on return.
	defer r.s.pins.release(frame.object, r.s.pins.acquire(frame.object))

	// Find the block that has the frame. The object may have been deleted or replaced since the
	// read.
	const includePending = false
	loaded, _, err := r.s.loadObjects([]cluster.ObjectID{frame.object}, includePending)
	if err != nil || len(loaded) == 0 {
		return nil, cmp.Or(err, ErrOvertaken)
	}
	o := loaded[0]
	i := slices.IndexFunc(o.list, func(e extent) bool { return frame.offset < e.Offset+e.Length })
	// ErrOvertaken says that the frame's bytes no longer exist: the block was freed, or another
	// object has got the id.
	if i < 0 || o.list[i].isFreed() || o.head.CreatedMs != frame.created || o.head.CRC != frame.crc {
		return nil, ErrOvertaken
	}

	// Read the frame into a buffer that is aligned for direct I/O.
	e := o.list[i]
	off := frame.offset - e.Offset
	buf := fsbackend.AlignedBuffer(int(min(e.Addr.Pool.BlockBytes(), frameBytes)))[:min(e.Length-off, frameBytes)]
	c := &copies{repairer: r, record: &o.objectRecord, since: time.Now(), forRead: true}
	data, _, err := c.read(ctx, e, off, buf)
	return data, err
}
