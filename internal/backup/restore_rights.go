package backup

import (
	"cmp"
	"context"
	"slices"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
)

// These rules keep a restore of a bucket from giving anybody more rights than they have. A snapshot
// has the rights of its time, and somebody may have taken them away on purpose since.
//
//  1. A bucket that was given to another account returns to that account, and so does a copy of it
//     (followOwner).
//
//     Why: the former owner would get all objects back.
//
//  2. Objects go into a bucket of another account only if the operator names it with --as
//     (checkTarget).
//
//     Why: anybody can take the name of a deleted bucket, and wait for its restore.
//
//  3. Objects that go into a bucket with another owner, or with other former owners, belong to the
//     owner of that bucket (givesObjects).
//
//     Why: only the list of former owners says that an object of one of them has changed hands.
//
//  4. Objects lose their ACLs unless all that limited these ACLs applies again (restoresACLs).
//
//     Why: a public grant can be harmless behind a policy that denies it, or behind a public access
//     block. In a bucket without them, or under a prefix that the policy does not name, it would
//     publish the object.

// ofTheOwner are the settings that change when a bucket is given to another account.
var ofTheOwner = []uint16{cluster.AttrOwners, cluster.AttrACL, cluster.AttrPolicy, cluster.AttrPrincipals,
	cluster.AttrReplication}

// followOwner gives p.from the owner that it has now, or had in the last backup before its
// deletion. So a copy of it does not return the objects to a former owner.
func (r *Restore) followOwner(ctx context.Context, p *partRestore, chosen *repository.Snapshot) error {
	now, err := p.volume.getBucket(ctx, p.from.Name)
	if err != nil && fault.KindOf(err) != fault.NoBucket {
		return err
	}
	last := &now
	volume := p.volume.Volume().ID
	if now.ID == p.from.ID && cmp.Or(p.As.Bucket, now.Name) == now.Name {
		return nil
	}
	for _, name := range slices.Backward(r.Repository.Snapshots()) {
		if p.continues(last) || name.ID == chosen.Name.ID {
			break
		}
		snapshot, err := r.Repository.Snapshot(ctx, name)
		if err == nil && snapshot.Volume(volume) != nil {
			last, err = r.bucketIn(ctx, snapshot.Volume(volume).Tree, p.from.Name)
		}
		if err != nil && fault.KindOf(err) != fault.Corrupt {
			return err
		}
	}
	if !p.continues(last) || last.Owner == p.from.Owner {
		return nil
	}
	given, err := overflow.Whole(ctx, p.volume, last, ofTheOwner...)
	if err != nil {
		return err
	}
	p.from.Owner = last.Owner
	p.given = true
	for _, id := range ofTheOwner {
		p.from.Attrs = cluster.SetAttribute(p.from.Attrs, id, cluster.GetAttribute(given.Attrs, id))
	}
	return nil
}

// continues reports whether a bucket is the saved one, also if a restore has given it another id.
func (p *partRestore) continues(b *cluster.Bucket) bool {
	return b != nil && b.Name == p.from.Name && (b.ID == p.from.ID || b.Created.Equal(p.from.Created))
}

// changesOwner is false for a bucket that was given to another account, which knows its former
// owners.
func (p *partRestore) changesOwner() bool { return p.to.ID != p.from.ID && p.to.Owner != p.from.Owner }

// givesObjects also holds for a new bucket of the same account, which does not know the former
// owners.
func (p *partRestore) givesObjects() bool {
	return p.changesOwner() || p.to.ID != p.from.ID && !p.same(cluster.AttrOwners)
}

// restoresACLs is false where a saved grant could allow more than it did, or than the bucket does.
func (p *partRestore) restoresACLs() bool {
	switch {
	case p.given && p.to.ID != p.from.ID, p.givesObjects(), !p.same(cluster.AttrPublic), !p.same(cluster.AttrOwnership):
		return false
	case cluster.GetAttribute(p.from.Attrs, cluster.AttrPolicy) == nil: // nothing has denied what they grant
		return true
	}
	return cmp.Or(p.As.Prefix, p.From.Prefix) == p.From.Prefix &&
		(p.to.ID == p.from.ID || p.same(cluster.AttrPolicy) && p.same(cluster.AttrPrincipals))
}

// same reports whether the saved bucket and the target have the same value of a setting.
func (p *partRestore) same(setting uint16) bool {
	return sameAttribute(p.from.Attrs, p.to.Attrs, setting)
}
