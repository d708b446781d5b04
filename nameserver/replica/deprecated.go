package replica

// These names are in the API of a release, so other programs may use them. ostor does not.

// DefaultPatience is the former name of [DefaultFailoverTimeout].
//
// Deprecated: Use [DefaultFailoverTimeout].
const DefaultPatience = DefaultFailoverTimeout
