package lease

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// pauses are the lengths of sleeps and stalls that the tests try: shorter than a renewal interval,
// around the deadline, around a successor's wait, and very long.
var pauses = []time.Duration{time.Second, 20*time.Second - 1, 20 * time.Second, wait - 1, wait, wait + time.Second,
	time.Minute, 3 * time.Hour}

// sleeper is an owner on host 1 whose lease may lapse, and whose machine can sleep. The channel
// lost gets the errors of OnLost.
type sleeper struct {
	*Lease
	fs    *faultfs.FS
	clock *oddClock
	lost  chan error
}

// newSleeper acquires the service for an owner whose machine can sleep, and writes its manifest.
func (w *world) newSleeper() *sleeper {
	s := &sleeper{fs: faultfs.New(w.fs, 1), clock: &oddClock{start: time.Now().Add(-time.Hour)},
		lost: make(chan error, 2)}
	o := w.options(1)
	o.FS = s.fs
	o.Clock = s.clock
	o.MayLapse = true
	o.OnLost = func(err error) { s.lost <- err }
	s.Lease = w.acquire(o)
	w.writeManifest(s.Lease)
	return s
}

// sleep suspends the owner's machine for d. The lease's clock advances, but timers do not.
func (s *sleeper) sleep(d time.Duration) { s.clock.suspended.Add(int64(d)) }

// stall makes the mount hang until end is called.
func (s *sleeper) stall() (end func()) {
	stuck := &faultfs.Stuck{Hang: true}
	s.fs.Add(faultfs.Rule{Stuck: stuck})
	return func() {
		s.fs.Clear()
		stuck.Release()
	}
}

// beginCheck calls Check in a new goroutine. It returns once that call has returned or is blocked.
func (s *sleeper) beginCheck() <-chan error {
	result := make(chan error, 1)
	go func() { result <- s.Check() }()
	synctest.Wait()
	return result
}

// wantLost checks that the ownership has ended, and that OnLost was called once with an error that
// contains why.
func (s *sleeper) wantLost(t *testing.T, why string) {
	t.Helper()
	check(t, s.Lease, fault.Stale)
	synctest.Wait()
	if len(s.lost) != 1 {
		t.Fatalf("OnLost was called %d times, want 1", len(s.lost))
	}
	if err := <-s.lost; !strings.Contains(err.Error(), why) {
		t.Errorf("OnLost got %q, want %q", err, why)
	}
}

// eachPause runs a subtest in a new world for each of the pauses.
func eachPause(t *testing.T, run func(t *testing.T, w *world, pause time.Duration)) {
	for _, pause := range pauses {
		t.Run(pause.String(), func(t *testing.T) { inWorld(t, func(t *testing.T, w *world) { run(t, w, pause) }) })
	}
}

// TestSleepIsAPause checks that an owner whose machine has slept, for any time, renews its lease at
// once and goes on.
func TestSleepIsAPause(t *testing.T) {
	eachPause(t, func(t *testing.T, w *world, pause time.Duration) {
		s := w.newSleeper()
		for range 3 {
			s.sleep(pause)
			begin := time.Now()
			check(t, s.Lease, nil)
			if waited := time.Since(begin); waited != 0 {
				t.Errorf("Check waited %v for a timer", waited)
			}
			time.Sleep(time.Minute)
		}
		if err := s.Release(t.Context()); err != nil || len(s.lost) > 0 {
			t.Errorf("Release: %v; OnLost was called %d times", err, len(s.lost))
		}
		// A renewal after a sleep creates this file, and must remove it again.
		if w.exists(dir + "/gen/0000000001.awake") {
			t.Error("a renewal has left its file")
		}
	})
}

