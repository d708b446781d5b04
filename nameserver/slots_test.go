package nameserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/table"
)

const nameA, nameB = cluster.ServiceID(0x0800000000000000), cluster.ServiceID(0x0800000000000001)

// slotVolume has two name servers and the slot table of their volume.
type slotVolume struct {
	placement discovery.KeyPlacement
	sites     [2]*site
	servers   [2]atomic.Pointer[Server]
	leaving   [2]atomic.Bool // the server is being removed from the volume

	// lose decides whether a message between the servers, or its reply, is lost. If lose is nil,
	// nothing is lost. Tests also use it as a hook that sees each message.
	lose func(cluster.SlotMessage) (request, reply bool)

	// faultsOff turns the random faults off, so that a move that has taken long can end.
	faultsOff atomic.Bool

	mu   sync.Mutex
	at   [cluster.Slots]int       // the slot table: the index of the server that has each slot
	sent [2][]cluster.SlotMessage // all messages that were sent to each server
}

// moveTimeout is how long a test waits for a move before it fails.
const moveTimeout = 3 * time.Minute

// troubleFor is for how long random faults may hinder one move. Each fault can cost two pauses of
// up to lastMoveWait, so no timeout would be long enough if the faults never stopped.
const troubleFor = 10 * time.Second

// loseOneIn makes the volume lose, at random, one in n messages between its servers, and one in n
// replies. Nothing is lost while v.faultsOff is set. mu guards r.
func (v *slotVolume) loseOneIn(n int, r *rand.Rand, mu *sync.Mutex) {
	v.lose = func(cluster.SlotMessage) (request, reply bool) {
		mu.Lock()
		defer mu.Unlock()
		if v.faultsOff.Load() {
			return false, false
		}
		return r.IntN(n) == 0, r.IntN(n) == 0
	}
}

// newSlotVolume opens two name servers. The first one has all slots. placement is the number of
// slots that the keys of one bucket use, or 0 for all.
func newSlotVolume(t *testing.T, placement discovery.KeyPlacement) *slotVolume {
	const noCleanStop = false
	v := &slotVolume{placement: placement}
	links := clustertest.NewLinks()
	for i := range v.sites {
		v.sites[i] = newSite(memfs.New())
		v.sites[i].links = links
		v.sites[i].opts.Moves = v.moves(i)
		v.open(t, i, noCleanStop)
	}
	// This cleanup runs before the servers are checked and closed.
	cleanup.Register(t, func() {
		for i := range v.servers {
			if err := v.servers[i].Load().SweepSlots(ctxb); err != nil {
				t.Error(err)
			}
		}
	})
	return v
}

// open starts the next generation of server i. The first time, it also confirms the server's names,
// and builds its usage counters.
func (v *slotVolume) open(t *testing.T, i int, clean bool) {
	t.Helper()
	s := v.sites[i].mustOpen(t, clean)
	if v.servers[i].Load() == nil {
		if err := errors.Join(s.ConfirmNames(ctxb), s.CountUsage(ctxb)); err != nil {
			t.Fatal(err)
		}
	}
	v.servers[i].Store(s)
}

// moves returns the callbacks that connect server i to the other server, and to the slot table in
// v. The id of a server is nameA plus its index.
func (v *slotVolume) moves(i int) *Moves {
	return &Moves{
		Self: nameA + cluster.ServiceID(i), Placement: v.placement,
		Assigned: func() (slots cluster.SlotSet) {
			v.mu.Lock()
			defer v.mu.Unlock()
			for slot, at := range v.at {
				if at == i {
					slots.Add(slot)
				}
			}
			return slots
		},
		Send: func(ctx context.Context, to cluster.ServiceID, m cluster.SlotMessage) (r cluster.SlotReply, err error) {
			var loseRequest, loseReply bool
			if v.lose != nil {
				loseRequest, loseReply = v.lose(m)
			}
			lost := fault.New(fault.Unavailable, "lost")
			if loseRequest {
				return r, lost
			}
			if old := v.late(to, m); old != nil { // an old message arrives late
				_, _ = v.servers[to-nameA].Load().ReceiveSlots(ctx, *old)
			}
			r, err = v.servers[to-nameA].Load().ReceiveSlots(ctx, m)
			if loseReply {
				return cluster.SlotReply{}, lost
			}
			return r, err
		},
		Others: func() []cluster.ServiceID {
			if v.leaving[1-i].Load() {
				return nil
			}
			return []cluster.ServiceID{nameA + cluster.ServiceID(1-i)}
		},
		Automatic: func() bool { return false },
		Leaving:   func() (bool, error) { return v.leaving[i].Load(), nil },
		Status: func(ctx context.Context, id cluster.ServiceID) (cluster.SlotStatus, error) {
			return v.servers[id-nameA].Load().SlotStatus(ctx)
		},
		Publish: func(slots cluster.SlotSet, check func() error) error {
			v.mu.Lock()
			defer v.mu.Unlock()
			for slot := range slots.All() {
				v.at[slot] = i
			}
			return check()
		},
	}
}

