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
	defaultWorkers = 16 // objects that are copied at the same time
	maxExamples    = 20 // objects that Progress names
)

// mover copies the objects of one server to others. Its memory depends on the number of workers,
// and not on the number of objects.
type mover struct {
	names   *discovery.Topology
	server  cluster.ServiceID
	place   func(size int64) (cluster.ServiceID, error) // chooses the server for an object
	workers int
	lost    bool // the server is gone: only count its objects

	mu    sync.Mutex
	done  Progress // of all passes; Lost and Examples describe the last pass
	last  error    // why an object could not be moved, although it may work later
	fatal error    // an error that does not pass
	busy  int64    // objects of this pass that could not be moved yet
}

// pass moves all objects that names refer to when it begins. Objects that the link index has
// without a name are garbage, which the name server collects. pass returns how many objects were
// not moved, and can be moved later.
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

// eachPage calls fn with all objects of the server that a name server lists, some at a time.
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

// moveAll moves the objects that have names.
func (m *mover) moveAll(ctx context.Context, ns cluster.NameServer, ids []cluster.ObjectID) error {
	referrers, err := ns.FindLinks(ctx, m.server, ids)
	if err != nil {
		return fmt.Errorf("find the names of objects of server %s: %w", m.server, err)
	}
	var copies errgroup.Group
	copies.SetLimit(m.workers)
	seen := make(map[cluster.ObjectID]bool, len(referrers)) // a part can be in two tables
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

// count adds the result for one object.
func (m *mover) count(h cluster.Referrer, size int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var gone *goneError
	switch {
	case err == nil:
		m.done.Moved++
		m.done.Bytes += size
	case errors.As(err, &gone): // replaced or deleted meanwhile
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

// confirm returns the error of an object that could not be read, or a goneError if the object has
// lost its name meanwhile.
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

// placeIn returns a function that places objects like new ones.
func placeIn(t *discovery.Topology, class uint8, leaving cluster.ServiceID) func(int64) (cluster.ServiceID, error) {
	return func(int64) (cluster.ServiceID, error) {
		to, err := t.PlaceObject(class, rand.Uint64())
		if err == nil && to == leaving {
			err = fault.New(fault.Unavailable, "object server %s does not count as leaving yet", to)
		}
		return to, err
	}
}

// goneError says that the name no longer refers to the object.
type goneError struct{ error }

func (e *goneError) Unwrap() error { return e.error }

// move copies an object to another server, and gives the copy to its name.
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
	switch kind := fault.KindOf(err); {
	case isLoss(err):
	case h.Version.IsZero() && h.Part == 0 && (kind == fault.NotFound || kind == fault.Corrupt):
		// FindLinks returns such a referrer when it cannot read the version or the parts.
		err = &relocate.LossError{Err: fault.Wrap(fault.Corrupt, err, "the name server cannot read its entry")}
	case kind == fault.NotFound || kind == fault.NoBucket:
		err = &goneError{err}
	}
	return 0, err
}
