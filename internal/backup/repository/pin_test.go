package repository

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/testkit/must"
)

// history makes some snapshots whose packs a prune would remove and rewrite.
func (s *site) history(snapshots int) {
	for range snapshots {
		s.churn(12, 20)
		must.Succeed(s, s.backup(keepAll))
	}
}

// watched is a backend that calls a function before each write, removal and listing.
type watched struct {
	backend.Backend
	before func()
}

func (w watched) Write(ctx context.Context, name string, data []byte) (backend.Stamp, error) {
	w.before()
	return w.Backend.Write(ctx, name, data)
}

func (w watched) Remove(ctx context.Context, name string) error {
	w.before()
	return w.Backend.Remove(ctx, name)
}

func (w watched) List(ctx context.Context, dir string) ([]backend.File, error) {
	w.before()
	return w.Backend.List(ctx, dir)
}

// pruneAll prunes every snapshot that can be removed, and calls do before the prune's nth request.
// It reports whether the prune has sent n requests.
func (s *site) pruneAll(n int, do func()) (reached bool, _ error) {
	ctx := s.Context()
	l, err := TakeLock(ctx, s.backend, 1, s.local, func(error) {})
	must.Succeed(s, err)
	defer l.Release(ctx)
	repo := s.open()
	w, err := repo.NewWriter(ctx, l)
	must.Succeed(s, err)
	var mu sync.Mutex
	repo.backend = watched{s.backend, func() {
		mu.Lock()
		defer mu.Unlock()
		n--
		if n == 0 {
			do()
		}
	}}
	_, err = w.Prune(ctx, time.Now())
	return n <= 0, err
}

// TestPinAtEachStepOfAPrune starts a reader before each request of a prune. Whichever snapshot the
// reader has read by then, it must be able to restore that snapshot after the prune.
func TestPinAtEachStepOfAPrune(t *testing.T) {
	first := newSite(t)
	first.history(4)
	for n, reached := 1, true; reached; n++ {
		s := first.clone()
		var reader *Repository
		var snap *Snapshot
		var pin *Pin
		var err error
		reached, err = s.pruneAll(n, func() {
			reader = s.open()
			pin = must.Get(reader.Pin(s.Context(), reader.Snapshots()[0]))
			must.Succeed(t, reader.Refresh(s.Context()))
			// The error is ignored, because the prune may have removed the snapshot. snap is nil
			// then.
			snap, _ = reader.Snapshot(s.Context(), reader.Snapshots()[0])
		})
		must.Succeed(t, err)
		if !reached {
			break
		}
		pin.Release(s.Context())
		if snap == nil { // the prune removed the snapshot before the reader could read it
			continue
		}
		got := state{}
		must.Succeed(t, reader.Below(s.Context(), snap.Files, nil).Each(func(e *Entry) error {
			blobs, err := reader.Read(s.Context(), e.Blobs, nil)
			got[string(e.Key)] = string(blobs[0])
			return err
		}))
		if !maps.Equal(got, s.states[snap.Changed]) {
			t.Fatalf("a reader that began at request %d has lost contents of snapshot %d", n, snap.Changed)
		}
	}
}

// TestPinKeepsOnlyWhatItsReaderNeeds pins the third of four snapshots. A prune must remove the two
// before it and rewrite no pack. After the release, a prune must remove all old snapshots.
func TestPinKeepsOnlyWhatItsReaderNeeds(t *testing.T) {
	s := newSite(t)
	s.history(4)
	reader := s.open()
	names := reader.Snapshots()
	pin := must.Get(reader.Pin(s.Context(), names[2]))
	before, _ := s.below(contents.dir())
	// The backup keeps none of the earlier snapshots, unless a pin needs them.
	must.Succeed(t, s.backup(0))
	if left := s.open().Snapshots(); len(left) != 3 || !left[0].is(names[2]) || !s.restores(reader, names[2:]) {
		t.Errorf("the snapshots %v are left, want those from %v on", left, names[2])
	}
	after, _ := s.below(contents.dir())
	if slices.ContainsFunc(after, func(name string) bool { return !slices.Contains(before, name) }) {
		t.Error("packs were rewritten under a reader")
	}
	pin.Release(s.Context())
	must.Succeed(t, s.backup(0))
	if files, _ := s.below(locksDir); len(s.open().Snapshots()) != 1 || len(files) > 0 {
		t.Errorf("after the release, %v and the files %q are left", s.open().Snapshots(), files)
	}
	s.wantIntact("in the end")
}

// TestPinLastsAsLongAsItsReader checks that a pin is renewed for as long as its reader runs, and
// expires after the reader's death.
func TestPinLastsAsLongAsItsReader(t *testing.T) {
	s := newSite(t)
	// Make the backup outside of the synctest bubble, because all tests share the compressor.
	s.history(1)
	repo := s.open()
	synctest.Test(t, func(t *testing.T) {
		pin := must.Get(repo.Pin(t.Context(), SnapshotName{}))
		time.Sleep(time.Hour)
		synctest.Wait()
		if files, _ := s.below(pinPrefix); len(files) != 2 || len(must.Get(repo.readPins(t.Context()))) == 0 {
			t.Errorf("after an hour, the pin does not count or has other than two files: %q", files)
		}
		pin.stop() // as if the reader had been killed
		time.Sleep(staleAfter)
		pins := must.Get(repo.readPins(t.Context()))
		if files, _ := s.below(pinPrefix); len(pins) > 0 || len(files) > 0 {
			t.Errorf("the pin of a killed reader still counts, or has the files %q", files)
		}
	})
}

// TestOtherDiskAtEachStepOfAPrune mounts another repository of the same store before each request
// of a prune. The prune must remove none of that repository's files.
func TestOtherDiskAtEachStepOfAPrune(t *testing.T) {
	first := newSite(t)
	other := first.clone()
	other.history(3)
	first.history(4)
	for n, reached := 1, true; reached; n++ {
		s := first.clone()
		// The prune may fail on the other repository. Only the files that it leaves matter.
		reached, _ = s.pruneAll(n, func() {
			s.backend.mu.Lock()
			defer s.backend.mu.Unlock()
			s.backend.files = maps.Clone(other.backend.files)
		})
		for name := range other.backend.files {
			if _, ok := s.backend.files[name]; reached && !ok && !strings.HasPrefix(name, locksDir) {
				t.Fatalf("after a mount at request %d, the prune has removed %s", n, name)
			}
		}
	}
}
