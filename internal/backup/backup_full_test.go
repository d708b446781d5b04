package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

const mebibyte = 1 << 20

// interruptedWorld is a backend that accepts the packs of a backup, but fails the write of its
// snapshot with err. If lands is not nil, it is set to a function that carries out the failed
// write.
type interruptedWorld struct {
	*world
	err   error
	lands *func()
}

func (w interruptedWorld) Write(ctx context.Context, name string, data []byte) (backend.Stamp, error) {
	// Snapshots are the files in the directory "points".
	if !strings.HasPrefix(name, "points/") {
		return w.world.Write(ctx, name, data)
	}
	if w.lands != nil {
		data := slices.Clone(data)
		*w.lands = func() { w.put(name, data) }
	}
	return "", w.err
}

// interruptBackup leaves the packs of a backup without a snapshot, as a kill does.
func (s *store) interruptBackup(w *world) {
	s.Helper()
	s.Backend = interruptedWorld{world: w, err: fault.New(fault.Unavailable, "killed")}
	s.repo = nil
	if _, err := s.Backup.Run(s.Context(), time.Time{}); err == nil {
		s.Fatal("the backup was not interrupted")
	}
	s.Backend = w
	s.repo = nil
}

// packs returns the names of all packs.
func (w *world) packs() []string { return slices.Concat(w.below("contents"), w.below("names")) }

// TestBackupThatDoesNotFitLeavesNothing checks that a backup that fails on a full backend removes
// its own packs again, and that a later, smaller backup succeeds.
func TestBackupThatDoesNotFitLeavesNothing(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "fills several packs")
	// The value is the time before which snapshots may be pruned. The zero time keeps all.
	cases := map[string]time.Time{"all snapshots stay": {}, "with a limit": time.Now()}
	for name, keepSince := range longtest.Cases(t, cases) {
		t.Run(name, func(t *testing.T) {
			s, w := inWorld(t)
			s.do("PUT bucket/small", padded(1))
			s.backup()
			before := w.packs()
			for n := range 5 {
				s.do(fmt.Sprint("PUT bucket/big", n), noise(byte(n), 8*mebibyte))
			}
			// The 40 MiB make two packs of 16 MiB and one of 8 MiB. Leave room for only one large
			// pack and the small one.
			full := faults{room: 28 * mebibyte}
			if _, err := s.backupWith(w, full, keepSince); !isFull(err) {
				t.Fatalf("the backup returns %v", err)
			}
			if left := w.packs(); !slices.Equal(left, before) {
				t.Errorf("the repository has the packs %q, want %q", left, before)
			}
			restored(t, restoreOf(t, w, "")).has(map[string]string{"bucket/small": padded(1)})

			// Make the next backup in the same process, as a schedule does. It must not refer to
			// the removed packs.
			for n := range 3 {
				s.do(fmt.Sprint("DELETE bucket/big", n+2), "")
			}
			must.Get(s.backupWith(w, full, keepSince))
			restored(t, restoreOf(t, w, "")).has(map[string]string{"bucket/small": padded(1),
				"bucket/big0": noise(0, 8*mebibyte), "bucket/big1": noise(1, 8*mebibyte)})
		})
	}
}

// TestFullRepositoryGivesUpKilledBackups checks that a backup makes room on a full backend by
// removing the packs of a killed backup, and no snapshot. The cases differ in when the kill was.
func TestFullRepositoryGivesUpKilledBackups(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts a store on the disk for each case")
	cases := map[string]func(*store, *world){
		"before the first snapshot": func(s *store, w *world) {
			s.interruptBackup(w)
			s.do("DELETE bucket/big", "")
		},
		"after the newest snapshot": func(s *store, w *world) {
			s.do("DELETE bucket/big", "")
			s.backup()
			s.do("PUT bucket/big", noise(1, mebibyte))
			s.interruptBackup(w)
			s.do("DELETE bucket/big", "")
		},
		"before the newest snapshot": func(s *store, w *world) {
			s.interruptBackup(w)
			s.do("DELETE bucket/big", "")
			s.backup()
		},
	}
	for name, prepare := range cases {
		t.Run(name, func(t *testing.T) {
			s, w := inWorld(t)
			s.do("PUT bucket/big", noise(1, mebibyte))
			prepare(s, w)
			// The backend has room for only one of the two objects.
			s.do("PUT bucket/new", noise(2, mebibyte))
			r, err := s.backupWith(w, faults{room: 3 * mebibyte / 2}, time.Time{})
			if err != nil || r.Removed > 0 {
				t.Fatalf("%d snapshots are removed: %v", r.Removed, err)
			}
			if affected := s.verify(); len(affected) > 0 {
				t.Errorf("%q are damaged", affected)
			}
			restored(t, restoreOf(t, w, "")).has(map[string]string{"bucket/new": noise(2, mebibyte)})
		})
	}
}

