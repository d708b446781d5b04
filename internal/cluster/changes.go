package cluster

import (
	"context"
	"time"
)

// A name server can keep a list of the changes of its names, for those who must hear of each of
// them. A change is in the list exactly when it was made, because both are one atomic step. It
// stays there until a reader has finished it.
//
// Only writes with a [Note] are in the list, and changes by lifecycle rules in buckets with
// AttrNotification or AttrLogging. So other buckets pay nothing.

// Changes are the calls of those who read the changes of names.
type Changes interface {
	// TakeChanges returns the oldest changes of a key, in their order. Then the key belongs to the
	// caller until FinishChanges, or for [TakenFor]. Others get no changes of it meanwhile.
	//
	// Without a key, it returns the changes of some key that belongs to nobody. It offers each key
	// once in TakenFor. So after the last one, it returns nothing for a while. Readers look in this
	// way for what another one has left behind.
	//
	// The server forgets who has a key when it restarts, or when the key moves to another server.
	// So for [ReclaimFor] it gives nobody the changes from before, and returns fault.Busy for such
	// a key. Its reader must call FinishChanges in this time. Otherwise two readers can have the
	// same changes. A reader must therefore begin with the oldest one, and finish a change only
	// after it was reported.
	TakeChanges(ctx context.Context, r TakeChangesRequest) ([]Change, error)
	// FinishChanges removes changes of a key that were reported, or replaces their notes. It
	// ignores those that do not exist any more. It reports whether there may be others, because
	// somebody has asked for the key meanwhile, or because there were too many for one call.
	//
	// Without changes, it finishes nothing: the key stays with the caller for another [TakenFor].
	FinishChanges(ctx context.Context, r FinishChangesRequest) (more bool, err error)
}

// Limits of the list of changes.
const (
	TakenFor        = time.Minute
	ReclaimFor      = 20 * time.Second
	MaxTakenChanges = 1000 // that TakeChanges returns
	MaxNoteBytes    = 4096
)

// Queue says who reads a change. A change can be in several queues.
type Queue uint8

// The queues. The numbers are stored and sent: only append new ones.
const (
	QueueEvents      Queue = 1 // event notifications of buckets
	QueueReplication Queue = 2 // copies in other buckets
)

// Note in a request asks the name server to keep the change of the name in a queue.
type Note struct {
	Queue  Queue
	Bucket string // name of the bucket
	Text   []byte // for the reader. Name servers do not look into it
}

// Change is a change of a name.
type Change struct {
	ID         VersionID // a later change of the same key has a greater one
	Kind       ChangeKind
	Bucket     BucketID
	BucketName string
	Key        string
	Time       time.Time // in UTC, with milliseconds; by the clock of the name server
	Note       []byte    // the text of the Note, or what FinishChanges has put there

	// The version that was added, changed or removed. A removed upload has none.
	Version      VersionID
	Null         bool
	Size         int64
	ETag         string
	StorageClass uint8
}

// ChangeKind is the kind of a Change.
type ChangeKind uint8

// The kinds. The numbers are stored and sent: only append new ones.
const (
	ChangeCreated ChangeKind = 1 // a new object, or a new version of it
	ChangeUpdated ChangeKind = 2 // other attributes, such as tags or the ACL
	ChangeRemoved ChangeKind = 3 // a version or a delete marker was removed for good
	ChangeHidden  ChangeKind = 4 // a delete marker was added

	// Changes by lifecycle rules. Their notes are empty at first.
	ChangeExpired       ChangeKind = 5 // like ChangeRemoved
	ChangeExpiredHidden ChangeKind = 6 // like ChangeHidden
	ChangeMoved         ChangeKind = 7 // a version has another storage class
	ChangeAborted       ChangeKind = 8 // an upload was aborted
)

// TakeChangesRequest is the request of TakeChanges.
type TakeChangesRequest struct {
	Queue  Queue
	Bucket BucketID
	Key    string // "": some key of any bucket
}

// FinishChangesRequest is the request of FinishChanges.
type FinishChangesRequest struct {
	Queue   Queue
	Bucket  BucketID
	Key     string
	Changes []FinishedChange
}

// FinishedChange is a change that was reported, or that must be reported again later.
type FinishedChange struct {
	ID   VersionID
	Note []byte // nil: remove the change; otherwise it stays, with this note
}
