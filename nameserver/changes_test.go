package nameserver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/base/invariant"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/table"
)

var testNotes = []cluster.Note{{Queue: cluster.QueueEvents, Bucket: "photos", Text: []byte("note")}}

// allChanges returns the queued changes of all keys, such as those for event notifications.
func allChanges(t testing.TB, s *Server) (all []cluster.Change) {
	t.Helper()
	err := s.view(func(snap *store.Snapshot) error {
		return scan(snap, []byte{table.TagChange}, func(k, v []byte) error {
			c, err := decodeChange(k, v)
			all = append(all, c)
			return err
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// checkChanges compares the queued changes with the versions of a bucket. It requires that every
// write has queued a change, and that no reader has removed one. Then each version must have
// exactly one change that created it. And the version in a key's last change must exist, unless
// that change is a removal.
func checkChanges(t testing.TB, s *Server, entries []cluster.Entry) {
	t.Helper()
	type id struct {
		key     string
		version cluster.VersionID
	}
	made := map[id]int{}
	last := map[string]cluster.Change{}
	for _, c := range allChanges(t, s) {
		// ChangeHidden is the creation of a delete marker.
		if c.Kind == cluster.ChangeCreated || c.Kind == cluster.ChangeHidden {
			made[id{c.Key, c.Version}]++
		}
		last[c.Key] = c
	}
	exists := map[id]bool{}
	for _, e := range entries {
		exists[id{e.Key, e.Version}] = true
		if n := made[id{e.Key, e.Version}]; n != 1 {
			t.Fatalf("version %s of %q has %d changes that made it", e.Version, e.Key, n)
		}
	}
	for key, c := range last {
		removed := c.Kind == cluster.ChangeRemoved
		if exists[id{key, c.Version}] == removed {
			t.Fatalf("the last change of %q is %+v, but the version exists: %t", key, c, exists[id{key, c.Version}])
		}
	}
}

// TestChangesOfLifecycle checks that each action of a lifecycle rule queues a change if the bucket
// has event notifications or an access log. A bucket that has only a policy queues nothing.
func TestChangesOfLifecycle(t *testing.T) {
	t.Parallel()
	const noTag = ""
	for _, attr := range []uint16{cluster.AttrNotification, cluster.AttrLogging, cluster.AttrPolicy} {
		l := newLifecycleSite(t, cluster.VersioningEnabled)
		l.bucket.Attrs = cluster.SetAttribute(l.bucket.Attrs, attr, []byte("x"))
		l.setRules(t,
			rule("current/", lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)},
				NoncurrentExpiration: &lifecycle.NoncurrentExpiration{Days: ptr(1)}}),
			rule("upload/", lifecycle.Rule{AbortUploads: &lifecycle.AbortUploads{Days: ptr(1)}}),
			rule("class/", lifecycle.Rule{Transitions: []lifecycle.Transition{{Days: ptr(1), Class: 2}},
				Filter: &lifecycle.Filter{And: &lifecycle.Filter{Prefix: ptr("class/"), GreaterThan: ptr(int64(1))}}}))
		l.put(t, "current/a", noTag, 3)
		l.put(t, "class/b", noTag, 4)
		err := l.s.CreateUpload(t.Context(), l.bucket.ID, cluster.Upload{ID: cluster.NewUploadID(), Key: "upload/c",
			Initiated: l.clock.Now()})
		if err != nil {
			t.Fatal(err)
		}
		// One action leads to the next, so the rules need several passes.
		for range 4 {
			l.clock.Advance(2 * day)
			l.pass(t)
		}
		var got []string
		for _, c := range allChanges(t, l.s) {
			got = append(got, fmt.Sprintf("%s %d %q %d", c.Key, c.Kind, c.Note, c.Size))
			if c.BucketName != l.bucket.Name || c.Time.Before(l.clock.Now().Add(-8*day)) {
				t.Errorf("%+v", c)
			}
		}
		// Each line has the key, the kind of change, an empty note, and the size.
		want := []string{
			fmt.Sprintf("class/b %d \"\" 4", cluster.ChangeMoved),
			fmt.Sprintf("current/a %d \"\" 0", cluster.ChangeExpiredHidden),
			fmt.Sprintf("current/a %d \"\" 3", cluster.ChangeExpired),
			fmt.Sprintf("current/a %d \"\" 0", cluster.ChangeExpired), // the delete marker, once it is the only version
			fmt.Sprintf("upload/c %d \"\" 0", cluster.ChangeAborted),
		}
		if attr == cluster.AttrPolicy {
			want = nil
		}
		if !slices.Equal(got, want) {
			t.Errorf("with attribute %d: got %q, want %q", attr, got, want)
		}
	}
}

// TestMaxChanges makes more changes than the queue can hold. The writes must succeed, and the
// dropped changes must be counted. Once a reader has finished a change, the queue has room again.
func TestMaxChanges(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st := newSite(memfs.New())
	st.opts.MaxChanges = func() int { return 3 }
	s := st.mustOpen(t, noCleanStop)
	write := func(key string) {
		t.Helper()
		_, err := s.CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: 7,
			Entry: cluster.Entry{Key: key, Modified: when}, Notes: testNotes})
		if err != nil {
			t.Fatal(err)
		}
	}
	// counts checks how many changes are in the queue, and how many were dropped.
	counts := func(waiting int, dropped uint64) {
		t.Helper()
		got := s.Stats()
		// While invariants are checked, the store runs each transaction twice, so each dropped
		// change is counted twice.
		if invariant.Enabled {
			got.Dropped /= 2
		}
		if got.Waiting != waiting || got.Dropped != dropped {
			t.Errorf("%d changes are waiting and %d were dropped, want %d and %d", got.Waiting, got.Dropped, waiting,
				dropped)
		}
	}
	for i := range 5 {
		write(fmt.Sprint(i))
	}
	counts(3, 2)

	// Take the change of one key, and remove it from the queue.
	all, err := s.TakeChanges(t.Context(), cluster.TakeChangesRequest{Queue: cluster.QueueEvents, Bucket: 7, Key: "1"})
	if err != nil || len(all) != 1 {
		t.Fatal(all, err)
	}
	if _, err := s.FinishChanges(t.Context(), finishRequest(all)); err != nil {
		t.Fatal(err)
	}
	counts(2, 2)
	write("5")
	counts(3, 2)
}

