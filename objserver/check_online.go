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

// The check of a running volume must not keep freed blocks from being reused for hours. So it
// separates what Check does at once. CheckPart compares the records of one snapshot with each
// other, and reads no block. CheckBlocks compares a few objects with their blocks, and pins them
// meanwhile, as a read does.

var _ cluster.ObjectChecker = (*Server)(nil)

const (
	regionsPerPass = 1 << 17 // whose sums a check has in memory: about 50 MiB
	lookupsAtOnce  = 16      // each may be a round trip on a cluster mount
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

// WatchFiles returns a watch of the server's log and tree. End its use before Close.
func (s *Server) WatchFiles() *store.FileWatch { return s.store.WatchFiles() }

// CheckPart implements [cluster.Checker].
func (s *Server) CheckPart(ctx context.Context, r cluster.CheckPartRequest) (cluster.CheckPartReply, error) {
	entries, problems, err := s.checks.Give(ctx, r, cluster.CheckTimeSlice, func(ctx context.Context) ([]error, error) {
		return s.checkPart(ctx, r.Part)
	})
	return cluster.NewCheckPartReply(entries, problems), err
}

func (s *Server) checkPart(ctx context.Context, part cluster.CheckedPart) (problems []error, err error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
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

// checkRecords compares the records with each other. Each pass has its own snapshot, and adds up
// the blocks of at most so many regions.
func (s *Server) checkRecords(ctx context.Context, regions int) (problems []error, err error) {
	for from := new(pools.RegionID); from != nil && len(problems) < maxProblems; {
		c := &checker{s: s, regions: newRegionSums(s.pools), from: from}
		release := s.pools.DeferFrees() // so that no file of the snapshot is unlinked before Layout
		err := s.store.View(func(sn *store.Snapshot) error {
			c.sn = sn
			c.regions.pools = s.pools.Layout()
			release()
			if err := c.limitRegions(regions); err != nil {
				return err
			}
			if err := c.checkObjects(ctx); err != nil {
				return err
			}
			return c.checkOtherRecords()
		})
		release()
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

// limitRegions sets c.to, unless at most n regions are left.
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
	for begun := time.Now(); ; {
		step := c.checkNextObjects
		if c.reply.Next.Block > 0 {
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

// checkNextObjects verifies a batch of objects. An object with a large payload ends the batch.
func (c *blockChecker) checkNextObjects(ctx context.Context) error {
	var batch []cluster.ObjectID
	var seen, blocks int
	var bytes int64
	large := false
	first := len(c.reply.Objects)
	old := time.Now().Add(-c.request.OrphanAge).UnixMilli()
	c.reply.Done = true
	err := c.s.eachHead(ctx, c.reply.Next.Object, func(id cluster.ObjectID, h *head) bool {
		if large || seen >= scrubBatch || blocks >= 2*scrubBatch || c.request.Payloads && bytes >= scrubPinned {
			c.reply.Done = false
			return false
		}
		seen++
		c.reply.Next.Object = id
		if c.request.Skip.Has(id) {
			return true
		}
		if h.Sharing != isDeleted {
			c.reply.Objects = append(c.reply.Objects, cluster.CheckedObject{ID: id, NeedsName: h.CreatedMs <= old})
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
	if err := c.exemptTrash(c.reply.Objects[first:]); err != nil {
		return err
	}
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

func (c *blockChecker) exemptTrash(objects []cluster.CheckedObject) error {
	if len(objects) == 0 {
		return nil
	}
	trash, err := c.s.selectTrash(objects[0].ID, objects[len(objects)-1].ID, 0, nil)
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
	if n == 0 || err != nil {
		at.Block = 0
	}
	return c.note(ctx, at.Object, err)
}

// checkHeaders is scrubTogether without the payloads, except for those that seem to be missing.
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
		if want := expectedHeader(b.record, b.i, b.extent); errs[b.object] == nil && headers[i] != want {
			errs[b.object] = c.s.verifyHeader(b.record, b.extent, want)
		}
	}
	return c.checkGaps(ctx, blocks, errs)
}

// checkGaps reads the payloads that their files seem to lack.
func (c *blockChecker) checkGaps(ctx context.Context, blocks []scrubbedBlock, errs []error) error {
	stored := make([]pools.Stored, len(blocks))
	for i, b := range blocks {
		stored[i] = pools.Stored{Addr: b.Addr, Length: b.Length}
	}
	gaps, err := c.s.pools.FindGaps(stored)
	if err != nil {
		return err
	}
	for _, i := range gaps {
		if b := blocks[i]; errs[b.object] == nil {
			errs[b.object] = c.scrubBlock(ctx, b.record, b.i, b.extent)
		}
	}
	return nil
}

// note adds the damage of an object to the reply. It returns the errors that are no damage.
func (c *blockChecker) note(ctx context.Context, id cluster.ObjectID, found error) error {
	if found == nil || fault.IsNewer(found) {
		return found
	}
	if err := c.s.interrupted(ctx); err != nil {
		return err
	}
	clones, err := c.s.clonesOf(id) // it also fails if a new owner may have removed the file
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
			for i := n * len(ids) / lookupsAtOnce; i < (n+1)*len(ids)/lookupsAtOnce && ctx.Err() == nil; i++ {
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
