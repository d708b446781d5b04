package lease

import (
	"encoding/binary"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// oddClock is a Clock that disagrees with the timers of the process.
type oddClock struct {
	start     time.Time
	suspended atomic.Int64  // how long the machine has slept, which timers do not count
	slow      bool          // The clock runs at half the speed of timers.
	bound     time.Duration // how much later UpperBound is than Now
}

func (c *oddClock) Now() time.Duration {
	d := time.Since(c.start)
	if c.slow {
		d /= 2
	}
	return d + time.Duration(c.suspended.Load())
}

func (c *oddClock) UpperBound() time.Duration { return c.Now() + c.bound }

// acquireWith acquires a lease on host 1 with the given clock and mount. lost counts the calls of
// OnLost.
func (w *world) acquireWith(c *oddClock, fsys fsbackend.FS) (l *Lease, lost *atomic.Int32) {
	c.start = time.Now().Add(-time.Hour)
	o := w.options(1)
	o.Clock = c
	o.FS = fsys
	lost = &atomic.Int32{}
	o.OnLost = func(error) { lost.Add(1) }
	return w.acquire(o), lost
}

// TestSuspendedMachine suspends a machine for longer than its lease is valid. The first renewal
// afterwards must end the lease and not prolong it, because another host may be the owner by now.
func TestSuspendedMachine(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c := &oddClock{}
		l, lost := w.acquireWith(c, w.fs)
		c.suspended.Store(int64(Default.Validity()))
		time.Sleep(Default.Renewal())
		synctest.Wait()
		if lost.Load() != 1 {
			t.Errorf("OnLost was called %d times, want 1", lost.Load())
		}
		check(t, l, fault.Stale)
	})
}

// TestSlowClock has timers that run twice as fast as the clock. The lease must not end before its
// deadline on the clock, and must end then even if nobody calls Check.
func TestSlowClock(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f, freeze, thaw := w.freezable()
		defer thaw()
		l, lost := w.acquireWith(&oddClock{slow: true}, f)

		// The clock runs at half speed, so without renewals the deadline comes when the timers have
		// counted twice the validity. Check the lease a second before and a second after that
		// moment.
		freeze()
		time.Sleep(2*Default.Validity() - time.Second)
		check(t, l, nil)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if lost.Load() != 1 {
			t.Errorf("OnLost was called %d times, want 1", lost.Load())
		}
	})
}

// TestUpperBoundIsNoDeadline checks that a lease stays valid until the exact time has reached its
// deadline, even if the clock's upper bound is past it.
func TestUpperBoundIsNoDeadline(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f, freeze, thaw := w.freezable()
		defer thaw()
		l, _ := w.acquireWith(&oddClock{bound: time.Second}, f)

		// Stop the renewals, and check just before the deadline and at it.
		freeze()
		time.Sleep(Default.Validity() - time.Nanosecond)
		check(t, l, nil)
		time.Sleep(time.Nanosecond)
		check(t, l, fault.Stale)
	})
}

// TestLocalErrorProvesNothing makes each operation in the host-local directory fail, while another
// process of the host is the owner. The error must not look like a proof that it has ended.
func TestLocalErrorProvesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		failedRuns := faultfs.Each(faultfs.All, func() fsbackend.FS { return w.local[1] }, func(f *faultfs.FS, n int) {
			o := w.options(1)
			o.Local = f
			o.Takeover = true
			if second, err := Acquire(t.Context(), o); err == nil {
				t.Errorf("operation %d failed, and there are two owners", n)
				_ = second.Close()
			}
		})
		if failedRuns < 2 {
			t.Errorf("only %d operations", failedRuns)
		}
		time.Sleep(time.Minute)
		check(t, l, nil)
	})
}

// TestLocalErrors makes each operation in the host-local directory fail, after the former owner on
// the same host has ended. Acquire must fail if and only if one of these operations has failed, and
// the next Acquire must succeed.
func TestLocalErrors(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// fresh starts again with empty file systems, lets one owner run and end, and returns its
		// host-local directory.
		fresh := func() fsbackend.FS {
			w.fs = memfs.New()
			w.local[1] = memfs.New()
			if err := w.fs.MkdirAll(dir); err != nil {
				t.Fatal(err)
			}
			_ = w.acquire(w.options(1)).Close()
			return w.local[1]
		}
		faultfs.Each(faultfs.All, fresh, func(f *faultfs.FS, n int) {
			o := w.options(1)
			o.Local = f
			l, err := Acquire(t.Context(), o)
			if (err != nil) != (f.Fired() > 0) {
				t.Errorf("operation %d: %d have failed, got %v", n, f.Fired(), err)
			}
			if err == nil {
				_ = l.Close()
			}
			check(t, w.acquire(w.options(1)), nil)
		})
	})
}

