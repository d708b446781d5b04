package content

import (
	"context"
	"log/slog"
	"slices"

	"golang.org/x/sync/errgroup"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// maxClones is how many parts of an object are cloned at the same time.
const maxClones = 32

// objectRange is a range of the bytes of an object.
type objectRange struct {
	link           cluster.Link
	offset, length int64
}

// canClone reports whether a copy can share the space of its source. It cannot if either side is
// encrypted: an encrypted object has a key of its own, so the stored bytes of the two differ.
func canClone(e *cluster.Entry, to Target) bool {
	return !e.Encrypted && to.Cipher == nil && to.Class == e.StorageClass
}

// cloneParts clones the objects of each part, and stores the clones in the matching element of
// copies. If an object server refuses to clone any object of a part, that part's copy stays without
// objects.
func (s *Store) cloneParts(ctx context.Context, parts, copies []cluster.Part, to Target) error {
	var objects []objectRange
	for i := range parts {
		for l, size := range parts[i].Objects {
			objects = append(objects, objectRange{link: l, length: size})
		}
	}
	clones, err := s.cloneObjects(ctx, objects, to)
	if err != nil {
		return err
	}

	// The clones are in the order of the parts. Give each part as many as it has objects.
	for i := range parts {
		count := 0
		for range parts[i].Objects {
			count++
		}
		copies[i].SetObjects(s.allCloned(ctx, clones[:count], to))
		clones = clones[count:]
	}
	return nil
}

// cloneObjects makes a clone of each range. For a range that cannot be cloned, the result has a
// zero Content, and the caller must copy the bytes. It returns fault.NotFound when an object is
// gone.
func (s *Store) cloneObjects(ctx context.Context, from []objectRange, to Target) ([]cluster.Piece, error) {
	clones := make([]cluster.Piece, len(from))
	cloning, ctx := errgroup.WithContext(ctx)
	cloning.SetLimit(maxClones)
	for i, o := range from {
		cloning.Go(func() (err error) {
			clones[i].Size = o.length
			clones[i].Content, err = s.cloneObject(ctx, o, to)
			return err
		})
	}
	err := cloning.Wait()
	if err != nil {
		s.dropPieces(ctx, to, clones)
		return nil, err
	}
	return clones, nil
}

// cloneObject lets the object server make a clone of a range. It returns the zero Link when the
// bytes must be copied. It returns fault.NotFound when the object is gone.
func (s *Store) cloneObject(ctx context.Context, from objectRange, to Target) (cluster.Link, error) {
	link, err := s.storeOn(ctx, to, from.link.Server,
		func(ctx context.Context, os cluster.ObjectServer, id cluster.ObjectID) error {
			_, err := os.CloneObject(ctx, id, from.link.Object, from.offset, from.length)
			return err
		})
	if fault.KindOf(err) == fault.NotFound {
		// The source may just have been deleted. Recording a loss does no harm then, because ostor
		// status ignores a loss record for an object that no name refers to.
		s.recordLoss(from.link, err)
		return link, err
	}
	if err == nil || ctx.Err() != nil {
		return link, err
	}
	// The server may be full, or be leaving the volume. If the bytes cannot be copied either, the
	// client gets that error.
	s.log.Debug("cannot clone an object, copying its bytes",
		slog.String(logkey.Object, from.link.Object.String()), slog.Any(logkey.Error, err))
	return cluster.Link{}, nil
}

// allCloned returns the clones if each of them was made. Otherwise it drops the guards of the
// clones that were made, and returns nil.
func (s *Store) allCloned(ctx context.Context, clones []cluster.Piece, to Target) []cluster.Piece {
	if slices.ContainsFunc(clones, func(p cluster.Piece) bool { return p.Content.IsZero() }) {
		s.dropPieces(ctx, to, clones)
		return nil
	}
	return clones
}
