package faultfs

// These names are in the API of a release, so other programs may use them. ostor does not.

// Held is the former name of [Stuck.Delayed].
//
// Deprecated: Use [Stuck.Delayed].
func (s *Stuck) Held() int { return s.Delayed() }
