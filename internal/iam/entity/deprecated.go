package entity

// The names in this file are part of a released API, so other programs may use them. ostor itself
// does not use them.

// IsOwner is the former name of [Entity.IsRoot].
//
// Deprecated: Use [Entity.IsRoot].
func (e *Entity) IsOwner() bool { return e.IsRoot() }

// IsMember is the former name of [Kind.IsPrincipal].
//
// Deprecated: Use [Kind.IsPrincipal].
func (k Kind) IsMember() bool { return k.IsPrincipal() }
