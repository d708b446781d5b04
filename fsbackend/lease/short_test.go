package lease

import (
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/cephlike"
)

// short has the times of a short lease with the default profile.
var short = Default.Short()

// shortOptions returns the options of a process in a cluster with short leases.
func (w *world) shortOptions(host uint64) Options {
	o := w.options(host)
	o.Short = true
	o.MayLapse = true
	o.Takeover = true
	return o
}

// sleeperOn acquires the service through the given mount, and returns its owner as a sleeper, whose
// machine and mount the test can pause.
func (w *world) sleeperOn(mount fsbackend.FS, o Options) *sleeper {
	s := &sleeper{fs: faultfs.New(mount, 1), clock: &oddClock{start: time.Now().Add(-time.Hour)}}
	o.FS = s.fs
	o.Clock = s.clock
	s.Lease = w.acquire(o)
	w.writeManifest(s.Lease)
	return s
}

// TestWaitFollowsTheLongerLease checks that a takeover is quick only if both the owner and its
// successor have short leases.
func TestWaitFollowsTheLongerLease(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name             string
		owner, successor bool // true means a short lease
		want             time.Duration
	}{
		{"both are short", true, true, short.Wait()},
		{"the owner is long", false, true, Default.Wait()},
		{"the successor is long", true, false, Default.Wait()},
	} {
		t.Run(test.name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				first := w.shortOptions(1)
				first.Short = test.owner
				second := w.shortOptions(2)
				second.Short = test.successor
				owner := w.acquire(first)
				w.writeManifest(owner)
				if _, took := w.timeAcquire(second); took != test.want {
					t.Errorf("the successor has waited %v, want %v", took, test.want)
				}
				check(t, owner, fault.Stale)
			})
		})
	}
}

// TestShortSuccessorWaitsLongForAnUnreadableClaim checks that even a successor with a short lease
// assumes the slowest profile for the owner of an empty claim.
func TestShortSuccessorWaitsLongForAnUnreadableClaim(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.writeManifest(w.acquire(w.shortOptions(1)))
		w.put(dir+"/gen/0000000002.claim", nil)
		if _, took := w.timeAcquire(w.shortOptions(2)); took < Safe.Wait() {
			t.Errorf("the successor has waited %v, want at least %v", took, Safe.Wait())
		}
	})
}

// TestShortLeaseIsRenewedOnDemand checks that an idle owner renews a short lease no more often than
// a long one, and that a busy owner renews it early enough never to wait.
func TestShortLeaseIsRenewedOnDemand(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.shortOptions(1)
		counted, count := fsbackend.Count(w.fs)
		o.FS = counted
		l := w.acquire(o)
		// listingsIn counts the listings, and so the renewals, while a function runs.
		listingsIn := func(during func()) int64 {
			before := count.Lists.Load()
			during()
			synctest.Wait()
			return count.Lists.Load() - before
		}
		if n := listingsIn(func() { time.Sleep(10 * Default.Renewal()) }); n != 10 {
			t.Errorf("an idle owner has listed %d times, want 10 as with a long lease", n)
		}

		// Call Check 100 times in each validity period of the short lease, for 10 such periods.
		busy := listingsIn(func() {
			for range 1000 {
				time.Sleep(short.Validity() / 100)
				if l.Waits() {
					t.Fatal("a busy owner has to wait for its lease")
				}
				check(t, l, nil)
			}
		})
		if busy < 18 || busy > 21 {
			t.Errorf("a busy owner has listed %d times, want about 20: twice in each validity", busy)
		}
	})
}

// TestHiccupDelaysRepliesAndWritesNothing stalls the mount for longer than a short lease is valid,
// but not long enough for a lapse. Check must wait, and the renewal afterwards must only list gen/
// and write nothing.
func TestHiccupDelaysRepliesAndWritesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		counted, count := fsbackend.Count(w.fs)
		s := w.sleeperOn(counted, w.shortOptions(1))
		opens := count.Opens.Load()

		// Call Check when the short lease has expired. Shortly before the lease would lapse, that
		// call must still be waiting.
		end := s.stall()
		time.Sleep(short.Validity())
		checked := s.beginCheck()
		time.Sleep(Default.Validity() - 2*short.Validity())
		if len(checked) > 0 || !s.Waits() || s.Lapsed() {
			t.Errorf("replied: %t, waits: %t, lapsed: %t; want only a wait", len(checked) > 0, s.Waits(), s.Lapsed())
		}
		end()
		if err := <-checked; err != nil {
			t.Error(err)
		}
		if n := count.Opens.Load() - opens; n != 0 {
			t.Errorf("the renewal has opened %d files, want none", n)
		}
	})
}

// TestSlowListingGivesAShortLeaseNoTime delays a listing until a successor is serving. That listing
// must not let the old owner reply.
func TestSlowListingGivesAShortLeaseNoTime(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slow := &slowAnswers{FS: w.fs, delay: make(chan time.Duration, 1)}
		s := w.sleeperOn(slow, w.shortOptions(1))

		// When the short lease has expired, Check asks for a renewal. That renewal lists gen/
		// before the successor makes its claim, but gets the result only after the successor has
		// finished its wait.
		time.Sleep(short.Validity())
		slow.delay <- 2 * short.Wait()
		checked := s.beginCheck()
		w.acquire(w.shortOptions(2))
		if err := <-checked; fault.KindOf(err) != fault.Stale {
			t.Errorf("Check after the successor's wait: %v, want fault.Stale", err)
		}
	})
}

// TestShortSleepDropsACachedListing lets the owner's machine sleep for as long as the successor of
// a short lease waits. The next renewal must get past the cached listing, and find the new claim.
func TestShortSleepDropsACachedListing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		s := w.sleeperOn(&cachedListings{FS: w.fs}, w.shortOptions(1))
		w.put(dir+"/gen/0000000002.claim", nil)
		s.sleep(short.Wait())
		check(t, s.Lease, fault.Stale)
	})
}

// TestLongLeaseNoticesAShortSleep lets a successor claim the service during a sleep that is too
// short for a lapse. The next renewal must still bypass the cache, or the lease would outlast the
// successor's wait.
func TestLongLeaseNoticesAShortSleep(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		s := w.sleeperOn(&cachedListings{FS: w.fs}, w.options(1))
		// The new claim stands for the successor. The owner's cached listing does not have it.
		w.put(dir+"/gen/0000000002.claim", nil)
		s.sleep(2 * Default.N)
		time.Sleep(Default.Renewal() + time.Millisecond)
		check(t, s.Lease, fault.Stale)
	})
}

// TestEvictedClientRenewsNothingFromItsCache blocklists the owner's client of CephFS, which goes on
// showing its cached listing. The owner must not reply while its successor serves.
func TestEvictedClientRenewsNothingFromItsCache(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		ceph := cephlike.New(w.fs)
		mount := ceph.Mount()
		first := w.shortOptions(1)
		first.FS = mount
		second := w.shortOptions(2)
		second.FS = ceph.Mount()
		owner := w.acquire(first)
		w.writeManifest(owner)
		mount.Evict()
		w.acquire(second)
		checked := (&sleeper{Lease: owner}).beginCheck()
		time.Sleep(time.Minute)
		if len(checked) > 0 {
			t.Errorf("Check has returned %v beside the successor, want it to wait", <-checked)
		}
		mount.Return()
		check(t, owner, fault.Stale)
	})
}
