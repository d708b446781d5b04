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

// commit writes the maps and the directory, and makes all pages durable. Then it writes the root
// and makes it durable. It fills in the missing fields of root.
func (a *applier) commit(root *Root) error {
	t := a.t
	a.dirPages = t.dirPages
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
	a.quarantine = true
	if _, err := t.ring.WriteAt(encodeSlot(*root), int64(slotOf(root.TxID))*RingSlotBytes); err != nil {
		return fmt.Errorf("write root: %w", err)
	}
	if err := t.ring.Datasync(); err != nil {
		a.fatal = !errors.Is(err, fault.NoSpace) // when the disk is full, the next attempt writes the same slot again
		return fmt.Errorf("sync root: %w", err)
	}
	return nil
}

// writeSpace writes the directory and the maps that changed. A map page needs a place in a file,
// and allocating it changes a map. So first all places are found, and then the pages are written.
// Each map moves at most once.
func (a *applier) writeSpace(root *Root) error {
	s := a.t.space
	for _, id := range a.dirPages {
		s.free(id)
	}
	a.dirPages = nil
	for _, f := range s.files { // older generations need no maps: their free pages are never reused
		if !f.home && f.bits.id != 0 {
			s.freeMap(f)
		}
	}
	// All maps that will change give up their pages before any map gets a new one. A file that had
	// no other page is then empty: it needs no map and can be removed. An empty file can still have
	// a map, when alloc chose a page in it before the file became empty. It loses the map here,
	// too.
	for settled := false; !settled; {
		settled = true
		for _, f := range s.files {
			if f.home && f.bits.id != 0 && (f.dirty || f.liveCount == 0) {
				s.freeMap(f)
				settled = false
			}
		}
	}
	moved := make(map[*fileSpace]bool)
	for settled := false; !settled; {
		settled = true
		for _, f := range slices.Clone(s.files) { // alloc may add a file
			if !f.home || !f.dirty || moved[f] {
				continue
			}
			if f.bits.id != 0 {
				s.freeMap(f)
				settled = false
			}
			if f.liveCount == 0 {
				continue // an empty file needs no map; if a page is allocated in it later, the loop comes back to it
			}
			id, err := a.alloc(1)
			if err != nil {
				return err
			}
			f.bits = ref{id: id}
			moved[f] = true
			settled = false
		}
		if len(a.dirPages)*dirPageEntries < len(s.files) {
			id, err := a.alloc(1)
			if err != nil {
				return err
			}
			a.dirPages = append(a.dirPages, id)
			settled = false
		}
	}
	var entries []dirEntry
	for _, f := range s.files {
		if moved[f] {
			if err := a.writeMap(f); err != nil {
				return err
			}
		}
		if f.liveCount > 0 || f.bits.id != 0 {
			entries = append(entries, dirEntry{key: f.key, live: uint32(f.liveCount), bits: f.bits})
		}
	}
	return a.writeDirectory(root, entries)
}

func (a *applier) writeMap(f *fileSpace) error {
	buf := make([]byte, PageBytes)
	f.encodeMap(buf[pageHeaderBytes:])
	putHeader(buf, f.bits.id, a.tx, kindMap, 0, 0, 0, PageBytes)
	f.bits.crc = seal(buf)
	return a.out.write(f.bits.id, buf)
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

func appendLink(b []byte, next ref) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(next.id))
	b = binary.LittleEndian.AppendUint32(b, next.crc)
	return binary.LittleEndian.AppendUint32(b, 0)
}

func decodeLink(b []byte) ref {
	return ref{PageID(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint32(b[8:])}
}

// finish makes a durable root the current one, and frees the pages and files that no root needs any
// more.
func (t *Tree) finish(root Root, dirPages []PageID, written int) {
	t.recent = max(written, t.recent-t.recent/4)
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
// calls Check first, but only if there is something to free. applying must be held, and no
// transaction may be running.
func (t *Tree) reclaim() error {
	oldest := t.oldestPin()
	pages := 0
	for pages < len(t.pending) && t.pending[pages].tx <= oldest {
		pages++
	}
	ready := func(d deadFile) bool { return d.tx <= oldest }
	clean := !t.cleaned && t.Root().Generation == t.opts.Home
	if pages == 0 && !slices.ContainsFunc(t.dead, ready) && !clean {
		return nil
	}
	if err := t.opts.Check(); err != nil {
		return err
	}
	for _, r := range t.pending[:pages] {
		t.space.release(r.pages)
		t.space.releaseOld(r.old)
	}
	t.pending = slices.Delete(t.pending, 0, pages)
	t.dead = slices.DeleteFunc(t.dead, func(d deadFile) bool { return ready(d) && t.unlink(d.key) })
	if clean {
		t.removeLeftovers()
	}
	return nil
}

// unlink removes a file that still has no pages in use. It returns false when the file must wait
// for a later call.
func (t *Tree) unlink(k fileKey) (settled bool) {
	f := t.space.byKey[k]
	if f == nil || f.liveCount > 0 || f.bits.id != 0 {
		return true // in use again
	}
	if f.busyCount > 0 {
		return false // some of its pages are not released yet
	}
	t.space.removeFile(k)
	t.pager.forget(k)
	if h, err := t.opts.FS.Open(k.name(t.opts.Dir)); err == nil { // MooseFS would keep its space in the trash
		_ = h.Truncate(0)
		_ = h.Close()
	}
	t.remove(k.name(t.opts.Dir))
	return true
}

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
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a former owner may have removed it
			t.log.Warn("cannot look for unused tree files", logkey.File, dir, logkey.Error, err)
			continue
		}
		for _, n := range files {
			number, isTree := ParseFileName(n)
			if isTree && t.space.byKey[makeFileKey(g, number)] == nil || n == RootsName && g < t.opts.Home {
				t.remove(dir + "/" + n)
			}
		}
	}
}

func parseGeneration(name string) (uint64, bool) {
	var g uint64
	for _, c := range name {
		if c < '0' || c > '9' || g > maxGeneration {
			return 0, false
		}
		g = g*10 + uint64(c-'0')
	}
	return g, name == fsbackend.GenerationName(g)
}
