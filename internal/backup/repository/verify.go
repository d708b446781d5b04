package repository

import (
	"context"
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
	Snapshots int            // that were checked
	Damaged   []string       // files
	Broken    []SnapshotName // snapshots whose names cannot be read
	Lost      RefSet         // blobs that a snapshot needs, and of which no copy is intact
	Lacking   bool           // a snapshot has entries whose contents the store had lost
	Single    bool           // a file or blob that should have two copies has one

	marks  *marks
	intact [copies]RefSet  // blobs with at least one copy, and with two
	wrong  map[string]bool // entries with a blob that has other bytes than they say
}

// Harms reports whether a content of an entry is lost or wrong.
func (f *Findings) Harms(e *Entry) bool {
	return slices.ContainsFunc(e.Blobs, func(b Blob) bool { return f.Lost.Has(b.Ref) }) ||
		len(f.wrong) > 0 && f.wrong[idOf(e)]
}

func (f *Findings) harmsEntries() bool { return !f.Lost.Empty() || len(f.wrong) > 0 }

// Restorable reports whether all snapshots have all that was saved.
func (f *Findings) Restorable() bool { return len(f.Broken) == 0 && !f.harmsEntries() }

// Clean reports whether all snapshots can be restored, and no file is damaged.
func (f *Findings) Clean() bool { return len(f.Damaged) == 0 && f.Restorable() }

func (f *Findings) singleNames() []Ref {
	return slices.DeleteFunc(f.marks.live.between(Ref(names)<<63, ^Ref(0)), func(ref Ref) bool {
		return !f.intact[0].Has(ref) || f.intact[1].Has(ref)
	})
}

// Verify reads all names and the tables of all packs, so it knows whether each snapshot has all its
// blobs. Of the packs with contents it reads a random share, and those that were damaged before.
// planned gets the number of bytes that Pace will hear of.
//
// Without a [Pin], a backup may prune meanwhile. So a blob counts as lost only after a new listing
// has not helped to read it.
func (r *Repository) Verify(ctx context.Context, share float64, planned func(bytes int64)) (*Findings, error) {
	h, err := r.readHealth(ctx)
	if err != nil {
		return nil, err
	}
	if err := h.readNotes(ctx, r); err != nil {
		return nil, err
	}
	whole := h.damaged
	others := slices.DeleteFunc(slices.Concat(r.groups(contents)...), func(p pack) bool { return whole[p.name] })
	for _, i := range rand.Perm(len(others))[:int(math.Ceil(share*float64(len(others))))] {
		whole[others[i].name] = true
	}
	return r.verify(ctx, func(p pack) bool { return whole[p.name] }, &h.doubtful, planned)
}

