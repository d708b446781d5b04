package pools

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

func stillOwned() error { return nil }

// fill reserves and writes n whole blocks of pool k.
func fill(t *testing.T, p *Pools, k Pool, n int) (items []Payload) {
	t.Helper()
	for i := range n {
		items = append(items, payload(reserve(t, p, k), int(k.BlockBytes()), byte(i+1)))
	}
	// Sweep sorts its argument, so it gets a copy.
	if err := p.Sweep(t.Context(), slices.Clone(items)); err != nil {
		t.Fatal(err)
	}
	return items
}

// wantSpare calls PunchSpare, and checks how many bytes of free blocks still take space afterwards.
func wantSpare(t *testing.T, p *Pools, bytes int64) {
	t.Helper()
	// Allow up to 100 holes in this call.
	if _, err := p.PunchSpare(t.Context(), 100, stillOwned); err != nil {
		t.Fatal(err)
	}
	if got := p.Stats().SpareBytes; got != bytes {
		t.Fatalf("%d bytes are spare, want %d", got, bytes)
	}
}

// TestPunchSpareLeavesRoom checks that PunchSpare leaves as many free blocks alone as were reserved
// lately, and punches them once no more are being reserved.
func TestPunchSpareLeavesRoom(t *testing.T) {
	const generation = 3
	const k, block = 6, 256 << 10 // pool k has blocks of this size
	fs := newFS(t, generation)
	p := open(t, fs, generation)
	items := fill(t, p, k, 8)

	// Two ticks of the clock make the pools forget these eight reservations.
	p.Age()
	p.Age()

	// Four blocks become free, and one is used again. PunchSpare leaves one for the next object,
	// and punches two.
	p.Free(items[0].Addr, items[1].Addr, items[3].Addr, items[6].Addr)
	fill(t, p, k, 1)
	used := fs.Used()
	wantSpare(t, p, block)

	// After two more ticks without a new object, it punches the last one too.
	p.Age()
	p.Age()
	wantSpare(t, p, 0)
	got := used - fs.Used()
	if holes := p.Stats().HoleBytes; got != 3*block || holes != got {
		t.Errorf("%d bytes came back, and %d count as holes, want 3 blocks", got, holes)
	}
	for _, i := range []int{2, 4, 5, 7} {
		wantRead(t, p, items[i])
	}
}

// TestPunchSpareInBusyRegion checks that a small free block is punched after mergeAges calls of
// Age, even if its region is in use all the time.
func TestPunchSpareInBusyRegion(t *testing.T) {
	const generation, pool = 3, 0
	p := open(t, newFS(t, generation), generation)
	items := fill(t, p, pool, 4)
	p.Free(items[3].Addr, items[0].Addr)
	for range mergeAges {
		wantSpare(t, p, 2*MinBlockBytes)
		p.Age()
		p.Free(reserve(t, p, pool)) // uses block 0, and so the region
	}
	// Block 3 is punched. Block 0 is left for the next object.
	wantSpare(t, p, MinBlockBytes)
}

// TestTruncateFails checks that nothing is written after a truncation has failed, because it may
// still take effect.
func TestTruncateFails(t *testing.T) {
	const generation, pool, seed = 3, 0, 1
	fs := faultfs.New(newFS(t, generation), seed, faultfs.Rule{Ops: faultfs.OpTruncate, Err: syscall.EIO})
	p, err := Open(t.Context(), testOptions(fs, generation), records())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.holes.missing.Store(true) // files are truncated on a mount without holes

	// Free the last block, and let two ticks pass, so that it is not left for a new object.
	p.Free(fill(t, p, pool, 2)[1].Addr)
	p.Age()
	p.Age()

	// A process that is not the owner does not try to truncate, so the pools stay writable.
	stale := errors.New("not the owner")
	if _, err := p.Truncate(t.Context(), 1, func() error { return stale }); !errors.Is(err, stale) || p.Err() != nil {
		t.Fatalf("without the lease: %v, %v", err, p.Err())
	}
	if _, err := p.Truncate(t.Context(), 1, stillOwned); !errors.Is(err, fault.Unavailable) {
		t.Errorf("Truncate: %v", err)
	}
	if _, err := p.Reserve(pool); !errors.Is(err, fault.Unavailable) {
		t.Errorf("Reserve: %v", err)
	}
}

// TestShrinkBesideWrites punches and truncates files in a tight loop, while other goroutines write,
// read and free blocks. No block in use may lose its bytes.
func TestShrinkBesideWrites(t *testing.T) {
	const generation, pool = 3, 0
	seed := testseed.New(t)
	p := open(t, newFS(t, generation), generation)
	// Pretend that the mount's holes are invisible (holes.unseen), so that files are truncated as
	// well as punched. The flag holes.seen is set too, because it keeps the pools from examining
	// the mount themselves.
	p.holes.seen.Store(true)
	p.holes.unseen.Store(true)
	var writers sync.WaitGroup
	for w := range uint64(4) {
		writers.Go(func() {
			rng := rand.New(rand.NewPCG(seed, w))
			for range 1000 {
				for _, it := range fill(t, p, pool, 1+rng.IntN(4)) {
					wantRead(t, p, it)
					p.Free(it.Addr)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() {
		writers.Wait()
		close(done)
	}()
	for {
		// After two calls of Age, the pools keep no free blocks back for new objects.
		p.Age()
		p.Age()
		_, cutErr := p.Truncate(t.Context(), 10, stillOwned)
		if _, err := p.PunchFree(t.Context(), 10, stillOwned); err != nil || cutErr != nil {
			t.Error(err, cutErr)
		}
		select {
		case <-done:
			return
		default:
		}
	}
}

// TestDrainPadding checks that nearly empty files which consist largely of padding are merged, but
// only after a block in them was freed.
func TestDrainPadding(t *testing.T) {
	const generation = 3
	opts := testOptions(newFS(t, generation), generation)
	opts.Geometry = nil // the default, which pads blocks to 1 MiB
	p, err := Open(t.Context(), opts, records())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.holes.missing.Store(true) // padding takes space only on a mount without holes
	p.Spread(StripePool)

	// Put two blocks into each file.
	var last Addr
	for range 2 * spreadFiles {
		f, _ := p.pools[StripePool].leastLoaded(spreadFiles)
		f.load.Add(1) // so that the next block goes to another file
		block, _ := p.reserveIn(f, f.geo.Blocks())
		last = Addr{f.id, block}
	}
	// drain waits until no region counts as used lately, and asks which blocks should move.
	drain := func() (RegionID, []Addr, bool) {
		p.Age()
		p.Age()
		return p.BeginDrain(StripePool, func(RegionID) bool { return false })
	}
	if id, _, ok := drain(); ok {
		t.Fatalf("%v is drained, although nothing was deleted", id)
	}

	// Free one of the two blocks in the last file. The other one must then move into the first
	// file, behind the two blocks there.
	p.Free(last)
	id, busy, _ := drain()
	if !slices.Equal(busy, []Addr{{last.FileID, 0}}) {
		t.Fatalf("the blocks %v are drained", busy)
	}
	if to, ok := p.ReserveBefore(id); !ok || to.Number != 1 || to.Block != 2 {
		t.Errorf("they move to %v, %v", to, ok)
	}
}
