package repository

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// scheduled sleeps for the given duration, and then makes a backup with one new content. It reuses
// repo, as a server with a schedule does. It returns how many files the backup has listed.
func (s *site) scheduled(repo *Repository, after time.Duration) (listed int) {
	s.Helper()
	time.Sleep(after)
	s.now[fmt.Sprint("key", len(s.states))] = fmt.Sprint("content", len(s.states))
	s.backend.listed = 0
	s.kept = repo
	must.Succeed(s, s.backup(keepAll))
	s.kept = nil
	return s.backend.listed
}

// withRollingCheck runs a test on a repository with files in many directories, and with a simulated
// clock.
func withRollingCheck(t *testing.T, test func(*site, *Repository)) {
	s := newSite(t)
	// All tests share the compressor and the expander. Use both before the synctest bubble, because
	// channels that they first create in a bubble work only there.
	_, err := expander().DecodeAll(compressor().EncodeAll([]byte("names"), nil), nil)
	must.Succeed(t, err)
	synctest.Test(t, func(t *testing.T) {
		s.T = t
		// Use the default batch size for the local tables, instead of the tiny one from newSite.
		s.batch = 0
		s.first = time.Now().Add(-time.Hour)
		must.Succeed(t, s.backup(keepAll))
		repo := s.open()
		// Each minute's packs go into another directory.
		for range 60 {
			s.scheduled(repo, time.Minute)
		}
		test(s, repo)
	})
}

// TestRollingCheckListsLittle checks that a continuous backup lists only a small share of the
// files, and leaves an inventory that another process trusts.
func TestRollingCheckListsLittle(t *testing.T) {
	longtest.OrRace(t, "makes about a hundred backups")
	withRollingCheck(t, func(s *site, repo *Repository) {
		listed := 0
		listings := repo.listings.Load()
		for range 20 {
			listed += s.scheduled(repo, time.Minute)
		}
		// On average, a backup may list a quarter of the files. No backup may list all packs, which
		// repo.listings counts.
		if listed/20 > len(s.backend.files)/4 || repo.listings.Load() != listings {
			s.Errorf("a backup lists %d of %d files", listed/20, len(s.backend.files))
		}
		// A backup with a newly opened repository stands for another process. It must read only a
		// few files.
		s.backend.read = nil
		must.Succeed(s, s.backup(keepAll))
		if len(s.backend.read) > 8 {
			s.Errorf("another process does not trust the inventory, and reads %q", s.backend.read)
		}
		s.wantIntact("at the end")
	})
}

// TestRollingCheckFindsEachLoss removes or modifies random files. The continuous backups must heal
// each within a day, whether they run once or five times in that day.
func TestRollingCheckFindsEachLoss(t *testing.T) {
	longtest.OrRace(t, "makes about a hundred backups")
	withRollingCheck(t, func(s *site, repo *Repository) {
		for i, dir := range slices.Repeat([]string{"contents/", "names/", "points/"}, 4) {
			s.scheduled(repo, time.Minute)
			files, _ := s.below(dir)
			name := files[s.rand.IntN(len(files))]
			s.touch(name, 0)
			// Half of the files are lost, and the others are modified.
			if i%2 == 0 {
				delete(s.backend.files, name)
			}
			backups := 1 // how many backups run during the next day
			if i >= 6 {
				backups = 5
			}
			for range backups {
				s.scheduled(repo, 24*time.Hour/time.Duration(backups))
			}
			if f := s.verify(1); !f.Clean() || f.Single {
				s.Fatalf("%s is not healed after a day", name)
			}
		}
	})
}

// TestRollingCheckAfterAnotherPrune lets another process prune, and either finish or be killed
// halfway. The store then gets the pruned contents back. The next backup must notice the prune, and
// not rely on the removed packs.
func TestRollingCheckAfterAnotherPrune(t *testing.T) {
	withRollingCheck(t, func(s *site, repo *Repository) {
		// In the first case the backend fails after 150 changes, which kills the prune. With -1 it
		// never fails.
		for _, changes := range []int{150, -1} {
			all := maps.Clone(s.now)
			clear(s.now)
			s.scheduled(repo, time.Minute)
			s.backend.changes = changes
			if (s.backup(0) == nil) != (changes < 0) {
				s.Fatal("the prune does not end as planned")
			}
			s.backend.changes = -1
			s.now = all
			listings := repo.listings.Load()
			s.scheduled(repo, time.Second)
			if repo.listings.Load() == listings {
				s.Error("the backup has not noticed the prune")
			}
			s.wantIntact("after the prune")
		}
	})
}

