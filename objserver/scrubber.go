package objserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/pools"
)

const (
	scrubBatch    = 1024                  // how many objects a scrub lists at a time
	scrubTogether = 1 << 20               // a scrub reads objects up to this size together with others
	scrubPinned   = 64 << 20              // the most bytes that a scrub reads under one pin
	scrubErrors   = 16                    // a scrub fails after this many consecutive errors that are not damage
	scrubDelay    = time.Minute           // the time from Open to the first scrub
	scrubMinSleep = 20 * time.Millisecond // a scrub adds up shorter pauses instead of sleeping for each
)

// Damage describes an object that cannot be read completely.
type Damage struct {
	Object cluster.ObjectID
	File   string // the path in Options.FS of the first damage; "" if it is in the object tree
	Offset int64  // where the damage is in File
	Err    error
	// Holders has the referrers: the names of the object and of its clones, up to 1000. It is nil
	// if there are none, or if the name servers did not answer.
	Holders []cluster.Referrer
}

// ScrubReport is the result of a scrub.
type ScrubReport struct {
	Objects int64 // objects examined
	Bytes   int64 // bytes of payload that were read
	Damaged int64 // objects that cannot be read completely
}

// ScrubPace limits what a scrub reads in a second. 0 means no limit.
type ScrubPace struct {
	Bytes int64
	Reads int64 // calls to the mount, which are the main cost of small objects
}

// ScrubObjects reads every object, and compares payloads and block headers with their checksums. It
// begins with the objects whose ids are greater than from, and continues with the others.
//
// It keeps to the limits of pace. It reads small objects together if their blocks are adjacent, and
// holds a pin for at most 64 MiB of reading. For each damaged object that it cannot repair it looks
// up the names, and calls report.
//
// It continues after damage. It fails when ctx ends, or when reads keep failing for another reason.
func (s *Server) ScrubObjects(ctx context.Context, from cluster.ObjectID, pace ScrubPace,
	report func(Damage)) (r ScrubReport, err error) {
	p := &scrubber{s: s, pace: pace, report: report}
	err = p.scrubRange(ctx, from, cluster.ObjectID{})
	if err == nil && !from.IsZero() {
		err = p.scrubRange(ctx, cluster.ObjectID{}, from)
	}
	return p.r, err
}

// scrubber is the state of one scrub.
type scrubber struct {
	s      *Server
	pace   ScrubPace
	report func(Damage)
	r      ScrubReport
	next   time.Time // when the next read may begin
	failed int       // the number of consecutive objects whose error was not damage
}

// scrubRange scrubs the objects with ids greater than after, up to and including last. A zero last
// means all.
func (p *scrubber) scrubRange(ctx context.Context, after, last cluster.ObjectID) error {
	for {
		// List the next batch of objects.
		var ids, small []cluster.ObjectID
		var bytes int64
		err := p.s.eachHead(ctx, after, func(id cluster.ObjectID, h *head) bool {
			if !last.IsZero() && compareIDs(id, last) > 0 {
				return false
			}
			ids = append(ids, id)
			if h.Size <= scrubTogether {
				small = append(small, id)
				bytes += h.Size
			}
			return len(ids) < scrubBatch && bytes < scrubPinned
		})
		if err != nil || len(ids) == 0 {
			return err
		}
		after = ids[len(ids)-1]

		// Verify the small objects together, and the large ones one by one.
		errs, err := p.withBlocks(ctx, small, p.scrubTogether)
		if err != nil {
			return err
		}
		var damaged []Damage
		for _, id := range ids {
			var err error
			if len(small) > 0 && id == small[0] { // the slice "small" has the same order as ids
				err = errs[0]
				small = small[1:]
				errs = errs[1:]
			} else {
				err = p.scrubObject(ctx, id)
			}

			// An object that fails with another error than corruption is reported as damaged too.
			// But scrubErrors such objects in a row, which p.failed counts, end the scrub.
			switch {
			case err == nil:
				p.failed = 0
			case p.s.interrupted(ctx) != nil:
				return err
			case fault.IsNewer(err):
				p.s.log.Warn("cannot scrub an object", "object", id.String(), logkey.Error, err.Error())
			case fault.KindOf(err) == fault.Corrupt:
				p.failed = 0
				damaged = append(damaged, newDamage(id, err))
			default:
				p.failed++
				if p.failed >= scrubErrors {
					return fmt.Errorf("objserver: scrub: %d objects in a row cannot be read: %w", p.failed, err)
				}
				damaged = append(damaged, newDamage(id, err))
			}
			p.r.Objects++
			p.s.n.scrubbedObjects.Add(1)
		}
		// Try to repair the damaged objects, and report those that remain damaged.
		p.reportDamaged(ctx, p.s.repairs.afterScrub(ctx, damaged))
	}
}

