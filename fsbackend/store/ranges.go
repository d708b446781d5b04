package store

import (
	"context"
	"runtime"

	"golang.org/x/sync/errgroup"
)

// rangesPerWorker is the number of ranges that EachRange makes for each of its goroutines. With
// several ranges each, the goroutines finish at about the same time, although some ranges take
// longer than others.
const rangesPerWorker = 8

// Entries returns about how many entries there are. A key that is both in a memtable and in the
// tree counts twice.
func (sn *Snapshot) Entries() (n int) {
	if sn.tree != nil {
		n = int(sn.tree.snap.Root().Entries)
	}
	for _, t := range [...]*memTree{sn.active, sn.frozen} {
		if t != nil {
			n += t.Len()
		}
	}
	return n
}

// EachRange divides the keys in [lo, hi) into ranges, and calls fn with an iterator for each. A nil
// hi is no limit. Up to workers calls run at the same time; 0 means one for each processor. fn must
// be safe for concurrent use. EachRange returns the first error, which also cancels the context of
// the other calls.
func (sn *Snapshot) EachRange(ctx context.Context, lo, hi []byte, workers int,
	fn func(ctx context.Context, it *Iter) error) error {
	if sn.tree == nil {
		return errClosed
	}
	if workers == 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	// Split returns the boundaries between the ranges. The last range ends at hi.
	keys, err := sn.tree.snap.Split(lo, hi, rangesPerWorker*workers)
	if err != nil {
		return err
	}
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	from := lo
	for _, to := range append(keys, hi) {
		if running.Err() != nil {
			break
		}
		it := sn.Iter(from, to)
		from = to
		group.Go(func() error {
			defer it.Close()
			if err := fn(running, it); err != nil {
				return err
			}
			return it.Err()
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
