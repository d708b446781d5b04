package lease

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/cephlike"
	"ostor/internal/testkit/must"
)

// localFS is an FS that claims to be a local file system. If listed is set, it is called with each
// listing and may change it.
type localFS struct {
	fsbackend.FS
	listed func([]string) []string
}

func (localFS) Space() (fsbackend.Space, bool) { return fsbackend.Space{Local: true}, true }

func (f localFS) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	if f.listed != nil {
		names = f.listed(names)
	}
	return names, err
}

// serve acquires the service, owns it for the time d, and stops cleanly. It fails the test if
// Acquire has to wait.
func (w *world) serve(o Options, d time.Duration) {
	w.t.Helper()
	l, took := w.timeAcquire(o)
	w.writeManifest(l)
	l.RemoveOldClaims()
	time.Sleep(d)
	if err := errors.Join(l.Release(w.t.Context()), l.Close()); err != nil || took > 0 {
		w.t.Fatalf("generation %d has waited %v: %v", l.Generation(), took, err)
	}
}

// wantRecords checks that gen/ has n claims and releases in all.
func (w *world) wantRecords(n int) {
	w.t.Helper()
	names, err := w.fs.List(dir + "/gen")
	// The names without a dot are the directories of generations.
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, ".") })
	if len(names) != n || err != nil {
		w.t.Errorf("want %d claims and releases, got %v, %v", n, names, err)
	}
}

// TestOldClaims checks when owners remove the claims and releases of earlier owners.
func TestOldClaims(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// On a shared mount, an owner removes old claims only if it runs for longer than the wait
		// of the slowest profile.
		for range 10 {
			w.serve(w.options(1), Safe.Wait()-time.Second)
		}
		w.wantRecords(20) // Each owner has left a claim and a release.
		w.serve(w.options(1), Safe.Wait()+time.Second)
		w.wantRecords(4) // Only the files of the last two owners remain.

		// On a local file system, each owner removes the old claims at once.
		local := w.options(1)
		local.FS = localFS{FS: w.fs}
		for range 10 {
			w.serve(local, time.Millisecond)
		}
		w.wantRecords(4)

		// When hosts take turns, a few claims of other hosts stay, and lock files do not pile up.
		for i := range uint64(30) {
			w.serve(w.options(1+i%3), time.Minute)
		}
		w.wantRecords(6)
		for host, fs := range w.local {
			if locks, err := fs.List(localDir); len(locks) > 2 || err != nil {
				t.Errorf("host %d keeps %d locks: %v", host, len(locks), err)
			}
		}
	})
}

// TestRemovedClaimIsMadeAgain delays a claimer until the claim with its number has been made and
// removed by others. It then creates that claim again, but must not become the owner.
func TestRemovedClaimIsMadeAgain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.serve(w.options(1), time.Minute)

		// Host 2 wants to claim generation 2, but its Create takes an hour.
		o := w.options(2)
		o.FS = faultfs.New(w.fs, 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "*.claim", Delay: time.Hour})
		result := make(chan error, 1)
		go func() {
			_, err := Acquire(t.Context(), o)
			result <- err
		}()
		synctest.Wait()

		// Meanwhile, host 1 uses generation 2 and later ones, and removes the old claims.
		for range 4 {
			w.serve(w.options(1), time.Minute)
		}
		l := w.acquire(w.options(1))
		if w.exists(o.claimName(2)) {
			t.Error("the claim was not removed")
		}
		// The late claimer has created the claim again, and must be refused all the same.
		if err := <-result; !errors.Is(err, fault.Stale) || !w.exists(o.claimName(2)) {
			t.Errorf("the sleeper got %v", err)
		}
		check(t, l, nil)
	})
}

