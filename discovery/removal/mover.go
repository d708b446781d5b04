package removal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"

	"golang.org/x/sync/errgroup"
)

const (
	defaultWorkers = 16 // how many objects are copied at the same time
	maxExamples    = 20 // how many damaged objects a Progress names
)

// mover copies the objects of one server to others. Its memory depends on the number of workers,
// and not on the number of objects.
type mover struct {
	topology *discovery.Topology
	server   cluster.ServiceID
	place    func(size int64) (cluster.ServiceID, error) // chooses the server for an object
	workers  int
	lost     bool // the server is gone, so its objects are only counted

	mu sync.Mutex
	// The field "done" has the totals of all passes. Only its fields Lost and Examples describe the
	// last pass alone.
	done    Progress
	lastErr error // the latest error of an object that could not be moved yet
	fatal   error // an error that a retry cannot fix
	busy    int64 // objects of this pass that could not be moved yet
}

// pass moves all objects that names refer to at its beginning. It skips objects that are in the
// link index but have no name: these are garbage, which the name server collects. pass returns how
// many objects could not be moved now, but may be moved later.
func (m *mover) pass(ctx context.Context) (busy int64, err error) {
	m.mu.Lock()
	m.done.Lost = 0
	m.done.Examples = nil
	m.done.Waiting = ""
	m.busy = 0
	m.lastErr = nil
	m.mu.Unlock()
	all, err := m.topology.NameServers()
	if err != nil {
		return 0, err
	}

	// Count the objects first, for the progress report. Then move them.
	left := int64(0)
	for _, ns := range all {
		err := m.eachPage(ctx, ns, func(ids []cluster.ObjectID) error {
			left += int64(len(ids))
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	m.setLeft(left)
	for _, ns := range all {
		err := m.eachPage(ctx, ns, func(ids []cluster.ObjectID) error {
			if err := m.moveAll(ctx, ns, ids); err != nil {
				return err
			}
			left -= int64(len(ids))
			m.setLeft(left)
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return m.busy, nil
}

// setLeft records for the progress report how many objects this pass has not examined yet.
func (m *mover) setLeft(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done.Left = max(0, n)
}

// eachPage calls fn, in batches, with all objects of the mover's server that the link index of a
// name server lists.
func (m *mover) eachPage(ctx context.Context, ns cluster.NameServer, fn func([]cluster.ObjectID) error) error {
	// List the whole range of ids, from all zeros to all ones.
	var after, last cluster.ObjectID
	for i := range last {
		last[i] = 0xff
	}
	for {
		page, err := ns.ListLinks(ctx, m.server, after, last)
		if err != nil {
			return fmt.Errorf("list the objects of server %s: %w", m.server, err)
		}
		for ids := range slices.Chunk(page.Objects, cluster.MaxFindLinks) {
			if err := fn(ids); err != nil {
				return err
			}
		}
		if len(page.Objects) < cluster.MaxListLinks {
			return nil
		}
		after = page.Objects[len(page.Objects)-1]
	}
}

// moveAll moves the given objects, with several workers. It skips objects that no name on the name
// server ns refers to. It counts the result of each object, and returns only errors that end the
// pass.
func (m *mover) moveAll(ctx context.Context, ns cluster.NameServer, ids []cluster.ObjectID) error {
	referrers, err := ns.FindLinks(ctx, m.server, ids)
	if err != nil {
		return fmt.Errorf("find the names of objects of server %s: %w", m.server, err)
	}
	var copies errgroup.Group
	copies.SetLimit(m.workers)
	// An object can have several referrers, because a part can be in two tables of parts.
	seen := make(map[cluster.ObjectID]bool, len(referrers))
	for _, referrer := range referrers {
		if seen[referrer.Object] {
			continue
		}
		seen[referrer.Object] = true
		copies.Go(func() error {
			var size int64
			var err error
			if m.lost {
				err = errLost
			} else {
				size, err = m.move(ctx, referrer)
				if isLoss(err) {
					err = m.confirm(ctx, ns, referrer, err)
				}
			}
			m.count(referrer, size, err)
			return ctx.Err()
		})
	}
	err = copies.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(err, m.fatal)
}

var errLost = &relocate.LossError{Err: fault.New(fault.NotFound, "the object server is lost")}

// count adds the result for one object to the progress.
func (m *mover) count(referrer cluster.Referrer, size int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var gone *goneError
	switch {
	case err == nil:
		m.done.Moved++
		m.done.Bytes += size
	case errors.As(err, &gone):
		// The object was replaced or deleted meanwhile, or should stay. It is not counted.
	case isLoss(err):
		m.done.Lost++
		if len(m.done.Examples) < maxExamples {
			m.done.Examples = append(m.done.Examples, Damaged{referrer, err.Error()})
		}
	default:
		// The object could not be moved now. The next pass tries again.
		m.busy++
		m.lastErr = fmt.Errorf("%q in bucket %s: %w", referrer.Key, referrer.Bucket, err)
		switch fault.KindOf(err) {
		case fault.NotSupported, fault.Invalid, fault.Internal: // another attempt would fail too
			m.fatal = m.lastErr
		}
	}
}

// confirm checks that an unreadable object is really a loss. It returns cause if the object still
// has a name, and a goneError if it has lost its name meanwhile.
func (m *mover) confirm(ctx context.Context, ns cluster.NameServer, referrer cluster.Referrer, cause error) error {
	still, err := ns.FindLinks(ctx, m.server, []cluster.ObjectID{referrer.Object})
	if err != nil {
		return err
	}
	if len(still) == 0 {
		return &goneError{cause}
	}
	return cause
}

// isLoss reports whether err says that the bytes of an object are damaged or missing.
func isLoss(err error) bool {
	_, ok := errors.AsType[*relocate.LossError](err)
	return ok
}

// placeIn returns a function that chooses a server in a storage class, in the same way as for a new
// object. The function fails instead of choosing leaving, the server that is being removed.
func placeIn(t *discovery.Topology, class uint8, leaving cluster.ServiceID) func(int64) (cluster.ServiceID, error) {
	return func(int64) (cluster.ServiceID, error) {
		to, err := t.PlaceObject(class, rand.Uint64())
		if err == nil && to == leaving {
			err = fault.New(fault.Unavailable, "object server %s does not count as leaving yet", to)
		}
		return to, err
	}
}

// goneError says that an object need not be moved, usually because its name does not refer to it
// any more.
type goneError struct{ error }

func (e *goneError) Unwrap() error { return e.error }

// move copies an object to another server, and points the object's name at the copy.
func (m *mover) move(ctx context.Context, referrer cluster.Referrer) (size int64, err error) {
	keys, err := m.topology.KeysFor(referrer.Bucket, referrer.Key)
	if err != nil {
		return 0, err
	}
	old := cluster.Link{Server: m.server, Object: referrer.Object}
	info, err := relocate.Stat(ctx, m.topology, old)
	if err != nil {
		return 0, err
	}
	to, err := m.place(info.Size)
	if err != nil {
		return 0, err
	}
	// The copy's id is a newer one of the same lineage.
	r := cluster.ReplaceLinkRequest{Bucket: referrer.Bucket, Key: referrer.Key, Version: referrer.Version,
		Old: old, New: cluster.Link{Server: to, Object: relocate.Successor(referrer.Object)}}
	err = relocate.Move(ctx, keys, m.topology, r, info)
	if err == nil {
		return info.Size, nil
	}

	// Decide whether the object is lost, has lost its name meanwhile, or may be moved later.
	kind := fault.KindOf(err)
	// FindLinks returns a referrer without version and part when it cannot read the version or the
	// parts.
	unreadableReferrer := referrer.Version.IsZero() && referrer.Part == 0
	switch {
	case isLoss(err):
		// err is already the error for a lost object.
	case unreadableReferrer && (kind == fault.NotFound || kind == fault.Corrupt):
		err = &relocate.LossError{Err: fault.Wrap(fault.Corrupt, err, "the name server cannot read its entry")}
	case kind == fault.NotFound || kind == fault.NoBucket:
		err = &goneError{err}
	}
	return 0, err
}
