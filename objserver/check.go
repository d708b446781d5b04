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
//   - every block in use belongs to exactly one object, and is busy in memory
//   - the clones of an object are those that its clones record counts
//   - the region records match the objects
//   - the header of every block describes the object that the block belongs to
//   - no pool file was cut short
//
// It reads only the payloads that a file seems to lack. Other calls may run at the same time, but
// freed blocks are not reused until Check returns. It returns all problems joined, up to 100.
func (s *Server) Check(ctx context.Context) error { return s.check(ctx, &checker{}) }

// Scrub is a Check that also reads and verifies every payload.
func (s *Server) Scrub(ctx context.Context) error { return s.check(ctx, &checker{payloads: true}) }

// FindDamage is Check, or Scrub with payloads. It also returns all objects that need a Repair.
func (s *Server) FindDamage(ctx context.Context, payloads bool) (damaged []cluster.ObjectID, problems error) {
	found := map[cluster.ObjectID]bool{}
	problems = s.check(ctx, &checker{payloads: payloads, allSuspects: true, damaged: found})
	files := s.pools.DamagedFiles()
	for after, more := (cluster.ObjectID{}), len(files) > 0; more; more = !after.IsZero() {
		var err error
		damaged, after, err = s.objectsIn(ctx, files, after)
		if err != nil {
			return nil, errors.Join(problems, err)
		}
		for _, id := range damaged {
			found[id] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), compareIDs), problems
}

// WithClones returns a set of some objects and all their clones.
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

// check runs a checker, in which the caller has set what it wants, on a snapshot of the server.
func (s *Server) check(ctx context.Context, c *checker) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	release := s.pools.DeferFrees() // before the snapshot, so that blocks in use there stay busy
	defer release()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	return s.store.View(func(sn *store.Snapshot) error {
		storeErr := make(chan error, 1)
		go func() { storeErr <- s.store.Check(ctx) }()
		c.s, c.sn, c.blocks, c.regions = s, sn, true, newRegionSums(s.pools)
		err := c.run(ctx)
		if err := <-storeErr; err != nil {
			return fmt.Errorf("objserver: store: %w", err)
		}
		if err := cmp.Or(c.newer, err); err != nil {
			return err
		}
		slices.SortFunc(c.problems, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
		return errors.Join(c.problems...)
	})
}

// checker verifies one snapshot. It reads the object records in their order, and the pool files in
// the order of their blocks, each on all processors. For every region it compares two sums of
// hashes: of the headers that the records want, and of those in the file. Only the objects of
// regions whose sums differ are examined one by one. So the checker reads files in large pieces,
// and needs memory only for regionSums.
//
// Its methods report problems, and return errors that end the check.
type checker struct {
	s           *Server
	sn          *store.Snapshot
	blocks      bool // compare the records with the busy set and the block headers, too
	payloads    bool // read and verify payloads, too
	allSuspects bool // go on examining suspects when maxProblems are known

	from, to *pools.RegionID // only the regions in [from, to) are added up; nil = no limit

	// Sums over the object records, to be compared with other records.
	regions       *regionSums
	pending       atomic.Int64 // pending payloads
	continuations atomic.Int64
	cloneKeys     atomic.Int64 // keys that the clones and their origins need

	mu       sync.Mutex
	problems []error
	newer    error            // about data of a newer ostor: then the problems may be none
	suspects []pools.RegionID // with a header or payload that does not fit the objects
	// damaged gets the objects with such a block, unless it is nil.
	damaged map[cluster.ObjectID]bool
}

const (
	maxSuspects = 4 * maxProblems // regions whose objects are examined in one pass over all objects
	maxDeferred = 1 << 22         // blocks that are freed while a running server is checked
)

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

