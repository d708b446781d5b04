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

// localFS is a local file system. listed changes its listings, if it is set.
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

// serve owns the service for some time, and stops cleanly.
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

func (w *world) wantRecords(n int) {
	w.t.Helper()
	names, err := w.fs.List(dir + "/gen")
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, ".") })
	if len(names) != n || err != nil {
		w.t.Errorf("want %d claims and releases, got %v, %v", n, names, err)
	}
}

func TestOldClaims(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for range 10 {
			w.serve(w.options(1), Safe.Wait()-time.Second)
		}
		w.wantRecords(20)
		w.serve(w.options(1), Safe.Wait()+time.Second)
		w.wantRecords(4)

		local := w.options(1)
		local.FS = localFS{FS: w.fs}
		for range 10 {
			w.serve(local, time.Millisecond)
		}
		w.wantRecords(4)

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

// TestRemovedClaimIsMadeAgain lets a claimer sleep until its number is free again.
func TestRemovedClaimIsMadeAgain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.serve(w.options(1), time.Minute)
		o := w.options(2)
		o.FS = faultfs.New(w.fs, 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "*.claim", Delay: time.Hour})
		result := make(chan error, 1)
		go func() {
			_, err := Acquire(t.Context(), o)
			result <- err
		}()
		synctest.Wait()
		for range 4 {
			w.serve(w.options(1), time.Minute)
		}
		l := w.acquire(w.options(1))
		if w.exists(o.claimName(2)) {
			t.Error("the claim was not removed")
		}
		if err := <-result; !errors.Is(err, fault.Stale) || !w.exists(o.claimName(2)) {
			t.Errorf("the sleeper got %v", err)
		}
		check(t, l, nil)
	})
}

// TestListingMissesHigherClaims has a listing that shows the own claim, and then misses all others.
func TestListingMissesHigherClaims(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		begin := time.Now()
		o.FS = localFS{w.fs, func(names []string) []string {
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
		ceph := cephlike.New(w.fs)
		o := w.shortOptions(1)
		o.FS = ceph.Mount()
		l := w.acquire(o)
		w.writeManifest(l)
		l.RemoveOldClaims()
		lost := ceph.Mount()
		_, err := lost.List(o.gen())
		must.Succeed(t, err)
		lost.Lose()

		time.Sleep(2 * Safe.Wait())
		checked := (&sleeper{Lease: l}).beginCheck()
		synctest.Wait()
		if len(checked) == 0 {
			t.Error("Check waits for the lost host")
		}

		lost.Evict()
		must.Succeed(t, <-checked)
		must.Succeed(t, l.Release(t.Context()))
		w.wantRecords(4)
	})
}

// TestOldClaimsDoNotDelayAStopOnAHungMount stops an owner whose lease has lapsed.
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
		time.Sleep(2 * Safe.Wait())
		mount.Lose()
		time.Sleep(2 * Default.Validity())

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

// uncached is a client of CephFS that has dropped its listings.
type uncached struct{ *cephlike.Mount }

func (u uncached) List(dir string) ([]string, error) {
	if err := u.ConfirmSession(dir); err != nil {
		return nil, err
	}
	return u.Mount.List(dir)
}

// TestOldClaimsStayFewWithoutReleases kills all owners of a service on CephFS.
func TestOldClaimsStayFewWithoutReleases(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		o.FS = cephlike.New(w.fs).Mount()
		for range maxWaitingNames {
			l := w.acquire(o)
			w.writeManifest(l)
			l.RemoveOldClaims()
			time.Sleep(Safe.Wait() + time.Second)
			must.Succeed(t, l.Close())
		}
		if w.exists(o.claimName(1)) {
			t.Error("the first claim is still there")
		}
	})
}
