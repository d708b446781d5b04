package objserver

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/nameserver"
)

// BenchmarkOrphanSearch measures a search of all objects for orphans, with one name server. It
// reports the CPU time and the reads of both servers. The caches have their default size. The
// objects have records and names, but no bytes.
func BenchmarkOrphanSearch(b *testing.B) {
	for _, n := range []int{300_000, 1_000_000, 3_000_000} {
		b.Run(fmt.Sprintf("objects=%d", n), func(b *testing.B) {
			s, reads := searchSite(b, n)
			var last cluster.OrphanCount
			cpu := cpuTime(b)
			before := reads()
			for b.Loop() {
				var err error
				last, _, err = s.CountOrphans(b.Context())
				if err != nil {
					b.Fatal(err)
				}
			}
			if last.Examined != int64(n) || last.Unknown != 0 {
				b.Errorf("%+v", last)
			}
			passes := float64(b.N)
			b.ReportMetric((cpuTime(b)-cpu).Seconds()/passes, "cpu-s/search")
			b.ReportMetric(float64(reads()-before)/passes, "reads/search")
		})
	}
}

// searchSite returns an object server with n objects that have names. reads counts the reads of
// both servers.
func searchSite(b *testing.B, n int) (s *Server, reads func() int64) {
	ctx := context.Background()
	objectFS, objectReads := fsbackend.Count(newFS(b))
	nameFS, nameReads := fsbackend.Count(memfs.New())
	if err := nameFS.MkdirAll(nameDir); err != nil {
		b.Fatal(err)
	}
	// The background jobs are off, and a negative OrphanAge makes every object old enough.
	opts := Options{FS: objectFS, Dir: testDir, Owner: &fake.Owner{Gen: 1}, ID: testID, Logger: quiet(),
		JanitorEvery: -1, ScrubEvery: -1, OrphanEvery: -1, OrphanAge: -time.Minute}
	var ns *nameserver.Server
	opts.Names = func() ([]cluster.NameServer, error) { return []cluster.NameServer{ns}, nil }
	s = open(b, opts)
	ns, err := nameserver.Open(ctx, nameserver.Options{FS: nameFS, Dir: nameDir, Owner: &fake.Owner{Gen: 1},
		Objects: onlyServer{s}, Logger: quiet()})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = ns.Close(ctx)
		_ = s.Close(ctx)
	})
	if err := ns.ConfirmNames(ctx); err != nil {
		b.Fatal(err)
	}

	// Each writer takes every 50th object. It names them, and writes their records in batches of
	// 100.
	const writers = 50
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := w; i < n && !b.Failed(); i += writers * 100 {
				ids := make([]cluster.ObjectID, 0, 100)
				for k := i; k < n && len(ids) < cap(ids); k += writers {
					ids = append(ids, nameObject(b, ns, fmt.Sprintf("dir%03d/object-%08d", k%1000, k)))
				}
				err := s.store.Update(ctx, func(tx *store.Tx) error {
					for _, id := range ids {
						recordOf(4096).put(tx, id)
					}
					return nil
				})
				if err != nil {
					b.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if err := ns.Flush(ctx); err != nil {
		b.Fatal(err)
	}
	if err := s.store.Checkpoint(ctx); err != nil {
		b.Fatal(err)
	}
	return s, func() int64 { return objectReads.Reads.Load() + nameReads.Reads.Load() }
}

// nameObject creates an entry under key that links to a new object id, and returns that id. It does
// not create the object.
func nameObject(b *testing.B, ns *nameserver.Server, key string) cluster.ObjectID {
	l := cluster.Link{Server: testID, Object: cluster.NewObjectID()}
	g := cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}
	if err := ns.Guard(context.Background(), g); err != nil {
		b.Error(err)
	}
	_, err := ns.CreateEntry(context.Background(), cluster.CreateEntryRequest{Bucket: 1, Entry: cluster.Entry{Key: key,
		Modified: time.Now(), Size: 4096, ETag: "5d41402abc4b2a76b9719d911017c592", Content: l}})
	if err != nil {
		b.Error(err)
	}
	return l.Object
}
