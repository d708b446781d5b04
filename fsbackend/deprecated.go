package fsbackend

// ostor does not use the names in this file. They are kept because they are in the API of a
// release, so other programs may use them.

// Lacks is the former name of [HasNoRoomFor].
//
// Deprecated: Use [HasNoRoomFor].
func Lacks(fsys FS, bytes int64) bool { return HasNoRoomFor(fsys, bytes) }

// GiveDir is the former name of [ChownDir].
//
// Deprecated: Use [ChownDir].
func GiveDir(path string, names []string, user int) error { return ChownDir(path, names, user) }
