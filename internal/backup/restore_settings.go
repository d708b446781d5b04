package backup

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// A snapshot has the large settings of a bucket as the name server has them: in pieces, which are
// records (package overflow). A restore joins the pieces, and gives the whole values to the name
// server of the new bucket. It cannot restore the pieces as ordinary records, because the name of a
// piece may select another name server.

// isPiece reports whether an item is a piece of a bucket's large setting. Such a record is restored
// together with its bucket.
func isPiece(it *nameserver.Item) bool {
	return it.Record != nil && strings.HasPrefix(it.Record.Name, overflow.Directory)
}

// hasPieces reports whether a bucket has a setting that is so large that it is stored in pieces.
func hasPieces(b *cluster.Bucket) bool {
	return slices.ContainsFunc(b.Attrs, func(a cluster.Attribute) bool {
		_, ok := overflow.RefIn(a)
		return ok
	})
}

// withSettings returns a copy of a saved bucket in which each large setting has its whole value,
// joined from its pieces in the tree t.
func (r *Restore) withSettings(ctx context.Context, t repository.Tree, saved *cluster.Bucket) (*cluster.Bucket, error) {
	b := *saved
	for _, a := range saved.Attrs {
		ref, ok := overflow.RefIn(a)
		if !ok {
			continue
		}
		// Join asks for the pieces in the order of their names, which is the order of the cursor.
		next := r.Repository.Below(ctx, t, nameserver.RecordItem(ref.Prefix(b.Name)))
		value, err := ref.Join(b.Name, func(name string) ([]byte, error) {
			e, err := next()
			if err != nil {
				return nil, err
			}
			if e == nil || !bytes.Equal(e.Key, nameserver.RecordItem(name)) {
				return nil, fault.New(fault.Corrupt, "the backup lacks a piece of a setting of bucket %q", b.Name)
			}
			it, err := nameserver.DecodeItem(e.Key, e.Value)
			if err != nil {
				return nil, err
			}
			return it.Record.Value, nil
		})
		if err != nil {
			return nil, err
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, a.ID, value)
	}
	return &b, nil
}

// restoreBucket restores the record of a bucket into a new store. It can be repeated.
func (r *restorer) restoreBucket(ctx context.Context, saved *cluster.Bucket) error {
	if !hasPieces(saved) {
		return unlessExists(r.volume.createBucket(ctx, saved))
	}
	// Restore only one bucket with large settings at a time, to bound the memory for these
	// settings.
	r.largeBucket.Lock()
	defer r.largeBucket.Unlock()
	b, err := r.withSettings(ctx, r.tree, saved)
	if err != nil {
		return err
	}
	err = r.volume.createBucket(ctx, b)
	// An earlier try may have created the bucket, and then stopped before it had added all
	// settings.
	if fault.KindOf(err) == fault.Exists {
		_, later := splitSettings(b.Attrs)
		return r.volume.addSettings(ctx, b.Name, later)
	}
	return err
}

// createBucket creates a bucket, with several calls if its settings are too large for one. The
// attributes of b must have their whole values.
func (v *volume) createBucket(ctx context.Context, b *cluster.Bucket) error {
	server, err := v.NameServerOfBucket(b.Name)
	if err != nil {
		return err
	}
	first := *b
	var later []cluster.Attribute
	first.Attrs, later = splitSettings(b.Attrs)
	if _, err := server.CreateBucket(ctx, first); err != nil {
		return err
	}
	return v.addSettings(ctx, b.Name, later)
}

// splitSettings divides attributes into those that fit into the call that creates the bucket, and
// those that are set later. Only values that overflow.IsDeferred accepts come later, so a bucket
// never exists without the settings that decide about access.
func splitSettings(all []cluster.Attribute) (first, later []cluster.Attribute) {
	room := overflow.MaxDeferredBytes
	for _, a := range all {
		switch {
		case !overflow.IsDeferred(a.ID, len(a.Value)):
			first = append(first, a)
		case len(a.Value) <= room:
			first = append(first, a)
			room -= len(a.Value)
		default:
			later = append(later, a)
		}
	}
	return first, later
}

// addSettings sets attributes of a bucket, each with a call of its own.
func (v *volume) addSettings(ctx context.Context, name string, attrs []cluster.Attribute) error {
	for _, a := range attrs {
		err := v.withRetries(ctx, func() error {
			server, err := v.NameServerOfBucket(name)
			if err != nil {
				return err
			}
			b, err := server.GetBucket(ctx, name)
			if err != nil {
				return err
			}
			b.Attrs = cluster.SetAttribute(b.Attrs, a.ID, a.Value)
			_, err = server.UpdateBucket(ctx, b)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
