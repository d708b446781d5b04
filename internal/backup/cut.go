package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/internal/backup/repository"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A snapshot must show one moment, although the names of a volume are on several servers that keep
// changing. cluster.Cutter has the contract of one server. These rules combine the cuts of all
// servers into one.
//
//  1. Each step is done on all servers before the next begins: open, pause, take.
//
//     Why the pause: a client writes an object to server A, and then a list that names it to server
//     B. If A were taken before the first write and B after the second, the snapshot would have a
//     list that names nothing.
//
//     Why open first: a server that is down shows up before any client has to wait.
//
//  2. A pause ends by itself after a time limit. If it ends before that server's cut is taken, the
//     backup begins again with twice the limit.
//
//     Why: a backup that dies just then must not stop the store. And on a slow network, a fixed
//     short limit would never be enough.
//
//  3. The name servers and the slot tables must be the same before and after the cut is taken, and
//     each slot is read from one server that has all its names.
//
//     Why: while a slot moves, two servers have names of it, and one of them only some.
//
//  4. Each server must answer for its own records, and not for those of its partner.
//
//     Why: until the two have exchanged them, one of them has old buckets and users.
//
//  5. The cut is renewed until it is closed.
//
//     Why: the cut holds back garbage, so that its objects can still be read. It expires without
//     renewals, so that a killed backup does not fill the store.

// cutPositions has the position of a cut at each name server.
type cutPositions = map[cluster.ServiceID]cluster.CutPosition

// cut is the state of all name servers of a volume at one moment.
type cut struct {
	id      cluster.CutID
	time    time.Time // a time just after all servers had taken the cut
	desc    discovery.Volume
	servers []*cutServer
	owners  *discovery.SlotOwners
}

// cutServer is one name server of a cut.
type cutServer struct {
	cluster.Cutter
	id       cluster.ServiceID
	taken    *cluster.TakenCut // what the server has answered when it took the cut
	requests uint64            // the server's count of client requests at its last reply
	stop     func()            // stops the renewals, and cancels the read of the next page
}

const (
	// firstPause limits how long the first attempt at a cut may pause the writes. Clients wait this
	// long only if a server or the backup fails during the pause.
	firstPause = 100 * time.Millisecond

	// renewEvery is short, because the reply to a renewal also tells how busy the store is.
	renewEvery = 200 * time.Millisecond
)