// TestBackupContinuesWhileThereIsRoom checks that a backup reuses the packs of a killed backup,
// instead of writing their contents again.
func TestBackupContinuesWhileThereIsRoom(t *testing.T) {
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	s, w := inWorld(t)
	s.do("PUT bucket/big", noise(1, mebibyte))
	s.interruptBackup(w)
	if r := must.Get(s.backupWith(w, faults{room: 3 * mebibyte / 2}, time.Time{})); r.Written > mebibyte/4 {
		t.Errorf("the next backup has written %d bytes", r.Written)
	}
}

// TestFullRepositoryKeepsWhatMayBeNeeded checks that a backup to a full repository keeps the packs
// that a broken snapshot or a reader may need, although no readable snapshot refers to them.
func TestFullRepositoryKeepsWhatMayBeNeeded(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*store, *world, repository.SnapshotName){
		"a snapshot is broken": func(_ *store, w *world, first repository.SnapshotName) {
			for _, name := range w.below("points/" + first.ID) {
				w.put(name, []byte("junk"))
			}
		},
		"a reader has a removed snapshot": func(s *store, w *world, first repository.SnapshotName) {
			// The next command advances the backend's clock by five minutes. Write the pin at that
			// later time, so that it is not stale then.
			w.clock += int64(5 * time.Minute)
			pin := must.Get(must.Get(repository.Open(s.Context(), w, "")).Pin(s.Context(), first))
			w.clock -= int64(5 * time.Minute)
			s.Cleanup(func() { pin.Release(context.Background()) })
			w.remove("points/" + first.ID)
		},
	}
	for name, hide := range longtest.Cases(t, cases) {
		t.Run(name, func(t *testing.T) {
			s, w := inWorld(t)
			s.do("PUT bucket/a", padded(1))
			first := s.backup().Snapshot.Name
			s.do("PUT bucket/a", padded(2))
			s.backup()
			before := w.packs()
			s.do("PUT bucket/big", noise(1, mebibyte))
			s.interruptBackup(w)
			hide(s, w, first)
			// The backup finds the backend full. It may remove only the packs of the killed backup.
			if _, err := s.backupWith(w, faults{room: 1}, time.Time{}); !isFull(err) {
				t.Fatalf("the backup returns %v", err)
			}
			if left := w.packs(); !slices.Equal(left, before) {
				t.Errorf("the repository has the packs %q, want %q", left, before)
			}
		})
	}
}

// TestSnapshotThatLandsLateHasItsPacks checks that a backup keeps its packs after the write of its
// snapshot has failed on a full backend, because that write may still take effect.
func TestSnapshotThatLandsLateHasItsPacks(t *testing.T) {
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	s, w := inWorld(t)
	s.do("PUT bucket/a", padded(1))
	s.backup()
	s.do("PUT bucket/a", padded(2))
	var land func()
	s.Backend = interruptedWorld{w, fault.New(fault.NoSpace, "full"), &land}
	s.repo = nil
	if _, err := s.Backup.Run(t.Context(), time.Time{}); !isFull(err) {
		t.Fatalf("the backup returns %v", err)
	}
	land()
	restored(t, restoreOf(t, w, "")).has(map[string]string{"bucket/a": padded(2)})
}

// TestFullRepositoryOfAnotherBackupStaysAsItIs checks that a backup removes nothing from a full
// backend while another host holds the repository's lock.
func TestFullRepositoryOfAnotherBackupStaysAsItIs(t *testing.T) {
	s, w := inWorld(t)
	s.do("PUT bucket/big", noise(1, mebibyte))
	s.interruptBackup(w) // These packs stand for the work of the backup that holds the lock.
	// The host id differs from the store's, so the lock is that of another host.
	lock := must.Get(repository.TakeLock(t.Context(), w, s.Env.Host.ID+1, t.TempDir(), func(error) {}))
	defer lock.Release(t.Context())
	before := slices.Sorted(maps.Keys(w.files))
	w.room = 1
	if _, err := s.Backup.Run(t.Context(), time.Time{}); !repository.IsLocked(err) {
		t.Errorf("the backup returns %v", err)
	}
	if after := slices.Sorted(maps.Keys(w.files)); !slices.Equal(after, before) {
		t.Errorf("the repository has %q, want %q", after, before)
	}
}
