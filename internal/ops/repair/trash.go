package repair

import (
	"context"
	"errors"
	"io"
	"slices"

	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/objserver"
)

// ListTrash calls fn for each object in the trash of an object server.
func ListTrash(ctx context.Context, e *daemon.Env, id cluster.ServiceID, fn func(cluster.TrashedObject) error) error {
	return withTrash(ctx, e, id, func(s objectStore) error {
		const defaultPageSize = 0
		var after cluster.ObjectID
		for {
			page, err := s.ListTrash(ctx, after, defaultPageSize)
			if err != nil || len(page) == 0 {
				return err
			}
			for _, t := range page {
				if err := fn(t); err != nil {
					return err
				}
			}
			after = page[len(page)-1].Object
		}
	})
}

// TrashChange is cluster.Trash.RestoreTrash or cluster.Trash.EmptyTrash.
type TrashChange func(cluster.Trash, context.Context, []cluster.ObjectID) (int64, error)

// ChangeTrash applies change to some objects in the trash of the given object servers, or to all of
// their trash if objects is empty. It returns the number of changed objects.
func ChangeTrash(ctx context.Context, e *daemon.Env, servers []cluster.ServiceID, change TrashChange,
	objects []cluster.ObjectID) (total int64, err error) {
	for _, id := range servers {
		err := withTrash(ctx, e, id, func(s objectStore) error {
			n, err := change(s, ctx, slices.Clone(objects))
			total += n
			return err
		})
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// ReadObject writes the bytes of an object to w, whether it is in the trash or not.
func ReadObject(ctx context.Context, e *daemon.Env, id cluster.ServiceID, object cluster.ObjectID, w io.Writer) error {
	return withTrash(ctx, e, id, func(s objectStore) error {
		info, err := s.StatObject(ctx, object)
		if err != nil {
			return err
		}
		return s.ReadObject(ctx, object, 0, info.Size, w)
	})
}

// objectStore is a running object server, or one whose files this command has opened.
type objectStore interface {
	cluster.ObjectServer
	cluster.Trash
}

// withTrash calls fn with an object server. It connects to the server if that runs, and otherwise
// opens its files.
func withTrash(ctx context.Context, e *daemon.Env, id cluster.ServiceID, fn func(s objectStore) error) error {
	c, running, err := DialRunning(ctx, e.DialObject, id)
	if err != nil {
		return err
	}
	if running {
		return errors.Join(fn(c), c.Close())
	}
	return e.WithObject(ctx, id, func(s *objserver.Server) error { return fn(s) })
}
