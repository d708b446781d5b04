package repository

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"ostor/internal/cluster"
)

// A backup builds on files that it does not read, because reading them all would take too long for
// a backup every minute. So it keeps an inventory, and reads only the files that somebody has
// touched.
//
//  1. The inventory is a sum over the name, size and stamp of each header, snapshot and pack. A
//     Writer adjusts the sum for each file that it writes or removes. If a listing has another sum,
//     somebody else was at work.
//
//     Why a sum: it has the same size for any number of packs, and a missing file changes it too.
//
//  2. After such a change, the Writer reads all names and the tables of all packs. Of the contents
//     it reads the packs that were touched since the last check.
//
//     Why all names: only they say whether a snapshot needs a blob that is gone.
//
//  3. The time of a check is the time of the newest file in its listing, by the clock of the
//     backend.
//
//     Why: if the clock of this host is ahead, a later change would seem to be before the check.
//
//  4. An inventory is written only while the newest snapshot can be restored.
//
//     Why: the next backup trusts it. It would find the right sum, and build on the damage.
//
//  5. No new entry refers to a blob that is lost, and the index ignores damaged packs.
//
//     Why: otherwise each new snapshot would inherit damage that the store could avoid.
//
// A bit that flips without a trace in the listing escapes these rules. Verify finds it, and leaves
// a note that makes the next backup read the file.

// inventory is the content of its file. When it was written, the newest snapshot could be restored.
type inventory struct {
	Sum     uint64   `json:"sum,string"`   // of the terms of all files
	Since   int64    `json:"since,string"` // any later change gives a file this time, or a later one
	Damaged []string `json:"damaged,omitempty"`
}

// health is what a backup knows about the files.
type health struct {
	sum     uint64
	since   int64           // 0: no file is known to be intact
	damaged map[string]bool // no new snapshot refers to their blobs

	inventory   file // the newest one, if it is intact
	inventories []file
	notes       []file
	noted       bool // a note is newer than found

	found    *Findings // of the last check that saw a change
	doubtful *RefSet   // of all checks: see Blob.Doubtful
	changed  bool      // there was such a check
	repaired *Findings // the last ones that Repair has left
}

// Note asks the next backup for a repair. It needs no lock.
func (r *Repository) Note(ctx context.Context, f *Findings) error {
	_, err := r.writeSealed(ctx, damageDir, "found", []byte(strings.Join(f.Damaged, "\n")))
	return err
}

// readHealth reads the newest inventory. If that is missing or damaged, no file is known to be
// intact, and the next check reads them all.
func (r *Repository) readHealth(ctx context.Context) (h *health, err error) {
	h = &health{damaged: map[string]bool{}, found: &Findings{Lost: r.newRefSet()}, doubtful: r.newRefSet()}
	h.repaired = h.found
	h.inventories, err = r.list(ctx, inventoryDir)
	if err != nil {
		return nil, err
	}
	var last file
	for _, f := range h.inventories {
		if f.serial > last.serial {
			last = f
		}
	}
	text, err := r.readSealed(ctx, last) // those of version 1 are empty
	if unlessDamage(err) != nil {
		return nil, err
	}
	if inv := (inventory{}); err == nil && json.Unmarshal(text, &inv) == nil {
		h.inventory = last
		h.sum = inv.Sum
		h.since = inv.Since
		for _, name := range inv.Damaged {
			h.damaged[name] = true
		}
	}
	return h, nil
}

// readNotes reads those that are new.
func (h *health) readNotes(ctx context.Context, repo *Repository) error {
	files, err := repo.list(ctx, damageDir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if slices.Contains(h.notes, f) {
			continue
		}
		text, err := repo.readSealed(ctx, f)
		if isDamage(err) {
			h.since = 0 // it can be about any file
		} else if err != nil {
			return err
		}
		for name := range strings.FieldsSeq(string(text)) {
			h.damaged[name] = true
		}
		h.notes = append(h.notes, f)
		h.noted = true
	}
	return nil
}

// Distrust lets the next Repair or Prune read all files.
func (w *Writer) Distrust() {
	w.health.since = 0
	w.health.noted = true
}