// TestChangesOfDeletedBucket checks that the queued changes of a bucket are removed only when its
// deletion is final. The deletion of bucket 7 is undone, as when another server still has objects
// of it, so bucket 7 keeps its changes. Bucket 8 loses them.
func TestChangesOfDeletedBucket(t *testing.T) {
	t.Parallel()
	const (
		epoch       = 1
		noForce     = false
		noCleanStop = false
	)
	s := newSite(memfs.New()).mustOpen(t, noCleanStop)
	for _, bucket := range []cluster.BucketID{7, 8} {
		// Leave an empty bucket with more changes than the collector removes in one batch.
		for i := range expandBatch + 1 {
			_, err := s.CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: bucket,
				Entry: cluster.Entry{Key: fmt.Sprint(i), Modified: when}, Notes: testNotes})
			if err != nil {
				t.Fatal(err)
			}
			remove(t, s, bucket, fmt.Sprint(i))
		}
		if err := s.HoldBucket(t.Context(), bucket, epoch); err != nil {
			t.Fatal(err)
		}
		collectNow(t, s)
		// A gateway of 0.2.0 undoes a deletion by unsealing the bucket. The changes survive that
		// only if the collector has not run meanwhile, so hold the collector's lock, which is a
		// channel.
		s.gc.pass <- struct{}{}
		err := s.SealBucket(t.Context(), bucket, epoch, noForce)
		if err == nil && bucket == 7 {
			const laterEpoch = 2
			err = s.UnsealBucket(t.Context(), bucket, laterEpoch)
		}
		<-s.gc.pass
		if err != nil {
			t.Fatal(err)
		}
		if err := s.CollectNow(t.Context()); err != nil {
			t.Fatal(err)
		}
		// After either round, just the changes of bucket 7 are queued.
		all := allChanges(t, s)
		if n := s.Stats().Waiting; n != expandBatch+1 || len(all) != n || all[0].Bucket != 7 {
			t.Errorf("after the deletion of bucket %d, there are %d changes, and %d are counted", bucket, len(all), n)
		}
	}
}

// finishRequest returns the request that removes changes of one key from the queue of events.
func finishRequest(changes []cluster.Change) cluster.FinishChangesRequest {
	r := cluster.FinishChangesRequest{Queue: cluster.QueueEvents, Bucket: changes[0].Bucket, Key: changes[0].Key}
	for _, c := range changes {
		r.Changes = append(r.Changes, cluster.FinishedChange{ID: c.ID})
	}
	return r
}

// TestManyChangesOfKey checks that a reader gets all changes of a key in several calls, if they do
// not fit into one reply.
func TestManyChangesOfKey(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	s := newSite(memfs.New()).mustOpen(t, noCleanStop)
	const writes = cluster.MaxTakenChanges + 5
	for range writes {
		_, err := s.CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: 7,
			Entry: cluster.Entry{Key: "k", Modified: when}, Notes: testNotes})
		if err != nil {
			t.Fatal(err)
		}
	}
	r := cluster.TakeChangesRequest{Queue: cluster.QueueEvents, Bucket: 7, Key: "k"}
	for i, want := range []int{cluster.MaxTakenChanges, 5, 0} {
		all, err := s.TakeChanges(t.Context(), r)
		if err != nil || len(all) != want {
			t.Fatalf("call %d: %d changes, want %d, %v", i, len(all), want, err)
		}
		if want == 0 {
			break
		}
		// FinishChanges must report further changes after the first call, and not after the later
		// ones.
		if more, err := s.FinishChanges(t.Context(), finishRequest(all)); err != nil || more != (i == 0) {
			t.Errorf("call %d: more: %t, %v", i, more, err)
		}
	}
}

