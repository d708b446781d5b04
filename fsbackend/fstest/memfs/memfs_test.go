package memfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	fstest.Run(t, func(*testing.T) fsbackend.FS { return New() })
}

// TestConformanceClone runs the tests of fstest on a file system that CrashClone has returned.
func TestConformanceClone(t *testing.T) {
	t.Parallel()
	fstest.Run(t, func(*testing.T) fsbackend.FS { return New().CrashClone(Some(1)) })
}

func create(t *testing.T, f *FS, name string) fsbackend.File {
	t.Helper()
	h, err := f.Create(name)
	must.Succeed(t, err)
	return h
}

func write(t *testing.T, h fsbackend.File, off int64, s string) {
	t.Helper()
	_, err := h.WriteAt([]byte(s), off)
	must.Succeed(t, err)
}

// read returns the content of a file, or "-" if it does not exist.
func read(t *testing.T, f *FS, name string) string {
	t.Helper()
	h, err := f.OpenRead(name)
	if errors.Is(err, syscall.ENOENT) {
		return "-"
	}
	must.Succeed(t, err)
	size, err := h.Size()
	must.Succeed(t, err)
	b := make([]byte, size)
	if _, err := h.ReadAt(b, 0); err != nil && err != io.EOF {
		t.Fatal(err)
	}
	must.Succeed(t, h.Close())
	return string(b)
}

// outcomes simulates crashes with many seeds. It returns every content that the file has
// afterwards, with how often it occurs. "-" stands for a missing file.
func outcomes(t *testing.T, f *FS, name string) map[string]int {
	t.Helper()
	got := make(map[string]int)
	for seed := range uint64(300) {
		got[read(t, f.CrashClone(Some(seed)), name)]++
	}
	return got
}

// wantOutcomes fails the test unless the crashes have resulted in exactly the contents in want. It
// changes the map "got".
func wantOutcomes(t *testing.T, got map[string]int, want ...string) {
	t.Helper()
	for _, w := range want {
		if got[w] == 0 {
			t.Errorf("no crash resulted in %.30q", w)
		}
		delete(got, w)
	}
	for g := range got {
		t.Errorf("unexpected result of a crash: %.30q", g)
	}
}

// TestCrashKeepsWhatWasSynced checks that a crash may lose a name or a write until it is synced,
// and never afterwards. In the expected contents, "-" stands for a missing file.
func TestCrashKeepsWhatWasSynced(t *testing.T) {
	t.Parallel()
	f := New()
	h := create(t, f, "a")
	write(t, h, 0, "one")
	must.Succeed(t, h.Datasync())
	wantOutcomes(t, outcomes(t, f, "a"), "-", "one") // the content is durable, but not the name
	must.Succeed(t, f.SyncDir(""))
	wantOutcomes(t, outcomes(t, f, "a"), "one")
	write(t, h, 0, "two")
	wantOutcomes(t, outcomes(t, f, "a"), "one", "two")
	if got := read(t, f.CrashClone(Nothing), "a"); got != "one" {
		t.Errorf("Nothing kept %q", got)
	}
	if got := read(t, f.CrashClone(Everything), "a"); got != "two" {
		t.Errorf("Everything kept %q", got)
	}
	must.Succeed(t, h.Sync())
	wantOutcomes(t, outcomes(t, f, "a"), "two")
}

// TestCrashKeepsAnySubset checks that any subset of the unsynced writes and truncations can survive
// a crash, in their original order.
func TestCrashKeepsAnySubset(t *testing.T) {
	t.Parallel()
	f := New()
	h := create(t, f, "a")
	write(t, h, 0, "....")
	must.Succeed(t, h.Datasync())
	must.Succeed(t, f.SyncDir(""))
	write(t, h, 0, "A")
	write(t, h, 2, "B")
	write(t, h, 0, "C")
	wantOutcomes(t, outcomes(t, f, "a"), "....", "A...", "..B.", "C...", "A.B.", "C.B.")
	// After a sync, the file is shortened and extended again. A crash may keep neither truncation,
	// the first, or both. The second alone changes nothing.
	must.Succeed(t, h.Datasync())
	must.Succeed(t, h.Truncate(2))
	must.Succeed(t, h.Truncate(4))
	wantOutcomes(t, outcomes(t, f, "a"), "C.B.", "C.", "C.\x00\x00")
}

