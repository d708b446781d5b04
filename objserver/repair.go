package objserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// A repair is a move (mover.go) that takes unreadable chunks from a backup. Rules:
//
//  1. Only the addresses of blocks change. The object keeps its id, and no name server is told.
//
//     Why: no client can then see a repair, and it causes no event. The object's clones are
//     repaired with it.
//
//  2. The bytes go to a new block, and the record is updated only if it has not changed meanwhile.
//
//     Why: a crash leaves the old state or the new one, and a deleted object cannot return.
//
//  3. Only verified bytes are written, and the block keeps its checksums. Only a block of a deleted
//     object can get new checksums, and is then marked as hollow (repair_copies.go).
//
//     Why: a backup can be wrong too, and a new checksum would make any bytes valid.
//
//  4. A block with a damaged header, or in a damaged or deleted file, moves too.
//
//     Why: its payload may be intact and need no backup, but a rebuild or a restart would lose it.

// RepairOptions say how a server repairs damage.
type RepairOptions struct {
	Backups cluster.Backups // nil if there are no backups
	Log     RepairLog       // required
	// Manual turns automatic repairs off, for a tool such as fsck. Only calls of Server.Repair
	// repair then, and without a rate limit.
	Manual bool
}

// RepairLog records repairs. Its calls can overlap.
type RepairLog interface {
	// Begin is called with the repairs that are about to change the records of their objects.
	Begin(ctx context.Context, repairs []*Repair)
	// End gets the repairs of Begin with their outcome. It also gets repairs that never reached
	// Begin, because they failed before or found the object intact.
	End(ctx context.Context, repairs []*Repair)
	// Damaged returns the objects that are known to be damaged. They are examined after a start.
	Damaged() []cluster.ObjectID
}

// Repair describes the attempt to repair one object.
type Repair struct {
	// Damage is the first damage that could not be repaired. If all was repaired, it is the first
	// damage that was found. Its Err is nil if the object was intact.
	Damage

	Files []string // the files in which damage was found

	// Readable has the objects through which clients read the damaged bytes: the object and its
	// clones. It is empty if the damaged object is itself a clone, because its own block only says
	// where its bytes are, and clients never read that.
	Readable []cluster.ObjectID

	Names []cluster.ObjectName // the names of the object and of its clones
	Bytes int64                // how many bytes came from a backup

	Failure error // why damage remains; nil if none does
	Again   bool  // the repair of this object has failed in the same way before

	unnamed bool // all name servers have answered, and none has a name for the object or its clones
}

const (
	repairRate = 64 << 20    // bytes a second that are read to examine damaged objects
	repairTime = time.Second // a batch that has run for this long takes no more objects
)

// ErrOvertaken is the Failure of a repair whose object was moved or deleted meanwhile.
var ErrOvertaken = fault.New(fault.Stale, "the object was moved or deleted meanwhile")

// Repair examines objects, and repairs what it can. Options.Repairs must be set, and its Log gets
// the outcomes. An error is about the server or its file system, and not about an object.
//
// For each object that stays damaged, and of which no name server knows a name, it returns the ids
// of the object and its clones.
func (s *Server) Repair(ctx context.Context, ids []cluster.ObjectID) (unnamed [][]cluster.ObjectID, _ error) {
	// The bytes of a clone are in the blocks of its origin, so examine the origins too.
	err := s.repairs.repair(ctx, s.withOrigins(ids), func(r *Repair) {
		if r.Failure != nil && r.unnamed {
			unnamed = append(unnamed, r.Readable)
		}
	})
	return unnamed, err
}

// withOrigins returns ids and the origins of all clones among them, sorted and without duplicates.
func (s *Server) withOrigins(ids []cluster.ObjectID) []cluster.ObjectID {
	all := slices.Clone(ids)
	sn := s.store.Snapshot()
	defer sn.Close()
	for _, id := range ids {
		// Ignore a record that cannot be read. Check reports it.
		if h, _, ok, _ := loadHead(sn, id); ok && h.Sharing == isClone {
			all = append(all, h.Origin.Object)
		}
	}
	slices.SortFunc(all, compareIDs)
	return slices.Compact(all)
}

