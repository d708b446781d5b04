//go:build linux

package fusesim

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ostor/fsbackend"
	"ostor/internal/testkit/must"
)

// setReplicas sets the attribute replicas of a directory, which new files in it inherit.
func setReplicas(t *testing.T, dir, value string) {
	t.Helper()
	if err := unix.Setxattr(dir, attrPrefix+"replicas", []byte(value), 0); err != nil {
		if errors.Is(err, unix.EOPNOTSUPP) {
			t.Skip("no extended attributes below the test's directory")
		}
		t.Fatal(err)
	}
}

// storeWorld returns a cluster with n hosts and n directories in Options.Stores. Its directory "d"
// has the given value of the attribute replicas. The returned function counts the copies of all
// files.
func storeWorld(t *testing.T, n int, replicas string) (*world, func() int) {
	t.Helper()
	o := Options{PowerCuts: true}
	for i := range n {
		o.Stores = append(o.Stores, fmt.Sprint("store", i))
	}
	w := newWorld(t, n, o)
	must.Succeed(t, w.hosts[0].MkdirAll("d"))
	setReplicas(t, filepath.Join(w.root, "host0", "d"), replicas)
	must.Succeed(t, w.hosts[0].SyncDir(""))
	return w, func() int {
		all, err := filepath.Glob(filepath.Join(w.root, "store*", "*"))
		must.Succeed(t, err)
		return len(all)
	}
}

// TestThreeCopiesSurviveTheLossOfTwo has a file with three copies, of which a write needs one. The
// file must stay readable and writable when two copies are lost, and Mend must replace them.
func TestThreeCopiesSurviveTheLossOfTwo(t *testing.T) {
	t.Parallel()
	// Four hosts and four directories for copies. "3:1" asks for three copies, of which a write
	// needs one.
	w, count := storeWorld(t, 4, "3:1")
	content := strings.Repeat("three copies ", 50)
	must.Succeed(t, w.hosts[0].MkdirAll("d/sub")) // the subdirectory inherits the attribute replicas
	h := w.file(0, "d/sub/f", content)
	if got := count(); got != 3 {
		t.Fatalf("%d copies, want 3", got)
	}
	var withCopy []int // indexes of the directories in Options.Stores that have a copy
	for i := range 4 {
		if m, _ := filepath.Glob(filepath.Join(w.root, fmt.Sprint("store", i), "*")); len(m) == 1 {
			withCopy = append(withCopy, i)
		}
	}
	// The data is only in the copies. The file in the source directory must have no letter of it.
	if b, err := os.ReadFile(filepath.Join(w.root, "source", "d/sub/f")); err != nil || bytes.ContainsRune(b, 't') {
		t.Errorf("the source contains data of the file: %v", err)
	}
	w.do(Request{Do: "lose", Store: withCopy[0]})
	w.do(Request{Do: "lose", Store: withCopy[1]})
	// The first argument of w.want is the host that reads.
	w.want(1, "d/sub/f", content)
	w.put(h, "THREE", 0)
	must.Succeed(t, h.Datasync())
	content = "THREE" + content[5:]
	w.want(2, "d/sub/f", content)

	var m mended
	must.Succeed(t, w.ctl.Do(Request{Do: "mend", Store: withCopy[0]}, &m))
	// Mend makes one copy in the replaced directory, and one in the directory that never had a
	// copy.
	if m.Copies != 2 || m.Lost != 0 {
		t.Errorf("mended %+v, want 2 copies", m)
	}

	// The new copies are enough when the last original one is lost.
	w.do(Request{Do: "lose", Store: withCopy[2]})
	w.want(3, "d/sub/f", content)
	w.put(h, "again", 0) // open files continue to work
	w.want(0, "d/sub/f", "again"+content[5:])

	must.Succeed(t, errors.Join(h.Close(), w.hosts[0].Remove("d/sub/f"), w.hosts[0].SyncDir("d/sub")))
	// The kernel closes files a little later, so wait for the copies to go.
	for deadline := time.Now().Add(time.Minute); count() > 0; {
		if time.Now().After(deadline) {
			t.Fatalf("%d copies of a removed file still exist", count())
		}
	}
}