// TestCrashTearsAtSectors checks that a crash can tear an unsynced write, but only at the
// boundaries of sectors.
func TestCrashTearsAtSectors(t *testing.T) {
	t.Parallel()
	f := New()
	h := create(t, f, "a")
	old := strings.Repeat("o", 2048)
	new := strings.Repeat("n", 1536)
	write(t, h, 0, old)
	must.Succeed(t, h.Datasync())
	must.Succeed(t, f.SyncDir(""))
	write(t, h, 256, new) // covers parts of sectors 0 and 3, and all of sectors 1 and 2
	torn := 0
	for got := range outcomes(t, f, "a") {
		if len(got) != len(old) {
			t.Fatalf("length %d, want %d", len(got), len(old))
		}
		// Cut the file at the ends of the write and at the boundaries of the sectors in between.
		pieces := []string{got[:256], got[256:512], got[512:1024], got[1024:1536], got[1536:1792], got[1792:]}
		for i, p := range pieces {
			isOld := p == strings.Repeat("o", len(p))
			isNew := p == strings.Repeat("n", len(p))
			wasWritten := i != 0 && i != 5
			valid := isOld || (wasWritten && isNew)
			if !valid {
				t.Fatalf("piece %d is torn inside a sector, or changed outside the write: %.20q", i, p)
			}
		}
		if s := got[256:1792]; strings.Contains(s, "o") && strings.Contains(s, "n") {
			torn++
		}
	}
	if torn < 5 {
		t.Errorf("only %d kinds of torn writes", torn)
	}
}

// TestCrashNames checks that a creation or removal is certain to survive a crash only when all
// directories on its path are synced. In the expected contents, "-" stands for a missing file.
func TestCrashNames(t *testing.T) {
	t.Parallel()
	f := New()
	must.Succeed(t, f.MkdirAll("d/e"))
	h := create(t, f, "d/e/a")
	write(t, h, 0, "x")
	must.Succeed(t, h.Sync())
	must.Succeed(t, f.SyncDir("d/e"))
	wantOutcomes(t, outcomes(t, f, "d/e/a"), "-", "x") // the names of the parents are not durable
	must.Succeed(t, f.SyncDir("d"))
	must.Succeed(t, f.SyncDir(""))
	wantOutcomes(t, outcomes(t, f, "d/e/a"), "x")
	must.Succeed(t, f.Remove("d/e/a"))
	wantOutcomes(t, outcomes(t, f, "d/e/a"), "-", "x")
	must.Succeed(t, f.SyncDir("d/e"))
	wantOutcomes(t, outcomes(t, f, "d/e/a"), "-")
}

// TestCrashRename checks that after a crash during a rename, the target has its old or its new
// content. The target is never missing.
func TestCrashRename(t *testing.T) {
	t.Parallel()
	f := New()
	for _, name := range []string{"a", "b"} {
		h := create(t, f, name)
		write(t, h, 0, name)
		must.Succeed(t, h.Sync())
	}
	must.Succeed(t, f.SyncDir(""))
	must.Succeed(t, f.Rename("a", "b"))
	got := make(map[string]int)
	for seed := range uint64(100) {
		g := f.CrashClone(Some(seed))
		got[read(t, g, "a")+read(t, g, "b")]++
	}
	// Either both files are as before, or "a" is missing ("-") and "b" has its content.
	wantOutcomes(t, got, "ab", "-a")
	must.Succeed(t, f.SyncDir(""))
	wantOutcomes(t, outcomes(t, f, "a"), "-")
}

