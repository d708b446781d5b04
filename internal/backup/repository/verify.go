package repository

import (
	"context"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"ostor/internal/base/cache"
	"ostor/internal/fault"
)

// Findings are the result of Verify.
type Findings struct {
	Snapshots int            // how many snapshots were checked
	Damaged   []string       // the names of the damaged files, sorted
	Broken    []SnapshotName // snapshots whose trees of object names cannot be read
	Lost      *RefSet        // blobs that a snapshot needs, and of which no copy is intact
	Lacking   bool           // a snapshot has entries whose contents the store had lost
	Single    bool           // a file or blob that should have two copies has one

	live *liveSet

	// intact[0] has the blobs with at least one intact copy. intact[1] has the blobs with two
	// intact copies, which only blobs of names can have.
	intact [copies]*RefSet

	// wrong has each entry that has a blob with other bytes than the entry expects. The key is the
	// result of idOf.
	wrong map[string]bool
}

// Affects reports whether a content of an entry is lost or wrong.
func (f *Findings) Affects(e *Entry) bool {
	if slices.ContainsFunc(e.Blobs, func(b Blob) bool { return f.Lost.Has(b.Ref) }) {
		return true
	}
	return len(f.wrong) > 0 && f.wrong[idOf(e)]
}

func (f *Findings) harmsEntries() bool { return !f.Lost.Empty() || len(f.wrong) > 0 }

// Restorable reports whether every snapshot still has all that it has saved.
func (f *Findings) Restorable() bool { return len(f.Broken) == 0 && !f.harmsEntries() }

// Clean reports whether all snapshots can be restored, and no file is damaged.
func (f *Findings) Clean() bool { return len(f.Damaged) == 0 && f.Restorable() }

// singleNames yields those blobs of names that a snapshot needs and that have only one intact copy.
// It covers the blob numbers from first to last.
func (f *Findings) singleNames(first, last Ref) iter.Seq[Ref] {
	// Take the live blobs that are not in intact[1], so they lack a second intact copy. Of these,
	// keep the ones in intact[0], which have a first.
	return filter(f.live.live.between(max(first, names.firstRef()), last, f.intact[1]), f.intact[0].Has)
}

// Verify reads all names and the tables of all packs, so it knows whether each snapshot has all its
// blobs. Of the packs with contents, it reads a random share, and the packs that were damaged
// before. planned is called with the total number of bytes that Verify will pass to Pace.
//
// Without a [Pin], a backup may prune meanwhile. So a blob counts as lost only if it still cannot
// be read after the packs were listed again.
func (r *Repository) Verify(ctx context.Context, share float64, planned func(bytes int64)) (*Findings, error) {
	h, err := r.readHealth(ctx)
	if err != nil {
		return nil, err
	}
	if err := h.readNotes(ctx, r); err != nil {
		return nil, err
	}
	if err := r.needPacks(ctx); err != nil {
		return nil, err
	}
	sample := r.sample(share, h.damaged)
	return r.verify(ctx, func(p pack) bool { return h.damaged[p.name] || sample.Has(p.first) }, h.doubtful, planned)
}

// sample chooses a random share of the packs that hold contents, and returns the first blob of
// each. It leaves out the packs whose names are in the parameter "without".
func (r *Repository) sample(share float64, without map[string]bool) *RefSet {
	others := filter(r.packs.Load().all(contents), func(p pack) bool { return !without[p.name] })
	left := 0
	for range others {
		left++
	}
	chosen := r.newRefSet()
	wanted := int(math.Ceil(share * float64(left)))
	// Choose each pack with the probability wanted/left, which picks exactly the wanted number.
	for p := range others {
		if wanted > 0 && rand.IntN(left) < wanted {
			chosen.add(p.first)
			wanted--
		}
		left--
	}
	return chosen
}

