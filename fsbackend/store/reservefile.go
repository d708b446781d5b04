package store

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math/rand/v2"
	"path"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// The file of the reserve must really take its space, and give the space back when it is truncated.
// Both work without knowing the type of the file system:
//
//  1. The file is allocated in pieces that end where it will be truncated, because btrfs frees the
//     space of one allocation only as a whole.
//  2. If an allocation takes no space, as on ZFS, the file is filled with random bytes. Zeros would
//     be compressed to nothing, and repeated bytes would be stored only once.
//
// Nobody reads the file. So a failed call that takes effect later can only change its size, which
// Store.checkReserve repairs.

// reserveName is the name of the reserve's file in the directory of the home generation.
const reserveName = "reserve"

// maxReserveBytes bounds the size of the reserve. A checkpoint of a full memtable needs about as
// much space as the memtable, and twice as much with the pages above the leaves.
const maxReserveBytes = 16 << 20

// stubBytes is the size of the stub: the part of a reserve that a running store does not free. The
// stub is for the first small files of the next owner: see LendReserve. A small reserve has no
// stub.
const stubBytes = 2 * lendBytes

// pieceBytes is the smallest part of a reserve that is freed.
const pieceBytes = lendBytes

// reserveFile is the file of a store's reserve. The methods that change it need
// checkpointer.reserveLock.
type reserveFile struct {
	fs   fsbackend.FS
	name string

	whole int64 // full size of the file, which it has while the file system has room
	// forLog is the size below which checkpoints do not shorten the file. The rest is for the log.
	forLog int64
	// stub is the size below which the log does not shorten the file. The rest is for the next
	// owner.
	stub        int64
	copyOnWrite bool // the file system needs free space even to overwrite: see fsbackend.Space

	examined bool // emptyIfUseless has checked the file that an earlier process may have left
	mustFill bool // Allocate does not reserve space on this mount, so the file must be written
}

// newReserveFile computes the sizes of the reserve in the directory of a generation. It does not
// create the file.
func newReserveFile(fsys fsbackend.FS, dir string, memtableBytes int64) reserveFile {
	space, known := fsbackend.SpaceOf(fsys)
	r := reserveFile{fs: fsys, name: path.Join(dir, reserveName), copyOnWrite: space.CopyOnWrite}
	r.whole = min(memtableBytes, maxReserveBytes)
	// If the file system copies on write, the log needs the reserve too, however small the memtable
	// is.
	if r.copyOnWrite {
		r.whole = maxReserveBytes
	}
	// A small reserve keeps no shares for the log and for the next owner.
	if r.whole < maxReserveBytes/4 {
		return r
	}
	r.stub = stubBytes
	r.forLog = stubBytes
	if known && !space.Local {
		// Unless the file system overwrites in place, the log gets a share of its own: a quarter of
		// the reserve, rounded down to whole pieces.
		r.forLog += r.whole / 4 / pieceBytes * pieceBytes
	}
	return r
}

// hasLogShare reports whether a part of the reserve is only for the log.
func (r *reserveFile) hasLogShare() bool { return r.forLog > r.stub }

// isShort reports whether the file is missing, or is smaller than a whole reserve.
func (r *reserveFile) isShort() bool {
	info, err := r.stat()
	return err == nil && info.Size < r.whole
}

// stat describes the file. A missing file is empty.
func (r *reserveFile) stat() (fsbackend.Info, error) {
	info, err := r.fs.Stat(r.name)
	if errors.Is(err, fs.ErrNotExist) {
		return fsbackend.Info{}, nil
	}
	return info, err
}