// TestTakenChangesMove moves a key with queued changes to another name server. A reader may have
// taken these changes from the old server, so the new server must give them to nobody for
// cluster.ReclaimFor.
func TestTakenChangesMove(t *testing.T) {
	t.Parallel()
	const slotsPerBucket = 64
	v := newSlotVolume(t, slotsPerBucket)
	const bucket, key = 7, "dir/k"
	from := v.server(bucket, key)
	_, err := from.CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: bucket,
		Entry: cluster.Entry{Key: key, Modified: when}, Notes: testNotes})
	if err != nil {
		t.Fatal(err)
	}

	// Move the key's slot to the other server. The variable "source" is the index of the server
	// that has the slot now.
	source := 0
	slots := cluster.SlotSet{}
	if from != v.servers[0].Load() {
		source = 1
	}
	slots.Add(v.placement.SlotOf(bucket, key))
	// The receiver also withholds changes after its own start. Let that time pass first.
	v.sites[1-source].clock.Advance(cluster.ReclaimFor)
	v.move(t, source, slots)
	to := v.server(bucket, key)

	// A request for the key is refused, and a search for any key finds nothing.
	r := cluster.TakeChangesRequest{Queue: cluster.QueueEvents, Bucket: bucket, Key: key}
	if got, err := to.TakeChanges(t.Context(), r); fault.KindOf(err) != fault.Busy {
		t.Errorf("after the move: got %v, %v, want %v", got, err, fault.Busy)
	}
	if got, err := to.TakeChanges(t.Context(), cluster.TakeChangesRequest{Queue: r.Queue}); err != nil || got != nil {
		t.Errorf("a search after the move: got %v, %v", got, err)
	}
	v.sites[1-source].clock.Advance(cluster.ReclaimFor)
	if got, err := to.TakeChanges(t.Context(), r); err != nil || len(got) != 1 {
		t.Errorf("later: got %v, %v", got, err)
	}
}

// eventReaders simulates the gateways that read the queue of events, and records the changes that
// they report to their targets.
type eventReaders struct {
	mu    sync.Mutex
	heard map[string][]cluster.VersionID // ids of each key's changes, in the order of their first reports
	made  map[string]bool                // the reported changes, by changeName
	twice int                            // number of repeated reports
}

// report records that a reader has reported c. The test fails if c is new, and older than a change
// of its key that was reported before.
func (h *eventReaders) report(t *testing.T, c cluster.Change) {
	h.mu.Lock()
	defer h.mu.Unlock()
	ids := h.heard[c.Key]
	switch {
	case slices.Contains(ids, c.ID):
		h.twice++
		return
	case len(ids) > 0 && c.ID.Compare(ids[len(ids)-1]) < 0:
		t.Errorf("change %s of %q was reported after %s", c.ID, c.Key, ids[len(ids)-1])
	}
	h.heard[c.Key] = append(ids, c.ID)
	h.made[changeName(c.Key, c.Kind, c.Version)] = true
}

func changeName(key string, kind cluster.ChangeKind, v cluster.VersionID) string {
	return fmt.Sprintf("%q %d %s", key, kind, v)
}

// read reports changes, and then removes them from the queue, as a gateway does. At random, it dies
// before it has removed them, or leaves the last one in the queue for a retry.
func (h *eventReaders) read(t *testing.T, v *slotVolume, r *rand.Rand, changes []cluster.Change) {
	for len(changes) > 0 {
		n := len(changes) // how many are reported
		if r.IntN(4) == 0 {
			n = r.IntN(n + 1)
		}
		for _, c := range changes[:n] {
			h.report(t, c)
		}
		dies := n < len(changes) || r.IntN(8) == 0
		if dies {
			return
		}
		f := finishRequest(changes)
		if r.IntN(8) == 0 {
			f.Changes[len(f.Changes)-1].Note = []byte("again") // a change with a new note stays queued
		}
		more := false
		err := v.call(f.Bucket, f.Key, func(s *Server) (err error) {
			more, err = s.FinishChanges(ctxb, f)
			return err
		})
		if err != nil || !more {
			return // after an error, a later reader reports the changes again
		}
		changes = h.take(v, f.Bucket, f.Key)
	}
}