// late records a message to a server. For every third message, it returns one of the last few that
// were sent to that server, which the caller delivers a second time. It returns nil unless v.lose
// is set.
func (v *slotVolume) late(to cluster.ServiceID, m cluster.SlotMessage) *cluster.SlotMessage {
	v.mu.Lock()
	defer v.mu.Unlock()
	sent := append(v.sent[to-nameA], m)
	v.sent[to-nameA] = sent
	if v.lose == nil || len(sent)%3 != 0 {
		return nil
	}
	// The choice varies with the number of messages: it is two to six places from the end.
	return &sent[max(0, len(sent)-2-len(sent)%5)]
}

// server returns the name server that has a key, according to the slot table.
func (v *slotVolume) server(bucket cluster.BucketID, key string) *Server {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.servers[v.at[v.placement.SlotOf(bucket, key)]].Load()
}

// call calls fn with the server of a key. It retries while the server answers that the key is
// elsewhere, as during a move.
func (v *slotVolume) call(bucket cluster.BucketID, key string, fn func(*Server) error) error {
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		err := fn(v.server(bucket, key))
		if fault.KindOf(err) != fault.Elsewhere || time.Since(begun) > moveTimeout {
			return err
		}
	}
}

// move moves slots from the server with the index "from" to the other server. It waits until the
// slot table shows that.
func (v *slotVolume) move(t *testing.T, from int, slots cluster.SlotSet) {
	t.Helper()
	to := 1 - from
	defer v.faultsOff.Store(false)
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		v.faultsOff.Store(time.Since(begun) > troubleFor) // so that the move can end
		here := v.sites[to].opts.Moves.Assigned()
		missing := slots
		missing.RemoveAll(&here)
		s := v.servers[from].Load()
		st, err := s.SlotStatus(ctxb)
		if missing.Empty() && err == nil && st.Moving == 0 {
			return
		}
		// Start the move, or start it again if a killed server has forgotten it.
		if !missing.Empty() && st.Moving == 0 {
			err = s.MoveSlots(ctxb, missing, nameA+cluster.ServiceID(to))
		}
		if time.Since(begun) > moveTimeout {
			t.Errorf("the move does not end: %+v, %v", st, err)
			return
		}
	}
}

// list returns what both servers list together: the keys with their versions and ETags.
func (v *slotVolume) list(t *testing.T, bucket cluster.BucketID) (all []string) {
	t.Helper()
	for i := range v.servers {
		here := v.sites[i].opts.Moves.Assigned()
		if here.Empty() {
			continue
		}
		r := cluster.ListVersionsRequest{Bucket: bucket, Limit: 7, Slots: &here}
		for more := true; more; {
			page, err := v.servers[i].Load().ListVersions(ctxb, r)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range page.Entries {
				all = append(all, fmt.Sprintf("%q %s %s", e.Key, e.Version, e.ETag))
			}
			more = page.More
			r.KeyMarker = page.Next
			r.VersionMarker = page.NextVersion
		}
	}
	slices.Sort(all)
	return all
}

// halfOf returns the slots with even numbers if odd is 0, and those with odd numbers if it is 1.
func halfOf(slots cluster.SlotSet, odd int) (half cluster.SlotSet) {
	for slot := range slots.All() {
		if slot%2 == odd {
			half.Add(slot)
		}
	}
	return half
}

