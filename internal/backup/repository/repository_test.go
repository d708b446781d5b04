package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestKilledAtEachStep runs a backup that also prunes, and kills it after each of its changes to
// the backend in turn. All snapshots must stay intact, and the next backup must leave little unused
// space.
func TestKilledAtEachStep(t *testing.T) {
	bothKinds(t, func(base *site) {
		for range 10 {
			base.churn(20, 40)
			must.Succeed(base, base.backup(keepAll))
		}
		base.churn(20, 40)
		try := longtest.Sample(base, 12)
		for step, done := 0, false; !done; step++ {
			if !try() {
				continue
			}
			s := base.clone()
			// Let the backend fail after this many changes.
			s.backend.changes = step
			err := s.backup(2)
			done = err == nil
			if !done && !errors.Is(err, errKilled) {
				s.Fatal(err)
			}
			s.backend.changes = -1
			s.wantIntact(fmt.Sprint("killed after step ", step))
			maps.Copy(s.now, s.states[0]) // the store gets back contents that the prune was about to remove
			must.Succeed(s, s.backup(0))
			s.wantIntact(fmt.Sprint("continued after step ", step))
			// Allow a quarter more than the contents need.
			if _, size := s.below("contents/"); size > len(s.now)*1250 {
				s.Fatalf("after step %d, %d contents of 1000 bytes take %d", step, len(s.now), size)
			}
		}
	})
}

// TestEachReadFails fails each read in turn, in a backup that heals and prunes. The backup must
// report the error, and the next backup must leave the repository intact.
func TestEachReadFails(t *testing.T) {
	base := newSite(t)
	for range 4 {
		base.churn(20, 40)
		must.Succeed(t, base.backup(keepAll))
	}
	// Damage a pack and report that, so that the next backup has something to heal.
	packs, _ := base.below("contents/")
	base.flip(packs[3], 0)
	must.Succeed(t, base.open().Note(t.Context(), base.verify(1)))
	try := longtest.Sample(t, 12)
	for read, done := 1, false; !done; read++ {
		if !try() {
			continue
		}
		s := base.clone()
		s.backend.reads = read
		// reads counts down to the failing read. If it stays positive, no read has failed.
		if err := s.backup(1); (err == nil) != (s.backend.reads > 0) {
			t.Fatalf("read %d has failed, and the backup returns %v", read, err)
		}
		done = s.backend.reads > 0
		s.backend.reads = 0
		must.Succeed(t, s.backup(2))
		s.wantIntact(fmt.Sprint("after read ", read))
	}
}

// TestManySnapshotsNeedFewFiles checks that prunes and merges keep the numbers of files and of runs
// small after many small backups.
func TestManySnapshotsNeedFewFiles(t *testing.T) {
	longtest.OrRace(t, "counts the files of 120 backups")
	s := newSite(t)
	s.churn(300, 300)
	for i := range 120 {
		s.churn(3, 300)
		keep := keepAll
		if i%40 == 39 { // every 40th backup prunes
			keep = 5
		}
		must.Succeed(t, s.backup(keep))
	}
	s.wantIntact("at the end")
	repo := s.open()
	// The last backup has kept five earlier snapshots, so the index 5 is the newest snapshot.
	snap, err := repo.Snapshot(t.Context(), repo.Snapshots()[5])
	must.Succeed(t, err)
	if files, _ := s.below(""); len(files) > 45 || len(snap.Files.Runs) > 12 {
		t.Errorf("%d runs, files %q", len(snap.Files.Runs), files)
	}
}