// TestLossOfEveryCopyIsAnError checks that a write fails with fewer copies than it needs, that a
// read fails without any copy, and that Mend counts such files as lost.
func TestLossOfEveryCopyIsAnError(t *testing.T) {
	t.Parallel()
	w, _ := storeWorld(t, 3, "2:2") // two copies, and a write needs both
	h := w.file(0, "d/f", "x")
	one := write(t, w.hosts[0], "single", "one copy") // the root has no attribute, so this file has one copy
	w.do(Request{Do: "lose", Store: 0})
	w.do(Request{Do: "lose", Store: 1})
	if _, err := h.WriteAt([]byte("y"), 0); !errors.Is(err, syscall.EIO) {
		t.Errorf("a write with fewer than two copies: %v, want EIO", err)
	}
	w.do(Request{Do: "lose", Store: 2})
	for _, f := range []fsbackend.File{h, one} {
		if _, err := f.ReadAt(make([]byte, 1), 0); !errors.Is(err, syscall.EIO) {
			t.Errorf("a read without any copy: %v, want EIO", err)
		}
	}
	var m mended
	must.Succeed(t, w.ctl.Do(Request{Do: "mend", Store: 0}, &m))
	if m.Lost != 2 {
		t.Errorf("mend found %d files without a copy, want 2", m.Lost)
	}
}

// TestReadRepairs checks that a read repairs a damaged copy from the other two. If there are only
// two copies and they differ, the read must return an error.
func TestReadRepairs(t *testing.T) {
	t.Parallel()
	// Each file in the directory "d" gets three copies, one in each of the three stores.
	w, _ := storeWorld(t, 3, "3")
	clean := strings.Repeat("c", 900)
	w.file(0, "d/f", clean)
	w.do(Request{Do: "flip", Name: "d/f", Store: 1, Bits: 5, Seed: 2})
	// copyOf returns the content of the only file in a directory of Options.Stores.
	copyOf := func(store int) string {
		m, err := filepath.Glob(filepath.Join(w.root, fmt.Sprint("store", store), "*"))
		must.Succeed(t, err)
		b, err := os.ReadFile(m[0])
		must.Succeed(t, err)
		return string(b)
	}
	if copyOf(1) == clean {
		t.Fatal("the copy is not damaged")
	}
	w.want(2, "d/f", clean)
	if copyOf(1) != clean {
		t.Error("the read did not repair the copy")
	}
	var st Status
	must.Succeed(t, w.ctl.Do(Request{Do: "status"}, &st))
	if len(st.Stores) != 3 || st.Stores[0].Repaired == 0 {
		t.Errorf("status of the stores: %+v", st.Stores)
	}

	// With one copy lost and one damaged, there is no majority.
	w.do(Request{Do: "lose", Store: 0})
	w.do(Request{Do: "flip", Name: "d/f", Store: 1, Bits: 5, Seed: 2})
	h, err := w.hosts[0].OpenRead("d/f")
	must.Succeed(t, err)
	defer func() { _ = h.Close() }()
	if _, err := h.ReadAt(make([]byte, 900), 0); !errors.Is(err, syscall.EIO) {
		t.Errorf("two copies that differ: %v, want EIO", err)
	}
}

// TestAttributes checks which values of the attributes user.vstorage.* are accepted, and that a new
// directory inherits them.
func TestAttributes(t *testing.T) {
	t.Parallel()
	// The cluster has three stores, so there is no room for four replicas.
	w, _ := storeWorld(t, 3, "2")
	dir := filepath.Join(w.root, "host1", "d")
	for value, want := range map[string]error{
		"replicas=3:2":          nil,
		"replicas=4":            syscall.ENOSPC,
		"replicas=0":            syscall.EINVAL,
		"replicas=2:3":          syscall.EINVAL,
		"replicas=x":            syscall.EINVAL,
		"failure-domain=host":   nil,
		"failure-domain=planet": syscall.EINVAL,
		"tier=0":                nil,
		"tier=4":                syscall.EINVAL,
		"color=red":             syscall.EINVAL,
	} {
		name, v, _ := strings.Cut(value, "=")
		if err := unix.Setxattr(dir, attrPrefix+name, []byte(v), 0); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", value, err, want)
		}
	}
	must.Succeed(t, w.hosts[0].MkdirAll("d/x"))
	for name, want := range map[string]string{"replicas": "3:2", "failure-domain": "host", "tier": "0"} {
		b := make([]byte, 20)
		n, err := unix.Getxattr(filepath.Join(w.root, "host2", "d/x"), attrPrefix+name, b)
		if err != nil || string(b[:n]) != want {
			t.Errorf("inherited %s is %q, %v, want %q", name, b[:max(n, 0)], err, want)
		}
	}
}

// TestPowerCutWithStores checks that a power cut undoes unsynced changes in all copies.
func TestPowerCutWithStores(t *testing.T) {
	t.Parallel()
	w, _ := storeWorld(t, 3, "3")
	h := w.file(0, "d/f", "durable")
	w.put(h, "volatile", 3)
	w.power(AllHosts, KeepNothing, 1)
	w.want(0, "d/f", "durable")
}