// verify does the work of Verify. It reads all names, and the packs of contents for which chosen
// returns true. It adds the doubtful blobs that it finds to doubtful.
func (r *Repository) verify(ctx context.Context, chosen func(pack) bool, doubtful *RefSet, planned func(int64)) (
	*Findings, error) {
	v := verifier{repo: r, found: &Findings{intact: [copies]*RefSet{r.newRefSet(), r.newRefSet()}},
		damaged: map[string]bool{}, sums: newSumCheck(r, doubtful)}
	// whole reports whether all of a pack is read, and not only its table.
	whole := func(p pack) bool { return p.first.kind() == names || chosen(p) }
	snapshots := r.Snapshots()
	packs := r.packs.Load().all(contents, names)
	total := int64(0)
	for p := range packs {
		if whole(p) {
			total += p.size
		}
	}
	planned(total)

	// Check the files, and then whether the snapshots have all that they need.
	err := eachOf(ctx, packs, func(ctx context.Context, p pack) error {
		// v.note records a damaged pack, and returns only errors of the backend.
		return v.note(p.file, v.checkPack(ctx, p, whole(p)))
	})
	if err != nil {
		return nil, err
	}
	if err := v.checkSmallFiles(ctx, snapshots); err != nil {
		return nil, err
	}
	if err := v.checkSnapshots(ctx, snapshots); err != nil {
		return nil, err
	}

	// A blob with wrong bytes makes all packs that cover it damaged.
	for ref := range v.sums.wrong.between(0, lastRef, nil) {
		// A repair replaces the bytes of a blob that counts as lost. So count the blob as lost only
		// if no other entry needs its present bytes.
		if !v.sums.right.Has(ref) {
			v.found.Lost.add(ref)
		}
		for _, p := range r.covering(ref) {
			v.damaged[p.name] = true
		}
	}
	// If a table on the local disk has failed, the findings may be incomplete.
	if err := r.Local.Err(); err != nil {
		return nil, err
	}
	v.found.Damaged = slices.Sorted(maps.Keys(v.damaged))
	v.found.wrong = v.sums.entries
	return v.found, nil
}

// verifier is the state of one call of verify. It works from the files to the snapshots: first it
// notes which blobs are intact, and then which blobs are needed.
type verifier struct {
	repo  *Repository
	found *Findings
	sums  *sumCheck

	mu      sync.Mutex
	damaged map[string]bool
}

// note records f as damaged if err says so, and returns err only if the backend itself has failed.
// It ignores a file that has gone since the listing. checkSnapshots finds out whether a snapshot
// needs that file.
func (v *verifier) note(f file, err error) error {
	if fault.KindOf(err) == fault.Corrupt {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.damaged[f.name] = true
	}
	return unlessDamage(err)
}

// checkPack notes which blobs of a pack are intact. Unless whole is set, it reads only the table,
// and counts each blob in it as intact. It reads the table from the backend, because a cached table
// would hide new damage.
func (v *verifier) checkPack(ctx context.Context, p pack, whole bool) (damage error) {
	v.repo.tables.Drop(p.name)
	slots, err := v.repo.table(ctx, p)
	if err != nil {
		return err
	}

	// For a full check, read all blobs at once, and verify the labels, which have the source ids
	// and hashes of the contents. Damage does not end the check: it is kept in the result "damage",
	// so that the intact blobs are still recorded.
	var data []byte
	var read []Blob
	if whole {
		if err := v.repo.Pace(ctx, int(p.size)); err != nil {
			return err
		}
		data = make([]byte, (&span{slots: slots}).end())
		read = make([]Blob, 0, len(slots))
		if err := v.repo.readAt(ctx, p.file, data, 0); err != nil {
			return err
		}
		_, damage = v.repo.allLabels(ctx, p)
		if unlessDamage(damage) != nil {
			return damage
		}
	}

	// Verify each blob that was read, and keep the checksums of the contents for their entries.
	sealer := v.repo.sealerOf(p.file)
	for _, s := range slots {
		if whole {
			blob, err := sealer.open(data[s.offset:][:s.length], pieceBlob, uint64(s.ref))
			if err != nil {
				damage = err
				continue
			}
			if s.ref.kind() == contents {
				read = append(read, v.sums.sumOf(s.ref, blob))
			}
		}
		// Record the intact copy in intact[0]. A blob of names that was seen before has a second
		// intact copy, which intact[1] records.
		if s.ref.kind() == contents {
			v.found.intact[0].add(s.ref)
		} else if !v.found.intact[0].addNew(s.ref) {
			v.found.intact[1].add(s.ref)
		}
	}
	v.sums.keep(read)
	return damage
}

// checkSmallFiles reads the headers, the index files and the snapshots, and records the damaged
// ones.
func (v *verifier) checkSmallFiles(ctx context.Context, snapshots []SnapshotName) error {
	for _, f := range v.repo.heads {
		// The method note records damage, and returns an error only if the backend has failed.
		if _, err := v.repo.readHeader(ctx, f); v.note(f, err) != nil {
			return err
		}
	}
	files, err := v.repo.list(ctx, indexDir)
	if err != nil {
		return err
	}
	for _, name := range snapshots {
		files = append(files, name.files...)
	}
	return each(ctx, files, func(ctx context.Context, f file) error {
		_, err := v.repo.readSealed(ctx, f)
		return v.note(f, err)
	})
}

