package replication

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/changes"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// world is a fake cluster with a source bucket "from" and the destinations "one" and "two". The
// content of each version is its sequence number.
type world struct {
	expires  bool // the source bucket has lifecycle rules
	t        *testing.T
	entries  map[uint64]cluster.Entry // by the sequence of the version
	latest   uint64                   // sequence of the current version
	answer   map[string]int           // the status that writes to each bucket get; 0 stands for 200
	requests []string                 // the requests that changed something
	now      time.Time
	local    bool // destinations may have private addresses
	events   []string
}

// RoundTrip answers the Replicator's requests. A GET returns the version's sequence number as its
// content. A write gets the status in w.answer, or else succeeds and is recorded.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.t.Error(err)
	}
	// name is the bucket of the request.
	name := strings.Split(r.URL.Path, "/")[1]
	reply := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"X-Amz-Version-Id": {"copy"}}}
	text := ""
	switch {
	case r.Method == http.MethodGet:
		// A version id is padded with zeros, and ends with the sequence number.
		text = strings.TrimLeft(r.URL.Query().Get("versionId"), "0")
	case w.answer[name] != 0:
		reply.StatusCode = w.answer[name]
	default:
		w.requests = append(w.requests, strings.TrimSpace(r.Method+" "+name+" "+string(body)))
	}
	reply.Body = io.NopCloser(strings.NewReader(text))
	return reply, nil
}

// newWorld returns an empty fake cluster, and a Replicator that works on it.
func newWorld(t *testing.T) (*world, *Replicator) {
	w := &world{t: t, entries: map[uint64]cluster.Entry{}, answer: map[string]int{}, now: time.Now()}
	return w, New(Options{
		Local: func(context.Context, cluster.UserID) (http.RoundTripper, error) { return w, nil },
		Entry: func(_ context.Context, c *cluster.Change) (cluster.Entry, error) {
			sequence := c.Version.Sequence
			if sequence == 0 { // the current version is asked for
				sequence = w.latest
			}
			e, ok := w.entries[sequence]
			if !ok {
				return e, fault.NotFound
			}
			e.Latest = sequence == w.latest
			return e, nil
		},
		LocalTargets: func() bool { return w.local },
		Secret:       func(context.Context, *Target) (string, error) { return "secret", nil },
		SetReplica: func(_ context.Context, c *cluster.Change, value []byte) error {
			e := w.entries[c.Version.Sequence]
			e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrReplica, value)
			w.entries[c.Version.Sequence] = e
			return nil
		},
		Clock: func() time.Time { return w.now }, Logger: slog.New(slog.DiscardHandler),
		Copied: func(int64, time.Duration) {}, Failed: func() {},
		Wants: func(*cluster.Bucket, string, string) bool { return true },
		Tell: func(_ context.Context, c *cluster.Change, events []changes.Note) error {
			for _, e := range events {
				w.events = append(w.events, fmt.Sprintf("%s %d to %s", strings.TrimPrefix(e.Event,
					"Replication:Operation"), c.Version.Sequence, strings.TrimPrefix(e.Copy.Bucket, arnPrefix)))
			}
			return nil
		},
	})
}

// add stores a new version of the key "k", or a delete marker, and returns its change.
func (w *world) add(sequence uint64, marker bool) cluster.Change {
	c := cluster.Change{Kind: cluster.ChangeCreated, Key: "k", Size: 1, Time: w.now,
		Version: cluster.VersionID{Sequence: sequence}}
	if marker {
		c.Kind = cluster.ChangeHidden
	}
	w.entries[sequence] = cluster.Entry{Key: "k", Version: c.Version, DeleteMarker: marker}
	return c
}

// deliver passes changes to r.Deliver, with one rule for each of the destinations "one" and "two".
// Only "one" has a ReplicationTime. deliver stores the state that Deliver returns in the changes,
// and returns how many of them must be delivered again.
func (w *world) deliver(r *Replicator, list []cluster.Change) (left int) {
	w.t.Helper()
	prefix := ""
	one := 1
	two := 2
	conf := Configuration{Role: "r", Rules: []Rule{
		{ID: "1", Priority: &one, Filter: &Filter{Prefix: &prefix}, Status: enabled, Markers: &onOff{enabled},
			To: Destination{Bucket: arnPrefix + "one", Time: &replicationTime{enabled, slaMinutes},
				Metrics: &replicationMetrics{Status: enabled}}},
		{ID: "2", Priority: &two, Filter: &Filter{Prefix: &prefix}, Status: enabled, Markers: &onOff{enabled},
			To: Destination{Bucket: arnPrefix + "two"}}}}
	if err := conf.Check(); err != nil {
		w.t.Fatal(err)
	}
	value, err := conf.Encode()
	if err != nil {
		w.t.Fatal(err)
	}
	b := &cluster.Bucket{Name: "from", Attrs: []cluster.Attribute{{ID: cluster.AttrReplication, Value: value}}}
	// The replicator only checks that the attribute for lifecycle rules exists, so any value will
	// do.
	if w.expires {
		b.Attrs = append(b.Attrs, cluster.Attribute{ID: cluster.AttrLifecycle, Value: []byte{1}})
	}
	notes, err := r.Deliver(w.t.Context(), b, list)
	if err != nil {
		w.t.Fatal(err)
	}
	// Deliver returns a note for each change that must be delivered again.
	for i := range notes {
		if notes[i] != nil {
			left++
		}
		list[i].Note = notes[i]
	}
	return left
}

// expect checks which writes the destinations have got since the last call.
func (w *world) expect(when string, want ...string) {
	w.t.Helper()
	if !slices.Equal(w.requests, want) {
		w.t.Errorf("%s: got %q, want %q", when, w.requests, want)
	}
	w.requests = nil
}

