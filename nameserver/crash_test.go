package nameserver

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/fstest/stalefs"
	"ostor/internal/base/invariant"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// crashPoint is the state after a power cut at some moment.
type crashPoint struct {
	fs    fsbackend.FS
	links *clustertest.Links
	clock time.Time
	acked int    // number of steps that were acknowledged before the power cut
	next  uint64 // the crashed server's generation; the restarted server gets this plus 1
	when  string // describes the moment of the power cut, for messages
}

// recoverAndCompare starts a server after a crash or an error. Its data must match the model before
// or after the step that was interrupted. models[n] is the state after n steps.
func recoverAndCompare(t *testing.T, p crashPoint, d *driver, models []*clustertest.Names) {
	t.Helper()
	const noCleanStop, cleanStop = false, true
	st := newSite(p.fs)
	st.links = p.links
	st.generation = p.next
	st.opts = d.st.opts
	st.clock.Set(p.clock)
	s, err := st.open(ctxb, noCleanStop)
	if err != nil {
		t.Fatalf("%s: open: %v", p.when, err)
	}
	if err := s.Check(ctxb); err != nil {
		t.Fatalf("%s: %v", p.when, err)
	}
	entries := read(t, s, d.bucket)
	got := dump(t, entries)
	matched := false
	// Try the models after p.acked steps and, if there is a further step, after that one.
	for _, m := range models[p.acked:min(p.acked+2, len(models))] {
		matched = matched || dump(t, modelEntries(m)) == got
	}
	if !matched {
		t.Fatalf("%s: after %d acknowledged steps got\n%swant\n%s",
			p.when, p.acked, got, dump(t, modelEntries(models[p.acked])))
	}
	checkChanges(t, s, entries)
	// Every object with a name has its bytes, also after garbage collection.
	st.clock.Advance(3 * time.Hour)
	if err := s.CollectNow(ctxb); err != nil {
		t.Fatalf("%s: collect: %v", p.when, err)
	}
	for _, l := range linksOf(t, s, d.bucket, entries) {
		if !st.links.Has(l) {
			t.Fatalf("%s: object %s has a name and was deleted", p.when, l.Object)
		}
	}
	// The server still works, and can be closed and opened again.
	const versioningEnabled = 1
	put(t, st, s, d.bucket, "after", versioningEnabled)
	if err := s.Check(ctxb); err != nil {
		t.Fatalf("%s: after work: %v", p.when, err)
	}
	if err := s.Close(ctxb); err != nil {
		t.Fatalf("%s: close: %v", p.when, err)
	}
	s = st.mustOpen(t, cleanStop)
	if again := read(t, s, d.bucket); len(again) != len(entries)+1 {
		t.Fatalf("%s: %d versions after a clean restart, want %d", p.when, len(again), len(entries)+1)
	}
	if err := s.Close(ctxb); err != nil {
		t.Fatalf("%s: second close: %v", p.when, err)
	}
}

// TestCrashAtEverySync cuts the power before and after every sync of a random run, and recovers
// from each cut. The data that was not synced is lost, kept, or kept in part.
func TestCrashAtEverySync(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	r := testseed.Rand(t)
	steps := 40
	if !longtest.On(t) || invariant.Enabled {
		steps = 10
	}
	mem := memfs.New()
	st := newSite(mem)
	st.opts.GarbageDelay = 30 * time.Minute // the test advances the clock past this delay
	st.opts.SegmentBytes = 256 << 10
	st.opts.LogBytes = 1 << 20
	st.opts.MemtableBytes = 16 << 10
	d := &driver{st: st, r: r, bucket: 5}
	models := []*clustertest.Names{{}}
	var (
		// mu is held while the state is copied. The store also syncs in the background, and no step
		// may be acknowledged during the copy.
		mu     sync.Mutex
		acked  int
		points []crashPoint

		// states has the mount as other hosts saw it at each sync. The host that recovers has one
		// of these states in its page cache.
		states []*memfs.FS
		seed   = r.Uint64()
	)
	// hook returns a function that records three power cuts at a sync, one for each kind of loss.
	hook := func(when string) func(op, name string) {
		return func(op, name string) {
			mu.Lock()
			defer mu.Unlock()
			keep := [...]memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(seed + uint64(len(points)))}
			states = append(states, mem.CrashClone(memfs.Everything))
			for i := range keep {
				// Choose one of the states so far as the stale page cache. The choice depends only
				// on the seed and on the number of the power cut.
				random := seed>>8 + uint64(7*len(points))
				cached := states[random%uint64(len(states))]
				points = append(points, crashPoint{fs: stalefs.Old(mem.CrashClone(keep[i]), cached),
					links: st.links.Clone(), clock: st.clock.Now(), acked: acked, next: st.generation,
					when: fmt.Sprintf("%s %s of %s keeping %d", when, op, name, i)})
			}
		}
	}

	// Make the run. models[n] is the state after n steps.
	s := st.mustOpen(t, noCleanStop)
	mem.BeforeSync(hook("before"))
	mem.OnSync(hook("after"))
	for i := range steps {
		next := d.next(models[len(models)-1])
		v, err := next.do(s)
		if err != nil {
			t.Fatalf("step %d, %s: %v", i, next.name, err)
		}
		m := models[len(models)-1].Clone()
		next.apply(m, v)
		models = append(models, m)
		mu.Lock()
		acked++
		mu.Unlock()
		if i%10 == 9 {
			st.clock.Advance(20 * time.Minute)
			if err := s.Flush(ctxb); err != nil {
				t.Fatal(err)
			}
		}
	}
	mem.BeforeSync(nil)
	mem.OnSync(nil)
	try := longtest.Sample(t, 3) // a quick run tries one power cut in three
	for _, p := range points {
		if !try() {
			continue
		}
		recoverAndCompare(t, p, d, models)
	}
	t.Logf("%d crash points", len(points))
}

