package replication

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ostor/gateway/changes"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// This file delivers a batch of changes to the destinations of a bucket, and records the results.

// change is a change of a key that is being delivered.
type change struct {
	*cluster.Change
	Note
	entry   cluster.Entry
	copies  Copies  // the known copies of the version
	arrival arrival // whether the last attempt's copy became the destination's current version
	gone    bool    // the version does not exist any more, or the change repeats an earlier one
	sent    bool    // all destinations have the change, or cannot get it
	ended   bool    // the version's status is stored, and the events are published
}

// delivery is the state of one call of Deliver, which handles the waiting changes of one key.
type delivery struct {
	r      *Replicator
	bucket *cluster.Bucket
	conf   *Configuration
	list   []change
	sent   map[string]cluster.VersionID // the last new version that each destination has got in this delivery
	waits  map[string]bool              // the destinations that get no more changes in this delivery

	// newest maps each destination to an index in d.list: that of the last change whose new version
	// the destination already has. After a crash, the changes before that index are delivered
	// again. They must not be sent again, because an old delete marker would hide that version.
	newest map[string]int

	last cluster.VersionID // the newest version among the changes that were handled so far
}

// Deliver implements changes.Deliverer. It sends the waiting changes of one key to their
// destinations. For each change, it returns nil if the change is finished, and otherwise an encoded
// [Note] with which the change must be delivered again.
func (r *Replicator) Deliver(ctx context.Context, b *cluster.Bucket, all []cluster.Change) ([][]byte, error) {
	conf, err := r.configurationOf(ctx, b)
	if err != nil {
		return nil, err
	}
	d := &delivery{
		r:      r,
		bucket: b,
		conf:   cmp.Or(conf, new(Configuration)),
		list:   make([]change, len(all)),
		sent:   map[string]cluster.VersionID{},
		waits:  map[string]bool{},
		newest: map[string]int{},
	}

	// Load the stored state and the version of each change.
	for i := range all {
		c := &d.list[i]
		c.Change = &all[i]
		if len(c.Change.Note) > 0 && json.Unmarshal(c.Change.Note, &c.Note) != nil {
			return nil, fault.New(fault.Corrupt, "the note of a change of %q is malformed", c.Key)
		}
		if err := d.read(ctx, c); err != nil {
			return nil, err
		}
		// A new version that already has copies was sent by an earlier delivery. Note for each
		// destination the last such change, so that earlier changes are not sent there again.
		if c.Kind == cluster.ChangeCreated {
			for destination := range c.copies {
				d.newest[destination] = i
			}
		}
	}

	// Send the changes in their order. Then make sure that no late copy hides a newer version.
	for i := range d.list {
		d.advance(ctx, i)
	}
	d.uncover(ctx)

	// Return the state of each change that must be delivered again.
	notes := make([][]byte, len(all))
	for i := range d.list {
		if c := &d.list[i]; !d.end(ctx, c) {
			notes[i] = c.Note.Encode()
		}
	}
	return notes, nil
}

// configurationOf returns the replication configuration of a bucket, or nil if it has none.
func (r *Replicator) configurationOf(ctx context.Context, b *cluster.Bucket) (*Configuration, error) {
	value := cluster.GetAttribute(b.Attrs, cluster.AttrReplication)
	switch {
	case value == nil:
		return nil, nil
	case r.o.Configuration != nil:
		return r.o.Configuration(ctx, b)
	}
	return Decode(value)
}

// advance sends the change with index i in d.list to the destinations that can get it now, and
// finishes the change if all destinations have it.
func (d *delivery) advance(ctx context.Context, i int) {
	c := &d.list[i]
	// For an update, read the version again, because earlier changes of this delivery may have made
	// copies of it meanwhile.
	if c.Kind == cluster.ChangeUpdated {
		if err := d.read(ctx, c); err != nil {
			const noDestination = ""
			d.warn(c, noDestination, err)
			d.postpone()
			return
		}
	}
	// A version that is older than its rule needs no copy if an earlier change is copying it.
	if c.Old && d.unfinished(c) != nil {
		c.gone = true
	}
	if c.gone {
		return
	}
	c.sent = d.deliver(ctx, c, i)
	d.end(ctx, c) // finish the change at once, so that little is repeated after a crash
	if c.Version.Compare(d.last) > 0 {
		d.last = c.Version
	}
}

