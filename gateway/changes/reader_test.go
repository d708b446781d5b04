package changes

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/nameserver"
)

// volume is both the topology and the handler of a Reader under test. It has one name server, and
// records the changes that are delivered.
type volume struct {
	cluster.Topology // the other methods are not called
	*nameserver.Server
	calls   atomic.Int64 // how often EachNameServer was called
	servers *testcluster.Cluster
	moved   atomic.Pointer[nameserver.Server] // the successor of Server; nil: none
	away    atomic.Bool                       // the name server is unreachable

	mu      sync.Mutex
	idle    bool                                             // Active returns false
	deliver func(c *cluster.Change) (note []byte, err error) // nil: every change is delivered
	heard   []string                                         // the delivered changes, each as "bucket/key ETag"
}

func (v *volume) KeysFor(cluster.BucketID, string) (cluster.Keys, error) { return v.now(), nil }

// now returns the name server as a gateway sees it.
func (v *volume) now() cluster.NameServer {
	if v.away.Load() {
		return absent{}
	}
	return cmp.Or(v.moved.Load(), v.Server)
}

// absent is a name server that cannot be reached.
type absent struct{ cluster.NameServer }

func (absent) TakeChanges(context.Context, cluster.TakeChangesRequest) ([]cluster.Change, error) {
	return nil, fault.Unavailable
}

func (absent) FinishChanges(context.Context, cluster.FinishChangesRequest) (bool, error) {
	return false, fault.Unavailable
}

// move replaces the name server by a successor, as in a takeover. In between, no name server
// answers for the given duration.
func (v *volume) move(t *testing.T, after time.Duration) {
	v.away.Store(true)
	must.Succeed(t, v.servers.Abandon())
	time.Sleep(after)
	must.Succeed(t, v.servers.StartAll(t.Context()))
	v.moved.Store(v.servers.Names[0])
	v.away.Store(false)
}

func (v *volume) EachNameServer(f func(cluster.NameServer) error) error {
	v.calls.Add(1)
	return f(v.now())
}

func (v *volume) Wants(*cluster.Bucket, string, string) bool { return true }

func (v *volume) Active() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return !v.idle
}

// Deliver asks v.deliver about each change, and records those that need no retry.
func (v *volume) Deliver(_ context.Context, b *cluster.Bucket, changes []cluster.Change) (notes [][]byte, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	notes = make([][]byte, len(changes))
	for i := range changes {
		c := &changes[i]
		if v.deliver != nil {
			notes[i], err = v.deliver(c)
			if err != nil {
				return nil, err
			}
		}
		if notes[i] == nil {
			v.heard = append(v.heard, fmt.Sprintf("%s/%s %s", b.Name, c.Key, c.ETag))
		}
	}
	return notes, nil
}

// set changes what the handler does. idle makes it say that there are no targets. deliver decides
// about each change, and nil accepts all.
func (v *volume) set(idle bool, deliver func(c *cluster.Change) (note []byte, err error)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.idle = idle
	v.deliver = deliver
}

// take waits until all goroutines are idle, and returns the changes that were delivered since the
// last call.
func (v *volume) take() []string {
	synctest.Wait()
	v.mu.Lock()
	defer v.mu.Unlock()
	heard := v.heard
	v.heard = nil
	return heard
}

const bucketID = 7

// run runs a test with a volume and a started Reader. It uses a synctest bubble, where waiting
// takes no time.
func run(t *testing.T, test func(t *testing.T, v *volume, r *Reader)) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Options{Standalone: true, FakeObjects: clustertest.NewLinks(),
			// Frequent polls would be costly in tests that let hours pass.
			Name:    func(o *nameserver.Options) { o.GarbageDelay = time.Minute },
			Routing: func(o *discovery.Options) { o.PollEvery = time.Hour }})
		v := &volume{Server: c.Names[0], servers: c}
		r := New(Options{Topology: v, Queue: cluster.QueueEvents, Handler: v, Logger: slog.New(slog.DiscardHandler),
			Bucket: func(_ context.Context, name string) (*cluster.Bucket, error) {
				if name != "photos" {
					return nil, fault.NoBucket
				}
				return &cluster.Bucket{Name: name, ID: bucketID}, nil
			}})
		r.Start()
		test(t, v, r)
		r.Close(t.Context())
	})
}

