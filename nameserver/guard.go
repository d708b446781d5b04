package nameserver

import (
	"context"
	"errors"
	"math"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

const (
	// maxGuards is the most guards that can exist at a time. Further ones are refused with
	// fault.Unavailable.
	maxGuards  = 1 << 20
	guardBatch = 512 // guards that one batch ends
)

// Guard implements [cluster.NameServer]. It does not wait until the guard is durable
// (docs/design/objects.md).
//
// Guard also reads the pages of the key and of the bucket's counters into the cache, because
// CreateEntry will need them. That happens while the object server stores the bytes, so a PUT does
// not wait for these pages on a slow mount.
func (s *Server) Guard(ctx context.Context, r cluster.Guard) error {
	if err := checkGuard(&r); err != nil {
		return err
	}
	if has := s.opts.HasObjects; has != nil && !has(r.Content.Server) {
		return errRemoved(r.Content.Server)
	}
	if s.guards.len() >= maxGuards {
		return fault.New(fault.Unavailable, "too many running writes, the limit is %d: try again later", maxGuards)
	}

	// Store the guard, unless the object server is being removed or the object is being deleted.
	g := table.Guard{Deadline: s.now() + max(1, r.Timeout.Milliseconds()), Bucket: r.Bucket, Key: r.Key}
	key := table.GuardKey(r.Content)
	value := g.Encode()
	err := s.store.UpdateLazy(ctx, func(tx *store.Tx) error {
		if err := s.checkKey(tx, r.Bucket, r.Key); err != nil {
			return err
		}
		if err := s.checkRefused(tx, r.Content.Server); err != nil {
			return err
		}
		if s.gc.isAbandoned(r.Content) || s.suspects.has(r.Content) {
			return fault.New(fault.GuardGone, "object %s is being deleted", r.Content.Object)
		}
		tx.Put(key, value)
		// Add the guard to the index before the batch commits, because the index must have every
		// guard of the store. If the batch fails, an extra entry does no harm.
		s.guards.set(r.Content, g.Deadline)
		return nil
	})
	if err != nil {
		return err
	}

	// Warm the cache for CreateEntry. Ignore errors, because CreateEntry will report them.
	_ = s.view(func(snap *store.Snapshot) error {
		_, headErr := getHead(snap, table.NameKey(table.TagHead, r.Bucket, r.Key, 0))
		_, usageErr := getUsage(snap, table.UsageKey(r.Bucket, s.usage.placement.SlotOf(r.Bucket, r.Key)))
		return errors.Join(headErr, usageErr)
	})
	return nil
}

func checkGuard(r *cluster.Guard) error {
	if err := checkName(r.Bucket, r.Key); err != nil {
		return err
	}
	if r.Content.Server == 0 || r.Content.Object.IsZero() {
		return fault.New(fault.Invalid, "guard has no link")
	}
	if r.Timeout <= 0 || r.Timeout > maxGuardTime {
		return fault.New(fault.Invalid, "timeout of a guard is %s, must be above 0 and at most %s",
			r.Timeout, maxGuardTime)
	}
	return nil
}

// consumeGuard ends the guard of an object, because tx gives the object to a version or a part. It
// also adds the object to the link index. It returns the guard's entry in the index of deadlines,
// which the caller removes after the commit. It returns fault.GuardGone if the object has no guard
// for this key.
func (s *Server) consumeGuard(tx *store.Tx, l cluster.Link, bucket cluster.BucketID, key string) (*guardItem, error) {
	k := table.GuardKey(l)
	v, ok, err := tx.Get(k)
	if err != nil {
		return nil, err
	}
	if ok {
		g, err := table.DecodeGuard(v)
		if err != nil {
			return nil, err
		}
		ok = g.Bucket == bucket && g.Key == key
	}
	if !ok {
		return nil, fault.New(fault.GuardGone,
			"the guard of object %s has expired or was dropped: write the object again", l.Object)
	}
	tx.Delete(k)
	putLink(tx, l, linkName{bucket, key})
	return s.guards.get(l), nil
}

// consumeGuards calls consumeGuard for each object of the parts.
func (s *Server) consumeGuards(tx *store.Tx, parts []cluster.Part, bucket cluster.BucketID, key string) (
	[]*guardItem, error) {
	used := make([]*guardItem, 0, len(parts))
	for i := range parts {
		for l := range parts[i].Objects {
			g, err := s.consumeGuard(tx, l, bucket, key)
			if err != nil {
				return nil, err
			}
			used = append(used, g)
		}
	}
	return used, nil
}

// DropGuard implements [cluster.NameServer].
func (s *Server) DropGuard(ctx context.Context, links []cluster.Link) error {
	for len(links) > 0 {
		n := min(len(links), guardBatch)
		if err := s.endGuards(ctx, links[:n], allGuards); err != nil {
			return err
		}
		links = links[n:]
	}
	return nil
}

// Pass one of these as the argument latest of endGuards, to end guards whatever their deadlines
// are. They differ in how a guard is treated whose key has moved to another name server.
const (
	allGuards     = math.MaxInt64     // a guard whose key has moved causes errElsewhere
	allGuardsHere = math.MaxInt64 - 1 // a guard whose key has moved is skipped
)

// endGuards ends the guards of links and adds the links to the garbage queue. It skips the guards
// whose deadline is after the parameter "latest". That is either a time in milliseconds, or one of
// the constants allGuards and allGuardsHere.
func (s *Server) endGuards(ctx context.Context, links []cluster.Link, latest int64) error {
	var ended []*guardItem // entries to remove from the index of deadlines after the commit
	err := s.store.Update(ctx, func(tx *store.Tx) error {
		tx.Frees()
		ended = ended[:0] // the transaction may run several times
		for _, l := range links {
			k := table.GuardKey(l)
			v, ok, err := tx.Get(k)
			if err != nil {
				return err
			}
			if !ok { // the guard has ended already, as when its object was committed
				ended = append(ended, s.guards.get(l))
				continue
			}
			g, err := table.DecodeGuard(v)
			if err != nil {
				return err
			}
			if s.isAway(g.Bucket, g.Key) {
				if latest == allGuards {
					return errElsewhere
				}
				// The guard has moved to another name server together with its key, so only forget
				// its deadline.
				ended = append(ended, s.guards.get(l))
				continue
			}
			// The guard has not expired. Make sure that the index has its real deadline.
			if g.Deadline > latest {
				s.guards.set(l, g.Deadline)
				continue
			}

			// End the guard, refuse later guards for its object, and queue the object.
			tx.Delete(k)
			s.gc.addAbandoned(l)
			s.enqueue(tx, l.Server, table.Garbage{Kind: table.GarbageLink, Source: table.FromGuard,
				Due:    s.now() + s.delayMs(),
				Bucket: g.Bucket, ID: l.Object, Key: g.Key})
			ended = append(ended, s.guards.get(l))
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.guards.remove(ended...)
	return nil
}

// guardJob moves expired guards to the garbage queue.
func (s *Server) guardJob() worker.Job {
	return worker.Job{Name: "guards", First: s.guards.plan(s.now()), Wake: s.guards.wake,
		Retry: worker.Backoff{First: time.Second, Max: time.Second},
		Log:   s.log, Warning: "cannot end expired guards, will retry",
		Run: func(ctx context.Context) (time.Duration, error) {
			err := s.expireNow(ctx)
			return s.guards.plan(s.now()), err
		},
		Report: func() worker.Report { return worker.Count(int64(s.counters.expired.Load()), "guards") }}
}

// expireNow ends all guards whose deadline has passed.
func (s *Server) expireNow(ctx context.Context) error {
	for {
		now := s.now()
		links := s.guards.due(now, guardBatch)
		if len(links) == 0 {
			return nil
		}
		if err := s.endGuards(ctx, links, now); err != nil {
			return err
		}
		s.counters.expired.Add(uint64(len(links)))
	}
}