// TestListingMissesHigherClaims imitates a slow listing that shows the owner's claim, but misses
// the claim of a successor. That successor removes the owner's claim before the listing returns.
// The owner must notice the removal, and lose its lease.
func TestListingMissesHigherClaims(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		begin := time.Now()
		o.FS = localFS{w.fs, func(names []string) []string {
			// Time passes only after Acquire, so this affects only later renewals.
			if time.Since(begin) > 0 {
				_ = w.fs.Remove(o.claimName(1))
			}
			return names
		}}
		l := w.acquire(o)
		time.Sleep(Default.Renewal() + time.Second)
		check(t, l, fault.Stale)
	})
}

// TestOldClaimsWaitForNoLostHost loses a host that has listed gen/, just before the owner could
// remove old claims. The owner must go on replying, and remove the claims at its release.
func TestOldClaimsWaitForNoLostHost(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for range 3 {
			w.serve(w.options(1), time.Second)
		}

		// An owner on CephFS starts, and may remove the claims of its predecessors.
		ceph := cephlike.New(w.fs)
		o := w.shortOptions(1)
		o.FS = ceph.Mount()
		l := w.acquire(o)
		w.writeManifest(l)
		l.RemoveOldClaims()

		// Another client lists gen/ and is lost. Changes of gen/ wait for it from then on.
		lost := ceph.Mount()
		_, err := lost.List(o.gen())
		must.Succeed(t, err)
		lost.Lose()

		// Wait well beyond the time at which the removal would be due. Check must not block.
		time.Sleep(2 * Safe.Wait())
		checked := (&sleeper{Lease: l}).beginCheck()
		synctest.Wait()
		if len(checked) == 0 {
			t.Error("Check waits for the lost host")
		}

		// Once the lost client is evicted, Release removes the old claims.
		lost.Evict()
		must.Succeed(t, <-checked)
		must.Succeed(t, l.Release(t.Context()))
		// The claims and releases of generations 3 and 4 remain.
		w.wantRecords(4)
	})
}

// TestOldClaimsDoNotDelayAStopOnAHungMount stops an owner whose mount hangs while the removal of
// old claims is postponed. Release must give up, and not wait for the mount.
func TestOldClaimsDoNotDelayAStopOnAHungMount(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.serve(w.options(1), time.Second)
		mount := cephlike.New(w.fs).Mount()
		defer mount.Return()
		o := w.shortOptions(1)
		o.FS = uncached{mount}
		l := w.acquire(o)
		w.writeManifest(l)
		l.RemoveOldClaims()

		// Wait until the removal has been postponed. Then let the mount hang until the lease has
		// lapsed.
		time.Sleep(2 * Safe.Wait())
		mount.Lose()
		time.Sleep(2 * Default.Validity())

		// Release may wait for one renewal interval.
		released := make(chan error, 1)
		go func() { released <- l.Release(t.Context()) }()
		time.Sleep(2 * Default.Renewal())
		if len(released) == 0 {
			t.Fatal("Release waits for the mount")
		}
		if err := <-released; !errors.Is(err, fault.Stale) {
			t.Errorf("Release returns %v, want fault.Stale", err)
		}
	})
}

// uncached is a client of CephFS without cached listings, so that each listing needs the metadata
// server.
type uncached struct{ *cephlike.Mount }

func (u uncached) List(dir string) ([]string, error) {
	if err := u.ConfirmSession(dir); err != nil {
		return nil, err
	}
	return u.Mount.List(dir)
}

// TestOldClaimsStayFewWithoutReleases kills every owner of a service on CephFS, so that there is
// never a release. Old claims must still be removed once many have piled up.
func TestOldClaimsStayFewWithoutReleases(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		o.FS = cephlike.New(w.fs).Mount()
		for range maxWaitingNames {
			l := w.acquire(o)
			w.writeManifest(l)
			l.RemoveOldClaims()
			// Stay long enough for the removal to be due, and end without a release.
			time.Sleep(Safe.Wait() + time.Second)
			must.Succeed(t, l.Close())
		}
		if w.exists(o.claimName(1)) {
			t.Error("the first claim is still there")
		}
	})
}