// postpone stops sending to all destinations until the next delivery, so that later changes cannot
// overtake one that has failed.
func (d *delivery) postpone() {
	for i := range d.conf.Rules {
		d.waits[d.conf.destination(d.conf.Rules[i].To.BucketName())] = true
	}
}

// read loads the version of a change into c.entry, and the known copies of that version into
// c.copies. If the version does not exist any more, read sets c.gone and returns nil. If read
// returns an error, c.entry and c.copies are not valid.
func (d *delivery) read(ctx context.Context, c *change) (err error) {
	c.entry, err = d.r.o.Entry(ctx, c.Change)
	c.gone = fault.KindOf(err) == fault.NotFound
	if c.gone {
		return nil
	}
	// Any other error of Entry stays in err, and the last line returns it. The steps in between run
	// even after such an error, and change only c.copies.
	c.copies = Copies{}
	status := cluster.GetAttribute(c.entry.Attrs, cluster.AttrReplica)
	if err := fault.CheckValue("the replication status", status, format); err != nil {
		return err // the change waits for a gateway whose release can read this status
	}
	maps.Copy(c.copies, copiesOf(status))
	// The replication status of the version lists the copies only once all of them are made. Until
	// then, take the copies from the earlier change that is still making them.
	if first := d.unfinished(c); first != nil {
		maps.Copy(c.copies, first.Done)
	}
	return err // the error of Entry, or nil
}

// unfinished returns an earlier change of this delivery that is still copying the version of c, or
// nil. It returns nil unless c refers to a version that existed before, as an update or a retry
// does.
func (d *delivery) unfinished(c *change) *change {
	if c.Kind != cluster.ChangeUpdated {
		return nil
	}
	for i := range d.list {
		other := &d.list[i]
		if other == c {
			break
		}
		// A change without Update copies the version itself. Skip one whose version is gone, or
		// whose status is stored already.
		copiesSameVersion := other.Version == c.Version && other.Update == ""
		if copiesSameVersion && !other.gone && !other.ended {
			return other
		}
	}
	return nil
}

// deliver sends c, the change with index i in d.list, to the destinations that do not have it. It
// reports whether all destinations have it afterwards.
func (d *delivery) deliver(ctx context.Context, c *change, i int) bool {
	// In two cases there is nothing left to do. The version is older than its rule, and an earlier
	// change has already copied it. Or the version is to be retried, but an earlier change has
	// cleared its status.
	alreadyCopied := c.Old && c.status() == Completed
	nothingToRetry := c.Retry && c.status() == 0
	if alreadyCopied || nothingToRetry {
		c.gone = true
		return true
	}

	// A version that is older than its rule must not be copied once a newer version has been,
	// because its copy would hide the newer one. Clear the old version's status instead, unless
	// that is FAILED.
	if c.Old && !c.Retry {
		overtaken, err := d.isOvertaken(ctx, c)
		if err != nil {
			const noDestination = ""
			d.warn(c, noDestination, err)
			return false
		}
		if overtaken {
			// Setting c.gone takes the change out of the queue. If the status cannot be cleared,
			// the change stays queued.
			if c.entry.DeleteMarker || c.status() == Failed {
				c.gone = true
			} else {
				const noStatus = 0
				c.gone = d.store(ctx, c, noStatus, nil)
			}
			return false
		}
	}

	// Send the change to each destination that still lacks it.
	if c.Done == nil {
		c.Done = Copies{}
	}
	all := true
	for _, rule := range d.rulesFor(c) {
		destination := d.conf.destination(rule.To.BucketName())
		if _, done := c.Done[destination]; done {
			continue
		}
		// After a crash, skip a version or delete marker if the destination has it, or has a later
		// version. d.newest has the index of the last change that each destination has got.
		newest, ok := d.newest[destination]
		delivered := ok && i <= newest
		if delivered && c.Update == "" && !c.Retry {
			c.Done[destination] = c.copies[destination]
			continue
		}
		if d.mustWait(destination, c.Key) || !d.attempt(ctx, rule, c) {
			all = false
			d.noteLate(c, rule)
		}
	}

	// An update of tags or locks stays in the queue until its version has been copied to all
	// destinations. A destination may already have a copy from an attempt whose reply was lost. It
	// would ignore the new tags and locks when that copy is sent again.
	if first := d.unfinished(c); first != nil && !first.sent {
		return false
	}
	return all
}

