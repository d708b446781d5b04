package objserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// A rebuild creates a new object tree from the headers of all blocks. Invariants:
//
//  1. An object is only created if something on a name server refers to it. The headers of freed
//     blocks stay, so headers alone would bring back deleted objects.
//  2. The bytes under an object id never change. After a block was moved, several headers may
//     describe the same part of an object. Any of them counts if its payload matches its checksum.
//     If two such payloads differ, the object is lost, because mixing them would be worse.
//  3. Every payload is read and verified. The header of a block that was about to be overwritten
//     may still describe the old payload.
//  4. Blocks stay where they are, in files of earlier generations. These files are synced before
//     they are read. Only files of the new generation are written, and no file is removed.
//  5. Clones are recreated from their own blocks, which say which bytes of which origin they have.
//     If the origin was deleted, the rebuild still finds its blocks by its id. Hollow blocks are
//     used only for clones, and each clone is compared with its own checksum.
//  6. store.Adopt makes the new generation valid in one step. Until then the service does not
//     start. An interrupted rebuild must be repeated from the start.

// LostObject is an object that something refers to, but that is incomplete.
type LostObject struct {
	Object cluster.ObjectID
	Err    error
}

// RebuildReport is the result of a rebuild.
type RebuildReport struct {
	// Files is the number of pool files. Headers is the number of their blocks that were ever
	// written.
	Files, Headers int64
	Objects, Bytes int64 // the number and the total size of the recovered objects
	Logged         int64 // recovered objects whose payload was only in the log or the old tree
	Unnamed        int64 // headers of objects that nothing refers to. Most of them were deleted.
	Spare          int64 // unused headers of recovered objects, mostly of moved blocks
	Unfinished     int64 // incomplete objects that only a guard refers to. Their upload did not end.
	Conflicts      int64 // lost objects for which two different payloads were found
	Unreadable     int64 // damaged records, pages and files of the old log and tree
	Lost           []LostObject
	Damaged        []error // the damage found in pool files, up to 1000 errors
	Kept           bool    // the files of earlier generations stay, for another rebuild (store.KeepOld)
}

const (
	maxDamaged   = 1000
	rebuildBatch = 256     // largest number of objects in a batch
	rebuildBytes = 1 << 20 // a batch is written when its records reach this size
)

// RebuildOptions configures a rebuild.
type RebuildOptions struct {
	Options
	// Wanted has every object that something on a name server refers to, with its size. The size is
	// 0 if only a guard refers to the object. Such an object may be incomplete.
	Wanted map[cluster.ObjectID]int64
	// Sums has the original checksums of the deleted objects that still have clones, as
	// Server.DeletedSums returns them for the old tree. An object whose blocks give another
	// checksum counts as lost. That happens if a repair of release 0.4.0 has changed its bytes,
	// because that release does not mark blocks as hollow.
	Sums map[cluster.ObjectID]uint32
	// SkipUnreadable treats blocks that the file system cannot read as lost. If it is not set, such
	// an error ends the rebuild, because it may be temporary.
	SkipUnreadable bool
	// Marks has the trash records of the old tree. Records of objects that are not recovered are
	// dropped.
	Marks []cluster.TrashedObject
	// KeepOld keeps the files of earlier generations even if no object was lost, because Wanted may
	// be incomplete.
	KeepOld bool
}

// Rebuild creates a new object tree for a service that is not running. The owner has claimed a new
// generation for it. Rebuild reads every block of every wanted object.
//
// After an error nothing has changed. The service still does not start, and the rebuild must be
// repeated.
func Rebuild(ctx context.Context, opts RebuildOptions) (RebuildReport, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return RebuildReport{}, err
	}
	if err := FindNewer(ctx, opts.FS, opts.Dir); err != nil {
		return RebuildReport{}, fmt.Errorf("objserver: rebuild: %w", err)
	}

	// Open an empty engine in the new generation, and the existing pool files with no block in use.
	s := newServer(ctx, opts.Options)
	defer s.stop()
	s.home = opts.Owner.Generation()
	storeOpts := s.storeOptions()
	storeOpts.Anew = true
	st, err := store.Open(ctx, storeOpts)
	if err != nil {
		return RebuildReport{}, err
	}
	s.store = st
	noRegionRecords := func(func(pools.RegionID, pools.RegionRecord) bool) {}
	s.pools, err = pools.Open(ctx, s.poolOptions(), noRegionRecords)
	close(s.poolsReady)

	// Rebuild the records, and close the engine whatever the outcome.
	r := &rebuild{s: s, opts: opts}
	if err == nil {
		err = r.run(ctx)
		defer s.pools.Close() //nolint:errcheck // everything is synced
	}
	if cerr := s.store.Close(context.WithoutCancel(ctx)); err == nil {
		err = cerr
	}
	if err != nil {
		return r.report, fmt.Errorf("objserver: rebuild: %w", err)
	}
	return r.report, nil
}

