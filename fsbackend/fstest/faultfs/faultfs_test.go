package faultfs_test

import (
	"bytes"
	"errors"
	"io"
	"math/bits"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	fstest.Run(t, func(*testing.T) fsbackend.FS { return faultfs.New(memfs.New(), 1) })
}

// setup returns a faultfs with the given rules, an open file of 4096 dots on it, and a function
// that reads the file's real content without faults.
func setup(t *testing.T, rules ...faultfs.Rule) (*faultfs.FS, fsbackend.File, func() string) {
	t.Helper()
	under := memfs.New()
	f := faultfs.New(under, 1)
	h, err := f.Create("file")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.WriteAt(bytes.Repeat([]byte("."), 4096), 0); err != nil {
		t.Fatal(err)
	}
	f.Add(rules...)
	return f, h, func() string {
		r, err := under.OpenRead("file")
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 8192)
		n, err := r.ReadAt(b, 0)
		if err != io.EOF {
			t.Fatal(err)
		}
		return string(b[:n])
	}
}

// dots is the content of the file that setup creates.
var dots = strings.Repeat(".", 4096)

// TestNthOfKindAndName checks that a rule affects only the operation that its kind, name, Skip and
// Count select.
func TestNthOfKindAndName(t *testing.T) {
	t.Parallel()
	// The rule selects the second write to "file". setup returns a function, named "below", that
	// reads the real content.
	f, h, below := setup(t, faultfs.Rule{Ops: faultfs.OpWrite, Name: "fi*", Skip: 1, Count: 1})
	other, err := f.Create("other")
	if err != nil {
		t.Fatal(err)
	}
	want := []error{nil, syscall.EIO, nil}
	for i, w := range want {
		if _, err := other.WriteAt([]byte("x"), 0); err != nil {
			t.Errorf("the rule affected another name: %v", err)
		}
		if err := h.Datasync(); err != nil {
			t.Errorf("the rule affected another kind of operation: %v", err)
		}
		if _, err := h.WriteAt([]byte{byte('0' + i)}, int64(i)); !errors.Is(err, w) {
			t.Errorf("write %d: %v, want %v", i, err, w)
		}
	}
	// The file began as dots. The failed second write must have left its dot in place.
	if got := below()[:4]; got != "0.2." {
		t.Errorf("content %q", got)
	}
	// The seven writes are one of setup, and three to each file.
	if f.Fired() != 1 || f.Seen(faultfs.OpWrite) != 7 || f.Seen(faultfs.Syncs) != 3 {
		t.Errorf("fired %d, writes %d, syncs %d", f.Fired(), f.Seen(faultfs.OpWrite), f.Seen(faultfs.Syncs))
	}
}

// TestEveryKindFails checks that a rule can make each kind of operation fail, without any effect.
func TestEveryKindFails(t *testing.T) {
	t.Parallel()
	f, h, _ := setup(t)
	// file drops the file from the result of an open or create, and returns only the error.
	file := func(h fsbackend.File, err error) error { return err }
	for op, run := range map[faultfs.Op]func() error{
		faultfs.OpCreate: func() error { return file(f.Create("new")) },
		faultfs.OpOpen:   func() error { return errors.Join(file(f.Open("file")), file(f.OpenRead("file"))) },
		faultfs.OpRename: func() error { return f.Rename("file", "file") },
		faultfs.OpRemove: func() error { return f.Remove("file") },
		faultfs.OpMkdir:  func() error { return f.MkdirAll("d") },
		faultfs.OpList: func() error {
			_, err := f.List("")
			return err
		},
		faultfs.OpStat: func() error {
			_, err := f.Stat("file")
			return err
		},
		faultfs.OpSyncDir: func() error { return f.SyncDir("") },
		faultfs.OpRead: func() error {
			_, err := h.ReadAt(make([]byte, 1), 0)
			return err
		},
		faultfs.OpWrite: func() error {
			_, err := h.WriteAt([]byte("x"), 0)
			return err
		},
		faultfs.OpDatasync: h.Datasync,
		faultfs.OpSync:     h.Sync,
		faultfs.OpSize: func() error {
			_, err := h.Size()
			return err
		},
		faultfs.OpTruncate: func() error { return h.Truncate(0) },
		faultfs.OpAllocate: func() error { return h.Allocate(0, 1) },
		faultfs.OpPunch:    func() error { return h.PunchHole(0, 1) },
		faultfs.OpLock:     h.Lock,
	} {
		f.Clear()
		f.Add(faultfs.Rule{Ops: op})
		if err := run(); !errors.Is(err, syscall.EIO) {
			t.Errorf("kind %b: %v, want EIO", op, err)
		}
	}
	f.Clear()
	if _, err := f.Stat("new"); err == nil {
		t.Error("a failed create has created the name")
	}
	if names, err := f.List(""); err != nil || len(names) != 1 {
		t.Errorf("names %q, %v", names, err)
	}
}

