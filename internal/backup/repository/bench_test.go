//go:build linux

package repository

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

var (
	benchBlobs = flag.Int("blobs", 1_000_000, "contents for BenchmarkManyBlobs; each takes 200 bytes of TMPDIR")
	benchPacks = flag.Int("packs", 6_000_000, "packs for BenchmarkManyPacks; each takes 250 bytes of TMPDIR")
)

// step runs work, and prints its CPU time and peak memory. It sets the same memory limit for the
// garbage collector as the backup commands do.
func step(name string, work func()) {
	cpu := func() time.Duration {
		var u syscall.Rusage
		must.Do(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	// The inner call sets the limit, and the deferred one puts the old limit back.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(384 << 20))
	debug.FreeOSMemory()
	must.Do(os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)) // resets the kernel's count of the peak memory
	before := cpu()
	peak := 0
	work()
	_, text, _ := strings.Cut(string(must.Get(os.ReadFile("/proc/self/status"))), "VmHWM:")
	must.Get(fmt.Sscan(text, &peak))
	fmt.Printf("%44s  %8.3f s of CPU  %5d MiB\n", name, (cpu() - before).Seconds(), peak>>10)
}

// blobSite makes backups of 8-byte contents without a store, so that the cost depends only on the
// number of contents.
type blobSite struct {
	*testing.B
	lock  *Lock
	local string
	blobs uint64
	last  Snapshot
}

func (s *blobSite) open() *Repository {
	repo := must.Get(Open(s.Context(), s.lock.backend, ""))
	repo.Local.Path = s.local
	return repo
}

// backup adds a snapshot with n new contents. If prune is set, it then removes all earlier
// snapshots.
func (s *blobSite) backup(repo *Repository, n int, prune bool) {
	ctx := s.Context()
	// In these entries the value is the source id, and the key is also the content.
	supply := func(_ context.Context, _ cluster.ServiceID, e *Entry, _ int) (SourceID, []byte, error) {
		return SourceID(e.Value), e.Key, nil
	}
	w := must.Get(repo.NewWriter(ctx, s.lock))
	w.AllowRollingCheck()
	must.Get(w.Repair(ctx, supply))
	run := w.NewRun()
	for range n {
		s.blobs++
		var sourceID SourceID
		// The key is the counter s.blobs, written into the first 8 bytes of sourceID. So this line
		// sets both.
		key := binary.BigEndian.AppendUint64(sourceID[:0], s.blobs)
		must.Get(w.Find(sourceID))
		must.Do(run.Add(&Entry{key, sourceID[:], []Blob{must.Get(w.Put(sourceID, key))}}))
	}
	s.last = Snapshot{Parent: s.last.Name.ID, Files: must.Get(w.Extend(ctx, s.last.Files, must.Get(run.Close())))}
	must.Do(w.Commit(ctx, &s.last, time.Now()))
	if prune {
		must.Get(w.Prune(ctx, time.Now()))
	}
	must.Get(w.Repair(ctx, supply))
	must.Do(w.Finish(ctx))
}

// readAll reads all contents of the last snapshot in batches, as a restore does.
func (s *blobSite) readAll() {
	repo := s.open()
	batch := []Blob(nil)
	must.Do(repo.Below(s.Context(), s.last.Files, nil).Each(func(e *Entry) error {
		batch = append(batch, e.Blobs...)
		if len(batch) == 1024 {
			if must.Get(repo.Read(s.Context(), batch, nil))[0] == nil {
				s.Fatal("a content is lost")
			}
			batch = batch[:0]
		}
		return nil
	}))
}

// BenchmarkManyBlobs measures backups, prunes and reads with more distinct contents than a real
// store on the same disk could hold.
func BenchmarkManyBlobs(b *testing.B) {
	for b.Loop() {
		ctx := b.Context()
		dir := b.TempDir()
		s := &blobSite{B: b, local: b.TempDir()}
		s.lock = must.Get(TakeLock(ctx, backend.Dir(dir), 1, s.local, func(error) {}))
		must.Get(Create(ctx, s.lock, NewID(), testStore, ""))
		step(fmt.Sprint("first backup of ", *benchBlobs, " contents"),
			func() { s.backup(s.open(), *benchBlobs, false) })
		repo := s.open()
		step("1,000 more, in a new process", func() { s.backup(repo, 1000, false) })
		step("20 scheduled backups of 1,000 more", func() {
			for range 20 {
				s.backup(repo, 1000, false)
			}
		})
		repo.Close()
		must.Do(os.RemoveAll(s.local))
		step("1,000 more, without the local index", func() { s.backup(s.open(), 1000, false) })
		step("1,000 more, and a prune", func() { s.backup(s.open(), 1000, true) })
		// Lose one pack of contents.
		must.Do(os.Remove(must.Get(filepath.Glob(dir + "/contents/*/*"))[0]))
		step("1,000 more, and a lost pack is healed", func() { s.backup(s.open(), 1000, false) })
		step("verify", func() {
			if !must.Get(s.open().Verify(ctx, 1, func(int64) {})).Clean() {
				b.Fatal("the repository is damaged")
			}
		})
		step("read all contents", s.readAll)
		s.lock.Release(ctx)
	}
}

// BenchmarkManyPacks measures the list of packs and the live set of a repository of 100 TB, without
// writing its files.
func BenchmarkManyPacks(b *testing.B) {
	const blobs = 160 // the number of blobs in each pack
	for b.Loop() {
		repo := newRepository(nil)
		repo.Local.Path = b.TempDir()
		packs := repo.packs.Load()
		live := repo.newRefSet()
		// firstOf returns the first blob number of the ith pack. The packs are 256 serials apart.
		firstOf := func(i int) Ref { return Ref(i+1) << 8 << countBits }
		step(fmt.Sprint("list ", *benchPacks, " packs"), func() {
			for i := range *benchPacks {
				first := firstOf(i)
				last := first + blobs - 1
				packs.add(pack{repo.newFile(packDir(first, 0), fmt.Sprintf("%016x-%016x", first, last)), first, last})
			}
		})
		step(fmt.Sprint("mark ", *benchPacks*blobs, " contents"), func() {
			for i := range *benchPacks * blobs {
				live.add(firstOf(i/blobs) + Ref(i%blobs))
			}
		})
		step("find each pack, and its marks", func() {
			for group := range packs.groups(contents) {
				if p := group[0]; !repo.has(p) || !live.Has(p.last) {
					b.Fatalf("%s is not found: %v", p.name, repo.Local.Err())
				}
			}
		})
	}
}