// complete brings the file to its full size, and returns its size. It returns fault.NoSpace when
// there is no room for that. Even then, the file grows to one of the two smaller sizes that are
// kept for the log (r.forLog) and for the next owner (r.stub), if there is room for that.
func (r *reserveFile) complete() (size int64, err error) {
	info, err := r.stat()
	if err != nil {
		return 0, err
	}
	atStart := !r.examined
	if atStart {
		info, err = r.emptyIfUseless(info)
		if err != nil {
			return 0, err
		}
		r.examined = true
	}
	if info.Size > r.whole { // an earlier process was configured with larger memtables
		return r.whole, cutReserve(r.fs, r.name, r.whole)
	}
	if info.Size == r.whole {
		return r.whole, nil
	}
	// If a start has just removed a reserve, a file system that copies on write does not report
	// that space as free yet. So in that case try to grow without checking the free space.
	mayHideSpace := atStart && r.copyOnWrite && info.Size == 0
	grow := func(to int64) error {
		if !mayHideSpace && r.lacks(to-info.Size) {
			return fault.New(fault.NoSpace, "allocate %s: no space left on device", r.name)
		}
		return r.grow(info, to)
	}
	err = grow(r.whole)
	if err == nil {
		return r.whole, nil
	}
	if !errors.Is(err, fault.NoSpace) {
		return info.Size, err
	}

	// There is no room for the whole reserve. Settle for a part, but still return the error.
	if r.hasLogShare() && info.Size < r.forLog && grow(r.forLog) == nil {
		return r.forLog, err
	}
	if info.Size < r.stub && grow(r.stub) == nil {
		return r.stub, err
	}
	return info.Size, err
}

// lacks reports whether the file system has too little free space for the file to grow by the given
// number of bytes. A file system that copies on write must have retryBytes more, so that the
// reserve does not take back what was freed for a log or for a start.
func (r *reserveFile) lacks(bytes int64) bool {
	if r.copyOnWrite {
		bytes += retryBytes
	}
	return fsbackend.HasNoRoomFor(r.fs, bytes)
}

// emptyIfUseless empties a file that takes too little space, or whose end cannot be freed. Such a
// file comes from ostor 0.5.0 or earlier, from a copy of the store, or from a crash while it grew.
// It returns what the file is like afterwards.
func (r *reserveFile) emptyIfUseless(info fsbackend.Info) (fsbackend.Info, error) {
	if info.Size == 0 {
		return info, nil
	}
	// The file is sparse if less than three quarters of it are allocated.
	sparse := info.Alloc < info.Size-info.Size/4
	if !sparse && !r.copyOnWrite {
		return info, nil
	}
	f, err := r.fs.Open(r.name)
	if err != nil {
		return info, err
	}
	defer f.Close()
	// A file that shares its extents frees no space when only its end is cut off.
	if !sparse && !fsbackend.SharesExtents(f) {
		return info, nil
	}
	if err := f.Truncate(0); err != nil { // unlike a new file, this needs no free inode
		return info, err
	}
	return fsbackend.Info{}, nil
}

// refillLogShare extends the file towards the size forLog, by at most the given number of bytes. It
// returns the size of the file.
func (r *reserveFile) refillLogShare(bytes int64) (size int64, err error) {
	info, err := r.stat()
	if err != nil {
		return 0, err
	}
	// The new size is rounded down to a whole number of pieces.
	to := min(r.forLog, (info.Size+bytes)/pieceBytes*pieceBytes)
	if to <= info.Size {
		return info.Size, nil
	}
	if err := r.grow(info, to); err != nil {
		return info.Size, err
	}
	return to, nil
}