// write creates an object in the bucket photos, and makes the name server record that as a change.
func (v *volume) write(t *testing.T, key, etag string) {
	t.Helper()
	_, err := v.now().CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: bucketID,
		Entry: cluster.Entry{Key: key, ETag: etag, Modified: time.Now()},
		Notes: []cluster.Note{{Queue: cluster.QueueEvents, Bucket: "photos"}}})
	if err != nil {
		t.Fatal(err)
	}
}

// expect checks that exactly the changes want were delivered, in this order. when names the step of
// the test.
func expect(t *testing.T, when string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: heard %q, want %q", when, got, want)
	}
}

// TestAdd writes with and without Add. Changes of added keys must come at once, and others within
// two minutes.
func TestAdd(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, r *Reader) {
		begun := time.Now()
		v.write(t, "a", "1")
		v.write(t, "a", "2")
		r.Add(bucketID, "a")
		expect(t, "after Add", v.take(), "photos/a 1", "photos/a 2")
		r.Add(bucketID, "a")
		expect(t, "after another Add", v.take())
		if waited := time.Since(begun); waited > 0 {
			t.Errorf("the changes came after %v", waited)
		}
		v.write(t, "b", "3")
		expect(t, "without Add", v.take())
		time.Sleep(2 * cluster.TakenFor)
		expect(t, "two minutes later", v.take(), "photos/b 3")
	})
}

// TestTargetAway checks that changes are delivered in their order once an unreachable target
// answers again.
func TestTargetAway(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, r *Reader) {
		// A handler can ask for a retry with an error, or with a note for the change.
		for name, answer := range map[string]func(*cluster.Change) ([]byte, error){
			"an error": func(*cluster.Change) ([]byte, error) { return nil, fault.New(fault.Unavailable, "away") },
			"a note":   func(*cluster.Change) ([]byte, error) { return []byte("later"), nil },
		} {
			const idle = false
			v.set(idle, answer)
			for i := range 3 {
				v.write(t, "a", fmt.Sprint(i))
				r.Add(bucketID, "a")
				expect(t, name, v.take())
			}

			// The searches deliver nothing either, until the target accepts the changes.
			time.Sleep(5 * cluster.TakenFor)
			expect(t, name, v.take())
			v.set(idle, nil)
			time.Sleep(3 * cluster.TakenFor)
			expect(t, name+", then it answers", v.take(), "photos/a 0", "photos/a 1", "photos/a 2")
		}
	})
}

// TestPartly lets the handler ask once for a retry of the first change of a key, as if one of two
// targets had refused it. Only that change must come again, with the note that the handler has
// returned.
func TestPartly(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, r *Reader) {
		const idle = false
		v.set(idle, func(c *cluster.Change) ([]byte, error) {
			if c.ETag == "1" && string(c.Note) != "half" {
				return []byte("half"), nil
			}
			return nil, nil
		})
		v.write(t, "a", "1")
		v.write(t, "a", "2")
		r.Add(bucketID, "a")
		expect(t, "at first", v.take(), "photos/a 2")
		r.Add(bucketID, "a")
		expect(t, "then", v.take(), "photos/a 1")
	})
}

// slowReader returns a second Reader, which has the options of the Reader "like", and Slow set. It
// makes the handler of v sleep for the duration "works" when it gets a change with the ETag "1".
// The result "calls" counts the changes that the handler gets.
func slowReader(v *volume, like *Reader, works time.Duration) (_ *Reader, calls *int) {
	o := like.o
	o.Slow = true
	calls = new(int)
	const idle = false
	v.set(idle, func(c *cluster.Change) ([]byte, error) {
		*calls++
		if c.ETag == "1" {
			v.mu.Unlock() // let other calls of Deliver run meanwhile
			time.Sleep(works)
			v.mu.Lock()
		}
		return nil, nil
	})
	return New(o), calls
}

// TestSlow lets a handler work for an hour on a key. No other reader must get the key meanwhile.
func TestSlow(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, other *Reader) {
		r, calls := slowReader(v, other, time.Hour)
		v.write(t, "a", "1")
		r.Add(bucketID, "a")
		time.Sleep(time.Minute / 2)
		v.write(t, "a", "2")
		r.Add(bucketID, "a")
		time.Sleep(time.Hour / 2)
		// With no changes given, expect demands that nothing was delivered.
		expect(t, "after half an hour", v.take())
		time.Sleep(time.Hour)
		expect(t, "later", v.take(), "photos/a 1", "photos/a 2")
		if *calls != 2 {
			t.Errorf("the handler was called %d times", *calls)
		}
		r.Close(t.Context())
	})
}

