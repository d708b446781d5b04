package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestCrashAtEverySync runs three owners one after the other, and cuts the power before and after
// each of their syncs. Each owner's machine also sleeps for each of the times in pauses. Random
// parts of the unsynced data survive a power cut. The next owner on the host must always succeed.
// Its generation must be higher than any that has served, and it may inherit only after a release.
func TestCrashAtEverySync(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		local := memfs.New()
		if err := errors.Join(fsys.MkdirAll(dir), fsys.SyncDir(""), fsys.SyncDir("services")); err != nil {
			t.Fatal(err)
		}
		opts := Options{FS: fsys, Dir: dir, Host: 1, Boot: 1, Local: local,
			Clock: upForAnHour()}
		served := uint64(0)            // the last generation that has served
		releasing := false             // The last owner that served has begun or finished its release.
		points := 0                    // the number of moments at which the power was cut
		lock := make(chan struct{}, 1) // a mutex for crash, because directories are synced concurrently

		// crash starts a new owner, in the host's next boot, on several states that a power cut at
		// this moment could leave.
		crash := func(string, string) {
			lock <- struct{}{}
			defer func() { <-lock }()
			points++
			for seed := range uint64(6) {
				keep := memfs.Some(seed)
				if seed == 0 {
					keep = memfs.Nothing
				}
				o := opts
				o.FS = fsys.CrashClone(keep)
				o.Local = local.CrashClone(keep)
				o.Boot = 2
				l, err := Acquire(context.Background(), o)
				if err != nil {
					t.Errorf("point %d, seed %d: %v", points, seed, err)
					continue
				}
				if l.Generation() <= served {
					t.Errorf("point %d, seed %d: generation %d, but %d has already served",
						points, seed, l.Generation(), served)
				}
				prior, inherits := l.Inherits()
				mayInherit := releasing && prior == served
				if inherits && !mayInherit {
					t.Errorf("point %d, seed %d: inherits %d without a release", points, seed, prior)
				}
				if err := l.Close(); err != nil {
					t.Error(err)
				}
			}
		}
		fsys.BeforeSync(crash)
		fsys.OnSync(crash)

		// Run the three owners.
		for range 3 {
			releasing = served > 0 // The former owner has left a release.
			o := opts
			clock := &oddClock{start: time.Now()}
			o.Clock = clock
			// Without MayLapse, a sleep beyond the deadline would end the ownership.
			o.MayLapse = true
			l, err := Acquire(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			served = l.Generation()
			releasing = false
			w := &world{t: t, fs: fsys}
			w.writeManifest(l)
			for _, pause := range pauses {
				clock.suspended.Add(int64(pause))
				check(t, l, nil)
			}
			releasing = true
			if err := errors.Join(l.Release(t.Context()), l.Close()); err != nil {
				t.Fatal(err)
			}
		}
		fsys.BeforeSync(nil)
		fsys.OnSync(nil)
		t.Logf("%d points", points)
		if points < 40 {
			t.Errorf("only %d points", points)
		}
	})
}

// TestNthIOFails makes each I/O operation of a second owner fail in turn. The next owner must
// succeed, and if a change or a listing fails, Acquire or Release must return an error.
func TestNthIOFails(t *testing.T) {
	t.Parallel()
	const mustReport, mayIgnore = true, false
	t.Run("all", func(t *testing.T) { nthIOFails(t, faultfs.All, mayIgnore) })
	t.Run("changes", func(t *testing.T) { nthIOFails(t, faultfs.Changes|faultfs.OpList, mustReport) })
}

