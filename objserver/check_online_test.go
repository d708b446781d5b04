package objserver

import (
	"context"
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/timeslice"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
)

// TestCheckOutlivesFiles pauses a check of the records, and meanwhile removes all pool files that
// its snapshot refers to. The check must neither prevent that, nor take it for damage.
func TestCheckOutlivesFiles(t *testing.T) {
	t.Parallel()
	s := openChecked(t, testOptions(newFS(t), &fake.Owner{Gen: 1}))
	var ids []cluster.ObjectID
	for i := range 1100 { // enough objects that timeslice.Wait pauses the check
		ids = append(ids, create(t, s, content(i, 100)))
	}
	// Start the check with time slices of zero, until it has paused in the middle of its snapshot.
	var work timeslice.Table[int, []error]
	const key, noTime = 0, 0
	records := func(ctx context.Context) ([]error, error) { return s.checkRecords(ctx, regionsPerPass) }
	for read := int64(0); read == 0; {
		read, _, _ = work.Give(t.Context(), key, noTime, records)
	}
	must.Succeed(t, s.DeleteObjects(t.Context(), ids))

	// The engine may have begun a checkpoint by itself, whose sweep delays the freeing of blocks.
	// So wait for a checkpoint before the janitor removes the files.
	must.Succeed(t, s.Checkpoint(t.Context()))
	must.Succeed(t, s.Collect(t.Context()))
	if files := s.pools.Files(); len(files) > 0 {
		t.Fatalf("%d files are left", len(files))
	}

	// Let the check finish.
	read, problems, err := work.Give(t.Context(), key, time.Hour, records)
	if err != nil || len(*problems) > 0 || read != int64(len(ids)) {
		t.Errorf("%d records: %v, %v", read, problems, err)
	}
}

// TestCheckInPasses removes each region record in turn. A check in passes of two regions must
// report exactly one problem each time.
func TestCheckInPasses(t *testing.T) {
	t.Parallel()
	s := openChecked(t, testOptions(newFS(t), &fake.Owner{Gen: 1}))
	for i := range 40 { // four sizes, which fill regions in several pools
		create(t, s, content(i, 3000<<(i%4)))
	}
	records := map[string][]byte{}
	update := func(fn func(*store.Tx)) {
		if err := s.store.Update(t.Context(), func(tx *store.Tx) error {
			fn(tx)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	update(func(tx *store.Tx) {
		it := tx.Iter([]byte{prefixRegion}, []byte{prefixRegion + 1})
		defer it.Close()
		for it.Next() {
			records[string(it.Key())] = slices.Clone(it.Value())
		}
	})
	if len(records) < 6 {
		t.Fatalf("only %d regions", len(records))
	}
	for key, value := range records {
		update(func(tx *store.Tx) { tx.Delete([]byte(key)) })
		const maxRegions = 2
		if problems, err := s.checkRecords(t.Context(), maxRegions); err != nil || len(problems) != 1 {
			t.Errorf("without %x: %v, %v", key, problems, err)
		}
		update(func(tx *store.Tx) { tx.Put([]byte(key), value) })
	}
}

// TestCheckBlocksReadsAll checks that CheckBlocks reads every byte exactly once, also of an object
// that is too large for one pin, and of the small objects before and after it.
func TestCheckBlocksReadsAll(t *testing.T) {
	t.Parallel()
	s := openChecked(t, testOptions(newFS(t), &fake.Owner{Gen: 1}))
	var want int64
	for i, size := range []int{900 << 10, scrubPinned + 9<<20, 900 << 10} {
		create(t, s, content(i, size))
		want += int64(size)
	}
	var reply cluster.CheckBlocksReply
	objects := 0
	for ; !reply.Done; objects += len(reply.Objects) {
		var err error
		reply, err = s.CheckBlocks(t.Context(), cluster.CheckBlocksRequest{From: reply.Next, Payloads: true})
		if err != nil || len(reply.Damaged) > 0 {
			t.Fatal(reply.Damaged, err)
		}
	}
	if got := s.Stats().ScrubbedBytes; got != want || objects != 3 {
		t.Errorf("%d bytes of %d objects were read, want %d of 3", got, objects, want)
	}
}
