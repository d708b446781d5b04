package btree

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Slot is the content of one slot of a ring of roots.
type Slot struct {
	Index  int
	Offset int64 // bytes from the start of the file
	Root   Root  // the newer of the valid copies; zero when Err is set, or when the slot was never written
	Err    error // why neither copy is valid; nil for a slot that was never written
}

// NewestRoot reads the ring of roots of a generation and returns the root of the highest
// transaction. ok is false when there is none, because no Apply of the generation has succeeded. It
// writes nothing.
//
// It ignores an invalid slot, because an owner that dies while it writes a slot leaves such a slot
// behind. A root that a newer version of ostor has written is an error, because the readable roots
// may then be outdated.
func NewestRoot(fsys fsbackend.FS, dir string, generation uint64) (root Root, ok bool, err error) {
	slots, err := ReadRing(fsys, dir, generation)
	if err != nil {
		return Root{}, false, err
	}
	for _, s := range slots {
		if fault.IsNewer(s.Err) {
			return Root{}, false, fmt.Errorf("%s+%d: %w", ringName(dir, generation), s.Offset, s.Err)
		}
		if s.Err == nil && s.Root.TxID > root.TxID {
			root = s.Root
			ok = true
		}
	}
	return root, ok, nil
}

// ReadRing reads every slot of a generation's ring of roots. It returns none when there is no ring.
// It writes nothing.
//
// It reads each slot twice, from the storage and through this host's cache, and returns the newer
// root. Another host may have overwritten the ring in place, and a root cannot prove that it is the
// newest.
func ReadRing(fsys fsbackend.FS, dir string, generation uint64) ([]Slot, error) {
	name := ringName(dir, generation)
	f, err := fsys.OpenRead(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("btree: open ring of roots: %w", err)
	}
	defer func() { _ = f.Close() }()
	stored, storedBytes, err := readRing(f, fsbackend.File.ReadUncachedAt)
	if err != nil {
		return nil, err
	}
	cached, _, err := readRing(f, fsbackend.File.ReadAt)
	if err != nil {
		return nil, err
	}
	slots := make([]Slot, 0, RingSlots)
	for i := range RingSlots {
		s := decodeSlot(stored[i*RingSlotBytes:][:RingSlotBytes], i, generation)
		fromCache := decodeSlot(cached[i*RingSlotBytes:][:RingSlotBytes], i, generation)
		// Prefer the later root, but do not hide a root that a newer version of ostor has written.
		if fromCache.Err == nil && fromCache.Root.TxID > s.Root.TxID && !fault.IsNewer(s.Err) {
			s = fromCache
		}
		// storedBytes is the length of the ring's file on the storage.
		isBeyondEnd := storedBytes < (i+1)*RingSlotBytes
		if isBeyondEnd && s.Err == nil && s.Root.IsZero() {
			break // The owner stopped while it created the ring.
		}
		slots = append(slots, s)
	}
	return slots, nil
}

// readRing returns a buffer for all slots, filled from the file, and the number of bytes that were
// read.
func readRing(f fsbackend.File, readAt fsbackend.ReadFunc) (b []byte, n int, err error) {
	b = make([]byte, RingSlots*RingSlotBytes)
	n, err = readAt(f, b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, 0, fmt.Errorf("btree: read %s: %w", f.Name(), err)
	}
	return b, n, nil
}

func ringName(dir string, generation uint64) string {
	return fsbackend.GenerationDir(dir, generation) + "/" + RootsName
}

// decodeSlot decodes b, which is slot i in the ring of roots of a generation. A slot has two copies
// of its root, and the valid copy with the later transaction counts.
func decodeSlot(b []byte, i int, generation uint64) Slot {
	s := Slot{Index: i, Offset: int64(i) * RingSlotBytes}
	if zeroes(b) { // The slot was never written.
		return s
	}
	for _, at := range [...]int{0, RingCopyOffset} {
		r, err := DecodeRoot(b[at:])
		if fault.IsNewer(err) {
			// A newer version of ostor has written this copy, so the other one may be outdated.
			return Slot{Index: i, Offset: s.Offset, Err: err}
		}
		belongsHere := r.Generation == generation && slotOf(r.TxID) == i
		if err == nil && !belongsHere {
			err = fmt.Errorf("root of generation %d, transaction %d in slot %d of generation %d", r.Generation, r.TxID,
				i, generation)
		}
		if err != nil {
			s.Err = err
			continue
		}
		if r.TxID > s.Root.TxID {
			s.Root = r
		}
	}
	// One valid copy is enough.
	if !s.Root.IsZero() {
		s.Err = nil
	}
	return s
}

// slotOf returns the index of the slot in the ring of roots that holds the root of a transaction.
func slotOf(tx TxID) int { return int(tx % RingSlots) }

// encodeSlot returns the bytes of a slot in the ring of roots. They have two copies of the root in
// different sectors, in case one sector is damaged.
func encodeSlot(r Root) []byte {
	b := make([]byte, RingSlotBytes)
	// b has enough capacity, so both calls write into it.
	r.Append(b[:0])
	r.Append(b[:RingCopyOffset])
	return b
}

// openRing opens the ring of roots of the home generation, and creates it if it is missing. On
// return the file is durable and has its full length, so that writing a slot never needs space.
// created reports that the file is new, and so has no root.
func openRing(fsys fsbackend.FS, dir string, home uint64) (f fsbackend.File, created bool, err error) {
	gen := fsbackend.GenerationDir(dir, home)
	name := ringName(dir, home)
	if err := fsys.MkdirAll(gen); err != nil {
		return nil, false, fmt.Errorf("btree: make %s: %w", gen, err)
	}
	f, err = fsys.Open(name)
	created = errors.Is(err, fs.ErrNotExist)
	if created {
		f, err = fsys.Create(name)
	}
	if err != nil {
		return nil, false, fmt.Errorf("btree: open ring of roots: %w", err)
	}

	// Extend a short file with zeroes.
	size, err := f.Size()
	if err == nil && size < RingSlots*RingSlotBytes {
		_, err = f.WriteAt(make([]byte, RingSlots*RingSlotBytes-size), size)
	}
	if err == nil {
		// A killed owner may have written a root without syncing it. This process is about to rely
		// on that root, so make it durable.
		err = f.Sync()
	}
	if err == nil {
		err = fsbackend.SyncDirs(fsys, gen, dir+"/"+fsbackend.GenDir, dir)
	}
	if err != nil {
		_ = f.Close()
		return nil, false, fmt.Errorf("btree: prepare %s: %w", name, err)
	}
	return f, created, nil
}

// zeroes reports whether all bytes of b are zero.
func zeroes(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
