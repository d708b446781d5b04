package objserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/fstest/stalefs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// fate is the required state of an object after a crash.
type fate uint8

const (
	creating fate = iota // the create was not acknowledged: the object exists completely, or not at all
	live                 // the create was acknowledged
	deleting             // the delete was not acknowledged: the object exists completely, or not at all
	gone                 // the delete was acknowledged
)

// modelObject is what a test knows about one object: its content and its fate.
type modelObject struct {
	seed, size int
	fate       fate
	from       int // for a clone, the offset of its bytes in the content that seed generates
}

func (p modelObject) bytes() []byte { return content(p.seed, p.from+p.size)[p.from:] }

// history records which calls were acknowledged. It is safe for concurrent use.
type history struct {
	mu      sync.Mutex
	objects map[cluster.ObjectID]modelObject
}

func newHistory() *history { return &history{objects: map[cluster.ObjectID]modelObject{}} }

func (h *history) set(id cluster.ObjectID, p modelObject) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.objects[id] = p
}

// now returns a copy of the present state of all objects.
func (h *history) now() map[cluster.ObjectID]modelObject {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.objects)
}

// step does one random operation, records it, and returns the server's error. n is the seed for the
// content of a new object.
func (h *history) step(s *Server, rng *rand.Rand, n int) error {
	ctx := context.Background()
	// pick returns any object that exists for certain.
	pick := func() (cluster.ObjectID, modelObject, bool) {
		for id, p := range h.now() {
			if p.fate == live {
				return id, p, true
			}
		}
		return cluster.ObjectID{}, modelObject{}, false
	}

	// Each change is recorded as unacknowledged before the call, and as acknowledged after it.
	switch k := rng.IntN(24); {
	case k >= 20: // clone an object
		from, p, ok := pick()
		for range 20 { // prefer a large source, because a small one would be copied
			if ok && p.size < 20_000 {
				from, p, ok = pick()
			}
		}
		if !ok {
			return nil
		}
		offset := 0
		if rng.IntN(2) == 0 { // clone only a part, half of the time
			offset = rng.IntN(p.size)
			p.size = 1 + rng.IntN(p.size-offset)
			p.from += offset
		}
		p.fate = creating
		id := cluster.NewObjectID()
		h.set(id, p)
		if _, err := s.CloneObject(ctx, id, from, int64(offset), int64(p.size)); err != nil {
			return err
		}
		p.fate = live
		h.set(id, p)
	case k < 12: // create an object
		p := modelObject{seed: n, size: 1 + rng.IntN(1<<(1+rng.IntN(18))), fate: creating} // up to 256 KiB
		id := cluster.NewObjectID()
		h.set(id, p)
		if _, err := s.CreateObject(ctx, id, int64(p.size), bytes.NewReader(p.bytes())); err != nil {
			return err
		}
		p.fate = live
		h.set(id, p)
	case k < 16: // delete an object
		id, p, ok := pick()
		if !ok {
			return nil
		}
		p.fate = deleting
		h.set(id, p)
		if err := s.DeleteObjects(ctx, []cluster.ObjectID{id}); err != nil {
			return err
		}
		p.fate = gone
		h.set(id, p)
	case k < 18: // read an object
		id, p, ok := pick()
		if !ok {
			return nil
		}
		var b bytes.Buffer
		if err := s.ReadObject(ctx, id, 0, int64(p.size), &b); err != nil {
			return err
		}
		if !bytes.Equal(b.Bytes(), p.bytes()) {
			return fmt.Errorf("object %d: wrong bytes", p.seed)
		}
	case k < 19:
		return s.Checkpoint(ctx)
	default:
		return s.Collect(ctx)
	}
	return nil
}

// verify checks that a server is consistent, and that it has all objects that were acknowledged.
func verify(t *testing.T, s *Server, objects map[cluster.ObjectID]modelObject, what string) {
	t.Helper()
	if err := compareObjects(s, objects); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	check(t, s)
	if t.Failed() {
		t.Fatalf("%s: the server is not consistent", what)
	}
}