// rebuild is the state of one call of Rebuild.
type rebuild struct {
	s          *Server
	opts       RebuildOptions
	report     RebuildReport
	ids        []cluster.ObjectID // wanted objects, in order
	candidates []candidate        // the blocks that were found for wanted objects, sorted by object and part
	missing    map[cluster.ObjectID]error
	clones     map[cluster.ObjectID]origin // the wanted objects that are clones, and where their bytes are
	regions    *regionSums

	batch      []rebuiltObject // objects whose records are not written yet
	batchBytes int
}

// candidate is a block whose header describes a part of a wanted object.
type candidate struct {
	object int // index in rebuild.ids
	addr   pools.Addr
	header pools.Header
}

type rebuiltObject struct {
	id  cluster.ObjectID
	rec *recordBuilder
}

// run recovers the wanted objects into the new tree, fills in r.report, and puts the tree into use.
func (r *rebuild) run(ctx context.Context) error {
	r.ids = slices.SortedFunc(maps.Keys(r.opts.Wanted), compareIDs)
	r.missing = make(map[cluster.ObjectID]error)
	r.clones = make(map[cluster.ObjectID]origin)
	r.regions = newRegionSums(r.s.pools)

	// 1. Find the blocks of the wanted objects.
	if err := r.readHeaders(ctx); err != nil {
		return err
	}

	// 2. Write the records of all objects that are complete.
	if err := r.assembleObjects(ctx); err != nil {
		return err
	}
	if err := r.writeRegions(ctx); err != nil {
		return err
	}

	// 3. Look for the missing objects in the old log and tree. Then restore the clones and the
	//    trash.
	if err := r.salvage(ctx); err != nil {
		return err
	}
	if err := r.restoreClones(ctx); err != nil {
		return err
	}
	if _, err := r.s.putInTrash(ctx, r.opts.Marks); err != nil {
		return err
	}

	// 4. Report the losses, and make the new generation valid.
	for id, err := range r.missing {
		if r.opts.Wanted[id] == 0 { // only a guard refers to the object, so its upload did not end
			r.report.Unfinished++
			continue
		}
		if errors.Is(err, errConflict) {
			r.report.Conflicts++
		}
		r.report.Lost = append(r.report.Lost, LostObject{id, err})
	}
	slices.SortFunc(r.report.Lost, func(a, b LostObject) int { return compareIDs(a.Object, b.Object) })
	r.report.Kept = r.opts.KeepOld || len(r.report.Lost) > 0 // another rebuild may find more of the lost objects
	if r.report.Kept {
		if err := store.KeepOld(r.opts.FS, r.opts.Dir); err != nil {
			return err
		}
	}
	return r.s.store.Adopt(ctx)
}

func (r *rebuild) reportDamage(err error) {
	if len(r.report.Damaged) < maxDamaged {
		r.report.Damaged = append(r.report.Damaged, err)
	}
}

// readHeaders reads the headers in all pool files, and adds the blocks of the objects in r.ids to
// r.candidates. It sorts them by object and part.
func (r *rebuild) readHeaders(ctx context.Context) error {
	for _, id := range r.s.pools.Files() {
		r.report.Files++
		if err := r.s.pools.FileDamage(id); err != nil {
			r.reportDamage(err)
		}
		name := id.Name(r.opts.Dir)
		if err := r.syncFile(name); err != nil {
			return err
		}
		err := r.s.pools.Headers(ctx, id, func(in pools.Inspected) error {
			r.report.Headers++
			if in.Err != nil {
				r.reportDamage(in.Err)
				return nil //nolint:nilerr // this loses one block, not the whole file
			}
			i, ok := slices.BinarySearchFunc(r.ids, in.Header.Object, compareIDs)
			if !ok {
				r.report.Unnamed++
				return nil
			}
			r.candidates = append(r.candidates, candidate{i, pools.Addr{FileID: id, Block: in.Block}, in.Header})
			return nil
		})
		if fault.KindOf(err) == fault.Corrupt {
			r.reportDamage(err)
			continue
		}
		if err != nil {
			return err
		}
	}
	slices.SortFunc(r.candidates, func(a, b candidate) int {
		return cmp.Or(
			cmp.Compare(a.object, b.object),
			cmp.Compare(a.header.Part, b.header.Part),
			cmp.Compare(b.addr.Generation, a.addr.Generation), // newest first
			b.addr.Compare(a.addr),
		)
	})
	return nil
}

