package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/goldentest"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// inWorld starts a store with the bucket "bucket", and gives it a backend into which the test can
// inject faults.
func inWorld(t *testing.T) (*store, *world) {
	t.Parallel()
	s := serve(t, t.TempDir())
	// The argument is the seed of the world's random numbers.
	w := newWorld(1)
	s.Backend = w
	s.opened = w.connect
	s.do("PUT bucket", "")
	return s, w
}

// backupWith makes a backup while the faults f are active. It removes the snapshots from before
// keepSince, unless that is zero.
func (s *store) backupWith(w *world, f faults, keepSince time.Time) (r Report, err error) {
	w.during(s.Context(), f, func(ctx context.Context) { r, err = s.Backup.Run(ctx, keepSince) })
	return r, err
}

// remove deletes all files of the backend whose names begin with dir.
func (w *world) remove(dir string) {
	maps.DeleteFunc(w.files, func(name string, _ memoryFile) bool { return strings.HasPrefix(name, dir) })
}

// verify verifies the repository, and returns the keys of the damaged objects. Like the command, it
// writes a file into the repository that asks the next backup to repair the damage.
func (s *store) verify() (affected []string) {
	repo := must.Get(repository.Open(s.Context(), s.Backend, s.Passphrase))
	v := Verification{Share: 1, Rate: Unlimited, Bar: &progress.Bar{},
		Lacking:  func(Object, repository.SnapshotName) {},
		Affected: func(o Object, _ repository.SnapshotName) { affected = append(affected, o.Key) }}
	if found := must.Get(v.Run(s.Context(), repo)); !found.Clean() {
		must.Do(repo.Note(s.Context(), found))
	}
	return slices.Compact(slices.Sorted(slices.Values(affected)))
}

// TestHealingTakesNoWrongBytes removes all saved contents. A backup must not heal them while the
// object servers are down or return wrong bytes, and must heal them once the servers work.
func TestHealingTakesNoWrongBytes(t *testing.T) {
	s, w := inWorld(t)
	want := map[string]string{"bucket/small": padded(1), "bucket/large": strings.Repeat("large", 500_000)}
	for path, content := range want {
		s.do("PUT "+path, content)
	}
	first := s.backup().Snapshot.Name.Time
	w.remove("contents/")
	if _, err := s.backupWith(w, faults{downAt: 1}, time.Time{}); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("without its object servers the backup returns %v", err)
	}
	// The fault "store" has the probability 1, so every read from an object server goes wrong.
	if r, _ := s.backupWith(w, faults{store: 1}, time.Time{}); r.Healed > 0 || r.Snapshot.Lost != 2 {
		t.Errorf("with wrong bytes from each read: %+v, %d lost", r, r.Snapshot.Lost)
	}
	s.verify()
	if s.backup().Healed != 2 {
		t.Error("the next backup does not heal both")
	}
	r := restoreOf(t, w, "")
	r.At = first
	restored(t, r).has(want)
}

// healWithZeros writes zeros into the last blob of each entry, in a repository of format version 1.
// Release 0.3.0 did that when it healed a blob and the read from the store failed.
func healWithZeros(t *testing.T, dir string) {
	ctx := t.Context()
	intact := must.Get(repository.Open(ctx, backend.Dir(version1(t)), ""))
	must.Do(os.RemoveAll(filepath.Join(dir, "contents")))
	// The argument 1 is the id of the host.
	lock := must.Get(repository.TakeLock(ctx, backend.Dir(dir), 1, t.TempDir(), func(error) {}))
	defer lock.Release(ctx)
	// Heal the removed contents from an intact copy of the repository, but with the zeros.
	w := must.Get(must.Get(repository.Open(ctx, backend.Dir(dir), "")).NewWriter(ctx, lock))
	must.Get(w.Repair(ctx, func(ctx context.Context, _ cluster.ServiceID, e *repository.Entry, i int) (
		repository.SourceID, []byte, error) {
		data := must.Get(intact.Read(ctx, e.Blobs[i:i+1], nil))[0]
		if i == len(e.Blobs)-1 {
			zerosFrom := 0
			if i%2 == 1 { // a blob with an odd index keeps its first half
				zerosFrom = len(data) / 2
			}
			clear(data[zerosFrom:])
		}
		return repository.SourceID{}, data, nil
	}))
	// Without an inventory, the next backup checks all files.
	must.Do(os.RemoveAll(filepath.Join(dir, "inventory")))
}

