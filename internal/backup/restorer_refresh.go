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
// reason for a restore. So a restore also checks the versions that the store still has.
//
//  1. It reads their objects, and compares the bytes with the checksums that the object servers
//     have.
//
//     Why: a flipped bit shows only in a read. Without one, the restore would report the object as
//     unchanged.
//
//  2. It replaces only the link to a lost object. The version keeps its id, its time and its lock.
//
//  3. It does so only if the version has the same layout and the same envelope as the saved one.
//
//     Why: otherwise the saved bytes are other parts, or are encrypted with another key.

// refresh puts back the lost contents, the tags and the ACL of a version that the store still has.
// The parameter "now" is that version.
func (r *restorer) refresh(ctx context.Context, w *work, now *nameserver.Item) (Action, error) {
	// If the store's version belongs to a former owner of the bucket, give it to the present owner.
	// The method prepare has done the same for the saved version, so the two can be compared.
	if err := w.settleOwner(&now.Entry); err != nil {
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
	// No objects are passed, so the only purpose of withContents here is to skip the update in a
	// dry run or a check.
	return cmp.Or(action, Retagged), r.withContents(ctx, w, nil, func(keys cluster.Keys) error {
		_, err := keys.UpdateEntry(ctx, cluster.UpdateEntryRequest{Set: set,
			LookupRequest: cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key, Version: now.Entry.Version}})
		return err
	})
}

// changes returns the saved tags and the saved ACL, each only if the store's version has a
// different value. The parameter "now" is that version. With keepACLs, the ACL is left out.
func (r *restorer) changes(w *work, now *nameserver.Item) (set []cluster.Attribute) {
	for _, id := range [...]uint16{cluster.AttrACL, cluster.AttrTags} {
		if id == cluster.AttrACL && r.keepACLs {
			continue
		}
		if !sameAttribute(w.Entry.Attrs, now.Entry.Attrs, id) {
			set = append(set, cluster.Attribute{ID: id, Value: cluster.GetAttribute(w.Entry.Attrs, id)})
		}
	}
	return set
}

// refill repairs a version or an upload in the store, which is the parameter "now". It replaces
// each object that the store cannot read by its saved copy in w. It returns an empty action if all
// can be read.
func (r *restorer) refill(ctx context.Context, w *work, now *nameserver.Item) (action Action, err error) {
	// The saved objects fit only if they have the same sizes and the same encryption key.
	fits := slices.Equal(layoutOf(w.Item), layoutOf(now)) &&
		sameAttribute(w.Entry.Attrs, now.Entry.Attrs, cluster.AttrSSE)

	// Write the objects for the store's item and not for the saved one, because the item may have
	// moved to another storage class after the backup. Each new object id keeps the time of the old
	// id. w.wrong finds the saved blobs that are doubtful and wrong.
	target := &work{Item: now, newID: withSameTime, wrong: w.wrong}
	// i is the position of the object in the item, and so also the index of its saved copy.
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

		// Store the saved bytes as a new object. withContents sets *link to it before the callback
		// runs.
		o.blobs = w.objects[i].blobs
		q := cluster.ReplaceLinkRequest{Bucket: w.In, Key: w.Entry.Key, Old: *link}
		// The request names a version only if the link is not that of a part.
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

// withSameTime returns a new object id that has the same time as old. The time must be kept,
// because gateways work out from it who owns the object if the bucket has changed its owner.
func withSameTime(old cluster.ObjectID) cluster.ObjectID {
	lineage := relocate.LineageOf(cluster.NewObjectID())
	copy(old[len(old)-len(lineage):], lineage[:])
	return old
}

// isLost reports whether the store cannot read an object. It remembers lost objects, so that the
// writing pass need not read any object again.
func (r *restorer) isLost(ctx context.Context, o *object) (bool, error) {
	if r.lostLinks.Has(linkPair(*o.link)) {
		return true, nil
	}
	if err := r.Repository.Local.Err(); err != nil {
		return false, err
	}
	err := r.probe(ctx, o)
	if !errors.Is(err, errLost) {
		return false, err
	}
	r.lostLinks.Add(linkPair(*o.link))
	return true, nil
}

// linkPair returns a pair that identifies a link. To fit the link into the pair's 128 bits, it XORs
// the server's id into the random half of the object's id.
func linkPair(l cluster.Link) spill.Pair {
	id := l.Object[:]
	return spill.Pair{Key: binary.BigEndian.Uint64(id), Value: binary.BigEndian.Uint64(id[8:]) ^ uint64(l.Server)}
}

// probe returns errLost for an object that the store cannot read. In the writing pass it only asks
// whether the object exists, because a restore of a bucket has read it in the checking pass.
func (r *restorer) probe(ctx context.Context, o *object) error {
	if r.mode == writing {
		_, err := r.volume.sumOf(ctx, *o.link)
		return err
	}
	// Take a pair of buffers only as a semaphore, to bound the memory of concurrent reads.
	if o.size > smallBytes {
		buffers := <-r.buffers
		defer func() { r.buffers <- buffers }()
	}
	// Read and verify all bytes, and only count them for the progress bar. The buffer has room for
	// one chunk.
	return r.volume.readAll(ctx, o, make([]byte, o.bytesOf(0, 1)), func(_ int, data []byte) error {
		r.Bar.Add(int64(len(data)))
		return nil
	})
}
