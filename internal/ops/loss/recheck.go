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

// RecheckFor is the timeout for all calls that one Recheck makes to the servers.
const RecheckFor = 5 * time.Second

// Servers are the running servers of a volume. *discovery.Topology implements this interface.
type Servers interface {
	cluster.ObjectServers
	EachNameServer(f func(cluster.NameServer) error) error
	NameWork(ctx context.Context, id cluster.ServiceID) (cluster.NameWork, error)
}

// Recheck removes the records that the servers prove to be outdated, and returns the others. A
// record stays if a server that could disprove it does not answer within some seconds. Without
// records, no server is asked.
func (d Dir) Recheck(ctx context.Context, servers Servers) ([]Record, error) {
	all, err := d.List()
	if err != nil || len(all) == 0 {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, RecheckFor)
	defer cancel()
	var over []Record // the records that are outdated
	objects := map[cluster.ServiceID][]Record{}
	for _, r := range all {
		switch r.Kind {
		case Missing, Damaged:
			objects[r.Service] = append(objects[r.Service], r)
		// The name server was waiting for an administrator to confirm its names after a restore.
		// The record is outdated if it waits no more.
		case Unconfirmed:
			if w, err := servers.NameWork(ctx, r.Service); err == nil && !w.Unconfirmed {
				over = append(over, r)
			}
		}
	}
	for server, records := range objects {
		for some := range slices.Chunk(records, cluster.MaxFindLinks) {
			over = append(over, repaired(ctx, servers, server, some)...)
		}
	}
	// Check whole servers last, because such a check can use up the timeout.
	for _, r := range all {
		if r.Kind == Incomplete && isComplete(ctx, servers, r.Service) {
			over = append(over, r)
		}
	}
	// Ignore an error, so that a user who may only read the mount gets the right answer too.
	_ = d.Remove(over...)
	ended := setOf(over)
	return slices.DeleteFunc(all, func(r Record) bool { return ended[r] }), nil
}

// repaired takes loss records of one object server, and returns those that are outdated. A record
// is outdated if its object has no name any more, or was missing and is back. If a name server does
// not answer, repaired returns none.
func repaired(ctx context.Context, servers Servers, server cluster.ServiceID, records []Record) (over []Record) {
	ids := make([]cluster.ObjectID, len(records))
	for i, r := range records {
		ids[i] = r.Object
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
	for _, r := range records {
		switch {
		case !named[r.Object]:
			over = append(over, r)
		case r.Kind == Missing && stat(ctx, servers, server, r.Object) == nil:
			over = append(over, r)
		}
	}
	return over
}

// stat returns nil if an object server has an object, and fault.NotFound if it lacks the object.
func stat(ctx context.Context, servers Servers, server cluster.ServiceID, id cluster.ObjectID) error {
	s, err := servers.ObjectServer(server)
	if err == nil {
		_, err = s.StatObject(ctx, id)
	}
	return err
}

// isComplete reports whether an object server has every object that a name refers to. It reports
// false at the first missing object, and after any error.
func isComplete(ctx context.Context, servers Servers, server cluster.ServiceID) bool {
	// Each name server lists its links to the object server page by page, up to the highest id.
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

// isGarbage reports whether an object is missing, but only the garbage queue refers to it. statErr
// is the error of the attempt to find the object on its server.
func isGarbage(ctx context.Context, ns cluster.NameServer, server cluster.ServiceID, id cluster.ObjectID,
	statErr error) bool {
	if !errors.Is(statErr, fault.NotFound) {
		return false
	}
	referrers, err := ns.FindLinks(ctx, server, []cluster.ObjectID{id})
	return err == nil && len(referrers) == 0
}