// TestEachFileIsHealed flips bits in each file of a repository, shortens the file, and removes it.
// The next backup must heal each kind of damage.
func TestEachFileIsHealed(t *testing.T) {
	bothKinds(t, func(base *site) {
		// Make three snapshots, of 10, 80 and 150 contents.
		for i := range 150 {
			base.now[fmt.Sprint(i)] = fmt.Sprint("content", i)
			// Back up when i is 9, 79 and 149.
			if i%70 == 9 {
				must.Succeed(base, base.backup(keepAll))
			}
		}
		// A quick run tries only one case in 11.
		try := longtest.Sample(base, 11)
		files, _ := base.below("")
		for _, name := range files {
			size := len(base.backend.files[name])
			// The inventory is not healed. If it is damaged, the next backup simply reads all
			// files.
			if strings.HasPrefix(name, inventoryDir) {
				continue
			}
			// Flip a bit at several places, among them the last bytes, where a pack has its
			// trailer. Verify must name the file, and report a loss exactly if a restore fails.
			for _, at := range []int{0, size / 3, size / 2, size - 9, size - 8, size - 4, base.rand.IntN(size)} {
				if !try() {
					continue
				}
				s := base.clone()
				s.flip(name, at)
				// The argument of verify is the share of the contents that it reads.
				f := s.verify(1)
				repo := s.open()
				if !slices.Equal(f.Damaged, []string{name}) || f.Lost.Empty() != s.restores(repo, repo.Snapshots()) {
					s.Fatalf("byte %d of %s: verify finds %q", at, name, f.Damaged)
				}
				// Leave the findings in the repository, where the next backup reads them.
				must.Succeed(s, repo.Note(s.Context(), f))
				s.wantHealed(name)
			}
			if !try() {
				continue
			}
			// A listing shows a file that is shortened, removed or modified. So the backup must
			// heal these without a report from Verify.
			short := base.clone()
			gone := base.clone()
			touched := base.clone()
			touched.touch(name, size/2)
			if !strings.HasPrefix(name, indexDir) {
				touched.wantHealed(name)
			}
			short.backend.files[name] = short.backend.files[name][:size-1]
			delete(gone.backend.files, name)
			// Even a verification that reads no contents must notice a missing pack.
			if strings.HasPrefix(name, "contents/") && gone.verify(0).Lost.Empty() {
				gone.Errorf("a sample does not miss %s", name)
			}
			short.wantHealed(name)
			gone.wantHealed(name)
		}
	})
}

// wantHealed makes a backup after the named file was damaged, and checks that the repository is
// intact afterwards.
func (s *site) wantHealed(name string) {
	s.Helper()
	// The backup gets a new object with the same content as the object "0".
	s.now["copy"] = s.now["0"]
	must.Succeed(s, s.backup(keepAll))
	s.wantIntact("after damage to " + name)
	if notes, _ := s.below(damageDir); s.verify(0).Single || len(notes) > 0 {
		s.Fatalf("after damage to %s, a second copy is missing or %q is left", name, notes)
	}
}

// TestDamageThatStays damages a content that the store no longer has. The damage must stay known,
// must not enter new snapshots, and must end when its snapshot is pruned.
func TestDamageThatStays(t *testing.T) {
	s := newSite(t)
	s.now = state{"a": "deleted later", "b": "stays"}
	must.Succeed(t, s.backup(keepAll))
	packs, _ := s.below("contents/")
	s.flip(packs[0], 0)
	must.Succeed(t, s.open().Note(t.Context(), s.verify(1)))
	delete(s.now, "a")
	must.Succeed(t, s.backup(keepAll))
	// Even a verification that reads no contents must report the known damage.
	if s.verify(0).Lost.Empty() {
		t.Error("a sample forgets known damage")
	}
	// A new object with the same bytes must not reuse the damaged blob.
	s.now["c"] = "deleted later"
	must.Succeed(t, s.backup(keepAll))
	if repo := s.open(); !s.restores(repo, repo.Snapshots()[1:]) {
		t.Error("a new snapshot refers to the damaged blob")
	}
	// Keeping only the two newest of the earlier snapshots prunes the damaged one.
	must.Succeed(t, s.backup(2))
	s.wantIntact("without the damaged snapshot")
}

// TestBrokenSnapshotKeepsAllPacks checks that a prune removes no pack while a snapshot that it
// keeps is unreadable, and works again once that snapshot has expired.
func TestBrokenSnapshotKeepsAllPacks(t *testing.T) {
	s := newSite(t)
	for i := range 3 {
		s.now[fmt.Sprint(i)] = fmt.Sprint("content", i)
		must.Succeed(t, s.backup(keepAll))
	}
	// Damage both copies of the second snapshot.
	for _, f := range s.open().Snapshots()[1].files {
		s.flip(f.name, 0)
	}
	// The first backup keeps two earlier snapshots, so the broken one stays. With the second
	// backup, the broken one expires.
	before, _ := s.below("contents/")
	err := s.backup(2)
	if after, _ := s.below("contents/"); fault.KindOf(err) != fault.Corrupt || !slices.Equal(before, after) {
		t.Errorf("%v, packs %q, before %q", err, after, before)
	}
	must.Succeed(t, s.backup(2))
	s.wantIntact("without the broken snapshot")
}