// checkOtherRecords compares the other records with the sums of checkObjects.
func (c *checker) checkOtherRecords() error {
	for _, step := range []func() error{c.checkRegions, c.checkTrash, c.checkPending, c.checkCloneKeys} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// checkObjects verifies all object records, and adds them up.
func (c *checker) checkObjects(ctx context.Context) error {
	pending, err := c.hasPending()
	if err != nil {
		return err
	}
	var continuations atomic.Int64
	err = c.eachObject(ctx, func(key, value []byte) error {
		switch len(key) {
		case objectKeyBytes:
			return c.checkObject(cluster.ObjectID(key[1:]), value, pending)
		case continuationKeyBytes:
			continuations.Add(1)
		default:
			c.reportf(fault.Corrupt, "key %x is invalid", key)
		}
		return nil
	})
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

// interrupted returns an error when the check must end.
func (c *checker) interrupted(ctx context.Context) error {
	if n := c.s.pools.Deferred(); c.blocks && n > maxDeferred {
		return fault.New(fault.Unavailable,
			"objserver: check: clients have deleted %d blocks meanwhile, which must be reused now: try again later", n)
	}
	if err := timeslice.Wait(ctx, 1); err != nil {
		return err
	}
	return c.s.interrupted(ctx)
}

func (c *checker) hasRegion(id pools.RegionID) bool {
	before := func(limit *pools.RegionID) bool {
		var a, b [regionKeyBytes]byte
		return bytes.Compare(appendRegionKey(a[:0], id), appendRegionKey(b[:0], *limit)) < 0
	}
	return (c.from == nil || !before(c.from)) && (c.to == nil || before(c.to))
}

// decode decodes an object record and reads its continuations.
func (c *checker) decode(id cluster.ObjectID, value []byte) (o objectRecord, list []extent, err error) {
	h, inline, err := decodeHead(value)
	if err != nil {
		return o, nil, fault.Wrap(fault.KindOf(err), err, "object %v", id)
	}
	o = objectRecord{id, h, [][]byte{inline}}
	if n := h.continuations(); n > 0 {
		o.extentData, err = loadContinuations(c.sn, id, 0, n-1)
		if err != nil {
			return o, nil, err
		}
	}
	list, err = o.extents()
	return o, list, err
}

// checkObject verifies the record of an object, and adds its extents to the sums of their regions.
// hasPending says that there are pending payloads.
func (c *checker) checkObject(id cluster.ObjectID, value []byte, hasPending bool) error {
	o, list, err := c.decode(id, value)
	if err != nil {
		c.report(err)
		return nil
	}
	c.continuations.Add(int64(o.head.continuations()))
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
		var want *pools.Header
		if pending == nil {
			h := expectedHeader(&o, i, e)
			want = &h
		}
		if err := c.regions.add(id, o.countedAt(i), e, want); err != nil {
			c.report(err)
		} else if c.blocks && !c.s.pools.Busy(e.Addr) {
			c.reportf(fault.Internal, "block %v of object %v is free in memory", e.Addr, id)
		}
	}
	return nil
}

// checkSharing verifies what the records of a clone and of its origin say about each other.
func (c *checker) checkSharing(o *objectRecord, list []extent) error {
	if o.head.Sharing == isClone {
		_, ok, err := c.sn.Get(appendCloneKey(nil, o.head.Origin.Object, o.id))
		if err == nil && !ok {
			c.reportf(fault.Corrupt, "object %v does not know its clone %v", o.head.Origin.Object, o.id)
		}
		return err
	}
	got, err := loadClones(c.sn, o.id, o.head)
	if err != nil {
		c.report(err)
		return nil
	}
	want := clones{needs: make([]uint32, len(list))}
	var failed error
	err = eachClone(c.sn, o.id, func(id cluster.ObjectID) bool {
		h, _, ok, err := loadHead(c.sn, id)
		if err == nil && (!ok || h.Sharing != isClone || h.Origin.Object != o.id) {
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
	c.cloneKeys.Add(1 + int64(want.total))
	if got.total != want.total || !slices.Equal(got.needs, want.needs) || want.total == 0 {
		c.reportf(fault.Corrupt, "the clones record of object %v is %+v, but should be %+v", o.id, got, want)
	}
	for i, e := range list {
		if e.isFreed() != (o.head.Sharing == isDeleted && want.needs[i] == 0) {
			c.reportf(fault.Corrupt, "block %d of object %v: %d clones need it, but its address is %v",
				i, o.id, want.needs[i], e.Addr)
		}
	}
	return nil
}

// checkCloneKeys verifies that there are no clones records and names of clones that belong to no
// object.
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

// checkFiles reads the headers of all blocks in use, and their payloads if the caller wants that.
// It notes the regions with something that does not fit the objects.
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

// checkRegion compares the blocks of a region with sum, and reports whether all of them fit.
func (c *checker) checkRegion(ctx context.Context, id pools.RegionID, sum *regionSum) (fits bool, err error) {
	blocks := sum.written(id)
	before := func(int) error { return c.interrupted(ctx) }
	headers, err := c.s.pools.ReadHeaders(blocks, before)
	if err != nil {
		return false, err
	}
	left := sum.headers
	for i := range headers {
		left -= c.regions.hashHeader(blocks[i], &headers[i])
	}
	if left != 0 {
		return false, nil
	}
	if !c.payloads {
		stored := make([]pools.Stored, len(blocks))
		for i, h := range headers {
			stored[i] = pools.Stored{Addr: blocks[i], Length: int64(h.Length)}
		}
		gaps, err := c.s.pools.FindGaps(stored)
		return len(gaps) == 0, err
	}
	buf := c.s.bufs.get(bigBuffer)
	defer c.s.bufs.put(buf)
	var oneChunk []pools.Stored
	var sums []byte
	for i, h := range headers {
		if h.Length <= pools.ChunkBytes { // the checksum of its chunk is the block's checksum
			oneChunk = append(oneChunk, pools.Stored{Addr: blocks[i], Object: h.Object, Length: int64(h.Length),
				CRCs: binary.LittleEndian.AppendUint32(nil, h.CRC)})
			continue
		}
		if err := before(0); err != nil {
			return false, err
		}
		var whole uint32
		sums, err = c.s.pools.ReadSums(sums[:0], &whole, blocks[i], h, *buf)
		if err != nil {
			return false, nil //nolint:nilerr // examineSuspects finds and reports it
		}
	}
	fits = true
	err = c.s.pools.ReadBlocks(oneChunk, *buf, before, func(run []pools.Loaded) error {
		for _, l := range run {
			fits = fits && l.Err == nil
		}
		return nil
	})
	return fits, err
}

// examineSuspects verifies each object with a block in a suspected region, and reports what is
// wrong. One pass examines some of the regions. There are more passes until enough problems are
// known.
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
			if len(key) != objectKeyBytes {
				return nil
			}
			o, list, err := c.decode(cluster.ObjectID(key[1:]), value)
			if err != nil {
				return nil //nolint:nilerr // checkObject has reported it
			}
			for i, e := range list {
				id, bit, err := c.s.pools.Region(e.Addr)
				if e.isFreed() || err != nil || !suspected[id] || c.regions.regions[id].isPending(bit) {
					continue
				}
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

func (c *checker) checkHeader(id cluster.ObjectID, o head, i int, e extent) {
	expected := func(h pools.Header) bool {
		return h.Object == id && h.SizeBytes == o.Size && h.Offset == e.Offset && int(h.Part) == i &&
			int64(h.Length) == e.Length && h.Hollow == e.Hollow
	}
	h, ok, err := c.s.pools.Header(e.Addr, expected)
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

// checkPayloadIfNeeded reads a payload if the caller wants them all, or if its file may lack it.
func (c *checker) checkPayloadIfNeeded(ctx context.Context, o *objectRecord, e extent) error {
	if !c.payloads {
		gaps, err := c.s.pools.FindGaps([]pools.Stored{{Addr: e.Addr, Length: e.Length}})
		if err != nil || len(gaps) == 0 {
			return err
		}
	}
	return c.checkPayload(ctx, o, e)
}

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
		if err := c.s.pools.Read(e.Addr, id, off, b, e.CRCs[off/pools.ChunkBytes*4:]); err != nil {
			c.reportBlock(id, err)
			return nil
		}
		off += int64(len(b))
	}
	expected := func(h pools.Header) bool { return h.CRC == crc || o.head.Early }
	if h, ok, err := c.s.pools.Header(e.Addr, expected); err == nil && ok && !expected(h) {
		c.reportBlock(id, fault.New(fault.Corrupt, "objserver: check: block %v of object %v has crc %08x, but its "+
			"header says %08x", e.Addr, id, crc, h.CRC))
	}
	return nil
}

// checkRegions compares the region records with the objects. Afterwards it has removed the sums
// that have a record.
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
		case err != nil: // checkObjects has reported it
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

// hasPending reports whether there are pending payloads. Most stopped servers have none.
func (c *checker) hasPending() (bool, error) {
	it := c.sn.Iter(PayloadRange())
	defer it.Close()
	return it.Next(), it.Err()
}

// checkPending verifies that every pending payload belongs to an object.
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