// everySlot has all slots. With the placement 0, the keys of any bucket use them all.
var everySlot = discovery.KeyPlacement(0).SlotsOf(1)

// TestMoveSlots moves slots to the other server and back while clients write. At the end, each
// client checks that its keys have what it wrote last.
func TestMoveSlots(t *testing.T) {
	t.Parallel()
	const (
		odd          = 1
		firstServer  = 0
		secondServer = 1
	)
	// The keys of the bucket use all slots (placement 0), or only 64 of them.
	for _, placement := range []discovery.KeyPlacement{0, 64} {
		t.Run(fmt.Sprint(placement), func(t *testing.T) {
			t.Parallel()
			seed := testseed.New(t)
			v := newSlotVolume(t, placement)
			const bucket, clients = 7, 4
			stop := make(chan struct{})
			var wg sync.WaitGroup
			writers := make([]*slotClient, clients)
			// Each client writes some keys first, and then goes on during the moves.
			for i := range writers {
				c := &slotClient{v: v, bucket: bucket, id: i, r: rand.New(rand.NewPCG(seed, uint64(i))),
					want: map[string]string{}}
				writers[i] = c
				for range 300 {
					c.step(t)
				}
				wg.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
							c.step(t)
						}
					}
				})
			}
			moved := halfOf(everySlot, odd)
			v.move(t, firstServer, moved)
			// The source removes the entries of the first move while it moves more slots. These
			// deletions must not reach the receiver as changes of the running move.
			for round := range 3 {
				var more cluster.SlotSet // every eighth slot, of those that have not moved
				for slot := 2 * round; slot < cluster.Slots; slot += 8 {
					more.Add(slot)
				}
				v.move(t, firstServer, more)
			}
			if got, err := v.servers[0].Load().Lookup(ctxb, cluster.LookupRequest{Bucket: bucket,
				Key: movedKey(placement, bucket, moved)}); !errors.Is(err, fault.Elsewhere) {
				t.Errorf("the source answers with %v, %v, want fault.Elsewhere", got, err)
			}
			// Check both servers before the source's leftovers are removed.
			for i := range v.servers {
				if err := v.servers[i].Load().Check(ctxb); err != nil {
					t.Errorf("server %d: %v", i, err)
				}
			}
			// SweepSlots is safe here, because no search for orphans is running.
			if err := v.servers[0].Load().SweepSlots(ctxb); err != nil {
				t.Fatal(err)
			}
			// Move the slots of the first move back.
			v.move(t, secondServer, halfOf(moved, odd))
			close(stop)
			wg.Wait()
			for _, c := range writers {
				c.check(t)
			}
		})
	}
}

// movedKey returns a key in one of the slots.
func movedKey(p discovery.KeyPlacement, bucket cluster.BucketID, slots cluster.SlotSet) string {
	for i := 0; ; i++ {
		if key := fmt.Sprintf("dir%d/key", i); slots.Has(p.SlotOf(bucket, key)) {
			return key
		}
	}
}

// slotClient writes to keys that no other client uses. want has the ETag that each key must have,
// or "" if the key was deleted.
type slotClient struct {
	v      *slotVolume
	bucket cluster.BucketID
	id     int
	r      *rand.Rand
	n      int // number of steps so far
	want   map[string]string
}

