package lease

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// dir is the directory of the service in all tests.
const dir = "services/0800000000000001"

// upForAnHour returns the clock of a host that has booted an hour ago.
func upForAnHour() fake.Uptime {
	clock := fake.RunningClock()
	clock.Advance(time.Hour)
	return clock.Uptime()
}

// world is a mount with its hosts, in simulated time.
type world struct {
	t     *testing.T
	fs    *memfs.FS
	local map[uint64]*memfs.FS
	clock fake.Uptime
}

// inWorld runs a test in simulated time.
func inWorld(t *testing.T, run func(t *testing.T, w *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, fs: memfs.New(), local: map[uint64]*memfs.FS{1: memfs.New(), 2: memfs.New(), 3: memfs.New()},
			clock: upForAnHour()}
		if err := w.fs.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		run(t, w)
	})
}

// options returns the options of a process on host 1, 2 or 3, in the host's first boot.
func (w *world) options(host uint64) Options {
	return Options{FS: w.fs, Dir: dir, Host: host, Boot: 1, Local: w.local[host], Clock: w.clock,
		Info: fmt.Sprintf("ostor-ns pid %d on h%d", host*100, host)}
}

// acquire acquires a lease, and closes it at the end of the test.
func (w *world) acquire(o Options) *Lease {
	w.t.Helper()
	l, err := Acquire(w.t.Context(), o)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = l.Close() })
	return l
}

// timeAcquire is like acquire, and also returns how long it took.
func (w *world) timeAcquire(o Options) (*Lease, time.Duration) {
	w.t.Helper()
	begin := time.Now()
	l := w.acquire(o)
	return l, time.Since(begin)
}

// writeManifest writes the durable manifest of a generation, as package store does.
func (w *world) writeManifest(l *Lease) {
	w.t.Helper()
	d := fsbackend.GenerationDir(dir, l.Generation())
	h, err := w.fs.Create(d + "/" + fsbackend.ManifestName)
	if errors.Is(err, fs.ErrNotExist) {
		err = w.fs.MkdirAll(d)
		if err == nil {
			h, err = w.fs.Create(d + "/" + fsbackend.ManifestName)
		}
	}
	if err != nil {
		w.t.Fatal(err)
	}
	err = errors.Join(h.Sync(), h.Close(), w.fs.SyncDir(d), w.fs.SyncDir(dir+"/gen"))
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) exists(name string) bool {
	_, err := w.fs.Stat(name)
	return err == nil
}

// check reports an error unless the result of l.Check matches want.
func check(t *testing.T, l *Lease, want error) {
	t.Helper()
	if err := l.Check(); !errors.Is(err, want) {
		t.Errorf("Check of generation %d: %v, want %v", l.Generation(), err, want)
	}
}

// wantInherits checks that l inherits the files of generation want, or no files if want is 0.
func wantInherits(t *testing.T, l *Lease, want uint64) {
	t.Helper()
	if prior, ok := l.Inherits(); prior != want || ok != (want != 0) {
		t.Errorf("generation %d: Inherits() = %d, %v; want %d", l.Generation(), prior, ok, want)
	}
}

// freezable returns an FS on which all operations hang between freeze and thaw. Meanwhile, an owner
// that uses this FS cannot renew its lease and sees no claims.
func (w *world) freezable() (f *faultfs.FS, freeze, thaw func()) {
	stuck := &faultfs.Stuck{Hang: true}
	f = faultfs.New(w.fs, 1)
	return f, func() { f.Add(faultfs.Rule{Stuck: stuck}) }, func() {
		f.Clear()
		stuck.Release()
	}
}

// wait is how long a successor waits with the default profile: 8N*1.05+N.
const wait = 23500 * time.Millisecond

// TestFirstOwner checks that the first owner of a service starts at once, stays valid for as long
// as it renews, and ends with Close.
func TestFirstOwner(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l, took := w.timeAcquire(w.options(1))
		if l.Generation() != 1 || took != 0 {
			t.Errorf("generation %d after %v, want 1 at once", l.Generation(), took)
		}
		wantInherits(t, l, 0)
		check(t, l, nil)
		time.Sleep(time.Hour) // The lease is renewed all the time.
		check(t, l, nil)
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		check(t, l, fault.Stale)
		if err := l.Close(); err != nil {
			t.Errorf("second Close: %v", err)
		}
	})
}

