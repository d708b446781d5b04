package store

// These names are in the API of a release, so other programs may use them. ostor does not.

// HeldBytes is the former name of [Store.RetainedBytes].
//
// Deprecated: Use [Store.RetainedBytes].
func (s *Store) HeldBytes() int64 { return s.RetainedBytes() }

// SealedHome is the former name of [Store.Home].
//
// Deprecated: Use [Store.Home].
func (s *Store) SealedHome() uint64 { return s.Home() }
