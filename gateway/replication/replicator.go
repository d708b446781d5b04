package replication

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/gateway/changes"
	"ostor/gateway/s3"
	"ostor/internal/base/outbound"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/s3client"
)

// Options of New. All are required, except Versions and Configuration.
type Options struct {
	// Local carries out requests in this cluster for the owner of a bucket.
	Local func(ctx context.Context, owner cluster.UserID) (http.RoundTripper, error)
	// Secret decrypts the secret of a target.
	Secret func(ctx context.Context, t *Target) (string, error)
	// Entry returns the version of a change, and SetReplica stores its cluster.AttrReplica. Both
	// return fault.NotFound when the version does not exist any more.
	Entry      func(ctx context.Context, c *cluster.Change) (cluster.Entry, error)
	SetReplica func(ctx context.Context, c *cluster.Change, value []byte) error
	// Versions lists the versions of a key, the newest first. Changes with Note.Retry need it.
	Versions func(ctx context.Context, bucket cluster.BucketID, key string) iter.Seq2[*cluster.Entry, error]
	// Configuration returns the configuration of a bucket, or nil if it has none. Nobody modifies
	// the result. Without this option, the configuration must be in the record of the bucket.
	Configuration func(ctx context.Context, b *cluster.Bucket) (*Configuration, error)
	// Wants returns whether a bucket has a rule for an event, and Tell makes events of a change.
	Wants func(b *cluster.Bucket, event, key string) bool
	Tell  func(ctx context.Context, c *cluster.Change, events []changes.Note) error
	// LocalTargets returns whether targets can have private addresses.
	LocalTargets func() bool
	Clock        func() time.Time
	Logger       *slog.Logger
	// Copied is called for each change that a destination has got, with the size of the version and
	// the time since the change.
	Copied func(bytes int64, delay time.Duration)
	// Failed is called for each change that a destination will not get.
	Failed func()
}

// Replicator copies changes to their destinations.
type Replicator struct {
	o         Options
	transport http.RoundTripper

	resting     expiringSet // destinations that do not answer
	restingKeys expiringSet // keys whose last copy to a destination has failed
	encrypting  expiringSet // destinations that have passed checkEncryption
	keepingKeys expiringSet // destinations with a kind of key that has passed checkKey

	failure, localFailure atomic.Pointer[failure] // the last ones: see LocalTrouble
}

const (
	dialTimeout = 10 * time.Second
	// idleTimeout is shorter than the idle timeout of servers. If a server closes a connection
	// while a request begins, the request fails.
	idleTimeout = 4 * time.Second
)

// New returns a Replicator.
func New(o Options) *Replicator {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.Proxy = nil // it would connect to any address
	t.DialContext = (&net.Dialer{Timeout: dialTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		if outbound.IsPrivate(address) && !o.LocalTargets() {
			return fault.New(fault.Denied, "replication to the private address %s is not allowed", address)
		}
		return nil
	}}).DialContext
	t.DisableCompression = true
	t.IdleConnTimeout = idleTimeout
	return &Replicator{o: o, transport: t}
}

// Note is stored with a change that waits.
type Note struct {
	Tags   []s3.Tag       `json:"tags,omitempty"` // of the new version
	KMS    bool           `json:"kms,omitempty"`
	Update string         `json:"update,omitempty"` // subresource that was changed, such as "tagging"
	Old    bool           `json:"old,omitempty"`    // the version was made before the rule
	Done   Copies         `json:"done,omitempty"`   // destinations that have the change, or cannot get it
	Failed bool           `json:"failed,omitempty"` // one of them has refused it
	Late   []string       `json:"late,omitempty"`   // rules with ReplicationTime that have taken too long
	Events []changes.Note `json:"events,omitempty"` // that nobody has heard of yet

	// Retry says that the version has failed before. Old is set, too.
	Retry bool `json:"retry,omitempty"`
	// Hides has the destinations where the copy may hide a newer version.
	Hides []string `json:"hides,omitempty"`
	// Made has the copies that exist, but may lack the tags or locks of their upload.
	Made Copies `json:"made,omitempty"`
	// Doubted is since when the attempts fail with errors that may not pass.
	Doubted time.Time `json:"doubted,omitzero"`
}

