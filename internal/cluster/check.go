package cluster

import (
	"context"
	"time"
)

// These are the calls with which fsck checks a running volume. None of them changes what a server
// stores, and each one works for about [CheckTimeSlice]. So the caller sets the pace.

// CheckTimeSlice is how long one call of a check works.
const CheckTimeSlice = 40 * time.Millisecond

// Checker is a name server or an object server that can be checked while it runs.
type Checker interface {
	// CheckStatus says how large and how busy the server is. It reads no files.
	CheckStatus(ctx context.Context) (CheckStatus, error)
	// CheckPart begins or continues the check of the server's files or of its tables, on one
	// snapshot of the engine. The server forgets its progress when it stops, and after
	// timeslice.Life without a call. It returns fault.Corrupt for damage that makes it impossible
	// to check the rest.
	CheckPart(ctx context.Context, r CheckPartRequest) (CheckPartReply, error)
}

// NameChecker is the Checker of a name server.
type NameChecker interface {
	Checker
	Cutter
	NameCounter
	BucketLister
	// CutLinks returns a page of the links of the names in a cut. It ignores r.Changes, and r.After
	// is the Next of an earlier page. That page may be from another cut and another name server.
	CutLinks(ctx context.Context, r ReadCutRequest) (CutLinkPage, error)
	// ListNamed and Unnamed are like ListLinks and UnknownLinks of [NameServer], but only for
	// reports. They also answer while names may be missing after a restore, so their results must
	// not be used to delete anything.
	ListNamed(ctx context.Context, server ServiceID, after, last ObjectID) (LinkPage, error)
	Unnamed(ctx context.Context, server ServiceID, ids []ObjectID) ([]ObjectID, error)
	FindLinks(ctx context.Context, server ServiceID, ids []ObjectID) ([]Referrer, error)
}

// ObjectChecker is the Checker of an object server.
type ObjectChecker interface {
	Checker
	// CheckBlocks verifies the blocks of the next objects, in the order of their ids.
	CheckBlocks(ctx context.Context, r CheckBlocksRequest) (CheckBlocksReply, error)
	// ObjectSizes returns a result for each id.
	ObjectSizes(ctx context.Context, ids []ObjectID) ([]ObjectSize, error)
}

// CheckStatus says how large and how busy a server is.
type CheckStatus struct {
	Time           time.Time
	Requests       uint64 // a counter that grows while clients send requests
	Entries        int64  // the approximate number of entries in all tables
	HeldBytes      int64  // the size of the old pages that are retained for snapshots
	Objects, Trash int64  // only for an object server: all its objects, and those of them in the trash
}

// CheckedPart selects what CheckPart checks. Each part is checked on one snapshot of the engine.
type CheckedPart uint8

// The values of CheckedPart. The numbers are sent to other processes: only append new ones.
const (
	CheckFiles  CheckedPart = 1 // the manifest, the log, and each page of the tree
	CheckTables CheckedPart = 2 // the invariants of the tables
)

// CheckPartRequest is the request of CheckPart.
type CheckPartRequest struct {
	Check uint64 // a random number that identifies the check across its calls
	Part  CheckedPart
}

// CheckPartReply is the reply of CheckPart.
type CheckPartReply struct {
	Entries  int64 // how many entries were read since the check of the part began
	Done     bool
	Problems []string // set only if Done is true
}

// NewCheckPartReply returns the reply of CheckPart. problems is nil while the check goes on. At its
// end, it points to the problems that were found, if any.
func NewCheckPartReply(entries int64, problems *[]error) CheckPartReply {
	r := CheckPartReply{Entries: entries, Done: problems != nil}
	if r.Done {
		for _, p := range *problems {
			r.Problems = append(r.Problems, p.Error())
		}
	}
	return r
}

// CutLinkPage is the reply of CutLinks. It can be empty although more follow.
type CutLinkPage struct {
	Links []NamedLink
	Rows  int64  // how many rows the server has read for this page
	Next  []byte // where the next page begins; nil after the last page
}

// NamedLink is a link, together with the version or part that has it and the size that this
// referrer expects of the object.
type NamedLink struct {
	LinkHolder
	Server ServiceID
	Size   int64
}

// BlockCursor is the position of CheckBlocks. The zero value is the beginning.
type BlockCursor struct {
	Object ObjectID `json:"object"`          // the last object whose check has begun
	Block  int32    `json:"block,omitempty"` // the next block of Object; 0 if Object is done
}

// CheckBlocksRequest is the request of CheckBlocks.
type CheckBlocksRequest struct {
	From      BlockCursor
	Payloads  bool          // read whole blocks, and not only their headers
	Skip      Period        // leave out the objects that were made in this period
	OrphanAge time.Duration // the age from which an object must have a name
}

// Period is the time from the beginning of a check until now. The check leaves out the objects that
// were made in this period, so that it ends however fast clients write.
type Period struct{ From, To time.Time }

// Has reports whether an object was made in the period.
func (p Period) Has(id ObjectID) bool { return id.Made().After(p.From) && id.Made().Before(p.To) }

// CheckBlocksReply is the reply of CheckBlocks.
type CheckBlocksReply struct {
	Objects []CheckedObject // the objects whose check this call has begun, in ascending order
	Damaged []DamagedObject
	Next    BlockCursor
	Done    bool
}

// CheckedObject is an object that CheckBlocks has found.
type CheckedObject struct {
	ID        ObjectID
	NeedsName bool // the object is older than OrphanAge, and not in the trash
}

// DamagedObject is an object with a damaged record or block.
type DamagedObject struct {
	Problem string
	IDs     []ObjectID // the ids of the object and its clones
}

// ObjectSize is a result of ObjectSizes.
type ObjectSize struct {
	Size    int64  // 0 if there is no such object
	Problem string // why the object's record cannot be read
}
