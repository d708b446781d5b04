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
// a backup every minute. So it keeps an inventory, and reads only the files that somebody else has
// modified.
//
//  1. The inventory is a sum over the name, size and stamp of each header, snapshot and pack. A
//     Writer adjusts the sum for each file that it writes or removes. If a listing has another sum,
//     somebody else has changed the files.
//
//     Why a sum: it has the same size for any number of packs, and a missing file changes it too.
//
//  2. After such a change, the Writer reads all names and the tables of all packs. Of the contents
//     it reads only the packs that were modified since the last check.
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
//     Why: the next backup trusts the inventory. It would find the right sum, and build on the
//     damage.
//
//  5. No new entry refers to a blob that is lost, and the index ignores damaged packs.
//
//     Why: otherwise each new snapshot would inherit damage that the store could avoid.
//
// These rules miss a bit that flips without a trace in the listing. Verify finds such a bit. Its
// caller then writes a note of damage, a file that makes the next backup read the damaged files.

// inventory is the content of an inventory file. When the file was written, the newest snapshot
// could be restored.
type inventory struct {
	// Sum adds up the hashes (file.term) of all headers, snapshots and packs.
	Sum uint64 `json:"sum,string"`

	// Since is the time of the last check in ns, by the clock of the backend. A file that changes
	// after the check gets this time or a later one.
	Since int64 `json:"since,string"`

	// Damaged names the damaged files that could not be replaced.
	Damaged []string `json:"damaged,omitempty"`
}

// health is what a backup knows about the state of the repository's files.
type health struct {
	sum uint64 // the sum of all files' hashes that was last seen (inventory.Sum)
	// Files that are older than this time, in ns, are known to be intact. 0 means that no file is.
	since   int64
	damaged map[string]bool // names of damaged files, whose blobs no new snapshot may use

	inventory   file   // the newest inventory, if it is intact
	inventories []file // all inventory files
	notes       []file // the reports of damage (Repository.Note) that were read
	// mustVerify makes the next check read files even if the sum of their hashes is as expected.
	// Reported damage is one reason for that.
	mustVerify bool

	found    *Findings // the result of the last check that saw a change
	doubtful *RefSet   // the blobs that any check has found to be [Blob.Doubtful]
	changed  bool      // a check has found that somebody else has changed the files
	repaired *Findings // the findings that Repair has last dealt with
}

// Note writes a note of damage: a file in the repository that asks the next backup to repair the
// damaged files in f. The caller need not hold the lock.
func (r *Repository) Note(ctx context.Context, f *Findings) error {
	_, err := r.writeSealed(ctx, damageDir, "found", []byte(strings.Join(f.Damaged, "\n")))
	return err
}

// readHealth reads the newest inventory, which is the summary of the files that the last backup has
// left. If that is missing or damaged, no file is known to be intact, and the next check reads them
// all.
func (r *Repository) readHealth(ctx context.Context) (h *health, err error) {
	h = &health{damaged: map[string]bool{}, found: &Findings{Lost: r.newRefSet()}, doubtful: r.newRefSet()}
	// There are no findings yet, so a repair has nothing to deal with.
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
	// The inventories of format version 1 are empty, and so count as damaged. If there is no
	// inventory, the variable "last" is the zero file, which counts as damaged too.
	text, err := r.readSealed(ctx, last)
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

// readNotes reads the new notes of damage, which are the files that Repository.Note has written. It
// adds the files that they name to h.damaged.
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
			// This report of damage is unreadable, and could be about any file. So trust no file,
			// however long ago it was modified.
			h.since = 0
		} else if err != nil {
			return err
		}
		for name := range strings.FieldsSeq(string(text)) {
			h.damaged[name] = true
		}
		h.notes = append(h.notes, f)
		h.mustVerify = true
	}
	return nil
}

// ForceFullCheck makes the next Repair or Prune read all files.
func (w *Writer) ForceFullCheck() {
	w.health.since = 0
	w.health.mustVerify = true
}