// compareObjects returns an error unless each object is as its fate requires.
func compareObjects(s *Server, objects map[cluster.ObjectID]modelObject) error {
	for id, p := range objects {
		var b bytes.Buffer
		err := s.ReadObject(context.Background(), id, 0, int64(p.size), &b)
		missing := errors.Is(err, fault.NotFound)
		intact := err == nil && bytes.Equal(b.Bytes(), p.bytes())
		// An object may be intact unless its deletion was acknowledged. It may be missing unless it
		// must exist.
		switch {
		case intact && p.fate != gone:
		case missing && p.fate != live:
		default:
			return errors.Join(fmt.Errorf("object of %d bytes, fate %d: read %d bytes", p.size, p.fate, b.Len()), err)
		}
	}
	return nil
}

// crashOptions returns options with a tiny memtable and log, so that short runs have many
// checkpoints.
func crashOptions(fs fsbackend.FS, o *fake.Owner) Options {
	opts := testOptions(fs, o)
	opts.MemtableBytes = 64 << 10
	opts.SmallBytes = 16 << 10
	opts.SegmentBytes = 256 << 10
	opts.LogBytes = 1 << 20
	return opts
}

// TestCrashEverywhere simulates a power cut before and after every sync of a run. Unsynced writes
// are kept or lost at random, or all of them are kept or lost. Then a server of the next generation
// recovers, works, crashes, and recovers again.
func TestCrashEverywhere(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	type crash struct {
		fs      *memfs.FS
		earlier *memfs.FS // older state, which the recovering host has in its cache
		objects map[cluster.ObjectID]modelObject
		what    string
	}
	var (
		mu      sync.Mutex
		states  []*memfs.FS // the file system at each point, as other hosts see it
		crashes []crash
		points  int
		fs      = newFS(t)
		h       = newHistory()
	)
	// hook returns a callback for syncs, which records a crash at that moment. In turn, the crashes
	// keep none, all or some of the unsynced writes. Each crash also gets a pseudo-random earlier
	// state of the file system, which the recovering host has in its cache.
	hook := func(when string) func(op, name string) {
		return func(op, name string) {
			mu.Lock()
			defer mu.Unlock()
			h.mu.Lock() // no delete may begin between copying the file system and copying the history
			defer h.mu.Unlock()
			points++
			keep := []memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(seed + uint64(points))}[points%3]
			states = append(states, fs.CrashClone(memfs.Everything))
			earlier := states[int(seed%1000+uint64(7*points))%len(states)]
			crashes = append(crashes, crash{fs.CrashClone(keep), earlier, maps.Clone(h.objects),
				fmt.Sprintf("point %d, %s %s %s", points, when, op, name)})
		}
	}

	// Run random operations, and keep a crashed copy of the file system at each sync.
	fs.OnSync(hook("after"))
	fs.BeforeSync(hook("before"))
	s := open(t, crashOptions(fs, &fake.Owner{Gen: 1}))
	rng := rand.New(rand.NewPCG(seed, 1))
	steps := 90
	if !longtest.On(t) {
		steps = 30
	}
	for i := range steps {
		if err := h.step(s, rng, i); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
	fs.OnSync(nil)
	fs.BeforeSync(nil)
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	// Recover from each crash. Only every fourth recovered server goes on working.
	for i, c := range crashes {
		s := open(t, crashOptions(stalefs.Old(c.fs, c.earlier), &fake.Owner{Gen: 2}))
		verify(t, s, c.objects, c.what)
		if i%4 > 0 {
			_ = s.Close(t.Context())
			continue
		}
		// Continue to work, crash again, and recover again. Then restart cleanly.
		h := &history{objects: maps.Clone(c.objects)}
		for id, p := range h.objects { // find out whether unacknowledged calls took effect
			if p.fate == live || p.fate == gone {
				continue
			}
			p.fate = live
			if _, err := s.StatObject(t.Context(), id); err != nil {
				p.fate = gone
			}
			h.objects[id] = p
		}
		for n := range 12 {
			const firstSeed = 10_000 // differs from the seeds of the objects before the crash
			if err := h.step(s, rng, firstSeed+n); err != nil {
				t.Fatalf("%s, second life: %v", c.what, err)
			}
		}
		again := c.fs.CrashClone(memfs.Some(seed ^ uint64(i)))
		_ = s.Close(t.Context())
		s = open(t, crashOptions(stalefs.Old(again, c.earlier), &fake.Owner{Gen: 3}))
		verify(t, s, h.now(), c.what+", second crash")
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		s = open(t, crashOptions(again, &fake.Owner{Gen: 4, Prior: 3}))
		verify(t, s, h.now(), c.what+", inherited")
		_ = s.Close(t.Context())
	}
	t.Logf("%d crash points, %d objects", points, len(h.objects))
}