// TestBlobsOfABrokenSnapshot checks that the loss of a content is noticed if the newest snapshot
// has inherited that content from a broken parent.
func TestBlobsOfABrokenSnapshot(t *testing.T) {
	s := newSite(t)
	for i := range 3 {
		s.now[fmt.Sprint(i)] = fmt.Sprint("content", i)
		must.Succeed(t, s.backup(keepAll))
	}
	// Damage both copies of the second snapshot, and remove the content that it has added.
	for _, f := range s.open().Snapshots()[1].files {
		s.touch(f.name, 0)
	}
	packs, _ := s.below("contents/")
	delete(s.backend.files, packs[1])
	// With the share 0, verify reads no contents, and must notice the missing pack all the same.
	if s.verify(0).Lost.Empty() {
		t.Error("verify does not miss the content")
	}
	must.Succeed(t, s.backup(keepAll))
	if repo := s.open(); !s.restores(repo, repo.Snapshots()[2:]) {
		t.Error("the next backup builds on the lost content")
	}
}

// TestUnreadableDiskKeepsItsFiles runs a backup while almost all files are unreadable, as with EIO.
// Its repair must not remove them, so that all is intact when the disk recovers.
func TestUnreadableDiskKeepsItsFiles(t *testing.T) {
	s := newSite(t)
	s.churn(20, 40)
	must.Succeed(t, s.backup(keepAll))
	files := maps.Clone(s.backend.files)
	// Zeros stand for the unreadable bytes.
	for name, b := range files {
		if !strings.HasPrefix(name, headerDir) {
			s.backend.files[name] = make([]byte, len(b))
		}
	}
	if err := s.backup(keepAll); fault.KindOf(err) != fault.Corrupt {
		t.Errorf("the backup on an unreadable parent returns %v", err)
	}
	for name := range s.backend.files {
		if b, ok := files[name]; ok {
			s.backend.files[name] = b
		}
	}
	s.wantIntact("when the disk reads again")
}

// TestReadersSurviveAPrune checks that a restore and a verification without pins still work after a
// prune has moved the blobs that they had listed.
func TestReadersSurviveAPrune(t *testing.T) {
	s := newSite(t)
	for range 6 {
		s.churn(30, 40)
		must.Succeed(t, s.backup(keepAll))
	}
	// Open both readers, and then prune all but the last of the six snapshots. The verification
	// reads the share 1, which is all packs.
	restorer := s.open()
	verifier := s.open()
	must.Succeed(t, s.backup(1))
	if !s.restores(restorer, restorer.Snapshots()[5:]) {
		t.Error("a restore does not find the blobs that have moved")
	}
	if f, err := verifier.Verify(t.Context(), 1, func(int64) {}); err != nil || !f.Clean() || f.Snapshots != 1 {
		t.Errorf("%v, %+v", err, f)
	}
}

// TestContentsAreStoredOnce checks that a backup writes no pack for contents that the repository
// has, even if the index files are lost.
func TestContentsAreStoredOnce(t *testing.T) {
	s := newSite(t)
	s.batch = 1000
	for i := range packBlobs + 4000 { // enough for several packs and blocks
		s.now[fmt.Sprint("a", i)] = fmt.Sprint("content", i)
	}
	must.Succeed(t, s.backup(keepAll))
	before, _ := s.below("contents/")
	// Add new keys with the contents of every 37th old key. The first round then deletes the index
	// files, so that the second runs without them.
	for _, prefix := range []string{"with the index", "without it"} {
		for i := 0; i < packBlobs+4000; i += 37 {
			s.now[fmt.Sprint(prefix, i)] = fmt.Sprint("content", i)
		}
		must.Succeed(t, s.backup(keepAll))
		if after, _ := s.below("contents/"); len(before) != 2 || !slices.Equal(before, after) {
			t.Errorf("%s: packs %q, before %q", prefix, after, before)
		}
		maps.DeleteFunc(s.backend.files, func(name string, _ []byte) bool { return strings.HasPrefix(name, indexDir) })
	}

	// Check a search by prefix. 11111 keys begin with "a1": a1, a10 to a19, and so on up to a19999.
	repo := s.open()
	snap, err := repo.Snapshot(t.Context(), repo.Snapshots()[2])
	must.Succeed(t, err)
	n := 0
	must.Succeed(t, repo.Below(t.Context(), snap.Files, []byte("a1")).Each(func(*Entry) error {
		n++
		return nil
	}))
	if n != 11111 || !s.restores(repo, repo.Snapshots()[2:]) {
		t.Errorf("%d keys begin with a1, or the snapshot differs", n)
	}
}

