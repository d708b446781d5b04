package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// mountPoint is a symbolic link with which a test simulates mounting different disks at one path.
type mountPoint string

func (m mountPoint) mount(disk string) {
	_ = os.Remove(string(m))
	must.Do(os.Symlink(disk, string(m)))
}

func countSnapshots(t *testing.T, disk string) int {
	return len(must.Get(repository.Open(t.Context(), backend.Dir(disk), "")).Snapshots())
}

// withOldDisk returns a store whose scheduled backups keep only the last snapshot, and go to the
// path at, where nothing is mounted yet. The directory old stands for a disk with three snapshots
// that a command has made.
func withOldDisk(t *testing.T) (s *store, at mountPoint, old string) {
	t.Parallel()
	s = serve(t, t.TempDir())
	s.do("PUT bucket", "")
	for range 3 {
		s.backup()
	}
	old = s.Backend.String()
	at = mountPoint(filepath.Join(t.TempDir(), "backup"))
	s.Backup = Backup{Env: s.Env, Backend: backend.Dir(at), Rate: Unlimited, OnlyRunning: true, Scheduled: true,
		DefaultKeep: time.Nanosecond}
	return s, at, old
}

// backUpTwice makes two snapshots. It tolerates one failed run before them, in which the backup
// notices that another repository has replaced its own.
func (s *store) backUpTwice() (last Report) {
	if _, err := s.Backup.Run(s.Context(), time.Time{}); errors.Is(err, repository.ErrGone) {
		s.backup()
	} else if err != nil {
		s.Fatal(err)
	}
	return s.backup()
}

// TestDefaultKeepBelongsToTheRepository checks that a schedule prunes by default only the
// repository that it has created itself, at whichever path that is.
func TestDefaultKeepBelongsToTheRepository(t *testing.T) {
	s, at, old := withOldDisk(t)
	below := t.TempDir()
	at.mount(below)
	if r := s.backUpTwice(); r.KeepsAll || countSnapshots(t, below) != 1 {
		t.Errorf("the repository that the schedule has begun has %d snapshots", countSnapshots(t, below))
	}

	// Move the repository that a command has made to the very same path. Pointing the link to it
	// would not do, because the resolved path would differ. The repository's three snapshots and
	// the two new ones must stay.
	hidden := filepath.Join(t.TempDir(), "hidden")
	must.Do(errors.Join(os.Rename(below, hidden), os.Rename(old, below)))
	if r := s.backUpTwice(); !r.KeepsAll || countSnapshots(t, below) != 5 {
		t.Errorf("the disk that was mounted late has %d of 5 snapshots", countSnapshots(t, below))
	}

	// At another path, the schedule's own repository is still pruned.
	at.mount(hidden)
	s.backUpTwice()
	if countSnapshots(t, hidden) != 1 {
		t.Errorf("after a move, the schedule's repository has %d snapshots", countSnapshots(t, hidden))
	}

	// Once the files of the two repositories are merged, nothing is pruned. Their one and five
	// snapshots stay, beside the two new ones.
	must.Do(os.CopyFS(hidden, os.DirFS(below)))
	if r := s.backUpTwice(); !r.KeepsAll || countSnapshots(t, hidden) != 8 {
		t.Errorf("the merged repositories have %d of 8 snapshots", countSnapshots(t, hidden))
	}
}

// TestRecordOfAPathPrunesNothing checks that a schedule ignores and removes a record with
// begunAtPrefix. With that record, release 0.4.0 prunes whichever repository is at the recorded
// path.
func TestRecordOfAPathPrunesNothing(t *testing.T) {
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	s, at, old := withOldDisk(t)
	at.mount(old)
	// Write the record that release 0.4.0 writes for a repository that its schedule has created.
	must.Do(record(s.Env.FS, begunAtPrefix, resolvedBackendID(s.Backend)))
	s.backUpTwice()
	// The three old snapshots and the two new ones must all be there.
	if countSnapshots(t, old) != 5 {
		t.Errorf("%d of 5 snapshots are left", countSnapshots(t, old))
	}
	if left := must.Get(records(s.Env.FS, begunAtPrefix)); len(left) > 0 {
		t.Errorf("a host with 0.4.0 would still prune %q", left)
	}
}

// TestRefusedRepositoryIsForgotten checks that backups work again when the right disk replaces the
// disk of another store, without a new process.
func TestRefusedRepositoryIsForgotten(t *testing.T) {
	s, at, old := withOldDisk(t)
	other := serve(t, t.TempDir())
	other.backup()
	at.mount(other.Backend.String())
	s.refuses("another store")
	at.mount(old)
	s.backUpTwice()
}