// Encode returns the note as it is stored.
func (n *Note) Encode() []byte {
	b, err := json.Marshal(n)
	if err != nil {
		panic(err) // it has only strings
	}
	return b
}

// maxNotedTags is the size of keys and values up to which a note has all tags of its version.
const maxNotedTags = 256

// Shorten removes the tags for which no rule asks from a note with large tags. Ten tags can be
// larger than cluster.MaxNoteBytes. c is nil if the bucket has no rules.
func (n *Note) Shorten(c *Configuration) {
	size := 0
	for _, t := range n.Tags {
		size += len(t.Key) + len(t.Value)
	}
	if size <= maxNotedTags {
		return
	}
	n.Tags = slices.DeleteFunc(n.Tags, func(t s3.Tag) bool {
		return c == nil || !slices.ContainsFunc(c.Rules, func(r Rule) bool {
			_, asked := r.filter()
			return slices.Contains(asked, t)
		})
	})
}

// change is a change of a key that is being delivered.
type change struct {
	*cluster.Change
	Note
	entry   cluster.Entry
	copies  Copies  // of the version
	arrival arrival // of the copy that the last attempt has made
	gone    bool    // the version does not exist any more, or the change repeats an earlier one
	sent    bool    // all destinations have the change, or cannot get it
	ended   bool    // its status is stored, and its events are made
}

// delivery has what the changes of one key share.
type delivery struct {
	r      *Replicator
	bucket *cluster.Bucket
	conf   *Configuration
	list   []change
	sent   map[string]cluster.VersionID // the last new version that a destination has got in this delivery
	waits  map[string]bool              // destinations that do not have an earlier change
	// newest has the last new version that a destination has got. After a crash, the changes before
	// it come again, but must not be repeated: an old delete marker would hide this version.
	newest map[string]int
	last   cluster.VersionID // newest version of the changes so far
}

// Deliver implements changes.Deliverer.
func (r *Replicator) Deliver(ctx context.Context, b *cluster.Bucket, all []cluster.Change) ([][]byte, error) {
	conf, err := r.configurationOf(ctx, b)
	if err != nil {
		return nil, err
	}
	d := &delivery{r: r, bucket: b, conf: cmp.Or(conf, new(Configuration)), list: make([]change, len(all)),
		sent: map[string]cluster.VersionID{}, waits: map[string]bool{}, newest: map[string]int{}}
	for i := range all {
		c := &d.list[i]
		c.Change = &all[i]
		if len(c.Change.Note) > 0 && json.Unmarshal(c.Change.Note, &c.Note) != nil {
			return nil, fault.New(fault.Corrupt, "the note of a change of %q is malformed", c.Key)
		}
		if err := d.read(ctx, c); err != nil {
			return nil, err
		}
		if c.Kind == cluster.ChangeCreated {
			for at := range c.copies {
				d.newest[at] = i
			}
		}
	}
	for i := range d.list {
		d.advance(ctx, i)
	}
	d.uncover(ctx)
	notes := make([][]byte, len(all))
	for i := range d.list {
		if c := &d.list[i]; !d.end(ctx, c) {
			notes[i] = c.Note.Encode()
		}
	}
	return notes, nil
}

// configurationOf returns nil for a bucket without a configuration.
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

// advance takes change i as far as it gets now.
func (d *delivery) advance(ctx context.Context, i int) {
	c := &d.list[i]
	if c.Kind == cluster.ChangeUpdated { // the changes before it may have made the copies
		if err := d.read(ctx, c); err != nil {
			d.warn(c, "", err)
			d.postpone()
			return
		}
	}
	if c.Old && d.unfinished(c) != nil {
		c.gone = true
	}
	if c.gone {
		return
	}
	c.sent = d.deliver(ctx, c, i)
	d.end(ctx, c) // at once, so that a crash repeats little
	if c.Version.Compare(d.last) > 0 {
		d.last = c.Version
	}
}