// verify reads the chosen packs of contents. It adds the doubtful blobs in them to a set.
func (r *Repository) verify(ctx context.Context, chosen func(pack) bool, doubtful *RefSet, planned func(int64)) (
	*Findings, error) {
	v := verifier{repo: r, found: &Findings{}, damaged: map[string]bool{},
		sums: sumCheck{repo: r, doubtful: doubtful, sums: map[uint64][]uint32{}, entries: map[string]bool{}}}
	whole := func(p pack) bool { return p.first.kind() == names || chosen(p) }
	snapshots, packs, total := r.Snapshots(), r.allPacks(), int64(0)
	for _, p := range packs {
		if whole(p) {
			total += p.size
		}
	}
	planned(total)
	err := each(ctx, packs, func(ctx context.Context, p pack) error {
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
	for _, ref := range v.sums.wrong.without(&RefSet{}) {
		if !v.sums.right.Has(ref) { // so it may get other bytes
			v.found.Lost.add(ref)
		}
		for _, p := range r.covering(ref) {
			v.damaged[p.name] = true
		}
	}
	v.found.Damaged, v.found.wrong = slices.Sorted(maps.Keys(v.damaged)), v.sums.entries
	return v.found, nil
}

// verifier is one call of verify. It goes from the files to the snapshots: first it notes which
// blobs are intact, and then which ones are needed.
type verifier struct {
	repo  *Repository
	found *Findings
	sums  sumCheck

	mu      sync.Mutex
	damaged map[string]bool
}

// note ignores a file that has gone since the listing. checkSnapshots finds out whether it is
// missed.
func (v *verifier) note(f file, err error) error {
	if fault.KindOf(err) == fault.Corrupt {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.damaged[f.name] = true
	}
	return unlessDamage(err)
}

// checkPack reads the table from the backend, because one in the cache would hide new damage.
// Unless it reads the whole pack, it counts each blob in the table as intact.
func (v *verifier) checkPack(ctx context.Context, p pack, whole bool) (damage error) {
	v.repo.tables.Drop(p.name)
	slots, err := v.repo.table(ctx, p)
	if err != nil {
		return err
	}
	var data []byte
	if whole {
		if err := v.repo.Pace(ctx, int(p.size)); err != nil {
			return err
		}
		data = make([]byte, (&span{slots: slots}).end())
		if err := v.repo.readAt(ctx, p.file, data, 0); err != nil {
			return err
		}
		if _, damage = v.repo.allLabels(ctx, p); unlessDamage(damage) != nil {
			return damage
		}
	}
	sealer := v.repo.sealerOf(p.file)
	for _, s := range slots {
		if whole {
			blob, err := sealer.open(data[s.offset:][:s.length], pieceBlob, uint64(s.ref))
			if err != nil {
				damage = err
				continue
			}
			if s.ref.kind() == contents {
				v.sums.saw(s.ref, blob)
			}
		}
		if !v.found.intact[0].add(s.ref) {
			v.found.intact[1].add(s.ref)
		}
	}
	return damage
}

func (v *verifier) checkSmallFiles(ctx context.Context, snapshots []SnapshotName) error {
	for _, f := range v.repo.heads {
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

// checkSnapshots finds the blobs that snapshots need and that were not seen intact. It begins again
// when a backup has removed snapshots meanwhile.
func (v *verifier) checkSnapshots(ctx context.Context, snapshots []SnapshotName) error {
	f := v.found
	m, err := v.repo.mark(ctx, snapshots, func(e *Entry) error { return v.sums.check(ctx, e) })
	if err != nil {
		return err
	}
	f.Snapshots, f.Broken, f.marks, f.Lost.words = len(snapshots), m.broken, m, nil
	f.Lacking = m.lacking.Load()
	hasOneCopy := func(h header) bool { return len(h.files(v.repo.heads)) < copies }
	f.Single = slices.ContainsFunc(v.repo.headers, hasOneCopy) ||
		slices.ContainsFunc(snapshots, func(name SnapshotName) bool { return len(name.files) < copies }) ||
		len(f.singleNames()) > 0
	unseen := m.live.without(&f.intact[0])
	if len(unseen) == 0 && len(m.broken) == 0 {
		return nil
	}
	if err := v.findLost(ctx, unseen); err != nil {
		return err
	}
	if err := v.repo.Refresh(ctx); err != nil {
		return err
	}
	if now := v.repo.Snapshots(); len(now) > 0 && now[0].ID > snapshots[0].ID {
		return v.checkSnapshots(ctx,
			slices.DeleteFunc(snapshots, func(name SnapshotName) bool { return name.ID < now[0].ID }))
	}
	return v.findBroken(ctx, snapshots)
}

// findLost reads blobs that may have moved to packs that are newer than the listing.
func (v *verifier) findLost(ctx context.Context, unseen []Ref) error {
	if err := v.repo.refreshPacks(ctx); err != nil {
		return err
	}
	for refs := range slices.Chunk(unseen, 32) {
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

// findBroken adds all snapshots that have a run with a lost block. mark reads a run only for the
// first snapshot that has it, so it does not find all of them.
func (v *verifier) findBroken(ctx context.Context, snapshots []SnapshotName) error {
	runs := cache.Cache[Ref, bool]{Limit: 1 << 16, Lasts: isDamage}
	lacks := func(run Run) (bool, error) {
		refs, err := v.repo.refsOf(ctx, run)
		return err != nil || slices.ContainsFunc(refs, v.found.Lost.Has), unlessDamage(err)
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
	v.found.Broken = slices.DeleteFunc(snapshots, func(name SnapshotName) bool { return !broken[name.ID] })
	return err
}