// attempt sends a change to the destination of a rule. It returns true if the destination has the
// change now or will never get it, and false if the change must be retried.
func (d *delivery) attempt(ctx context.Context, rule *Rule, c *change) bool {
	to := rule.To.BucketName()
	destination := d.conf.destination(to)
	c.arrival = arrivedUnordered
	id, err := d.copy(ctx, rule, c)
	// The read of the original may have failed because somebody has deleted the version.
	if isUnreadable(err) {
		if _, missing := d.r.o.Entry(ctx, c.Change); fault.KindOf(missing) == fault.NotFound {
			c.gone = true
			return true
		}
	}

	// After a failure, wait for a retry or give up. Count a final outcome, and add its events.
	if err != nil {
		d.warn(c, to, err)
		if !d.givesUp(c, err) {
			d.backOff(ctx, rule, c.Key, err)
			return false
		}
		d.r.o.Failed()
		d.addEvent(c, rule, changes.ReplicationFailed, reasonOf(err))
		c.Failed = true
	} else {
		const noReason = ""
		d.r.o.Copied(c.Size, d.r.o.Clock().Sub(c.Time))
		d.addEvent(c, rule, changes.Replicated, noReason)
		if d.isLate(c, rule) {
			d.addEvent(c, rule, changes.ReplicatedLate, noReason)
		}
	}

	// The destination is done with this change. Record the id of its copy, which is "" if it has
	// none. The copy may also come from an earlier attempt (c.Made) or an earlier change
	// (c.copies).
	id = cmp.Or(id, c.Made[destination])
	delete(c.Made, destination)
	c.Done[destination] = cmp.Or(id, c.copies[destination])

	// Record whether a new copy has become the destination's current version, and so may hide a
	// newer version. Neither is the case if the destination has said that it has a newer version.
	if c.arrival == arrivedBehind {
		return true
	}
	// A copy with an id has arrived even if a later step has failed. A retry for a destination that
	// already had a copy has only sent attributes.
	arrived := err == nil || id != ""
	onlyRefreshed := c.Retry && c.copies[destination] != ""
	if arrived && c.Update == "" && !onlyRefreshed {
		d.sent[destination] = c.Version
		// The retried copy of a noncurrent version may hide a newer one. The method uncover
		// corrects that later.
		if c.Retry && !c.entry.Latest {
			c.Hides = append(c.Hides, destination)
		}
	}
	return true
}

// end stores the version's status if the change was sent to all destinations, and publishes the
// change's events. It reports whether the change is finished, and need not be delivered again.
func (d *delivery) end(ctx context.Context, c *change) bool {
	if c.ended {
		return true
	}
	done := false
	switch {
	case len(c.Hides) > 0:
		// The version's copy may hide a newer version at a destination. The change must stay in the
		// queue until that is corrected.
	case c.gone: // the version was deleted, or needs no copy
		done = true
	case c.sent:
		done = d.storeResult(ctx, c)
	}
	published := d.publishEvents(ctx, c)
	c.ended = done && published
	return c.ended
}

