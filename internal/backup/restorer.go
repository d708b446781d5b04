package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ostor/gateway/access"
	"ostor/internal/backup/repository"
	"ostor/internal/backup/spill"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// Restore has the options for restoring a whole store ([Restore.Store]) or one bucket
// ([Restore.Bucket]).
type Restore struct {
	Reader
	Repository  *repository.Repository
	At          time.Time // use the newest snapshot up to this time; zero = the newest
	SkipDamaged bool      // leave out objects whose contents are damaged, instead of failing
	Bar         *progress.Bar

	// Changed is called for each object whose action is not Unchanged. The calls are not
	// concurrent.
	Changed func(Action, Object)

	// Neighbours is called if the prefix to restore also selects folders or objects with longer
	// names, as run1 selects run10/. The call comes before anything is changed. If it returns an
	// error, the restore stops. It may be nil.
	Neighbours func(Neighbours) error

	opened func(*volume) // lets tests see each volume that is opened
}

// Action is what a restore does about an object.
type Action string

// These are the actions of a restore.
const (
	Unchanged Action = "unchanged"
	Added     Action = "add"     // a missing version or upload is added
	Replaced  Action = "replace" // a newer object is overwritten, and is gone
	Covered   Action = "revert"  // a newer version or delete marker becomes noncurrent
	Hidden    Action = "hide"    // a saved delete marker is put back, and hides an older version
	Refilled  Action = "repair"  // content that the store has lost is put back
	Retagged  Action = "update"  // only the tags or the ACL are put back
	Kept      Action = "keep"    // the store has a newer object, which is left alone
	Damaged   Action = "damaged" // the object is skipped, because the backup lacks its content
)

// Result says what a restore has done.
type Result struct {
	Snapshot repository.SnapshotName // the snapshot that was restored
	Buckets  int                     // the number of buckets that were created
	Objects  map[Action]int64        // the number of versions and uploads for each action
	Bytes    int64                   // the total size of the objects that were written
}

// ErrNoSnapshot says that there is no backup to restore.
var ErrNoSnapshot = fault.New(fault.NotFound, "has no finished backup")

// snapshots returns the snapshots up to At, the newest first.
func (r *Restore) snapshots(ctx context.Context) ([]repository.SnapshotName, error) {
	all := r.Repository.Snapshots()
	if len(all) == 0 {
		return nil, fmt.Errorf("%s %w", r.Repository, ErrNoSnapshot)
	}
	oldest := all[0]
	all = slices.DeleteFunc(all, func(n repository.SnapshotName) bool { return !r.At.IsZero() && n.Time.After(r.At) })
	slices.Reverse(all)
	if len(all) == 0 {
		return nil, fmt.Errorf("%s %w up to %s: the oldest is of %s", r.Repository, ErrNoSnapshot,
			r.At.Format(time.RFC3339Nano), oldest)
	}
	if err := r.Repository.CheckHidden(ctx, all[0], r.At); err != nil {
		return nil, fmt.Errorf("%w, and the one before is of %s", err, all[0])
	}
	return all, nil
}

// mode says whether a restorer only plans, also reads the contents, or writes.
type mode uint8

const (
	planning mode = iota // only decides what to do, for a dry run
	checking             // like planning, but also reads and verifies the contents
	writing
)

// restorer puts items into one volume.
//
// One goroutine reads the entries in their order, and workers restore them. All modes take the same
// decisions in the same code, so a dry run says what a restore would do.
type restorer struct {
	*Restore
	volume *volume
	tree   repository.Tree // has the items to restore
	mode   mode

	// adapt changes an item for its bucket and key in the store. If it returns false, the item is
	// left out.
	adapt func(*nameserver.Item) (bool, error)

	// newID returns the id for the restored copy of an object.
	newID func(old cluster.ObjectID) cluster.ObjectID

	// owners has the settings of each target bucket that has had other owners before. The key is
	// the id of the saved bucket.
	owners map[cluster.BucketID]*access.Settings

	empty      bool                     // the store is new, so it has none of the items yet
	keepNewer  bool                     // never replace or hide what the store has
	keepACLs   bool                     // never change the ACL of an object that the store has
	rules      *lifecycle.Configuration // the lifecycle rules of the target bucket, or nil
	versioning cluster.Versioning       // the versioning of the target bucket
	namer      namer

	buffers chan *[2][]byte // the free pairs of buffers; each large object takes one while it is read
	copies  sharedCopies
	// lostLinks has the objects that are known to be damaged in the store. The function linkPair
	// turns an object's link into its pair in the table.
	lostLinks *spill.Table

	// largeBucket lets only one bucket with large settings be restored at a time.
	largeBucket sync.Mutex

	mu     sync.Mutex
	result *Result
}