// postpone lets the remaining changes wait for the next delivery, so that they overtake nothing.
func (d *delivery) postpone() {
	for i := range d.conf.Rules {
		d.waits[d.conf.destination(d.conf.Rules[i].To.BucketName())] = true
	}
}

// read reads the version of a change.
func (d *delivery) read(ctx context.Context, c *change) (err error) {
	c.entry, err = d.r.o.Entry(ctx, c.Change)
	c.gone = fault.KindOf(err) == fault.NotFound
	if c.gone {
		return nil
	}
	c.copies = Copies{}
	status := cluster.GetAttribute(c.entry.Attrs, cluster.AttrReplica)
	if err := fault.CheckValue("the replication status", status, format); err != nil {
		return err // the change waits for a gateway that can read it
	}
	maps.Copy(c.copies, copiesOf(status))
	if first := d.unfinished(c); first != nil { // the version learns of its copies when it has all
		maps.Copy(c.copies, first.Done)
	}
	return err
}

// unfinished returns an earlier change that is still copying the version of c, or nil.
func (d *delivery) unfinished(c *change) *change {
	if c.Kind != cluster.ChangeUpdated {
		return nil
	}
	for i := range d.list {
		other := &d.list[i]
		if other == c {
			break
		}
		if other.Version == c.Version && other.Update == "" && !other.gone && !other.ended {
			return other
		}
	}
	return nil
}

// deliver sends change i to the destinations that do not have it. It reports whether all have it
// now.
func (d *delivery) deliver(ctx context.Context, c *change, i int) bool {
	if c.Old && c.status() == Completed || c.Retry && c.status() == 0 { // an earlier change has ended it
		c.gone = true
		return true
	}
	if c.Old && !c.Retry {
		overtaken, err := d.isOvertaken(ctx, c)
		if err != nil {
			d.warn(c, "", err)
			return false
		}
		if overtaken {
			c.gone = c.entry.DeleteMarker || c.status() == Failed || d.store(ctx, c, 0, nil)
			return false
		}
	}
	if c.Done == nil {
		c.Done = Copies{}
	}
	all := true
	for _, rule := range d.rulesFor(c) {
		at := d.conf.destination(rule.To.BucketName())
		if _, done := c.Done[at]; done {
			continue
		}
		if newest, ok := d.newest[at]; ok && i <= newest && c.Update == "" && !c.Retry {
			c.Done[at] = c.copies[at]
			continue
		}
		if d.mustWait(at, c.Key) || !d.attempt(ctx, rule, c) {
			all = false
			d.late(c, rule)
		}
	}

	// An update waits until its version has all copies. A destination may have its copy from an
	// attempt whose reply was lost, and would ignore the new tags and locks in the repeat.
	if first := d.unfinished(c); first != nil && !first.sent {
		return false
	}
	return all
}

// attempt sends a change to the destination of a rule. It reports whether that has the change now,
// or will never get it.
func (d *delivery) attempt(ctx context.Context, rule *Rule, c *change) bool {
	to := rule.To.BucketName()
	at := d.conf.destination(to)
	c.arrival = arrivedUnordered
	id, err := d.copy(ctx, rule, c)
	if isUnreadable(err) {
		if _, missing := d.r.o.Entry(ctx, c.Change); fault.KindOf(missing) == fault.NotFound {
			c.gone = true
			return true
		}
	}
	if err != nil {
		d.warn(c, to, err)
		if !d.givesUp(c, err) {
			d.rest(ctx, rule, c.Key, err)
			return false
		}
		d.r.o.Failed()
		d.event(c, rule, changes.ReplicationFailed, reasonOf(err))
		c.Failed = true
	} else {
		d.r.o.Copied(c.Size, d.r.o.Clock().Sub(c.Time))
		d.event(c, rule, changes.Replicated, "")
		if d.isLate(c, rule) {
			d.event(c, rule, changes.ReplicatedLate, "")
		}
	}
	id = cmp.Or(id, c.Made[at])
	delete(c.Made, at)
	c.Done[at] = cmp.Or(id, c.copies[at])
	if c.arrival == arrivedBehind { // it hides nothing
		return true
	}
	if arrived := err == nil || id != ""; arrived && c.Update == "" && (!c.Retry || c.copies[at] == "") {
		d.sent[at] = c.Version
		if c.Retry && !c.entry.Latest {
			c.Hides = append(c.Hides, at)
		}
	}
	return true
}