// status returns the stored replication status of the version with this sequence number.
func (w *world) status(sequence uint64) Status {
	return StatusOf(cluster.GetAttribute(w.entries[sequence].Attrs, cluster.AttrReplica))
}

// TestRepeated delivers the same changes twice, as after a crash. The old delete marker must not be
// sent to the destinations again, because it would hide the newest version.
func TestRepeated(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	const object, deleteMarker = false, true
	list := []cluster.Change{w.add(1, object), w.add(2, deleteMarker), w.add(3, object)}
	w.deliver(r, slices.Clone(list))
	w.expect("at first", "PUT one 1", "PUT two 1", "DELETE one", "DELETE two", "PUT one 3", "PUT two 3")
	if n := w.deliver(r, list); n != 0 || w.status(1) != Completed || w.status(3) != Completed {
		t.Errorf("%d changes must come again, the statuses are %v and %v", n, w.status(1), w.status(3))
	}
	w.expect("again") // the second delivery writes nothing
}

// TestStatusNotStored fails to store the status of a version, and then loses the state of the
// changes, as in a crash. The version must still learn the ids of its copies, because its later
// changes need them.
func TestStatusNotStored(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	const isMarker = false
	list := []cluster.Change{w.add(1, isMarker), w.add(2, isMarker)}
	setReplica := r.o.SetReplica
	r.o.SetReplica = func(ctx context.Context, c *cluster.Change, value []byte) error {
		if c.Version.Sequence == 1 {
			return fault.Unavailable
		}
		return setReplica(ctx, c, value)
	}
	// Deliver a clone of the list, so that the returned state is lost, as in a crash.
	w.deliver(r, slices.Clone(list))

	r.o.SetReplica = setReplica
	if n := w.deliver(r, list); n != 0 {
		t.Errorf("%d changes must come again", n)
	}
	for sequence, e := range w.entries {
		copies := copiesOf(cluster.GetAttribute(e.Attrs, cluster.AttrReplica))
		if copies["/one"] == "" || copies["/two"] == "" {
			t.Errorf("version %d has the copies %q", sequence, copies)
		}
	}
}

// TestOneAway makes one of two destinations unavailable. The other destination must get all changes
// at once. The unavailable one must get them later, in the same order.
func TestOneAway(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	const object, deleteMarker = false, true
	list := []cluster.Change{w.add(1, object), w.add(2, deleteMarker), w.add(3, object)}
	w.answer["one"] = http.StatusServiceUnavailable
	if n := w.deliver(r, list); n != 3 || w.status(3) == Completed {
		t.Errorf("%d changes must come again, want 3; the status is %v", n, w.status(3))
	}
	w.expect("one is unavailable", "PUT two 1", "DELETE two", "PUT two 3")

	// The destination is back, but gets nothing until its pause is over.
	w.answer["one"] = 0
	w.deliver(r, list)
	w.expect("one is back, but the backoff lasts")
	w.now = w.now.Add(2 * pauseTime)
	if n := w.deliver(r, list); n != 0 || w.status(3) != Completed {
		t.Errorf("%d changes must come again; the status is %v", n, w.status(3))
	}
	w.expect("one is back", "PUT one 1", "DELETE one", "PUT one 3")
}

// TestRefused checks that a version becomes FAILED if a destination refuses it for good, and that a
// version is skipped if it is deleted before it is copied.
func TestRefused(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	w.answer["one"] = http.StatusForbidden
	const isMarker = false
	list := []cluster.Change{w.add(1, isMarker), w.add(2, isMarker)}
	delete(w.entries, 2)
	if n := w.deliver(r, list); n != 0 || w.status(1) != Failed {
		t.Errorf("%d changes must come again; the status is %v", n, w.status(1))
	}
	// The destination "two" has got version 1, and nothing of version 2.
	w.expect("one refuses", "PUT two 1")
}

// TestLate makes a destination with ReplicationTime unavailable for over an hour, and checks that
// each event is published once.
func TestLate(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	const isMarker = false
	list := []cluster.Change{w.add(1, isMarker)}
	w.answer["one"] = http.StatusServiceUnavailable
	for range 4 {
		w.deliver(r, list)
		w.now = w.now.Add(20 * time.Minute)
	}
	w.answer["one"] = 0 // the destination is back
	if n := w.deliver(r, list); n != 0 {
		t.Errorf("%d changes must come again", n)
	}
	want := []string{"CompletedReplication 1 to two", "MissedThreshold 1 to one", "CompletedReplication 1 to one",
		"ReplicatedAfterThreshold 1 to one"}
	if !slices.Equal(w.events, want) {
		t.Errorf("got %q, want %q", w.events, want)
	}
}

// TestHistory delivers versions that are older than their rule. An old version whose change comes
// after a newer version is not copied, because it would hide that version.
func TestHistory(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	const isMarker = false
	// old returns the change that copies a version which existed before the rule.
	old := func(sequence uint64) cluster.Change {
		c := w.add(sequence, isMarker)
		c.Kind = cluster.ChangeUpdated
		c.Note = (&Note{Old: true}).Encode()
		return c
	}

	// The change of version 2 is delivered after that of version 3, so version 2 gets no copy and
	// no status.
	list := []cluster.Change{old(1), w.add(3, isMarker), old(2)}
	w.latest = 3
	if n := w.deliver(r, list); n != 0 || w.status(1) != Completed || w.status(2) != 0 {
		t.Errorf("%d changes must come again, the statuses are %v and %v", n, w.status(1), w.status(2))
	}
	w.expect("at first", "PUT one 1", "PUT two 1", "PUT one 3", "PUT two 3")

	// A later delivery does not copy version 2 either.
	w.deliver(r, []cluster.Change{old(2)})
	w.expect("after the newest")
}