// nthIOFails lets each operation of the kinds ops fail in turn. If mustReport is set, every failure
// must make Acquire or Release return an error.
func nthIOFails(t *testing.T, ops faultfs.Op, mustReport bool) {
	synctest.Test(t, func(t *testing.T) {
		clock := upForAnHour()
		var under, local *memfs.FS
		// Each repeats the run with a failure of operation n = 1, 2 and so on, and returns the
		// number of runs in which an operation has failed. Its first function makes the files, and
		// its second is the run.
		hit := faultfs.Each(ops, func() fsbackend.FS {
			// Each run begins after a first owner that has stopped cleanly.
			under = memfs.New()
			local = memfs.New()
			if err := under.MkdirAll(dir); err != nil {
				t.Fatal(err)
			}
			o := Options{FS: under, Dir: dir, Host: 1, Boot: 1, Local: local, Clock: clock}
			first, err := Acquire(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			(&world{t: t, fs: under}).writeManifest(first)
			if err := errors.Join(first.Release(t.Context()), first.Close()); err != nil {
				t.Fatal(err)
			}
			return under
		}, func(f *faultfs.FS, n int) {
			// The second owner acquires and releases the service, while its operation n fails.
			o := Options{FS: f, Dir: dir, Host: 1, Boot: 1, Local: local, Clock: clock}
			l, err := Acquire(t.Context(), o)
			clean := false
			if err == nil {
				(&world{t: t, fs: under}).writeManifest(l)
				err = l.Release(t.Context())
				if err == nil {
					clean = true
				}
				_ = l.Close()
			}
			fired := f.Fired() > 0
			if !fired && err != nil {
				t.Errorf("operation %d did not fail, but got %v", n, err)
			}
			if mustReport && fired && err == nil {
				t.Errorf("operation %d failed, but no error was returned", n)
			}

			// The third owner may inherit from the second one only after its release.
			l, err = Acquire(t.Context(), Options{FS: under, Dir: dir, Host: 1, Boot: 1, Local: local, Clock: clock})
			if err != nil {
				t.Errorf("after operation %d failed: %v", n, err)
				return
			}
			// The second owner had generation 2. Its release may exist although Release has failed.
			if prior, _ := l.Inherits(); prior == 2 && !clean && !hasRelease(under) {
				t.Errorf("after operation %d failed: inherits", n)
			}
			_ = l.Close()
		})
		if hit < 9 {
			t.Errorf("only %d operations", hit)
		}
	})
}

// hasRelease reports whether generation 2 has a release.
func hasRelease(f *memfs.FS) bool {
	_, err := f.Stat(dir + "/gen/0000000002.release")
	return err == nil
}

// TestNeverTwoOwners lets hosts claim, freeze, wake up, exit and come back at random. Most leases
// have Options.MayLapse. There must never be two valid owners, and in the end a single claim must
// succeed.
func TestNeverTwoOwners(t *testing.T) {
	t.Parallel()
	base := testseed.New(t)
	for i := range uint64(longtest.Size(t, 8, 30)) {
		seed := base + i
		synctest.Test(t, func(t *testing.T) { neverTwoOwners(t, seed) })
	}
}

// neverTwoOwners runs 400 random steps on three hosts, and checks before each step that at most one
// of them may reply.
func neverTwoOwners(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 3))
	fsys := memfs.New()
	if err := fsys.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	clock := upForAnHour()
	type host struct {
		f     *faultfs.FS
		stuck *faultfs.Stuck
		local *memfs.FS
		busy  bool // Acquire is running.
		lease *Lease
		stop  context.CancelFunc
	}
	hosts := make([]*host, 3)
	for i := range hosts {
		hosts[i] = &host{f: faultfs.New(fsys, seed), stuck: &faultfs.Stuck{Hang: true}, local: memfs.New()}
	}
	// valid counts the hosts that may reply now.
	valid := func() (n int) {
		for _, h := range hosts {
			if h.lease != nil && !h.lease.Lapsed() && h.lease.Check() == nil {
				n++
			}
		}
		return n
	}
	thaw := func(h *host) {
		h.f.Clear()
		h.stuck.Release()
	}
	type result struct {
		h *host
		l *Lease
	}
	results := make(chan result, 100) // the outcomes of the calls of Acquire
	for range 400 {
		// Let time pass, and collect the calls of Acquire that have returned.
		time.Sleep(time.Duration(r.IntN(4000)) * time.Millisecond)
		synctest.Wait()
		for len(results) > 0 {
			res := <-results
			res.h.busy = false
			res.h.lease = res.l
			if res.l != nil {
				(&world{t: t, fs: fsys}).writeManifest(res.l)
			}
		}
		if n := valid(); n > 1 {
			t.Fatalf("SEED=%d: %d owners", seed, n)
		}

		// Do something random to a random host: claim, freeze, thaw, exit, or cancel its claim.
		i := r.IntN(len(hosts))
		h := hosts[i]
		switch action := r.IntN(6); {
		case action <= 1 && !h.busy && h.lease == nil:
			h.busy = true
			ctx, cancel := context.WithCancel(t.Context())
			h.stop = cancel
			o := Options{FS: h.f, Dir: dir, Host: uint64(i + 1), Boot: 1, Local: h.local, Clock: clock, Takeover: true,
				MayLapse: r.IntN(4) > 0}
			go func() {
				l, err := Acquire(ctx, o)
				if err != nil && !errors.Is(err, fault.Stale) && !errors.Is(err, fault.Unavailable) &&
					!errors.Is(err, context.Canceled) {
					t.Errorf("SEED=%d: acquire: %v", seed, err)
				}
				results <- result{h, l}
			}()
		case action == 2: // The host's listings hang until it is thawed.
			h.f.Add(faultfs.Rule{Ops: faultfs.OpList, Stuck: h.stuck})
		case action == 3:
			thaw(h)
		case action == 4 && h.lease != nil: // The process exits, with or without a release.
			thaw(h)
			if r.IntN(2) == 0 {
				_ = h.lease.Release(t.Context())
			}
			_ = h.lease.Close()
			h.lease = nil
		case action == 5 && h.busy:
			thaw(h)
			h.stop()
		}
	}

	// Without faults and other claimers, a claim must succeed.
	for _, h := range hosts {
		thaw(h)
		if h.stop != nil {
			h.stop()
		}
		if h.lease != nil {
			_ = h.lease.Close()
		}
	}
	synctest.Wait()
	for len(results) > 0 {
		if res := <-results; res.l != nil {
			_ = res.l.Close()
		}
	}
	l, err := Acquire(t.Context(), Options{FS: fsys, Dir: dir, Host: 1, Boot: 1, Local: hosts[0].local, Clock: clock,
		Takeover: true})
	if err != nil {
		t.Fatalf("SEED=%d: without faults: %v", seed, err)
	}
	if err := errors.Join(l.Check(), l.Close()); err != nil {
		t.Errorf("SEED=%d: without faults: %v", seed, err)
	}
}