// end stores the status of a change that was sent, and makes its events. It reports whether the
// change need not come again.
func (d *delivery) end(ctx context.Context, c *change) bool {
	if c.ended {
		return true
	}
	done := len(c.Hides) == 0 && (c.gone || c.sent && d.storeResult(ctx, c))
	c.ended = d.tell(ctx, c) && done
	return c.ended
}

// storeResult stores the status that follows from a change. It reports whether that has succeeded.
func (d *delivery) storeResult(ctx context.Context, c *change) bool {
	switch {
	case c.entry.DeleteMarker: // it has no attributes
		return true
	case c.Update != "" && (!c.Failed || c.status() == Replica):
		return true
	case c.Update != "":
		if first := d.unfinished(c); first != nil {
			first.Failed = true
			return true
		}
		return d.store(ctx, c, Failed, c.copies)
	case c.Failed || c.status() == Failed && !c.Old:
		return d.store(ctx, c, Failed, c.Done)
	case len(c.Done) == 0: // the rule was removed meanwhile
		return d.store(ctx, c, 0, nil)
	}
	return d.store(ctx, c, Completed, c.Done)
}

// isOvertaken reports whether a destination may have a newer version than the old one of a change.
// That must stay the newest.
func (d *delivery) isOvertaken(ctx context.Context, c *change) (bool, error) {
	if c.entry.Latest || c.Version.Compare(d.last) < 0 {
		return !c.entry.Latest, nil
	}
	newest, err := d.r.o.Entry(ctx, &cluster.Change{Bucket: c.Bucket, Key: c.Key})
	if fault.KindOf(err) == fault.NotFound {
		return false, nil
	}
	return len(copiesOf(cluster.GetAttribute(newest.Attrs, cluster.AttrReplica))) > 0, err
}

func (c *change) status() Status {
	return StatusOf(cluster.GetAttribute(c.entry.Attrs, cluster.AttrReplica))
}

// store stores the status of a version. It reports whether that has succeeded. If not, the later
// versions wait: after a crash, their status would say that this one needs no copy any more.
func (d *delivery) store(ctx context.Context, c *change, s Status, copies Copies) bool {
	err := d.r.o.SetReplica(ctx, c.Change, encodeReplica(s, copies))
	if err != nil && fault.KindOf(err) != fault.NotFound {
		d.warn(c, "", err)
		d.postpone()
		return false
	}
	return true
}

