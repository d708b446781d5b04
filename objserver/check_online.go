package objserver

import (
	"context"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/together"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// The check of a running volume must not keep freed blocks from being reused for hours. So it does
// the work of Check in two separate calls. CheckPart compares the records of one snapshot with each
// other, and reads no block. CheckBlocks compares a few objects with their blocks, and pins these
// objects meanwhile, as a read does.

var _ cluster.ObjectChecker = (*Server)(nil)

const (
	// regionsPerPass is the number of regions that one pass of a check covers. What the check keeps
	// in memory for them takes about 50 MiB.
	regionsPerPass = 1 << 17

	// lookupsAtOnce is how many objects ObjectSizes looks up concurrently. On a cluster mount, each
	// lookup may cost a round trip.
	lookupsAtOnce = 16
)

// CheckStatus implements [cluster.Checker].
func (s *Server) CheckStatus(context.Context) (st cluster.CheckStatus, err error) {
	err = s.store.View(func(sn *store.Snapshot) error {
		st = cluster.CheckStatus{Time: time.Now(), Requests: uint64(s.load()), Entries: int64(sn.Entries()),
			HeldBytes: s.store.RetainedBytes(), Objects: s.objects.Load(), Trash: s.trashed.Load()}
		return nil
	})
	return st, err
}

// WatchFiles returns a FileWatch for the server's log and tree. The caller must stop using it
// before Close.
func (s *Server) WatchFiles() *store.FileWatch { return s.store.WatchFiles() }

// CheckPart implements [cluster.Checker].
func (s *Server) CheckPart(ctx context.Context, r cluster.CheckPartRequest) (cluster.CheckPartReply, error) {
	entries, problems, err := s.checks.Give(ctx, r, cluster.CheckTimeSlice, func(ctx context.Context) ([]error, error) {
		return s.checkPart(ctx, r.Part)
	})
	return cluster.NewCheckPartReply(entries, problems), err
}

// checkPart checks either the files or the records of the server, as part says. It returns the
// damage that it has found as problems, up to maxProblems.
func (s *Server) checkPart(ctx context.Context, part cluster.CheckedPart) (problems []error, err error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Cancel the check when the server begins to close.
	defer context.AfterFunc(s.closing, cancel)()
	switch part {
	case cluster.CheckFiles:
		problems, err = s.checkAllFiles(ctx)
	case cluster.CheckTables:
		problems, err = s.checkRecords(ctx, regionsPerPass)
	default:
		err = fault.New(fault.NotSupported, "a check has no part %d", part)
	}
	if ctx.Err() != nil {
		return nil, fault.New(fault.Unavailable, "objserver: closing")
	}
	return problems[:min(len(problems), maxProblems)], err
}

// checkAllFiles returns the damage to the files of the store, and to pool files as a whole.
func (s *Server) checkAllFiles(ctx context.Context) ([]error, error) {
	if err := s.pools.FindMissing(); err != nil {
		return nil, err
	}
	if err := s.pools.CheckSystemBlocks(ctx); err != nil {
		return nil, err
	}
	damaged := s.pools.Damaged()
	problems, err := s.store.CheckFiles(ctx)
	return append(problems, damaged...), err
}

// checkRecords compares the records with each other, in passes. Each pass has its own snapshot, and
// adds up the blocks of at most maxRegions regions.
func (s *Server) checkRecords(ctx context.Context, maxRegions int) (problems []error, err error) {
	// Each pass begins at the region where the previous one has ended. The last pass has a nil end.
	for from := new(pools.RegionID); from != nil && len(problems) < maxProblems; {
		c := &checker{s: s, regions: newRegionSums(s.pools), from: from}
		// Postpone the freeing of blocks until the layout of the pool files is copied, so that no
		// file that the snapshot refers to is removed before that.
		release := s.pools.DeferFrees()
		err := s.store.View(func(sn *store.Snapshot) error {
			c.sn = sn
			c.regions.pools = s.pools.Layout()
			release()
			if err := c.limitRegions(maxRegions); err != nil {
				return err
			}
			if err := c.checkObjects(ctx); err != nil {
				return err
			}
			return c.checkOtherRecords()
		})
		release() // View may have failed without calling the function
		if c.newer != nil {
			return nil, c.newer
		}
		if err != nil {
			return nil, err
		}
		problems = append(problems, c.problems...)
		from = c.to
	}
	return problems, nil
}

// limitRegions sets c.to, so that the pass covers n region records. If at most n are left, c.to
// stays nil.
func (c *checker) limitRegions(n int) (err error) {
	for id := range regionRecords(c.sn, &err) {
		if !c.hasRegion(id) {
			continue
		}
		n--
		if n < 0 {
			c.to = &id
			break
		}
	}
	return err
}

// CheckBlocks implements [cluster.ObjectChecker].
func (s *Server) CheckBlocks(ctx context.Context, r cluster.CheckBlocksRequest) (cluster.CheckBlocksReply, error) {
	if r.From.Block < 0 {
		return cluster.CheckBlocksReply{}, fault.New(fault.Invalid, "an object has no block %d", r.From.Block)
	}
	c := blockChecker{s: s, request: r, reply: cluster.CheckBlocksReply{Next: r.From}}
	// Work until the time slice is over, damage is found, or all objects are checked.
	for begun := time.Now(); ; {
		step := c.checkNextObjects
		if c.reply.Next.Block > 0 { // the cursor is in the middle of a large object
			step = c.checkLargeObject
		}
		err := step(ctx)
		if err != nil || c.reply.Done || len(c.reply.Damaged) > 0 || time.Since(begun) >= cluster.CheckTimeSlice {
			return c.reply, err
		}
	}
}

// blockChecker is the state of one call of CheckBlocks.
type blockChecker struct {
	scrubber
	request cluster.CheckBlocksRequest
	reply   cluster.CheckBlocksReply
}

// checkNextObjects verifies the next batch of objects, and advances the cursor. If payloads are
// checked, a large object ends the batch, and checkLargeObject verifies it.
func (c *blockChecker) checkNextObjects(ctx context.Context) error {
	var batch []cluster.ObjectID
	var seen, blocks int
	var bytes int64
	large := false
	firstNew := len(c.reply.Objects) // the index in the reply of the first object of this batch
	// An object that is younger than this may still get its name, and so is no orphan.
	orphanCutoff := time.Now().Add(-c.request.OrphanAge).UnixMilli()

	// Choose the objects. The check is done, unless the batch is full before the last object.
	c.reply.Done = true
	err := c.s.eachHead(ctx, c.reply.Next.Object, func(id cluster.ObjectID, h *head) bool {
		enoughRecords := seen >= scrubBatch || blocks >= 2*scrubBatch
		enoughBytes := c.request.Payloads && bytes >= scrubPinned
		if large || enoughRecords || enoughBytes {
			c.reply.Done = false
			return false
		}
		seen++
		c.reply.Next.Object = id
		// The request may name objects that are to be left out.
		if c.request.Skip.Has(id) {
			return true
		}
		// A deleted origin exists only for its clones, and needs no name.
		if h.Sharing != isDeleted {
			object := cluster.CheckedObject{ID: id, NeedsName: h.CreatedMs <= orphanCutoff}
			c.reply.Objects = append(c.reply.Objects, object)
		}
		large = c.request.Payloads && h.Size > scrubTogether
		if !large {
			batch = append(batch, id)
			blocks += h.Extents
			bytes += h.Size
		}
		return true
	})
	if err != nil {
		return err
	}
	if err := c.exemptTrash(c.reply.Objects[firstNew:]); err != nil {
		return err
	}

	// Verify their blocks.
	verify := c.checkHeaders
	if c.request.Payloads {
		verify = c.scrubTogether
	}
	errs, err := c.withBlocks(ctx, batch, verify)
	if err != nil {
		return err
	}
	for i, id := range batch {
		if err := c.note(ctx, id, errs[i]); err != nil {
			return err
		}
	}
	if large {
		c.reply.Done = false
		return c.checkLargeObject(ctx)
	}
	return nil
}

// exemptTrash clears NeedsName for the objects that are in the trash. objects is sorted by id.
func (c *blockChecker) exemptTrash(objects []cluster.CheckedObject) error {
	if len(objects) == 0 {
		return nil
	}
	const noLimit = 0
	trash, err := c.s.selectTrash(objects[0].ID, objects[len(objects)-1].ID, noLimit, nil)
	for _, t := range trash {
		if i := slices.IndexFunc(objects, func(o cluster.CheckedObject) bool { return o.ID == t.Object }); i >= 0 {
			objects[i].NeedsName = false
		}
	}
	return err
}

// checkLargeObject verifies the next blocks of the object at the cursor.
func (c *blockChecker) checkLargeObject(ctx context.Context) error {
	at := &c.reply.Next
	n, err := c.scrubBlocks(ctx, at.Object, int(at.Block))
	at.Block += int32(n)
	// The object is finished if no block was left, or if one has failed. Setting the cursor's Block
	// to 0 makes the check go on with the next object.
	if n == 0 || err != nil {
		at.Block = 0
	}
	return c.note(ctx, at.Object, err)
}

// checkHeaders verifies the headers of blocks, and sets the errors of their objects. Unlike
// scrubTogether, it reads a payload only if the file seems to lack it.
func (c *blockChecker) checkHeaders(ctx context.Context, blocks []scrubbedBlock, errs []error) error {
	addrs := make([]pools.Addr, len(blocks))
	for i, b := range blocks {
		addrs[i] = b.Addr
	}
	headers, err := c.s.pools.ReadHeaders(addrs, func(int) error { return c.s.interrupted(ctx) })
	if err != nil {
		return err
	}
	for i, b := range blocks {
		// If a header differs, verifyHeader reads it again and describes the damage. b.object is
		// the index in errs of the block's object, and b.i is the block's number in that object.
		if want := expectedHeader(b.record, b.i, b.extent); errs[b.object] == nil && headers[i] != want {
			errs[b.object] = c.s.verifyHeader(b.record, b.extent, want)
		}
	}
	return c.checkGaps(ctx, blocks, errs)
}

// checkGaps verifies the blocks that reach into a hole or beyond the end of their file, and sets
// the errors of their objects.
func (c *blockChecker) checkGaps(ctx context.Context, blocks []scrubbedBlock, errs []error) error {
	stored := make([]pools.Stored, len(blocks))
	for i, b := range blocks {
		stored[i] = pools.Stored{Addr: b.Addr, Length: b.Length}
	}
	gaps, err := c.s.pools.FindGaps(stored)
	if err != nil {
		return err
	}
	// Each gap is an index in blocks. Skip the blocks of objects that have an error already.
	for _, i := range gaps {
		if b := blocks[i]; errs[b.object] == nil {
			errs[b.object] = c.scrubBlock(ctx, b.record, b.i, b.extent)
		}
	}
	return nil
}

// note adds an object to the reply as damaged. The parameter "found" is the error of the object's
// check. If the error is not damage, for example because the server is closing, note returns an
// error instead.
func (c *blockChecker) note(ctx context.Context, id cluster.ObjectID, found error) error {
	if found == nil || fault.IsNewer(found) {
		return found
	}
	if err := c.s.interrupted(ctx); err != nil {
		return err
	}
	// clonesOf also fails if the lease is lost. In that case the error that was found must not
	// count as damage, because a new owner may have removed the pool file.
	clones, err := c.s.clonesOf(id)
	if err != nil {
		return err
	}
	c.reply.Damaged = append(c.reply.Damaged, cluster.DamagedObject{Problem: found.Error(), IDs: append(clones, id)})
	return nil
}

// ObjectSizes implements [cluster.ObjectChecker].
func (s *Server) ObjectSizes(ctx context.Context, ids []cluster.ObjectID) ([]cluster.ObjectSize, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	sizes := make([]cluster.ObjectSize, len(ids))
	return sizes, s.store.View(func(sn *store.Snapshot) error {
		return together.Each(lookupsAtOnce, lookupsAtOnce, func(n int) error {
			// Each goroutine looks up an equal share of ids.
			from, to := n*len(ids)/lookupsAtOnce, (n+1)*len(ids)/lookupsAtOnce
			for i := from; i < to && ctx.Err() == nil; i++ {
				h, _, ok, err := loadExisting(sn, ids[i])
				switch {
				case fault.KindOf(err) == fault.Corrupt:
					sizes[i].Problem = err.Error()
				case err != nil:
					return err
				case ok:
					sizes[i].Size = h.info().Size
				}
			}
			return ctx.Err()
		})
	})
}
