package cluster

import (
	"context"
	"time"
)

// A cut is the state of all name servers of a volume at one moment. A backup opens it on every
// server, then pauses every server, and then takes it on every server. So a cut that has a change
// also has all changes that were acknowledged before that one began.
//
// While a cut is open, no object that it refers to is deleted. It ends when nobody has used it for
// [CutLife], and when the name server stops.

// Cutter is a name server that can be a part of a cut.
type Cutter interface {
	// Cut makes one step. It returns fault.NotFound when the cut has ended, and fault.Busy when the
	// pause was over before CutTake.
	Cut(ctx context.Context, r CutRequest) (CutReply, error)
	// ReadCut returns a page of the items of a cut that was taken.
	ReadCut(ctx context.Context, r ReadCutRequest) (CutPage, error)
}

// ItemRestorer puts items of a cut back.
type ItemRestorer interface {
	// RestoreItem adds a version with the id that it has, or a waiting change. The contents need
	// guards. It replaces nothing: it returns fault.Exists when the key has this version, or
	// when both are null versions.
	RestoreItem(ctx context.Context, item CutItem) error
}

// Limits of cuts.
const (
	CutLife     = 30 * time.Second
	MaxCutPause = 2 * time.Second
)

// CutID is the random name of a cut.
type CutID uint64

// CutStep is the kind of a CutRequest.
type CutStep uint8

// The steps. The numbers are sent: only append new ones.
const (
	CutOpen  CutStep = 1
	CutPause CutStep = 2 // let no change begin until CutTake
	CutTake  CutStep = 3
	CutRenew CutStep = 4
	CutClose CutStep = 5

	CutOpenForCheck CutStep = 6 // CutOpen for a cut that no later one continues, so it needs no journal
)

// CutRequest is the request of Cut.
type CutRequest struct {
	ID    CutID
	Step  CutStep
	Pause time.Duration // CutPause: for how long at most
	Since CutPosition   // CutTake: of an earlier cut, or zero
}

// CutPosition is the position of a cut in the journal of one name server.
type CutPosition struct {
	Journal uint64 `json:"journal"`
	LSN     uint64 `json:"lsn"`
}

// CutReply is the reply of Cut.
type CutReply struct {
	Requests uint64    // about keys, since the server started
	Taken    *TakenCut // CutTake
}

// TakenCut describes a name server at the moment of a cut.
type TakenCut struct {
	Mark      CutPosition // the position of the cut
	Continues bool        // it knows what has changed after CutRequest.Since
	Slots     SlotReport
	// It answered for its own bucket and service records, or for those of its partner.
	OwnRecords, PartnerRecords bool
}

// ReadCutRequest is the request of ReadCut.
type ReadCutRequest struct {
	ID      CutID
	Changes bool    // only the items that have changed: see TakenCut.Continues
	Slots   SlotSet // of the wanted keys
	After   []byte  // key of an item
}

// CutPage is a page of items, ascending by key. It can be empty although more follow.
type CutPage struct {
	Items []CutItem
	Next  []byte // After of the next request; nil at the end
}

// CutItem is an encoded nameserver.Item: a bucket, a record, a version, an upload or a change.
type CutItem struct {
	Key   []byte
	Value []byte // nil: it was removed
	Data  []byte // of an embedded object
}
