package backup

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
	"ostor/internal/ops/loss"
	"ostor/nameserver"
)

// Path selects the keys of a bucket that begin with a prefix.
type Path struct{ Bucket, Prefix string }

// ParsePath parses BUCKET or BUCKET/PREFIX, with or without s3:// before it.
func ParsePath(text string) (p Path) {
	p.Bucket, p.Prefix, _ = strings.Cut(strings.TrimPrefix(text, "s3://"), "/")
	return p
}

// String returns the text that ParsePath reads.
func (p Path) String() string {
	if p.Prefix == "" {
		return p.Bucket
	}
	return p.Bucket + "/" + p.Prefix
}

// Part says which bucket or prefix is restored into a running store, and how.
type Part struct {
	From      Path
	As        Path // the target, or zero for the same as From; without a prefix, the keys stay the same
	DryRun    bool
	KeepNewer bool // bring back only what was deleted, and leave newer objects alone
}

// Check returns fault.Invalid if From or As is no valid name, or if their prefixes do not fit
// together.
func (p *Part) Check() error {
	isFolder := func(prefix string) bool { return prefix == "" || strings.HasSuffix(prefix, "/") }
	switch {
	case p.From.Bucket == "":
		return fault.New(fault.Invalid, "--bucket needs a name, such as photos or photos/2026/")
	case p.As != Path{} && p.As.Bucket != p.From.Bucket && s3.CheckMinIOBucketName(p.As.Bucket) != nil:
		// Only a target name that differs from the saved bucket's name is checked.
		return fault.New(fault.Invalid, "%q is no valid name of a bucket", p.As.Bucket)
	case p.As.Prefix != "" && isFolder(p.From.Prefix) != isFolder(p.As.Prefix):
		return fault.New(fault.Invalid, "%q would replace %q in each key: end both with a slash, or neither",
			p.As.Prefix, p.From.Prefix)
	}
	return nil
}

// partRestore is the state of one call of [Restore.Bucket].
type partRestore struct {
	Part
	volume   *volume
	from, to *cluster.Bucket // the saved bucket, and the bucket that gets its objects
	isNew    bool            // the target bucket must be created
	// The field "given" is set if the bucket was given to another account since the backup. The
	// bucket in the field "from" then has the new owner.
	given    bool
	accounts *account.Accounts
}

// Bucket restores a bucket or a prefix. It removes nothing that the backup lacks, and verifies all
// that it needs before it changes anything.
//
// To do that, it goes through the entries twice. The first pass reads all that the second will
// write. So damage in the snapshot stops the restore while the bucket is still unchanged.
func (r *Restore) Bucket(ctx context.Context, e *daemon.Env, part Part) (_ *Result, err error) {
	desc, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return nil, err
	}
	if err := CheckStore(e.FS, r.Repository); err != nil {
		return nil, err
	}

	// Find and pin the snapshot that has the bucket.
	UseStore(r.Repository, e.Path)
	defer r.unpin(ctx)
	p := &partRestore{Part: part}
	snapshot, err := r.findBucket(ctx, desc.ID, p)
	if err != nil {
		return nil, err
	}
	tree := snapshot.Volume(desc.ID).Tree
	entries := func() repository.Cursor {
		return r.Repository.Below(ctx, tree, nameserver.ItemsBelow(p.from.ID, p.From.Prefix))
	}

	// Connect to the store, and find the target bucket and its owner.
	const mayStart = false // a bucket is restored only into a running store
	p.volume, err = openVolume(ctx, e, desc.ID, mayStart)
	if err != nil {
		return nil, err
	}
	defer func() {
		if closing := p.volume.close(ctx); err == nil {
			err = closing
		}
	}()
	p.accounts, err = daemon.OpenAccounts(e.FS, e.Config, p.volume)
	if err != nil {
		return nil, err
	}
	// If the bucket has got another owner since the backup, give the saved bucket that owner too.
	if err := r.followOwner(ctx, p, snapshot); err != nil {
		return nil, err
	}
	if err := p.findTarget(ctx); err != nil {
		return nil, err
	}

	// Refuse a restore that has no objects at all, unless it brings back a whole, empty bucket. In
	// entries()(), the first call returns a cursor, and the second reads the cursor's first entry.
	mayBeEmpty := p.From.Prefix == "" && p.isNew
	if first, err := entries()(); err == nil && first == nil && !mayBeEmpty {
		return nil, fault.New(fault.NotFound, "the backup of %s has no objects in %q: check the name, or choose a "+
			"time before the accident with --at", snapshot.Name, p.From)
	}
	// Tell the user if the prefix also selects folders or objects with longer names.
	if err := r.checkNeighbours(ctx, p, tree); err != nil {
		return nil, r.explain(ctx, snapshot.Name, err)
	}

	// A new restorer is in the mode planning, which is all that a dry run needs. A real restore
	// runs it twice: first to check, and then to write.
	one := r.newRestorer(p.volume, tree, &Result{Snapshot: snapshot.Name, Objects: map[Action]int64{}})
	if err := p.setUp(ctx, one, e); err != nil {
		return nil, err
	}
	if p.DryRun {
		return one.result, one.run(ctx, entries())
	}
	r.Bar.Title("verifying the backup and the bucket")
	one.mode = checking
	if err := one.run(ctx, entries()); err != nil {
		return nil, r.explain(ctx, snapshot.Name, err)
	}
	r.Bar.Title("restoring")
	one.mode = writing
	return one.result, p.write(ctx, e, one, entries())
}

