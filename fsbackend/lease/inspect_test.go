package lease

import (
	"errors"
	"syscall"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestReadStatus reads the status of a service after each change, with and without the earlier
// result.
func TestReadStatus(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var known Status
		// wantStatus reads the status both without an earlier result and with the previous one.
		wantStatus := func(when string, want Status) {
			t.Helper()
			for _, k := range []Status{{}, known} {
				if got, err := ReadStatus(w.fs, dir, k); err != nil || got != want {
					t.Errorf("%s, with known status %+v: got %+v, %v; want %+v", when, k, got, err, want)
				}
			}
			known = want
		}
		if _, err := ReadStatus(memfs.New(), dir, Status{}); !errors.Is(err, fault.NotFound) {
			t.Errorf("missing service: got %v, want fault.NotFound", err)
		}

		// The fields of a status are the generation, the host, whether it is released, and the
		// profile.
		wantStatus("never claimed", Status{})
		l := w.acquire(w.options(1))
		wantStatus("claimed", Status{1, 1, false, Default})
		w.writeManifest(l)
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantStatus("released", Status{1, 1, true, Default})
		w.acquire(w.options(2))
		wantStatus("claimed by another host", Status{2, 2, false, Default})
		// A damaged claim, or one that is not complete yet, counts as taken by an unknown host.
		h, err := w.fs.Create(dir + "/gen/0000000003.claim")
		if err != nil {
			t.Fatal(err)
		}
		wantStatus("empty claim", Status{3, 0, false, Profile{}})
		r := record{kind: kindClaim, service: serviceID(dir), generation: 3, host: 3, boot: 1, nonce: nonce{1}, n: 1}
		if _, err := h.WriteAt(r.encode(), 0); err != nil {
			t.Fatal(err)
		}
		wantStatus("complete claim", Status{3, 3, false, Profile{1}})

		// While the known status is still true, no file is read.
		f := faultfs.New(w.fs, 1)
		if got, err := ReadStatus(f, dir, known); err != nil || got != known || f.Seen(faultfs.OpRead) != 0 {
			t.Errorf("with the known status: got %+v, %v, and %d reads", got, err, f.Seen(faultfs.OpRead))
		}

		// A release with another nonce belongs to another claim.
		r.kind = kindRelease
		r.nonce = nonce{2}
		if _, err := writeRecord(w.fs, dir+"/gen/0000000003.release", &r); err != nil {
			t.Fatal(err)
		}
		wantStatus("release of another claim", Status{3, 3, false, Profile{1}})
	})
}

// TestReadStatusIOError checks that an I/O error is not taken for a missing service.
func TestReadStatusIOError(t *testing.T) {
	t.Parallel()
	for _, op := range []faultfs.Op{faultfs.OpStat, faultfs.OpList} {
		under := memfs.New()
		if err := under.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		_, err := ReadStatus(faultfs.New(under, 1, faultfs.Rule{Ops: op}), dir, Status{})
		if !errors.Is(err, syscall.EIO) || errors.Is(err, fault.NotFound) {
			t.Errorf("operation %d: got %v", op, err)
		}
	}
}

// TestOver lets two hosts take over from the same generation. The second one must fail and not take
// the service from the first.
func TestOver(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.writeManifest(w.acquire(w.options(1)))
		// The option Over names the only generation that a host may take over from.
		second := w.options(2)
		second.Takeover = true
		second.Over = 1
		l, took := w.timeAcquire(second)
		if took != wait {
			t.Errorf("took %v, want the wait %v", took, wait)
		}
		late := w.options(3)
		late.Takeover = true
		late.Over = 1
		if _, err := Acquire(t.Context(), late); !errors.Is(err, fault.Unavailable) {
			t.Errorf("second takeover from generation 1: got %v, want fault.Unavailable", err)
		}
		if w.exists(dir + "/gen/0000000003.claim") {
			t.Error("the second host made a claim")
		}
		// The host that has taken over is still the owner.
		check(t, l, nil)
	})
}

// TestAfter acquires a service whose older generations are known only from Options.After. The new
// generation must be higher than After, and must inherit nothing.
func TestAfter(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first := w.acquire(w.options(1))
		w.writeManifest(first)
		if err := errors.Join(first.Release(t.Context()), first.Close()); err != nil {
			t.Fatal(err)
		}

		// With After = 7, the next generation is 8. It does not follow generation 1 directly, so it
		// inherits nothing.
		o := w.options(1)
		o.After = 7
		second := w.acquire(o)
		if prior, ok := second.Inherits(); second.Generation() != 8 || ok {
			t.Errorf("generation %d, inherits %d, %v", second.Generation(), prior, ok)
		}
		w.writeManifest(second)
		if err := errors.Join(second.Release(t.Context()), second.Close()); err != nil {
			t.Fatal(err)
		}

		// After has no effect once gen/ shows a higher generation. So generation 9 inherits from 8.
		third := w.acquire(o)
		if prior, ok := third.Inherits(); third.Generation() != 9 || prior != 8 || !ok {
			t.Errorf("generation %d, inherits %d, %v", third.Generation(), prior, ok)
		}
	})
}
