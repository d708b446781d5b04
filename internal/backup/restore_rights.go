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
//     Why: otherwise the former owner would get all objects back.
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
//  4. Objects lose their ACLs unless every restriction on these ACLs also applies in the target
//     (restoresACLs).
//
//     Why: a public grant can be harmless behind a policy that denies it, or behind a public access
//     block. In a bucket without them, or under a prefix that the policy does not name, it would
//     publish the object.

// ofTheOwner are the settings that change when a bucket is given to another account.
var ofTheOwner = []uint16{cluster.AttrOwners, cluster.AttrACL, cluster.AttrPolicy, cluster.AttrPrincipals,
	cluster.AttrReplication}

// followOwner gives p.from the bucket's current owner. For a deleted bucket, that is the owner in
// the last snapshot before the deletion. So a restore under another name does not hand the objects
// to a former owner.
func (r *Restore) followOwner(ctx context.Context, p *partRestore, chosen *repository.Snapshot) error {
	now, err := p.volume.getBucket(ctx, p.from.Name)
	if err != nil && fault.KindOf(err) != fault.NoBucket {
		return err
	}
	last := &now
	volume := p.volume.Volume().ID
	// A restore into the very bucket that was saved uses that bucket's owner anyway.
	if now.ID == p.from.ID && cmp.Or(p.As.Bucket, now.Name) == now.Name {
		return nil
	}

	// Unless the store still has the bucket, find its last state in the snapshots that are newer
	// than the chosen one, the newest first. Skip damaged snapshots. p.continues reports whether a
	// bucket is the saved one, and not another with its name.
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

	// The bucket has changed its owner after the backup. Copy the new owner to p.from, together
	// with the settings that changed with the owner. overflow.Whole fetches those of the settings
	// that are stored outside the bucket's record.
	current, err := overflow.Whole(ctx, p.volume, last, ofTheOwner...)
	if err != nil {
		return err
	}
	p.from.Owner = last.Owner
	p.given = true
	for _, id := range ofTheOwner {
		p.from.Attrs = cluster.SetAttribute(p.from.Attrs, id, cluster.GetAttribute(current.Attrs, id))
	}
	return nil
}

// continues reports whether b is the same bucket as the saved one. A restore may have given it
// another id, but keeps its name and its time of creation.
func (p *partRestore) continues(b *cluster.Bucket) bool {
	if b == nil || b.Name != p.from.Name {
		return false
	}
	return b.ID == p.from.ID || b.Created.Equal(p.from.Created)
}

// changesOwner reports whether the target is another bucket, with another owner. It is false for
// the saved bucket itself even if that was given to another account, because a bucket keeps a list
// of its former owners.
func (p *partRestore) changesOwner() bool { return p.to.ID != p.from.ID && p.to.Owner != p.from.Owner }

// givesObjects reports whether the restored objects must belong to the owner of the target. That is
// so if the target has another owner, and also for another bucket of the same account that does not
// have the same list of former owners.
func (p *partRestore) givesObjects() bool {
	if p.to.ID == p.from.ID {
		return false
	}
	return p.changesOwner() || !p.same(cluster.AttrOwners)
}

// restoresACLs reports whether the objects keep their saved ACLs. They do not if a saved grant
// could allow more in the target than it did at the time of the backup, or more than the target
// bucket allows.
func (p *partRestore) restoresACLs() bool {
	sameBucket := p.to.ID == p.from.ID
	// Drop the ACLs if the bucket was given to another account, and the objects go into a copy of
	// it.
	if p.given && !sameBucket {
		return false
	}
	// Drop the ACLs if the objects get another owner, or if the target has other rules for public
	// access or ownership.
	if p.givesObjects() || !p.same(cluster.AttrPublic) || !p.same(cluster.AttrOwnership) {
		return false
	}
	// Without a policy, nothing has denied what the ACLs grant.
	if cluster.GetAttribute(p.from.Attrs, cluster.AttrPolicy) == nil {
		return true
	}

	// The policy may have denied what an ACL grants. So restore the ACLs only if the policy applies
	// to the restored keys in the same way, which needs an unchanged prefix.
	if cmp.Or(p.As.Prefix, p.From.Prefix) != p.From.Prefix {
		return false
	}
	if sameBucket {
		return true
	}
	// Another bucket needs the same policy, and the names in that policy must stand for the same
	// users and roles (AttrPrincipals).
	return p.same(cluster.AttrPolicy) && p.same(cluster.AttrPrincipals)
}

// same reports whether the saved bucket and the target have the same value of a setting.
func (p *partRestore) same(setting uint16) bool {
	return sameAttribute(p.from.Attrs, p.to.Attrs, setting)
}
