package fsbackend

// btrfs joins neighbouring bytes that it writes at the same time into one extent of up to 128 MiB,
// and frees an extent only when the file uses none of it. A hole or a truncation then lowers
// st_blocks, but gives no space back. So a file whose pieces are freed one by one is "written
// apart", which means that each piece gets its own extent. Compression and the checksums of btrfs
// work as usual.

// Extents controls the extents of a file on a file system that can only free whole extents. A File
// provides it through a method Extents, which returns nil on other file systems.
type Extents interface {
	// Isolate calls write, and makes sure that the written bytes share no extent with other pieces
	// of the file. write must write only to the piece with this index. All pieces are pieceBytes
	// long.
	Isolate(index, pieceBytes int64, write func() error) error
	// Mark records that each piece of the file has its own extent. A copy of the file does not
	// count as marked.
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

// WriteApart writes p at off in such a way that each aligned piece of pieceBytes can be freed on
// its own later, by punching a hole. writeAt is File.WriteAt or WriteDirectAt. On btrfs, writeAt is
// called once for each piece. On other file systems it is called once for all of p.
func WriteApart(f File, writeAt func(File, []byte, int64) (int, error), p []byte, off, pieceBytes int64) error {
	extents := extentsOf(f)
	if extents == nil {
		_, err := writeAt(f, p, off)
		return err
	}
	for len(p) > 0 {
		// Write up to the end of the piece that contains off.
		n := min(int64(len(p)), pieceBytes-off%pieceBytes)
		// The closure uses copies, because capturing p and off would make every call of WriteApart
		// allocate them on the heap.
		piece := p[:n]
		at := off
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

// MarkApart records that each piece of a new, empty file will have its own extent, because the file
// gets its space from WriteApart or from one Allocate for each piece. MarkApart ignores errors: a
// missing mark only makes SharesExtents more cautious than necessary.
func MarkApart(f File) {
	if extents := extentsOf(f); extents != nil {
		_ = extents.Mark()
	}
}

// SharesExtents reports whether a hole in f may free no space, even if Info.Alloc goes down. On
// btrfs this is true of the files of ostor 0.5.0 and earlier, and of copied files.
func SharesExtents(f File) bool {
	extents := extentsOf(f)
	return extents != nil && !extents.Marked()
}