func TestCrashSameSeedSameResult(t *testing.T) {
	t.Parallel()
	f := New()
	for i := range 50 {
		h := create(t, f, fmt.Sprint(i))
		write(t, h, 0, strings.Repeat(fmt.Sprint(i), 3000))
	}
	dump := func(g *FS) string {
		names, err := g.List("")
		must.Succeed(t, err)
		var b strings.Builder
		for _, n := range names {
			b.WriteString(n + "=" + read(t, g, n) + ";")
		}
		return b.String()
	}
	first := dump(f.CrashClone(Some(7)))
	if again := dump(f.CrashClone(Some(7))); again != first {
		t.Error("the same seed gave two results")
	}
	if other := dump(f.CrashClone(Some(8))); other == first {
		t.Error("two seeds gave the same result")
	}
}

// TestCloneIsApart checks that a file system and its CrashClone share neither locks nor later
// changes.
func TestCloneIsApart(t *testing.T) {
	t.Parallel()
	f := New()
	h := create(t, f, "a")
	write(t, h, 0, strings.Repeat("x", 9000))
	must.Succeed(t, h.Sync())
	must.Succeed(t, f.SyncDir(""))
	must.Succeed(t, h.Lock())
	g := f.CrashClone(Nothing)
	gh, err := g.Open("a")
	must.Succeed(t, err)
	must.Succeed(t, gh.Lock()) // locks do not survive a crash
	write(t, gh, 4000, "clone")
	write(t, h, 8000, "origin")
	must.Succeed(t, h.Truncate(8500))
	if a := read(t, f, "a"); strings.Contains(a, "clone") || len(a) != 8500 {
		t.Error("a write to the clone changed the original")
	}
	if b := read(t, g, "a"); strings.Contains(b, "origin") || len(b) != 9000 {
		t.Error("a write to the original changed the clone")
	}
	if g2 := g.CrashClone(Nothing); read(t, g2, "a") != strings.Repeat("x", 9000) {
		t.Error("the clone of a clone has lost durable data")
	}
}

// TestHooks checks that the hook of BeforeSync runs before a sync has any effect, and that of
// OnSync afterwards.
func TestHooks(t *testing.T) {
	t.Parallel()
	f := New()
	var log []string
	// note returns a hook that logs its call, with what a crash would leave of the file "a" at that
	// moment ("-" if it would be missing).
	note := func(when string) func(op, name string) {
		return func(op, name string) {
			log = append(log, fmt.Sprintf("%s %s %q %s", when, op, name, read(t, f.CrashClone(Nothing), "a")))
		}
	}
	f.BeforeSync(note("before"))
	f.OnSync(note("after"))
	h := create(t, f, "a")
	must.Succeed(t, f.SyncDir(""))
	write(t, h, 0, "1")
	must.Succeed(t, h.Datasync())
	write(t, h, 1, "2")
	must.Succeed(t, h.Sync())
	f.BeforeSync(nil)
	f.OnSync(nil)
	must.Succeed(t, h.Sync())
	want := []string{`before syncdir "" -`, `after syncdir "" `, `before datasync "a" `, `after datasync "a" 1`,
		`before sync "a" 1`, `after sync "a" 12`}
	if fmt.Sprint(log) != fmt.Sprint(want) {
		t.Errorf("got %q, want %q", log, want)
	}
}

// TestCapacity checks that SetCapacity refuses new pages but not overwrites, and that holes and
// removed files free their space.
func TestCapacity(t *testing.T) {
	t.Parallel()
	f := New()
	f.SetCapacity(64 << 10)
	h := create(t, f, "a")
	write(t, h, 0, strings.Repeat("x", 60<<10))
	_, err := h.WriteAt(make([]byte, 8<<10), 60<<10)
	if !errors.Is(err, syscall.ENOSPC) || !errors.Is(err, fault.NoSpace) {
		t.Errorf("write over the capacity: %v", err)
	}
	if err := h.Allocate(0, 128<<10); !errors.Is(err, fault.NoSpace) {
		t.Errorf("allocate over the capacity: %v", err)
	}
	write(t, h, 0, strings.Repeat("y", 60<<10)) // existing pages can be overwritten
	// A hole of 32 KiB makes room for the refused 8 KiB. Then 60 - 32 + 8 KiB are in use.
	must.Succeed(t, h.PunchHole(0, 32<<10))
	write(t, h, 60<<10, strings.Repeat("z", 8<<10))
	if got := f.Used(); got != 36<<10 {
		t.Errorf("used %d, want %d", got, 36<<10)
	}

	// A removed file frees its space only when it is closed.
	must.Succeed(t, f.Remove("a"))
	if got := f.Used(); got != 36<<10 {
		t.Errorf("the pages of an open file were freed: used %d", got)
	}
	must.Succeed(t, h.Close())
	if got := f.Used(); got != 0 {
		t.Errorf("used %d after the last file was removed", got)
	}
}