// TestEveryIOError lets the n-th operation on the file system fail, for every n. Acknowledged
// changes must be there after a restart.
func TestEveryIOError(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	seed := testseed.Rand(t).Uint64()
	failing := faultfs.Changes | faultfs.OpRead | faultfs.OpOpen | faultfs.OpList
	n := faultfs.Each(failing, func() fsbackend.FS { return memfs.New() }, func(f *faultfs.FS, n int) {
		st := newSite(f)
		st.opts.SegmentBytes = 256 << 10
		st.opts.LogBytes = 1 << 20
		st.opts.MemtableBytes = 16 << 10
		d := &driver{st: st, r: rand.New(rand.NewPCG(seed, 2)), bucket: 5}
		models := []*clustertest.Names{{}}
		acked := 0

		// Make up to eight random requests, until one fails. Even the start may fail.
		if s, err := st.open(ctxb, noCleanStop); err == nil {
			for range 8 {
				next := d.next(models[acked])
				v, err := next.do(s)
				m := models[acked].Clone()
				models = append(models, m)
				if err != nil { // a step that has failed may still have taken effect
					next.apply(m, newestEver)
					break
				}
				next.apply(m, v)
				acked++
			}
			// Let the checkpoint meet the failing operation too. Its error does not matter.
			_ = s.Flush(ctxb)
			st.kill(s)
		}
		f.Clear() // no more failures
		recoverAndCompare(t, crashPoint{fs: f, links: st.links, clock: st.clock.Now(), acked: acked,
			next: st.generation, when: fmt.Sprintf("operation %d", n)}, d, models)
	})
	t.Logf("%d operations failed, one in each run", n)
}

// TestFullDisk fills the file system. Writes must fail with fault.NoSpace and reads must work.
// Writes must work again when there is free space.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	const (
		bucket      = 1
		unversioned = 0
		noCleanStop = false
	)
	mem := memfs.New()
	st := newSite(mem)
	st.opts.SegmentBytes = 256 << 10
	st.opts.LogBytes = 1 << 20
	st.opts.MemtableBytes = 128 << 10
	s := st.mustOpen(t, noCleanStop)
	put(t, st, s, bucket, "first", unversioned)
	mem.SetCapacity(mem.Used() + 1<<20)
	create := func(key string) error {
		r := cluster.CreateEntryRequest{Bucket: bucket, Entry: cluster.Entry{Key: key, Modified: when}}
		_, err := s.CreateEntry(ctxb, r)
		return err
	}
	// Create names with long keys until the disk is full.
	var made []string
	for i := 0; ; i++ {
		key := fmt.Sprintf("%0500d", i)
		err := create(key)
		if errors.Is(err, fault.NoSpace) {
			break
		}
		if err != nil || i > 100_000 {
			t.Fatalf("after %d names: %v", i, err)
		}
		made = append(made, key)
	}
	check := func() {
		t.Helper()
		for _, key := range append([]string{"first"}, made...) {
			if _, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: key}); err != nil {
				t.Fatalf("lookup of %.8s: %v", key, err)
			}
		}
	}
	check()
	mem.SetCapacity(0) // no limit
	// The store notices free space only after a while, and has no event for that. So poll, for
	// about a minute at most.
	for i := 0; ; i++ {
		err := create("room")
		if err == nil {
			break
		}
		if !errors.Is(err, fault.NoSpace) || i > 6000 {
			t.Fatalf("with free space again: %v", err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	check()
	st.kill(s)
	s = st.mustOpen(t, noCleanStop)
	made = append(made, "room")
	check()
	t.Logf("%d names fit", len(made))
}