// takeCut takes a cut of a volume, and renews it until it is closed. The parameter "since" has the
// positions of the previous cut. After each renewal, busy is called with the number of client
// requests that the server has got since the renewal before.
func takeCut(ctx context.Context, v *volume, since cutPositions, busy func(requests uint64)) (c *cut, err error) {
	limit := firstPause
	err = v.withRetries(ctx, func() error {
		c = &cut{id: cluster.CutID(cluster.RandomID())}
		err := c.take(ctx, v, since, limit)
		if err != nil {
			c.close(ctx)
		}
		// A pause has ended before the cut was taken, so allow a longer one at the next try.
		if fault.KindOf(err) == fault.Busy {
			limit = min(2*limit, cluster.MaxCutPause)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, s := range c.servers {
		s.stop = pause.Every(renewEvery, func() {
			if r, err := s.Cut(ctx, cluster.CutRequest{ID: c.id, Step: cluster.CutRenew}); err == nil {
				busy(r.Requests - s.requests)
				s.requests = r.Requests
			}
		})
	}
	return c, nil
}

// take makes one attempt to take the cut on all name servers of the volume. The parameter "since"
// has the positions of the previous cut, and limit is how long the servers may pause their writes.
func (c *cut) take(ctx context.Context, v *volume, since cutPositions, limit time.Duration) (err error) {
	c.desc, err = v.NewestVolume()
	if err != nil {
		return err
	}
	for _, id := range c.desc.Names {
		s := &cutServer{id: id, stop: func() {}}
		s.Cutter, err = v.Cutter(id)
		if err != nil {
			return s.explain(err)
		}
		c.servers = append(c.servers, s)
	}

	// Finish each step on all servers before the next step begins.
	for _, step := range [...]cluster.CutStep{cluster.CutOpen, cluster.CutPause, cluster.CutTake} {
		err := c.all(func(s *cutServer) error {
			r, err := s.Cut(ctx, cluster.CutRequest{ID: c.id, Step: step, Pause: limit, Since: since[s.id]})
			s.taken = r.Taken
			s.requests = r.Requests
			return err
		})
		if err != nil {
			return err
		}
	}
	c.time = time.Now()

	// The cut is valid only if no server was added and no slot has moved meanwhile.
	before := c.desc
	c.desc, err = v.NewestVolume()
	if err != nil {
		return err
	}
	if !slices.Equal(before.Names, c.desc.Names) || !before.SameSlots(&c.desc) {
		return fault.New(fault.Unavailable, "names keep moving between name servers")
	}
	return c.checkComplete()
}

// checkComplete makes sure that each slot has a name server with all its names, and that no server
// has outdated records (rules 3 and 4 above).
func (c *cut) checkComplete() error {
	reports := map[cluster.ServiceID]*cluster.SlotReport{}
	for _, s := range c.servers {
		// A server must answer for its own records, and not for those of its partner.
		if s.taken == nil || !s.taken.OwnRecords || s.taken.PartnerRecords {
			return fault.New(fault.Unavailable, "name server %s and its partner are still exchanging buckets and users",
				s.id)
		}
		reports[s.id] = &s.taken.Slots
	}
	c.owners = c.desc.Owners(reports)
	if !c.owners.Incomplete.Empty() {
		return fault.New(fault.Unavailable, "no name server has the names of %d slots: run ostor fsck",
			c.owners.Incomplete.Len())
	}
	return nil
}

// all runs call for all name servers concurrently, and returns the first error.
func (c *cut) all(call func(*cutServer) error) error {
	errs := make([]error, len(c.servers))
	var wg sync.WaitGroup
	for i, s := range c.servers {
		wg.Go(func() { errs[i] = s.explain(call(s)) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// cutError is the error of a name server during a cut. If the error is temporary, the pass can
// continue with a new cut.
type cutError struct{ error }

func (e cutError) Unwrap() error { return e.error }

// explain adds the server's id to an error, and wraps it in a cutError unless the server is too old
// for cuts. fault.NotFound means that the server has lost the cut, as after a restart. That becomes
// fault.Unavailable, because a new cut helps.
func (s *cutServer) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case fault.KindOf(err) == fault.NotSupported:
		return fault.Wrap(fault.NotSupported, err, "name server %s cannot back up contents: update ostor on all hosts",
			s.id)
	case fault.KindOf(err) == fault.NotFound:
		return cutError{fault.New(fault.Unavailable, "name server %s: %v", s.id, err)}
	}
	return cutError{fmt.Errorf("name server %s: %w", s.id, err)}
}

// send sends one step of the cut, such as a renewal, to all its name servers.
func (c *cut) send(ctx context.Context, step cluster.CutStep) error {
	return c.all(func(s *cutServer) error {
		_, err := s.Cut(ctx, cluster.CutRequest{ID: c.id, Step: step})
		return err
	})
}

// close ends the cut, so that the servers can collect their garbage at once. It works even if ctx
// is cancelled.
func (c *cut) close(ctx context.Context) {
	for _, s := range c.servers {
		s.stop()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = c.send(ctx, cluster.CutClose) // if this fails, the cut expires by itself
}

// retainedGarbage reports whether all name servers have held back the cut's garbage until now. Only
// then is an object that cannot be read really lost (guarantee 2 in doc.go).
func (c *cut) retainedGarbage(ctx context.Context, v *volume) bool {
	now, err := v.NewestVolume()
	return err == nil && slices.Equal(now.Names, c.desc.Names) && c.send(ctx, cluster.CutRenew) == nil
}

// continues reports whether the journals of all servers reach back to the previous cut, so that
// only the changes need to be read. If even one journal does not, all names of the volume must be
// compared.
func (c *cut) continues() bool {
	return !slices.ContainsFunc(c.servers, func(s *cutServer) bool { return !s.taken.Continues })
}

// positions returns where the cut is in the journal of each name server.
func (c *cut) positions() cutPositions {
	all := cutPositions{}
	for _, s := range c.servers {
		all[s.id] = s.taken.Mark
	}
	return all
}

// entries returns the cut's items whose keys are greater than the parameter "after". If the cut
// continues the previous one, it returns only the changed items.
func (c *cut) entries(ctx context.Context, after []byte) repository.Cursor {
	cursors := make([]repository.Cursor, len(c.servers))
	for i, s := range c.servers {
		cursors[i] = s.entries(ctx, cluster.ReadCutRequest{ID: c.id, Changes: c.continues(),
			Slots: c.owners.SlotsOf(s.id), After: after})
	}
	return repository.Merge(cursors...)
}

// entries returns a cursor over the items of one server. It prefetches the next page while the
// caller works on the current one.
func (s *cutServer) entries(ctx context.Context, r cluster.ReadCutRequest) repository.Cursor {
	var reading sync.WaitGroup // waits for the goroutine that sets page and err
	var page cluster.CutPage
	var err error
	ctx, cancel := context.WithCancel(ctx)
	read := func() { page, err = s.ReadCut(ctx, r) }

	// Extend s.stop, so that closing the cut also ends a running read.
	stopRenewals := s.stop
	s.stop = func() {
		cancel()
		reading.Wait()
		stopRenewals()
	}
	reading.Go(read)
	var items []cluster.CutItem
	more := true
	return func() (*repository.Entry, error) {
		// Take the prefetched page when the current one is used up, and prefetch the next.
		for len(items) == 0 {
			reading.Wait()
			if !more || err != nil {
				return nil, s.explain(err)
			}
			items = page.Items
			r.After = page.Next
			more = page.Next != nil
			if more {
				reading.Go(read)
			}
		}
		item := &items[0]
		items = items[1:]
		// The entry's value is the item's value, followed by the bytes of an embedded object.
		return &repository.Entry{Key: item.Key, Value: append(slices.Clip(item.Value), item.Data...)}, nil
	}
}
