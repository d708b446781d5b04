package pools

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/testkit/latetest"
)

// TestFailedHoleLandsLate fails a call that punches a hole. If the call may still take effect, its
// blocks must not be used again, even after a retry has succeeded. After ENOSPC the call has
// certainly failed, and the blocks are used again.
func TestFailedHoleLandsLate(t *testing.T) {
	const generation, pool, seed = 3, 0, 1
	for _, failure := range []syscall.Errno{syscall.EIO, syscall.ETIMEDOUT, syscall.ENOSPC} {
		// Free either one block, or a whole region, whose hole includes the headers.
		for _, freed := range [][]int{{1}, {0, 1, 2, 3}} {
			// The first hole fails, but stuck keeps the call, so that it can take effect later.
			stuck := new(faultfs.Stuck)
			p := open(t, faultfs.New(newFS(t, generation), seed,
				faultfs.Rule{Ops: faultfs.OpPunch, Count: 1, Err: failure, Stuck: stuck}), generation)
			old := fill(t, p, pool, 5)
			for _, i := range freed {
				p.Free(old[i].Addr)
			}
			// The first try fails, and the second one punches the hole.
			for try := range 2 {
				if n, err := p.PunchFree(t.Context(), 9, stillOwned); n != try || err != nil {
					t.Fatalf("%v: %d holes in try %d, %v", failure, n, try+1, err)
				}
			}

			// Write new blocks, and then let the failed call take effect. It must not hit them.
			items := fill(t, p, pool, 12)
			reused := items[0].Addr == old[freed[0]].Addr
			if reused != (failure == syscall.ENOSPC) {
				t.Fatalf("%v: the block was used again: %v", failure, reused)
			}
			if !reused {
				stuck.Release()
			}
			for _, it := range items {
				wantRead(t, p, it)
			}
		}
	}
}

// TestFailedCallsLandLate lets each kind of call return an error, and still take effect later. No
// block in use may be damaged.
func TestFailedCallsLandLate(t *testing.T) {
	latetest.Run(t, latetest.Options{
		New: func(t *testing.T, seed uint64) (latetest.Service, fsbackend.FS) {
			// The directories are for the generations 1 to 3.
			return &latePools{t: t, rng: rand.New(rand.NewPCG(seed, 1))}, newFS(t, 1, 2, 3)
		},
		Files: []string{""}, // all files
		Needed: faultfs.OpWrite | faultfs.OpTruncate | faultfs.OpPunch | faultfs.OpCreate | faultfs.OpRemove |
			faultfs.OpDatasync | faultfs.OpSyncDir,
		Calls: 40,
	})
}

// latePools writes and frees blocks for latetest.Run, and implements latetest.Service. It forgets
// the numbers of unlinked files when it stops, so their names are used again.
type latePools struct {
	t    *testing.T
	rng  *rand.Rand
	kept []Payload // the blocks that are in use, and must stay readable

	p          *Pools
	quarantine *fsbackend.Quarantine
	home       uint64
	released   bool // the last Stop was clean, so the next Start keeps the home generation
}

// Start opens the pools, with the blocks in l.kept in use. It begins a new generation unless the
// last stop was clean.
func (l *latePools) Start(mount fsbackend.FS) (err error) {
	if !l.released {
		l.home++
	}
	var inUse []Addr
	for _, it := range l.kept {
		inUse = append(inUse, it.Addr)
	}
	l.quarantine = fsbackend.NewQuarantine(mount)
	l.released = false
	l.p, err = Open(l.t.Context(), testOptions(l.quarantine, l.home), records(inUse...))
	if err != nil {
		return err
	}
	// Pretend that the mount's holes are invisible (holes.unseen), so that files are truncated as
	// well as punched. The flag holes.seen is set too, because it keeps the pools from examining
	// the mount themselves.
	l.p.holes.seen.Store(true)
	l.p.holes.unseen.Store(true)
	return nil
}

// Work writes more blocks than one file holds, keeps three of the first five, and frees the others.
// Then it gives their space back by unlinking, punching and truncating.
func (l *latePools) Work(int) error {
	const pool = 0
	var items []Payload
	for range 14 {
		a, err := l.p.Reserve(pool)
		if err != nil {
			return err
		}
		items = append(items, payload(a, MinBlockBytes, byte(1+l.rng.IntN(255))))
	}
	if err := l.p.Sweep(l.t.Context(), items); err != nil {
		return err
	}
	for i, it := range items {
		if i < 5 && i%2 == 0 {
			l.kept = append(l.kept, it)
		} else {
			l.p.Free(it.Addr)
		}
	}

	// After two ticks of the clock, no region counts as used lately.
	l.p.Age()
	l.p.Age()
	// Retire a file as soon as one call finds it empty. The two calls below may make up to 100
	// holes and truncations.
	for _, id := range l.p.RetireEmpty(1) {
		if err := l.p.Unlink(id); err != nil {
			return err
		}
	}
	if _, err := l.p.PunchFree(l.t.Context(), 100, stillOwned); err != nil {
		return err
	}
	_, err := l.p.Truncate(l.t.Context(), 100, stillOwned)
	return err
}

// Verify checks that each block in l.kept has its payload and header, and that no file is missing
// or damaged.
func (l *latePools) Verify() error {
	for _, it := range l.kept {
		// Read verifies the checksums. The copy of it.Data only serves as a buffer of the right
		// size.
		if err := l.p.Read(it.Addr, it.Header.Object, 0, slices.Clone(it.Data), crcsOf(it.Data)); err != nil {
			return err
		}
		if h, _, err := l.p.Header(it.Addr, nil); err != nil || h != it.Header {
			return errors.Join(err, fmt.Errorf("%v has the header %+v", it.Addr, h))
		}
	}
	if err := l.p.FindMissing(); err != nil {
		return err
	}
	return errors.Join(l.p.Damaged()...)
}

func (l *latePools) Stop() error {
	err := errors.Join(l.p.Err(), l.quarantine.Err(), l.p.Close())
	l.released = err == nil
	return err
}
