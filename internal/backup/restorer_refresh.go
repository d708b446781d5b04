package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"ostor/internal/backup/spill"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"
	"ostor/nameserver"
)

// A name in the store does not prove that its object can be read, and a damaged disk is a common
// reason for a restore. So a restore also looks at the versions that the store still has.
//
//  1. It reads their objects, and compares them with the sums of their servers.
//
//     Why: a flipped bit shows only in a read. The restore would call the object unchanged.
//
//  2. It replaces only the link to a lost object. The version keeps its id, its time and its lock.
//
//  3. It does so only if the version has the same layout and the same envelope as the saved one.
//
//     Why: otherwise the saved bytes are other parts, or are encrypted with another key.

// refresh gives a version that the store has its lost contents, its tags and its ACL back.
func (r *restorer) refresh(ctx context.Context, w *work, now *nameserver.Item) (Action, error) {
	if err := w.settleOwner(&now.Entry); err != nil { // as in the saved version
		return "", err
	}
	action, err := r.refill(ctx, w, now)
	if err != nil {
		return "", err
	}
	set := r.changes(w, now)
	if len(set) == 0 || r.keepNewer {
		return cmp.Or(action, Unchanged), nil
	}
	return cmp.Or(action, Retagged), r.withContents(ctx, w, nil, func(keys cluster.Keys) error {
		_, err := keys.UpdateEntry(ctx, cluster.UpdateEntryRequest{Set: set,
			LookupRequest: cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key, Version: now.Entry.Version}})
		return err
	})
}

// changes returns the saved tags and ACL, as far as a version of the store has others.
func (r *restorer) changes(w *work, now *nameserver.Item) (set []cluster.Attribute) {
	for _, id := range [...]uint16{cluster.AttrACL, cluster.AttrTags} {
		if !sameAttribute(w.Entry.Attrs, now.Entry.Attrs, id) && (id != cluster.AttrACL || !r.keepACLs) {
			set = append(set, cluster.Attribute{ID: id, Value: cluster.GetAttribute(w.Entry.Attrs, id)})
		}
	}
	return set
}

// refill returns no action if the store can read all contents of a version, or of an upload.
func (r *restorer) refill(ctx context.Context, w *work, now *nameserver.Item) (action Action, err error) {
	fits := slices.Equal(layoutOf(w.Item), layoutOf(now)) &&
		sameAttribute(w.Entry.Attrs, now.Entry.Attrs, cluster.AttrSSE)
	target := &work{Item: now, newID: withSameTime, wrong: w.wrong} // it may have another storage class by now
	i := -1
	for link, size := range now.Objects {
		i++
		if link.Embedded() {
			continue
		}
		o := object{link: link, size: size}
		lost, err := r.isLost(ctx, &o)
		switch {
		case err != nil:
			return "", err
		case !lost:
			continue
		case !fits:
			return "", fault.Wrap(fault.Corrupt, errLost, "the backup has it in another form: delete it first")
		}
		o.blobs = w.objects[i].blobs
		q := cluster.ReplaceLinkRequest{Bucket: w.In, Key: w.Entry.Key, Old: *link}
		if len(now.Parts) == 0 {
			q.Version = now.Entry.Version
		}
		err = r.withContents(ctx, target, []object{o}, func(keys cluster.Keys) error {
			q.New = *link
			return keys.ReplaceLink(ctx, q)
		})
		if err != nil {
			return "", err
		}
		action = Refilled
	}
	return action, nil
}

// withSameTime returns a new id with the time of an old one, which can decide who owns the object.
func withSameTime(old cluster.ObjectID) cluster.ObjectID {
	lineage := relocate.LineageOf(cluster.NewObjectID())
	copy(old[len(old)-len(lineage):], lineage[:])
	return old
}

// isLost reads an object of the store, but not again in the pass that writes.
func (r *restorer) isLost(ctx context.Context, o *object) (bool, error) {
	if r.marked.Has(linkPair(*o.link)) {
		return true, nil
	}
	if err := r.Repository.Local.Err(); err != nil {
		return false, err
	}
	err := r.probe(ctx, o)
	if !errors.Is(err, errLost) {
		return false, err
	}
	r.marked.Add(linkPair(*o.link))
	return true, nil
}

// linkPair mixes the server into the random half of the object's id.
func linkPair(l cluster.Link) spill.Pair {
	id := l.Object[:]
	return spill.Pair{Key: binary.BigEndian.Uint64(id), Value: binary.BigEndian.Uint64(id[8:]) ^ uint64(l.Server)}
}

// probe returns errLost for an object that the store cannot read. The pass that writes only asks
// whether it exists, because a restore of a bucket has read it in the pass that checks.
func (r *restorer) probe(ctx context.Context, o *object) error {
	if r.mode == writing {
		_, err := r.volume.sumOf(ctx, *o.link)
		return err
	}
	if o.size > smallBytes { // this bounds the memory
		buffers := <-r.buffers
		defer func() { r.buffers <- buffers }()
	}
	return r.volume.readAll(ctx, o, make([]byte, o.bytesOf(0, 1)), func(_ int, data []byte) error {
		r.Bar.Add(int64(len(data)))
		return nil
	})
}
