package replication

import (
	"context"
	"slices"

	"ostor/internal/cluster"
)

// This file has what is special about copies that are tried again (Note.Retry).
//
// Other servers order versions by their arrival, so a late copy of a noncurrent version becomes the
// current one there. Therefore the newest version that the destination had is sent once more.

// Again returns the new value of cluster.AttrReplica for a version that is retried: the status
// PENDING, with the copies that the old value lists.
func Again(value []byte) []byte { return encodeReplica(Pending, copiesOf(value)) }

// Lacking returns the destinations that have refused a version, sorted. value is the value of
// cluster.AttrReplica. A bucket of this cluster is given by its name, and a bucket on another
// server by its URL.
func Lacking(value []byte) (destinations []string) {
	for destination, id := range copiesOf(value) {
		// A destination that has refused the version is listed without a version id. The key
		// ofOriginal names the original of a replica, and is no destination.
		if id != "" || destination == ofOriginal {
			continue
		}
		// A bucket of this cluster is recorded as "/name".
		if destination[0] == '/' {
			destination = destination[1:]
		}
		destinations = append(destinations, destination)
	}
	slices.Sort(destinations)
	return destinations
}

// refresh sends the tags, locks and ACL of a FAILED version to an existing copy, because a failed
// update of one of them may be the reason for that status.
//
// If all destinations have a copy, an update must be the reason, and it may have been a removal.
// Only then does refresh also send attributes that the version does not have, such as an empty set
// of tags. Otherwise it leaves them out, because the destination's access key may lack the rights
// to set them.
func (v *version) refresh(ctx context.Context, c *change, copied string) error {
	has := func(id uint16) bool { return cluster.GetAttribute(c.entry.Attrs, id) != nil }
	// Lacking returns the destinations that have no copy.
	updateFailed := len(Lacking(cluster.GetAttribute(c.entry.Attrs, cluster.AttrReplica))) == 0
	for _, u := range []struct {
		what   string
		needed bool
	}{
		{"tagging", has(cluster.AttrTags) || updateFailed},
		{"legal-hold", has(cluster.AttrLegalHold)},
		{"retention", has(cluster.AttrRetention) || (updateFailed && v.locks)},
		{"acl", v.keepsACL && (has(cluster.AttrACL) || updateFailed)},
	} {
		if !u.needed {
			continue
		}
		if err := v.update(ctx, u.what, copied); err != nil {
			return err
		}
	}
	return nil
}

// uncover deals with destinations where the late copy of a retried version may hide a newer
// version. It sends the newest version there again, so that it becomes the current one.
func (d *delivery) uncover(ctx context.Context) {
	// The field Hides of a change lists the destinations at which its copy has arrived late. For
	// each destination, find the first such change.
	for i := range d.conf.Rules {
		rule := &d.conf.Rules[i]
		destination := d.conf.destination(rule.To.BucketName())
		first := slices.IndexFunc(d.list, func(c change) bool { return slices.Contains(c.Hides, destination) })
		if first < 0 || d.mustWait(destination, d.list[first].Key) {
			continue
		}
		late := &d.list[first]
		if err := d.resendNewest(ctx, rule, late); err != nil {
			d.warn(late, rule.To.BucketName(), err)
			if !d.givesUp(late, err) {
				d.backOff(ctx, rule, late.Key, err)
				continue
			}
			// Mark the version that has arrived late as FAILED for this destination. Its next retry
			// then sends both this version and the newest one again.
			late.Failed = true
			// An empty id says that the destination has no copy.
			late.Done[destination] = ""
			d.r.o.Failed()
		}

		// Nothing more is to be sent to this destination, so remove it from the Hides of all
		// changes.
		for j := range d.list {
			d.list[j].Hides = slices.DeleteFunc(d.list[j].Hides, func(s string) bool { return s == destination })
		}
	}

	// In Hides, keep only the destinations that must wait. Any other destination that is still
	// listed there is in no rule any more, so nothing can be sent to it.
	for i := range d.list {
		d.list[i].Hides = slices.DeleteFunc(d.list[i].Hides, func(name string) bool { return !d.waits[name] })
	}
}

