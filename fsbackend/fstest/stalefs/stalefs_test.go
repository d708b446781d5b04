package stalefs

import (
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest"
	"ostor/fsbackend/fstest/memfs"
)

// TestConformance checks that a single host which does no direct writes does not notice the cache.
func TestConformance(t *testing.T) {
	fstest.Run(t, func(*testing.T) fsbackend.FS { return New(memfs.New(), new(Cache)) })
}

// TestOldBytes checks which reads of two hosts return old data.
func TestOldBytes(t *testing.T) {
	shared := memfs.New()
	cacheA := new(Cache)
	cacheB := new(Cache)
	a, b := New(shared, cacheA), New(shared, cacheB)
	w, err := a.Create("f")
	if err != nil {
		t.Fatal(err)
	}
	put := func(write func([]byte, int64) (int, error), text string) {
		t.Helper()
		if _, err := write([]byte(text), 0); err != nil {
			t.Fatal(err)
		}
	}
	// see checks what a host reads from the file with the given kind of read.
	see := func(who string, fsys fsbackend.FS, readAt fsbackend.ReadFunc, want string) {
		t.Helper()
		f, err := fsys.OpenRead("f")
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		got := make([]byte, 3)
		if _, err := readAt(f, got, 0); err != nil || string(got) != want {
			t.Errorf("%s reads %q, %v; want %q", who, got, err, want)
		}
	}
	cached := fsbackend.ReadFunc(fsbackend.File.ReadAt)
	uncached := fsbackend.ReadFunc(fsbackend.File.ReadUncachedAt)

	// Host A writes. Host B keeps its old page until it reads past its cache.
	put(w.WriteAt, "one")
	see("A", a, cached, "one")
	see("B", b, cached, "one")
	put(w.WriteAt, "two")
	see("A", a, cached, "two")
	see("B, which had read it before,", b, cached, "one")
	see("B, past the cache,", b, uncached, "two")
	see("B, whose page was dropped,", b, cached, "two")

	// After a direct write, host A keeps its own old page until a reboot.
	put(func(p []byte, off int64) (int, error) { return fsbackend.WriteDirectAt(w, p, off) }, "six")
	see("A, after a direct write,", a, cached, "two")
	see("A, past the cache,", a, uncached, "six")
	see("A, whose page cannot be dropped,", a, cached, "two")
	if n := cacheA.StaleReads(); n != 2 {
		t.Errorf("A read %d old pages, want 2", n)
	}
	cacheA.Clear()
	see("A, after a reboot,", a, cached, "six")
}

// TestOld checks that a host which has read a file before sees the old content, until it reads past
// its cache.
func TestOld(t *testing.T) {
	shared := memfs.New()
	w, err := shared.Create("f")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.WriteAt([]byte("one"), 0); err != nil {
		t.Fatal(err)
	}
	earlier := shared.CrashClone(memfs.Everything)
	if _, err := w.WriteAt([]byte("two"), 0); err != nil {
		t.Fatal(err)
	}
	f, err := Old(shared, earlier).OpenRead("f")
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct {
		readAt fsbackend.ReadFunc
		want   string
	}{{fsbackend.File.ReadAt, "one"}, {fsbackend.File.ReadUncachedAt, "two"}, {fsbackend.File.ReadAt, "two"}} {
		got := make([]byte, 3)
		if _, err := c.readAt(f, got, 0); err != nil || string(got) != c.want {
			t.Errorf("read %d: %q, %v; want %q", i, got, err, c.want)
		}
	}
}