// findBucket finds the saved bucket, sets p.from, and returns the pinned snapshot that has it. If
// r.At is zero and the newest snapshot lacks the bucket, it goes back to the last snapshot before
// the bucket's deletion.
func (r *Restore) findBucket(ctx context.Context, volume cluster.ServiceID,
	p *partRestore) (*repository.Snapshot, error) {
	// searchSnapshot reads a snapshot, and sets p.from if the snapshot has the bucket.
	searchSnapshot := func(name repository.SnapshotName) (*repository.Snapshot, error) {
		snapshot, err := r.Repository.Snapshot(ctx, name)
		if err == nil && snapshot.Volume(volume) != nil {
			p.from, err = r.bucketIn(ctx, snapshot.Volume(volume).Tree, p.From.Bucket)
		}
		return snapshot, r.explain(ctx, name, err)
	}
	newest, err := r.pinNewest(ctx)
	if err != nil {
		return nil, explainDamage(err)
	}
	if snapshot, err := searchSnapshot(newest); err != nil || p.from != nil {
		return snapshot, err
	}
	if !r.At.IsZero() {
		return nil, fault.New(fault.NotFound, "the backup of %s has no bucket %q", newest, p.From.Bucket)
	}
	// Search all snapshots, the newest first.
	snapshots, err := r.pinAll(ctx)
	if err != nil {
		return nil, explainDamage(err)
	}
	for _, name := range snapshots {
		if snapshot, err := searchSnapshot(name); err != nil || p.from != nil {
			return snapshot, err
		}
	}
	return nil, fault.New(fault.NotFound, "no backup in %s has a bucket %q", r.Repository, p.From.Bucket)
}

// bucketIn returns the bucket with this name in a tree, or nil. It also returns nil if the bucket
// was being deleted. Some of its objects may be gone already, so an earlier snapshot is the better
// choice.
func (r *Restore) bucketIn(ctx context.Context, t repository.Tree, name string) (*cluster.Bucket, error) {
	key := nameserver.BucketItem(name)
	// Below returns a cursor, and calling that cursor reads its first entry.
	e, err := r.Repository.Below(ctx, t, key)()
	if e == nil || !bytes.Equal(e.Key, key) {
		return nil, err
	}
	it, err := nameserver.DecodeItem(e.Key, e.Value)
	if err != nil {
		return nil, err
	}
	// Check for the record that says that the bucket's deletion has begun
	// (gateway/intent/FORMAT.md).
	intent := nameserver.RecordItem("/tmp/bucket-" + it.Bucket.ID.String())
	if deletion, err := r.Repository.Below(ctx, t, intent)(); deletion != nil || err != nil {
		return nil, err
	}
	return r.withSettings(ctx, t, it.Bucket)
}