// take takes the queued changes of a key. It returns none after an error, and a later reader gets
// them.
func (h *eventReaders) take(v *slotVolume, bucket cluster.BucketID, key string) (changes []cluster.Change) {
	_ = v.call(bucket, key, func(s *Server) (err error) {
		changes, err = s.TakeChanges(ctxb,
			cluster.TakeChangesRequest{Queue: cluster.QueueEvents, Bucket: bucket, Key: key})
		return err
	})
	return changes
}

// TestEveryChangeIsHeard writes to a few keys while several readers report the changes, slots move
// to and fro, and name servers are killed. Each change must be reported at least once, and the
// changes of a key must be reported in order.
func TestEveryChangeIsHeard(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, noCleanStop = 64, false
	seed := testseed.New(t)
	v := newSlotVolume(t, slotsPerBucket)
	const bucket, keys, writers = 7, 12, 4
	h := &eventReaders{heard: map[string][]cluster.VersionID{}, made: map[string]bool{}}
	wanted := make([][]string, writers) // the acknowledged changes of each writer, by changeName
	stop := make(chan struct{})
	var wg sync.WaitGroup

	// Each writer also reads the changes of the key that it has just written.
	for i := range writers {
		r := rand.New(rand.NewPCG(seed, uint64(i)))
		wg.Go(func() {
			for n := range 2000 {
				select {
				case <-stop:
					return
				default:
				}
				key := fmt.Sprintf("dir%d/k", r.IntN(keys))
				kind := cluster.ChangeCreated
				version := cluster.VersionID{}
				err := v.call(bucket, key, func(s *Server) error {
					if n%4 == 3 { // every fourth write adds a delete marker
						kind = cluster.ChangeHidden
						d, err := s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{
							LookupRequest: cluster.LookupRequest{Bucket: bucket, Key: key},
							Versioning:    cluster.VersioningSuspended, Modified: when, Notes: testNotes})
						version = d.Version
						return err
					}
					e, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket,
						Entry: cluster.Entry{Key: key, Modified: when}, Notes: testNotes})
					version = e.Version
					return err
				})
				if err != nil { // the server was killed: the write may have happened
					if fault.KindOf(err) != fault.Unavailable && fault.KindOf(err) != fault.Stale {
						t.Errorf("%q: %v", key, err)
						return
					}
					time.Sleep(time.Millisecond)
					continue
				}
				wanted[i] = append(wanted[i], changeName(key, kind, version))
				h.read(t, v, r, h.take(v, bucket, key))
			}
		})
	}

	// Move slots between the two servers, and kill a random server twice during each move.
	r := rand.New(rand.NewPCG(seed, writers))
	for round := range 6 {
		from := round % 2
		here := v.sites[from].opts.Moves.Assigned()
		// Move either the even or the odd slots of the server, or all its slots if that half is
		// empty.
		moving := halfOf(here, r.IntN(2))
		if moving.Empty() {
			moving = here
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			v.move(t, from, moving)
		}()
		for range 2 {
			i := r.IntN(2)
			v.sites[i].kill(v.servers[i].Load())
			v.open(t, i, noCleanStop)
			h.sweep(t, v, r)
		}
		<-done
		for i := range v.servers {
			if err := v.servers[i].Load().SweepSlots(ctxb); err != nil {
				t.Fatal(err)
			}
		}
	}
	close(stop)
	wg.Wait()

	// Report the changes that dead readers have left behind, until the queues are empty.
	for left := 1; left > 0; {
		left = 0
		h.sweep(t, v, r)
		for i := range v.servers {
			here := v.sites[i].opts.Moves.Assigned()
			for _, c := range allChanges(t, v.servers[i].Load()) {
				if here.Has(v.placement.SlotOf(bucket, c.Key)) {
					left++
				}
			}
		}
	}

	// Each acknowledged write must have been reported.
	writes := 0
	for _, names := range wanted {
		writes += len(names)
		for _, name := range names {
			if !h.made[name] {
				t.Errorf("nobody has heard of %s", name)
			}
		}
	}
	// The test proves little unless there were enough writes, and some change was reported twice.
	if writes < 100 || h.twice == 0 {
		t.Errorf("%d writes, %d changes were reported twice: too few for a test", writes, h.twice)
	}
	t.Logf("%d writes, %d changes were reported twice", writes, h.twice)
}

// sweep reads the changes that dead readers have left behind, on both servers.
func (h *eventReaders) sweep(t *testing.T, v *slotVolume, r *rand.Rand) {
	for i := range v.servers {
		v.sites[i].clock.Advance(cluster.TakenFor) // the changes that dead readers took are free again
		for {
			changes, err := v.servers[i].Load().TakeChanges(ctxb,
				cluster.TakeChangesRequest{Queue: cluster.QueueEvents})
			if err != nil || len(changes) == 0 {
				break
			}
			h.read(t, v, r, changes)
		}
	}
}