// TestKilledProcess kills a real process on a real directory. The kernel releases its lock, so the
// next owner needs no wait.
func TestKilledProcess(t *testing.T) {
	// The test runs itself as the child, which acquires the lease and waits to be killed.
	if root := os.Getenv("OSTOR_LEASE_CHILD"); root != "" {
		if _, err := Acquire(context.Background(), realOptions(t, root)); err != nil {
			fmt.Println("error", err)
			os.Exit(1)
		}
		fmt.Println("acquired")
		select {}
	}
	t.Parallel()
	root := t.TempDir()
	for _, d := range []string{"mount/" + dir, "local"} {
		if err := os.MkdirAll(filepath.Join(root, d), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	// Start the child, and wait until it owns the service.
	cmd := exec.Command(os.Args[0], "-test.run=^TestKilledProcess$")
	cmd.Env = append(os.Environ(), "OSTOR_LEASE_CHILD="+root)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 100)
	n, err := out.Read(b)
	if err != nil || !strings.HasPrefix(string(b[:n]), "acquired") {
		t.Fatalf("child printed %q, %v", b[:n], err)
	}

	// While the child lives, a claim is refused with the child's description.
	o := realOptions(t, root)
	if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Exists) || !strings.Contains(err.Error(), "a test") {
		t.Errorf("while the child lives: %v, want fault.Exists", err)
	}

	// After the kill, the next owner does not wait, and inherits nothing.
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	var log strings.Builder
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	l, err := Acquire(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	wantInherits(t, l, 0)
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if l.Generation() != 2 || strings.Contains(log.String(), "waiting until") {
		t.Errorf("generation %d, want 2 without a wait:\n%s", l.Generation(), &log)
	}
}

// realOptions returns options for the real directories "mount" and "local" below root.
func realOptions(t *testing.T, root string) Options {
	mount, err := fsbackend.NewOS(filepath.Join(root, "mount"))
	if err != nil {
		t.Fatal(err)
	}
	local, err := fsbackend.NewOS(filepath.Join(root, "local"))
	if err != nil {
		t.Fatal(err)
	}
	return Options{FS: mount, Dir: dir, Host: 1, Boot: 1, Local: local, Info: "a test"}
}

func BenchmarkCheck(b *testing.B) {
	f := memfs.New()
	if err := f.MkdirAll(dir); err != nil {
		b.Fatal(err)
	}
	l, err := Acquire(b.Context(), Options{FS: f, Dir: dir, Host: 1, Boot: 1, Local: memfs.New()})
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	b.ReportAllocs()
	for b.Loop() {
		if err := l.Check(); err != nil {
			b.Fatal(err)
		}
	}
}
