package sim

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"ostor/gateway/changes"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// All events of the buckets are wanted. The gateways report them to one history, while they are
// killed and frozen, and while it does not answer. Somebody must hear of every acknowledged write,
// and of the changes of a key in their order.

// eventHistory is what was heard, and what must be heard in the end.
type eventHistory struct {
	mu       sync.Mutex
	last     map[string]cluster.VersionID // the newest change of a key that was heard
	heard    map[heardChange]bool
	requests map[string]bool   // by request id: whether its event was heard
	writes   map[string]string // by request id: its method, target and time
	twice    int
}

type heardChange struct {
	key string
	id  cluster.VersionID
}

func (h *eventHistory) init() {
	h.last = map[string]cluster.VersionID{}
	h.heard = map[heardChange]bool{}
	h.requests = map[string]bool{}
	h.writes = map[string]string{}
}

// expect notes the reply to a request. A PUT of an object always causes an event, and so does a
// DELETE in a bucket with versions.
func (h *eventHistory) expect(method, target string, header http.Header) {
	put := method == http.MethodPut && strings.Count(target, "/") > 1
	marker := method == http.MethodDelete && strings.HasPrefix(target, "/"+s3buckets[1]+"/")
	if !put && !marker || strings.Contains(target, "?") {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	id := header.Get("X-Amz-Request-Id")
	h.writes[id] = method + " " + target + " at " + time.Now().Format("04:05.000")
	if _, known := h.requests[id]; !known { // the event may have come first
		h.requests[id] = false
	}
}

// missing returns the requests whose events nobody has heard.
func (h *eventHistory) missing() (ids []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, heard := range h.requests {
		if !heard {
			ids = append(ids, id)
		}
	}
	return ids
}

// hearer is the changes.Handler of a gateway.
type hearer struct{ p *process }

func (hearer) Wants(*cluster.Bucket, string, string) bool { return true }
func (hearer) Active() bool                               { return true }

func (l hearer) Deliver(_ context.Context, b *cluster.Bucket, all []cluster.Change) (notes [][]byte, err error) {
	w := l.p.w
	for i := range all {
		if err := l.p.pause(); err != nil { // a dead gateway reports nothing
			return nil, err
		}
		if w.faulty() && w.chance(0.1) {
			return nil, fault.New(fault.Unavailable, "the target does not answer")
		}
		if err := w.hear(b.Name, &all[i]); err != nil {
			return nil, err
		}
		if w.faulty() {
			w.sleep(w.duration(unit / 4))
		}
	}
	return make([][]byte, len(all)), nil
}

// hear adds an event to the history, and checks the order.
func (w *world) hear(bucket string, c *cluster.Change) error {
	note, err := changes.NoteOf(c)
	if err != nil {
		return err
	}
	h := &w.site.events
	h.mu.Lock()
	defer h.mu.Unlock()
	key := bucket + "/" + c.Key
	if h.heard[heardChange{key, c.ID}] {
		h.twice++
		return nil
	}
	if last := h.last[key]; c.ID.Compare(last) < 0 {
		w.violation("event %s of %s was heard after %s", c.ID, key, last)
	}
	h.heard[heardChange{key, c.ID}] = true
	h.last[key] = c.ID
	if note.RequestID != "" {
		h.requests[note.RequestID] = true
	}
	return nil
}

// wantEvents says that the events of a bucket are wanted.
func (w *world) wantEvents(bucket string) bool {
	for range 60 {
		if d := w.door(); d != nil {
			ns, err := d.topo.NameServerOfBucket(bucket)
			if err != nil {
				continue
			}
			b, err := ns.GetBucket(d.p.ctx, bucket)
			if err == nil {
				b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrNotification, []byte("all"))
				_, err = ns.UpdateBucket(d.p.ctx, b)
			}
			if err == nil {
				return true
			}
		}
		if !w.sleep(unit) {
			return false
		}
	}
	w.violation("bucket %s could not be changed although there were no faults", bucket)
	return false
}

// checkEvents waits until the events of all acknowledged writes were heard. Gateways find the
// events of dead ones within three minutes.
func (w *world) checkEvents() {
	began := time.Now()
	for len(w.site.events.missing()) > 0 && time.Since(began) < 4*cluster.TakenFor {
		if !w.sleep(unit) {
			return
		}
	}
	h := &w.site.events
	if ids := h.missing(); len(ids) > 0 {
		w.violation("nobody has heard of %d of %d acknowledged writes, for example of %s", len(ids),
			len(h.requests), h.writes[ids[0]])
	}
	w.logf("%d events were heard, %d times again, the last one %v after the end", len(h.heard), h.twice,
		time.Since(began))
}
