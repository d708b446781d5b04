package repair

import (
	"context"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/nameserver"
	"ostor/objserver"
)

// DeleteUnnamed deletes the objects of a stopped volume to which nothing refers. It has none of the
// safeguards of the search for orphans, and does not use the trash. So it is only for a volume that
// has never served a client.
func DeleteUnnamed(ctx context.Context, e *daemon.Env, v discovery.Volume) error {
	var noneOpen []*nameserver.Server
	return withNames(ctx, e, v.Names, noneOpen, func(names []*nameserver.Server) error {
		for _, id := range v.Objects() {
			err := e.WithObject(ctx, id, func(s *objserver.Server) error { return deleteUnnamed(ctx, id, s, names) })
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// withNames opens the stopped name servers ids, and calls fn with all of them. It recurses, and
// open has the servers that are open so far.
func withNames(ctx context.Context, e *daemon.Env, ids []cluster.ServiceID, open []*nameserver.Server,
	fn func([]*nameserver.Server) error) error {
	if len(ids) == 0 {
		return fn(open)
	}
	return e.WithName(ctx, ids[0], func(s *nameserver.Server) error {
		return withNames(ctx, e, ids[1:], append(open, s), fn)
	})
}

// deleteUnnamed deletes the objects of one object server to which none of the name servers refers.
func deleteUnnamed(ctx context.Context, server cluster.ServiceID, s *objserver.Server,
	names []*nameserver.Server) error {
	for after := (cluster.ObjectID{}); ; {
		// Take the next batch of objects.
		var ids []cluster.ObjectID
		err := s.Objects(ctx, after, func(id cluster.ObjectID, _, _ int64) bool {
			ids = append(ids, id)
			after = id
			return len(ids) < cluster.MaxUnknownLinks
		})
		if err != nil || len(ids) == 0 {
			return err
		}

		// Each name server strikes the objects that it refers to from the batch.
		for _, n := range names {
			ids, err = n.Unnamed(ctx, server, ids)
			if err != nil {
				return err
			}
		}
		if err := s.DeleteObjects(ctx, ids); err != nil {
			return err
		}
	}
}