// TestPassphrase checks that an encrypted repository shows no name, content or key, and is refused
// with a wrong passphrase or a changed header.
func TestPassphrase(t *testing.T) {
	s := newSite(t)
	ctx := t.Context()
	// Create a repository with the passphrase "right" on host 1, and write one snapshot.
	l, err := TakeLock(ctx, s.backend, 1, s.local, func(error) {})
	must.Succeed(t, err)
	repo, err := Create(ctx, l, NewID(), testStore, "right")
	must.Succeed(t, err)
	w, err := repo.NewWriter(ctx, l)
	must.Succeed(t, err)
	s.now["a secret name"] = "a secret content"
	must.Succeed(t, s.addSnapshot(w))
	// Release the lock first, because its renewals would change the files during the loop.
	l.Release(ctx)
	for name, b := range s.backend.files {
		if bytes.Contains(b, []byte("secret")) || bytes.Contains(b, repo.keys[0]) {
			t.Errorf("%s shows a secret", name)
		}
	}
	if repo, err := Open(ctx, s.backend, "right"); err != nil || !s.restores(repo, repo.Snapshots()) {
		t.Errorf("the snapshot differs: %v", err)
	}

	// Open the repository with each passphrase, after replacing a text in its header.
	heads, _ := s.below(headerDir)
	line, _, _ := bytes.Cut(s.backend.files[heads[0]], []byte("\n"))
	for _, c := range []struct{ passphrase, replace, with, wantError string }{
		{"", "", "", "are encrypted"},
		{"wrong", "", "", "wrong passphrase"},
		{"right", `"key"`, `"x"`, "not encrypted"},
		{"right", testStore, "1123456789abcdef", "changed their header"},
		{"right", `backup":2`, `backup":3`, "newer ostor"},
	} {
		for _, name := range heads {
			s.backend.files[name] = withSum(bytes.Replace(line, []byte(c.replace), []byte(c.with), 1))
		}
		if _, err := Open(ctx, s.backend, c.passphrase); err == nil || !strings.Contains(err.Error(), c.wantError) {
			t.Errorf("%q: %v", c, err)
		}
	}
}

// TestMixedFiles mixes the files of two repositories of one store, as happens if a new repository
// was created while the old files were missing. They must work as one repository, unless their
// passphrases differ.
func TestMixedFiles(t *testing.T) {
	t.Parallel()
	for name, passphrases := range map[string][2]string{"plain": {}, "encrypted": {"a", "a"}, "different": {"a", ""}} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			ctx := t.Context()
			l, err := TakeLock(ctx, s.backend, 1, s.local, func(error) {})
			must.Succeed(t, err)
			defer l.Release(ctx)

			// Make two repositories with one snapshot each, and put all their files together.
			all := map[string][]byte{}
			for i, passphrase := range passphrases {
				// Serials follow the clock, so this keeps the serials of the two repositories
				// apart.
				time.Sleep(5 * time.Millisecond)
				repo, err := Create(ctx, l, NewID(), testStore, passphrase)
				must.Succeed(t, err)
				w, err := repo.NewWriter(ctx, l)
				must.Succeed(t, err)
				s.now = state{"key": fmt.Sprint("content", i)}
				must.Succeed(t, s.addSnapshot(w))
				maps.Copy(all, s.backend.files)
				clear(s.backend.files)
			}
			s.backend.files = all
			repo, err := Open(ctx, s.backend, passphrases[0])
			must.Succeed(t, err)
			w, err := repo.NewWriter(ctx, l)
			// With different passphrases, a new backup must be refused, and only the first snapshot
			// can be read.
			if name == "different" {
				_, other := repo.Snapshot(ctx, repo.Snapshots()[1])
				if fault.KindOf(err) != fault.Denied || other == nil || !s.restores(repo, repo.Snapshots()[:1]) {
					t.Errorf("a backup: %v; the snapshot of the other passphrase: %v", err, other)
				}
				return
			}
			must.Succeed(t, err)
			s.now["new"] = "content0"
			must.Succeed(t, s.addSnapshot(w))
			// The 1 makes Verify read the contents of all packs.
			if f, err := repo.Verify(ctx, 1, func(int64) {}); err != nil || !f.Clean() || f.Snapshots != 3 ||
				!s.restores(repo, repo.Snapshots()) {
				t.Errorf("%v, %+v", err, f)
			}
		})
	}
}