// version1 returns a directory with a fresh copy of the golden repository of format version 1.
func version1(t *testing.T) string { return unzip(t, goldentest.Read(t, "backup.zip", nil)) }

// TestZerosOfEarlierHealing checks that the zeros which release 0.3.0 could write when it healed a
// blob count as damage in a verification and in a restore, and that the next backup repairs them.
func TestZerosOfEarlierHealing(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	for _, verifyFirst := range []bool{true, false} {
		dir := version1(t)
		s := restored(t, restoreOf(t, backend.Dir(dir), ""))
		s.Backend = backend.Dir(dir)
		healWithZeros(t, dir)
		if verifyFirst {
			if got := fmt.Sprint(s.verify()); got != "[embedded encrypted large parts unfinished]" {
				t.Errorf("a verification names %s", got)
			}
		}

		// A restore must fail, or skip the five damaged objects if the user allows that.
		r := restoreOf(t, s.Backend, "")
		if _, err := r.Store(t.Context(), NewStore{Dir: t.TempDir(), Config: newHost(t), Log: quiet}); !errors.Is(err,
			errDamaged) {
			t.Errorf("a restore of the store returns %v", err)
		}
		r.SkipDamaged = true
		part := Part{From: Path{Bucket: "bucket"}, As: Path{Bucket: "copy"}}
		if done := must.Get(r.Bucket(t.Context(), s.Env, part)); done.Objects[Damaged] != 5 {
			t.Errorf("a restore of the bucket: %v", done.Objects)
		}
		s.backup()
		want := map[string]string{"bucket/large": strings.Repeat("large", 500_000), "bucket/encrypted": padded(2),
			"bucket/parts": padded(3), "bucket/embedded": padded(1)[2000:]}
		restored(t, restoreOf(t, s.Backend, "")).has(want)
		// The unfinished upload stays damaged, because the healer can look up only versions.
		if got := fmt.Sprint(s.verify()); got != "[unfinished]" {
			t.Errorf("after the next backup, a verification names %s", got)
		}
	}
}

// TestRepositoryChangesUnderABackup damages a random file before each backup, and another one while
// the backup runs. Each new snapshot must still be restorable.
func TestRepositoryChangesUnderABackup(t *testing.T) {
	longtest.OrRace(t, "starts stores on the disk several times")
	s, w := inWorld(t)
	s.do("PUT bucket/a", padded(1))
	s.backup()
	for n := range 12 {
		s.do("PUT bucket/b", padded(n))
		w.spoil(visibly)
		r, err := s.backupWith(w, faults{sabotageAt: 1 + n%4}, time.Time{})
		if err != nil || r.Snapshot.Lost > 0 {
			t.Fatalf("round %d: %+v, %v", n, r, err)
		}
		as := fmt.Sprint("copy", n)
		part := Part{From: Path{Bucket: "bucket"}, As: Path{Bucket: as}}
		must.Get(restoreOf(t, w, "").Bucket(t.Context(), s.Env, part))
		s.has(map[string]string{as + "/a": padded(1), as + "/b": padded(n)})
	}
}