// newRestorer returns a restorer in the mode planning. It restores items of tree into v, and counts
// them in result.
func (r *Restore) newRestorer(v *volume, tree repository.Tree, result *Result) *restorer {
	if r.opened != nil {
		r.opened(v)
	}
	return &restorer{Restore: r, volume: v, tree: tree, result: result, lostLinks: r.Repository.Local.NewTable(),
		owners: map[cluster.BucketID]*access.Settings{},
		namer:  namer{v.Volume().ID, map[cluster.BucketID]string{}}}
}

// work is one item that is being restored.
type work struct {
	*nameserver.Item
	entry   *repository.Entry
	objects []object

	// small reads the blobs of all small objects in this item's batch, once for the whole batch.
	// The field "at" is the index of this item's blob in the result. small is nil unless the item
	// is one small object.
	small func() ([][]byte, error)
	at    int

	// The field "owners" has the access settings of the target bucket. It is nil unless the bucket
	// has former owners.
	owners *access.Settings
	newID  func(old cluster.ObjectID) cluster.ObjectID

	// wrong finds the entry's doubtful blobs that are wrong. It is nil if all blobs have checksums.
	wrong func() ([]repository.Ref, error)

	// history is shared by all versions of the key. Noncurrent versions wait until the current
	// version is restored, so that clients never see one of them as current.
	history *history
	added   bool // this version was added in front of all others, or would be in a dry run
	done    sync.WaitGroup
}

const (
	// Many workers restore at the same time, so that their writes share the syncs of the servers.
	restoreWorkers = 256
	largeWriters   = 4
	batchItems     = 1024
	batchBytes     = 8 << 20
)

var errDamaged = errors.New("its content is damaged or missing in the backup")

// run restores the entries of a cursor.
func (r *restorer) run(ctx context.Context, next repository.Cursor) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// The channel holds the free pairs of buffers for reading large objects. The buffers themselves
	// are allocated at their first use.
	r.buffers = make(chan *[2][]byte, largeWriters)
	for range largeWriters {
		r.buffers <- new([2][]byte)
	}

	// The first error of a worker or of the feed cancels all others.
	queue := make(chan *work, restoreWorkers)
	var workers sync.WaitGroup
	for range restoreWorkers {
		workers.Go(func() {
			for w := range queue {
				if err := r.restore(ctx, w); err != nil {
					fail(err)
				}
				w.done.Done()
			}
		})
	}
	if err := r.feed(ctx, next, queue); err != nil {
		fail(err)
	}
	close(queue)
	workers.Wait()
	return context.Cause(ctx)
}

// feed queues the items in batches. The small objects of a batch are read from the repository
// together.
func (r *restorer) feed(ctx context.Context, next repository.Cursor, queue chan<- *work) error {
	var batch []*work
	var last *history // the state that the versions of the latest key share
	size := int64(0)
	// send queues the batch. The first worker that needs one of the batch's small objects reads all
	// of them.
	send := func() {
		var blobs []repository.Blob
		read := sync.OnceValues(func() ([][]byte, error) { return r.Repository.Read(ctx, blobs, nil) })
		for _, w := range batch {
			if len(w.objects) == 1 && w.objects[0].size <= smallBytes {
				// w.small returns the blobs of the whole batch, and w.at is this item's index among
				// them.
				w.small = read
				w.at = len(blobs)
				blobs = append(blobs, w.objects[0].blobs[0])
			}
		}
		for _, w := range batch {
			w.done.Add(1)
			queue <- w
		}
		batch = nil
		size = 0
	}
	defer send()
	return next.Each(func(e *repository.Entry) error {
		w, err := r.prepare(ctx, e)
		// w is nil after an error, and for an item that the restore leaves out.
		if w == nil {
			return err
		}
		// The current version of a key comes before its older versions.
		if w.Kind == nameserver.ItemCurrent {
			last = &history{current: w, version: w.Entry.Version, modified: w.Entry.Modified}
		}
		w.history = last
		batch = append(batch, w)
		// A batch keeps the entry in memory, and at most smallBytes of the object's contents.
		size += min(w.Entry.Size, smallBytes) + int64(len(e.Value))
		if len(batch) == batchItems || size >= batchBytes {
			send()
		}
		return ctx.Err()
	})
}

