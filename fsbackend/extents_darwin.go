package fsbackend

// newExtents returns nil. APFS can free arbitrary ranges of a file, so extents need no control.
func newExtents(*osFile) Extents { return nil }
