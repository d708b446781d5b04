package content

import (
	"context"
	"log/slog"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// guardError wraps an error of the name server's Guard call, to tell it from errors of the object
// server.
type guardError struct{ error }

func (e guardError) Error() string { return "gateway: guard: " + e.error.Error() }
func (e guardError) Unwrap() error { return e.error }

// dropGuard tells the name server that no name will ever refer to links. This only frees the space
// sooner, because a guard that is not dropped expires.
func (s *Store) dropGuard(ctx context.Context, to Target, links ...cluster.Link) {
	links = slices.DeleteFunc(links, cluster.Link.IsZero)
	if len(links) == 0 {
		return
	}
	names := to.Names
	s.cleanup.run(ctx, func(ctx context.Context) {
		if err := names.DropGuard(ctx, links); err != nil {
			s.log.Warn("cannot drop a guard; it will expire",
				slog.String(logkey.Object, links[0].Object.String()), slog.Any(logkey.Error, err))
		}
	})
}

// dropPieces drops the guards of the objects that the given pieces of a part refer to.
func (s *Store) dropPieces(ctx context.Context, to Target, pieces []cluster.Piece) {
	s.dropGuard(ctx, to, linksOf(cluster.Part{Pieces: pieces})...)
}

// discard drops the guards of links, and also deletes their objects. Use it when the name server
// may not have the guards, because then no garbage queue would ever get the links.
func (s *Store) discard(ctx context.Context, to Target, links ...cluster.Link) {
	links = slices.DeleteFunc(links, cluster.Link.IsZero)
	s.dropGuard(ctx, to, links...)
	objects := make(map[cluster.ServiceID][]cluster.ObjectID)
	for _, l := range links {
		objects[l.Server] = append(objects[l.Server], l.Object)
	}
	for server, ids := range objects {
		s.cleanup.run(ctx, func(ctx context.Context) {
			os, err := s.topology.ObjectServer(server)
			if err == nil {
				err = os.DeleteObjects(ctx, ids)
			}
			if err != nil {
				s.log.Warn("orphaned object left for garbage collection",
					slog.String(logkey.Object, ids[0].String()), slog.Any(logkey.Error, err))
			}
		})
	}
}

// linksOf returns the links to all objects of the parts.
func linksOf(parts ...cluster.Part) (links []cluster.Link) {
	for i := range parts {
		for l := range parts[i].Objects {
			links = append(links, l)
		}
	}
	return links
}
