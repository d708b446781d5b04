package md5lanes

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"hash"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"

	"ostor/internal/testkit/testseed"
)

// TestStreams compares the sums of concurrent streams with those of crypto/md5. One more stream
// stays open without getting further bytes, and must not block the others.
func TestStreams(t *testing.T) {
	seed := testseed.New(t)
	data := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	// Each case has a number of streams, the buffers that they share, and how many streams a worker
	// hashes at once.
	for _, c := range []struct{ streams, buffers, lanes int }{
		{1, 100, lanes()}, {40, 1000, lanes()}, {20, 30, lanes()}, {3, 0, lanes()}, {5, 100, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := NewGroup(int64(c.buffers) * bufferBytes)
			g.lanes = c.lanes
			stalled := g.New()
			_, _ = stalled.Write(data[:2*bufferBytes+1])
			var wg sync.WaitGroup
			for i := range c.streams {
				wg.Go(func() {
					// Write a random amount of data in random pieces, and compare the sums now and
					// then.
					rng := rand.New(rand.NewPCG(seed, uint64(i)))
					s := g.New()
					want := md5.New()
					defer s.Close()
					for rest := data[rng.IntN(len(data)):]; len(rest) > 0; {
						p := bytes.Clone(rest[:min(len(rest), rng.IntN(300_000))])
						_, _ = s.Write(p)
						want.Write(p)
						clear(p) // Write must not have kept p
						rest = rest[len(p):]
						checksSum := len(rest) == 0 || rng.IntN(30) == 0
						if checksSum && !bytes.Equal(s.Sum(nil), want.Sum(nil)) {
							t.Errorf("%+v: stream %d has a wrong sum", c, i)
						}
					}
				})
			}
			wg.Wait()
			stalled.Close()

			// All buffers must be back, and no worker or stream may be left.
			synctest.Wait()
			if g.room != c.buffers || g.workers+g.due+len(g.ready) != 0 {
				t.Errorf("%+v: the group ends as %+v", c, g)
			}
		})
	}
}

// TestEveryLane calls hashTogether with each possible number of lanes. In TestStreams, that number
// depends on the scheduler.
func TestEveryLane(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	for n := 1; n <= lanes(); n++ {
		batch := make([]lane, n)
		for i := range batch {
			batch[i] = lane{NewGroup(0).New(), new(buffer)}
			_, _ = source.Read(batch[i].data[:])
		}
		// Hash each buffer twice, so that the second call starts from the state of the first.
		hashTogether(batch)
		hashTogether(batch)
		for i, l := range batch {
			if want := md5.Sum(bytes.Repeat(l.data[:], 2)); !bytes.Equal(l.stream.Sum(nil), want[:]) {
				t.Errorf("lane %d of %d has a wrong sum", i, n)
			}
		}
	}
}

// BenchmarkStreams compares crypto/md5 with this package for 1 to 16 concurrent streams. With -cpu
// 1, it shows the throughput of one processor.
func BenchmarkStreams(b *testing.B) {
	g := NewGroup(64 << 20)
	piece := make([]byte, 32<<10)
	for name, open := range map[string]func() hash.Hash{
		"standard": md5.New,
		"lanes":    func() hash.Hash { return g.New() },
	} {
		for _, streams := range []int{1, 2, 4, 16} {
			b.Run(fmt.Sprint(name, "/", streams), func(b *testing.B) {
				b.SetBytes(int64(streams) * 16 << 20)
				for b.Loop() {
					var wg sync.WaitGroup
					for range streams {
						wg.Go(func() {
							h := open()
							for range 16 << 20 / len(piece) {
								h.Write(piece)
							}
							h.Sum(nil)
						})
					}
					wg.Wait()
				}
			})
		}
	}
}