// TestIndexOutlivesItsProcess checks that a new process uses the index on its host's disk, and
// reads the repository's index files only if another host has added some.
func TestIndexOutlivesItsProcess(t *testing.T) {
	bothKinds(t, func(s *site) {
		// readsIndex makes a backup with a known and a new content, and reports whether it has read
		// an index file.
		readsIndex := func() bool {
			n := fmt.Sprint(len(s.now))
			s.now["copy"+n] = "same"
			s.now[n] = n
			s.backend.read = nil
			must.Succeed(s, s.backup(keepAll))
			return slices.ContainsFunc(s.backend.read,
				func(name string) bool { return strings.HasPrefix(name, indexDir) })
		}
		first := s.local
		second := s.TempDir()
		for i, host := range []string{first, first, second, first, first} {
			s.local = host
			// A host reads the index files only if another host has written some that its local
			// table lacks.
			wantRead := i == 2 || i == 3
			if readsIndex() != wantRead {
				s.Errorf("backup %d reads %q", i, s.backend.read)
			}
		}

		// After the loss of all index files, a backup must write them again, and no content twice.
		maps.DeleteFunc(s.backend.files, func(name string, _ []byte) bool { return strings.HasPrefix(name, indexDir) })
		readsIndex()
		found, err := s.open().FindSourceIDs(s.Context(), []SourceID{sourceIDOf("same")})
		if packs := slices.Collect(s.open().packs.Load().all(contents)); err != nil || found[0].Ref == 0 ||
			found[0].Ref > packs[0].last {
			s.Errorf("the content is stored again, or the lost files of the index are not: %v, %v", found, err)
		}
	})
}

// TestFailedLocalDiskRemovesNothing checks that a prune removes no pack after the local disk has
// failed, because its set of needed blobs may then be incomplete.
func TestFailedLocalDiskRemovesNothing(t *testing.T) {
	s := newSite(t)
	for range 3 {
		s.churn(20, 20)
		must.Succeed(t, s.backup(keepAll))
	}
	s.kept = s.open()
	// Without a path, the local tables fail as soon as they outgrow the memory.
	s.kept.Local.Path = ""
	// Make the local disk fail when the prune removes a snapshot. That is after the prune's checks,
	// and before it marks the live blobs.
	s.backend.removing = func(name string) {
		r := s.kept.Local.NewRecords()
		for strings.HasPrefix(name, snapshotsDir) && s.kept.Local.Err() == nil {
			r.Add(0, make([]byte, 1<<19))
		}
	}
	before, _ := s.below("contents/")
	// Keep only two of the three earlier snapshots, so that the prune removes one.
	err := s.backup(2)
	if after, _ := s.below("contents/"); err == nil || isDamage(err) || !slices.Equal(before, after) {
		t.Errorf("%v, packs %q, before %q", err, after, before)
	}
	s.wantIntact("at the end")
}

// TestCovering compares Repository.covering with a plain search, for random packs whose ranges have
// all sizes and overlap.
func TestCovering(t *testing.T) {
	s := newSite(t)
	repo := newRepository(s.backend)
	s.useDisk(repo)
	var all []pack
	for range 300 {
		first := Ref(s.rand.IntN(1 << 24))
		last := first + Ref(s.rand.IntN(1<<s.rand.IntN(24)))
		p := pack{repo.newFile(packDir(first, 0), fmt.Sprintf("%016x-%016x", first, last)), first, last}
		repo.addPack(p)
		all = slices.Insert(all, 0, p)
		for _, ref := range []Ref{first, last, last + 1, Ref(s.rand.IntN(1 << 24))} {
			want := slices.DeleteFunc(slices.Clone(all), func(p pack) bool { return ref < p.first || p.last < ref })
			if got := repo.covering(ref); !slices.Equal(got, want) {
				t.Fatalf("blob %x is in %v, want %v", ref, got, want)
			}
		}
	}
}