// storeResult stores the replication status of a version after its change was sent to all
// destinations. It returns false if the status could not be stored.
func (d *delivery) storeResult(ctx context.Context, c *change) bool {
	if c.entry.DeleteMarker {
		return true // a delete marker has no attribute for a status
	}

	// An update of tags, locks or the ACL changes the version's status only if the update has
	// failed. It never changes the status of a replica.
	if c.Update != "" {
		if !c.Failed || c.status() == Replica {
			return true
		}
		// If an earlier change is still copying the version, let that change store the status.
		if first := d.unfinished(c); first != nil {
			first.Failed = true
			return true
		}
		return d.store(ctx, c, Failed, c.copies)
	}

	// Only a retry, or the copy of a version that is older than its rule, can clear the status
	// FAILED. Both have c.Old set.
	staysFailed := c.status() == Failed && !c.Old
	// c.Done lists the destinations that have got the change, or cannot get it. The list is stored
	// with the status.
	switch {
	case c.Failed || staysFailed:
		return d.store(ctx, c, Failed, c.Done)
	case len(c.Done) == 0: // the rule was removed meanwhile
		const noStatus = 0
		return d.store(ctx, c, noStatus, nil)
	}
	return d.store(ctx, c, Completed, c.Done)
}

// isOvertaken reports whether a destination may already have a newer version of the key than the
// one that c is about to copy. That newer version must stay the current one there.
func (d *delivery) isOvertaken(ctx context.Context, c *change) (bool, error) {
	if c.entry.Latest {
		return false, nil
	}
	// An earlier change of this delivery has handled a newer version.
	if c.Version.Compare(d.last) < 0 {
		return true, nil
	}

	// Check whether the key's current version has any copies. For a Change that names no version,
	// Entry returns the current version.
	newest, err := d.r.o.Entry(ctx, &cluster.Change{Bucket: c.Bucket, Key: c.Key})
	if fault.KindOf(err) == fault.NotFound {
		return false, nil
	}
	// Any other error of Entry is returned here, and the first result then means nothing.
	return len(copiesOf(cluster.GetAttribute(newest.Attrs, cluster.AttrReplica))) > 0, err
}

// status returns the stored replication status of the change's version, or 0 if it has none.
func (c *change) status() Status {
	return StatusOf(cluster.GetAttribute(c.entry.Attrs, cluster.AttrReplica))
}

// store stores the status of a version, and reports whether that has succeeded. After a failure it
// postpones the later versions of the key. Otherwise, after a crash, their stored status would
// suggest that this version needs no copy any more.
func (d *delivery) store(ctx context.Context, c *change, s Status, copies Copies) bool {
	err := d.r.o.SetReplica(ctx, c.Change, encodeReplica(s, copies))
	if err != nil && fault.KindOf(err) != fault.NotFound {
		const noDestination = ""
		d.warn(c, noDestination, err)
		d.postpone()
		return false
	}
	return true
}

// addEvent queues an event in the change for later publication, if the bucket has a notification
// rule for it. Updates of tags and locks cause no events.
func (d *delivery) addEvent(c *change, rule *Rule, name, reason string) {
	if c.Update == "" && d.r.o.Wants(d.bucket, name, c.Key) {
		c.Events = append(c.Events, changes.Note{Event: name,
			Copy: &changes.Copy{Rule: rule.ID, Bucket: rule.To.Bucket, Reason: reason}})
	}
}

// isLate reports whether a destination with ReplicationTime has waited too long for a change.
func (d *delivery) isLate(c *change, rule *Rule) bool {
	t := rule.To.Time
	return t != nil && t.Status == enabled && d.r.o.Clock().Sub(c.Time) > slaMinutes*time.Minute
}

// noteLate adds the event that a rule has missed its ReplicationTime, once for each change and
// rule.
func (d *delivery) noteLate(c *change, rule *Rule) {
	if d.isLate(c, rule) && !slices.Contains(c.Late, rule.ID) {
		c.Late = append(c.Late, rule.ID)
		const noReason = ""
		d.addEvent(c, rule, changes.ReplicationLate, noReason)
	}
}

