package cluster

// These names are in the API of a release, as parts of exported signatures and structs. ostor uses
// only LinkHolder, where a released struct embeds it: the name of that field cannot change.

// CutMark is the former name of [CutPosition].
//
// Deprecated: Use [CutPosition].
type CutMark = CutPosition

// HoldID is the former name of [PinID].
//
// Deprecated: Use [PinID].
type HoldID = PinID

// LinkHolder is the former name of [Referrer].
//
// Deprecated: Use [Referrer].
type LinkHolder = Referrer
