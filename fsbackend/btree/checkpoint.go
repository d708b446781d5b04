package btree

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// commit finishes a transaction on disk. It writes the maps of live pages and the directory of
// files, and makes all pages durable. Then it writes the root and makes it durable. It fills in the
// missing fields of root.
func (a *applier) commit(root *Root) error {
	t := a.t
	a.dirPages = t.dirPages // The old directory stays, unless writeSpace replaces it.
	if t.space.touched() {
		if err := a.writeSpace(root); err != nil {
			return err
		}
	}
	root.Pages = t.space.live
	if err := a.out.sync(); err != nil {
		return err
	}
	if err := a.ctx.Err(); err != nil {
		return err
	}
	// From here on, the ring may hold this root, even after an error. So the pages of this attempt
	// are kept until a later root is durable.
	a.rootInDoubt = true
	if _, err := t.ring.WriteAt(encodeSlot(*root), int64(slotOf(root.TxID))*RingSlotBytes); err != nil {
		return fmt.Errorf("write root: %w", err)
	}
	if err := t.ring.Datasync(); err != nil {
		// A full disk is not a fatal error, because the next attempt writes the same slot again.
		a.fatal = !errors.Is(err, fault.NoSpace)
		return fmt.Errorf("sync root: %w", err)
	}
	return nil
}

// writeSpace writes the directory of files, and the maps of live pages that have changed. Each new
// map needs a page, and allocating a page changes a map in turn. So writeSpace first allocates all
// pages, and writes them only afterwards. Each map gets at most one new page.
func (a *applier) writeSpace(root *Root) error {
	s := a.t.space

	// Free the pages of the old directory of files, because a new one replaces it.
	for _, id := range a.dirPages {
		s.free(id)
	}
	a.dirPages = nil

	// Free the maps of the files that are not of the home generation. These files need no maps,
	// because their free pages are never reused.
	for _, f := range s.files {
		if !f.home && f.mapPage.id != 0 {
			s.freeMap(f)
		}
	}

	// Free the pages of all maps that will change, before any map gets a new page. A file that had
	// no other page is then empty, so it needs no map and can be removed. An empty file can still
	// have a map, if alloc chose a page in it before the file became empty. That map is freed here,
	// too. Freeing a map can change another file, so repeat until nothing changes.
	for settled := false; !settled; {
		settled = true
		for _, f := range s.files {
			hasMap := f.home && f.mapPage.id != 0
			isOutdated := f.dirty || f.liveCount == 0
			if hasMap && isOutdated {
				s.freeMap(f)
				settled = false
			}
		}
	}

	// Allocate pages for the new maps and for the directory. Each allocation can change another
	// file, so repeat until nothing changes.
	moved := make(map[*fileSpace]bool) // the files whose map was moved to a new page
	for settled := false; !settled; {
		settled = true
		for _, f := range slices.Clone(s.files) { // The list is cloned, because alloc may add a file.
			// Skip a file of an older generation, a file whose set of live pages is unchanged (not
			// dirty), and a file whose map has its new page already.
			if !f.home || !f.dirty || moved[f] {
				continue
			}
			if f.mapPage.id != 0 {
				s.freeMap(f)
				settled = false
			}
			if f.liveCount == 0 {
				// An empty file needs no map. If a page is allocated in it later, the outer loop
				// comes back to it.
				continue
			}
			id, err := a.alloc(1)
			if err != nil {
				return err
			}
			f.mapPage = ref{id: id}
			moved[f] = true
			settled = false
		}
		// Add a page to the directory if it has too few entries for all files.
		if len(a.dirPages)*dirPageEntries < len(s.files) {
			id, err := a.alloc(1)
			if err != nil {
				return err
			}
			a.dirPages = append(a.dirPages, id)
			settled = false
		}
	}

	// Write the maps and the directory.
	var entries []dirEntry
	for _, f := range s.files {
		if moved[f] {
			if err := a.writeMap(f); err != nil {
				return err
			}
		}
		if f.liveCount > 0 || f.mapPage.id != 0 {
			entries = append(entries, dirEntry{key: f.key, live: uint32(f.liveCount), mapPage: f.mapPage})
		}
	}
	return a.writeDirectory(root, entries)
}

// writeMap writes the bitmap of a file's live pages to the page that was allocated for it, and
// records the page's checksum in f.
func (a *applier) writeMap(f *fileSpace) error {
	buf := make([]byte, PageBytes)
	f.encodeMap(buf[pageHeaderBytes:])
	// The header of a map has no level, no count of entries and no key prefix.
	putHeader(buf, f.mapPage.id, a.tx, kindMap, 0, 0, 0, PageBytes)
	f.mapPage.crc = seal(buf)
	return a.out.write(f.mapPage.id, buf)
}

// writeDirectory writes the chain of directory pages. It begins with the last one, because each
// page has the checksum of the next.
func (a *applier) writeDirectory(root *Root, entries []dirEntry) error {
	var next ref
	for i := len(a.dirPages) - 1; i >= 0; i-- {
		part := entries[min(i*dirPageEntries, len(entries)):min((i+1)*dirPageEntries, len(entries))]
		buf := make([]byte, PageBytes)
		b := appendLink(buf[:pageHeaderBytes], next)
		for _, e := range part {
			b = e.append(b)
		}
		putHeader(buf, a.dirPages[i], a.tx, kindDirectory, 0, len(part), 0, len(b))
		next = ref{a.dirPages[i], seal(buf)}
		if err := a.out.write(next.id, buf); err != nil {
			return err
		}
	}
	root.Directory = next.id
	root.dirCRC = next.crc
	return nil
}

// appendLink appends the reference to the next directory page, which takes dirLinkBytes.
func appendLink(b []byte, next ref) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(next.id))
	b = binary.LittleEndian.AppendUint32(b, next.crc)
	return binary.LittleEndian.AppendUint32(b, 0)
}