// TestFailEverywhere makes the n-th change of the file system fail, for every n. The server may
// stop working, but acknowledged objects must exist after a restart.
func TestFailEverywhere(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	// The failing operation either has no effect, or takes effect in part.
	for _, land := range []faultfs.Land{faultfs.None, faultfs.Torn} {
		stride := 1 // every operation
		if land == faultfs.Torn {
			stride = 7
		}
		fired := 0
		try := longtest.Sample(t, 21/stride) // a quick run tries about every 21st operation
		for n := 1; ; n += stride {
			if !try() {
				continue
			}

			// Run up to 60 random steps on a file system whose n-th change fails.
			mem := newFS(t)
			ffs := faultfs.New(mem, uint64(n), faultfs.Rule{Ops: faultfs.Changes, Skip: n - 1, Count: 1, Land: land})
			h := newHistory()
			o := &fake.Owner{Gen: 1}
			rng := rand.New(rand.NewPCG(seed, 2))
			s, err := Open(t.Context(), crashOptions(ffs, o))
			for i := 0; err == nil && i < 60; i++ {
				err = h.step(s, rng, i)
			}
			if s != nil {
				if e := s.Close(t.Context()); err == nil {
					err = e
				}
			}

			// The test ends when the run has fewer than n changes, so that nothing has failed.
			if ffs.Fired() == 0 {
				if err != nil {
					t.Fatalf("operation %d: %v, although the file system reported no error", n, err)
				}
				break
			}
			fired++
			// Only log an error after which the owner, the pools and the engine all still work.
			if err != nil && o.Failure() == nil && s != nil && s.pools.Err() == nil && s.store.Err() == nil {
				t.Logf("operation %d: temporary error %v", n, err)
			}

			// Crash, and recover on a working file system.
			for i, keep := range []memfs.Keep{memfs.Everything, memfs.Some(seed + uint64(n))} {
				clone := mem.CrashClone(keep)
				s := open(t, crashOptions(clone, &fake.Owner{Gen: 2}))
				verify(t, s, h.now(), fmt.Sprintf("operation %d failed, landing %d, keep %d", n, land, i))
				_ = s.Close(t.Context())
			}
		}
		t.Logf("landing %d: %d operations failed", land, fired)
	}
}

// TestReadErrors makes some reads of pool files fail. The call fails, and the server continues to
// work.
func TestReadErrors(t *testing.T) {
	t.Parallel()
	ffs := faultfs.New(newFS(t), 1)
	s := openChecked(t, testOptions(ffs, &fake.Owner{Gen: 1}))
	id := create(t, s, content(1, 3<<20))

	// The second read of the file fails with EIO. The bytes sent before must be right.
	ffs.Add(faultfs.Rule{Ops: faultfs.OpRead, Name: "pool-*", Skip: 1, Count: 1})
	var b bytes.Buffer
	err := s.ReadObject(t.Context(), id, 0, 3<<20, &b)
	if !errors.Is(err, fault.Unavailable) || !errors.Is(err, syscall.EIO) ||
		!bytes.Equal(b.Bytes(), content(1, 3<<20)[:b.Len()]) {
		t.Errorf("got %v after %d bytes", err, b.Len())
	}
	wantBytes(t, s, id, content(1, 3<<20))

	// A bit that flips while data is read must be detected. If it flips only once, the server reads
	// again and succeeds. If it flips both times, the call fails without sending a byte.
	ffs.Add(faultfs.Rule{Ops: faultfs.OpRead, Name: "pool-*", Count: 1, Flip: 1})
	wantBytes(t, s, id, content(1, 3<<20))
	ffs.Add(faultfs.Rule{Ops: faultfs.OpRead, Name: "pool-*", Count: 2, Flip: 1})
	b.Reset()
	if err := s.ReadObject(t.Context(), id, 0, 1<<20, &b); !errors.Is(err, fault.Corrupt) || b.Len() > 0 {
		t.Errorf("got %v after %d bytes", err, b.Len())
	}
	wantBytes(t, s, id, content(1, 3<<20))
}