// publishEvents publishes the pending events of a change. It reports whether that has succeeded.
func (d *delivery) publishEvents(ctx context.Context, c *change) bool {
	if len(c.Events) == 0 {
		return true
	}
	err := d.r.o.Tell(ctx, c.Change, c.Events)
	if err != nil && fault.KindOf(err) != fault.NotFound {
		const noDestination = ""
		d.warn(c, noDestination, err)
		return false
	}
	c.Events = nil
	return true
}

// copyOf returns the id of the copy that the change's version has at the destination of a rule, or
// "" if it has no copy there. If the version is a replica, and the rule replicates modifications
// back to the bucket of its original, that original counts as the copy.
func (d *delivery) copyOf(c *change, rule *Rule) string {
	if c.status() != Replica {
		return c.copies[d.conf.destination(rule.To.BucketName())]
	}
	bucket, id := c.original()
	if bucket != rule.To.BucketName() || rule.Source == nil || !rule.Source.Modification.on() {
		return ""
	}
	return id
}

// original returns the bucket and the version id of the original of a replica.
func (c *change) original() (bucket, id string) {
	bucket, id, _ = strings.Cut(c.copies[ofOriginal], "/")
	return bucket, id
}

// rulesFor returns the rules whose destinations must get a change. An update of tags, locks or the
// ACL goes to each destination that has a copy of the version.
func (d *delivery) rulesFor(c *change) (rules []*Rule) {
	// c.Update names the subresource that has changed, such as "tagging". It is empty if the change
	// is about the version itself, so that the filters of the rules decide.
	if c.Update == "" {
		return d.conf.rulesFor(&Object{Key: c.Key, Tags: c.Tags, KMS: c.KMS, DeleteMarker: c.entry.DeleteMarker})
	}
	for i := range d.conf.Rules {
		rule := &d.conf.Rules[i]
		if c.Update == "acl" && !d.conf.keepsACL(rule) {
			continue
		}
		if d.copyOf(c, rule) != "" && rule.Status == enabled {
			rules = append(rules, rule)
		}
	}
	return rules
}

// isOutside reports whether the destination of a rule is on another server.
func (c *Configuration) isOutside(r *Rule) bool { return c.Targets[r.To.BucketName()].Endpoint != "" }

// keepsACL reports whether the copies that a rule makes get the ACL of their original. Copies on
// another server do not get the ACL, because that server has other users. Neither do copies that
// the rule gives to the destination's owner.
func (c *Configuration) keepsACL(r *Rule) bool { return !c.isOutside(r) && r.To.Translation == nil }

// destination returns the name under which [Note] and [Copies] record a destination bucket:
// "/bucket" in this cluster, and "endpoint/bucket" on another server.
func (c *Configuration) destination(bucket string) string {
	return c.Targets[bucket].Endpoint + "/" + bucket
}

// warn logs an error of a change, and keeps it for [Replicator.Trouble]. The parameter "to" is the
// destination bucket, or "" for an error of the store itself.
func (d *delivery) warn(c *change, to string, err error) {
	r := d.r
	r.o.Logger.Warn("cannot replicate a version", "bucket", c.BucketName, "key", c.Key, "version", c.Version.String(),
		"destination", to, logkey.Error, err)

	// Choose the field in which the failure is kept, and the cause that ostor status will give for
	// it.
	last := &r.failure
	what := "copy from bucket "
	switch {
	case to == "": // there is no destination, because the source store itself has failed
	case d.conf.Targets[to].Endpoint == "": // the destination is a bucket of this store
		last = &r.localFailure
		what = LocalTrouble
		err = worker.Because(worker.CauseCustomer, err)
	default:
		err = worker.Because(worker.CauseDestination, err)
	}
	last.Store(&failure{fmt.Errorf("%s%s to %s: %w", what, c.BucketName, to, err), r.o.Clock()})
}

// LocalTrouble is the beginning of the error text from [Replicator.Trouble] if the destination is a
// bucket of this store. The bucket's owner can cause such an error with a policy or a quota. The
// status command of release 0.5.0 relies on this text.
const LocalTrouble = "local copy from bucket "