// TestNames checks which names in the directories of claims and of boots are recognised. A wanted
// number of 0 means that the name must be ignored.
func TestNames(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]uint64{
		"0000000007": 7, "0000000007.claim": 7, "0000000007.release": 7,
		"7": 0, "7.claim": 0, "0000000000": 0, "000000000x": 0, "tmp": 0,
	} {
		g, ok := generationOf(name)
		if ok != (want != 0) {
			t.Errorf("%s is a generation: %v, want generation %d", name, ok, want)
		} else if ok && g != want {
			t.Errorf("%s is generation %d, want %d", name, g, want)
		}
	}
	for name, want := range map[string]uint64{"boot-7.a": 7, "boot-70000000000.a": 70000000000, "boot-0.a": 0,
		"boot-x.a": 0, "boot-99999999999999999999.a": 0, "boot-7": 0, "7.a": 0} {
		k, id, ok := parseBoot(name)
		if ok != (want != 0) {
			t.Errorf("%s is a boot: %v, want boot %d", name, ok, want)
		}
		if !ok {
			continue
		}
		if k != want || id != "a" {
			t.Errorf("%s is boot %d of %q, want %d", name, k, id, want)
		}
	}
	// The id of a service is the last part of its directory's name.
	if id := serviceID(dir); id != 0x0800000000000001 {
		t.Errorf("the service of %s is %016x", dir, id)
	}
}

// TestOtherNames puts names into gen/ that are not generations. They must not count as claims.
func TestOtherNames(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, name := range []string{"7.claim", "99999999999999999999.claim", "tmp"} {
			if err := w.fs.MkdirAll(dir + "/gen/" + name); err != nil {
				t.Fatal(err)
			}
		}

		// Two owners in a row must get the generations 1 and 2, and keep their leases.
		for want := range uint64(2) {
			l := w.acquire(w.options(1))
			time.Sleep(time.Minute)
			check(t, l, nil)
			if l.Generation() != want+1 {
				t.Errorf("generation %d, want %d", l.Generation(), want+1)
			}
			_ = l.Close()
		}
	})
}

// TestDescribe checks that Describe decodes claims and releases, that IsClaim recognises them by
// their magic number, and that both refuse other bytes.
func TestDescribe(t *testing.T) {
	t.Parallel()
	for name, r := range goldenRecords() {
		kind, _, _ := strings.Cut(name, "-")
		b := r.encode()
		if d, err := Describe(b); err != nil || d.Kind != kind || d.Generation != r.generation {
			t.Errorf("%s: got %+v, %v", kind, d, err)
		}
		if !IsClaim(b) || !IsClaim(b[:len(magic)]) || IsClaim(b[:len(magic)-1]) || IsClaim(b[1:]) {
			t.Errorf("%s: it is not recognised by its first bytes", kind)
		}
		if _, err := Describe(b[1:]); err == nil {
			t.Error("garbage has a description")
		}
	}
}

// TestDecodeRefuses checks that decode refuses invalid records even if their checksum is right.
func TestDecodeRefuses(t *testing.T) {
	t.Parallel()
	// The version is at offset 8, and the length of the info at the offsets 12 to 15.
	for name, change := range map[string]func(r *record, b []byte){
		"kind":          func(r *record, _ []byte) { r.kind = 3 },
		"generation":    func(r *record, _ []byte) { r.generation = 0 },
		"no N":          func(r *record, _ []byte) { r.n = 0 },
		"large N":       func(r *record, _ []byte) { r.n = time.Hour + 1 },
		"magic":         func(_ *record, b []byte) { b[0]++ },
		"version":       func(_ *record, b []byte) { b[8]++ },
		"length":        func(_ *record, b []byte) { b[12]++ },
		"longer length": func(_ *record, b []byte) { b[15]++ },
	} {
		r := goldenRecords()["claim"]
		r.n = time.Hour // This is the largest valid N.
		if _, err := decode(r.encode()); err != nil {
			t.Errorf("an N of an hour: %v", err)
		}
		// Each change modifies either the record or its bytes. So call it before encoding, with
		// dummy bytes, and again afterwards.
		change(&r, make([]byte, 16))
		b := r.encode()
		change(&r, b)
		body := b[:len(b)-crcBytes]
		if _, err := decode(binary.LittleEndian.AppendUint32(body, checksum.CRC32C(body))); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
