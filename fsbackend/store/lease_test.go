package store

import (
	"errors"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

var _ Owner = (*lease.Lease)(nil)

// TestWithLease runs a store under real leases. After a clean stop, the next owner inherits the
// files. After a kill or a failure, it writes to a directory of its own.
func TestWithLease(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	local := memfs.New()
	acquire := func() *lease.Lease {
		t.Helper()
		l, err := lease.Acquire(t.Context(), lease.Options{FS: fsys, Dir: testDir, Host: 1, Boot: 1, Local: local,
			Profile: lease.Profile{N: time.Minute}})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	want := map[string]string{}
	// run opens the store under the lease l, checks its home generation and its content, and adds a
	// key.
	run := func(l *lease.Lease, wantHome uint64) *Store {
		t.Helper()
		o := smallOptions(fsys, l)
		s := mustOpen(t, o)
		if s.Home() != wantHome {
			t.Errorf("generation %d: home %d, want %d", l.Generation(), s.Home(), wantHome)
		}
		wantContents(t, s, want)
		k := fmt.Sprintf("written by %d", l.Generation())
		mustUpdate(t, s, put(k, "x"))
		want[k] = "x"
		return s
	}

	// Generation 1 stops cleanly.
	l := acquire()
	s := run(l, 1)
	mustClose(t, s)
	if err := l.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	_ = l.Close()

	l = acquire() // inherits the files of generation 1
	s = run(l, 1)
	_ = l.Close() // without a release, as when the process exits
	s.abandon()

	// Generation 3 cannot inherit. Its lease fails, so it leaves no release either.
	l = acquire()
	s = run(l, 3)
	mustClose(t, s)
	l.Fail(errors.New("test"))
	if err := s.View(func(*Snapshot) error { return nil }); !errors.Is(err, fault.Stale) &&
		!errors.Is(err, fault.Unavailable) {
		t.Errorf("view of a closed store without ownership: got %v", err)
	}
	_ = l.Close()

	// Generation 4 removes the old logs after its first checkpoint.
	l = acquire()
	s = run(l, 4)
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustClose(t, s) // wait for the cleanup, which is the end of the checkpoint
	if _, err := fsys.Stat(fsbackend.GenerationDir(testDir, 3) + "/log-00000001"); err == nil {
		t.Error("the log of generation 3 is still there after a checkpoint of generation 4")
	}
	if err := l.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
}

// TestLapsedLease blocks the renewals of a lease, while the store's own I/O goes on. After the
// lease's deadline, calls of the store wait. When renewals work again, all these calls succeed,
// unless a successor has taken over. Then all of them fail.
func TestLapsedLease(t *testing.T) {
	t.Parallel()
	p := lease.Default
	for _, stall := range []time.Duration{p.N, p.Validity() - 1, p.Validity(), p.Wait(), time.Hour} {
		for _, successor := range []bool{false, true} {
			t.Run(fmt.Sprint(stall, " successor=", successor), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testLapsedLease(t, stall, successor) })
			})
		}
	}
}

// testLapsedLease is one case of TestLapsedLease. The argument "stall" says how long the renewals
// hang. If successor is set, another host then takes the service over.
func testLapsedLease(t *testing.T, stall time.Duration, successor bool) {
	fsys := newFS(t)
	acquire := func(mount fsbackend.FS, host uint64) *lease.Lease {
		l, err := lease.Acquire(t.Context(), lease.Options{FS: mount, Dir: testDir, Host: host, Boot: 1,
			Local: memfs.New(), Clock: fake.RunningClock().Uptime(), Takeover: true, MayLapse: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	renewals := faultfs.New(fsys, 1)
	stuck := &faultfs.Stuck{Hang: true}
	s := mustOpen(t, smallOptions(fsys, acquire(renewals, 1)))
	defer s.abandon()
	want := map[string]string{"before": "x"}
	mustUpdate(t, s, put("before", "x"))

	// Block the renewals of the lease. If the case has a successor, it takes over meanwhile, and
	// changes the value of the key "before".
	renewals.Add(faultfs.Rule{Stuck: stuck})
	time.Sleep(stall)
	if successor {
		next := mustOpen(t, smallOptions(fsys, acquire(fsys, 2)))
		mustUpdate(t, next, put("before", "replaced"))
		want["before"] = "replaced"
		mustClose(t, next)
	}

	// Call the store while the renewals are still blocked.
	calls := []func() error{
		func() error { return s.Update(t.Context(), put("after", "x")) },
		func() error { return s.View(func(*Snapshot) error { return nil }) },
		func() error { return s.Checkpoint(t.Context()) },
	}
	results := make(chan error, len(calls))
	for _, call := range calls {
		go func() { results <- call() }()
	}
	synctest.Wait()
	lapsed := successor || stall >= lease.Default.Validity()
	// With a successor, calls may return early: the successor removes files, which fails the store.
	if lapsed && !successor && len(results) > 0 {
		t.Errorf("%d calls have returned during the lapse", len(results))
	}

	// A power cut at this point must keep the new update only if the lease has not lapsed.
	cut := fsys.CrashClone(memfs.Nothing)
	wantAfterCut := maps.Clone(want)
	if !lapsed {
		wantAfterCut["after"] = "x"
	}

	// Let the renewals go on, and check the results of the calls.
	renewals.Clear()
	stuck.Release()
	for range calls {
		if err := <-results; (err != nil) != successor {
			t.Errorf("a call has returned %v", err)
		}
	}
	if !successor {
		want["after"] = "x"
	}

	// Recover from a power cut during the stall, and from a power cut now.
	for mount, want := range map[*memfs.FS]map[string]string{cut: wantAfterCut, fsys.CrashClone(memfs.Nothing): want} {
		recovered := mustOpen(t, smallOptions(mount, acquire(mount, 3)))
		wantContents(t, recovered, want)
		mustClose(t, recovered)
	}
}
