package entity

// These names are in the API of a release, so other programs may use them. ostor does not.

// IsOwner is the former name of [Entity.IsRoot].
//
// Deprecated: Use [Entity.IsRoot].
func (e *Entity) IsOwner() bool { return e.IsRoot() }

// IsMember is the former name of [Kind.IsPrincipal].
//
// Deprecated: Use [Kind.IsPrincipal].
func (k Kind) IsMember() bool { return k.IsPrincipal() }