// TestFoldOldest checks that a file which is never synced uses limited memory for its changes, and
// still keeps all of them.
func TestFoldOldest(t *testing.T) {
	t.Parallel()
	f := New()
	h := create(t, f, "a")
	p := bytes.Repeat([]byte("p"), 1<<20)
	for i := range int64(80) {
		_, err := h.WriteAt(p, i<<20)
		must.Succeed(t, err)
	}
	if n := f.root.names["a"].bytes; n > maxSinceBytes {
		t.Errorf("%d bytes of unsynced changes in memory, want at most %d", n, maxSinceBytes)
	}
	if got := read(t, f.CrashClone(Everything), "a"); len(got) != 80<<20 || strings.Trim(got, "p") != "" {
		t.Error("content differs")
	}
}

// TestUsedProperty checks after each of many random operations that Used matches the pages of all
// files.
func TestUsedProperty(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	r := rand.New(rand.NewPCG(seed, 2))
	f := New()
	f.SetCapacity(1 << 20)
	open := map[string]fsbackend.File{}
	for range 3000 {
		name := fmt.Sprint(r.IntN(5))
		h := open[name]
		if h == nil {
			open[name] = create(t, f, name)
			continue
		}
		off := r.Int64N(300 << 10)
		n := 1 + r.Int64N(64<<10)
		switch r.IntN(6) {
		// Writes and allocations may exceed the capacity, so their errors are ignored.
		case 0, 1:
			_, _ = h.WriteAt(make([]byte, n), off)
		case 2:
			_ = h.Allocate(off, n)
		case 3:
			must.Succeed(t, h.PunchHole(off, n))
		case 4:
			must.Succeed(t, h.Truncate(off))
		case 5:
			_ = h.Datasync()
			if r.IntN(4) == 0 {
				must.Succeed(t, h.Close())
				must.Succeed(t, f.Remove(name))
				delete(open, name)
			}
		}
		var want int64
		for name := range open {
			in, err := f.Stat(name)
			must.Succeed(t, err)
			want += in.Alloc
		}
		if got := f.Used(); got != want || got > 1<<20 {
			t.Fatalf("SEED=%d: Used is %d, want %d", seed, got, want)
		}
	}
}

// BenchmarkWriteSync measures a write of 512 bytes and its sync, in a log of 64 MiB.
func BenchmarkWriteSync(b *testing.B) {
	f := New()
	h, err := f.Create("log")
	if err != nil {
		b.Fatal(err)
	}
	_ = h.Allocate(0, 64<<20)
	p := make([]byte, 512)
	b.ReportAllocs()
	for i := range b.N {
		const writesPerLog = 64 << 20 / 512
		_, _ = h.WriteAt(p, int64(i%writesPerLog)*512)
		_ = h.Datasync()
	}
}

// TestZeroesShareOnePage checks that zeroes count as used space, and take no memory.
func TestZeroesShareOnePage(t *testing.T) {
	t.Parallel()
	v := newView()
	want := make([]byte, 3*pageBytes)
	// Write three pages of zeroes, and then other bytes to the second page only.
	v.write(want, 0)
	v.write([]byte("abc"), pageBytes)
	v.write([]byte{0}, pageBytes+1)
	copy(want[pageBytes:], "a\x00c")
	got := make([]byte, len(want))
	v.read(got, 0)
	if !bytes.Equal(got, want) || v.pages != 3 || v.size != 3*pageBytes {
		t.Errorf("%d pages, %d bytes, and the second page begins with %q", v.pages, v.size, got[pageBytes:][:3])
	}
	if v.at(0) != &zeroPage || v.at(2) != &zeroPage || zeroPage != (page{}) {
		t.Error("the first and the last page are not the page of zeroes")
	}
}