// TestTouchedFileIsRead changes a byte of a pack and sets the file's modification time back. The
// next backup must still notice the change, and heal it.
func TestTouchedFileIsRead(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	s := serve(t, t.TempDir())
	s.do("PUT bucket", "")
	s.do("PUT bucket/a", strings.Repeat("a", 500_000))
	s.backup()
	if r := s.backup(); r.Read > 50_000 {
		t.Errorf("a backup of an untouched backend reads %d bytes", r.Read)
	}
	// Set the first byte of the first pack to zero, and restore the pack's modification time.
	f := must.Get(s.Backend.List(t.Context(), "contents"))[0]
	name := filepath.Join(s.Backend.String(), f.Name)
	must.Do(os.WriteFile(name, append([]byte{0}, must.Get(os.ReadFile(name))[1:]...), 0o600))
	must.Do(os.Chtimes(name, f.Modified, f.Modified))
	if r := s.backup(); r.Healed != 1 || s.verify() != nil {
		t.Errorf("the next backup: %+v", r)
	}
}

// TestEmptiedRepository checks that a backup refuses to start over in a backend that has lost its
// files, unless NewRepository allows it.
func TestEmptiedRepository(t *testing.T) {
	s, w := inWorld(t)
	s.backup()
	files := maps.Clone(w.files)
	clear(w.files)
	// The first run notices that its open repository is gone. The second finds none.
	s.refuses("are gone")
	s.refuses("--new-repository")

	// A store without a record of the backend must recognise it by the remains of the old
	// repository.
	must.Do(s.Env.FS.Remove(recordFile(backendPrefix, resolvedBackendID(w))))
	w.files = files
	w.remove("header/")
	w.remove("points/")
	s.refuses("--new-repository")

	// NewRepository allows one new repository, and not a second one.
	s.NewRepository = true
	s.backup()
	clear(w.files)
	s.repo = nil
	s.refuses("--new-repository")
}

// TestEmptiedDirectory checks that a backup refuses to start over in a directory that had backups.
// At first, the only record of them is the one that release 0.3.0 leaves on the host.
func TestEmptiedDirectory(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	s := serve(t, t.TempDir())
	must.Get(identify(s.Env.FS))
	must.Do(daemon.RememberBackupDir(s.Env.Config, s.Backend.String()))
	s.refuses("--new-repository")
	dir := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	s.Backend = backend.Dir(dir)
	s.backup()

	// The store itself has now recorded that dir has had backups. It must still know that after it
	// was restored from another repository, and even if dir is emptied and reached through a
	// symbolic link.
	s.Backend = backend.Dir(t.TempDir())
	s.repo = nil
	s.backup()
	s = restored(t, restoreOf(t, s.Backend, ""))
	must.Do(errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700), os.Symlink(dir, link)))
	s.Backend = backend.Dir(link)
	s.refuses("--new-repository")
}

// TestFullRepositoryKeepsTheLastWholeBackup damages the newest of three snapshots. A prune on a
// full backend must then keep the second snapshot, which is the last that can be restored.
func TestFullRepositoryKeepsTheLastWholeBackup(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	try := longtest.Sample(t, 3)
	for _, dir := range []string{"points", "names", "contents"} {
		if !try() {
			continue
		}
		t.Run(dir, func(t *testing.T) {
			s, w := inWorld(t)
			s.do("PUT bucket/a", padded(1))
			s.backup()
			s.do("PUT bucket/a", padded(2))
			whole := s.backup().Snapshot.Name
			older := maps.Clone(w.files)
			s.do("PUT bucket/a", padded(3))
			s.backup()
			// Overwrite the files in dir that the third backup has added.
			for _, name := range w.below(dir) {
				if older[name].data == nil {
					w.put(name, []byte("junk"))
				}
			}
			if _, err := s.backupWith(w, faults{room: 1}, time.Now()); fault.KindOf(err) != fault.NoSpace {
				t.Errorf("the backup returns %v", err)
			}
			r := restoreOf(t, w, "")
			r.At = whole.Time
			if r.Repository.Snapshots()[0].ID != whole.ID {
				t.Fatalf("%v are left, want them from %s on", r.Repository.Snapshots(), whole)
			}
			restored(t, r).has(map[string]string{"bucket/a": padded(2)})
		})
	}
}

