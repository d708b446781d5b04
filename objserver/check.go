package objserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend/store"
	"ostor/internal/base/timeslice"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// maxProblems is the largest number of errors that Check and Scrub return.
const maxProblems = 100

// Check verifies the object tree and the headers in the pool files:
//
//   - every record can be decoded, and the extents of each object hold all its bytes
//   - every block in use belongs to exactly one object, and the pools know that it is not free
//   - the clones of an object are those that its clones record counts
//   - the region records match the objects
//   - the header of every block describes the object that the block belongs to
//   - no pool file was cut short
//
// It reads a payload only if the pool file seems to lack it. Other calls may run at the same time,
// but freed blocks are not reused until Check returns. It returns all problems joined, up to 100.
func (s *Server) Check(ctx context.Context) error { return s.check(ctx, &checker{}) }

// Scrub is a Check that also reads and verifies every payload.
func (s *Server) Scrub(ctx context.Context) error { return s.check(ctx, &checker{payloads: true}) }

// FindDamage runs Check, or Scrub if payloads is set. It also returns all objects that need a
// Repair: those with a damaged block, and those with a block in a damaged file.
func (s *Server) FindDamage(ctx context.Context, payloads bool) (damaged []cluster.ObjectID, problems error) {
	// The check adds the objects with a damaged block to found.
	found := map[cluster.ObjectID]bool{}
	problems = s.check(ctx, &checker{payloads: payloads, allSuspects: true, damaged: found})

	// Add the objects in damaged files, batch by batch. After the last batch, the cursor is zero.
	files := s.pools.DamagedFiles()
	// The loop is skipped if no file is damaged.
	for cursor, more := (cluster.ObjectID{}), len(files) > 0; more; more = !cursor.IsZero() {
		var err error
		damaged, cursor, err = s.objectsIn(ctx, files, cursor)
		if err != nil {
			return nil, errors.Join(problems, err)
		}
		for _, id := range damaged {
			found[id] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), compareIDs), problems
}