// TestLock checks that a held lock keeps out other backups, that a stale one does not, and that its
// former holder cannot commit after it has expired.
func TestLock(t *testing.T) {
	s := newSite(t)
	// Host 2 takes the lock. The backups of the site run on host 1.
	other, err := TakeLock(t.Context(), s.backend, 2, s.local, func(error) {})
	must.Succeed(t, err)
	defer other.Release(t.Context())
	if _, err := TakeLock(t.Context(), s.backend, 2, s.local, func(error) {}); fault.KindOf(err) != fault.Busy {
		t.Errorf("on the same host: %v", err)
	}
	if err := s.backup(keepAll); fault.KindOf(err) != fault.Busy || len(s.backend.files) != 1 {
		t.Errorf("on another host: %v, %d files", err, len(s.backend.files))
	}

	// Make the lock stale, both in the backend and for its holder.
	long := time.Now().Add(-staleAfter)
	s.backend.times[other.name] = long
	other.renewed.Store(&long)
	must.Succeed(t, s.backup(keepAll))
	// The former holder wakes up. Its renewal writes a new file, but must not make the expired lock
	// valid again.
	must.Succeed(t, other.renew(t.Context()))
	w, err := s.open().NewWriter(t.Context(), other)
	must.Succeed(t, err)
	if err := s.addSnapshot(w); fault.KindOf(err) != fault.Stale {
		t.Errorf("a backup that wakes up after its lock has run out: %v", err)
	}
}

// TestLockThatRunsOutEndsTheBackup checks that a lock lasts while it is renewed, and cancels the
// backup once the renewals have failed for validFor.
func TestLockThatRunsOutEndsTheBackup(t *testing.T) {
	s := newSite(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, lose := context.WithCancelCause(t.Context())
		l, err := TakeLock(ctx, s.backend, 1, s.local, lose)
		must.Succeed(t, err)
		defer l.Release(ctx)
		time.Sleep(time.Hour + time.Second)
		if ctx.Err() != nil {
			t.Fatal("a lock that is renewed has run out")
		}
		// Make all further writes fail. The method change is used only because it takes the
		// backend's lock, which keeps the renewals out.
		must.Succeed(t, s.backend.change(func() { s.backend.changes = 0 }))
		time.Sleep(validFor)
		if fault.KindOf(context.Cause(ctx)) != fault.Stale {
			t.Errorf("after %v without a renewal: %v", validFor, context.Cause(ctx))
		}
	})
}

// TestExpired checks which snapshots expire with a retention of 7 days, also after jumps of the
// clock.
func TestExpired(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for name, c := range map[string]struct {
		days []int // the age of each snapshot in days, in the order in which they were made
		want int   // how many snapshots expire
	}{
		"daily":                   {[]int{9, 8, 6, 0}, 2},
		"the newest stays":        {[]int{9, 8}, 1},
		"the clock has jumped":    {[]int{420, 402, 401, 1, 0}, 1},
		"a period after the jump": {[]int{402, 401, 8, 6, 0}, 3},
		"one is of the future":    {[]int{-400, 8, 6, 0}, 2},
		"one is of the past":      {[]int{3, 400, 1, 0}, 0},
	} {
		var snapshots []SnapshotName
		for _, d := range c.days {
			snapshots = append(snapshots, SnapshotName{Time: now.AddDate(0, 0, -d)})
		}
		if got := len(expired(snapshots, now.AddDate(0, 0, -7), now)); got != c.want {
			t.Errorf("%s: %d snapshots are removed, want %d", name, got, c.want)
		}
	}
}

// FuzzDecode feeds any bytes to the decoders of blocks, tables and index files. None may panic, and
// a decoded block must survive being encoded again.
func FuzzDecode(f *testing.F) {
	var seed block
	seed.add(&Entry{[]byte("key"), []byte("value"), []Blob{{Ref: 1 << 63}, {5, 6}}})
	f.Add(seed.data)
	// This seed is a valid table of two blobs, with 60 and 40 bytes. They fill the 100 bytes that
	// decodeTable is given below.
	f.Add([]byte{1, 60, 1, 40})
	f.Fuzz(func(t *testing.T, b []byte) {
		entries, _ := decodeBlock(b)
		var again block
		for i := range entries {
			again.add(&entries[i])
		}
		if same, err := decodeBlock(again.data); err != nil || fmt.Sprint(same) != fmt.Sprint(entries) {
			t.Errorf("%v becomes %v, %v", entries, same, err)
		}
		if slots, ok := decodeTable(b, 100); ok && (&span{slots: slots}).end() != 100 {
			t.Errorf("%v do not fill the pack", slots)
		}
		decodeIndex(b)
	})
}
