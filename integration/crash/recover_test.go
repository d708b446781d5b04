package crash

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/fstest/stalefs"
	"ostor/internal/cluster"
)

// crashPoint is what a power cut leaves behind: the files, and what the clients know.
type crashPoint struct {
	fs      *memfs.FS // the mount
	local   *memfs.FS // the host-local files, or nil if they are lost, as with a new disk
	cache   *memfs.FS // an old state of the mount that the recovering host has cached; used only if local is nil
	boot    uint64    // the boot number of the recovering host
	replies *history  // the replies that the clients had got before the cut
	what    string    // describes the point in messages
	seed    uint64
	mayLeak bool // requests have failed before the cut, and may have left bytes behind
}

// later is the clock of the name servers after a recovery. It runs eight days ahead, so that all
// guards from before the crash have expired.
func later() time.Time { return time.Now().Add(8 * 24 * time.Hour) }

// machine returns the machine on which the cluster recovers. If the host-local files are lost, the
// machine starts without any, and may see the mount through a stale cache.
func (p crashPoint) machine() machine {
	switch {
	case p.local != nil:
		return machine{p.fs, p.local, p.boot}
	case p.cache != nil:
		return machine{stalefs.Old(p.fs, p.cache), memfs.New(), p.boot}
	}
	return machine{p.fs, memfs.New(), p.boot}
}

// recovered has the options of a cluster that starts after a crash.
var recovered = worldOptions{clock: later, unit: 2 * time.Second}

