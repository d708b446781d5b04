package backup

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/base/checksum"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/nameserver"
)

// BenchmarkFind finds and reads one object in a backup of OBJECTS objects (default 10 million),
// each time with a new Finder. The contents are tiny. Empty files stand for the other packs of a
// backup of 10 TB, and for a snapshot each minute of 30 days.
func BenchmarkFind(b *testing.B) {
	n := must.Get(strconv.Atoi(cmp.Or(os.Getenv("OBJECTS"), "10000000")))
	e := &daemon.Env{Config: daemon.Config{BackupDir: b.TempDir()}, FS: must.Get(fsbackend.NewOS(b.TempDir()))}
	fillRepository(b, e, n)
	for _, renamed := range []bool{false, true} {
		b.Run(fmt.Sprint("renamed=", renamed), func(b *testing.B) {
			var slowest time.Duration
			var peak uint64
			debug.FreeOSMemory()
			before := heapBytes()
			// Sample the heap each millisecond, to find its peak.
			stop := pause.Every(time.Millisecond, func() { peak = max(peak, heapBytes()) })
			for i := 1; b.Loop(); i++ {
				// A large step spreads the searches over all objects.
				it, want := benchItem(i * 7_654_321 % n)
				begun := time.Now()
				got := make([]byte, len(want))
				referrer := cluster.Referrer{Bucket: it.In, Key: it.Entry.Key}
				if renamed {
					referrer.Key = "renamed"
				}
				f := NewFinder(e).(*Finder)
				saved := must.Get(f.Find(b.Context(), cluster.Sought{ID: it.Entry.Content.Object, Since: begun,
					ObjectInfo: cluster.ObjectInfo{Size: it.Entry.Size, CRC32C: checksum.CRC32C(want)},
					Anywhere:   true, Written: it.Entry.Modified,
					Names: []cluster.ObjectName{{LinkHolder: referrer}}}))
				must.Do(saved.ReadAt(b.Context(), got, 0))
				if string(got) != string(want) {
					b.Fatal("other bytes")
				}
				// Stop the timer, because it would keep the Finder's memory alive.
				f.expiry.Stop()
				slowest = max(slowest, time.Since(begun))
			}
			stop()
			b.ReportMetric(slowest.Seconds(), "s-slowest")
			b.ReportMetric(float64(peak-before)/(1<<20), "MiB-peak")
		})
	}
}

func heapBytes() uint64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// benchItem returns the ith of a series of invented objects, and its 12 bytes of content.
func benchItem(i int) (*nameserver.Item, []byte) {
	id := cluster.ObjectID{1}
	// The multiplication makes the second half of the id look random, as in a real id.
	binary.LittleEndian.PutUint64(id[8:], uint64(i+1)*0x9e3779b97f4a7c15)
	data := id[4:]
	// The bucket id 7 is arbitrary, and 1<<60 is the id of the first object server.
	return &nameserver.Item{In: 7, Entry: cluster.Entry{Key: fmt.Sprintf("photos/2026/%05d/img-%09d.jpg", i/1000, i),
		Version: cluster.VersionID{Generation: 1, Sequence: uint64(i + 1)}, Modified: time.UnixMilli(int64(i)),
		Size: int64(len(data)), ETag: etagOf(string(data)), Content: cluster.Link{Server: 1 << 60, Object: id}}}, data
}

// saveObjects creates a repository with one snapshot of n objects. They are spread over 8 runs, as
// after many small backups.
func saveObjects(b testing.TB, e *daemon.Env, n int) {
	ctx := b.Context()
	dir := e.Config.BackupDir
	// The argument 1 is the id of the host. The repository gets no passphrase.
	lock := must.Get(repository.TakeLock(ctx, backend.Dir(dir), 1, b.TempDir(), func(error) {}))
	defer lock.Release(ctx)
	repo := must.Get(repository.Create(ctx, lock, repository.NewID(), must.Get(identify(e.FS)), ""))
	repo.Local.Path = b.TempDir()
	w := must.Get(repo.NewWriter(ctx, lock))
	var tree repository.Tree
	for first := range 8 {
		run := w.NewRun()
		for i := first; i < n; i += 8 {
			it, data := benchItem(i)
			o := object{link: &it.Entry.Content, size: it.Entry.Size}
			item := it.Version()
			must.Do(run.Add(&repository.Entry{Key: item.Key, Value: item.Value,
				Blobs: []repository.Blob{must.Get(w.Put(o.sourceID(0), data))}}))
		}
		tree.Runs = append(tree.Runs, must.Get(run.Close()))
	}
	must.Do(w.Commit(ctx, &repository.Snapshot{Volumes: []repository.Volume{{ID: 1, Tree: tree}}}, time.Now()))
	must.Do(w.Finish(ctx))
}

// fillRepository creates a repository with n objects. It adds empty files with the names of packs
// and snapshots, so that listings take as long as in a large repository.
func fillRepository(b *testing.B, e *daemon.Env, n int) {
	saveObjects(b, e, n)
	dir := e.Config.BackupDir
	touch := func(format string, args ...any) {
		name := filepath.Join(dir, fmt.Sprintf(format, args...))
		must.Do(os.MkdirAll(filepath.Dir(name), 0o700))
		must.Do(os.WriteFile(name, nil, 0o600))
	}
	// Add one pack per 16 objects, and one snapshot, in two copies, per 232 objects.
	for i := range n / 16 {
		touch("contents/%02x/%016x-%016[2]x.%028[2]x", byte(i), i+1)
	}
	for i := range n / 116 {
		touch("points/%012x-2026-01-01T00-00-00.000Z.%028x", i/2, i)
	}
	runtime.GC()
}