// TestStallIsAPause lets the mount hang. Past the deadline Check must wait, and afterwards the
// owner must go on.
func TestStallIsAPause(t *testing.T) {
	eachPause(t, func(t *testing.T, w *world, pause time.Duration) {
		s := w.newSleeper()
		end := s.stall()
		time.Sleep(pause)
		result := s.beginCheck()
		waits := len(result) == 0
		wantLapse := pause >= Default.Validity()
		if waits != wantLapse || s.Lapsed() != wantLapse {
			t.Errorf("Check waits: %t, want %t", waits, wantLapse)
		}
		end()
		if err := <-result; err != nil || len(s.lost) > 0 {
			t.Errorf("Check: %v; OnLost was called %d times", err, len(s.lost))
		}

		// A minute after the stall, LapsedWithin must report a lapse only if it is asked about more
		// than the last minute.
		time.Sleep(time.Minute)
		if s.LapsedWithin(time.Minute) || s.LapsedWithin(2*time.Minute) != wantLapse {
			t.Error("LapsedWithin is wrong a minute after the stall")
		}
	})
}

// TestSuccessorDuringAStall delays the answer to a renewal's listing, which was read before a
// successor made its claim. That stale listing must not keep the old owner's lease valid.
func TestSuccessorDuringAStall(t *testing.T) {
	eachPause(t, func(t *testing.T, w *world, pause time.Duration) {
		mount := &slowAnswers{FS: w.fs, delay: make(chan time.Duration, 1)}
		o := w.options(1)
		o.FS = mount
		o.MayLapse = true
		l := w.acquire(o)

		// The answer to the next renewal is delayed. Just after that renewal has begun, host 2
		// takes over.
		mount.delay <- pause
		time.Sleep(Default.Renewal() + 1)
		o = w.options(2)
		o.Takeover = true
		successor := w.acquire(o)
		check(t, l, fault.Stale)
		check(t, successor, nil)
	})
}

// slowAnswers is an FS that lists a directory at once, but returns the result late if the test has
// sent a duration to the channel "delay".
type slowAnswers struct {
	fsbackend.FS
	delay chan time.Duration
}

// List lists a directory at once. If a duration is waiting in f.delay, List returns the result only
// after that time.
func (f *slowAnswers) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	select {
	case d := <-f.delay:
		time.Sleep(d)
	default:
	}
	return names, err
}

// cachedListings is an FS that repeats its last listing until it creates a name itself.
type cachedListings struct {
	fsbackend.FS
	names []string
}

// List returns the cached listing, and reads the directory only if none is cached.
func (f *cachedListings) List(dir string) (_ []string, err error) {
	if f.names == nil {
		f.names, err = f.FS.List(dir)
	}
	return f.names, err
}

func (f *cachedListings) Create(name string) (fsbackend.File, error) {
	f.names = nil
	return f.FS.Create(name)
}

// TestCachedListingAfterASleep checks that the first renewal after a sleep gets past the mount's
// cache, and finds a higher claim.
func TestCachedListingAfterASleep(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		clock := &oddClock{start: time.Now()}
		o := w.options(1)
		o.FS = &cachedListings{FS: w.fs}
		o.Clock = clock
		o.MayLapse = true
		l := w.acquire(o)

		// Another process makes a claim, which the cached listing does not show.
		w.put(dir+"/gen/0000000002.claim", nil)
		clock.suspended.Add(int64(time.Hour))
		check(t, l, fault.Stale)
	})
}

// put replaces a file by a new one.
func (w *world) put(name string, content []byte) {
	w.t.Helper()
	_ = w.fs.Remove(name)
	h, err := w.fs.Create(name)
	if err != nil {
		w.t.Fatal(err)
	}
	defer h.Close()
	if _, err := h.WriteAt(content, 0); err != nil {
		w.t.Fatal(err)
	}
}