// step makes one random change: a deletion, or a write of an embedded or a linked object.
func (c *slotClient) step(t *testing.T) {
	c.n++
	key := fmt.Sprintf("d%d/%d/k%d", c.r.IntN(40), c.id, c.r.IntN(8))
	// Choose one of the three states of versioning.
	versioning := cluster.Versioning(c.r.IntN(3))
	if c.r.IntN(4) == 0 {
		err := c.v.call(c.bucket, key, func(s *Server) error {
			_, err := s.DeleteEntry(ctxb,
				cluster.DeleteEntryRequest{Versioning: cluster.VersioningSuspended, Modified: when,
					LookupRequest: cluster.LookupRequest{Bucket: c.bucket, Key: key}})
			return err
		})
		if err != nil {
			t.Error(err)
		}
		c.want[key] = ""
		return
	}
	etag := fmt.Sprintf("e-%d-%d", c.id, c.n)
	e := cluster.Entry{Key: key, Modified: when, ETag: etag}
	r := cluster.CreateEntryRequest{Bucket: c.bucket, Versioning: versioning}
	var err error
	if c.r.IntN(2) == 0 {
		data := bytes.Repeat([]byte{byte(c.n)}, 1+c.r.IntN(50))
		e.Size = int64(len(data))
		r.Entry = e
		err = c.v.call(c.bucket, key, func(s *Server) error {
			_, err := s.CreateEmbedded(ctxb, r, data)
			return err
		})
	} else {
		// The object is on one of two object servers.
		e.Content = c.v.sites[0].links.Make(uint64(1 + c.r.IntN(2)))
		e.Size = 1
		r.Entry = e
		err = c.v.call(c.bucket, key, func(s *Server) error {
			return s.Guard(ctxb, cluster.Guard{Bucket: c.bucket, Key: key, Content: e.Content, Timeout: time.Hour})
		})
		if err == nil {
			err = c.v.call(c.bucket, key, func(s *Server) error {
				_, err := s.CreateEntry(ctxb, r)
				return err
			})
		}
	}
	if err != nil {
		t.Errorf("client %d, step %d, %q: %v", c.id, c.n, key, err)
	}
	c.want[key] = etag
}

// check verifies that lookups and listings show what the client has written last.
func (c *slotClient) check(t *testing.T) {
	t.Helper()
	for key, etag := range c.want {
		var e cluster.Entry
		err := c.v.call(c.bucket, key, func(s *Server) (err error) {
			e, _, err = s.ReadEntry(ctxb, cluster.LookupRequest{Bucket: c.bucket, Key: key})
			return err
		})
		// The empty ETag in c.want says that the client has deleted the key.
		gone := errors.Is(err, fault.NotFound) || e.DeleteMarker
		if etag == "" && !gone {
			t.Errorf("%q has ETag %q, %v, want it deleted", key, e.ETag, err)
		}
		has := err == nil && e.ETag == etag
		if etag != "" && !has {
			t.Errorf("%q has ETag %q, %v, want %q", key, e.ETag, err, etag)
		}
	}
	listed := strings.Join(c.v.list(t, c.bucket), "\n")
	for key, etag := range c.want {
		if etag != "" && !strings.Contains(listed, etag) {
			t.Errorf("%q with ETag %s is not listed", key, etag)
		}
	}
}

// TestMoveSlotsLosesMessages moves slots to and fro while messages are lost or repeated, and both
// name servers are killed. A client must lose none of its writes.
func TestMoveSlotsLosesMessages(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, noCleanStop = 64, false
	seed := testseed.New(t)
	r := rand.New(rand.NewPCG(seed, 0))
	v := newSlotVolume(t, slotsPerBucket)
	var mu sync.Mutex
	v.loseOneIn(30, r, &mu)
	const bucket = 7
	c := &slotClient{v: v, bucket: bucket, r: rand.New(rand.NewPCG(seed, 1)), want: map[string]string{}}
	for range 200 {
		c.step(t)
	}
	// The direction changes with each round. During each move, the client writes, and a random
	// server is killed three times.
	for round := range 6 {
		from := round % 2
		here := v.sites[from].opts.Moves.Assigned()
		mu.Lock()
		moving := halfOf(here, r.IntN(2))
		if moving.Empty() {
			moving = here
		}
		mu.Unlock()
		done := make(chan struct{})
		go func() {
			defer close(done)
			v.move(t, from, moving)
		}()
		for range 3 {
			for range 20 {
				c.step(t)
			}
			mu.Lock()
			i := r.IntN(2)
			mu.Unlock()
			v.sites[i].kill(v.servers[i].Load())
			v.open(t, i, noCleanStop)
		}
		<-done
		for i := range v.servers {
			if err := v.servers[i].Load().SweepSlots(ctxb); err != nil {
				t.Fatal(err)
			}
		}
	}
	v.faultsOff.Store(true)
	c.check(t)
}

