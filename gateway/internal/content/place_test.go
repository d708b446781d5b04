package content

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// seeds is a cluster that records the seeds with which PlaceObject is called.
type seeds struct {
	*fakeCluster
	mu   sync.Mutex
	seen map[uint64]int
}

func (s *seeds) PlaceObject(class uint8, seed uint64) (cluster.ServiceID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[seed]++
	return s.fakeCluster.PlaceObject(class, seed)
}

// waiting is a body whose reads block until the WaitGroup is done, so that many uploads run at the
// same time.
type waiting struct {
	io.Reader
	all *sync.WaitGroup
}

func (w waiting) Read(b []byte) (int, error) {
	w.all.Wait()
	return w.Reader.Read(b)
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }

// TestSmallTogether stores objects at the same time. Small ones must go to few servers, which then
// need few syncs.
func TestSmallTogether(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		size    int64
		objects int
		seeds   int // how many different placement seeds, and so servers, the uploads of one second get
	}{
		{"tiny", 4 << 10, 64, 1},
		{"more than a server should get", 4 << 10, 128, 2},
		{"less small", 64 << 10, 16, 4},
		{"large", 1 << 20, 16, 16},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := &seeds{fakeCluster: new(fakeCluster), seen: map[uint64]int{}}
				store := newStore(c)
				// Run two rounds, a second apart. Each round must use new seeds.
				for second := 1; second <= 2; second++ {
					var sent, stored sync.WaitGroup
					sent.Add(1)
					for range test.objects {
						stored.Go(func() {
							body := waiting{io.LimitReader(zeros{}, test.size), &sent}
							_, err := store.storeStream(t.Context(), Target{Names: c.names()}, test.size, body)
							if err != nil {
								t.Error(err)
							}
						})
					}
					// Let the bodies flow only when all uploads have chosen their server.
					synctest.Wait()
					sent.Done()
					stored.Wait()
					if want := second * test.seeds; len(c.seen) != want {
						t.Errorf("after %d s: %d seeds, want %d", second, len(c.seen), want)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

// neighbours is a cluster whose gateway has two object servers on its own host, with the ids 100
// and 101. Both are of the standard storage class.
type neighbours struct{ *fakeCluster }

// PlaceNear chooses server 100 or 101 by the seed. It finds a server only for the standard class.
func (neighbours) PlaceNear(class uint8, seed uint64) (cluster.ServiceID, bool) {
	return cluster.ServiceID(100 + seed%2), class == cluster.StandardClass
}

// TestUploadsStayOnTheirHost begins 16 uploads at the same time, and 16 more a second later. It
// checks how many servers of the gateway's host get them.
func TestUploadsStayOnTheirHost(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name      string
		class     uint8
		size      int64
		perSecond int // how many servers of this host get the uploads of one second
		overall   int // how many servers of this host get the uploads of both seconds
	}{
		{"small ones share a sync", 0, 64 << 10, 1, 2},
		{"so do those of 1 MiB", 0, 1 << 20, 1, 2},
		{"large ones take turns", 0, 16 << 20, 2, 2},
		{"the host has no server of the class", 1, 1 << 20, 0, 0},
	} {
		now := time.Now()
		p := newPlacer(neighbours{new(fakeCluster)}, func() time.Time { return now })
		overall := map[cluster.ServiceID]bool{}
		for range 2 {
			used := map[cluster.ServiceID]bool{}
			for range 16 {
				// Only the servers 100 and 101 are on the gateway's host.
				if server := must.Get(p.begin(test.class, test.size)); server == 100 || server == 101 {
					used[server] = true
					overall[server] = true
				}
			}
			for range 16 {
				p.end(test.size)
			}
			if len(used) != test.perSecond {
				t.Errorf("%s: %d servers of the host in one second, want %d", test.name, len(used), test.perSecond)
			}
			now = now.Add(time.Second)
		}
		if len(overall) != test.overall {
			t.Errorf("%s: %d servers of the host in all, want %d", test.name, len(overall), test.overall)
		}
	}
}