// event adds an event about a new version, if somebody wants it.
func (d *delivery) event(c *change, rule *Rule, name, reason string) {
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

func (d *delivery) late(c *change, rule *Rule) {
	if d.isLate(c, rule) && !slices.Contains(c.Late, rule.ID) {
		c.Late = append(c.Late, rule.ID)
		d.event(c, rule, changes.ReplicationLate, "")
	}
}

// tell makes the events of a change. It reports whether that has succeeded.
func (d *delivery) tell(ctx context.Context, c *change) bool {
	if len(c.Events) == 0 {
		return true
	}
	err := d.r.o.Tell(ctx, c.Change, c.Events)
	if err != nil && fault.KindOf(err) != fault.NotFound {
		d.warn(c, "", err)
		return false
	}
	c.Events = nil
	return true
}

// copyOf returns the version id that a version has at the destination of a rule, "" if it is not
// there. The copy of a replica can be its original.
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

// rulesFor returns the rules for a change. Updates go to all copies of their version.
func (d *delivery) rulesFor(c *change) (rules []*Rule) {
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

// keepsACL reports whether copies have the ACL of their original. Other servers have other users.
func (c *Configuration) keepsACL(r *Rule) bool { return !c.isOutside(r) && r.To.Translation == nil }

// destination names a destination: a bucket, with its server if that is another one.
func (c *Configuration) destination(bucket string) string {
	return c.Targets[bucket].Endpoint + "/" + bucket
}

func (d *delivery) warn(c *change, to string, err error) {
	r := d.r
	r.o.Logger.Warn("cannot replicate a version", "bucket", c.BucketName, "key", c.Key, "version", c.Version.String(),
		"destination", to, logkey.Error, err)
	last := &r.failure
	what := "copy from bucket "
	switch {
	case to == "": // the store itself has failed
	case d.conf.Targets[to].Endpoint == "":
		last = &r.localFailure
		what = LocalTrouble
		err = worker.Because(worker.CauseCustomer, err)
	default:
		err = worker.Because(worker.CauseDestination, err)
	}
	last.Store(&failure{fmt.Errorf("%s%s to %s: %w", what, c.BucketName, to, err), r.o.Clock()})
}

// LocalTrouble begins the text of [Replicator.Trouble] if the destination is a bucket of this
// store. Its owner can cause that with a policy or a quota. The status of 0.5.0 relies on this
// text.
const LocalTrouble = "local copy from bucket "

// failure is a copy that has failed.
type failure struct {
	err error
	at  time.Time
}

// Trouble returns the error of the last copy that has failed, or nil if that was long enough ago
// for a retry to have failed again. A local copy hides no other.
func (r *Replicator) Trouble() error {
	for _, f := range []*failure{r.failure.Load(), r.localFailure.Load()} {
		if f != nil && r.o.Clock().Sub(f.at) < 3*cluster.TakenFor {
			return f.err
		}
	}
	return nil
}

// source and target return the buckets of a copy.
func (r *Replicator) source(ctx context.Context, b *cluster.Bucket, name string) (*bucket, error) {
	t, err := r.o.Local(ctx, b.Owner)
	if err != nil {
		return nil, err
	}
	return &bucket{&s3client.Client{Send: t.RoundTrip}, name}, nil
}

func (r *Replicator) target(ctx context.Context, b *cluster.Bucket, conf *Configuration, name string) (*bucket, error) {
	t, ok := conf.Targets[name]
	if !ok {
		return r.inside(ctx, b, name, conf.ownerOf(name))
	}
	secret, err := r.o.Secret(ctx, &t)
	if err != nil {
		return nil, err
	}
	return r.outside(&t, secret, name)
}

// inside returns a destination in this cluster, which refuses copies unless it has this owner.
// Otherwise whoever took the name of a deleted destination could open it, and get the objects.
func (r *Replicator) inside(ctx context.Context, b *cluster.Bucket, name, owner string) (*bucket, error) {
	if owner == "" {
		return r.source(ctx, b, name)
	}
	t, err := r.o.Local(ctx, b.Owner)
	if err != nil {
		return nil, err
	}
	send := func(request *http.Request) (*http.Response, error) {
		request.Header.Set("X-Amz-Expected-Bucket-Owner", owner)
		return t.RoundTrip(request)
	}
	return &bucket{&s3client.Client{Send: send}, name}, nil
}

func (r *Replicator) outside(t *Target, secret, name string) (*bucket, error) {
	u, err := url.Parse(t.Endpoint)
	if err != nil {
		return nil, err
	}
	return &bucket{&s3client.Client{Endpoint: url.URL{Scheme: u.Scheme, Host: u.Host}, Send: r.transport.RoundTrip,
		Keys: s3client.Static(s3client.Keys{AccessKey: t.AccessKey, SecretKey: secret}), Region: t.Region,
		Clock: r.o.Clock}, name}, nil
}

// Probe finds out the region of a bucket on another server, and whether it has versioning.
func (r *Replicator) Probe(ctx context.Context, t *Target, secret, name string) (versioned bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var doc struct{ Status string }
	for again := true; ; again = false {
		b, err := r.outside(t, secret, name)
		if err != nil {
			return false, err
		}
		_, err = b.send(ctx, http.MethodGet, "", "versioning=", nil, nil, &doc)
		e, refused := errors.AsType[refusal](err)
		if !refused || !again || e.Region == "" || e.Region == t.Region {
			return doc.Status == enabled, err
		}
		t.Region = e.Region
	}
}

// NoBucket reports whether an error of Probe means that there is no such bucket.
func NoBucket(err error) bool { return statusOf(err) == http.StatusNotFound }
