package removal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// BalanceOptions are the options of Balance. Topology and Used are required.
type BalanceOptions struct {
	Topology *discovery.Topology
	Class    uint8 // the storage class
	// Used returns how many bytes of objects an object server has.
	Used    func(context.Context, cluster.ServiceID) (int64, error)
	Workers int           // how many objects are copied at the same time; 0 means 16
	Pause   time.Duration // the time between two reports; 0 means 5 s
	Report  func(Progress)
}

// Balance moves objects from the fullest object servers of a storage class to the emptiest ones,
// while clients read and write. In the end all have about the same number of bytes. Damaged objects
// stay where they are.
//
// Balance asks the servers for their sizes once, at the beginning. If it is interrupted, each
// object is complete on either its old or its new server. The next call starts from the new sizes.
func Balance(ctx context.Context, o BalanceOptions) (p Progress, err error) {
	o.Workers = cmp.Or(o.Workers, defaultWorkers)
	o.Pause = cmp.Or(o.Pause, 5*time.Second)
	v := o.Topology.Volume()
	sizes := map[cluster.ServiceID]int64{}
	for _, id := range v.Class(o.Class) {
		if v.IsLeaving(id) {
			continue
		}
		sizes[id], err = o.Used(ctx, id)
		if err != nil {
			return p, fmt.Errorf("ask object server %s for its size: %w", id, err)
		}
	}
	// s keeps track of how far each server is from the average size. Its givers are the servers
	// that are too full.
	s := newShares(sizes)

	// Each full server gets its own mover. The progress is the sum of the finished movers and the
	// current one. mu guards both variables.
	var mu sync.Mutex
	var finished Progress
	current := &mover{}
	progress := func() Progress {
		mu.Lock()
		defer mu.Unlock()
		return finished.add(current.progress())
	}
	if o.Report != nil {
		stopReports := pause.Every(o.Pause, func() { o.Report(progress()) })
		defer stopReports()
	}

	var unmoved int64
	for _, from := range s.givers() {
		m := &mover{topology: o.Topology, server: from, workers: o.Workers,
			place: func(size int64) (cluster.ServiceID, error) { return s.place(from, size) }}
		mu.Lock()
		finished = finished.add(current.progress())
		current = m
		mu.Unlock()
		if err := m.moveUntil(ctx, func() bool { return s.isDone(from) }); err != nil {
			return progress(), err
		}
		// Objects that could not be moved make the result an error, but the other servers go on.
		// m.busy is the number of these objects.
		if m.lastErr != nil {
			unmoved += m.busy
			err = fault.Wrap(fault.Unavailable, m.lastErr, "%d objects could not be moved: try again later", unmoved)
		}
	}
	return progress(), err
}

// add returns p with the moved and the damaged objects of q added.
func (p Progress) add(q Progress) Progress {
	p.Moved += q.Moved
	p.Bytes += q.Bytes
	p.Lost += q.Lost
	p.Examples = slices.Concat(p.Examples, q.Examples)
	return p
}

// moveUntil moves objects away from the mover's server, in batches, until enough returns true or no
// objects are left.
func (m *mover) moveUntil(ctx context.Context, enough func() bool) error {
	done := errors.New("enough objects have moved")
	all, err := m.topology.NameServers()
	if err != nil {
		return err
	}
	for _, ns := range all {
		err := m.eachPage(ctx, ns, func(ids []cluster.ObjectID) error {
			if enough() {
				return done
			}
			return m.moveAll(ctx, ns, ids)
		})
		if errors.Is(err, done) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// shares tracks by how many bytes each object server is above or below the average.
type shares struct {
	mu        sync.Mutex
	surplus   map[cluster.ServiceID]int64 // bytes above the average; negative for a server below it
	tolerance int64                       // a server may keep a surplus up to this size
}

// A server counts as balanced if it exceeds the average size by at most 1/balanceTolerance of that
// average.
const balanceTolerance = 20

// newShares returns how far each object server is from the average of sizes, which has the bytes of
// each server.
func newShares(sizes map[cluster.ServiceID]int64) *shares {
	s := &shares{surplus: map[cluster.ServiceID]int64{}}
	total := int64(0)
	for _, n := range sizes {
		total += n
	}
	average := total / max(1, int64(len(sizes)))
	for id, n := range sizes {
		s.surplus[id] = n - average
	}
	s.tolerance = average / balanceTolerance
	return s
}

// givers returns the servers whose surplus is too large, the fullest first.
func (s *shares) givers() (all []cluster.ServiceID) {
	for id := range s.surplus {
		if !s.isDone(id) {
			all = append(all, id)
		}
	}
	slices.SortFunc(all, func(a, b cluster.ServiceID) int {
		return cmp.Or(cmp.Compare(s.surplus[b], s.surplus[a]), cmp.Compare(a, b))
	})
	return all
}

// isDone reports whether a server is so close to the average, or below it, that it need not give
// objects away.
func (s *shares) isDone(id cluster.ServiceID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.surplus[id] <= s.tolerance
}

// place chooses the emptiest server for an object of size bytes that is on the server from, and
// counts the object as moved. If from has given enough away, or if the move would not make the two
// servers more equal, place returns a goneError, so that the mover skips the object.
func (s *shares) place(from cluster.ServiceID, size int64) (cluster.ServiceID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Find the server with the smallest surplus, which is its size above the average.
	to := from
	for id, n := range s.surplus {
		winsTie := n == s.surplus[to] && id < to
		if n < s.surplus[to] || winsTie {
			to = id
		}
	}
	if s.surplus[from] <= s.tolerance || s.surplus[to]+size >= s.surplus[from] {
		return 0, &goneError{errors.New("the object stays")}
	}
	s.surplus[from] -= size
	s.surplus[to] += size
	return to, nil
}
