package nameserver

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
)

// TestSlowReads checks that slow reads of the mount hardly slow down PUTs. With 5 ms for each read,
// 64 clients must write at least 90 % as many objects as without a delay. The simulated clock does
// not advance while the processor works, so only the time that a PUT spends waiting counts.
func TestSlowReads(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "writes 100,000 names")
	const (
		bucket       = 1
		objectServer = 1
		noCleanStop  = false
	)
	synctest.Test(t, func(t *testing.T) {
		const (
			names, clients = 60_000, 64
			syncTime       = 4 * time.Millisecond
			storeTime      = 14 * time.Millisecond // the longest time that an object server takes to store the bytes
			during         = 3 * time.Second
		)
		fs := faultfs.New(memfs.New(), 1)
		st := newSite(fs)
		st.opts.GarbageDelay = time.Hour
		st.opts.StallFor = time.Second
		st.opts.MemtableBytes = 4 << 20
		st.opts.LogBytes = 64 << 20
		st.opts.SegmentBytes = 8 << 20
		st.opts.CacheBytes = 2 << 20 // a fifth of the tree
		s, err := st.open(ctxb, noCleanStop)
		if err != nil {
			t.Fatal(err)
		}
		name := func(i int) string { return fmt.Sprintf("photos/img-%09d.jpg", i) }
		fill(t, s, bucket, names, name)
		if err := s.Flush(ctxb); err != nil {
			t.Fatal(err)
		}
		// put simulates a gateway: it sends the guard while the object server stores the bytes.
		put := func(rng *rand.Rand) {
			key := name(rng.IntN(names))
			e := cluster.Entry{Key: key, Size: 4096, Modified: when, Content: st.links.Make(objectServer)}
			var guard sync.WaitGroup
			guard.Go(func() {
				err := s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: key, Content: e.Content, Timeout: time.Hour})
				if err != nil {
					t.Error(err)
				}
			})
			// Storing the bytes takes a random time between a quarter of storeTime and all of it.
			time.Sleep(storeTime/4 + time.Duration(rng.Int64N(int64(storeTime*3/4))))
			guard.Wait()
			if _, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket, Entry: e}); err != nil {
				t.Error(err)
			}
		}
		// puts returns how many PUTs the clients complete if each read takes delay.
		puts := func(delay time.Duration) (n int) {
			fs.Clear()
			fs.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Delay: syncTime})
			if delay > 0 {
				fs.Add(faultfs.Rule{Ops: faultfs.OpRead, Delay: delay})
			}
			begun := time.Now()
			reads := fs.Seen(faultfs.OpRead)
			checkpoints := s.Stats().Store.Checkpoints
			var mu sync.Mutex
			var work sync.WaitGroup
			for client := range clients {
				rng := rand.New(rand.NewPCG(1, uint64(client)))
				work.Go(func() {
					for time.Since(begun) < during {
						put(rng)
						mu.Lock()
						n++
						mu.Unlock()
					}
				})
			}
			work.Wait()
			reads = fs.Seen(faultfs.OpRead) - reads
			t.Logf("%s: %d PUTs, %d reads", delay, n, reads)
			// The comparison means something only if many PUTs have had to read, and a checkpoint
			// has run.
			if made := s.Stats().Store.Checkpoints - checkpoints; int(reads) < n/2 || made == 0 {
				t.Errorf("%d PUTs made %d reads and %d checkpoints, so the test has tested little", n, reads, made)
			}
			return n
		}
		fast := puts(0)
		slow := puts(5 * time.Millisecond)
		if slow < fast*9/10 {
			t.Errorf("%d PUTs with slow reads, %d with fast ones", slow, fast)
		}
		fs.Clear()
		if err := s.Close(ctxb); err != nil {
			t.Fatal(err)
		}
	})
}
