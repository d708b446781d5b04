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

// Again returns the value of cluster.AttrReplica for a version that is tried again: PENDING, with
// the copies that it has.
func Again(value []byte) []byte { return encodeReplica(Pending, copiesOf(value)) }

// Lacking returns the destinations that have refused a version, sorted. value is the value of
// cluster.AttrReplica. A bucket on another server has its URL.
func Lacking(value []byte) (destinations []string) {
	for at, id := range copiesOf(value) {
		if id != "" || at == ofOriginal {
			continue
		}
		if at[0] == '/' {
			at = at[1:]
		}
		destinations = append(destinations, at)
	}
	slices.Sort(destinations)
	return destinations
}

// refresh sends the tags, locks and ACL of a version to a copy that exists. One of them may be the
// reason why the version is FAILED. If there is another reason, it does not send what the version
// does not have: the key of the destination may lack the rights for that.
func (v *version) refresh(ctx context.Context, c *change, copied string) error {
	has := func(id uint16) bool { return cluster.GetAttribute(c.entry.Attrs, id) != nil }
	onlyReason := len(Lacking(cluster.GetAttribute(c.entry.Attrs, cluster.AttrReplica))) == 0
	for _, u := range []struct {
		what   string
		needed bool
	}{
		{"tagging", has(cluster.AttrTags) || onlyReason},
		{"legal-hold", has(cluster.AttrLegalHold)},
		{"retention", has(cluster.AttrRetention) || onlyReason && v.locks},
		{"acl", v.keepsACL && (has(cluster.AttrACL) || onlyReason)},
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

// uncover makes the right version the current one at each destination where a late copy hides it.
func (d *delivery) uncover(ctx context.Context) {
	for i := range d.conf.Rules {
		at := d.conf.destination(d.conf.Rules[i].To.BucketName())
		first := slices.IndexFunc(d.list, func(c change) bool { return slices.Contains(c.Hides, at) })
		if first < 0 || d.mustWait(at, d.list[first].Key) {
			continue
		}
		late := &d.list[first]
		err := d.resendNewest(ctx, &d.conf.Rules[i], late)
		if err != nil {
			d.warn(late, d.conf.Rules[i].To.BucketName(), err)
		}
		if err != nil && !d.givesUp(late, err) {
			d.rest(ctx, &d.conf.Rules[i], late.Key, err)
			continue
		}
		if err != nil { // the next retry sends both versions again
			late.Failed = true
			late.Done[at] = ""
			d.r.o.Failed()
		}
		for j := range d.list {
			d.list[j].Hides = slices.DeleteFunc(d.list[j].Hides, func(s string) bool { return s == at })
		}
	}
	for i := range d.list { // nothing can be sent to a destination that no rule has any more
		d.list[i].Hides = slices.DeleteFunc(d.list[i].Hides, func(at string) bool { return !d.waits[at] })
	}
}

// resendNewest sends the newest version that the destination of a rule has, unless that one was the
// last to arrive there.
func (d *delivery) resendNewest(ctx context.Context, rule *Rule, late *change) error {
	if d.r.o.Versions == nil {
		return nil
	}
	at := d.conf.destination(rule.To.BucketName())
	for e, err := range d.r.o.Versions(ctx, late.Bucket, late.Key) {
		if err != nil {
			return err
		}
		if e.Version == d.sent[at] || e.Version == late.Version && d.sent[at].IsZero() {
			return nil
		}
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

// isThere reports whether the destination of a rule has a version, as a copy or as its original.
func (d *delivery) isThere(c *change, rule *Rule) bool {
	switch {
	case c.entry.DeleteMarker && cluster.GetAttribute(d.bucket.Attrs, cluster.AttrLifecycle) != nil:
		return false // a rule may have made it, and then it must not hide the copies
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
	for _, r := range d.conf.rulesFor(d.conf.objectOf(&c.entry)) { // its class and key can be others
		if r.To.Bucket == rule.To.Bucket {
			rule = r
		}
	}
	id, err := d.copy(ctx, rule, c)
	if err != nil && c.entry.DeleteMarker && retryPeriod(err) == final { // it was refused the first time, too
		return nil
	}
	if err != nil || c.entry.DeleteMarker || c.status() == Replica {
		return err
	}
	at := d.conf.destination(rule.To.BucketName())
	for i := range d.list {
		if other := &d.list[i]; other.Version == c.Version && other.Done[at] != "" {
			other.Done[at] = id
		}
	}
	c.copies[at] = id
	return d.r.o.SetReplica(ctx, c.Change, encodeReplica(c.status(), c.copies))
}

// objectOf returns what the rules ask about the key and the tags of a version.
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