// notCopied are the settings that a bucket under another name does not get: they name the original,
// send data elsewhere, or would delete what was just restored.
var notCopied = []uint16{cluster.AttrPolicy, cluster.AttrLifecycle, cluster.AttrWebsite, cluster.AttrLogging,
	cluster.AttrNotification, cluster.AttrReplication, cluster.AttrInventory, cluster.AttrAnalytics,
	cluster.AttrPrincipals}

// findTarget sets p.to to the bucket that gets the objects. If that bucket must be created, it gets
// a new id, even under its old name. The id of a deleted bucket is sealed: name servers refuse it,
// and remove its names.
func (p *partRestore) findTarget(ctx context.Context) error {
	name := cmp.Or(p.As.Bucket, p.From.Bucket)
	to, err := p.volume.getBucket(ctx, name)
	p.to = &to
	p.isNew = fault.KindOf(err) == fault.NoBucket
	if err == nil {
		return p.checkTarget()
	}
	if !p.isNew {
		return err
	}

	// The new bucket is a copy of the saved one.
	to = *p.from
	to.Name = name
	to.ID = cluster.BucketID(cluster.RandomID())
	// A bucket that is restored under another name counts as a new bucket, and does not get all
	// settings.
	if name != p.From.Bucket {
		to.Created = time.Now()
		to.Attrs = slices.DeleteFunc(slices.Clone(to.Attrs), func(a cluster.Attribute) bool {
			return slices.Contains(notCopied, a.ID)
		})
		if !p.restoresACLs() {
			to.Attrs = cluster.SetAttribute(to.Attrs, cluster.AttrACL, nil)
		}
	}

	// The bucket's owner must still exist.
	_, err = p.accounts.Get(ctx, to.Owner)
	if fault.KindOf(err) == fault.NotFound {
		return fault.New(fault.Precondition, "the owner of %q, user %s, was deleted: let another user make the "+
			"bucket, and name it with --as", p.From.Bucket, to.Owner)
	}
	return err
}

// checkTarget refuses an existing target bucket if it would expose the objects to another owner, or
// if it lacks the versioning or object lock that they need.
func (p *partRestore) checkTarget() error {
	locks := func(b *cluster.Bucket) bool { return cluster.GetAttribute(b.Attrs, cluster.AttrLock) != nil }
	switch {
	// Without --as, the user has not agreed that another owner gets the objects.
	case p.changesOwner() && p.As.Bucket == "":
		return fault.New(fault.Precondition, "the bucket %q belongs to another user now: choose another name with "+
			"--as, or give the objects to that user with --as %s", p.to.Name, p.to.Name)
	case p.from.Versioning != cluster.Unversioned && p.to.Versioning == cluster.Unversioned:
		return fault.New(fault.Precondition, "the backup has versions, but the bucket %q has no versioning: enable "+
			"it, or choose a new name with --as", p.to.Name)
	case locks(p.from) && !locks(p.to):
		return fault.New(fault.Precondition, "the backup has object lock, but the bucket %q has not: enable it, or "+
			"choose a new name with --as", p.to.Name)
	}
	return nil
}

// setUp configures the restorer for the target bucket. Restored objects get new ids, because the
// store may still have objects with the old ids, or have these ids in its garbage queue.
func (p *partRestore) setUp(ctx context.Context, one *restorer, e *daemon.Env) (err error) {
	one.adapt = func(it *nameserver.Item) (bool, error) { return p.adapt(ctx, it) }
	one.newID = func(cluster.ObjectID) cluster.ObjectID { return cluster.NewObjectID() }
	one.keepNewer = p.KeepNewer
	// If the saved ACLs are not restored, the objects that the store still has keep their present
	// ACLs.
	one.keepACLs = !p.restoresACLs()
	one.versioning = p.to.Versioning
	one.namer.buckets[p.to.ID] = p.to.Name
	if p.isNew {
		one.result.Buckets = 1
	}

	// Load the target's lifecycle rules, so that the restore can avoid changes that would make
	// these rules delete a newer version.
	to, err := overflow.Whole(ctx, p.volume, p.to, cluster.AttrLifecycle)
	if err != nil {
		return err
	}
	if rules := cluster.GetAttribute(to.Attrs, cluster.AttrLifecycle); rules != nil {
		one.rules, err = lifecycle.Parse(rules)
		if err != nil {
			return err
		}
	}

	// Objects with a loss record are known to be damaged, so the restore need not read them.
	losses, err := loss.In(e.FS, discovery.VolumeDir(p.volume.Volume().ID)).List()
	if err != nil {
		return err
	}
	for _, r := range losses {
		one.lostLinks.Add(linkPair(cluster.Link{Server: r.Service, Object: r.Object}))
	}
	return one.learnOwners(p.from.ID, p.to)
}

