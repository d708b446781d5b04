package store

import (
	"errors"
	"strings"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestServed checks that a directory is damaged, not empty, when it lacks the manifest or the log
// of a generation that has served.
func TestServed(t *testing.T) {
	t.Parallel()

	// Make the states to start from: killed, unused and idle.
	fsys := newFS(t)
	first := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	if err := first.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustUpdate(t, first, put("a", "1"))
	killed := fsys.CrashClone(memfs.Everything)
	unused := fsys.CrashClone(memfs.Everything) // in this copy, generation 2 ends before it serves
	mustOpen(t, smallOptions(unused, &fake.Owner{Gen: 2})).abandon()
	mustClose(t, first)

	// Generation 2 inherits the files. It uses another segment size, so that it removes the old
	// segments.
	inherits := func(fsys fsbackend.FS) Options {
		o := smallOptions(fsys, &fake.Owner{Gen: 2, Prior: 1})
		o.SegmentBytes = 128 << 10
		o.Served = 1
		return o
	}
	second := mustOpen(t, inherits(fsys))
	if err := second.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	idle := fsys.CrashClone(memfs.Everything) // generation 2 has served, but has changed nothing
	mustClose(t, second)

	any := func(string) bool { return true }
	isLog := func(name string) bool {
		_, ok := redolog.ParseSegmentName(name)
		return ok
	}
	for _, tc := range []struct {
		name   string
		from   *memfs.FS
		served uint64                 // the value of Options.Served
		remove func(name string) bool // selects the files of generation 1 that are lost
		want   error
	}{
		{"whole", killed, 1, nil, nil},
		{"whole, and nothing was written", idle, 2, nil, nil},
		{"whole, and a later generation has not served", unused, 1, nil, nil},
		{"all files", killed, 1, any, fault.Corrupt},
		{"all but the manifest", killed, 1, func(name string) bool { return name != fsbackend.ManifestName },
			fault.Corrupt},
		{"the log", killed, 1, isLog, fault.Corrupt},
		{"the segment in use", killed, 1, func(name string) bool { return name == redolog.SegmentName(1) },
			fault.Corrupt},
		{"an older copy", killed, 2, nil, fault.Corrupt},
		{"the directory that generation 2 continues", idle, 2, any, fault.Corrupt},
		{"all files, nothing known", killed, 0, any, nil},
	} {
		fsys := tc.from.CrashClone(memfs.Everything)
		dir := fsbackend.GenerationDir(testDir, 1)
		names, err := fsys.List(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if tc.remove != nil && tc.remove(name) {
				if err := fsys.Remove(dir + "/" + name); err != nil {
					t.Fatal(err)
				}
			}
		}
		_ = fsys.Remove(dir) // fails unless all files were removed
		o := smallOptions(fsys, &fake.Owner{Gen: 3})
		o.Served = tc.served
		s, err := Open(t.Context(), o)
		wrongMessage := err != nil && !strings.Contains(err.Error(), "has served")
		if !errors.Is(err, tc.want) || wrongMessage {
			t.Errorf("%s: %v, want %v", tc.name, err, tc.want)
		}
		if err != nil {
			continue
		}
		if got := contents(t, s); tc.remove == nil && got["a"] != "1" {
			t.Errorf("%s: %q", tc.name, got)
		}
		mustClose(t, s)
	}
}

// TestServedUnreadable checks that an I/O error of the mount is not reported as a lost log.
func TestServedUnreadable(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	s.abandon()
	o := smallOptions(faultfs.New(fsys, 1, faultfs.Rule{Ops: faultfs.OpList}), &fake.Owner{Gen: 2})
	o.Served = 1
	if err := o.checkServed(&Manifest{Generation: 1, Home: 1}); err == nil || errors.Is(err, fault.Corrupt) {
		t.Errorf("got %v", err)
	}
}