// recover starts a cluster on the crashed files, compares it with the history, checks its used
// space, and sends it some more requests. It returns the new history, which has no unanswered
// requests.
func (p crashPoint) recover(ctx context.Context) (*history, error) {
	w, err := start(ctx, p.machine(), recovered)
	if err != nil {
		return nil, fmt.Errorf("recover: %w", err)
	}
	h, err := w.verify(ctx, p.replies)
	if err == nil {
		err = w.checkSpace(ctx, h, p)
	}
	if err == nil {
		err = w.workOn(ctx, h, p.seed)
	}
	if err != nil {
		_ = w.Close()
		return nil, fmt.Errorf("%w\nlog:\n%s", err, w.log.tail())
	}
	// In a third of the cases, also stop cleanly and start again, so that a new owner inherits the
	// files.
	if p.seed%3 == 0 {
		if err := w.end(); err != nil {
			return nil, fmt.Errorf("stop: %w", err)
		}
		m := p.machine()
		m.boot++
		w, err = start(ctx, m, recovered)
		if err != nil {
			return nil, fmt.Errorf("start after a clean end: %w", err)
		}
		h, err = w.verify(ctx, h)
		if err != nil {
			_ = w.Close()
			return nil, fmt.Errorf("after a clean end: %w", err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("end: %w", err)
	}
	return h, w.log.problem()
}

// verify compares a cluster with the history of its replies. It returns a copy of the history,
// which also records whether each unanswered request has taken effect.
func (w *world) verify(ctx context.Context, replies *history) (*history, error) {
	h := replies.copy()
	return h, w.settle(ctx, h)
}

// settle compares a cluster with the history h, and records in h whether each unanswered request
// has taken effect. It records its own requests too, so h is still true after an error.
func (w *world) settle(ctx context.Context, h *history) error {
	u, err := w.user(ctx)
	if err != nil {
		return fmt.Errorf("the user: %w", err)
	}
	if len(h.user.Keys) > 0 { // The creation of the user was acknowledged.
		if u.ID != h.user.ID || u.Keys[0].Secret != h.user.Keys[0].Secret {
			return fmt.Errorf("user %v has become %v", h.user.ID, u.ID)
		}
	}
	h.user = u
	c := &client{w.gateway, u}

	// A bucket may exist only if its creation was requested, and may be missing only if that was
	// not acknowledged. A missing bucket is created here.
	for _, b := range buckets {
		// "known" says that the creation was requested, and "acked" that it was acknowledged.
		acked, known := h.buckets[b]
		switch a := c.do("HEAD", "/"+b, nil); {
		case a.status == 200 && known:
		case a.status == 404 && !acked:
			h.setBucket(b, false)
			if a := c.do("PUT", "/"+b, nil); !a.ok() {
				return fmt.Errorf("make bucket %s: %v", b, a)
			}
		default:
			return fmt.Errorf("bucket %s (acknowledged %v): %v", b, acked, a)
		}
		h.buckets[b] = true
	}

	// Each key must have its acknowledged value, or the value of an unanswered request.
	for _, n := range h.names() {
		s := h.keys[n]
		a := c.do("GET", n.target(), nil)
		v, ok := s.allows(a)
		if !ok {
			return fmt.Errorf("get %v: %d with %d bytes, want %v or one of %v", n, a.status, len(a.body), s.acked,
				s.maybe)
		}
		if v != nil {
			if a := c.do("HEAD", n.target(), nil); a.status != 200 ||
				a.header.Get("Content-Length") != fmt.Sprint(len(v.data)) {
				return fmt.Errorf("head %v: %d, length %s, want %d", n, a.status, a.header.Get("Content-Length"),
					len(v.data))
			}
		}
		h.keys[n] = state{acked: v}
	}
	if err := h.matchesLists(c); err != nil {
		return err
	}
	if err := h.settleUploads(c); err != nil {
		return err
	}
	// No request is unanswered any more. Finally, verify the invariants of all services.
	clear(h.inFlight)
	return w.check(ctx)
}

// matchesLists checks that the listing of each bucket shows exactly the acknowledged keys and sizes
// of the history.
func (h *history) matchesLists(c *client) error {
	for i, b := range buckets {
		pageSize := []int{1000, 3}[i%2] // One bucket is listed at once, and the other in many pages.
		got, err := c.list(b, pageSize)
		if err != nil {
			return err
		}
		var want []listed
		for _, n := range sorted(h.keys) {
			if v := h.keys[n].acked; n.bucket == b && v != nil {
				want = append(want, listed{n.key, int64(len(v.data))})
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("list %s shows %v, want %v", b, got, want)
		}
	}
	return nil
}

// settleUploads completes the uploads whose parts were all acknowledged, and aborts the others.
func (h *history) settleUploads(c *client) error {
	for _, n := range sorted(h.uploads) {
		m := h.uploads[n]
		// Skip an upload that has no parts, has an unanswered part, or was asked to complete or
		// abort.
		if !m.open || len(m.parts) == 0 {
			continue
		}
		a := c.do("GET", n.target()+"?uploadId="+m.id, nil)
		if !a.ok() || strings.Count(string(a.body), "<Part>") != len(m.parts) {
			return fmt.Errorf("list %d parts of an upload to %v: %v", len(m.parts), n, a)
		}
		completer := worker{client: c, h: h}
		if err := completer.complete(n, m); err != nil {
			return fmt.Errorf("%v: %w", n, err)
		}
		if a := c.do("GET", n.target(), nil); !m.value().is(a) {
			return fmt.Errorf("get what was completed after the crash: %v: %v", n, a.status)
		}
	}

	// Abort whatever is still listed, which includes uploads whose ids the client has never
	// learned.
	for _, b := range buckets {
		left, err := c.uploads(b)
		if err != nil {
			return err
		}
		for _, u := range left {
			if a := c.do("DELETE", name{b, u.Key}.target()+"?uploadId="+u.UploadId, nil); !a.ok() {
				return fmt.Errorf("abort an upload to %s: %v", u.Key, a)
			}
		}
	}
	clear(h.uploads)
	return nil
}

// orphans counts the recoveries that found bytes without a name and without a guard.
var orphans atomic.Int64

// checkSpace collects all garbage, and then compares the bytes on the object servers with the sizes
// of all objects that have a name. No bytes may be missing. Extra bytes are allowed for requests
// that were unanswered at the crash, because a power cut can keep an object's bytes and lose their
// guard (docs/design/objects.md). With p.mayLeak, any number of extra bytes is allowed.
func (w *world) checkSpace(ctx context.Context, h *history, p crashPoint) error {
	if err := w.collect(ctx); err != nil {
		return fmt.Errorf("collect: %w", err)
	}
	var sizes atomic.Int64 // the total size of all objects that have a name
	for _, n := range w.Names {
		err := n.EachLink(ctx, func(_ cluster.ServiceID, _ cluster.Referrer, size int64) error {
			sizes.Add(size)
			return nil
		})
		if err != nil {
			return err
		}
	}
	var stored atomic.Int64 // the total size of all objects on the object servers, with or without a name
	for _, o := range w.Objects {
		err := o.EachObject(ctx, func(_ cluster.ObjectID, size int64) error {
			stored.Add(size)
			return nil
		})
		if err != nil {
			return err
		}
	}
	want := sizes.Load()
	inFlight := int64(0)
	for _, n := range p.replies.inFlight {
		inFlight += n
	}

	// The total in the variable "stored" has the full size of each clone. The servers' count of
	// live bytes has only a small record for each clone. So deduct such a record for each object,
	// and take the larger of the two totals.
	got := w.usage()
	const bytesPerClone = 48
	got.live = max(stored.Load(), got.live-bytesPerClone*got.objects)
	missing := stored.Load() < want
	leaked := got.live > want+inFlight && !p.mayLeak
	if missing || leaked {
		return fmt.Errorf("%d objects with %d bytes are left, the names have %d bytes and %d bytes were on their way",
			got.objects, got.live, want, inFlight)
	}
	if got.live > want {
		orphans.Add(1)
	}
	return w.check(ctx)
}

// workOn checks that a recovered cluster still works: it does a few random operations, and reads
// their keys back.
func (w *world) workOn(ctx context.Context, h *history, seed uint64) error {
	const workerID = 200 // differs from the ids of the workers before the crash
	worker := newWorker(&client{w.gateway, h.user}, h, seed, workerID)
	worker.keys = 4
	for i := range 8 {
		if err := worker.step(); err != nil {
			return fmt.Errorf("step %d after recovery: %w", i, err)
		}
	}
	for _, n := range h.names() {
		if strings.HasPrefix(n.key, worker.prefix) {
			if err := worker.read(n); err != nil {
				return fmt.Errorf("after recovery: %w", err)
			}
		}
	}
	return w.check(ctx)
}