// check lists the files again, or some of them (rolling_check.go). If they are not as this Writer
// expects them, or if Verify has left a note, it reads all names and the packs that were touched.
func (w *Writer) check(ctx context.Context) error {
	if w.mayRoll {
		if same, err := w.seemsUnchanged(ctx); err != nil || same {
			return err
		}
	}
	repo := w.repo
	h := w.health
	w.mayRoll = false
	w.rolling = nil
	repo.takeFresh() // the listing shows them
	if err := repo.Refresh(ctx); err != nil {
		return err
	}
	if err := w.removeStrays(ctx); err != nil {
		return err
	}
	if err := h.readNotes(ctx, repo); err != nil {
		return err
	}
	packs := repo.packs.Load()
	listed := total(repo.tallies())
	if listed.sum != repo.expected.Load() || listed.archived || h.noted {
		found, err := repo.verify(ctx, func(p pack) bool { return p.touched >= h.since || h.damaged[p.name] },
			h.doubtful, func(int64) {})
		if err != nil {
			return err
		}
		h.found = found
		h.changed = true
		h.noted = false
		clear(h.damaged)
		for _, name := range found.Damaged {
			h.damaged[name] = true
		}
		repo.expected.Store(listed.sum)
	}
	h.sum = listed.sum
	h.since = listed.newest.touched
	w.rolling = &rollingCheck{packs: packs, last: time.Now(), newest: listed.newest, begun: h.since}
	return nil
}

// tally sums up some files.
type tally struct {
	files    int
	sum      uint64 // of their terms
	newest   file
	archived bool // one of them is
}

func (t tally) with(f file) tally { return t.plus(tally{1, f.term(), f, f.archived}) }

func (t tally) plus(u tally) tally {
	return tally{t.files + u.files, t.sum + u.sum, newer(t.newest, u.newest), t.archived || u.archived}
}

func newer(f, g file) file {
	if g.serial > f.serial {
		return g
	}
	return f
}

func total(dirs map[string]tally) (all tally) {
	for _, t := range dirs {
		all = all.plus(t)
	}
	return all
}

// tallies sums up the known headers, snapshots and packs, by their directories.
func (r *Repository) tallies() map[string]tally {
	packs := r.packs.Load()
	packs.mu.Lock()
	dirs := maps.Clone(packs.dirs)
	packs.mu.Unlock()
	for _, f := range r.heads {
		dirs[headerDir] = dirs[headerDir].with(f)
	}
	for _, name := range r.Snapshots() {
		for _, f := range name.files {
			dirs[snapshotsDir] = dirs[snapshotsDir].with(f)
		}
	}
	return dirs
}

// term is the share of a file in the sum of an inventory. It is zero for those that no snapshot
// needs.
func (f *file) term() uint64 {
	switch dir, _, _ := strings.Cut(f.name, "/"); dir {
	case headerDir, snapshotsDir, contents.dir(), names.dir():
		return xxh3.HashStringSeed(f.name+"\n"+string(f.stamp), uint64(f.size))
	}
	return 0
}

// writeInventory replaces the old inventories and the notes by the result of the last check.
func (w *Writer) writeInventory(ctx context.Context) error {
	h := w.health
	text, err := json.Marshal(inventory{h.sum, h.since, slices.Sorted(maps.Keys(h.damaged))})
	if err != nil {
		return err
	}
	f, err := w.repo.writeSealed(ctx, inventoryDir, inventoryDir, text)
	if err != nil {
		return err
	}
	obsolete := slices.Concat(h.inventories, h.notes)
	h.inventory = f
	h.inventories = []file{f}
	return w.tidy(ctx, obsolete...)
}

// CanKeep reports whether a new snapshot can have an entry of an earlier one. It cannot if a
// content is lost or may be wrong. The backup then reads the object from the store again (rule 5).
func (w *Writer) CanKeep(e *Entry) bool {
	doubtful := func(b Blob) bool { return b.Sum == 0 && w.health.doubtful.Has(b.Ref) }
	return !e.Lacks() && !w.health.found.Harms(e) && !slices.ContainsFunc(e.Blobs, doubtful)
}

// CanKeepAll reports whether CanKeep holds for all entries of the newest snapshot that lack
// nothing. Otherwise the changes are not enough, and a backup must compare all names.
func (w *Writer) CanKeepAll() bool { return w.health.found.Restorable() && w.health.doubtful.Empty() }

// IsBroken reports whether the last Repair has found that the names of a snapshot cannot be read.
func (w *Writer) IsBroken(name SnapshotName) bool {
	return slices.ContainsFunc(w.health.found.Broken, name.is)
}

// CanRestore reports whether the last Repair has found all that a snapshot has saved. For other
// snapshots than the newest, it only knows that after a change.
func (w *Writer) CanRestore(ctx context.Context, snap *Snapshot) (bool, error) {
	f := w.health.found
	if !slices.ContainsFunc(w.repo.Snapshots(), snap.Name.is) || w.IsBroken(snap.Name) {
		return false, nil
	}
	if !f.harmsEntries() {
		return true, nil
	}
	err := w.repo.walkSnapshot(ctx, snap, "", func(_ *Snapshot, _ cluster.ServiceID, e *Entry) error {
		if f.Harms(e) {
			return damaged(snap.Name.files[0])
		}
		return nil
	})
	if err == nil {
		err = w.repo.Local.Err()
	}
	return err == nil, unlessDamage(err)
}