// WithClones returns a set that has the given objects and all their clones.
func (s *Server) WithClones(ids []cluster.ObjectID) (map[cluster.ObjectID]bool, error) {
	all := make(map[cluster.ObjectID]bool, len(ids))
	return all, s.store.View(func(sn *store.Snapshot) error {
		for _, id := range ids {
			all[id] = true
			err := eachClone(sn, id, func(clone cluster.ObjectID) bool {
				all[clone] = true
				return true
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// check runs the checker on a snapshot of the records, while the engine checks its own files. The
// caller has set only the fields of c that select what is checked.
func (s *Server) check(ctx context.Context, c *checker) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	// Postpone the freeing of blocks before taking the snapshot. So a block that is in use
	// according to the snapshot is not reused during the check.
	release := s.pools.DeferFrees()
	defer release()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Cancel the check when the server begins to close.
	defer context.AfterFunc(s.closing, cancel)()
	return s.store.View(func(sn *store.Snapshot) error {
		storeErr := make(chan error, 1)
		go func() { storeErr <- s.store.Check(ctx) }()
		c.s = s
		c.sn = sn
		c.blocks = true
		c.regions = newRegionSums(s.pools)
		err := c.run(ctx)
		if err := <-storeErr; err != nil {
			return fmt.Errorf("objserver: store: %w", err)
		}
		// Data of a newer ostor may look like damage, so its error is returned instead of the
		// problems.
		if err := cmp.Or(c.newer, err); err != nil {
			return err
		}
		slices.SortFunc(c.problems, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
		return errors.Join(c.problems...)
	})
}

// checker verifies one snapshot. It reads the object records in their order, and the pool files in
// the order of their blocks, each on all processors. For every region it compares two sums of
// hashes: one over the headers that the records call for, and one over the headers in the file. A
// region whose sums differ is a suspect, and only the objects of suspects are examined one by one.
// So the checker reads files in large pieces, and needs memory only for regionSums.
//
// Its methods pass the damage that they find to report. They return only errors that end the check.
type checker struct {
	s  *Server
	sn *store.Snapshot
	// blocks says that the check also looks at the blocks: they must not be free in the pools, and
	// their headers must match the records.
	blocks      bool
	payloads    bool // the check also reads and verifies the payloads
	allSuspects bool // examine every region with a mismatch, even after maxProblems problems

	// The check covers only the regions of pool files in [from, to). A nil bound is no limit.
	from, to *pools.RegionID

	// Sums over the object records, to be compared with other records.
	regions       *regionSums
	pending       atomic.Int64 // the number of objects whose payload the sweep has not written yet
	continuations atomic.Int64
	cloneKeys     atomic.Int64 // the number of keys with prefixClone that the objects need

	mu       sync.Mutex
	problems []error

	// newer is set if the checker has met data of a newer ostor. The problems are then not
	// returned, because what looks like damage may be a newer format.
	newer error

	// suspects has the regions in which a header or payload does not match the object records.
	suspects []pools.RegionID

	// damaged collects the objects that have a damaged block. It is nil if the caller does not need
	// them.
	damaged map[cluster.ObjectID]bool
}

const (
	// maxSuspects is how many regions that do not match the object records are examined in one pass
	// over all objects.
	maxSuspects = 4 * maxProblems

	// A check keeps freed blocks from being reused. It gives up when more than maxDeferred blocks
	// wait for that.
	maxDeferred = 1 << 22
)

// report records a problem, unless maxProblems are known already. An error about data of a newer
// ostor is no problem, and goes to c.newer.
func (c *checker) report(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if fault.IsNewer(err) {
		c.newer = err
	} else if len(c.problems) < maxProblems {
		c.problems = append(c.problems, err)
	}
}

// reportBlock reports the damage of a block of an object.
func (c *checker) reportBlock(id cluster.ObjectID, err error) {
	c.report(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.damaged != nil {
		c.damaged[id] = true
	}
}

func (c *checker) reportf(kind fault.Kind, format string, args ...any) {
	c.report(fault.New(kind, "objserver: check: "+format, args...))
}

// run does all steps of the check. The damage that it finds goes to c.problems, and is not
// returned.
func (c *checker) run(ctx context.Context) error {
	for _, err := range c.s.pools.Damaged() {
		c.report(err)
	}
	for _, step := range []func(context.Context) error{c.checkObjects, c.checkFiles, c.examineSuspects} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return c.checkOtherRecords()
}

// checkOtherRecords compares the region records, trash records, pending payloads and clone keys
// with the object records. checkObjects must have run.
func (c *checker) checkOtherRecords() error {
	for _, step := range []func() error{c.checkRegions, c.checkTrash, c.checkPending, c.checkCloneKeys} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// checkObjects verifies all object records, and computes the sums that the later steps compare with
// the files and the other records.
func (c *checker) checkObjects(ctx context.Context) error {
	pending, err := c.hasPending()
	if err != nil {
		return err
	}
	var continuations atomic.Int64
	err = c.eachObject(ctx, func(key, value []byte) error {
		switch len(key) {
		case objectKeyBytes:
			// The key has the prefix of object records in its first byte, and then the object's id.
			return c.checkObject(cluster.ObjectID(key[1:]), value, pending)
		case continuationKeyBytes:
			continuations.Add(1)
		default:
			c.reportf(fault.Corrupt, "key %x is invalid", key)
		}
		return nil
	})
	// Each continuation in the tree must be one that an object record calls for.
	if got, want := continuations.Load(), c.continuations.Load(); err == nil && got != want {
		c.reportf(fault.Corrupt, "there are %d continuations, but the objects need %d", got, want)
	}
	return err
}

// eachObject calls fn for every object record and continuation, on all processors.
func (c *checker) eachObject(ctx context.Context, fn func(key, value []byte) error) error {
	return c.sn.EachRange(ctx, []byte{prefixObject}, []byte{prefixObject + 1}, c.s.opts.CheckWorkers,
		func(ctx context.Context, it *store.Iter) error {
			for it.Next() {
				if err := c.interrupted(ctx); err != nil {
					return err
				}
				if err := fn(it.Key(), it.Value()); err != nil {
					return err
				}
			}
			return nil
		})
}

// interrupted returns an error when the check must end: too many freed blocks wait for their reuse,
// ctx has ended, or the server is closing. If the check runs in time slices, it also waits here for
// the next one.
func (c *checker) interrupted(ctx context.Context) error {
	if n := c.s.pools.Deferred(); c.blocks && n > maxDeferred {
		return fault.New(fault.Unavailable,
			"objserver: check: clients have deleted %d blocks meanwhile, which must be reused now: try again later", n)
	}
	// Count one unit of work against the time slice, and wait for the next slice if this one is
	// over.
	if err := timeslice.Wait(ctx, 1); err != nil {
		return err
	}
	return c.s.interrupted(ctx)
}

// hasRegion reports whether a region is in the range [c.from, c.to) that this pass checks.
func (c *checker) hasRegion(id pools.RegionID) bool {
	// Regions are ordered as the keys of their records.
	before := func(limit *pools.RegionID) bool {
		var a, b [regionKeyBytes]byte
		return bytes.Compare(appendRegionKey(a[:0], id), appendRegionKey(b[:0], *limit)) < 0
	}
	if c.from != nil && before(c.from) {
		return false
	}
	return c.to == nil || before(c.to)
}

// decode decodes an object record, and reads the continuations, which hold the extents of a large
// object. It returns the whole record and all its extents.
func (c *checker) decode(id cluster.ObjectID, value []byte) (o objectRecord, list []extent, err error) {
	h, inline, err := decodeHead(value)
	if err != nil {
		return o, nil, fault.Wrap(fault.KindOf(err), err, "object %v", id)
	}
	o = objectRecord{id, h, [][]byte{inline}}
	if n := h.continuations(); n > 0 {
		// The last two arguments are the numbers of the first and the last continuation to read.
		o.extentData, err = loadContinuations(c.sn, id, 0, n-1)
		if err != nil {
			return o, nil, err
		}
	}
	list, err = o.extents()
	return o, list, err
}

// checkObject verifies the record of an object, and adds its extents to the sums of their regions.
// hasPending is false if the snapshot has no pending payloads, which saves a lookup.
func (c *checker) checkObject(id cluster.ObjectID, value []byte, hasPending bool) error {
	o, list, err := c.decode(id, value)
	if err != nil {
		c.report(err)
		return nil
	}
	c.continuations.Add(int64(o.head.continuations()))

	// If the sweep has not written the payload to its blocks yet, verify the copy in the engine.
	var pending []byte
	if o.head.Small && hasPending {
		pending, err = loadPending(c.sn, id, o.extentData[0])
		if err != nil {
			return err
		}
	}
	if pending != nil {
		c.pending.Add(1)
		if err := verifyPayload(pending, id, o.head); err != nil {
			c.report(err)
		}
	}
	if o.head.Sharing != notShared {
		if err := c.checkSharing(&o, list); err != nil {
			return err
		}
	}

	// Each block must be in the pool that the size of the object calls for. Add it to the sum of
	// its region, unless it was freed, or another pass covers that region.
	split := o.head.split()
	for i, e := range list {
		if i >= len(split) || split[i] != e.Addr.Pool {
			c.reportf(fault.Corrupt, "block %d of object %v with %d bytes is in %v", i, id, o.head.Size, e.Addr.Pool)
		}
		if e.isFreed() {
			continue
		}
		if region, _, err := c.regions.pools.Region(e.Addr); err == nil && !c.hasRegion(region) {
			continue
		}
		var want *pools.Header // stays nil for a pending payload, whose header is not written yet
		if pending == nil {
			h := expectedHeader(&o, i, e)
			want = &h
		}
		// With c.blocks set, the block must also count as busy in the pools in memory.
		if err := c.regions.add(id, o.countedAt(i), e, want); err != nil {
			c.report(err)
		} else if c.blocks && !c.s.pools.Busy(e.Addr) {
			c.reportf(fault.Internal, "block %v of object %v is free in memory", e.Addr, id)
		}
	}
	return nil
}

// checkSharing verifies what the records of a clone and of its origin say about each other. o is
// the record of either, and list has its extents.
func (c *checker) checkSharing(o *objectRecord, list []extent) error {
	// A clone must be listed under its origin.
	if o.head.Sharing == isClone {
		_, ok, err := c.sn.Get(appendCloneKey(nil, o.head.Origin.Object, o.id))
		if err == nil && !ok {
			c.reportf(fault.Corrupt, "object %v does not know its clone %v", o.head.Origin.Object, o.id)
		}
		return err
	}

	// The object is an origin, whose clones record says how many clones need each block.
	got, err := loadClones(c.sn, o.id, o.head)
	if err != nil {
		c.report(err)
		return nil
	}

	// Count the clones that need each block, and compare the result with the clones record.
	want := clones{needs: make([]uint32, len(list))}
	// The callback cannot return an error, so it leaves one in the variable "failed". Damage is
	// reported as a problem, and any other error ends the check.
	var failed error
	err = eachClone(c.sn, o.id, func(id cluster.ObjectID) bool {
		h, _, ok, err := loadHead(c.sn, id)
		isItsClone := ok && h.Sharing == isClone && h.Origin.Object == o.id
		if err == nil && !isItsClone {
			err = fault.New(fault.Corrupt, "object %v is not a clone of object %v", id, o.id)
		}
		if err == nil {
			first, end := h.Origin.blocks(o.head)
			err = want.add(first, end, 1)
		}
		failed = err
		return err == nil
	})
	if fault.KindOf(failed) == fault.Corrupt {
		c.report(failed)
		return nil
	}
	err = errors.Join(err, failed)
	if err != nil {
		return err
	}
	c.cloneKeys.Add(1 + int64(want.total)) // one key for the clones record, and one for each clone
	if got.total != want.total || !slices.Equal(got.needs, want.needs) || want.total == 0 {
		c.reportf(fault.Corrupt, "the clones record of object %v is %+v, but should be %+v", o.id, got, want)
	}

	// A block must be freed if, and only if, the origin was deleted and no clone needs the block.
	for i, e := range list {
		shouldBeFreed := o.head.Sharing == isDeleted && want.needs[i] == 0
		if e.isFreed() != shouldBeFreed {
			c.reportf(fault.Corrupt, "block %d of object %v: %d clones need it, but its address is %v",
				i, o.id, want.needs[i], e.Addr)
		}
	}
	return nil
}

// checkCloneKeys verifies that every key with prefixClone belongs to an origin or to one of its
// clones.
func (c *checker) checkCloneKeys() error {
	it := c.sn.Iter([]byte{prefixClone}, []byte{prefixClone + 1})
	defer it.Close()
	n := int64(0)
	for it.Next() {
		n++
	}
	if want := c.cloneKeys.Load(); n != want {
		c.reportf(fault.Corrupt, "there are %d records of clones, but the objects need %d", n, want)
	}
	return it.Err()
}

// checkFiles reads the headers of all blocks in use, and their payloads if c.payloads is set. It
// adds each region that does not match the object records to c.suspects.
func (c *checker) checkFiles(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(cmp.Or(c.s.opts.CheckWorkers, runtime.GOMAXPROCS(0)))
	for _, id := range c.regions.ids() {
		group.Go(func() error {
			fits, err := c.checkRegion(ctx, id, c.regions.regions[id])
			if err == nil && !fits {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.suspects = append(c.suspects, id)
			}
			return err
		})
	}
	return group.Wait()
}

// checkRegion reports whether all blocks of a region match the parameter "sum", which is what the
// object records say about the region.
func (c *checker) checkRegion(ctx context.Context, id pools.RegionID, sum *regionSum) (fits bool, err error) {
	blocks := sum.written(id)
	beforeRead := func(int) error { return c.interrupted(ctx) }
	headers, err := c.s.pools.ReadHeaders(blocks, beforeRead)
	if err != nil {
		return false, err
	}

	// The hashes of the headers in the file must add up to those of the expected headers.
	difference := sum.headers
	for i := range headers {
		difference -= c.regions.hashHeader(blocks[i], &headers[i])
	}
	if difference != 0 {
		return false, nil
	}

	// The headers are right. Unless payloads are to be read, only check that the file has no gaps.
	if !c.payloads {
		stored := make([]pools.Stored, len(blocks))
		for i, h := range headers {
			stored[i] = pools.Stored{Addr: blocks[i], Length: int64(h.Length)}
		}
		gaps, err := c.s.pools.FindGaps(stored)
		return len(gaps) == 0, err
	}

	// Verify the payloads. Those that have only one chunk are read together at the end.
	buf := c.s.bufs.get(bigBuffer)
	defer c.s.bufs.put(buf)
	var oneChunk []pools.Stored
	var sums []byte
	for i, h := range headers {
		// The block has only one chunk, so the block's checksum is also the chunk's checksum.
		if h.Length <= pools.ChunkBytes {
			oneChunk = append(oneChunk, pools.Stored{Addr: blocks[i], Object: h.Object, Length: int64(h.Length),
				CRCs: binary.LittleEndian.AppendUint32(nil, h.CRC)})
			continue
		}
		// The argument of beforeRead is not used.
		if err := beforeRead(0); err != nil {
			return false, err
		}
		// ReadSums is called only to verify the payload. The checksums that it yields are not
		// needed.
		var whole uint32
		sums, err = c.s.pools.ReadSums(sums[:0], &whole, blocks[i], h, *buf)
		if err != nil {
			return false, nil //nolint:nilerr // examineSuspects finds and reports it
		}
	}
	fits = true
	err = c.s.pools.ReadBlocks(oneChunk, *buf, beforeRead, func(run []pools.Loaded) error {
		for _, l := range run {
			fits = fits && l.Err == nil
		}
		return nil
	})
	return fits, err
}

// examineSuspects verifies each object with a block in a suspect region, one that does not match
// the object records, and reports what is wrong. Each pass over all objects examines up to
// maxSuspects regions. It makes no further pass once maxProblems are known, unless c.allSuspects is
// set.
func (c *checker) examineSuspects(ctx context.Context) error {
	for some := range slices.Chunk(c.suspects, maxSuspects) {
		if len(c.problems) >= maxProblems && !c.allSuspects {
			break
		}
		suspected := make(map[pools.RegionID]bool, len(some))
		for _, id := range some {
			suspected[id] = true
		}
		err := c.eachObject(ctx, func(key, value []byte) error {
			if len(key) != objectKeyBytes { // a continuation is read together with its object record
				return nil
			}
			// The key has the prefix of object records in its first byte, and then the object's id.
			o, list, err := c.decode(cluster.ObjectID(key[1:]), value)
			if err != nil {
				return nil //nolint:nilerr // checkObject has reported it
			}
			for i, e := range list {
				id, bit, err := c.s.pools.Region(e.Addr)
				// Skip blocks in other regions, and blocks that are freed or not written yet.
				if e.isFreed() || err != nil || !suspected[id] || c.regions.regions[id].isPending(bit) {
					continue
				}
				// With the flag Early, an interrupted upload may never have written the headers.
				if !o.head.Early {
					c.checkHeader(o.id, o.head, i, e)
				}
				if err := c.checkPayloadIfNeeded(ctx, &o, e); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkHeader reports damage unless the header of block i of an object describes that block.
func (c *checker) checkHeader(id cluster.ObjectID, o head, i int, e extent) {
	expected := func(h pools.Header) bool {
		return h.Object == id && h.SizeBytes == o.Size && h.Offset == e.Offset && int(h.Part) == i &&
			int64(h.Length) == e.Length && h.Hollow == e.Hollow
	}
	h, ok, err := c.s.pools.Header(e.Addr, expected)
	// The case of a read error is empty, because that error is reported below as it is.
	switch {
	case err != nil:
	case !ok:
		err = fault.New(fault.Corrupt, "objserver: check: block %v of object %v has no header", e.Addr, id)
	case !expected(h):
		err = fault.New(fault.Corrupt, "objserver: check: block %v of object %v has the header of %d bytes at %d of "+
			"object %v", e.Addr, id, h.Length, h.Offset, h.Object)
	default:
		return
	}
	c.reportBlock(id, err)
}

// checkPayloadIfNeeded verifies the payload of a block if c.payloads is set, or if the file seems
// to have a gap there.
func (c *checker) checkPayloadIfNeeded(ctx context.Context, o *objectRecord, e extent) error {
	if !c.payloads {
		gaps, err := c.s.pools.FindGaps([]pools.Stored{{Addr: e.Addr, Length: e.Length}})
		if err != nil || len(gaps) == 0 {
			return err
		}
	}
	return c.checkPayload(ctx, o, e)
}

// checkPayload verifies the payload of a block, and the checksum in its header.
func (c *checker) checkPayload(ctx context.Context, o *objectRecord, e extent) error {
	buf := c.s.bufs.get(bigBuffer)
	defer c.s.bufs.put(buf)
	id := o.id
	crc := pools.BlockCRC(e.CRCs, e.Length)
	for off := int64(0); off < e.Length; {
		if err := ctx.Err(); err != nil {
			return err
		}
		b := (*buf)[:min(int64(len(*buf)), e.Length-off)]
		crcs := e.CRCs[off/pools.ChunkBytes*4:] // each chunk has a checksum of 4 bytes
		if err := c.s.pools.Read(e.Addr, id, off, b, crcs); err != nil {
			c.reportBlock(id, err)
			return nil
		}
		off += int64(len(b))
	}

	// Compare the checksum in the header, unless the flag Early says that the header may never have
	// been written.
	expected := func(h pools.Header) bool { return h.CRC == crc || o.head.Early }
	if h, ok, err := c.s.pools.Header(e.Addr, expected); err == nil && ok && !expected(h) {
		c.reportBlock(id, fault.New(fault.Corrupt, "objserver: check: block %v of object %v has crc %08x, but its "+
			"header says %08x", e.Addr, id, crc, h.CRC))
	}
	return nil
}

// checkRegions compares the region records with the sums over the objects. It removes each sum from
// c.regions when it finds the record, so the remaining sums are the regions without a record.
func (c *checker) checkRegions() error {
	var failed error
	for id, got := range regionRecords(c.sn, &failed) {
		if !c.hasRegion(id) {
			continue
		}
		want := c.regions.regions[id]
		if want == nil {
			c.reportf(fault.Corrupt, "region %v/%d: %d blocks are in use, but belong to no object",
				id.FileID, id.Region, got.Used())
			continue
		}
		if !equalRecords(got, want.record) {
			c.reportf(fault.Corrupt, "region %v/%d: the record is %+v, but should be %+v",
				id.FileID, id.Region, got, want.record)
		}
		delete(c.regions.regions, id)
	}
	for id, want := range c.regions.regions {
		c.reportf(fault.Corrupt, "region %v/%d: there is no record, but %d blocks belong to objects",
			id.FileID, id.Region, want.record.Used())
	}
	return failed
}

// checkTrash verifies that every trash record belongs to an object.
func (c *checker) checkTrash() error {
	err := eachTrashed(c.sn, cluster.ObjectID{}, lastObject, func(t cluster.TrashedObject) bool {
		h, _, ok, err := loadExisting(c.sn, t.Object)
		switch {
		case err != nil: // checkObjects has reported this error already
		case !ok:
			c.reportf(fault.Corrupt, "object %v is in the trash, but does not exist", t.Object)
		case h.info().Size != t.Size:
			c.reportf(fault.Corrupt, "object %v has %d bytes, but %d according to the trash",
				t.Object, h.info().Size, t.Size)
		}
		return true
	})
	if fault.KindOf(err) == fault.Corrupt {
		c.report(err)
		return nil
	}
	return err
}

// hasPending reports whether the snapshot has payloads that the sweep has not written to their
// blocks yet. Most stopped servers have none.
func (c *checker) hasPending() (bool, error) {
	it := c.sn.Iter(PayloadRange())
	defer it.Close()
	return it.Next(), it.Err()
}

// checkPending verifies that every payload that waits for the sweep belongs to an object. It
// compares their number with the number that checkObjects has found.
func (c *checker) checkPending() error {
	it := c.sn.Iter(PayloadRange())
	defer it.Close()
	n := int64(0)
	for it.Next() {
		n++
	}
	if want := c.pending.Load(); n != want {
		c.reportf(fault.Corrupt, "there are %d pending payloads, but %d belong to objects", n, want)
	}
	return it.Err()
}