// TestFailedSync checks that a server whose sync failed refuses all calls, and has called
// Owner.Fail.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	// The cases are: a sync that fails although it took effect, a sync that fails without effect,
	// and a write that fails.
	for _, rule := range []faultfs.Rule{
		{Ops: faultfs.OpDatasync, Name: "pool-*", Count: 1, Land: faultfs.Whole},
		{Ops: faultfs.OpDatasync, Name: "pool-*", Count: 1},
		{Ops: faultfs.OpWrite, Name: "pool-*", Count: 1},
	} {
		mem := newFS(t)
		ffs := faultfs.New(mem, 1)
		o := &fake.Owner{Gen: 1}
		s := open(t, testOptions(ffs, o))
		kept := create(t, s, content(1, 2<<20))

		// An upload that meets the fault fails, and makes the server call Owner.Fail.
		ffs.Add(rule)
		id := cluster.NewObjectID()
		_, err := s.CreateObject(t.Context(), id, 2<<20, bytes.NewReader(content(2, 2<<20)))
		if !errors.Is(err, fault.Unavailable) || o.Failure() == nil {
			t.Errorf("create: %v, Owner.Fail got %v", err, o.Failure())
		}

		// The server stays failed, although the file system works again.
		ffs.Clear()
		if err := s.ReadObject(t.Context(), kept, 0, 10, &bytes.Buffer{}); !errors.Is(err, fault.Unavailable) {
			t.Errorf("read: %v", err)
		}
		if err := s.Close(t.Context()); err == nil {
			t.Error("Close returned nil, so the lease would be released")
		}

		// The next owner has the first object, and not the failed one.
		s = openChecked(t, testOptions(mem, &fake.Owner{Gen: 2}))
		wantBytes(t, s, kept, content(1, 2<<20))
		if _, err := s.StatObject(t.Context(), id); !errors.Is(err, fault.NotFound) {
			t.Errorf("failed create: %v", err)
		}
	}
}

// TestFullDisk checks that a server on a full file system refuses writes with fault.NoSpace, but
// serves reads and deletes. It accepts writes again when there is space.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	o := &fake.Owner{Gen: 1}
	s := openChecked(t, crashOptions(fs, o))
	ctx := t.Context()
	var kept, extra []cluster.ObjectID
	for i := range 20 {
		kept = append(kept, create(t, s, content(i, 1+i*1000)))
	}
	if err := s.Checkpoint(ctx); err != nil {
		t.Fatal(err)
	}

	// Leave 2 MiB free, and create objects until one is refused. The first objects must stay
	// readable.
	fs.SetCapacity(fs.Used() + 2<<20)
	for _, size := range []int{300_000, 3000} { // one size goes straight to blocks, and one through the log
		full := false
		for i := 0; i < 5000 && !full; i++ {
			id := cluster.NewObjectID()
			_, err := s.CreateObject(ctx, id, int64(size), bytes.NewReader(content(1000+i, size)))
			switch {
			case err == nil:
				extra = append(extra, id)
			case errors.Is(err, fault.NoSpace):
				full = true
				if _, err := s.StatObject(ctx, id); !errors.Is(err, fault.NotFound) {
					t.Errorf("refused object: %v", err)
				}
			default:
				t.Fatalf("size %d, create %d: %v", size, i, err)
			}
		}
		if !full {
			t.Fatalf("size %d: the file system never became full", size)
		}
		for i, id := range kept {
			wantBytes(t, s, id, content(i, 1+i*1000))
		}
	}

	// Deletes work on the full file system, and writes work again when it has room.
	if err := s.DeleteObjects(ctx, extra[:len(extra)/2]); err != nil {
		t.Errorf("delete on a full file system: %v", err)
	}
	fs.SetCapacity(0) // 0 removes the limit
	if o.Failure() != nil {
		t.Fatalf("the server called Owner.Fail because of a full file system: %v", o.Failure())
	}
	err := s.Checkpoint(ctx)
	for deadline := time.Now().Add(time.Minute); errors.Is(err, fault.NoSpace) && time.Now().Before(deadline); {
		err = s.Checkpoint(ctx) // a checkpoint may still report the failure from the full disk
	}
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); s.store.Room() != nil && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond) // wait until the store has allocated its reserve again
	}
	for i := range 50 {
		kept = append(kept, create(t, s, content(20+i, 1+(20+i)*1000)))
	}
	for i, id := range kept {
		wantBytes(t, s, id, content(i, 1+i*1000))
	}
	for _, id := range extra[:len(extra)/2] {
		if _, err := s.StatObject(ctx, id); !errors.Is(err, fault.NotFound) {
			t.Errorf("deleted object: %v", err)
		}
	}
}

