package archive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"
)

// health is what a backup knows about damage without reading the packs.
type health struct {
	notes
	inventories []file
	changed     bool // files of the last inventory are gone, or have another size
}

// notes list damaged files. Verify leaves them for the next backup.
type notes struct {
	files   []file
	damaged map[string]bool // no new point refers to their blobs
	untried bool            // by Repair
}

// The stems of notes.
const (
	noteFound = "found"
	noteKept  = "kept" // Repair could not replace these files
)

// Note asks the next backup for a repair. It needs no lock.
func (a *Archive) Note(ctx context.Context, f *Findings) error {
	_, err := a.writeSealed(ctx, damageDir, noteFound, []byte(strings.Join(f.Damaged, "\n")))
	return err
}

func (a *Archive) readNotes(ctx context.Context) (n notes, err error) {
	n.damaged = map[string]bool{}
	if n.files, err = a.list(ctx, damageDir); err != nil {
		return n, err
	}
	for _, f := range n.files {
		text, err := a.readSealed(ctx, f)
		if unlessDamage(err) != nil {
			return n, err
		}
		for name := range strings.FieldsSeq(string(text)) {
			n.damaged[name] = true
		}
		n.untried = n.untried || f.stem != noteKept
	}
	return n, nil
}

func (w *Writer) readHealth(ctx context.Context) (err error) {
	h := &w.health
	if h.notes, err = w.a.readNotes(ctx); err != nil {
		return err
	}
	if h.inventories, err = w.a.list(ctx, inventoryDir); len(h.inventories) == 0 {
		h.changed = len(w.a.Points()) > 0
		return err
	}
	last := slices.MaxFunc(h.inventories, func(x, y file) int { return cmp.Compare(x.serial, y.serial) })
	// A later point is of a backup that was killed before its end.
	later := slices.ContainsFunc(w.a.Points(), func(p PointName) bool { return p.files[0].serial > last.serial })
	h.changed = later || last.stem != w.a.inventory(last.serial)
	return err
}

// inventory returns a hash of the names and sizes of the files before a serial that points need.
func (a *Archive) inventory(before uint64) string {
	sum := uint64(0)
	add := func(files ...file) {
		for _, f := range files {
			if f.serial < before {
				sum += xxh3.HashStringSeed(f.name, uint64(f.size))
			}
		}
	}
	add(a.heads...)
	for _, p := range a.Points() {
		add(p.files...)
	}
	for _, p := range a.allPacks() {
		add(p.file)
	}
	return fmt.Sprintf("%016x", sum)
}

func (w *Writer) writeHealth(ctx context.Context) error {
	a, h := w.a, &w.health
	obsolete := h.inventories
	if h.untried || h.changed {
		if kept := slices.Sorted(maps.Keys(h.damaged)); len(kept) > 0 {
			if _, err := a.writeSealed(ctx, damageDir, noteKept, []byte(strings.Join(kept, "\n"))); err != nil {
				return err
			}
		}
		obsolete = slices.Concat(obsolete, h.files)
	}
	if err := a.write(ctx, new(a.newFile(inventoryDir, a.inventory(1<<serialBits))), nil); err != nil {
		return err
	}
	return w.tidy(ctx, obsolete...)
}
