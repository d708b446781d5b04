package fsbackend

// newExtents returns nil, because APFS frees any part of a file.
func newExtents(*osFile) Extents { return nil }