// TestEachReachesEveryOperation checks that Each lets every change of a run fail exactly once. The
// run has six: a create, three writes and two syncs.
func TestEachReachesEveryOperation(t *testing.T) {
	t.Parallel()
	run := func(f fsbackend.FS) error {
		h, err := f.Create("a")
		if err != nil {
			return err
		}
		defer func() { _ = h.Close() }()
		for i := range int64(3) {
			if _, err := h.WriteAt([]byte("x"), i); err != nil {
				return err
			}
		}
		if err := h.Datasync(); err != nil {
			return err
		}
		return f.SyncDir("")
	}
	failed := 0
	hit := faultfs.Each(faultfs.Changes, func() fsbackend.FS { return memfs.New() }, func(f *faultfs.FS, n int) {
		if err := run(f); err != nil {
			failed++
			if !errors.Is(err, syscall.EIO) || n != failed {
				t.Errorf("run %d: %v", n, err)
			}
		}
	})
	if hit != 6 || failed != 6 {
		t.Errorf("%d operations failed in %d runs, want 6", hit, failed)
	}
	if got := faultfs.CountOps(memfs.New(), faultfs.OpWrite, "a", func(f fsbackend.FS) { _ = run(f) }); got != 3 {
		t.Errorf("CountOps = %d, want 3", got)
	}
}

// TestLand checks which bytes of a failing write reach the file for each value of Land.
func TestLand(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		land faultfs.Land
		// check gets the count that WriteAt has returned, and the real content of the file.
		check func(n int, got string) bool
	}{
		{faultfs.None, func(n int, got string) bool { return n == 0 && got == dots }},
		{faultfs.Whole, func(n int, got string) bool { return n == 0 && got == strings.Repeat("x", 4096) }},
		{faultfs.Short, func(n int, got string) bool {
			return n < 4096+1 && n%512 == 0 && got == strings.Repeat("x", n)+dots[n:]
		}},
		{faultfs.Torn, func(n int, got string) bool {
			// Each sector must be all old or all new, and both kinds must occur.
			for i := 0; i < 4096; i += 512 {
				if s := got[i : i+512]; s != dots[:512] && s != strings.Repeat("x", 512) {
					return false
				}
			}
			return n == 0 && strings.Contains(got, "x") && strings.Contains(got, ".")
		}},
	} {
		_, h, below := setup(t, faultfs.Rule{Ops: faultfs.OpWrite, Land: tc.land})
		n, err := h.WriteAt(bytes.Repeat([]byte("x"), 4096), 0)
		if !errors.Is(err, syscall.EIO) || !tc.check(n, below()) {
			t.Errorf("land %d: wrote %d, %v, content %.60q", tc.land, n, err, below())
		}
	}
}

