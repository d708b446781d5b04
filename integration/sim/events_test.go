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

// The buckets have notifications for all events. The gateways deliver them to one history, while
// gateways are killed and frozen, and while deliveries fail. Every acknowledged write must cause an
// event, and the events of a key must arrive in the order of its changes.

// eventHistory records which events have arrived, and which must have arrived by the end.
type eventHistory struct {
	mu       sync.Mutex
	last     map[string]cluster.VersionID // by key: the newest change that has arrived
	heard    map[heardChange]bool
	requests map[string]bool   // by request id: whether its event has arrived
	writes   map[string]string // by request id: the method, target and time, for messages
	twice    int               // how many events have arrived again
}

// heardChange identifies a change whose event has arrived. key includes the bucket.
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

// expect records that a successful request must cause an event, if it is a PUT of an object or a
// DELETE in the bucket with versions. Other requests do not always cause one.
func (h *eventHistory) expect(method, target string, header http.Header) {
	// A target with a second slash names an object, not a bucket.
	putsObject := method == http.MethodPut && strings.Count(target, "/") > 1
	// s3buckets[1] is the bucket with versions.
	addsMarker := method == http.MethodDelete && strings.HasPrefix(target, "/"+s3buckets[1]+"/")
	causesEvent := putsObject || addsMarker
	if !causesEvent || strings.Contains(target, "?") {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	id := header.Get("X-Amz-Request-Id")
	h.writes[id] = method + " " + target + " at " + time.Now().Format("04:05.000")
	if _, known := h.requests[id]; !known { // the event may have arrived before the reply
		h.requests[id] = false
	}
}

// missing returns the ids of the requests whose events have not arrived.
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

// eventSink is a gateway's changes.Handler. It delivers events to the history, and fails or is slow
// at random.
type eventSink struct{ p *process }

func (eventSink) Wants(*cluster.Bucket, string, string) bool { return true }
func (eventSink) Active() bool                               { return true }

// Deliver adds the events of the changes to the history, in order. While there are faults, it fails
// one delivery in ten, and is slow.
func (l eventSink) Deliver(_ context.Context, b *cluster.Bucket, all []cluster.Change) (notes [][]byte, err error) {
	w := l.p.w
	for i := range all {
		if err := l.p.pause(); err != nil { // a dead gateway delivers nothing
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
	// A nil note for each change says that it is done.
	return make([][]byte, len(all)), nil
}

// hear adds an event to the history, and checks that it is not older than the last one of its key.
func (w *world) hear(bucket string, c *cluster.Change) error {
	note, err := changes.NoteOf(c)
	if err != nil {
		return err
	}
	h := &w.site.events
	h.mu.Lock()
	defer h.mu.Unlock()
	key := bucket + "/" + c.Key
	// An event may arrive more than once. Only its first arrival must be in order.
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

// wantEvents turns on the notifications of a bucket, through the topology of any gateway. It tries
// up to 60 times, and reports whether it has succeeded.
func (w *world) wantEvents(bucket string) bool {
	for range 60 {
		if d := w.pickGateway(); d != nil {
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

// checkEvents waits until the events of all acknowledged writes have arrived, and reports those
// that do not. Events that a dead gateway had taken are delivered by another within three minutes.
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
