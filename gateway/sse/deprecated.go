package sse

// These names are in the API of a release, so other programs may use them. ostor does not.

// Place is the former name of [ObjectRef].
//
// Deprecated: Use [ObjectRef].
type Place = ObjectRef