// TestRotOnAFullRepository flips a bit that no listing shows, in a repository that is too full for
// a verification to record the damage there. The prune must keep the old snapshot, and
// RequestFullCheck must make the next backup heal the damage.
func TestRotOnAFullRepository(t *testing.T) {
	s, w := inWorld(t)
	s.do("PUT bucket/a", padded(1))
	s.backup()
	s.do("PUT bucket/a", padded(2))
	s.backup()
	// Flip a bit in the second pack, which the newest snapshot needs.
	w.files[w.below("contents")[1]].data[0] ^= 1
	if r, err := s.backupWith(w, faults{room: 1}, time.Now()); r.Removed > 0 || fault.KindOf(err) != fault.NoSpace {
		t.Errorf("%d backups are removed: %v", r.Removed, err)
	}
	must.Do(RequestFullCheck(s.Env.FS, s.repo))
	if r := s.backup(); r.Healed != 1 || len(must.Get(records(s.Env.FS, unreadPrefix))) > 0 {
		t.Errorf("the next backup: %+v", r)
	}
}

// TestUnreadablePoolFile removes the pool files of real object servers. The backup must count their
// objects as lost, and save the rest.
func TestUnreadablePoolFile(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	s := serve(t, t.TempDir())
	// Do not wait for the servers' mount to recover.
	s.opened = func(v *volume) { v.grace = 0 }
	s.do("PUT bucket", "")
	s.do("PUT bucket/tiny", "is with its name")
	for n := range 40 {
		s.do(fmt.Sprint("PUT bucket/", n), fmt.Sprintf("%300000d", n))
	}
	// Restart the store, so that the objects are in the pool files and in no cache.
	must.Do(s.server.Close())
	s.start()
	for _, name := range must.Get(filepath.Glob(s.Env.Path + "/services/*/*/*/pool-*")) {
		// Truncate the file too, because the janitor may have opened it since the start, and could
		// still read it after its removal.
		must.Do(os.Truncate(name, 0))
		must.Do(os.Remove(name))
	}
	if r := s.backup(); r.Snapshot.Lost != 40 {
		t.Errorf("%d objects are lost, want 40", r.Snapshot.Lost)
	}
	restored(t, restoreOf(t, s.Backend, "")).has(map[string]string{"bucket/tiny": "is with its name"})
}

// TestReadsThatOnlyTimeOut checks that a server counts as hanging only while its reads have failed
// slowly for longer than the limit.
func TestReadsThatOnlyTimeOut(t *testing.T) {
	t.Parallel()
	var server trouble
	// A read that began a minute ago fails now.
	server.failed(time.Now().Add(-time.Minute))
	if server.hangs(75*time.Second) || !server.hangs(30*time.Second) {
		t.Error("a minute of timeouts is not measured")
	}
	server.worked()
	server.failed(time.Now())
	if server.hangs(0) {
		t.Error("a quick failure after a success counts as hanging")
	}
}

// archivedBackend lists its packs of contents as archived, which means that their storage class
// cannot be read.
type archivedBackend struct{ backend.Backend }

func (be archivedBackend) List(ctx context.Context, dir string) ([]backend.File, error) {
	files, err := be.Backend.List(ctx, dir)
	for i := range files {
		files[i].Archived = dir == "contents"
	}
	return files, err
}

func (be archivedBackend) ReadAt(ctx context.Context, name string, b []byte, offset int64) error {
	if strings.HasPrefix(name, "contents/") {
		return backend.ErrArchived
	}
	return be.Backend.ReadAt(ctx, name, b, offset)
}

// TestArchivedContents checks that a backup and a verification fail if the backend has moved the
// contents to an archive, even if they would not read any contents.
func TestArchivedContents(t *testing.T) {
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	s, w := inWorld(t)
	s.do("PUT bucket/a", padded(1))
	s.backup()
	s.Backend = archivedBackend{w}
	s.repo = nil
	s.refuses("lifecycle rules")
	const noSample = 0
	if _, err := s.repo.Verify(t.Context(), noSample, func(int64) {}); !errors.Is(err, backend.ErrArchived) {
		t.Errorf("a verification of no sample returns %v", err)
	}
}
