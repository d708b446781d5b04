package fsbackend

// btrfs joins neighbouring bytes that it writes at the same time into one extent of up to 128 MiB,
// and frees an extent only when the file uses none of it. A hole or a truncation then lowers
// st_blocks, but gives no space back. So a file whose pieces are freed one by one is written apart:
// each piece gets its own extent. Compression and the checksums of btrfs work as usual.

// Extents controls the extents of a file on a file system that frees them only whole. A File offers
// it with a method Extents, which returns nil on other file systems.
type Extents interface {
	// Isolate calls write, which writes to the piece with this index. Each piece has pieceBytes.
	// The bytes share no extent with other pieces.
	Isolate(index, pieceBytes int64, write func() error) error
	// Mark records that the file is written apart. A copy of the file does not count as marked.
	Mark() error
	// Marked reports whether Mark was called for the file, by any process.
	Marked() bool
}

// extentsOf returns the Extents of the file that f is or wraps, or nil.
func extentsOf(f File) Extents {
	for {
		switch file := f.(type) {
		case interface{ Extents() Extents }:
			return file.Extents()
		case interface{ Unwrap() File }:
			f = file.Unwrap()
		default:
			return nil
		}
	}
}

// WriteApart writes p at off, so that a hole in any aligned piece of pieceBytes frees the space of
// that piece. writeAt is File.WriteAt or WriteDirectAt. Most file systems need one call of it.
func WriteApart(f File, writeAt func(File, []byte, int64) (int, error), p []byte, off, pieceBytes int64) error {
	extents := extentsOf(f)
	if extents == nil {
		_, err := writeAt(f, p, off)
		return err
	}
	for len(p) > 0 {
		n := min(int64(len(p)), pieceBytes-off%pieceBytes)
		piece, at := p[:n], off // if the closure used p and off, every call would allocate them
		err := extents.Isolate(at/pieceBytes, pieceBytes, func() error {
			_, err := writeAt(f, piece, at)
			return err
		})
		if err != nil {
			return err
		}
		p = p[n:]
		off += n
	}
	return nil
}

// MarkApart records that an empty file will get its space piece by piece, from WriteApart or from
// one Allocate for each piece. If that fails, SharesExtents is only more cautious than it need be.
func MarkApart(f File) {
	if extents := extentsOf(f); extents != nil {
		_ = extents.Mark()
	}
}

// SharesExtents reports whether a hole in f may free nothing, although Info.Alloc says that it has.
// On btrfs this holds for the files of ostor 0.5.0 and earlier, and for copied files.
func SharesExtents(f File) bool {
	extents := extentsOf(f)
	return extents != nil && !extents.Marked()
}