// TestBalance fills one bucket until its name server counts as large. That server must then move
// about half of the keys to the other server, and the smaller server must move nothing.
func TestBalance(t *testing.T) {
	t.Parallel()
	const slotsPerBucket = 64
	v := newSlotVolume(t, slotsPerBucket)
	const bucket, keys = 7, 2000
	for i := range keys {
		put(t, v.sites[0], v.servers[0].Load(), bucket, fmt.Sprintf("dir%d/k%d", i%100, i), cluster.Unversioned)
	}

	// Let both servers decide on a move. A server counts as large if it has 2*keys entries. Each
	// key has two entries: one for its name, and one in the link index.
	for i, s := range [...]*Server{v.servers[0].Load(), v.servers[1].Load()} {
		if err := s.Flush(ctxb); err != nil {
			t.Fatal(err)
		}
		if possible, err := s.balance(ctxb, 2*keys); err != nil || !possible {
			t.Fatalf("server %d: %t, %v", i, possible, err)
		}
		// st.To is the server to which slots are being moved, or 0 if there is no move.
		if st, _ := s.SlotStatus(ctxb); i == 1 && st.To != 0 {
			t.Error("the smaller name server moves slots")
		}
	}
	// Wait until the move has ended.
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		st, err := v.servers[0].Load().SlotStatus(ctxb)
		if here := v.sites[1].opts.Moves.Assigned(); err == nil && st.Moving == 0 && !here.Empty() {
			break
		}
		if time.Since(begun) > moveTimeout {
			t.Fatalf("the move does not end: %+v, %v", st, err)
		}
	}
	// Count the keys whose slots the second server has got.
	here := v.sites[1].opts.Moves.Assigned()
	moved := 0
	for i := range keys {
		if here.Has(v.placement.SlotOf(bucket, fmt.Sprintf("dir%d/k%d", i%100, i))) {
			moved++
		}
	}
	if moved < keys/4 || moved > keys*3/4 {
		t.Errorf("%d of %d keys moved", moved, keys)
	}
	if n := len(v.list(t, bucket)); n != keys {
		t.Errorf("both list %d keys, want %d", n, keys)
	}
}

