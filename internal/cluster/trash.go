package cluster

import (
	"context"
	"errors"
	"time"
)

// OrphanCount is the result of a search for orphans on object servers.
type OrphanCount struct {
	Examined int64 // objects that were looked up at the name servers
	Unknown  int64 // objects that no name server refers to
}

// ErrNotCounted says that the orphans of a volume cannot be summed up, because an object server has
// not counted its own. The text is not a whole sentence, because it is appended to a message about
// that server.
var ErrNotCounted = errors.New("nothing is freed before all object servers of the volume have")

// Add returns the sum of two counts.
func (c OrphanCount) Add(d OrphanCount) OrphanCount {
	return OrphanCount{c.Examined + d.Examined, c.Unknown + d.Unknown}
}

// TrashState says why an object is in the trash.
type TrashState uint8

// The values of TrashState. The numbers are stored, and sent to other processes: only append new
// ones.
const (
	TrashFound    TrashState = 1 // a search found that no name server refers to the object
	TrashBelieved TrashState = 2 // an administrator has confirmed that all orphans are garbage
	TrashKept     TrashState = 3 // an administrator restored the object, so it stays without a name
)

func (s TrashState) String() string {
	if s < TrashFound || s > TrashKept {
		return "unknown"
	}
	return [...]string{"found", "believed", "kept"}[s-1]
}

// TrashedObject is an orphan that is not deleted yet. It can still be read, in case its name comes
// back, for example from a backup.
type TrashedObject struct {
	Object ObjectID
	Size   int64
	Since  time.Time // when the object entered the trash; zero if it may be deleted now
	State  TrashState
}

// Trash is the contract for administrators who look at the orphans of an object server.
type Trash interface {
	// ListTrash returns objects with ids greater than after, in ascending order. It returns at most
	// limit objects (MaxTrashPage if limit is 0).
	ListTrash(ctx context.Context, after ObjectID, limit int) ([]TrashedObject, error)
	// RestoreTrash takes objects out of the trash, all objects if ids is empty. They stay until
	// somebody deletes them. It returns the number of objects.
	RestoreTrash(ctx context.Context, ids []ObjectID) (int64, error)
	// EmptyTrash lets the next search for orphans delete objects before their time in the trash is
	// over. A running server starts this search immediately. If ids is empty, the call applies to
	// all objects that were not restored. It returns the number of objects.
	EmptyTrash(ctx context.Context, ids []ObjectID) (int64, error)
}

// MaxTrashPage is the most objects that ListTrash returns.
const MaxTrashPage = 1000