// repair examines and repairs objects, in batches. It calls done for each object that it has
// examined.
func (r *repairer) repair(ctx context.Context, ids []cluster.ObjectID, done func(*Repair)) error {
	if err := r.s.enter(); err != nil {
		return err
	}
	defer r.s.leave()
	run := &repairRun{repairer: r, since: time.Now(), pacer: scrubber{s: r.s}}
	if !r.Manual {
		run.pacer.pace.Bytes = repairRate
	}
	for len(ids) > 0 {
		repairs, n, err := run.batch(ctx, ids)
		if err != nil {
			return err
		}
		for _, repair := range repairs {
			done(repair)
		}
		ids = ids[n:]
	}
	return nil
}

// repairRun is the state of one call of repairer.repair.
type repairRun struct {
	*repairer
	since time.Time // when the call began
	pacer scrubber  // a scrubber whose rate limit throttles the reads; it scrubs nothing
	block []byte    // a buffer for the payload of one block

	// These fields belong to the current batch.
	out      *pools.Writer
	reserved []pools.Addr
	moved    []*movedObject
}

// batch repairs some objects from the start of ids, with one sync for each file and one
// transaction. n is the number of ids that it has dealt with.
func (r *repairRun) batch(ctx context.Context, ids []cluster.ObjectID) (repairs []*Repair, n int, err error) {
	s := r.s
	r.out = s.pools.NewWriter()
	r.reserved = nil
	r.moved = nil

	// Copy the damaged blocks of one object after the other, until the batch is full or its time is
	// over. The objects stay pinned until the batch ends.
	var begun []*Repair // begun[i] is the repair of r.moved[i]
	for start := time.Now(); n < min(len(ids), moveObjects) && time.Since(start) < repairTime; n++ {
		pin := s.pins.acquire(ids[n])
		defer s.pins.release(ids[n], pin)
		o, repair, err := r.copyObject(ctx, ids[n])
		if err != nil {
			s.pools.Free(r.reserved...)
			return nil, 0, err
		}
		if o == nil { // the object is gone, or its record is damaged
			r.forget(ids[n])
			continue
		}
		repairs = append(repairs, repair)
		if o.moves() {
			r.moved = append(r.moved, o)
			begun = append(begun, repair)
		}
	}

	// Switch the records to the new blocks, and report the outcomes to the log.
	r.nameBuckets(ctx, repairs)
	if len(begun) > 0 {
		if err := r.commit(ctx, begun); err != nil {
			return nil, 0, err
		}
	}
	r.Log.End(ctx, r.settle(repairs, begun))
	return repairs, n, nil
}

// commit makes the new blocks durable, and then changes the records to refer to them. begun[i] is
// the repair of r.moved[i], and gets a Failure if the record was not changed.
func (r *repairRun) commit(ctx context.Context, begun []*Repair) error {
	if err := r.out.Sync(); err != nil {
		r.s.pools.Free(r.reserved...)
		return err
	}
	r.Log.Begin(ctx, begun)
	if err := r.s.commitMoves(ctx, r.moved, r.reserved); err != nil {
		for _, repair := range begun {
			repair.Failure = fault.Wrap(fault.Stale, err, "commit")
		}
		r.Log.End(ctx, begun)
		return err
	}

	// Free the blocks that are not needed any more. commitMoves has skipped the objects that were
	// moved or deleted meanwhile.
	for i, o := range r.moved {
		o.release(r.s)
		if o.skip {
			begun[i].Failure = ErrOvertaken
		}
	}
	return nil
}

// copyObject writes the right bytes of an object's damaged blocks to new blocks. The caller has
// pinned the object. The result is nil if the object does not exist, or if its record is damaged.
func (r *repairRun) copyObject(ctx context.Context, id cluster.ObjectID) (*movedObject, *Repair, error) {
	const includePending = true
	loaded, _, err := r.s.loadObjects([]cluster.ObjectID{id}, includePending)
	if err != nil || len(loaded) == 0 {
		return nil, nil, err
	}
	o := loaded[0]
	c := &copies{repairer: r.repairer, record: &o.objectRecord, since: r.since}
	repair := &Repair{Object: id}

	// A payload that waits for the sweep must move with all its blocks, or with none. So if one of
	// its blocks is in a damaged file, all of them count as damaged.
	var pending verified.Bytes
	var fileDamage error
	if o.pending != nil {
		pending, err = loadPayload(o.pending, id, o.head)
		if err != nil {
			return nil, nil, nil //nolint:nilerr // the payload is a part of the record
		}
		for _, e := range o.list {
			fileDamage = r.s.pools.FileDamage(e.Addr.FileID)
			if fileDamage != nil {
				break
			}
		}
	}

	// Get the right bytes of each block. If it is damaged and they were found, write a new block.
	for i, e := range o.list {
		if e.isFreed() {
			continue
		}
		// The variable "damage" says why the block must move, and "failure" why its right bytes
		// were not found.
		var data *verified.Patch
		damage := fileDamage
		failure := error(nil)
		if o.pending != nil {
			data = verified.PatchOf(pending.Range(int(e.Offset), int(e.Length)))
		} else {
			data, damage, failure = r.examine(ctx, c, movedBlock{o, i})
		}
		if err := r.s.interrupted(ctx); err != nil {
			return nil, nil, err
		}
		// A block that could not be examined counts as damaged too.
		damage = cmp.Or(damage, failure)
		if damage == nil {
			continue
		}
		repair.add(e.Addr.Name(r.s.opts.Dir), damage, failure)
		if failure != nil {
			continue
		}
		if err := r.write(movedBlock{o, i}, data); err != nil {
			return nil, nil, err
		}
	}
	if err := c.describe(ctx, repair); err != nil {
		return nil, nil, err
	}
	return o, repair, nil
}

