package backups

// These names are in the API of a release, so other programs may use them. ostor does not.

// Hold is the former name of [Lock].
//
// Deprecated: Use [Lock].
func Hold(path string) (release func(), err error) { return Lock(path) }
