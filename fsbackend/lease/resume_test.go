package lease

import (
	"errors"
	"strings"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// resuming returns the options of a process that wants to resume generation 1 on a disk that takes
// no new file.
func (w *world) resuming(host uint64) Options {
	o := w.options(host)
	full := faultfs.Rule{Ops: faultfs.OpCreate, Err: fault.NoSpace}
	o.FS = faultfs.New(o.FS, 1, full)
	o.Local = faultfs.New(o.Local, 1, full)
	o.Resume = func() uint64 { return 1 }
	w.fs.SetCapacity(w.fs.Used())
	return o
}

// TestResume resumes a generation many times in the same second, after kills and clean stops. Each
// process must start at once, continue the files, and get a higher result from Resumed.
func TestResume(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		for i := range 40 {
			last := l.Resumed()
			if i%2 == 0 {
				if err := l.Release(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			l.Close()
			o := w.resuming(1)
			o.Info = strings.Repeat("x", i) // The claim must keep its length, whatever the info.
			next, took := w.timeAcquire(o)
			l = next
			if l.Generation() != 1 || l.Resumed() <= last || took != 0 {
				t.Fatalf("generation %d, process %d after %d, in %v", l.Generation(), l.Resumed(), last, took)
			}
			wantInherits(t, l, 1)
			if _, err := Acquire(t.Context(), w.resuming(1)); !errors.Is(err, fault.Exists) {
				t.Fatalf("a second process: %v", err)
			}
		}
	})
}

// TestResumeWithdrawsProofs resumes a generation that was released in an earlier boot. Another host
// must take neither the release nor the later boot as a proof that the resuming process has ended.
func TestResumeWithdrawsProofs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first := w.acquire(w.options(1))
		w.writeManifest(first)

		// Release generation 1, and register a second boot of its host.
		const hostDir = "control/hosts/0000000000000001"
		err := errors.Join(first.Release(t.Context()), first.Close(), w.fs.MkdirAll(hostDir))
		boot, bootErr := registerBoot(w.fs, hostDir, "second", Boot{1, "first"})
		err = errors.Join(err, bootErr)
		if err != nil {
			t.Fatal(err)
		}

		// Resume generation 1 in the host's second boot.
		o := w.resuming(1)
		o.Boot = boot
		resumed := w.acquire(o)

		// With room on the disk again, host 2 takes over. It must wait in full.
		const unlimited = 0
		w.fs.SetCapacity(unlimited)
		o = w.options(2)
		o.Takeover = true
		if _, took := w.timeAcquire(o); took < Default.Wait() {
			t.Errorf("the other host waited for %v", took)
		}
		check(t, resumed, fault.Stale)
	})
}

// TestCannotResume checks that a generation is not resumed if its writes may still arrive, its
// number is too low, or it has no valid manifest. The refusal must leave the release in place.
func TestCannotResume(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first := w.acquire(w.options(1))
		w.writeManifest(first)
		if err := errors.Join(first.Release(t.Context()), first.Close()); err != nil {
			t.Fatal(err)
		}
		for name, change := range map[string]func(*Options){
			"another host":       func(o *Options) { *o = w.resuming(2) },
			"a sandbox":          func(o *Options) { o.Boot = UnknownBoot },
			"a later generation": func(o *Options) { o.After = 2 },
			"no valid manifest":  func(o *Options) { o.Resume = func() uint64 { return 0 } },
		} {
			o := w.resuming(1)
			change(&o)
			if _, err := Acquire(t.Context(), o); !errors.Is(err, ErrCannotResume) || !w.exists(o.releaseName(1)) {
				t.Errorf("%s: %v, or the release is gone", name, err)
			}
		}
	})
}

// TestBootWithoutRoom checks that a boot gets its number even if the disk is too full for its file.
func TestBootWithoutRoom(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// The host's last boot had the number 4. The mount of w.resuming refuses new files.
		if k, err := registerBoot(w.resuming(1).FS, dir, "new", Boot{4, "old"}); k != 5 || err != nil {
			t.Errorf("boot %d, %v; want 5", k, err)
		}
	})
}