// TestDirectoryChangesDuringASleep changes gen/ in various ways while the owner's machine sleeps.
// Each change must end the ownership, with the right reason.
func TestDirectoryChangesDuringASleep(t *testing.T) {
	const claim = dir + "/gen/0000000001.claim"
	// overwrite returns a change that modifies the owner's claim in place.
	overwrite := func(change func(*record)) func(*world, record) {
		return func(w *world, c record) {
			change(&c)
			h, err := w.fs.Open(claim)
			if err != nil {
				w.t.Fatal(err)
			}
			defer h.Close()
			if _, err := h.WriteAt(c.encode(), 0); err != nil {
				w.t.Fatal(err)
			}
		}
	}
	for name, test := range map[string]struct {
		change func(w *world, own record)
		want   string // a part of the error that OnLost must get
	}{
		"a successor died while it claimed": {func(w *world, _ record) { w.put(dir+"/gen/0000000002.claim", nil) },
			"superseded by generation 2"},
		"a generation was skipped": {func(w *world, _ record) { w.put(dir+"/gen/0000000007.claim", nil) },
			"superseded by generation 7"},
		"removed":     {func(w *world, _ record) { _ = w.fs.Remove(claim) }, "no longer on the mount"},
		"a copy":      {func(w *world, c record) { w.put(claim, c.encode()) }, "replaced by a copy"},
		"empty":       {func(w *world, _ record) { w.put(claim, nil) }, "replaced by another"},
		"other nonce": {overwrite(func(c *record) { c.nonce[0]++ }), "replaced by another"},
		"resumed":     {overwrite(func(c *record) { c.wall = c.wall.Add(time.Second) }), "replaced by another"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				s := w.newSleeper()
				test.change(w, s.claim)
				s.sleep(72 * time.Hour)
				s.wantLost(t, test.want)
			})
		})
	}
}

// TestPausedOwnerStillRuns checks that while an owner's lease has lapsed, another process on its
// host can neither claim nor resume the service.
func TestPausedOwnerStillRuns(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		s := w.newSleeper()

		// Let the mount hang until the lease has lapsed.
		end := s.stall()
		time.Sleep(time.Hour)

		// Try to claim the service, and then to resume generation 1.
		for _, resume := range []func() uint64{nil, func() uint64 { return 1 }} {
			o := w.options(1)
			o.Takeover = true
			o.Resume = resume
			if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Exists) {
				t.Errorf("got %v, want fault.Exists", err)
			}
		}
		end()
		check(t, s.Lease, nil)
	})
}

// TestErrorsAreNoPause checks that a mount that returns errors, unlike one that hangs, ends the
// ownership at the deadline.
func TestErrorsAreNoPause(t *testing.T) {
	for _, errno := range []error{syscall.ENOTCONN, syscall.ESTALE, syscall.EIO, syscall.ENOENT} {
		t.Run(errno.Error(), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				s := w.newSleeper()
				s.fs.Add(faultfs.Rule{Err: errno})

				// The lease is valid until a nanosecond before its deadline, and then ends.
				time.Sleep(Default.Validity() - 1)
				check(t, s.Lease, nil)
				time.Sleep(time.Nanosecond)
				synctest.Wait()
				if len(s.lost) != 1 {
					t.Errorf("OnLost was called %d times at the deadline, want 1", len(s.lost))
				}
			})
		})
	}
}

// TestErrorsAfterASleep fails each kind of operation in the first renewal after a sleep. The lease
// must survive a few errors, because a laptop's network needs a moment after waking. Errors that do
// not stop must end it, and so must a single failed sync.
func TestErrorsAfterASleep(t *testing.T) {
	for _, op := range []faultfs.Op{faultfs.OpOpen, faultfs.OpSize, faultfs.OpRead, faultfs.OpCreate, faultfs.OpRemove,
		faultfs.OpSyncDir, faultfs.OpList} {
		for _, count := range []int{3, 0} { // A count of 0 fails every call.
			t.Run(fmt.Sprint(op, count), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					s := w.newSleeper()
					s.fs.Add(faultfs.Rule{Ops: op, Count: count})
					s.sleep(time.Hour)
					switch {
					case op == faultfs.OpSyncDir:
						s.wantLost(t, "has failed")
					case count == 0:
						s.wantLost(t, "renewals keep failing")
					default:
						check(t, s.Lease, nil)
					}
				})
			})
		}
	}
}

