package loss

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// RecheckFor is how long Recheck asks servers.
const RecheckFor = 5 * time.Second

// Servers are the running servers of a volume. A discovery.Topology is that.
type Servers interface {
	cluster.ObjectServers
	EachNameServer(f func(cluster.NameServer) error) error
	NameWork(ctx context.Context, id cluster.ServiceID) (cluster.NameWork, error)
}

// Recheck removes the marks that the servers prove to be over, and returns the others. A mark stays
// if a server that knows about it does not answer within some seconds. Without marks, no server is
// asked.
func (d Marks) Recheck(ctx context.Context, servers Servers) ([]Mark, error) {
	all, err := d.List()
	if err != nil || len(all) == 0 {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, RecheckFor)
	defer cancel()
	var over []Mark
	objects := map[cluster.ServiceID][]Mark{}
	for _, m := range all {
		switch m.Kind {
		case Missing, Damaged:
			objects[m.Service] = append(objects[m.Service], m)
		case Unconfirmed:
			if w, err := servers.NameWork(ctx, m.Service); err == nil && !w.Unconfirmed {
				over = append(over, m)
			}
		}
	}
	for server, marks := range objects {
		for some := range slices.Chunk(marks, cluster.MaxFindLinks) {
			over = append(over, repaired(ctx, servers, server, some)...)
		}
	}
	for _, m := range all { // last, because it can use up the time
		if m.Kind == Incomplete && isComplete(ctx, servers, m.Service) {
			over = append(over, m)
		}
	}
	_ = d.Remove(over...) // a user who may only read gets the right answer too
	ended := setOf(over)
	return slices.DeleteFunc(all, func(m Mark) bool { return ended[m] }), nil
}

// repaired returns those marks of one object server whose objects have no name any more, or are
// back.
func repaired(ctx context.Context, servers Servers, server cluster.ServiceID, marks []Mark) (over []Mark) {
	ids := make([]cluster.ObjectID, len(marks))
	for i, m := range marks {
		ids[i] = m.Object
	}
	named := map[cluster.ObjectID]bool{}
	err := servers.EachNameServer(func(ns cluster.NameServer) error {
		referrers, err := ns.FindLinks(ctx, server, ids)
		for _, h := range referrers {
			named[h.Object] = true
		}
		return err
	})
	if err != nil {
		return nil
	}
	for _, m := range marks {
		if !named[m.Object] || m.Kind == Missing && stat(ctx, servers, server, m.Object) == nil {
			over = append(over, m)
		}
	}
	return over
}

func stat(ctx context.Context, servers Servers, server cluster.ServiceID, id cluster.ObjectID) error {
	s, err := servers.ObjectServer(server)
	if err == nil {
		_, err = s.StatObject(ctx, id)
	}
	return err
}

// isComplete reports whether an object server has been seen to have the objects of all names. It
// stops at the first one that is missing.
func isComplete(ctx context.Context, servers Servers, server cluster.ServiceID) bool {
	last := cluster.ObjectID(bytes.Repeat([]byte{0xff}, len(cluster.ObjectID{})))
	return servers.EachNameServer(func(ns cluster.NameServer) error {
		for after := (cluster.ObjectID{}); ; {
			page, err := ns.ListLinks(ctx, server, after, last)
			if err != nil {
				return err
			}
			for _, id := range page.Objects {
				if err := stat(ctx, servers, server, id); err != nil && !isGarbage(ctx, ns, server, id, err) {
					return err
				}
				after = id
			}
			if len(page.Objects) < cluster.MaxListLinks {
				return nil
			}
		}
	}) == nil
}

// isGarbage reports whether an object is missing, but only the garbage queue refers to it.
func isGarbage(ctx context.Context, ns cluster.NameServer, server cluster.ServiceID, id cluster.ObjectID,
	statErr error) bool {
	if !errors.Is(statErr, fault.NotFound) {
		return false
	}
	referrers, err := ns.FindLinks(ctx, server, []cluster.ObjectID{id})
	return err == nil && len(referrers) == 0
}
