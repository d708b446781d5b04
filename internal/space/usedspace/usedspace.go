// Package usedspace asks all servers what takes up the space of a store, and adds up their answers.
//
// [Store.Ask] waits for its goroutines.
package usedspace

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/namerpc"
	"ostor/objserver/objrpc"
)

const (
	spaceTimeout = 3 * cluster.SpaceWait // the time for all servers of one type to answer
	spaceAtOnce  = 128                   // how many servers are asked in parallel
)

// Timeout is enough for [Store.Ask], unless the mount hangs.
const Timeout = 2*spaceTimeout + cluster.SpaceWait

// Store describes how to reach the running servers of a store.
type Store struct {
	Path       string // the store's directory, which appears in advice
	FS         fsbackend.FS
	DialName   func(context.Context, cluster.ServiceID) (*namerpc.Client, error)
	DialObject func(context.Context, cluster.ServiceID) (*objrpc.Client, error)
}

// Ask asks the servers of all volumes what takes up their space, and adds up the answers. A figure
// is missing unless all servers that contribute to it have answered.
func (store Store) Ask(ctx context.Context) admin.Space {
	nameIDs, objectIDs, err := discovery.Servers(store.FS)
	if err != nil {
		return admin.Space{Notes: []string{err.Error()}}
	}

	// Divide the limit on the listed garbage among the name servers. Ask only the first name server
	// to measure the files that belong to no server.
	names, nameErr := askServers(ctx, "name server", nameIDs,
		func(ctx context.Context, id cluster.ServiceID) (cluster.NameSpace, error) {
			c, err := store.DialName(ctx, id)
			if err != nil {
				return cluster.NameSpace{}, err
			}
			defer func() { _ = c.Close() }()
			return c.NameSpace(ctx, cluster.NameSpaceRequest{GarbageLimit: cluster.MaxSpaceGarbage / len(nameIDs),
				CommonFiles: id == nameIDs[0]})
		})

	// Count abandoned uploads while the object servers are asked, so that this adds little time.
	var notices []admin.Notice
	var noticing sync.WaitGroup
	noticing.Go(func() { notices = store.noticeAbandoned(ctx, nameIDs, names) })

	// The name servers know which objects are garbage, and the object servers know their sizes.
	garbage := map[cluster.ServiceID][]cluster.ObjectID{}
	for _, n := range names {
		for _, l := range n.Garbage {
			garbage[l.Server] = append(garbage[l.Server], l.Object)
		}
	}
	objects, objectErr := askServers(ctx, "object server", objectIDs,
		func(ctx context.Context, id cluster.ServiceID) (cluster.ObjectSpace, error) {
			c, err := store.DialObject(ctx, id)
			if err != nil {
				return cluster.ObjectSpace{}, err
			}
			defer func() { _ = c.Close() }()
			return c.ObjectSpace(ctx, garbage[id])
		})
	noticing.Wait()
	s := addUpSpace(names, objects)
	s.Notices = notices
	for _, err := range []error{nameErr, objectErr} {
		if err != nil {
			s.Notes = append(s.Notes, err.Error())
		}
	}
	return s
}

// askServers calls ask for all servers in parallel, and returns the answers in the order of ids. If
// any server fails, it returns only an error that explains the first failure. kind is the type of
// the servers, for that error.
func askServers[T any](ctx context.Context, kind string, ids []cluster.ServiceID,
	ask func(context.Context, cluster.ServiceID) (T, error)) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	answers := make([]T, len(ids))
	errs := make([]error, len(ids))
	var work errgroup.Group
	work.SetLimit(spaceAtOnce)
	for i, id := range ids {
		work.Go(func() error {
			answers[i], errs[i] = ask(ctx, id)
			return nil
		})
	}
	_ = work.Wait()
	for i, err := range errs {
		switch {
		case err == nil:
		case errors.Is(err, fault.NotSupported):
			return nil, fmt.Errorf("%s %s runs an older release, which does not report its space", kind, ids[i])
		case errors.Is(err, fault.Busy):
			return nil, fmt.Errorf("%s %s is still counting: look again later", kind, ids[i])
		case errors.Is(err, fault.Unavailable), errors.Is(err, context.DeadlineExceeded):
			return nil, fmt.Errorf("%s %s does not answer", kind, ids[i])
		default:
			return nil, fmt.Errorf("%s %s: %w", kind, ids[i], err)
		}
	}
	return answers, nil
}

// addUpSpace computes the figures of a store from the answers of all servers. A list is nil if not
// all servers of its type have answered. The overhead is the part of the files that no other figure
// explains.
func addUpSpace(names []cluster.NameSpace, objects []cluster.ObjectSpace) (s admin.Space) {
	var named cluster.ClassUsage // the sum of the contents that the name servers know
	// the sum of the object servers' figures; Files and MoreGarbage include the name servers
	var all cluster.ObjectSpace
	addServer := func(f cluster.Files, moreGarbage bool) {
		all.Files = cluster.Files{Bytes: all.Files.Bytes + f.Bytes, Age: max(all.Files.Age, f.Age)}
		all.MoreGarbage = all.MoreGarbage || moreGarbage
	}
	for _, n := range names {
		addServer(n.Files, n.MoreGarbage)
		named.Add(&n.Usage)
	}
	for _, o := range objects {
		addServer(o.Files, o.MoreGarbage)
		all.Live += o.Live
		all.Shared += o.Shared
		all.Arriving += o.Arriving
		all.Trash += o.Trash
		all.Garbage += o.Garbage
		all.Spare += o.Spare
		all.Holes += o.Holes
	}

	// Set the figures that need the answers of only one type of server. The sum of shared bytes can
	// be negative, because a short clone can keep a whole block of its deleted origin.
	shared := max(0, all.Shared)
	if names != nil {
		s.Current = &named.Bytes
		s.Old = &named.OldBytes
	}
	if objects != nil {
		s.Trash = &all.Trash
		s.Holes = &all.Holes
		s.Shared = &shared
	}
	if names == nil || objects == nil {
		return s
	}

	// The remaining figures need the answers of both the name servers and the object servers.
	s.MoreWaiting = all.MoreGarbage
	if s.MoreWaiting {
		// There is more garbage than the servers could list, so estimate a lower bound for it.
		// Compute the most space that the named objects could take on the object servers, by
		// assuming that all contents are encrypted, and that none is embedded in a name server.
		// Whatever the object servers have beyond that must be garbage.
		needed := cluster.StoredBytes(named.TotalBytes()) + (named.Objects+named.OldVersions)*cluster.EncryptionBytes
		stored := all.Live + all.Shared - all.Trash
		all.Garbage = max(all.Garbage, stored-needed)
	}
	uploads := named.UploadBytes + all.Arriving
	// Space waits to be freed if it has garbage, or free blocks that still take space on the disk
	// (Spare).
	waiting := all.Garbage + all.Spare
	s.Total = &all.Files.Bytes
	s.Uploads = &uploads
	s.Waiting = &waiting
	// Shared bytes count for each object that has them, but are stored only once, so subtract them.
	explained := named.Bytes + named.OldBytes + uploads + all.Trash + waiting + all.Holes - shared
	if overhead := all.Files.Bytes - explained; overhead >= 0 {
		s.Overhead = &overhead
	} else {
		s.Notes = append(s.Notes, "the files take less space than their contents: the file system compresses them, "+
			"or has not counted the latest writes")
	}
	if all.Files.Age > time.Minute {
		s.Notes = append(s.Notes, "the total and the overhead are estimates: some files were last measured at "+
			time.Now().Add(-all.Files.Age).Format("2006-01-02 15:04 MST"))
	}
	return s
}