// check finds out whether somebody else has changed the repository. It lists all files, or only
// some in a rolling check (rolling_check.go). If the files are not as this Writer expects, or if a
// verification has reported damage, it reads all names and the packs that were modified. The result
// is then in w.health.found.
func (w *Writer) check(ctx context.Context) error {
	if w.mayRoll {
		if same, err := w.seemsUnchanged(ctx); err != nil || same {
			return err
		}
	}

	// List all files.
	repo := w.repo
	h := w.health
	w.mayRoll = false
	w.rolling = nil
	// Drop the list of newly written files that a rolling check would probe. The full listing
	// covers them.
	repo.takeFresh()
	if err := repo.Refresh(ctx); err != nil {
		return err
	}
	if err := w.removeStrays(ctx); err != nil {
		return err
	}
	if err := h.readNotes(ctx, repo); err != nil {
		return err
	}

	// Read files only if the listing is not as expected, if a file is archived, or if h.mustVerify
	// is set. "listed" is a summary of all files, and its field "sum" changes when any file does.
	packs := repo.packs.Load()
	listed := total(repo.tallies())
	if listed.sum != repo.expected.Load() || listed.archived || h.mustVerify {
		// Files from before h.since are known to be intact, unless they were found damaged.
		mayBeDamaged := func(p pack) bool { return p.touched >= h.since || h.damaged[p.name] }
		found, err := repo.verify(ctx, mayBeDamaged, h.doubtful, func(int64) {})
		if err != nil {
			return err
		}
		h.found = found
		h.changed = true
		h.mustVerify = false
		clear(h.damaged)
		for _, name := range found.Damaged {
			h.damaged[name] = true
		}
		repo.expected.Store(listed.sum)
	}

	// Later checks compare with this listing.
	h.sum = listed.sum
	h.since = listed.newest.touched
	w.rolling = &rollingCheck{packs: packs, last: time.Now(), newest: listed.newest, begun: h.since}
	return nil
}

// tally is a summary of a set of files, by which two listings can be compared.
type tally struct {
	files    int
	sum      uint64 // the sum of the files' hashes (file.term)
	newest   file
	archived bool // at least one of the files is archived
}

// with returns the tally that also counts the file f.
func (t tally) with(f file) tally { return t.plus(tally{1, f.term(), f, f.archived}) }

// plus returns the tally of the files of both t and u.
func (t tally) plus(u tally) tally {
	return tally{t.files + u.files, t.sum + u.sum, newer(t.newest, u.newest), t.archived || u.archived}
}

// newer returns the file that was written later, which is the one with the higher serial.
func newer(f, g file) file {
	if g.serial > f.serial {
		return g
	}
	return f
}

// total adds up the tallies of all directories.
func total(dirs map[string]tally) (all tally) {
	for _, t := range dirs {
		all = all.plus(t)
	}
	return all
}

// tallies returns a tally for each directory of headers, snapshots or packs. It counts the files
// that this process knows, and lists nothing.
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

// term returns a hash of the file's name, stamp and size, which the file adds to the sum of an
// inventory. It is zero for a file that no snapshot needs, such as a lock or a file of the index.
func (f *file) term() uint64 {
	switch dir, _, _ := strings.Cut(f.name, "/"); dir {
	case headerDir, snapshotsDir, contents.dir(), names.dir():
		return xxh3.HashStringSeed(f.name+"\n"+string(f.stamp), uint64(f.size))
	}
	return 0
}

// writeInventory writes the result of the last check as a new inventory. It then removes the old
// inventories, and the files that have reported damage, because the new inventory covers both.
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

// CanKeep reports whether a new snapshot can reuse an entry of an earlier snapshot. It cannot if a
// content of the entry is lost or may be wrong (rule 5 in health.go). The backup then reads the
// object from the store again.
func (w *Writer) CanKeep(e *Entry) bool {
	doubtful := func(b Blob) bool { return b.Sum == 0 && w.health.doubtful.Has(b.Ref) }
	return !e.Lacks() && !w.health.found.Affects(e) && !slices.ContainsFunc(e.Blobs, doubtful)
}

// CanKeepAll reports whether CanKeep is true for each entry of the newest snapshot, apart from
// entries whose contents the store had lost. If not, it is not enough to save the changed names,
// and the backup must compare all names.
func (w *Writer) CanKeepAll() bool { return w.health.found.Restorable() && w.health.doubtful.Empty() }

// IsBroken reports whether the last Repair has found that the names of a snapshot cannot be read.
func (w *Writer) IsBroken(name SnapshotName) bool {
	return slices.ContainsFunc(w.health.found.Broken, name.is)
}

// CanRestore reports whether the repository still has all that a snapshot has saved, according to
// the last Repair. For a snapshot other than the newest, the answer is reliable only if that Repair
// has seen a change, and so has read all names.
func (w *Writer) CanRestore(ctx context.Context, snap *Snapshot) (bool, error) {
	f := w.health.found
	if !slices.ContainsFunc(w.repo.Snapshots(), snap.Name.is) || w.IsBroken(snap.Name) {
		return false, nil
	}
	if !f.harmsEntries() {
		return true, nil
	}

	// Some entries are damaged, so look for one in this snapshot. The callback ends the walk by
	// returning an error that reports damage.
	const noneWalked = ""
	err := w.repo.walkSnapshot(ctx, snap, noneWalked, func(_ *Snapshot, _ cluster.ServiceID, e *Entry) error {
		if f.Affects(e) {
			return damaged(snap.Name.files[0])
		}
		return nil
	})
	if err == nil {
		err = w.repo.Local.Err()
	}
	return err == nil, unlessDamage(err)
}