// TestNameServerMoves replaces the name server while a handler works. Another reader asks for the
// key as soon as the successor answers. Each change must be delivered exactly once.
func TestNameServerMoves(t *testing.T) {
	t.Parallel()
	// In each case, "works" is how long the handler takes, and "away" is how long no name server
	// answers.
	for name, tc := range map[string]struct{ works, away time.Duration }{
		"the handler ends meanwhile":    {time.Second, 20 * time.Second},
		"the name server is long away":  {time.Second, time.Hour},
		"the handler outlasts the move": {time.Hour, 21 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, v *volume, other *Reader) {
				r, _ := slowReader(v, other, tc.works)
				v.write(t, "a", "1")
				r.Add(bucketID, "a")
				synctest.Wait()

				// The extra half second makes the successor start between two retries of the first
				// reader.
				v.move(t, tc.away+time.Second/2)
				v.write(t, "a", "2")
				other.Add(bucketID, "a")
				time.Sleep(3 * time.Hour)
				expect(t, "in the end", v.take(), "photos/a 1", "photos/a 2")
				r.Close(t.Context())
			})
		})
	}
}

// TestLeftByEarlierOwner checks a change that was recorded before its name server moved, and that
// no gateway had reserved. The change must be delivered without waiting for the periodic search,
// and must not hold up other keys.
func TestLeftByEarlierOwner(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, r *Reader) {
		v.write(t, "a", "1")
		v.move(t, 0)
		v.write(t, "b", "2")
		r.Add(bucketID, "a")
		r.Add(bucketID, "b")
		expect(t, "at once", v.take(), "photos/b 2")
		// The new name server withholds the key "a" for ReclaimFor, in case a gateway had reserved
		// it.
		time.Sleep(cluster.ReclaimFor + againAfter)
		expect(t, "later", v.take(), "photos/a 1")
	})
}

// TestIdle checks that no name server is asked while nobody wants changes.
func TestIdle(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, _ *Reader) {
		const noTargets, hasTargets = true, false
		v.set(noTargets, nil)
		time.Sleep(time.Hour)
		if n := v.calls.Load(); n != 0 {
			t.Errorf("the name servers were asked %d times in an hour", n)
		}
		v.set(hasTargets, nil)
		time.Sleep(time.Hour)
		// The search runs once a minute.
		if n := v.calls.Load(); n < 59 || n > 61 {
			t.Errorf("the name servers were asked %d times in an hour, want 60", n)
		}
	})
}

// TestClose checks that Close reports the keys that were added before it, and none that are added
// later.
func TestClose(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, r *Reader) {
		var want []string
		for i := range 100 {
			key := fmt.Sprintf("%03d", i)
			v.write(t, key, "x")
			r.Add(bucketID, key)
			want = append(want, "photos/"+key+" x")
		}
		r.Close(t.Context())
		got := v.take()
		slices.Sort(got)
		expect(t, "after Close", got, want...)
		v.write(t, "late", "x")
		r.Add(bucketID, "late")
		time.Sleep(time.Hour)
		expect(t, "later", v.take())
	})
}

// TestNoteOf checks that the kind of a change decides the event in its note, and that the other
// fields survive.
func TestNoteOf(t *testing.T) {
	t.Parallel()
	n := Note{Event: ObjectHidden, RequestID: "r", SourceIP: "192.0.2.1", Done: []string{"hook"}}
	for kind, want := range map[cluster.ChangeKind]string{
		cluster.ChangeRemoved: ObjectDeleted, cluster.ChangeHidden: ObjectHidden, cluster.ChangeMoved: Transitioned,
	} {
		got, err := NoteOf(&cluster.Change{Kind: kind, Note: n.Encode()})
		if err != nil || got.Event != want || got.RequestID != "r" || !slices.Equal(got.Done, n.Done) {
			t.Errorf("kind %d: %+v, %v", kind, got, err)
		}
	}
	if got, err := NoteOf(&cluster.Change{Kind: cluster.ChangeExpired}); err != nil || got.Event != Expired {
		t.Errorf("of a lifecycle rule: %+v, %v", got, err)
	}
	if _, err := NoteOf(&cluster.Change{Note: []byte("{")}); fault.KindOf(err) != fault.Corrupt {
		t.Errorf("a damaged note: %v", err)
	}
}