// reading is a backend that calls the function in its field "first" before each read of contents.
// If readOnly is set, it refuses all writes.
type reading struct {
	backend.Backend
	first    func()
	readOnly bool
}

func (be reading) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	if strings.HasPrefix(name, "contents/") {
		be.first()
	}
	return be.Backend.ReadAt(ctx, name, p, offset)
}

func (be reading) Write(ctx context.Context, name string, data []byte) (backend.Stamp, error) {
	if be.readOnly {
		return "", fault.New(fault.Denied, "read-only")
	}
	return be.Backend.Write(ctx, name, data)
}

// TestPruneBesideAReader replaces all objects and runs a prune while a restore or a verification
// reads. The prune must keep the reader's snapshot until the reader has finished.
func TestPruneBesideAReader(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	s := serve(t, t.TempDir())
	s.do("PUT bucket", "")
	version := 0
	// replace changes the object, and makes a backup that prunes all older snapshots.
	replace := func() Report {
		version++
		s.do("PUT bucket/a", padded(version))
		return must.Get(s.Backup.Run(t.Context(), time.Now()))
	}

	// These are the readers: restores of a bucket or of the whole store, and a verification.
	bucket := func(from string) func(*Restore) error {
		return func(r *Restore) error {
			as := fmt.Sprint("copy", version)
			want := padded(version)
			_, err := r.Bucket(t.Context(), s.Env, Part{From: Path{Bucket: from}, As: Path{Bucket: as}})
			s.has(map[string]string{as + "/a": want})
			s.do("DELETE "+as+"/a", "")
			return err
		}
	}
	whole := func(r *Restore) error {
		_, err := r.Store(t.Context(), NewStore{Dir: t.TempDir(), Config: newHost(t), Log: quiet, Names: 1})
		return err
	}
	verify := func(r *Restore) error {
		v := Verification{Share: 1, Rate: Unlimited, Bar: &progress.Bar{}}
		UseStore(r.Repository, s.Env.Path)
		_, err := v.Run(t.Context(), r.Repository)
		return err
	}
	// deleted restores a bucket that the newest snapshot no longer has.
	deleted := func(r *Restore) error {
		s.do("PUT gone", "")
		s.do("PUT gone/a", padded(version))
		s.backup()
		s.do("DELETE gone/a", "")
		s.do("DELETE gone", "")
		s.backup()
		return bucket("gone")(r)
	}
	for _, c := range []struct {
		name     string
		read     func(*Restore) error
		readOnly bool
	}{
		{"bucket", bucket("bucket"), false}, {"bucket with a read-only repository", bucket("bucket"), true},
		{"deleted bucket", deleted, false}, {"store", whole, false},
		{"verification", verify, false}, {"verification of a read-only repository", verify, true},
	} {
		replace()
		// Run a backup with a prune at the reader's first read of contents. "beside" is that
		// backup's report.
		var beside Report
		r := restoreOf(t, reading{s.Backend, sync.OnceFunc(func() { beside = replace() }), c.readOnly}, "")
		r.Unprotected = func(err error) { t.Errorf("%s: %v", c.name, err) }
		if err := c.read(r); err != nil || beside.Removed > 0 || beside.Pinned == 0 {
			t.Errorf("%s: %v; the prune has removed %d snapshots, and left %d", c.name, err, beside.Removed,
				beside.Pinned)
		}
		if after := replace(); after.Pinned > 0 || countSnapshots(t, s.Backend.String()) != 1 {
			t.Errorf("%s: afterwards, a prune leaves old snapshots", c.name)
		}
	}

	// A restore of the whole store can pin its snapshot only in the repository, because the store
	// does not exist yet. So with a read-only repository it must warn, and explain the failure if a
	// prune removes its snapshot.
	warned := false
	// The last field of "reading" makes the backend read-only.
	r := restoreOf(t, reading{s.Backend, func() {}, true}, "")
	r.Unprotected = func(error) { warned = true }
	if err := whole(r); err != nil || !warned {
		t.Errorf("read-only: %v, warned: %v", err, warned)
	}
	err := whole(restoreOf(t, reading{s.Backend, sync.OnceFunc(func() { replace() }), true}, ""))
	if err == nil || !strings.Contains(err.Error(), "a backup has removed the snapshot") {
		t.Errorf("read-only beside a prune: %v", err)
	}
}