func newDamage(id cluster.ObjectID, err error) Damage {
	d := Damage{Object: id, Err: err}
	if c, ok := errors.AsType[*fault.Corruption](err); ok {
		d.File = c.File
		d.Offset = c.Offset
	}
	return d
}

// reportDamaged looks up the names of damaged objects, and reports the objects.
func (p *scrubber) reportDamaged(ctx context.Context, damaged []Damage) {
	if len(damaged) == 0 {
		return
	}
	p.r.Damaged += int64(len(damaged))
	p.s.n.scrubDamaged.Add(int64(len(damaged)))

	// The names of an object's clones are affected too, so look them up as well.
	var ids []cluster.ObjectID
	object := make(map[cluster.ObjectID]int) // maps an object, and each of its clones, to its index in damaged
	for i := range damaged {
		clones, err := p.s.clonesOf(damaged[i].Object)
		if err != nil {
			p.s.log.Warn("could not look up the clones of a damaged object", logkey.Error, err.Error())
		}
		for _, id := range append(clones, damaged[i].Object) {
			ids = append(ids, id)
			object[id] = i
		}
	}
	referrers, err := p.s.findReferrers(ctx, ids)
	if err != nil {
		p.s.log.Warn("could not look up the names of damaged objects", logkey.Error, err.Error())
	}
	for _, h := range referrers {
		if i, ok := object[h.Object]; ok {
			damaged[i].Holders = append(damaged[i].Holders, h)
		}
	}
	for _, d := range damaged {
		p.report(d)
	}
}

// findReferrers asks all name servers for the names of objects.
func (s *Server) findReferrers(ctx context.Context, ids []cluster.ObjectID) (found []cluster.Referrer, err error) {
	if s.opts.Names == nil {
		return nil, nil
	}
	names, err := s.opts.Names()
	for _, ns := range names {
		f, e := ns.FindLinks(ctx, s.opts.ID, ids)
		found = append(found, f...)
		err = errors.Join(err, e)
	}
	return found, err
}

// scrubbedBlock is block i of one of several objects that are scrubbed together.
type scrubbedBlock struct {
	object int // the object's index in the ids and errs of withBlocks
	record *objectRecord
	i      int
	extent
}