// resendNewest finds the newest version of the key that the rule's destination has, and sends it
// again to make it the current version there. It sends nothing if that version was the last to
// arrive anyway. late is the change whose copy may hide it.
func (d *delivery) resendNewest(ctx context.Context, rule *Rule, late *change) error {
	if d.r.o.Versions == nil {
		return nil
	}
	// Go through the versions, the newest first, and stop at the version that was the last to
	// arrive at the destination. That is the last version that this delivery has sent there. If it
	// has sent none, it is the version of the change "late".
	destination := d.conf.destination(rule.To.BucketName())
	for e, err := range d.r.o.Versions(ctx, late.Bucket, late.Key) {
		if err != nil {
			return err
		}
		lateWasLast := e.Version == late.Version && d.sent[destination].IsZero()
		if e.Version == d.sent[destination] || lateWasLast {
			return nil
		}

		// Make up a change for this newer version, and load the version. Send it again if the
		// destination already has it.
		c := &change{Change: &cluster.Change{Kind: cluster.ChangeUpdated, Bucket: late.Bucket,
			BucketName: late.BucketName, Key: e.Key, Version: e.Version, Size: e.Size, ETag: e.ETag}}
		if err := d.read(ctx, c); err != nil {
			return err
		}
		if !c.gone && d.isThere(c, rule) {
			return d.resend(ctx, rule, c)
		}
	}
	return nil
}

// isThere reports whether the destination of a rule has the version of c: as a copy, or as the
// original if this version is a replica.
func (d *delivery) isThere(c *change, rule *Rule) bool {
	switch {
	case c.entry.DeleteMarker && cluster.GetAttribute(d.bucket.Attrs, cluster.AttrLifecycle) != nil:
		// A lifecycle rule may have made this delete marker. Such markers are not replicated, and
		// must not hide the copies.
		return false
	case c.entry.DeleteMarker:
		return slices.ContainsFunc(d.conf.rulesFor(&Object{Key: c.Key, DeleteMarker: true}),
			func(r *Rule) bool { return r.To.Bucket == rule.To.Bucket })
	case c.status() == Replica:
		bucket, _ := c.original()
		return bucket == rule.To.BucketName()
	}
	return c.copies[d.conf.destination(rule.To.BucketName())] != ""
}

// resend copies a version a second time. Later changes of its tags and locks go to the new copy.
func (d *delivery) resend(ctx context.Context, rule *Rule, c *change) error {
	// Another rule for the same destination may apply to this version, with another storage class
	// or KMS key.
	for _, r := range d.conf.rulesFor(d.conf.objectOf(&c.entry)) {
		if r.To.Bucket == rule.To.Bucket {
			rule = r
		}
	}
	id, err := d.copy(ctx, rule, c)
	// If the destination refuses a delete marker for good, it must have refused that marker the
	// first time too. So there is nothing to restore.
	if err != nil && c.entry.DeleteMarker && retryPeriod(err) == final {
		return nil
	}
	// Neither a delete marker nor a replica records the ids of its copies.
	if err != nil || c.entry.DeleteMarker || c.status() == Replica {
		return err
	}

	// Record the new copy in place of the old one, in the waiting changes and in the version.
	destination := d.conf.destination(rule.To.BucketName())
	for i := range d.list {
		if other := &d.list[i]; other.Version == c.Version && other.Done[destination] != "" {
			other.Done[destination] = id
		}
	}
	c.copies[destination] = id
	return d.r.o.SetReplica(ctx, c.Change, encodeReplica(c.status(), c.copies))
}

// objectOf returns the properties of a version by which rules select it. It includes only the tags
// that some rule filters by.
func (c *Configuration) objectOf(e *cluster.Entry) *Object {
	o := &Object{Key: e.Key, DeleteMarker: e.DeleteMarker}
	for i := range c.Rules {
		_, tags := c.Rules[i].filter()
		for _, t := range tags {
			if cluster.HasTag(cluster.GetAttribute(e.Attrs, cluster.AttrTags), t.Key, t.Value) {
				o.Tags = append(o.Tags, t)
			}
		}
	}
	return o
}
