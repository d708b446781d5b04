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

// fill reserves and writes n whole blocks.
func fill(t *testing.T, p *Pools, k Pool, n int) (items []Payload) {
	t.Helper()
	for i := range n {
		items = append(items, payload(reserve(t, p, k), int(k.BlockBytes()), byte(i+1)))
	}
	if err := p.Sweep(t.Context(), slices.Clone(items)); err != nil {
		t.Fatal(err)
	}
	return items
}

// wantSpare calls PunchSpare, and checks how many bytes of free blocks still take space afterwards.
func wantSpare(t *testing.T, p *Pools, bytes int64) {
	t.Helper()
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
	const k, block = 6, 256 << 10
	fs := newFS(t, 3)
	p := open(t, fs, 3)
	items := fill(t, p, k, 8)
	p.Age()
	p.Age()
	p.Free(items[0].Addr, items[1].Addr, items[3].Addr, items[6].Addr)
	fill(t, p, k, 1)
	used := fs.Used()
	wantSpare(t, p, block)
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
// Age, even if its region never becomes quiet.
func TestPunchSpareInBusyRegion(t *testing.T) {
	p := open(t, newFS(t, 3), 3)
	items := fill(t, p, 0, 4)
	p.Free(items[3].Addr, items[0].Addr)
	for range mergeAges {
		wantSpare(t, p, 2*MinBlockBytes)
		p.Age()
		p.Free(reserve(t, p, 0))
	}
	wantSpare(t, p, MinBlockBytes)
}

// TestTruncateFails checks that nothing is written after a truncation has failed, because it may
// still take effect.
func TestTruncateFails(t *testing.T) {
	fs := faultfs.New(newFS(t, 3), 1, faultfs.Rule{Ops: faultfs.OpTruncate, Err: syscall.EIO})
	p, err := Open(t.Context(), testOptions(fs, 3), records())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.holes.missing.Store(true)
	p.Free(fill(t, p, 0, 2)[1].Addr)
	p.Age()
	p.Age()
	stale := errors.New("not the owner")
	if _, err := p.Truncate(t.Context(), 1, func() error { return stale }); !errors.Is(err, stale) || p.Err() != nil {
		t.Fatalf("without the lease: %v, %v", err, p.Err())
	}
	if _, err := p.Truncate(t.Context(), 1, stillOwned); !errors.Is(err, fault.Unavailable) {
		t.Errorf("Truncate: %v", err)
	}
	if _, err := p.Reserve(0); !errors.Is(err, fault.Unavailable) {
		t.Errorf("Reserve: %v", err)
	}
}

// TestShrinkBesideWrites punches and truncates files in a tight loop, while other goroutines write,
// read and free blocks. No block in use may lose its bytes.
func TestShrinkBesideWrites(t *testing.T) {
	seed := testseed.New(t)
	p := open(t, newFS(t, 3), 3)
	p.holes.seen.Store(true)
	p.holes.unseen.Store(true)
	var writers sync.WaitGroup
	for w := range uint64(4) {
		writers.Go(func() {
			rng := rand.New(rand.NewPCG(seed, w))
			for range 1000 {
				for _, it := range fill(t, p, 0, 1+rng.IntN(4)) {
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
	opts := testOptions(newFS(t, 3), 3)
	opts.Geometry = nil
	p, err := Open(t.Context(), opts, records())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.holes.missing.Store(true)
	p.Spread(StripePool)

	// Put two blocks into each file.
	var last Addr
	for range 2 * spreadFiles {
		f, _ := p.pools[StripePool].leastLoaded(spreadFiles)
		f.load.Add(1)
		block, _ := p.reserveIn(f, f.geo.Blocks())
		last = Addr{f.id, block}
	}
	drain := func() (RegionID, []Addr, bool) {
		p.Age()
		p.Age()
		return p.BeginDrain(StripePool, func(RegionID) bool { return false })
	}
	if id, _, ok := drain(); ok {
		t.Fatalf("%v is drained, although nothing was deleted", id)
	}
	p.Free(last)
	id, busy, _ := drain()
	if !slices.Equal(busy, []Addr{{last.FileID, 0}}) {
		t.Fatalf("the blocks %v are drained", busy)
	}
	if to, ok := p.ReserveBefore(id); !ok || to.Number != 1 || to.Block != 2 {
		t.Errorf("they move to %v, %v", to, ok)
	}
}
