package fsbackend

// Space says how much room a file system has. It is old as soon as it is known, and leaves out some
// quotas. So it can only tell that a write is not worth trying, or that space should be saved.
type Space struct {
	FreeBytes uint64 // for this process
	FreeFiles uint64 // inodes; math.MaxUint64 if the file system has no such limit

	// Local is set for a file system of this kernel that overwrites bytes in place: ext4, XFS,
	// tmpfs and overlays. Its locks work, and it performs no write of a process after the end of
	// that process.
	Local bool
}

// SpaceOf returns the room of the file system below fsys. ok is false if it does not say.
func SpaceOf(fsys FS) (s Space, ok bool) {
	for {
		switch f := fsys.(type) {
		case interface{ Space() (Space, bool) }:
			return f.Space()
		case interface{ Unwrap() FS }:
			fsys = f.Unwrap()
		default:
			return Space{}, false
		}
	}
}

// Lacks reports whether a local file system certainly has no room for so many new bytes. Ask before
// a large allocation that is tried again and again: while it fails, it takes the last bytes from
// smaller writes.
func Lacks(fsys FS, bytes int64) bool {
	s, ok := SpaceOf(fsys)
	return ok && s.Local && s.FreeBytes < uint64(bytes)
}
