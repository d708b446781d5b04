package repository

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/fault"
)

// Writer makes one backup. The caller calls Repair, adds blobs and runs, and then calls Commit,
// Repair again, Prune and Finish. Find, Put and PutNames are safe for concurrent use. The caller
// must Flush the Writer even after an error, so that the next backup finds the contents.
type Writer struct {
	repo *Repository
	lock *Lock
	ctx  context.Context // for the packs that are written in the background

	packers   [kinds]packer
	loadIndex func() error
	failure   atomic.Pointer[error]
	health    *health
	removals  removals
	rolling   *rollingCheck // the state of the rolling check; nil = the next check lists everything
	mayRoll   bool          // the next check may be a rolling check (AllowRollingCheck)
	committed bool
	pinned    int // how many expired snapshots the last Prune has kept for readers
}

// packer fills the packs of one kind.
type packer struct {
	free    chan *draft // the unused buffers for packs, which limit how many are written at once
	writing sync.WaitGroup

	mu    sync.Mutex
	open  *draft    // the pack that is being filled; may be nil
	next  Ref       // the number of the next blob in the open pack
	since time.Time // when the open pack was begun
}

const (
	contentDrafts = 4

	// A pack of contents that has been open for draftAge is written even if it is not full. This
	// bounds the work that a slow backup loses when it is killed.
	draftAge = 10 * time.Second
)

// NewWriter begins a backup. The Writer writes its packs in the background until ctx is cancelled.
// NewWriter removes the files that a killed backup has left unfinished, which is safe under the
// lock.
func (r *Repository) NewWriter(ctx context.Context, l *Lock) (*Writer, error) {
	// r.foreign is set if the backend has a header that the passphrase does not open.
	if r.foreign {
		err := fault.New(fault.Denied, "%s also has backups that need another passphrase, or none: they can "+
			"be restored, but new backups need another repository", r)
		return nil, fault.Tag(err, ErrUnfitPassphrase)
	}

	// r.tenure is the state that lasts while one lock is held. Through it, all Writers under the
	// same lock share what they know about failed snapshots.
	if r.tenure.lock != l {
		r.tenure = tenure{lock: l, began: r.nextSerial()}
	}
	w := &Writer{repo: r, lock: l, ctx: ctx, rolling: r.rolling}
	// Give each kind of blob its drafts, which are the buffers in which packs are assembled.
	for k, n := range [kinds]int{contents: contentDrafts, names: 1} {
		w.packers[k].free = make(chan *draft, n)
		for range n {
			w.packers[k].free <- &draft{}
		}
	}

	// Start with a new index unless the last backup has finished, in which case r.rolling is set.
	// After an unfinished backup, the old index may list blobs that were never written.
	if r.rolling == nil {
		r.Close()
		r.index = &index{repo: r, name: l.id, pending: map[indexKey]Ref{}}
	}
	// The new Writer has taken over the state of the rolling check. r.rolling stays nil until this
	// backup has finished too.
	r.rolling = nil
	w.loadIndex = sync.OnceValue(func() error { return r.index.load(ctx) })

	// Remove the temporary files of killed writes.
	left, err := r.backend.List(ctx, backend.Unfinished)
	if err != nil {
		return nil, err
	}
	for _, f := range left {
		if !strings.HasSuffix(f.Name, ".part") {
			continue
		}
		if err := w.tidy(ctx, file{name: f.Name}); err != nil {
			return nil, err
		}
	}

	// Read what earlier backups have left: the notices about removals of packs that may still be
	// pending, and the inventory of the files.
	if err := w.readNotices(ctx); err != nil {
		return nil, err
	}
	w.health, err = r.readHealth(ctx)
	if err != nil {
		return nil, err
	}
	// The checksum over the next listing of all files must match that of the inventory.
	r.expected.Store(w.health.sum)
	return w, nil
}

// Find returns the blob that an earlier backup has stored with a source id, or a zero Blob. The
// caller must check the blob's Sum, because that backup may have read wrong bytes, or used format
// version 1.
func (w *Writer) Find(sourceID SourceID) (Blob, error) { return w.find(sourceKey(sourceID)) }

// find looks a hash or a source id up in the index, which it loads at the first call.
func (w *Writer) find(key indexKey) (Blob, error) {
	if err := w.loadIndex(); err != nil {
		return Blob{}, err
	}
	return w.repo.index.find(w.ctx, key, w.health.damaged, w.removals.mayReuse)
}

// Put stores a content, unless a blob with the same bytes exists, and returns the blob. It searches
// for the hashes of both format versions, so that an upgrade does not store everything again. It
// does not retain data.
func (w *Writer) Put(sourceID SourceID, data []byte) (Blob, error) {
	hash, v1 := hashOf(data)
	l := label{sourceID: sourceID, hash: hash}
	for _, key := range [...]indexKey{hash, v1} {
		found, err := w.find(key)
		if err != nil {
			return Blob{}, err
		}
		l.ref = found.Ref
		if l.ref != 0 {
			return l.blob(), nil
		}
	}
	ref, err := w.add(contents, l, data)
	if err != nil {
		return Blob{}, err
	}
	l.ref = ref
	return l.blob(), nil
}

// PutNames stores bytes that are not the contents of an object, such as a block of a run. They are
// compressed, and stored twice.
func (w *Writer) PutNames(data []byte) (Ref, error) {
	data = compressor().EncodeAll(data, nil)
	if err := w.repo.Pace(w.ctx, copies*len(data)); err != nil {
		return 0, err
	}
	return w.add(names, label{}, data)
}