// withBlocks pins objects, and calls verify with all their blocks, sorted by address. errs[i] is
// what is wrong with the object ids[i], or nil. Objects that are deleted or moved meanwhile cause
// no error. err is not nil if the scrub must end.
func (p *scrubber) withBlocks(ctx context.Context, ids []cluster.ObjectID,
	verify func(context.Context, []scrubbedBlock, []error) error) (errs []error, err error) {
	s := p.s
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	for _, id := range ids {
		pin := s.pins.acquire(id)
		defer s.pins.release(id, pin)
	}
	errs = make([]error, len(ids))
	var blocks []scrubbedBlock
	err = s.store.View(func(sn *store.Snapshot) error {
		for n, id := range ids {
			var list []scrubbedBlock
			list, errs[n] = p.blocksOf(sn, id, n)
			blocks = append(blocks, list...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(blocks, func(a, b scrubbedBlock) int { return a.Addr.Compare(b.Addr) })
	return errs, verify(ctx, blocks, errs)
}

// blocksOf returns the blocks of an object, which has the index n in its batch. If the payload
// still waits for the sweep, it verifies that payload instead, and returns no blocks.
func (p *scrubber) blocksOf(sn *store.Snapshot, id cluster.ObjectID, n int) (blocks []scrubbedBlock, err error) {
	o, ok, err := loadRecord(sn, id)
	if err != nil || !ok {
		return nil, err
	}
	// Only a small object can have a payload that waits for the sweep.
	if o.head.Small && o.head.continuations() == 0 {
		payload, err := loadPending(sn, id, o.extentData[0])
		if err != nil {
			return nil, err
		}
		if payload != nil {
			p.r.Bytes += int64(len(payload))
			return nil, verifyPayload(payload, id, o.head)
		}
	}
	list, err := o.extents()
	for i, e := range list {
		if !e.isFreed() {
			blocks = append(blocks, scrubbedBlock{n, &o, i, e})
		}
	}
	return blocks, err
}

// scrubTogether verifies blocks, which are sorted by address, and their headers. It sets the errors
// of their objects.
func (p *scrubber) scrubTogether(ctx context.Context, blocks []scrubbedBlock, errs []error) error {
	s := p.s
	buf := s.bufs.get(bigBuffer)
	defer s.bufs.put(buf)
	before := func(bytes int) error { return p.throttle(ctx, bytes) }
	var stored []pools.Stored
	var addrs []pools.Addr

	// Collect the blocks that fit into buf, and verify the others one by one.
	var which []scrubbedBlock // the blocks that "stored" and "addrs" describe, in the same order
	for _, b := range blocks {
		if b.Length > int64(len(*buf)) { // buf is too small only if other calls have used up the big buffers
			err := p.scrubBlock(ctx, b.record, b.i, b.extent)
			errs[b.object] = cmp.Or(errs[b.object], err)
			continue
		}
		stored = append(stored, pools.Stored{Addr: b.Addr, Object: b.record.id, Length: b.Length, CRCs: b.CRCs})
		addrs = append(addrs, b.Addr)
		which = append(which, b)
	}

	// Verify the payloads.
	want := make([]pools.Header, len(which))
	err := s.pools.ReadBlocks(stored, *buf, before, func(run []pools.Loaded) error {
		for _, l := range run {
			b := which[l.Index]
			if l.Err != nil {
				errs[b.object] = cmp.Or(errs[b.object], l.Err)
				continue
			}
			want[l.Index] = expectedHeader(b.record, b.i, b.extent)
			p.r.Bytes += b.Length
			s.n.scrubbedBytes.Add(b.Length)
		}
		return nil
	})
	if err != nil {
		return err
	}

	// Verify the headers. If one differs, verifyHeader reads it again and describes the damage.
	headers, err := s.pools.ReadHeaders(addrs, before)
	if err != nil {
		return err
	}
	for n, b := range which {
		if errs[b.object] == nil && headers[n] != want[n] {
			errs[b.object] = s.verifyHeader(b.record, b.extent, want[n])
		}
	}
	return nil
}

// scrubObject verifies one object, some blocks at a time. It ignores objects that are deleted or
// moved meanwhile.
func (p *scrubber) scrubObject(ctx context.Context, id cluster.ObjectID) error {
	for first := 0; ; {
		n, err := p.scrubBlocks(ctx, id, first)
		if err != nil || n == 0 {
			return err
		}
		first += n
	}
}

// scrubBlocks verifies some blocks of an object, beginning with number first. It returns their
// number, or 0 when there are no more blocks.
func (p *scrubber) scrubBlocks(ctx context.Context, id cluster.ObjectID, first int) (n int, err error) {
	s := p.s
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.leave()

	// Pin the object, and read its record, and its payload if that still waits for the sweep.
	pin := s.pins.acquire(id)
	defer s.pins.release(id, pin)
	var o objectRecord
	var payload []byte
	found := false
	err = s.store.View(func(sn *store.Snapshot) (err error) {
		o, found, err = loadRecord(sn, id)
		if err == nil && found && o.head.Small && o.head.continuations() == 0 {
			payload, err = loadPending(sn, id, o.extentData[0])
		}
		return err
	})
	if err != nil || !found {
		return 0, err
	}
	list, err := o.extents()
	if err != nil || first >= len(list) {
		return 0, err
	}
	// A payload that waits for the sweep has no written blocks yet, so verify the payload itself.
	if payload != nil {
		p.r.Bytes += int64(len(payload))
		return 0, verifyPayload(payload, id, o.head)
	}

	// Verify at least one block, and then as many as scrubPinned allows under this pin.
	for read := int64(0); first+n < len(list); n++ {
		e := list[first+n]
		if e.isFreed() {
			continue
		}
		if n > 0 && read+e.Length > scrubPinned {
			break
		}
		if err := p.scrubBlock(ctx, &o, first+n, e); err != nil {
			return n, err
		}
		read += e.Length
	}
	return n, nil
}

// scrubBlock verifies block i of an object: its payload, and that its header describes the payload.
func (p *scrubber) scrubBlock(ctx context.Context, o *objectRecord, i int, e extent) error {
	s := p.s
	buf := s.bufs.get(bigBuffer)
	defer s.bufs.put(buf)
	for off := int64(0); off < e.Length; {
		b := (*buf)[:min(int64(len(*buf)), e.Length-off)]
		if err := p.throttle(ctx, len(b)); err != nil {
			return err
		}
		crcs := e.CRCs[off/pools.ChunkBytes*4:] // each chunk has a checksum of 4 bytes
		if err := s.pools.Read(e.Addr, o.id, off, b, crcs); err != nil {
			return err
		}
		off += int64(len(b))
		p.r.Bytes += int64(len(b))
		s.n.scrubbedBytes.Add(int64(len(b)))
	}

	// Reading the header counts as one more read, without bytes.
	if err := p.throttle(ctx, 0); err != nil {
		return err
	}
	return s.verifyHeader(o, e, expectedHeader(o, i, e))
}

// verifyHeader returns fault.Corrupt if a block does not have the header want.
func (s *Server) verifyHeader(o *objectRecord, e extent, want pools.Header) error {
	if o.head.Early { // an interrupted upload may never have written the headers
		return nil
	}
	h, ok, err := s.pools.Header(e.Addr, func(h pools.Header) bool { return h == want })
	if err != nil {
		return err
	}
	if !ok || h != want {
		return &fault.Corruption{
			File: e.Addr.Name(s.opts.Dir), Offset: s.pools.HeaderOffset(e.Addr),
			What: fmt.Sprintf("header of block %d of object %v", e.Addr.Block, o.id),
			Want: fmt.Sprintf("%+v", want), Got: fmt.Sprintf("%+v", h),
		}
	}
	return nil
}

// expectedHeader returns the header that block i of an object should have. Its checksum follows
// from the record and not from the payload, so writing a new header cannot make a damaged payload
// look valid.
func expectedHeader(o *objectRecord, i int, e extent) pools.Header {
	return pools.Header{
		Object: o.id, SizeBytes: o.head.Size, Offset: e.Offset, Part: uint32(i), Length: uint32(e.Length),
		CRC: pools.BlockCRC(e.CRCs, e.Length), Hollow: e.Hollow,
	}
}

// throttle waits until another read of n bytes may begin. Idle time is not saved up, so a pause is
// not followed by a burst.
func (p *scrubber) throttle(ctx context.Context, n int) error {
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	share := 0.0 // the fraction of one second's budget that this read uses
	if p.pace.Bytes > 0 {
		share = float64(n) / float64(p.pace.Bytes)
	}
	if p.pace.Reads > 0 {
		share = max(share, 1/float64(p.pace.Reads))
	}
	p.next = p.next.Add(time.Duration(share * float64(time.Second)))
	if wait := p.next.Sub(now); wait > scrubMinSleep {
		return p.s.sleep(ctx, wait)
	}
	return p.s.interrupted(ctx)
}

// scrubJob returns the background job that scrubs all objects at regular intervals. Each scrub
// begins at a random object. Otherwise the newest objects might never be scrubbed on a server that
// restarts often.
func (s *Server) scrubJob() worker.Job {
	// These two counters give the progress for the job's status. When a scrub begins, the variable
	// "before" is set to the number of objects that earlier scrubs have read, and "total" to the
	// number of existing objects.
	var before, total atomic.Int64
	scrub := func(ctx context.Context) error {
		begin := time.Now()
		before.Store(s.n.scrubbedObjects.Load())
		total.Store(s.objects.Load())
		s.repairs.beforeScrub(ctx)
		r, err := s.ScrubObjects(ctx, s.randomStart(), ScrubPace{s.opts.ScrubRate, s.opts.ScrubReads}, s.foundDamage)
		if s.opts.ScrubEnded != nil {
			s.opts.ScrubEnded(err == nil)
		}
		switch {
		case s.interrupted(ctx) != nil: // the server is stopping, which is not worth a message
		case err != nil:
			s.log.Error("scrub failed, will be repeated", logkey.Error, err.Error())
		default:
			total.Store(r.Objects)
			s.n.scrubPasses.Add(1)
			s.n.damagedNow.Store(r.Damaged)
			s.repairs.scrubbed(begin)
			s.log.Info("scrub finished", logkey.Count, r.Objects, logkey.Bytes, r.Bytes,
				logkey.Duration, time.Since(begin), "damaged", r.Damaged)
		}
		return err
	}
	return worker.Job{Name: "scrub", First: min(scrubDelay, s.opts.ScrubEvery),
		Run: worker.Every(s.opts.ScrubEvery, scrub), Retry: worker.Backoff{First: scrubDelay, Max: s.opts.ScrubEvery},
		Report: func() worker.Report {
			report := worker.Count(s.n.scrubbedObjects.Load()-before.Load(), "objects")
			report.Total = max(total.Load(), report.Done)
			return report
		}}
}

// foundDamage logs a damaged object that a regular scrub has found, and passes it to
// Options.ScrubFound.
func (s *Server) foundDamage(d Damage) {
	s.logDamage(d)
	if s.opts.ScrubFound != nil {
		s.opts.ScrubFound(d)
	}
}

func (s *Server) logDamage(d Damage) {
	log := s.log.With(logkey.Object, d.Object.String(), logkey.File, d.File, logkey.Offset, d.Offset,
		logkey.Error, d.Err.Error())
	if len(d.Holders) == 0 {
		log.Error("damaged object, name unknown")
	}
	for _, h := range d.Holders {
		log.Error("damaged object", logkey.Bucket, h.Bucket.String(), logkey.Key, h.Key,
			"version", h.Version.String(), "part", h.Part)
	}
}

// randomStart returns an id with a random time between the creation of the oldest object and the
// present, or zero if there are no objects. It relies on the fact that an id begins with the time
// of its creation.
func (s *Server) randomStart() (id cluster.ObjectID) {
	var oldest cluster.ObjectID
	// id is still zero, so the listing begins with the oldest object.
	err := s.Objects(s.closing, id, func(first cluster.ObjectID, _, _ int64) bool {
		oldest = first
		return false
	})
	from, to := oldest.Made().UnixMilli(), time.Now().UnixMilli()
	if err != nil || oldest.IsZero() || from >= to {
		return id
	}
	at := from + rand.Int64N(to-from)
	// The first 6 bytes of an id are its time in ms, big endian.
	for i := range 6 {
		id[i] = byte(at >> (8 * (5 - i)))
	}
	return id
}