// TestCloseWhileFull checks that Close does not wait for a create that waits for free space.
func TestCloseWhileFull(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := open(t, testOptions(fsys, &fake.Owner{Gen: 1}))
	create(t, s, []byte("abc")) // creates the pool file

	// Start a create that finds the file system full, and wait until the engine has noticed that.
	fsys.SetRefusing(true)
	created := make(chan error)
	go func() {
		_, err := s.CreateObject(context.Background(), cluster.NewObjectID(), 3, strings.NewReader("abc"))
		created <- err
	}()
	for s.store.Room() == nil {
		time.Sleep(time.Millisecond)
	}

	// Close must return with an error, and end the create.
	if err := s.Close(t.Context()); err == nil {
		t.Error("Close returned nil, so the lease would be released")
	}
	if err := <-created; err == nil {
		t.Error("the create succeeded")
	}
}

// TestLateWrites lets a server hang while another one takes over its service. Then the last writes
// of the first server reach its files. They must not damage objects of the new owner, which writes
// no payloads to those files, and has given the space of their free blocks back.
func TestLateWrites(t *testing.T) {
	t.Parallel()
	mem := newFS(t)
	stuck := &faultfs.Stuck{}
	ffs := faultfs.New(mem, 1)
	o1 := &fake.Owner{Gen: 1}
	opts := crashOptions(ffs, o1)
	noCheckpoints(&opts)
	s1 := open(t, opts)
	var ids []cluster.ObjectID
	for i := range 30 {
		ids = append(ids, create(t, s1, content(i, 1+i*500)))
	}

	// Start a checkpoint of the first server, whose writes to pool files hang.
	ffs.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: "pool-*", Stuck: stuck})
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s1.Checkpoint(context.Background())
	}()
	stuck.Wait(1) // the sweep hangs in its first write

	// The second server takes over, deletes and creates objects, and gives space back.
	s2 := openChecked(t, crashOptions(mem, &fake.Owner{Gen: 2}))
	if err := s2.DeleteObjects(t.Context(), ids[:10]); err != nil {
		t.Fatal(err)
	}
	var more []cluster.ObjectID
	for i := range 30 {
		more = append(more, create(t, s2, content(100+i, 1+i*700)))
	}
	if err := s2.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}

	// Let the writes of the first server land.
	o1.Lose()
	ffs.Clear()
	stuck.Release()
	<-done
	_ = s1.Close(t.Context())

	// All objects of the second server must be intact, also after more work of its janitor.
	if err := s2.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s2.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, id := range ids[10:] {
		wantBytes(t, s2, id, content(i+10, 1+(i+10)*500))
	}
	for i, id := range more {
		wantBytes(t, s2, id, content(100+i, 1+i*700))
	}
}