// TestBudget checks that the write which exceeds the limit of SetBudget is done in part and returns
// ENOSPC, and that writes work again without the limit.
func TestBudget(t *testing.T) {
	t.Parallel()
	f, h, below := setup(t)
	f.SetBudget(1000)
	if _, err := h.WriteAt(make([]byte, 600), 0); err != nil {
		t.Fatal(err)
	}
	// Only 400 of the 1000 bytes are left for the second write.
	n, err := h.WriteAt(bytes.Repeat([]byte("x"), 600), 0)
	if n != 400 || !errors.Is(err, syscall.ENOSPC) || !errors.Is(err, fault.NoSpace) {
		t.Errorf("wrote %d, %v; want 400 and ENOSPC", n, err)
	}
	if got := below(); !strings.HasPrefix(got, strings.Repeat("x", 400)+"\x00") {
		t.Errorf("content %.20q", got)
	}
	if err := h.Allocate(0, 10000); !errors.Is(err, fault.NoSpace) {
		t.Errorf("allocate: %v", err)
	}
	// A negative budget removes the limit.
	f.SetBudget(-1)
	if _, err := h.WriteAt(make([]byte, 600), 0); err != nil {
		t.Error(err)
	}
}

// TestErrorsAndLies checks rules with a chosen error, a write that only pretends to succeed, a sync
// that fails once, and a removal that fails but takes effect.
func TestErrorsAndLies(t *testing.T) {
	t.Parallel()
	f, h, below := setup(t,
		faultfs.Rule{Ops: faultfs.OpPunch, Err: syscall.EOPNOTSUPP},
		faultfs.Rule{Ops: faultfs.OpTruncate, Err: syscall.ENOSPC},
		faultfs.Rule{Ops: faultfs.OpWrite, Lie: true},
		faultfs.Rule{Ops: faultfs.OpDatasync, Count: 1},
		faultfs.Rule{Ops: faultfs.OpRemove, Land: faultfs.Whole})
	if err := h.PunchHole(0, 1); !errors.Is(err, fault.NotSupported) {
		t.Error(err)
	}
	if err := h.Truncate(0); !errors.Is(err, fault.NoSpace) {
		t.Error(err)
	}
	if n, err := h.WriteAt([]byte("xx"), 0); n != 2 || err != nil || below() != dots {
		t.Errorf("lie: %d, %v", n, err)
	}
	if err := h.Datasync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("first sync: %v", err)
	}
	if err := h.Datasync(); err != nil {
		t.Errorf("second sync: %v", err)
	}
	if err := f.Remove("file"); !errors.Is(err, syscall.EIO) {
		t.Errorf("remove: %v", err)
	}
	if _, err := f.Stat("file"); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("a failed remove with Land Whole did not remove the file: %v", err)
	}
}

// TestFlip checks that a rule with Flip inverts one bit in the selected read, and in no other.
func TestFlip(t *testing.T) {
	t.Parallel()
	_, h, _ := setup(t, faultfs.Rule{Ops: faultfs.OpRead, Flip: 1, Skip: 1, Count: 1})
	// diff reads the file, and returns how many bits differ from its real content.
	diff := func() int {
		b := make([]byte, 4096)
		if _, err := h.ReadAt(b, 0); err != nil {
			t.Fatal(err)
		}
		d := 0
		for i := range b {
			// The file's real content consists of dots.
			d += bits.OnesCount8(b[i] ^ '.')
		}
		return d
	}
	skipped := diff()
	affected := diff()
	afterwards := diff()
	if skipped != 0 || affected != 1 || afterwards != 0 {
		t.Errorf("bits flipped: %d %d %d, want 0 1 0", skipped, affected, afterwards)
	}
}

func TestDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, h, below := setup(t, faultfs.Rule{Ops: faultfs.OpWrite, Delay: time.Minute})
		start := time.Now()
		if _, err := h.WriteAt([]byte("x"), 0); err != nil {
			t.Fatal(err)
		}
		if d := time.Since(start); d != time.Minute || below()[0] != 'x' {
			t.Errorf("the write took %v", d)
		}
	})
}