// adapt moves an item to its new bucket and key, and reports whether the item is to be restored. It
// drops what would be wrong there, such as the state of a replication.
//
// The encryption key of an object is bound to the id of its bucket and to its name. So adapt notes
// in the envelope where the object came from. Otherwise the restored object could never be read.
func (p *partRestore) adapt(ctx context.Context, it *nameserver.Item) (bool, error) {
	// Leave out the changes that wait for event targets or replication. Do not bring uploads back
	// into the same bucket either. An upload that this bucket lacks was completed or aborted.
	isEndedUpload := it.Kind == nameserver.ItemUpload && p.to.ID == p.from.ID
	if it.Kind == nameserver.ItemChange || isEndedUpload {
		return false, nil
	}
	e := &it.Entry
	// "was" is the bucket and key under which the object was saved.
	was := sse.ObjectRef{Bucket: it.In, Key: it.Entry.Key}
	it.In = p.to.ID
	if p.As.Prefix != "" {
		e.Key = p.As.Prefix + strings.TrimPrefix(e.Key, p.From.Prefix)
		if len(e.Key) > cluster.MaxKeyBytes {
			return false, fault.New(fault.Invalid, "with the new prefix, the key %q would be too long", was.Key)
		}
	}
	// Give the table of parts a new id, because the old table may still be in the garbage queue.
	if e.PartCount > 0 {
		e.Table = cluster.NewObjectID()
	}
	if p.givesObjects() {
		e.Owner = p.to.Owner
	}
	if !p.restoresACLs() {
		e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrACL, nil)
	}
	// Drop the replication state if the object was not replicated yet, or gets another name.
	if cluster.CopyPending(e.Attrs) || p.to.Name != p.from.Name || e.Key != was.Key {
		e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrReplica, nil)
	}
	if !p.volume.HasClass(e.StorageClass) {
		e.StorageClass = cluster.StandardClass
	}

	// The rest concerns only encrypted objects.
	sealed := cluster.GetAttribute(e.Attrs, cluster.AttrSSE)
	if sealed == nil {
		return true, nil
	}
	envelope, err := sse.DecodeEnvelope(sealed)
	if err != nil {
		return false, err
	}
	// Check that the store has the SSE-S3 key of this object. A store that was restored to an
	// earlier time lacks the keys that were made later.
	if envelope.Method == sse.Managed {
		if _, err := p.accounts.ObjectKeyOf(ctx, account.ObjectKeyID(envelope.Outer)); err != nil {
			return false, fault.Wrap(fault.Precondition, err, "the store could not decrypt %q", was.Key)
		}
	}
	if was != (sse.ObjectRef{Bucket: it.In, Key: e.Key}) {
		envelope.MoveFrom(was)
		e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrSSE, envelope.Encode())
	}
	return true, nil
}

// write runs the pass that changes the store, and records the restore in the store's audit log.
func (p *partRestore) write(ctx context.Context, e *daemon.Env, one *restorer, entries repository.Cursor) (err error) {
	log, done := e.Config.CommandAudit(e.FS)
	defer done()
	caller := daemon.Commander()
	caller.Action = "restore-bucket"
	caller.Subject = Path{p.to.Name, cmp.Or(p.As.Prefix, p.From.Prefix)}.String()
	end, err := log.Begin(ctx, caller)
	if err != nil {
		return err
	}
	// Complete the audit record with the result of the restore.
	defer func() {
		end(nil, map[string]string{"from": p.From.String(), "backup": one.result.Snapshot.String()}, err)
	}()
	if p.isNew {
		if err := p.volume.createBucket(ctx, p.to); err != nil {
			return err
		}
	}
	if err := one.run(ctx, entries); err != nil {
		return unfinished(err, one.result.Snapshot.String())
	}
	return nil
}