func TestSecondProcessOfTheHostIsRefused(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		for _, takeover := range []bool{false, true} {
			o := w.options(1)
			o.Takeover = takeover
			_, err := Acquire(t.Context(), o)
			if !errors.Is(err, fault.Exists) || !strings.Contains(fmt.Sprint(err), "ostor-ns pid 100 on h1") ||
				!strings.Contains(fmt.Sprint(err), "generation 1, since") {
				t.Errorf("got %v, want fault.Exists that names the owner", err)
			}
		}
		check(t, l, nil)
		if w.exists(dir + "/gen/0000000002.claim") {
			t.Error("a refused process made a claim")
		}
	})
}

// TestClustersShareAHost uses the same service id in two clusters that share a host and its local
// directory. The two leases must not disturb each other.
func TestClustersShareAHost(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		o := w.options(1)
		o.FS = memfs.New()
		if err := o.FS.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		check(t, w.acquire(o), nil)
		check(t, l, nil)
	})
}

// race lets one process for each of the hosts try to acquire the service, all at the same time. It
// returns how many of them own the service in the end.
func (w *world) race(hosts ...uint64) (valid int) {
	var wg sync.WaitGroup
	leases := make([]*Lease, len(hosts))
	for i, host := range hosts {
		wg.Go(func() {
			l, err := Acquire(w.t.Context(), w.options(host))
			if err != nil && !errors.Is(err, fault.Unavailable) && !errors.Is(err, fault.Exists) &&
				!errors.Is(err, fault.Stale) {
				w.t.Errorf("acquire: %v", err)
			}
			leases[i] = l
		})
	}
	wg.Wait()

	// Give superseded owners time to notice that, and count the rest.
	time.Sleep(Default.Wait())
	synctest.Wait()
	for _, l := range leases {
		if l != nil {
			if l.Check() == nil {
				valid++
			}
			_ = l.Close()
		}
	}
	return valid
}

func TestClaimRaceHasOneWinner(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// The hosts 1, 2 and 3 race with one process each.
		if n := w.race(1, 2, 3); n != 1 {
			t.Errorf("%d of three hosts are owners, want 1", n)
		}
	})
}

func TestClaimRaceOfOneHost(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// Four processes race, all on host 1.
		if n := w.race(1, 1, 1, 1); n != 1 {
			t.Errorf("%d of four processes are owners, want 1", n)
		}
	})
}

// TestHalfWrittenClaim checks that a process that finds an empty claim waits for its content, and
// so learns that the owner is running.
func TestHalfWrittenClaim(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f := faultfs.New(w.fs, 1)
		// The name exists for a second before the content does.
		f.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: "*.claim", Delay: time.Second})
		o := w.options(1)
		o.FS = f
		first := make(chan *Lease, 1)
		go func() { first <- w.acquire(o) }()
		synctest.Wait()
		if _, err := Acquire(t.Context(), w.options(1)); !errors.Is(err, fault.Exists) {
			t.Errorf("got %v, want fault.Exists", err)
		}
		check(t, <-first, nil)
	})
}

// TestLostClaim lets a process lose the race for a generation. The loser must return an error, and
// the winner must remain the owner.
func TestLostClaim(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var other *Lease

		// Host 2 makes its claim just after host 1 has listed gen/, in the callback Then of a
		// faultfs.Rule. The tiny Delay lets the listing succeed: a rule with neither Delay nor Err
		// would inject EIO.
		f := faultfs.New(w.fs, 1)
		f.Add(faultfs.Rule{Ops: faultfs.OpList, Name: "gen", Count: 1, Delay: time.Nanosecond,
			Then: func() { other = w.acquire(w.options(2)) }})
		o := w.options(1)
		o.FS = f
		o.Takeover = true // Even with Takeover, the loser must not take the service from the winner.
		if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want fault.Unavailable", err)
		}
		check(t, other, nil)
		time.Sleep(time.Minute)
		check(t, other, nil)
	})
}

// TestRenewalSeesHigherClaim lets another host take the service over. The first owner must notice
// that at a renewal, call OnLost, and be unable to write a release.
func TestRenewalSeesHigherClaim(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		var lost []error
		o.OnLost = func(err error) { lost = append(lost, err) }
		l := w.acquire(o)
		w.writeManifest(l)
		o2 := w.options(2)
		o2.Takeover = true
		l2, took := w.timeAcquire(o2)
		if took != wait || l2.Generation() != 2 {
			t.Errorf("generation %d after %v, want 2 after %v", l2.Generation(), took, wait)
		}
		check(t, l, fault.Stale)
		check(t, l2, nil)
		wantInherits(t, l2, 0)
		synctest.Wait()
		if len(lost) != 1 || !errors.Is(lost[0], fault.Stale) ||
			!strings.Contains(lost[0].Error(), "superseded by generation 2") {
			t.Errorf("OnLost got %v", lost)
		}
		if err := l.Release(t.Context()); !errors.Is(err, fault.Stale) {
			t.Errorf("Release of a superseded owner: %v", err)
		}
	})
}