// grow extends the file to the size in the argument "to", or creates the file with that size. The
// argument "old" describes the file before the call. After an error the file has its old size.
func (r *reserveFile) grow(old fsbackend.Info, to int64) (err error) {
	f, err := r.fs.Create(r.name)
	if errors.Is(err, fs.ErrExist) {
		f, err = r.fs.Open(r.name)
	}
	if err != nil {
		return err
	}
	defer func() {
		f.Close()
		if err != nil {
			_ = cutReserve(r.fs, r.name, old.Size)
		}
	}()
	// Mark a new file as allocated in pieces, so that truncateReserve knows that its end can be
	// freed.
	if old.Size == 0 {
		fsbackend.MarkApart(f)
	}
	// Try to allocate the space. If that reserves nothing on this mount, write the bytes instead.
	if !r.mustFill {
		reserved, err := r.allocate(f, old, to)
		if err != nil {
			return err
		}
		r.mustFill = !reserved
	}
	if r.mustFill {
		if err := fillRandomly(f, old.Size, to); err != nil {
			return err
		}
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return r.fs.SyncDir(path.Dir(r.name))
}

// allocate extends the file piece by piece. It reports whether that has reserved the space.
func (r *reserveFile) allocate(f fsbackend.File, old fsbackend.Info, to int64) (reserved bool, err error) {
	for off := old.Size; off < to; {
		end := min(r.pieceEnd(off), to)
		err := f.Allocate(off, end-off)
		if errors.Is(err, fault.NotSupported) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		off = end
	}
	info, err := r.fs.Stat(r.name)
	if err != nil {
		return false, err
	}
	// Some file systems accept Allocate but take no space. So at least half of the new bytes must
	// show up as allocated.
	return info.Alloc-old.Alloc >= (to-old.Size)/2, nil
}

// pieceEnd returns where the allocation that begins at off must end. The file is allocated in
// pieces, because btrfs frees an allocation only as a whole. But each piece costs a round trip on a
// network mount. So unless the file system is known to copy on write, pieces end only at the sizes
// to which the file is most often truncated.
func (r *reserveFile) pieceEnd(off int64) int64 {
	// A small reserve is never truncated, only removed, so it is one piece.
	if r.stub == 0 {
		return r.whole
	}
	if r.copyOnWrite {
		return (off/pieceBytes + 1) * pieceBytes
	}
	for _, end := range [...]int64{r.stub - lendBytes, r.stub, r.forLog, r.whole - lendBytes} {
		if off < end {
			return end
		}
	}
	return r.whole
}

// fillRandomly fills a range of f with random bytes, which no file system can compress or
// deduplicate.
func fillRandomly(f fsbackend.File, from, to int64) error {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], rand.Uint64())
	random := rand.NewChaCha8(seed)
	buf := make([]byte, min(pieceBytes, to-from))
	for off := from; off < to; off += int64(len(buf)) {
		piece := buf[:min(int64(len(buf)), to-off)]
		_, _ = random.Read(piece) // never fails
		if err := fsbackend.WriteApart(f, fsbackend.File.WriteAt, piece, off, pieceBytes); err != nil {
			return err
		}
	}
	return nil
}

// free shortens the file by up to the given number of bytes, but not below keep. It returns the new
// size. A small reserve, which keeps nothing for the next owner (r.stub is 0), is removed.
func (r *reserveFile) free(bytes, keep int64) (left int64, err error) {
	if r.stub > 0 {
		info, _ := r.fs.Stat(r.name) // if Stat fails, cutReserve reports the error
		left = max(keep, info.Size-bytes)
	}
	err = cutReserve(r.fs, r.name, left)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return left, err
}

// cutReserve truncates the file of a reserve to size. It removes the file instead if nothing would
// be left, if truncating might free nothing, or if a quota refuses the truncation.
func cutReserve(fsys fsbackend.FS, name string, size int64) error {
	if size > 0 {
		err := truncateReserve(fsys, name, size)
		if !errors.Is(err, fault.NoSpace) {
			return err
		}
	}
	if err := fsys.Remove(name); err != nil {
		return err
	}
	return fsbackend.SyncRemovals(fsys, path.Dir(name))
}

// truncateReserve truncates the file of a reserve to size. It returns fault.NoSpace if only the
// removal of the file can make room.
func truncateReserve(fsys fsbackend.FS, name string, size int64) error {
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if fsbackend.SharesExtents(f) {
		return fault.New(fault.NoSpace, "truncate %s: the file system frees it only as a whole", name)
	}
	if info, _ := fsys.Stat(name); info.Size > size { // after LendReserve the file may be shorter already
		if err := f.Truncate(size); err != nil {
			return err
		}
	}
	return f.Sync()
}
