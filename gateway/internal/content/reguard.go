package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A guard is not durable at once, and is not sent again if it gets no answer. So the name server
// may not have it. It then refuses to name the bytes with fault.GuardGone, and a request that can
// be held gets new guards.
//
// The old objects are never guarded again. The gateway cannot tell a guard that was lost from one
// that has ended, and then a deletion may be under way which neither a later guard stops nor a look
// at the object shows. So each object is cloned or copied to a new id. That is a write like any
// other: nobody has decided to delete the new object, and a deletion of the old one comes either
// before the clone, which fails, or after it, which does no harm.

// nameTries bounds the attempts to name bytes. Each further one needs another lost guard.
const nameTries = 4

// name calls commit, which gives kept its name. When it fails, it drops the guards of the bytes.
func (s *Store) name(ctx context.Context, to Target, kept Stored, commit func(context.Context, Stored) error) error {
	for try := 1; ; try++ {
		if err := ctx.Err(); err != nil { // the client left before the point of no return
			s.dropGuard(ctx, to, kept.links()...)
			return err
		}
		committing, cancel := Committing(ctx)
		err := commit(committing, kept)
		cancel()
		if err == nil {
			return nil
		}
		old := kept.links()
		if !errors.Is(err, fault.GuardGone) {
			s.dropGuard(ctx, to, old...)
			return err
		}
		if !canHold(ctx) || try == nameTries {
			s.discard(ctx, to, old...)
			return err
		}
		fresh, renewErr := s.duplicateAll(ctx, to, old)
		s.discard(ctx, to, old...)
		if fault.KindOf(renewErr) == fault.NotFound {
			return err // the bytes were collected
		}
		if renewErr != nil {
			return fmt.Errorf("gateway: replace a lost guard: %w", renewErr)
		}
		kept = kept.withLinks(fresh)
	}
}

// links returns the objects that have the content.
func (k *Stored) links() []cluster.Link {
	if k.parts != nil {
		return linksOf(k.parts...)
	}
	return linksOf(cluster.Part{Content: k.link, Pieces: k.pieces})
}

// withLinks returns the content in other objects, which are in the order of [Stored.links].
func (k *Stored) withLinks(links []cluster.Link) Stored {
	replace := func(p cluster.Part) cluster.Part {
		p.Pieces = slices.Clone(p.Pieces)
		if len(p.Pieces) == 0 && !p.Content.IsZero() {
			p.Content, links = links[0], links[1:]
		}
		for i := range p.Pieces {
			p.Pieces[i].Content, links = links[0], links[1:]
		}
		return p
	}
	one := replace(cluster.Part{Content: k.link, Pieces: k.pieces})
	next := Stored{link: one.Content, pieces: one.Pieces}
	for _, p := range k.parts {
		next.parts = append(next.parts, replace(p))
	}
	return next
}

// duplicateAll stores the bytes of each object again under a guard.
func (s *Store) duplicateAll(ctx context.Context, to Target, old []cluster.Link) ([]cluster.Link, error) {
	to.Cipher = nil // the bytes are encrypted already
	fresh := make([]cluster.Link, len(old))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxClones)
	for i, l := range old {
		group.Go(func() (err error) {
			fresh[i], err = s.duplicate(ctx, to, l)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		s.dropGuard(ctx, to, fresh...)
		return nil, err
	}
	return fresh, nil
}

// duplicate stores the bytes of an object again. It returns fault.NotFound when the object is gone.
func (s *Store) duplicate(ctx context.Context, to Target, l cluster.Link) (cluster.Link, error) {
	os, err := s.topology.ObjectServer(l.Server)
	if err != nil {
		return cluster.Link{}, err
	}
	info, err := os.StatObject(ctx, l.Object)
	if err != nil {
		return cluster.Link{}, err
	}
	if info.Size <= cluster.MaxPutBytes { // the limit of a clone, which encryption can exceed
		if link, err := s.cloneObject(ctx, objectRange{l, 0, info.Size}, to); err != nil || !link.IsZero() {
			return link, err
		}
	}
	read := func(ctx context.Context, w io.Writer) error { return s.readFrom(ctx, l, 0, info.Size, w) }
	return s.storePiped(ctx, to, info.Size, true, read, unwrapped)
}
