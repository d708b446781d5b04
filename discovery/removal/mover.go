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
	names   *discovery.Topology
	server  cluster.ServiceID
	place   func(size int64) (cluster.ServiceID, error) // chooses the server for an object
	workers int
	lost    bool // the server is gone, so its objects are only counted

	mu    sync.Mutex
	done  Progress // the sum of all passes, but Lost and Examples describe the last pass
	last  error    // why the last object that may move later could not be moved
	fatal error    // an error that a retry cannot fix
	busy  int64    // objects of this pass that could not be moved yet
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
	m.last = nil
	m.mu.Unlock()
	all, err := m.names.NameServers()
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

func (m *mover) setLeft(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done.Left = max(0, n)
}

// eachPage calls fn, in batches, with all objects of the server that a name server's link index
// lists.
func (m *mover) eachPage(ctx context.Context, ns cluster.NameServer, fn func([]cluster.ObjectID) error) error {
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

// moveAll moves those of the objects that have a name, with several workers.
func (m *mover) moveAll(ctx context.Context, ns cluster.NameServer, ids []cluster.ObjectID) error {
	referrers, err := ns.FindLinks(ctx, m.server, ids)
	if err != nil {
		return fmt.Errorf("find the names of objects of server %s: %w", m.server, err)
	}
	var copies errgroup.Group
	copies.SetLimit(m.workers)
	// An object can have several referrers, because a part can be in two tables of parts.
	seen := make(map[cluster.ObjectID]bool, len(referrers))
	for _, h := range referrers {
		if seen[h.Object] {
			continue
		}
		seen[h.Object] = true
		copies.Go(func() error {
			var size int64
			var err error
			if m.lost {
				err = errLost
			} else {
				size, err = m.move(ctx, h)
				if isLoss(err) {
					err = m.confirm(ctx, ns, h, err)
				}
			}
			m.count(h, size, err)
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
func (m *mover) count(h cluster.Referrer, size int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var gone *goneError
	switch {
	case err == nil:
		m.done.Moved++
		m.done.Bytes += size
	case errors.As(err, &gone): // the object was replaced or deleted meanwhile, or should stay
	case isLoss(err):
		m.done.Lost++
		if len(m.done.Examples) < maxExamples {
			m.done.Examples = append(m.done.Examples, Damaged{h, err.Error()})
		}
	default:
		m.busy++
		m.last = fmt.Errorf("%q in bucket %s: %w", h.Key, h.Bucket, err)
		switch fault.KindOf(err) {
		case fault.NotSupported, fault.Invalid, fault.Internal: // another attempt would fail too
			m.fatal = m.last
		}
	}
}

// confirm checks that an unreadable object is really a loss. It returns cause if the object still
// has a name, and a goneError if it has lost its name meanwhile.
func (m *mover) confirm(ctx context.Context, ns cluster.NameServer, h cluster.Referrer, cause error) error {
	still, err := ns.FindLinks(ctx, m.server, []cluster.ObjectID{h.Object})
	if err != nil {
		return err
	}
	if len(still) == 0 {
		return &goneError{cause}
	}
	return cause
}

func isLoss(err error) bool {
	_, ok := errors.AsType[*relocate.LossError](err)
	return ok
}

// placeIn returns a function that chooses a server in a storage class, in the same way as for a new
// object.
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
func (m *mover) move(ctx context.Context, h cluster.Referrer) (size int64, err error) {
	ns, err := m.names.KeysFor(h.Bucket, h.Key)
	if err != nil {
		return 0, err
	}
	old := cluster.Link{Server: m.server, Object: h.Object}
	info, err := relocate.Stat(ctx, m.names, old)
	if err != nil {
		return 0, err
	}
	to, err := m.place(info.Size)
	if err != nil {
		return 0, err
	}
	r := cluster.ReplaceLinkRequest{Bucket: h.Bucket, Key: h.Key, Version: h.Version,
		Old: old, New: cluster.Link{Server: to, Object: relocate.Successor(h.Object)}}
	err = relocate.Move(ctx, ns, m.names, r, info)
	if err == nil {
		return info.Size, nil
	}
	kind := fault.KindOf(err)
	// FindLinks returns a referrer without version and part when it cannot read the version or the
	// parts.
	unreadableReferrer := h.Version.IsZero() && h.Part == 0
	switch {
	case isLoss(err):
	case unreadableReferrer && (kind == fault.NotFound || kind == fault.Corrupt):
		err = &relocate.LossError{Err: fault.Wrap(fault.Corrupt, err, "the name server cannot read its entry")}
	case kind == fault.NotFound || kind == fault.NoBucket:
		err = &goneError{err}
	}
	return 0, err
}