// TestStuckLandsLate lets a write return an error, and take effect only at Release. It then
// overwrites what was written in the meantime.
func TestStuckLandsLate(t *testing.T) {
	t.Parallel()
	stuck := new(faultfs.Stuck)
	f, h, below := setup(t, faultfs.Rule{Ops: faultfs.OpWrite, Count: 1, Stuck: stuck})
	p := []byte("late")
	if _, err := h.WriteAt(p, 0); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	copy(p, "used") // the caller may reuse its buffer
	if below() != dots || stuck.Delayed() != 1 {
		t.Fatal("the write was done too early")
	}
	h2, err := f.Open("file") // another owner writes to the file
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h2.WriteAt([]byte("newer"), 0); err != nil {
		t.Fatal(err)
	}
	if errs := stuck.Release(); len(errs) != 1 || errs[0] != nil {
		t.Fatal(errs)
	}
	// "late" has replaced the first four bytes of "newer".
	if got := below()[:6]; got != "later." {
		t.Errorf("content %q, want the content of the late write", got)
	}
}

// TestStuckHangs lets a write and then a sync hang. The write must be done at Release, and the sync
// must get the error of Drop.
func TestStuckHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stuck := &faultfs.Stuck{Hang: true}
		_, h, below := setup(t, faultfs.Rule{Ops: faultfs.OpWrite | faultfs.OpDatasync, Count: 2, Stuck: stuck})
		done := make(chan error, 2)
		go func() {
			_, err := h.WriteAt([]byte("x"), 0)
			done <- err
			done <- h.Datasync()
		}()
		stuck.Wait(1)
		synctest.Wait()
		if len(done) != 0 || below() != dots {
			t.Fatal("the write was done too early")
		}
		stuck.Release()
		if err := <-done; err != nil || below()[0] != 'x' {
			t.Errorf("write: %v", err)
		}
		stuck.Wait(1)
		stuck.Drop(syscall.ENOTCONN)
		if err := <-done; !errors.Is(err, syscall.ENOTCONN) {
			t.Errorf("dropped sync: %v", err)
		}
	})
}

// TestProbabilityFollowsSeed checks that a rule with Prob 0.5 affects about half of the operations,
// and that the seed decides which ones.
func TestProbabilityFollowsSeed(t *testing.T) {
	t.Parallel()
	run := func(seed uint64) string {
		f := faultfs.New(memfs.New(), seed, faultfs.Rule{Ops: faultfs.OpList, Prob: 0.5})
		var b strings.Builder
		for range 64 {
			if _, err := f.List(""); err != nil {
				b.WriteByte('x')
			} else {
				b.WriteByte('.')
			}
		}
		return b.String()
	}
	a := run(1)
	if a != run(1) || a == run(2) {
		t.Error("the same seed gave two results")
	}
	if n := strings.Count(a, "x"); n < 16 || n > 48 {
		t.Errorf("%d of 64 operations failed, want about half", n)
	}
}

// TestStuckResultLandsLate lets another goroutine release a delayed Create while the caller of
// Create returns. The race detector fails the test if the two goroutines share the variable for the
// result.
func TestStuckResultLandsLate(t *testing.T) {
	t.Parallel()
	stuck := new(faultfs.Stuck)
	f, _, _ := setup(t, faultfs.Rule{Ops: faultfs.OpCreate, Count: 1, Stuck: stuck})
	released := make(chan []error)
	go func() {
		stuck.Wait(1)
		released <- stuck.Release()
	}()
	if _, err := f.Create("late"); !errors.Is(err, syscall.EIO) {
		t.Fatalf("got %v, want EIO", err)
	}
	if err := errors.Join(<-released...); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Stat("late"); err != nil {
		t.Errorf("the late Create has made no file: %v", err)
	}
}