// TestSleepOnAFullDisk checks that an owner goes on after a sleep, although a full disk refuses the
// changes of gen/ that the next renewal makes.
func TestSleepOnAFullDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		s := w.newSleeper()
		s.fs.Add(faultfs.Rule{Ops: faultfs.OpCreate | faultfs.OpSyncDir,
			Err: fault.Wrap(fault.NoSpace, syscall.ENOSPC, "")})
		s.sleep(time.Hour)
		check(t, s.Lease, nil)
	})
}

// TestStopDuringAStall stops an owner in various ways while its mount hangs. Each way must end the
// lease after a bounded time, without a release.
func TestStopDuringAStall(t *testing.T) {
	release := func(l *Lease) { _ = l.Release(context.Background()) }
	for name, test := range map[string]struct {
		after time.Duration // the time from the start of the stall to the stop
		stop  func(*Lease)
		want  time.Duration // the time from the stop to the end of the lease
	}{
		// The lease lapses 20 s after the stall has begun. After Hurry, a lapse may last for 5 s,
		// which is one renewal interval.
		"Hurry before the deadline": {time.Second, (*Lease).Hurry, 24 * time.Second},
		"Hurry":                     {time.Hour, (*Lease).Hurry, 5 * time.Second},
		"Release":                   {time.Hour, release, 5 * time.Second},
		"Close":                     {time.Hour, func(l *Lease) { _ = l.Close() }, 0},
		"Fail":                      {time.Hour, func(l *Lease) { l.Fail(syscall.EIO) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				s := w.newSleeper()
				endStall := s.stall()
				defer endStall()
				time.Sleep(test.after)
				begin := time.Now()
				go test.stop(s.Lease)
				for s.Check() == nil {
					time.Sleep(time.Second)
				}
				if took := time.Since(begin); took != test.want {
					t.Errorf("the lease ended after %v, want %v", took, test.want)
				}
				if w.exists(dir + "/gen/0000000001.release") {
					t.Error("there is a release")
				}
			})
		})
	}
}

// TestStopAfterASleep checks that an owner whose machine sleeps after Hurry still leaves a release.
func TestStopAfterASleep(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		s := w.newSleeper()
		s.Hurry()
		s.sleep(time.Hour)
		if err := s.Release(t.Context()); err != nil || !w.exists(dir+"/gen/0000000001.release") {
			t.Errorf("no release: %v", err)
		}
	})
}

// TestStallWhileAcquiring lets the lease of a successor lapse while it waits for the former owner.
// Acquire must succeed when the mount answers again, and must return if it is cancelled instead.
func TestStallWhileAcquiring(t *testing.T) {
	for _, cancelled := range []bool{false, true} {
		t.Run(fmt.Sprint("cancelled=", cancelled), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				first := w.acquire(w.options(1))
				stuck := &faultfs.Stuck{Hang: true}
				defer stuck.Release()
				f := faultfs.New(w.fs, 1)
				o := w.options(2)
				o.FS = f
				o.Takeover = true
				o.MayLapse = true
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()

				// The successor's listings hang after a second. After a minute, either the stall
				// ends or Acquire is cancelled.
				stall := faultfs.Rule{Ops: faultfs.OpList, Name: "gen", Stuck: stuck}
				time.AfterFunc(time.Second, func() { f.Add(stall) })
				time.AfterFunc(time.Minute, func() {
					if cancelled {
						cancel()
						return
					}
					f.Clear()
					stuck.Release()
				})
				l, err := Acquire(ctx, o)
				// ctx.Err() is nil unless the test has cancelled Acquire.
				if !errors.Is(err, ctx.Err()) {
					t.Fatalf("got %v, want %v", err, ctx.Err())
				}
				check(t, first, fault.Stale)
				if err == nil {
					check(t, l, nil)
					_ = l.Close()
				}
			})
		})
	}
}