// TestDeadline expects that the deadline counts from the start of the last renewal, and that the
// lease ends even if nobody calls Check.
func TestDeadline(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f, freeze, thaw := w.freezable()
		defer thaw()
		o := w.options(1)
		o.FS = f
		var lost atomic.Int32
		o.OnLost = func(error) { lost.Add(1) }
		l := w.acquire(o)
		time.Sleep(5 * time.Second) // One renewal happens, at 2N.
		synctest.Wait()

		// Without further renewals, the lease ends exactly 8N (20 s) after the renewal at 2N.
		freeze()
		time.Sleep(20*time.Second - 1)
		check(t, l, nil)
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		if lost.Load() != 1 {
			t.Errorf("OnLost was called %d times before any call of Check, want 1", lost.Load())
		}
		check(t, l, fault.Stale)
		thaw() // The mount works again, but too late.
		time.Sleep(time.Minute)
		check(t, l, fault.Stale)
		if lost.Load() != 1 {
			t.Errorf("OnLost was called %d times, want 1", lost.Load())
		}
	})
}

// TestRenewalFails checks that a lease survives a few failed renewals, and ends if they keep
// failing.
func TestRenewalFails(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f := faultfs.New(w.fs, 1)
		o := w.options(1)
		o.FS = f
		l := w.acquire(o)

		// Five renewals fail in a row, all of them before the deadline. They must not cause a flood
		// of retries.
		f.Add(faultfs.Rule{Ops: faultfs.OpList, Count: 5})
		time.Sleep(time.Minute)
		check(t, l, nil)
		if n := f.Seen(faultfs.OpList); f.Fired() != 5 || n > 20 {
			t.Errorf("%d renewals failed, want 5; %d were tried in a minute", f.Fired(), n)
		}

		// If all listings fail, the lease ends within its validity of 20 s.
		f.Add(faultfs.Rule{Ops: faultfs.OpList})
		time.Sleep(20 * time.Second)
		check(t, l, fault.Stale)
	})
}

// TestOptions checks that Acquire refuses invalid options and a missing service directory, and
// accepts the largest N.
func TestOptions(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for name, spoil := range map[string]func(*Options){
			"no fs":      func(o *Options) { o.FS = nil },
			"no local":   func(o *Options) { o.Local = nil },
			"no dir":     func(o *Options) { o.Dir = "" },
			"bad dir":    func(o *Options) { o.Dir = "../x" },
			"no host":    func(o *Options) { o.Host = 0 },
			"no boot":    func(o *Options) { o.Boot = 0 },
			"negative N": func(o *Options) { o.Profile.N = -1 },
			"large N":    func(o *Options) { o.Profile.N = time.Hour + 1 },
		} {
			o := w.options(1)
			spoil(&o)
			if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Invalid) {
				t.Errorf("%s: %v, want fault.Invalid", name, err)
			}
		}
		o := w.options(1)
		o.Profile.N = time.Hour
		_ = w.acquire(o).Close()
		o = w.options(1)
		o.Dir = "services/none"
		if _, err := Acquire(t.Context(), o); !errors.Is(err, fs.ErrNotExist) || w.exists(o.Dir) {
			t.Errorf("missing directory: %v, want fs.ErrNotExist", err)
		}
	})
}

// TestSlowRenewals has a mount on which each renewal takes 3N. The owner must remain valid, because
// the next renewal begins at once.
func TestSlowRenewals(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f := faultfs.New(w.fs, 1)
		o := w.options(1)
		o.FS = f
		l := w.acquire(o)
		f.Add(faultfs.Rule{Ops: faultfs.OpList, Delay: 3 * Default.N})
		time.Sleep(time.Minute)
		check(t, l, nil)
	})
}

// TestEndDuringRenewal ends a lease while its renewal waits for the mount, and another host claims
// the service. The renewal must not end the lease again, or prolong it.
func TestEndDuringRenewal(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f, freeze, thaw := w.freezable()
		o := w.options(1)
		o.FS = f
		l := w.acquire(o)
		freeze()
		time.Sleep(Default.Renewal())
		l.Fail(syscall.EIO)
		o = w.options(2)
		o.Takeover = true
		w.acquire(o)
		thaw()
		synctest.Wait()
		// Check must still return the error that was passed to Fail, and not an error about the
		// higher claim.
		check(t, l, syscall.EIO)
	})
}