// add gives a blob its number, and puts it into the open pack. It waits while the buffers of all
// packs are being written, which slows the readers of the store down to the speed of the backend.
func (w *Writer) add(k kind, l label, data []byte) (Ref, error) {
	p := &w.packers[k]
	p.mu.Lock()
	defer p.mu.Unlock()
	// Begin a new pack. Its blob numbers have a new serial, and count up from zero.
	if p.open == nil {
		p.open = <-p.free
		p.next = k.firstRef() | Ref(w.repo.nextSerial())<<countBits
		p.since = time.Now()
	}
	l.ref = p.next
	if k == contents {
		// If another goroutine has just added the same bytes, use its blob.
		if ref := w.repo.index.announce(l); ref != l.ref {
			return ref, nil
		}
		// Allocate the buffer at its first use, with room for the blob that exceeds packBytes.
		if p.open.data == nil {
			p.open.data = make([]byte, 0, packBytes+packBytes/8)
		}
	}
	p.next++
	p.open.add(l, data)
	if p.isDue(k) {
		w.send(p)
	}
	return l.ref, w.err()
}

// isDue reports whether the open pack, which has blobs of the kind k, should be written now. The
// caller holds p.mu.
func (p *packer) isDue(k kind) bool {
	if p.open.full() {
		return true
	}
	if k == names {
		return len(p.open.data) >= packBytes/4
	}
	return time.Since(p.since) > draftAge
}

// send writes the open pack in the background. The caller holds p.mu.
func (w *Writer) send(p *packer) {
	d := p.open
	p.open = nil
	if d == nil {
		return
	}
	p.writing.Go(func() {
		written, err := w.repo.writePack(w.ctx, d)
		if err == nil && len(d.labels) > 0 {
			err = w.repo.index.add(w.ctx, written, d.labels)
		}
		if err != nil {
			w.failure.CompareAndSwap(nil, &err)
		}
		d.reset()
		p.free <- d
	})
}

// err returns the first error of a write in the background, or nil.
func (w *Writer) err() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Flush makes all blobs durable.
func (w *Writer) Flush() error {
	for k := range w.packers {
		p := &w.packers[k]
		p.mu.Lock()
		w.send(p)
		p.writing.Wait()
		p.mu.Unlock()
	}
	return w.err()
}

// Commit writes snap as the snapshot of the time at, and sets snap.Name. It makes the packs durable
// before it writes the snapshot (guarantee 2 in doc.go). It fails if the lock has expired, or if
// the backend has lost the repository.
func (w *Writer) Commit(ctx context.Context, snap *Snapshot, at time.Time) error {
	snap.Follows = followsNone
	if known := w.repo.Snapshots(); len(known) > 0 {
		snap.Follows = known[len(known)-1].ID
	}
	text, err := json.Marshal(snap)
	if err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := w.lock.check(); err != nil {
		return err
	}
	heads, err := w.repo.listHeaders(ctx)
	if err != nil {
		return err
	}
	if err := w.upgradeHeaders(ctx, heads); err != nil {
		return err
	}

	// Round the time up to a millisecond, so that a restore to a given time gets no change that was
	// made after that time.
	at = at.UTC().Add(time.Millisecond - 1).Truncate(time.Millisecond)
	name := SnapshotName{ID: fmt.Sprintf("%012x-%s", w.repo.nextSerial(), at.Format(timeLayout)), Time: at}
	for range copies {
		f, err := w.repo.writeSealed(ctx, snapshotsDir, name.ID, text)
		if err != nil {
			// The failed write may still take effect, so Reclaim must keep the snapshot's packs.
			w.repo.tenure.unsure = append(w.repo.tenure.unsure, snap)
			return err
		}
		name.files = append(name.files, f)
	}
	w.repo.mu.Lock()
	defer w.repo.mu.Unlock()
	snap.Name = name
	w.repo.snapshots = append(w.repo.snapshots, name)
	w.committed = true
	return nil
}

// Finish saves the index and the inventory for the next backup. Call it only if the newest snapshot
// has passed CanRestore.
func (w *Writer) Finish(ctx context.Context) error {
	obsolete, err := w.repo.index.save(ctx)
	if err != nil {
		return err
	}
	if err := w.tidy(ctx, obsolete...); err != nil {
		return err
	}
	if err := w.writeInventory(ctx); err != nil {
		return err
	}
	// Hand the state of the rolling check to the next backup of this process.
	if w.rolling != nil {
		w.rolling.inventory = w.health.inventory
		w.repo.rolling = w.rolling
	}
	return nil
}

// Close frees the local index. What a Writer has saved of it stays on the disk. No Writer may be in
// use.
func (r *Repository) Close() {
	r.rolling = nil
	if r.index != nil {
		r.index.unload()
	}
}

// remove removes files from the backend. It checks the lock before each file, because a prune can
// take longer than the lock is valid.
func (w *Writer) remove(ctx context.Context, files ...file) error {
	return each(ctx, files, func(ctx context.Context, f file) error {
		if err := w.lock.check(); err != nil {
			return err
		}
		// Remove nothing after a failure of the local disk, because a needed file may then seem
		// unused.
		if err := w.repo.Local.Err(); err != nil {
			return err
		}
		if err := w.repo.backend.Remove(ctx, f.name); err != nil {
			return err
		}
		// Subtract the file from the expected sum over all files, so that the next check does not
		// take its removal for a change by somebody else.
		w.repo.expected.Add(-f.term())
		return nil
	})
}

// tidy is like remove, but for files that do no harm if they stay. It returns no error if the
// backend denies their removal.
func (w *Writer) tidy(ctx context.Context, files ...file) error {
	if err := w.remove(ctx, files...); fault.KindOf(err) != fault.Denied {
		return err
	}
	return nil
}
