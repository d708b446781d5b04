package btree

import (
	"context"
	"errors"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// headroomPages is the number of free pages (2 MiB) that Shrink does not punch, so that the next
// Apply finds space.
const headroomPages = 256

// Shrink is a more thorough Trim, for a full file system. It also gives back single pages, and the
// pages of older generations that were freed since Open. Each hole costs a call to the file system.
func (t *Tree) Shrink(ctx context.Context) {
	t.applying <- struct{}{} // This channel is the tree's writer lock.
	defer func() { <-t.applying }()
	// t.noHoles says that the mount cannot punch holes.
	if t.failed != nil || t.noHoles {
		return
	}

	// Release the pages that no root needs any more, and punch holes into each file.
	err := t.reclaim()
	t.updateStats()
	// Some free pages keep their space for the next Apply, and shrinkFile counts "keep" down as it
	// spares them. On a copy-on-write file system that is useless, because overwriting a page needs
	// new space.
	keep := headroomPages
	if room, _ := fsbackend.SpaceOf(t.opts.FS); room.CopyOnWrite {
		keep = 0
	}
	for _, f := range t.space.files {
		if err != nil {
			break
		}
		// With Options.Keep, another tree may still need the pages of older generations.
		if f.home || !t.opts.Keep {
			err = t.shrinkFile(ctx, f, &keep)
		}
	}
	switch {
	case errors.Is(err, fault.NotSupported):
		t.noHoles = true
	case err != nil && ctx.Err() == nil:
		t.log.Warn("cannot free the space of unused pages", logkey.Error, err)
	}
}

// shrinkFile punches holes for the unused pages of a file. In a file of the home generation, it
// spares the first *keep unused pages, and subtracts them from *keep.
func (t *Tree) shrinkFile(ctx context.Context, f *fileSpace, keep *int) error {
	if !f.home && f.unused == nil {
		// No page of this older file has been freed since Open.
		return nil
	}
	file, err := t.opts.FS.Open(f.key.name(t.opts.Dir))
	if err != nil {
		return err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return err
	}
	if f.punched == nil {
		f.punched = make(bitset, bitsetWords)
	}
	pages := int(min((size+PageBytes-1)/PageBytes, maxFilePages))
	for i := 0; i < pages; i++ {
		// Skip a page that is in use, or that has been punched already.
		if !f.wastes(i) {
			continue
		}
		if f.home && *keep > 0 {
			*keep--
			continue
		}

		// Punch one hole for the whole run of unused pages.
		first := i
		for i < pages && f.wastes(i) {
			i++
		}
		if err := errors.Join(ctx.Err(), t.opts.Check()); err != nil {
			return err
		}
		if err := f.punch(file, first, i-first); err != nil {
			return err
		}
		for ; first < i; first++ {
			f.punched.set(first)
		}
	}
	return nil
}

// wastes reports whether page i of the file is unused, and Shrink has not punched a hole for it
// yet.
func (f *fileSpace) wastes(i int) bool {
	// A file of the home generation tracks its busy pages. A file of an older generation only
	// tracks the pages that were released since Open.
	if f.home {
		return !f.busy.has(i) && !f.punched.has(i)
	}
	return f.unused.has(i) && !f.punched.has(i)
}

// releaseOld records pages of older generations that no root needs any more, so that Shrink can
// punch holes for them.
func (s *space) releaseOld(ids []PageID) {
	for _, id := range ids {
		f := s.byKey[id.file()]
		if f == nil { // The whole file has been removed.
			continue
		}
		if f.unused == nil {
			f.unused = make(bitset, bitsetWords)
		}
		f.unused.set(id.index())
	}
}