// TestCloseWhileMountHangs closes a lease while its renewal waits for the mount. Close must give up
// and return an error once the lease can no longer be valid.
func TestCloseWhileMountHangs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f, freeze, thaw := w.freezable()
		defer thaw()
		o := w.options(1)
		o.FS = f
		l := w.acquire(o)
		freeze()
		time.Sleep(Default.Renewal())
		synctest.Wait()
		begin := time.Now()
		if err := l.Close(); !errors.Is(err, fault.Unavailable) || time.Since(begin) != Default.Validity() {
			t.Errorf("got %v after %v, want fault.Unavailable after %v", err, time.Since(begin), Default.Validity())
		}
	})
}

// TestCleanEnd checks that Release and Close do not call OnLost, which is only for an owner that
// loses its service.
func TestCleanEnd(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		o.OnLost = func(err error) { t.Errorf("OnLost got %v", err) }
		l := w.acquire(o)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := l.Release(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("release with a cancelled context: %v", err)
		}
		check(t, l, nil)
		if err := errors.Join(l.Release(t.Context()), l.Close()); err != nil {
			t.Error(err)
		}

		// The second owner ends with Close alone. Then wait for any late call of OnLost.
		_ = w.acquire(o).Close()
		time.Sleep(time.Minute)
	})
}

// TestCancelledAcquire cancels Acquire at different moments. It must return at once, and must not
// hold or renew a lease afterwards.
func TestCancelledAcquire(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare func(w *world)
		after   time.Duration // when the context is cancelled
		claims  bool          // Acquire has made its claim by then.
	}{
		"before": {func(*world) {}, 0, false},
		"while it reads an unreadable claim again": {func(w *world) {
			if err := w.fs.MkdirAll(dir + "/gen/0000000001"); err != nil {
				w.t.Fatal(err)
			}
		}, Default.N / 2, false},
		"while it waits for a former owner": {func(w *world) { w.acquire(w.options(1)) }, 2 * Default.N, true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				tc.prepare(w)
				ctx, cancel := context.WithTimeout(t.Context(), tc.after)
				defer cancel()
				o := w.options(2)
				o.Takeover = true
				begin := time.Now()
				_, err := Acquire(ctx, o)
				if took := time.Since(begin); !errors.Is(err, context.DeadlineExceeded) || took != tc.after {
					t.Errorf("got %v after %v", err, took)
				}

				// Acquire must leave a host-local file only if it has made a claim, and that file
				// must be unlocked.
				names, err := w.local[2].List(localDir)
				if (len(names) > 0) != tc.claims || err != nil {
					t.Errorf("host-local files %q, %v", names, err)
				}
				for _, name := range names {
					if locked, exists, err := o.tryLock(localDir + "/" + name); locked || !exists || err != nil {
						t.Errorf("%s: locked %v, exists %v, %v; want a proven exit", name, locked, exists, err)
					}
				}
			})
		})
	}
}

// TestLostRaceForFreeService lets a process lose the race for a generation to another process that
// stops at once. The loser must then get the next generation, and no file of its first try may
// remain.
func TestLostRaceForFreeService(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// Just after host 1 has listed gen/, host 2 claims generation 1 and stops cleanly.
		f := faultfs.New(w.fs, 1)
		// A rule with a delay does not make the listing fail. It only calls Then afterwards.
		f.Add(faultfs.Rule{Ops: faultfs.OpList, Name: "gen", Count: 1, Delay: time.Nanosecond, Then: func() {
			other := w.acquire(w.options(2))
			if err := errors.Join(other.Release(t.Context()), other.Close()); err != nil {
				t.Error(err)
			}
		}})
		o := w.options(1)
		o.FS = f
		l := w.acquire(o)
		if names, err := w.local[1].List(localDir); l.Generation() != 2 || len(names) != 1 {
			t.Errorf("generation %d, host-local files %q, %v; want 2 and one file", l.Generation(), names, err)
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestProfiles compares the longest wait of a new owner with the table of takeover times in
// docs/reference/guarantees.md.
func TestProfiles(t *testing.T) {
	t.Parallel()
	for p, want := range map[Profile]time.Duration{Test: 470 * time.Millisecond, Fast: 9400 * time.Millisecond,
		Default: wait, Safe: 47 * time.Second} {
		if got := p.Wait(); got != want {
			t.Errorf("N of %v: the wait is %v, want %v", p.N, got, want)
		}
	}
}
