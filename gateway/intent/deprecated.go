package intent

// These names are in the API of a release, so other programs may use them. ostor does not.

// Patience is the former name of [TakeoverDelay].
//
// Deprecated: Use [TakeoverDelay].
const Patience = TakeoverDelay