// add notes the damage of a block in a file. failure says why the block cannot be repaired, and is
// nil if it can.
func (r *Repair) add(file string, damage, failure error) {
	if c, ok := errors.AsType[*fault.Corruption](damage); ok {
		file = c.File
	}
	if !slices.Contains(r.Files, file) {
		r.Files = append(r.Files, file)
	}

	// Report the first damage, unless a later one is the first that cannot be repaired.
	isFirstDamage := r.Err == nil
	isFirstFailure := failure != nil && r.Failure == nil
	if isFirstDamage || isFirstFailure {
		r.Damage = newDamage(r.Object, damage)
		r.Failure = failure
		r.File = file
	}
}

// examine reads a block and its header, and returns the right payload. damage says why the block
// must move, and is nil if it is intact. failure says why the block could not be examined or
// repaired.
func (r *repairRun) examine(ctx context.Context, c *copies, b movedBlock) (
	data *verified.Patch, damage, failure error) {
	s := r.s
	e := b.from()
	if err := r.pacer.throttle(ctx, int(e.Length)); err != nil {
		return nil, nil, err
	}
	if int64(cap(r.block)) < e.Addr.Pool.BlockBytes() {
		r.block = fsbackend.AlignedBuffer(int(e.Addr.Pool.BlockBytes()))
	}

	// Read the payload, with damaged chunks replaced from the backups.
	data, damage, failure = c.read(ctx, e, 0, r.block[:e.Length])
	if damage != nil || failure != nil {
		return data, damage, failure
	}

	// The payload is intact, but the block must still move if its file or its header is damaged.
	if damage := s.pools.FileDamage(e.Addr.FileID); damage != nil {
		return data, damage, nil
	}
	err := s.verifyHeader(&b.objectRecord, e, b.header().Header)
	if err != nil && !isDamage(err) {
		return nil, nil, err
	}
	// Here err is nil, or the damage of the header, so it is returned as damage and not as a
	// failure.
	return data, err, nil
}

// write writes a repaired payload and its header to a new block. Missing bytes are written as
// zeros, which changes the checksums. That is allowed only for a deleted object, whose block is
// then marked as hollow.
func (r *repairRun) write(b movedBlock, payload *verified.Patch) error {
	e := &b.list[b.i]
	data, sums := payload.Padded()
	if !bytes.Equal(sums, e.CRCs) {
		if b.head.Sharing != isDeleted {
			return fault.New(fault.Internal, "objserver: a repair would change the checksums of object %v", b.id)
		}
		e.CRCs = sums
		e.Hollow = true
	}
	a, err := r.s.pools.Reserve(e.Addr.Pool)
	if err != nil {
		return err
	}
	r.reserved = append(r.reserved, a)
	b.to[b.i] = a
	if err := r.out.WriteBlock(a, 0, data); err != nil {
		return err
	}
	return r.out.WriteHeaders([]pools.BlockHeader{b.header()})
}

// isDamage reports whether the error of a read means that the bytes are damaged, and not that the
// mount has failed. A bad sector gives EIO, and so does a wrong checksum of ZFS or Btrfs. A file
// that another host has removed can give ESTALE or ENOENT.
func isDamage(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return fault.KindOf(err) == fault.Corrupt ||
		slices.Contains([]syscall.Errno{syscall.EIO, syscall.EBADMSG, syscall.ESTALE, syscall.ENOENT}, errno)
}
