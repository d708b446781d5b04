package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/fault"
	"ostor/internal/place"
)

// Writer makes one backup: Repair, then blobs and runs, Commit, Prune and Finish. Find, Put and
// PutNames are safe for concurrent use. The caller must Flush it, also after an error, so that the
// next backup finds the contents.
type Writer struct {
	a    *Archive
	lock *Lock
	ctx  context.Context // of the writes in the background

	packers   [kinds]packer
	loadIndex func() error
	failure   atomic.Pointer[error]
	health    health
}

// packer fills the packs of one kind.
type packer struct {
	free    chan *draft // bounds the packs that are being written
	writing sync.WaitGroup

	mu    sync.Mutex
	open  *draft
	next  Ref
	since time.Time
}

const (
	contentDrafts = 4
	// draftAge bounds the work that a slow backup loses when it is killed.
	draftAge = 10 * time.Second
)

// NewWriter begins a backup. Its packs are written until ctx ends.
func (a *Archive) NewWriter(ctx context.Context, l *Lock) (*Writer, error) {
	w := &Writer{a: a, lock: l, ctx: ctx}
	for k, n := range [kinds]int{contents: contentDrafts, names: 1} {
		w.packers[k].free = make(chan *draft, n)
		for range n {
			w.packers[k].free <- &draft{}
		}
	}
	if a.index == nil {
		a.index = newIndex(a)
	}
	clear(a.index.pending)
	w.loadIndex = sync.OnceValue(func() error { return a.index.load(ctx) })
	if err := a.Refresh(ctx); err != nil {
		return nil, err
	}
	left, err := a.place.List(ctx, place.Unfinished)
	for _, f := range left {
		if strings.HasSuffix(f.Name, ".part") {
			err = cmp.Or(err, w.tidy(ctx, file{name: f.Name}))
		}
	}
	return w, cmp.Or(err, w.readHealth(ctx))
}

// Find returns the blob with a content, or zero.
func (w *Writer) Find(origin Origin) (Ref, error) { return w.find(originKey(origin)) }

func (w *Writer) find(key indexKey) (Ref, error) {
	if err := w.loadIndex(); err != nil {
		return 0, err
	}
	return w.a.index.find(w.ctx, key, w.health.damaged)
}

// Put stores a content, unless a blob has the same bytes.
func (w *Writer) Put(origin Origin, data []byte) (Ref, error) {
	l := label{origin: origin, hash: hashOf(data)}
	if ref, err := w.find(l.hash); ref != 0 || err != nil {
		return ref, err
	}
	return w.add(contents, l, data)
}

// PutNames stores bytes that are no content: compressed, and twice.
func (w *Writer) PutNames(data []byte) (Ref, error) {
	data = compressor().EncodeAll(data, nil)
	if err := w.a.Pace(w.ctx, copies*len(data)); err != nil {
		return 0, err
	}
	return w.add(names, label{}, data)
}

func (w *Writer) add(k kind, l label, data []byte) (Ref, error) {
	p := &w.packers[k]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		p.open = <-p.free
		p.next, p.since = Ref(k)<<63|Ref(w.a.nextSerial())<<countBits, time.Now()
	}
	if l.ref = p.next; k == contents {
		if ref := w.a.index.announce(l); ref != l.ref { // another goroutine had the same bytes
			return ref, nil
		}
		if p.open.data == nil {
			p.open.data = make([]byte, 0, packBytes+packBytes/8)
		}
	}
	p.next++
	p.open.add(l, data)
	if p.open.full() || k == names && len(p.open.data) >= packBytes/4 || k == contents &&
		time.Since(p.since) > draftAge {
		w.send(p)
	}
	return l.ref, w.err()
}

// send writes the open pack in the background. The caller holds p.mu.
func (w *Writer) send(p *packer) {
	d := p.open
	if p.open = nil; d == nil {
		return
	}
	p.writing.Go(func() {
		written, err := w.a.writePack(w.ctx, d)
		if err == nil && len(d.labels) > 0 {
			err = w.a.index.add(w.ctx, written, d.labels)
		}
		if err != nil {
			w.failure.CompareAndSwap(nil, &err)
		}
		d.reset()
		p.free <- d
	})
}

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

// Commit makes a point of a time, and sets its Name.
func (w *Writer) Commit(ctx context.Context, p *Point, at time.Time) error {
	text, err := json.Marshal(p)
	if err = cmp.Or(err, w.Flush(), w.lock.check()); err != nil {
		return err
	}
	at = at.UTC().Add(time.Millisecond - 1).Truncate(time.Millisecond)
	name := PointName{ID: fmt.Sprintf("%012x-%s", w.a.nextSerial(), at.Format(timeLayout)), Time: at}
	for range copies {
		f, err := w.a.writeSealed(ctx, pointsDir, name.ID, text)
		if err != nil {
			return err
		}
		name.files = append(name.files, f)
	}
	w.a.mu.Lock()
	defer w.a.mu.Unlock()
	p.Name, w.a.points = name, append(w.a.points, name)
	return nil
}

// Finish notes what the next backup should know.
func (w *Writer) Finish(ctx context.Context) error {
	obsolete, err := w.a.index.save(ctx)
	if err != nil {
		return err
	}
	return cmp.Or(w.tidy(ctx, obsolete...), w.writeHealth(ctx))
}

func (w *Writer) remove(ctx context.Context, files ...file) error {
	return each(ctx, files, func(ctx context.Context, f file) error {
		if err := w.lock.check(); err != nil {
			return err
		}
		return w.a.place.Remove(ctx, f.name)
	})
}

// tidy removes files that do no harm if the place refuses that.
func (w *Writer) tidy(ctx context.Context, files ...file) error {
	if err := w.remove(ctx, files...); fault.KindOf(err) != fault.Denied {
		return err
	}
	return nil
}
