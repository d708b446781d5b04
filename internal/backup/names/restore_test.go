package names

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/backups"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsck"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/shortdir"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver"
)

// memoryStore is a volume in memory, whose services are stopped.
type memoryStore struct {
	*testing.T
	env     *daemon.Env
	volume  cluster.ServiceID
	backups string
	boot    uint64
}

// on returns the environment of a host that has just booted and finds the store in fsys.
func (s *memoryStore) on(fsys fsbackend.FS) *daemon.Env {
	s.boot++
	e := *s.env
	e.FS = fsys
	e.Boot = s.boot
	return &e
}

func (s *memoryStore) descriptor(e *daemon.Env) discovery.Volume {
	s.Helper()
	v, err := discovery.LoadVolume(e.FS, s.volume)
	if err != nil {
		s.Fatal(err)
	}
	return v
}

// write sets the test record on each name server to value.
func (s *memoryStore) write(value string) {
	s.Helper()
	for _, id := range s.descriptor(s.env).Names {
		err := s.env.WithName(s.Context(), id, func(srv *nameserver.Server) error {
			return srv.ApplyRecords(s.Context(), []cluster.RecordChange{{Name: "/t", Value: []byte(value),
				Expect: cluster.AnyEpoch}})
		})
		if err != nil {
			s.Fatal(err)
		}
	}
}

// read returns the value of the test record on each name server, followed by the id of the name
// server that has the first slot.
func (s *memoryStore) read(e *daemon.Env) string {
	s.Helper()
	v := s.descriptor(e)
	var values []string
	for _, id := range v.Names {
		err := e.WithName(s.Context(), id, func(srv *nameserver.Server) error {
			r, err := srv.GetRecord(s.Context(), "/t")
			values = append(values, string(r.Value))
			if errors.Is(err, fault.NotFound) {
				err = nil
			}
			return err
		})
		if err != nil {
			s.Fatal(err)
		}
	}
	return strings.Join(values, " ") + " " + v.Names[v.KeySlots[0]].String()
}

// restore restores all name servers from the newest backup.
func (s *memoryStore) restore(e *daemon.Env) error {
	s.Helper()
	_, err := FromDir(s.Context(), e, Options{Dir: s.backups, At: time.Now().AddDate(1, 0, 0), Terminal: io.Discard})
	return err
}

// newMemoryStore returns a volume that has changed since its backup. Its two name servers have a
// new value in the test record, and a third name server was added and has all slots.
func newMemoryStore(t *testing.T) (*memoryStore, *memfs.FS) {
	t.Helper()
	tmp := shortdir.New(t)
	fsys := memfs.New()
	e, err := daemon.OpenEnv(daemon.Config{Local: filepath.Join(tmp, "local"), Run: filepath.Join(tmp, "run"),
		Profile: "safe"}, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	e.FS = fsys
	before, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 2, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}
	s := &memoryStore{T: t, env: e, volume: before.ID, backups: t.TempDir(), boot: e.Boot}

	// Back up the record with the value "then".
	s.write("then")
	names, err := findNames(t.Context(), e, before.Names)
	if err != nil {
		t.Fatal(err)
	}
	defer names.close()
	// The zero time keeps all earlier backups, and the empty function ignores the progress.
	r, err := backups.Run(t.Context(), s.backups, backups.Source{Backup: names.backup,
		Volume: func() (discovery.Volume, error) { return discovery.LoadVolume(fsys, before.ID) },
	}, time.Time{}, func(int) {})
	if err != nil || len(r.Failed) > 0 {
		t.Fatal(err, r.Failed)
	}

	// Add a third name server, which has the index 2, and give it all slots.
	_, _, err = discovery.AddServices(fsys, before.ID, discovery.Growth{Names: 1,
		Attributes: func(string) (discovery.Attributes, error) { return discovery.Attributes{}, nil }})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := discovery.ChangeVolume(fsys, before.ID, func(v *discovery.Volume) error {
		v.KeySlots = slices.Repeat([]uint16{2}, discovery.Slots)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	s.write("now")
	return s, fsys
}

// These are the results of memoryStore.read before a restore and after it.
const (
	allNow  = "now now now 0800000100000000"
	allThen = "then then  0800000000000000"
)

// TestRestoreCutOff cuts the power before each sync of a restore of all name servers. Either
// nothing has changed, or everything has, or no service starts before the restore is repeated.
func TestRestoreCutOff(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "restores a volume after each of many power cuts")
	s, fsys := newMemoryStore(t)
	// allNow is what the volume has before the restore, and allThen what it has afterwards.
	if got := s.read(s.env); got != allNow {
		t.Fatalf("the volume has %q", got)
	}
	rng := testseed.Rand(t)

	// During one restore, collect what the storage would have after a power cut before a sync.
	var cuts []*memfs.FS
	fsys.BeforeSync(func(_, name string) {
		// Simulate a power cut at each sync of the volume's descriptor. Most other syncs come from
		// the name servers' engines, and a sample of these is enough.
		isDescriptor := strings.HasPrefix(name, "volumes")
		if isDescriptor || rng.IntN(40) == 0 {
			cuts = append(cuts, fsys.CrashClone(memfs.Some(rng.Uint64())))
		}
		if isDescriptor {
			cuts = append(cuts, fsys.CrashClone(memfs.Nothing))
		}
	})
	if err := s.restore(s.env); err != nil {
		t.Fatal(err)
	}
	fsys.BeforeSync(nil)
	if got := s.read(s.env); got != allThen {
		t.Fatalf("after the restore, the volume has %q", got)
	}

	// Boot from each state that a power cut during the restore would have left.
	unfinished := 0
	for i, cut := range cuts {
		e := s.on(cut)
		if discovery.CheckRestored(cut, s.volume) == nil {
			if got := s.read(e); got != allNow && got != allThen {
				t.Errorf("cut %d: services start with %q", i, got)
			}
			continue
		}
		unfinished++
		s.mustRefuse(e)
		if err := s.restore(e); err != nil {
			t.Errorf("cut %d: the second restore: %v", i, err)
			continue
		}
		if got := s.read(e); got != allThen {
			t.Errorf("cut %d: after the second restore, the volume has %q", i, got)
		}
	}
	// Make sure that the power cuts have hit both finished and unfinished states.
	if unfinished < 5 || unfinished == len(cuts) {
		t.Errorf("%d of %d cuts left an unfinished restore", unfinished, len(cuts))
	}
}

// mustRefuse checks that nothing opens a service of a volume that is half restored.
func (s *memoryStore) mustRefuse(e *daemon.Env) {
	s.Helper()
	v := s.descriptor(e)
	ways := map[string]func(id cluster.ServiceID) error{
		"start": func(id cluster.ServiceID) error {
			_, err := e.Own(s.Context(), id)
			return err
		},
		"fsck": func(cluster.ServiceID) error {
			_, err := fsck.Run(s.Context(), fsck.Options{FS: e.FS, Volume: v}, func(fsck.Problem) {})
			return err
		},
		"accept-loss": func(id cluster.ServiceID) error { return e.AcceptLoss(s.Context(), id) },
		"restore of one": func(id cluster.ServiceID) error {
			return e.WithLostLease(s.Context(), id, 0, nil)
		},
	}
	for what, try := range ways {
		for _, id := range slices.Concat(v.Names, v.Objects()) {
			err := try(id)
			if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "restore DIR --all --at") {
				s.Errorf("%s of service %s: %v", what, id, err)
			}
		}
	}
}