// prepare decodes an entry, and adapts it to its target. It returns nil for an item that is left
// out.
func (r *restorer) prepare(ctx context.Context, e *repository.Entry) (w *work, err error) {
	w = &work{entry: e, newID: r.newID}
	w.Item, w.objects, err = decode(e)
	if err != nil {
		return nil, err
	}
	// Only a blob without a checksum can be doubtful. For an entry with such a blob, prepare a
	// check for wrong blobs, which runs only when its result is first needed.
	if slices.ContainsFunc(e.Blobs, hasNoSum) {
		w.wrong = sync.OnceValues(func() ([]repository.Ref, error) { return judge(ctx, r.Repository, e) })
	}

	// Buckets come before their objects, so their names and former owners are known in time.
	r.namer.see(w.Item)
	if w.Bucket != nil {
		if err := r.learnOwners(w.Bucket.ID, w.Bucket); err != nil {
			return nil, err
		}
	}
	w.owners = r.owners[w.In]
	// If a version belongs to a former owner of the bucket, give it to the current owner. An upload
	// does not need that, because a restore keeps its time, from which gateways work out the owner.
	if w.Upload == nil {
		if err := w.settleOwner(&w.Entry); err != nil {
			return nil, err
		}
	}
	if wanted, err := r.adapt(w.Item); !wanted || err != nil {
		return nil, err
	}
	return w, nil
}

func hasNoSum(b repository.Blob) bool { return b.Sum == 0 }

// learnOwners records in r.owners the former owners of the target bucket, if it has any. The
// parameter "to" is the target bucket, and "saved" is the id of the saved bucket whose objects go
// there.
func (r *restorer) learnOwners(saved cluster.BucketID, to *cluster.Bucket) (err error) {
	if former := cluster.GetAttribute(to.Attrs, cluster.AttrOwners); former != nil {
		r.owners[saved], err = access.ParseSettings(&cluster.Bucket{Name: to.Name, Owner: to.Owner,
			Attrs: []cluster.Attribute{{ID: cluster.AttrOwners, Value: former}}})
	}
	return err
}

// settleOwner writes the bucket's current owner into a version that a former owner has written.
// Gateways normally work that out from the version's ids and time, but a restore can change these.
func (w *work) settleOwner(e *cluster.Entry) error {
	if w.owners == nil {
		return nil
	}
	return w.owners.Settle(e, e.Begun())
}

// restore restores one item. It retries while services are unreachable, which is safe because each
// step first checks what the store has.
//
// A noncurrent version waits for the current version of its key. That cannot block all workers,
// because the current version is earlier in the queue.
func (r *restorer) restore(ctx context.Context, w *work) (err error) {
	// r.empty means that the store is new, and then no version needs to wait.
	if w.Kind == nameserver.ItemNoncurrent && !r.empty {
		w.history.current.done.Wait()
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	var step func(context.Context, *work) (Action, error)
	switch w.Kind {
	case nameserver.ItemUpload:
		step = r.restoreUpload
	case nameserver.ItemCurrent, nameserver.ItemNoncurrent:
		step = r.restoreVersion
	default:
		return r.volume.withRetries(ctx, func() error { return r.restoreRecord(ctx, w) })
	}
	var action Action
	err = r.volume.withRetries(ctx, func() (err error) {
		action, err = step(ctx, w)
		// If a server has lost the guard in a restart, make the error temporary, so that the step
		// is retried.
		if fault.KindOf(err) == fault.GuardGone {
			return fault.New(fault.Unavailable, "%v", err)
		}
		return err
	})
	damaged := errors.Is(err, errDamaged)
	// Damage is no error if the user allows it, or if the store had lost the content before the
	// backup.
	skipped := damaged && (r.SkipDamaged || w.entry.Lacks())
	switch {
	case skipped:
		action = Damaged
	case damaged:
		return fault.Wrap(fault.Corrupt, err, "%s", r.namer.name(w.Item))
	case err != nil:
		return fmt.Errorf("restore %s: %w", r.namer.name(w.Item), err)
	}
	r.count(action, w)
	return nil
}

// count adds an item to the result, and reports it to r.Changed. It does nothing in the checking
// pass, because the writing pass will count the same items.
func (r *restorer) count(action Action, w *work) {
	if r.mode == checking {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Objects[action]++
	// These are the actions that write the object's bytes.
	if action == Added || action == Replaced || action == Covered || action == Refilled {
		r.result.Bytes += w.Entry.Size
	}
	if action != Unchanged {
		r.Changed(action, r.namer.name(w.Item))
	}
}

// explainDamage adds advice to the error of a restore that has changed nothing.
func explainDamage(err error) error {
	switch {
	case errors.Is(err, errDamaged):
		return fmt.Errorf("%w. Nothing was restored. ostor backup --verify lists all damage, and --skip-damaged "+
			"restores the rest", err)
	case fault.KindOf(err) == fault.Corrupt:
		return fmt.Errorf("%w. Nothing was restored. ostor backup --verify says which backups are intact: choose "+
			"one with --at", err)
	}
	return err
}