// syncFile makes the last owner's writes to a file durable. Otherwise a crash could lose blocks
// that the rebuild has read.
func (r *rebuild) syncFile(name string) error {
	f, err := r.opts.FS.OpenRead(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// assembleObjects creates every wanted object whose blocks are all found.
func (r *rebuild) assembleObjects(ctx context.Context) error {
	next := 0 // the index of the first candidate that no object has taken yet
	for i, id := range r.ids {
		if err := r.s.interrupted(ctx); err != nil {
			return err
		}

		// The candidates are sorted by object, so the blocks of this one are
		// r.candidates[from:next].
		from := next
		for next < len(r.candidates) && r.candidates[next].object == i {
			next++
		}

		// A clone counts as missing until restoreClones has made it again.
		if o, ok := r.findOrigin(r.opts.Wanted[id], r.candidates[from:next]); ok {
			r.clones[id] = o
			r.missing[id] = fault.New(fault.Corrupt, "it is a clone of object %v", o.Object)
			continue
		}
		const partial = false // every block must be found
		rec, err := r.assemble(id, r.opts.Wanted[id], r.candidates[from:next], partial)
		switch {
		case fault.KindOf(err) == fault.Corrupt:
			r.missing[id] = err
			continue
		case err != nil:
			return err
		}
		r.report.Spare += int64(next - from - len(rec.addrs)) // the candidates that were not used
		if err := r.addObject(ctx, id, rec); err != nil {
			return err
		}
	}
	return r.writeRecords(ctx)
}

var errConflict = errors.New("two different payloads were found")

// assemble builds the record of an object from the blocks that were found. If size is 0, it takes
// the size from the headers. It returns fault.Corrupt when the object is incomplete, unless partial
// is set. In that case the record says that the missing blocks were freed.
func (r *rebuild) assemble(id cluster.ObjectID, size int64, found []candidate, partial bool) (*recordBuilder, error) {
	if size == 0 && len(found) > 0 {
		size = found[0].header.SizeBytes
	}
	if size < 1 || size > cluster.MaxStoredBytes {
		return nil, fault.New(fault.Corrupt, "none of its blocks was found")
	}
	if size < minStriped {
		return r.assembleAs(id, head{Size: size}, found, partial)
	}
	// An object of this size may be split into blocks in two ways, plain or striped, and the
	// headers do not say which. So first try the split for which more bytes were found. Headers of
	// both splits exist only if an id was used again after its first upload had failed.
	splits := []head{{Size: size}, {Size: size, Striped: true}}
	if coveredBytes(splits[1], found) > coveredBytes(splits[0], found) {
		slices.Reverse(splits)
	}
	rec, err := r.assembleAs(id, splits[0], found, partial)
	// If that fails, try the other split, provided that blocks were found for all its bytes.
	if fault.KindOf(err) == fault.Corrupt && coveredBytes(splits[1], found) == size {
		if other, err := r.assembleAs(id, splits[1], found, partial); fault.KindOf(err) != fault.Corrupt {
			return other, err
		}
	}
	return rec, err
}

// coveredBytes returns how many bytes of an object the blocks in found cover, if the object is
// split into blocks as h says.
func coveredBytes(h head, found []candidate) (n int64) {
	for b := range wantedBlocks(h, found) {
		if len(b.fitting)+len(b.hollow) > 0 {
			n += b.length
		}
	}
	return n
}

// wantedBlock is a block that an object needs, with the blocks on disk whose headers describe it.
type wantedBlock struct {
	pool           pools.Pool
	offset, length int64
	fitting        []candidate
	hollow         []candidate // blocks whose headers fit, but in which a repair has written zeros
}

// wantedBlocks yields, in order, the blocks that an object with the head h needs. With each of them
// it yields the candidates whose headers describe that block. The candidates come from the
// parameter "found", which is sorted by part.
func wantedBlocks(h head, found []candidate) iter.Seq[wantedBlock] {
	return func(yield func(wantedBlock) bool) {
		offset := int64(0)
		found := found
		for part, pool := range h.split() {
			b := wantedBlock{pool: pool, offset: offset, length: min(h.Size-offset, pool.BlockBytes())}
			// Take the candidates of this block from the front of the list. A candidate fits if its
			// pool and its header agree with the block in all fields.
			for ; len(found) > 0 && int(found[0].header.Part) <= part; found = found[1:] {
				c := found[0]
				fits := c.addr.Pool == pool && int(c.header.Part) == part && c.header.SizeBytes == h.Size &&
					c.header.Offset == offset && int64(c.header.Length) == b.length
				if fits && c.header.Hollow {
					b.hollow = append(b.hollow, c)
				} else if fits {
					b.fitting = append(b.fitting, c)
				}
			}
			if !yield(b) {
				return
			}
			offset += b.length
		}
	}
}

// assembleAs builds the record of an object from the blocks that were found, for the size and the
// split into blocks that h gives. partial is for a deleted origin, of which only clones need bytes:
// its blocks may be hollow or missing.
func (r *rebuild) assembleAs(id cluster.ObjectID, h head, found []candidate, partial bool) (*recordBuilder, error) {
	const pending = false // the payload is in the blocks
	rec := newRecordBuilder(h.Size, pending, createdAt(id), len(h.split()))
	rec.head.Striped = h.Striped
	// For each block, take an intact candidate. If there is none, and "partial" is set, take a
	// hollow one, or else record the block as freed.
	for b := range wantedBlocks(h, found) {
		err := r.chooseBlock(rec, b.fitting)
		if fault.KindOf(err) == fault.Corrupt {
			// Hollow blocks can serve the clones of a deleted object, but never a whole object.
			if partial {
				err = r.chooseHollow(rec, b.hollow)
			} else if len(b.hollow) > 0 {
				err = errHollow
			}
		}
		if partial && fault.KindOf(err) == fault.Corrupt {
			// Record the missing block as freed. Its checksums are unknown, and stay zero.
			rec.addExtent(extent{Addr: pools.Addr{FileID: pools.FileID{Pool: b.pool}},
				CRCs: make([]byte, 4*pools.Chunks(b.length))})
		} else if err != nil {
			return nil, fault.Wrap(fault.KindOf(err), err, "block %d of %d, bytes %d to %d",
				len(rec.addrs)+1, rec.head.Extents, b.offset, b.offset+b.length)
		}
	}

	// If the checksum from the upload is known, a whole object must have it. If it has another one,
	// a repair has replaced some of its bytes by zeros.
	if sum, known := r.opts.Sums[id]; known && partial {
		rec.head.CRC = sum // keep the checksum of the upload for the next rebuild
	} else if known && sum != rec.head.CRC {
		return nil, errHollow
	}
	return rec, nil
}

var errHollow = fault.New(fault.Corrupt, "it was damaged after its deletion, and a repair has kept only what "+
	"its copies need")

// chooseHollow adds the first intact block among the candidates, which are all hollow, to a record.
// Unlike chooseBlock, it does not look for conflicts. The blocks that two repairs have written may
// differ, but both have the bytes of the clones that still exist.
func (r *rebuild) chooseHollow(rec *recordBuilder, candidates []candidate) error {
	for i := range candidates {
		if err := r.chooseBlock(rec, candidates[i:i+1]); fault.KindOf(err) != fault.Corrupt {
			return err
		}
	}
	return errHollow
}

// chooseBlock adds the next block to a record. The candidates are the blocks on disk whose headers
// describe that block. It takes the first one whose payload matches its checksum. It returns
// errConflict when another candidate has a different valid payload.
func (r *rebuild) chooseBlock(rec *recordBuilder, candidates []candidate) (err error) {
	if len(candidates) == 0 {
		return fault.New(fault.Corrupt, "no header describes it: it was never written, or its header is damaged")
	}
	buf := r.s.bufs.get(bigBuffer)
	defer r.s.bufs.put(buf)
	var chosen *candidate
	var sums []byte  // the checksums of the chosen block's chunks
	var whole uint32 // checksum of the object up to the end of this block
	for _, c := range candidates {
		if chosen != nil && c.header.CRC == chosen.header.CRC {
			continue // a copy of the same payload
		}
		// ReadSums verifies the payload, and continues the object's checksum over it.
		crc := rec.head.CRC
		chunkSums, readErr := r.s.pools.ReadSums(nil, &crc, c.addr, c.header, *buf)
		switch {
		case readErr == nil && chosen != nil:
			return fault.Wrap(fault.Corrupt, errConflict, "blocks %v and %v", chosen.addr, c.addr)
		case readErr == nil:
			chosen = &c
			sums = chunkSums
			whole = crc
		case fault.KindOf(readErr) == fault.Corrupt,
			r.opts.SkipUnreadable && fault.KindOf(readErr) == fault.Unavailable:
			err = cmp.Or(err, readErr) // another candidate may be intact
		default:
			return readErr
		}
	}
	if chosen == nil {
		return fault.Wrap(fault.Corrupt, err, "its payload is damaged")
	}
	rec.addExtent(extent{Addr: chosen.addr, CRCs: sums, Hollow: chosen.header.Hollow})
	rec.head.CRC = whole
	return nil
}

// createdAt returns the time when an object was created, according to its id, because the headers
// of blocks do not have that time. The result is never in the future.
func createdAt(id cluster.ObjectID) time.Time {
	if now := time.Now(); id.Made().After(now) {
		return now
	}
	return id.Made()
}

// addObject adds an object to the batch, and writes the batch when it is large enough.
func (r *rebuild) addObject(ctx context.Context, id cluster.ObjectID, rec *recordBuilder) error {
	// Add the object's blocks to the sums from which the region records are written.
	left := rec.head.Size
	for i, a := range rec.addrs {
		e := extent{Addr: a, Length: min(left, a.Pool.BlockBytes())}
		left -= e.Length
		if e.isFreed() {
			continue
		}
		// No other object can have this block, because its header names this one.
		isFirstBlock := i == 0
		// No expected header is passed, because only the region records are needed here.
		if err := r.regions.add(id, isFirstBlock, e, nil); err != nil {
			return err
		}
	}
	r.report.Objects++
	r.report.Bytes += rec.head.Size
	r.batch = append(r.batch, rebuiltObject{id, rec})
	r.batchBytes += len(rec.extents) + headBytes
	if len(r.batch) < rebuildBatch && r.batchBytes < rebuildBytes {
		return nil
	}
	return r.writeRecords(ctx)
}

// writeRecords writes the records of the objects in r.batch in one transaction, and empties it.
func (r *rebuild) writeRecords(ctx context.Context) error {
	batch := r.batch
	r.batch = nil
	r.batchBytes = 0
	if len(batch) == 0 {
		return nil
	}
	return r.s.store.Update(ctx, func(tx *store.Tx) error {
		for _, o := range batch {
			o.rec.put(tx, o.id)
		}
		return nil
	})
}

// writeRegions writes the region records of the new objects.
func (r *rebuild) writeRegions(ctx context.Context) error {
	for some := range slices.Chunk(r.regions.ids(), repairBatch) {
		if err := r.s.interrupted(ctx); err != nil {
			return err
		}
		err := r.s.store.Update(ctx, func(tx *store.Tx) error {
			for _, id := range some {
				tx.Put(appendRegionKey(nil, id), r.regions.regions[id].record.Append(nil))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// salvage recovers missing objects whose payload is still in the old log or tree. They get new
// blocks.
func (r *rebuild) salvage(ctx context.Context) error {
	if len(r.missing) == 0 {
		return nil
	}
	// Salvage passes every record that it can still read. Look for the payloads of missing objects.
	lost, err := store.Salvage(ctx, r.opts.FS, r.opts.Dir, r.s.home, func(key, value []byte) error {
		if key[0] != prefixPayload {
			return nil
		}
		_, id, err := decodePayloadKey(key)
		if err != nil {
			return nil //nolint:nilerr // an object with an invalid key is not wanted
		}
		if _, ok := r.missing[id]; !ok {
			return nil
		}
		wantSize := r.opts.Wanted[id] // 0 if the size is unknown

		// The payload of a clone only says where its bytes are. restoreClones makes the clone
		// later.
		if o, ok := originOf(value, wantSize); ok {
			r.clones[id] = o
			return nil
		}
		wrongSize := wantSize != 0 && wantSize != int64(len(value))
		if len(value) == 0 || wrongSize {
			return nil
		}

		// Store the payload as a new small object.
		data := bytes.Clone(value)
		rec, err := r.s.buildSmall(data, createdAt(id))
		if err != nil {
			return err
		}
		if _, err := r.s.commitNew(ctx, id, rec, data); err != nil {
			return err
		}
		delete(r.missing, id)
		r.report.Objects++
		r.report.Bytes += int64(len(data))
		r.report.Logged++
		return nil
	})
	r.report.Unreadable += int64(lost)
	return err
}

// NoTree reports whether an error of Open says that the tree or log of the service is lost or
// damaged. Then the service needs a rebuild.
func NoTree(err error) bool {
	return errors.Is(err, fault.Corrupt) || errors.Is(err, fs.ErrNotExist) || fault.KindOf(err) == fault.Corrupt
}
