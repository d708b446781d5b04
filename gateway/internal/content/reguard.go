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
// may not have it. The name server then refuses the commit with fault.GuardGone, and a request that
// can be held gets new guards.
//
// The old objects are never guarded again, because the gateway cannot tell a guard that was lost
// from one that has ended. If the guard has ended, the object's deletion may be under way. A later
// guard would not stop that deletion, and a check of the object would not show it.
//
// So each object is cloned or copied to a new id. That is a write like any other: nobody has
// decided to delete the new object. A deletion of the old object comes either before the clone,
// which then fails, or after it, which does no harm.

// commitTries bounds the attempts to commit stored bytes. A commit is retried only after a guard
// was lost.
const commitTries = 4

// commitGuarded calls commit, which makes a name refer to the stored content in kept. If a guard
// was lost, it stores the content again under new guards, and retries. When it fails, it drops the
// guards of the bytes.
func (s *Store) commitGuarded(
	ctx context.Context, to Target, kept Stored, commit func(context.Context, Stored) error,
) error {
	for try := 1; ; try++ {
		if err := ctx.Err(); err != nil { // the client has left before the commit began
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
		// A guard was lost. Give up if the request cannot be held, or has used all of its tries.
		if !canHold(ctx) || try == commitTries {
			s.discard(ctx, to, old...)
			return err
		}

		// Replace the objects by duplicates with new guards, and try again.
		fresh, renewErr := s.duplicateAll(ctx, to, old)
		s.discard(ctx, to, old...)
		if fault.KindOf(renewErr) == fault.NotFound {
			return err // garbage collection has already freed the bytes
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

// withLinks returns a copy of k in which the given links replace k's objects. The links must be in
// the order of [Stored.links].
func (k *Stored) withLinks(links []cluster.Link) Stored {
	nextLink := func() cluster.Link {
		link := links[0]
		links = links[1:]
		return link
	}
	replace := func(p cluster.Part) cluster.Part {
		p.Pieces = slices.Clone(p.Pieces)
		if len(p.Pieces) == 0 && !p.Content.IsZero() {
			p.Content = nextLink()
		}
		for i := range p.Pieces {
			p.Pieces[i].Content = nextLink()
		}
		return p
	}

	// k has either a link or pieces of its own, or a list of parts. The fields that are empty use
	// up none of the new links.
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
	// A clone can have at most MaxPutBytes. An encrypted object can be larger, and is then copied.
	if info.Size <= cluster.MaxPutBytes {
		if link, err := s.cloneObject(ctx, objectRange{l, 0, info.Size}, to); err != nil || !link.IsZero() {
			return link, err
		}
	}
	read := func(ctx context.Context, w io.Writer) error { return s.readFrom(ctx, l, 0, info.Size, w) }
	const canResend = true
	return s.storePiped(ctx, to, info.Size, canResend, read, unwrapped)
}