// TestRestoreOnFullStorage fills the storage during a restore. The same command finishes it when
// there is space again.
func TestRestoreOnFullStorage(t *testing.T) {
	t.Parallel()
	s, fsys := newMemoryStore(t)
	full := faultfs.New(fsys, 1)
	e := s.on(full)
	first := s.descriptor(e).Names[0]
	// The storage becomes full just after the first name server has got its slots back, which is at
	// the third sync of the volume's directory. Delay only keeps the rule from failing that sync.
	full.Add(faultfs.Rule{Ops: faultfs.OpSyncDir, Name: discovery.VolumeDir(s.volume), Skip: 2, Count: 1,
		Delay: time.Nanosecond, Then: func() { full.SetBudget(0) }})
	err := s.restore(e)
	if err == nil || !strings.Contains(err.Error(), "run the same command again") {
		t.Fatalf("on a full storage: %v", err)
	}
	full.Clear()
	if v := s.descriptor(e); v.Names[v.KeySlots[0]] != first {
		t.Errorf("the names of the restored name server %s can't be reached", first)
	}
	s.mustRefuse(e)
	if err := s.restore(e); err != nil || s.read(e) != allThen {
		t.Errorf("with space again: %v", err)
	}
}

// TestServiceStartsDuringRestore checks that a service refuses to start if it gets its lease just
// after a restore has begun.
func TestServiceStartsDuringRestore(t *testing.T) {
	t.Parallel()
	s, fsys := newMemoryStore(t)
	id := s.descriptor(s.env).Names[0]
	// Begin a restore at the moment when the service creates its claim. Delay only keeps the rule
	// from failing that creation.
	slow := faultfs.New(fsys, 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "*.claim", Count: 1, Delay: time.Nanosecond,
		Then: func() {
			if err := discovery.BeginRestore(fsys, s.volume, time.Now()); err != nil {
				t.Error(err)
			}
		}})
	e := s.on(slow)
	if _, err := e.Own(context.Background(), id); !errors.Is(err, fault.Precondition) {
		t.Errorf("the service starts: %v", err)
	}
	if err := discovery.EndRestore(fsys, s.volume); err != nil {
		t.Fatal(err)
	}
	if got := s.read(s.env); got != allNow {
		t.Errorf("the volume has %q", got)
	}
}

// TestFileIsPrunedDuringItsRestore checks that a restore succeeds although its backup file is
// removed after the restore has verified it.
func TestFileIsPrunedDuringItsRestore(t *testing.T) {
	t.Parallel()
	s, fsys := newMemoryStore(t)
	id := s.descriptor(s.env).Names[0]
	files, err := filepath.Glob(filepath.Join(s.backups, "*", id.String()+".all"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	// Remove the file when the restore claims the name server, which is after the verification. The
	// callback Then of a faultfs.Rule does the removal. The tiny Delay lets the claim succeed: a
	// rule with neither Delay nor Err would inject EIO.
	e := s.on(faultfs.New(fsys, 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "*.claim", Delay: 1,
		Then: func() { _ = os.Remove(files[0]) }}))
	if _, err := FromFile(t.Context(), e, id, files[0]); err != nil {
		t.Fatal(err)
	}
	if got := s.read(s.on(fsys)); !strings.HasPrefix(got, "then ") {
		t.Errorf("the name servers have %q", got)
	}
}
