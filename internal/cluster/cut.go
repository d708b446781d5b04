package cluster

import (
	"context"
	"time"
)

// A cut is the state of all name servers of a volume at one moment. A backup opens the cut on every
// server, then pauses every server, and then takes the cut on every server. So if a cut contains a
// change, it also contains all changes that were acknowledged before that change began.
//
// While a cut is open, no object that it refers to is deleted. A cut ends when nobody has used it
// for [CutLife], and when the name server stops.

// Cutter is a name server that can be a part of a cut.
type Cutter interface {
	// Cut performs the step r.Step. It returns fault.NotFound when the cut has ended, and
	// fault.Busy when the pause has expired before CutTake.
	Cut(ctx context.Context, r CutRequest) (CutReply, error)
	// ReadCut returns a page of the items of a cut that was taken.
	ReadCut(ctx context.Context, r ReadCutRequest) (CutPage, error)
}

// ItemRestorer is a name server that can put back the items of a cut.
type ItemRestorer interface {
	// RestoreItem adds a version under its original id, or a change that waits in a queue. The
	// objects of a version need guards. RestoreItem replaces nothing: it returns fault.Exists if
	// the key has this version already, or if the item is a null version and the key has one.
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

// The steps of a cut. The numbers are sent to other processes: only append new ones.
const (
	CutOpen  CutStep = 1
	CutPause CutStep = 2 // let no change begin until CutTake
	CutTake  CutStep = 3
	CutRenew CutStep = 4
	CutClose CutStep = 5

	// CutOpenForCheck is like CutOpen, but no later cut will ask for the changes since this one. So
	// the server need not keep a journal of them.
	CutOpenForCheck CutStep = 6
)

// CutRequest is the request of Cut.
type CutRequest struct {
	ID    CutID
	Step  CutStep
	Pause time.Duration // only for CutPause: the longest time for which changes must wait
	Since CutPosition   // only for CutTake: the position of an earlier cut, or zero
}

// CutPosition is the position of a cut in the journal of one name server.
type CutPosition struct {
	Journal uint64 `json:"journal"`
	LSN     uint64 `json:"lsn"`
}

// CutReply is the reply of Cut.
type CutReply struct {
	Requests uint64    // how many requests about keys the server has got since it started
	Taken    *TakenCut // set only in the reply to CutTake
}

// TakenCut describes a name server at the moment of a cut.
type TakenCut struct {
	Mark      CutPosition // the position of the cut
	Continues bool        // the server knows what has changed after CutRequest.Since
	Slots     SlotReport
	// OwnRecords says that the server was the one that answered requests for its own records of
	// buckets and users. PartnerRecords says the same of its partner's records.
	OwnRecords, PartnerRecords bool
}

// ReadCutRequest is the request of ReadCut.
type ReadCutRequest struct {
	ID      CutID
	Changes bool    // return only what has changed since the earlier cut; see TakenCut.Continues
	Slots   SlotSet // the slots of the wanted keys
	After   []byte  // the page begins after the item with this key
}

// CutPage is a page of items, ascending by key. It can be empty although more follow.
type CutPage struct {
	Items []CutItem
	Next  []byte // the value for After in the next request; nil at the end
}

// CutItem is an encoded nameserver.Item: a bucket, a record, a version, an upload or a change.
type CutItem struct {
	Key   []byte
	Value []byte // nil if the item was removed
	Data  []byte // the bytes of an embedded object
}