// TestLateMessage repeats an old message of a move after a newer one. The receiver must refuse it,
// and keep the newer names.
func TestLateMessage(t *testing.T) {
	t.Parallel()
	const slotsPerBucket = 64
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	b := v.servers[1].Load()
	const bucket, key = 7, "dir/key"
	// entry overwrites the key, and returns its new entry in the store.
	entry := func() (e cluster.ReplicaEntry) {
		put(t, v.sites[0], a, bucket, key, cluster.Unversioned)
		e.Key = table.NameKey(table.TagHead, bucket, key, 0)
		err := a.view(func(snap *store.Snapshot) (err error) {
			e.Value, _, err = snap.Get(e.Key)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return e
	}

	// The test plays the source, and sends the messages of a move by hand.
	m := cluster.SlotMessage{From: nameA, Move: cluster.MoveID{Generation: 1, Number: 1}, Step: cluster.SlotsOffer}
	m.Slots.Add(v.placement.SlotOf(bucket, key))
	old := entry()
	current := entry()
	if _, err := b.ReceiveSlots(ctxb, m); err != nil {
		t.Fatalf("the offer: %v", err)
	}
	for i, fill := range []struct {
		seq     uint64
		entry   cluster.ReplicaEntry
		refused bool
	}{{1, old, false}, {2, current, false}, {1, old, true}} {
		m.Step = cluster.SlotsFill
		m.Seq = fill.seq
		m.Entries = []cluster.ReplicaEntry{fill.entry}
		if _, err := b.ReceiveSlots(ctxb, m); (err != nil) != fill.refused {
			t.Fatalf("message %d: %v", i+1, err)
		}
	}
	err := b.view(func(snap *store.Snapshot) error {
		got, _, err := snap.Get(current.Key)
		if !bytes.Equal(got, current.Value) {
			t.Error("the old message has replaced newer names")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Step = cluster.SlotsCancel
	if _, err := b.ReceiveSlots(ctxb, m); err != nil {
		t.Fatal(err)
	}
}

// TestRefusedTake lets the receiver fail when it should take the slots. The source must keep them.
func TestRefusedTake(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, firstServer = 64, 0
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	b := v.servers[1].Load()
	const bucket, keys = 7, 100
	for i := range keys {
		put(t, v.sites[0], a, bucket, fmt.Sprintf("dir%d/k", i), cluster.Unversioned)
	}

	// A receiver whose names are unconfirmed takes no slots. So mark its names as unconfirmed just
	// before it would take the slots.
	complete := b.completeness.Load()
	refused := make(chan struct{})
	var once sync.Once
	v.lose = func(m cluster.SlotMessage) (request, reply bool) {
		if m.Step == cluster.SlotsTake {
			once.Do(func() {
				b.completeness.Store(&completeness{state: namesUnconfirmed})
				close(refused)
			})
		}
		return false, false
	}
	if err := a.MoveSlots(ctxb, everySlot, nameB); err != nil {
		t.Fatal(err)
	}
	<-refused
	r := cluster.LookupRequest{Bucket: bucket, Key: "dir0/k"}
	// v.call retries until the source has opened the slots again.
	err := v.call(bucket, r.Key, func(s *Server) error {
		_, err := s.Lookup(ctxb, r)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := len(v.list(t, bucket)); n != keys {
		t.Errorf("after the refusal %d keys are listed, want %d", n, keys)
	}

	// With confirmed names, the next move succeeds.
	b.completeness.Store(complete)
	v.move(t, firstServer, everySlot)
	if n := len(v.list(t, bucket)); n != keys {
		t.Errorf("after the move %d keys are listed, want %d", n, keys)
	}
}

// TestCollectorLeavesClosedSlots lets a move reach the stage at which the source refuses all
// requests for its slots, while the collector deletes an object. The collector must then change
// neither its queue nor the link index, because the receiver could get only a part of these
// changes.
func TestCollectorLeavesClosedSlots(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, firstServer = 64, 0
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	const bucket, key = 7, "dir/k"
	deleting := make(chan struct{})
	closed := make(chan struct{})
	var first, take sync.Once
	// The collector's first deletion hangs until the slots are closed.
	v.sites[0].links.BeforeDelete(func() {
		first.Do(func() {
			close(deleting)
			<-closed
		})
	})

	// The source has closed the slots when it sends SlotsTake. Lose that message, and SlotsCancel,
	// so that the slots stay closed until the test sets the variable "open".
	var open atomic.Bool
	v.lose = func(m cluster.SlotMessage) (request, reply bool) {
		last := m.Step == cluster.SlotsTake || m.Step == cluster.SlotsCancel
		if last {
			take.Do(func() { close(closed) })
		}
		return last && !open.Load(), false
	}
	link := put(t, v.sites[0], a, bucket, key, cluster.Unversioned).Content
	remove(t, a, bucket, key)
	<-deleting
	if err := a.MoveSlots(ctxb, everySlot, nameB); err != nil {
		t.Fatal(err)
	}
	<-closed
	collectNow(t, a) // waits for the collector's running pass, which has deleted the object
	err := a.view(func(snap *store.Snapshot) error {
		_, named, err := snap.Get(table.LinkKey(link))
		if !named {
			t.Error("the link index has changed")
		}
		return err
	})
	if n := queueLength(t, a); err != nil || n != 1 {
		t.Errorf("%d entries are in the garbage queue, %v; want 1", n, err)
	}
	// Stop losing messages, and let the move end.
	open.Store(true)
	v.move(t, firstServer, everySlot)
}

// TestSealsMove checks that a name server which receives slots also learns which buckets are
// sealed. Otherwise a gateway that was frozen could store a key of a deleted bucket there. But a
// bucket that has objects at the receiver must stay open, because its deletion will fail.
func TestSealsMove(t *testing.T) {
	t.Parallel()
	const (
		noForce        = false
		slotsPerBucket = 64
		firstServer    = 0
	)
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	b := v.servers[1].Load()

	// The source has three buckets: one sealed, one sealed and opened again, and one sealed
	// although the receiver has an object of it.
	const epoch = 5
	const deleted, undone, busy = 7, 8, 9
	err := errors.Join(a.SealBucket(ctxb, deleted, epoch, noForce), a.SealBucket(ctxb, undone, epoch, noForce),
		a.UnsealBucket(ctxb, undone, epoch))
	if err != nil {
		t.Fatal(err)
	}
	put(t, v.sites[1], b, busy, "k", cluster.Unversioned)
	if err := a.SealBucket(ctxb, busy, epoch, noForce); err != nil {
		t.Fatal(err)
	}
	v.move(t, firstServer, everySlot)
	for bucket, want := range map[cluster.BucketID]error{deleted: fault.NoBucket, undone: nil, busy: nil} {
		_, err := b.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket,
			Entry: cluster.Entry{Key: "late", ETag: "x"}})
		if !errors.Is(err, want) {
			t.Errorf("bucket %d: %v, want %v", bucket, err, want)
		}
	}
	// The receiver also knows the epoch of the undone deletion, and refuses a repeat of it.
	if err := b.SealBucket(ctxb, undone, epoch, noForce); !errors.Is(err, fault.Stale) {
		t.Errorf("a late seal: %v", err)
	}
	if err := b.SealBucket(ctxb, busy, epoch, noForce); !errors.Is(err, fault.NotEmpty) {
		t.Errorf("a bucket with an object: %v", err)
	}
}

// TestLeftovers follows the removal of a name server. The server gives its slots away and accepts
// no others. In the end it must report that nothing is left on it.
func TestLeftovers(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, firstServer = 64, 0
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	const bucket = 7
	put(t, v.sites[0], a, bucket, "k", cluster.Unversioned)
	if _, err := a.Leftovers(ctxb); !errors.Is(err, fault.Precondition) {
		t.Errorf("a name server that stays: %v", err)
	}

	v.leaving[0].Store(true)
	// The key counts twice: as an entry, and in the link index.
	if l, err := a.Leftovers(ctxb); err != nil || l.Entries != 1 || l.Links != 1 {
		t.Errorf("%+v, %v", l, err)
	}
	// After the move, the server must accept no slots, and only its link index is left until the
	// sweep.
	v.move(t, firstServer, everySlot)
	if err := v.servers[1].Load().MoveSlots(ctxb, everySlot, nameA); !errors.Is(err, fault.Precondition) {
		t.Errorf("slots for a name server that leaves: %v", err)
	}
	if l, err := a.Leftovers(ctxb); err != nil || l.Links != 1 {
		t.Errorf("after the move: %+v, %v; want the link index", l, err)
	}
	if err := a.SweepSlots(ctxb); err != nil {
		t.Fatal(err)
	}
	if l, err := a.Leftovers(ctxb); err != nil || l != (cluster.Leftovers{}) {
		t.Errorf("in the end: %+v, %v", l, err)
	}
}

// TestReceiverLeaves starts to remove the receiver of a move, and loses a message, so that the move
// has to begin again. The source must give the move up, and nothing may be left on the receiver.
func TestReceiverLeaves(t *testing.T) {
	t.Parallel()
	const bucket, slotsPerBucket = 7, 64
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	b := v.servers[1].Load()
	put(t, v.sites[0], a, bucket, "k", cluster.Unversioned)
	v.lose = func(m cluster.SlotMessage) (request, reply bool) {
		if m.Step == cluster.SlotsFill {
			v.leaving[1].Store(true)
			return true, false // the request is lost
		}
		return false, false
	}
	if err := a.MoveSlots(ctxb, everySlot, nameB); err != nil {
		t.Fatal(err)
	}
	// Wait until no move is under way, and the receiver is empty. The key must then still be at the
	// source.
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		st, err := a.SlotStatus(ctxb)
		left, lerr := b.Leftovers(ctxb)
		if errors.Join(err, lerr) == nil && st.Moving == 0 && left == (cluster.Leftovers{}) {
			break
		}
		if time.Since(begun) > moveTimeout {
			t.Fatalf("%d slots still move: %s; the receiver has %+v, %v", st.Moving, st.Error, left, lerr)
		}
	}
	if _, err := a.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: "k"}); err != nil {
		t.Error(err)
	}
}

// TestLeavingServer checks that a name server counts as leaving from the moment at which it is
// marked for removal, and also after the volume has dropped it.
func TestLeavingServer(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}
	// Add a second name server, which is the one to remove.
	v, added, err := discovery.AddServices(fsys, v.ID, discovery.Growth{Names: 1,
		Attributes: func(string) (discovery.Attributes, error) { return discovery.Attributes{}, nil }})
	if err != nil {
		t.Fatal(err)
	}
	top, err := discovery.New(discovery.Options{FS: fsys, Volume: v.ID})
	if err != nil {
		t.Fatal(err)
	}
	defer top.Close()
	m := MovesOf(top, added[0])
	expect := func(when string, want bool) {
		t.Helper()
		if leaving, err := m.Leaving(); err != nil || leaving != want {
			t.Errorf("%s: %t, %v", when, leaving, err)
		}
	}
	expect("at first", false)
	if err := discovery.MarkName(fsys, v.ID, added[0]); err != nil {
		t.Fatal(err)
	}
	expect("marked", true)
	// MarkName has raised the volume's epoch by one, and DropName needs the present epoch.
	if err := discovery.DropName(fsys, v.ID, added[0], v.Epoch+1); err != nil {
		t.Fatal(err)
	}
	expect("removed", true)
}

// TestAddedServerKnowsNothing checks from when the names of a newly opened server count as
// complete. A server that starts with slots may have lost an earlier directory, so it must not call
// old objects orphans. A server that was added without slots has had no names to lose.
func TestAddedServerKnowsNothing(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	// Server 0 has all slots in the table, and server 1 has none.
	for i, added := range []bool{false, true} {
		v := &slotVolume{placement: 64}
		site := newSite(memfs.New())
		site.opts.Moves = v.moves(i)
		since := site.mustOpen(t, noCleanStop).completeness.Load().sinceMs
		alwaysComplete := since == 0
		if alwaysComplete != added {
			t.Errorf("added later: %t, names are complete since %d", added, since)
		}
	}
}

// TestTwoSources receives slots from two name servers whose moves have the same id. The receiver
// must not take the second server's message for a duplicate.
func TestTwoSources(t *testing.T) {
	t.Parallel()
	const bucket, slotsPerBucket = 7, 64
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	b := v.servers[1].Load()
	id := cluster.MoveID{Generation: 1, Number: 1}
	// The test plays both sources. Each offers a slot, sends one entry, and cancels its move.
	// Server a only provides the entries, and nameB+1 is the id of a third server that does not
	// exist.
	for i, from := range []cluster.ServiceID{nameA, nameB + 1} {
		key := fmt.Sprintf("dir%d/k", i)
		put(t, v.sites[0], a, bucket, key, cluster.Unversioned)
		var slots cluster.SlotSet
		slots.Add(v.placement.SlotOf(bucket, key))
		e := cluster.ReplicaEntry{Key: table.NameKey(table.TagHead, bucket, key, 0)}
		err := a.view(func(snap *store.Snapshot) error {
			value, _, err := snap.Get(e.Key)
			e.Value = bytes.Clone(value)
			return err
		})
		for _, m := range []cluster.SlotMessage{
			{Step: cluster.SlotsOffer, Slots: slots},
			{Step: cluster.SlotsFill, Seq: 1, Entries: []cluster.ReplicaEntry{e}},
		} {
			m.From = from
			m.Move = id
			_, merr := b.ReceiveSlots(ctxb, m)
			err = errors.Join(err, merr)
		}
		err = errors.Join(err, b.view(func(snap *store.Snapshot) error {
			if _, ok, err := snap.Get(e.Key); err != nil || !ok {
				t.Errorf("the entry from %s is missing: %v", from, err)
			}
			return nil
		}))
		_, merr := b.ReceiveSlots(ctxb, cluster.SlotMessage{From: from, Move: id, Step: cluster.SlotsCancel})
		err = errors.Join(err, merr)
		if err != nil {
			t.Fatal(err)
		}
	}
}