// checkSnapshots finds the blobs that snapshots need and that were not seen intact. It starts again
// if a prune has removed snapshots meanwhile.
func (v *verifier) checkSnapshots(ctx context.Context, snapshots []SnapshotName) error {
	f := v.found
	// Collect the live set of the snapshots, and check the checksums in their entries on the way.
	set, err := v.repo.mark(ctx, snapshots, func(e *Entry) error { return v.sums.check(ctx, e) })
	if err != nil {
		return err
	}
	f.Snapshots = len(snapshots)
	f.Broken = set.broken
	f.live = set
	f.Lost = v.repo.newRefSet()
	// f.Lacking says that a snapshot has entries whose contents the store had lost.
	f.Lacking = set.lacking.Load()

	// Find out whether a header, a snapshot or a blob of names has only one copy.
	hasOneCopy := func(h header) bool { return len(h.files(v.repo.heads)) < copies }
	f.Single = slices.ContainsFunc(v.repo.headers, hasOneCopy) ||
		slices.ContainsFunc(snapshots, func(name SnapshotName) bool { return len(name.files) < copies }) ||
		!isEmpty(f.singleNames(0, lastRef))

		// "unseen" has the needed blobs of which no intact copy was seen: all of the live set,
		// except those in f.intact[0].
	unseen := set.live.between(0, lastRef, f.intact[0])
	if isEmpty(unseen) && len(set.broken) == 0 {
		return nil
	}
	if err := v.findLost(ctx, unseen); err != nil {
		return err
	}
	// If the oldest snapshot has changed, a prune has run. Check only the snapshots that it has
	// left.
	if err := v.repo.Refresh(ctx); err != nil {
		return err
	}
	if now := v.repo.Snapshots(); len(now) > 0 && now[0].ID > snapshots[0].ID {
		return v.checkSnapshots(ctx,
			slices.DeleteFunc(snapshots, func(name SnapshotName) bool { return name.ID < now[0].ID }))
	}
	return v.findBroken(ctx, snapshots)
}

// findLost tries to read the blobs that were not seen intact, and adds the unreadable ones to Lost.
// It lists the packs again first, because a prune may have moved these blobs to new packs.
func (v *verifier) findLost(ctx context.Context, unseen iter.Seq[Ref]) error {
	if err := v.repo.refreshPacks(ctx); err != nil {
		return err
	}
	for refs := range chunks(unseen, 32) {
		blobs, err := v.repo.readRefs(ctx, refs, nil)
		if err != nil {
			return err
		}
		for i, ref := range refs {
			if blobs[i] == nil {
				v.found.Lost.add(ref)
			}
		}
	}
	return nil
}

// findBroken adds to Broken each snapshot that has a run with a lost block. mark does not find all
// of these snapshots, because it reads a run only for the first snapshot that has it.
func (v *verifier) findBroken(ctx context.Context, snapshots []SnapshotName) error {
	// The variable "runs" caches the result of lacks(), because snapshots share most runs. The key
	// is the first page of the run.
	runs := cache.Cache[Ref, bool]{Limit: 1 << 16, Lasts: isDamage}
	lacks := func(run Run) (lost bool, _ error) {
		err := v.repo.eachRefOf(ctx, run, func(ref Ref) { lost = lost || v.found.Lost.Has(ref) })
		return err != nil || lost, unlessDamage(err)
	}
	broken := map[string]bool{}
	for _, name := range v.found.Broken {
		broken[name.ID] = true
	}
	err := v.repo.EachSnapshot(ctx, snapshots, func(_ int, snap *Snapshot) error {
		for run := range snap.runs {
			lost, err := runs.Get(ctx, run.Pages[0], func() (bool, error) { return lacks(run) })
			if lost || err != nil {
				v.mu.Lock()
				defer v.mu.Unlock()
				broken[snap.Name.ID] = true
				return err
			}
		}
		return nil
	})
	// Keep only the broken snapshots, in their order.
	v.found.Broken = slices.DeleteFunc(snapshots, func(name SnapshotName) bool { return !broken[name.ID] })
	return err
}