// decodeLink decodes the reference to the next directory page, which appendLink has written.
func decodeLink(b []byte) ref {
	return ref{PageID(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint32(b[8:])}
}

// finish makes a durable root the current one, and frees the pages and files that no root needs any
// more. dirPages are the pages of the root's directory. written is the number of pages that the
// transaction has written.
func (t *Tree) finish(root Root, dirPages []PageID, written int) {
	// The estimate of the next Apply's size rises at once, but falls by at most a quarter.
	t.recentWritten = max(written, t.recentWritten-t.recentWritten/4)

	// Queue the freed pages and the empty files. They are reclaimed once no snapshot needs them.
	freed := t.space.commit()
	t.dirPages = dirPages
	if len(freed)+len(t.space.old) > 0 {
		t.pending = append(t.pending, release{tx: root.TxID, pages: freed, old: t.space.old})
	}
	for _, f := range t.space.files {
		if f.liveCount == 0 && !slices.ContainsFunc(t.dead, func(d deadFile) bool { return d.key == f.key }) {
			t.dead = append(t.dead, deadFile{tx: root.TxID, key: f.key})
		}
	}
	t.mu.Lock()
	t.root = root
	t.mu.Unlock()
	t.applies.Add(1)
	if err := t.reclaim(); err != nil {
		t.log.Warn("cannot free unused pages and files", logkey.Error, err)
	}
	t.updateStats()
}

// reclaim releases pages and removes files that neither the durable root nor a snapshot needs. It
// calls Options.Check first, but only if there is something to free. The caller must hold
// t.applying, and no transaction may be running.
func (t *Tree) reclaim() error {
	// Find the freed pages (t.pending) and the files without live pages (t.dead) that even the
	// oldest root in use does not need. Their field tx is the transaction that has freed them.
	oldest := t.oldestPin()
	releasable := 0 // the number of leading elements of t.pending that can be released
	for releasable < len(t.pending) && t.pending[releasable].tx <= oldest {
		releasable++
	}
	ready := func(d deadFile) bool { return d.tx <= oldest }
	// Files that crashes have left behind are removed once, when the home generation has a root.
	hasLeftovers := !t.cleaned && t.Root().Generation == t.opts.Home
	if releasable == 0 && !slices.ContainsFunc(t.dead, ready) && !hasLeftovers {
		return nil
	}
	if err := t.opts.Check(); err != nil {
		return err
	}
	// Free pages of the home generation can be reused. Those of older generations are only
	// recorded, so that Shrink can punch holes for them.
	for _, r := range t.pending[:releasable] {
		t.space.release(r.pages)
		t.space.releaseOld(r.old)
	}
	t.pending = slices.Delete(t.pending, 0, releasable)
	// A file that cannot be removed stays in the list.
	t.dead = slices.DeleteFunc(t.dead, func(d deadFile) bool { return ready(d) && t.unlink(d.key) })
	if hasLeftovers {
		t.removeLeftovers()
	}
	return nil
}

// unlink removes a file that had no live pages, unless it has come into use again. It returns false
// if the file can only be removed by a later call.
func (t *Tree) unlink(k fileKey) (settled bool) {
	f := t.space.byKey[k]
	if f == nil || f.liveCount > 0 || f.mapPage.id != 0 {
		return true // The file is in use again, or is gone already.
	}
	if f.busyCount > 0 {
		return false // Some pages of the file are not released yet.
	}
	t.space.removeFile(k)
	t.pager.forget(k)
	// Truncate the file first. Otherwise MooseFS would keep its space in the trash.
	if h, err := t.opts.FS.Open(k.name(t.opts.Dir)); err == nil {
		_ = h.Truncate(0)
		_ = h.Close()
	}
	t.remove(k.name(t.opts.Dir))
	return true
}

// remove removes a file that the tree does not need. It only logs a failure.
func (t *Tree) remove(name string) {
	if err := t.opts.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.log.Warn("cannot remove an unused file", logkey.File, name, logkey.Error, err)
	}
}

// removeLeftovers removes files that crashes left behind: tree files of the home generation and
// older ones that the root does not know, and the rings of older generations. It runs once after
// Open, when the home generation has a durable root.
func (t *Tree) removeLeftovers() {
	t.cleaned = true
	gens, err := t.opts.FS.List(t.opts.Dir + "/" + fsbackend.GenDir)
	if err != nil {
		t.log.Warn("cannot look for unused tree files", logkey.Error, err)
		return
	}
	for _, name := range gens {
		g, ok := parseGeneration(name)
		if !ok || g > t.opts.Home {
			continue
		}
		dir := fsbackend.GenerationDir(t.opts.Dir, g)
		files, err := t.opts.FS.List(dir)
		// A missing directory is no error, because a former owner may have removed it.
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.log.Warn("cannot look for unused tree files", logkey.File, dir, logkey.Error, err)
			continue
		}
		for _, n := range files {
			number, isTree := ParseFileName(n)
			isUnknownTree := isTree && t.space.byKey[makeFileKey(g, number)] == nil
			isOldRing := n == RootsName && g < t.opts.Home
			if isUnknownTree || isOldRing {
				t.remove(dir + "/" + n)
			}
		}
	}
}

// parseGeneration returns the number in the name of a generation's directory, and whether name is
// such a name.
func parseGeneration(name string) (uint64, bool) {
	var g uint64
	// The test against maxGeneration stops the loop before g can overflow.
	for _, c := range name {
		if c < '0' || c > '9' || g > maxGeneration {
			return 0, false
		}
		g = g*10 + uint64(c-'0')
	}
	return g, name == fsbackend.GenerationName(g)
}
