package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestInvalidOptions checks that Open refuses options with which a store cannot work.
func TestInvalidOptions(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(o *Options){
		"no file system":    func(o *Options) { o.FS = nil },
		"no directory":      func(o *Options) { o.Dir = "" },
		"no owner":          func(o *Options) { o.Owner = nil },
		"no generation":     func(o *Options) { o.Owner = &fake.Owner{} },
		"short segments":    func(o *Options) { o.SegmentBytes = redolog.MinSegmentBytes - 1 },
		"negative log":      func(o *Options) { o.LogBytes = -1 },
		"negative memtable": func(o *Options) { o.MemtableBytes = -1 },
	} {
		o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
		spoil(&o)
		if _, err := Open(t.Context(), o); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: open: %v, want Invalid", name, err)
		}
	}
}

// TestGenerations opens a service that has no directory yet. Later owners have much higher
// generations, and find what was written before.
func TestGenerations(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	want := map[string]string{}
	for _, generation := range []uint64{1, 1000, 100_000, 100_001} {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: generation}))
		wantContents(t, s, want)
		key := fmt.Sprint(generation)
		mustUpdate(t, s, put(key, "1"))
		want[key] = "1"
		s.abandon()
	}
}

// TestUnreadableFiles makes each read of a recovery fail in turn. Open must fail too, and not start
// with only the records that it could read. It must not report the I/O error as damage.
func TestUnreadableFiles(t *testing.T) {
	t.Parallel()

	// There are four states to recover from. In the first, two owners were killed.
	killed, _ := killedOwners(t, 2)

	// In the second state, a clean stop has left a root, and the owner that inherited the files was
	// killed.
	closed := newFS(t)
	s := mustOpen(t, openOptions(closed, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustClose(t, s)
	s = mustOpen(t, openOptions(closed, &fake.Owner{Gen: 2, Prior: 1}))
	mustUpdate(t, s, put("a", "2"))
	s.abandon()

	// In the third state, the newest manifest is empty, as after a torn write.
	torn, _ := killedOwners(t, 1)
	if err := torn.MkdirAll(fsbackend.GenerationDir(testDir, 2)); err != nil {
		t.Fatal(err)
	}
	if _, err := torn.Create(fsbackend.GenerationDir(testDir, 2) + "/" + fsbackend.ManifestName); err != nil {
		t.Fatal(err)
	}

	// In the fourth state, there is nothing but a manifest.
	unused := newFS(t)
	if err := (&Manifest{Generation: 2, Home: 2, First: 1}).write(unused, testDir); err != nil {
		t.Fatal(err)
	}

	// Open each state without inheriting (prior 0) and with it, and let the nth read fail.
	for _, base := range []*memfs.FS{killed, closed, torn, unused} {
		for _, prior := range []uint64{0, 2} {
			for n := 0; ; n++ {
				under := base.CrashClone(memfs.Everything)
				// The recovery ends when the new manifest is written. So if that manifest does not
				// exist yet when the fault fires, the fault has hit the recovery.
				var recovers atomic.Bool
				f := faultfs.New(under, 1, faultfs.Rule{
					Ops:  faultfs.OpList | faultfs.OpOpen | faultfs.OpRead | faultfs.OpSize | faultfs.OpSync,
					Skip: n, Count: 1,
					Then: func() {
						_, err := under.Stat(fsbackend.GenerationDir(testDir, 3) + "/" + fsbackend.ManifestName)
						recovers.Store(errors.Is(err, fs.ErrNotExist))
					}})
				s, err := Open(t.Context(), openOptions(f, &fake.Owner{Gen: 3, Prior: prior}))
				if s != nil {
					s.abandon()
				}
				// If the fault came later or not at all, all reads of the recovery have been tried.
				if !recovers.Load() {
					if n < 5 {
						t.Errorf("only %d reads", n)
					}
					break
				}
				if err == nil || errors.Is(err, fault.Corrupt) {
					t.Errorf("prior generation %d, read %d failed: open: %v", prior, n, err)
				}
			}
		}
	}
}

// TestLostHome removes the directory of generation 1 after generation 2 has inherited it. The
// service must not start empty.
func TestLostHome(t *testing.T) {
	t.Parallel()
	fsys, _ := killedOwners(t, 1)
	mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 2, Prior: 1})).abandon()
	home := fsbackend.GenerationDir(testDir, 1)
	names, err := fsys.List(home)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := fsys.Remove(home + "/" + name); err != nil {
			t.Fatal(err)
		}
	}
	if err := fsys.Remove(home); err != nil {
		t.Fatal(err)
	}

	// Open must fail both without inheriting (prior 0) and with it, and Inspect must report the
	// damage.
	for _, prior := range []uint64{0, 2} {
		if s, err := Open(t.Context(), openOptions(fsys, &fake.Owner{Gen: 3, Prior: prior})); err == nil {
			t.Errorf("prior generation %d: open went well, with %v", prior, contents(t, s))
		}
	}
	damage := 0
	if _, err := Inspect(t.Context(), fsys, testDir, nil, func(error) { damage++ }); err != nil || damage != 1 {
		t.Errorf("inspect: %v, %d damages", err, damage)
	}
}

// TestLostLog has a generation without a log. That is damage if the generation has files that are
// only created after a log.
func TestLostLog(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]error{
		reserveName: fault.Corrupt, "tree-001": fault.Corrupt, "pool-1": fault.Corrupt, fsbackend.OwnerName: nil,
	} {
		fsys := newFS(t)
		m := Manifest{Generation: 1, Home: 1, First: 1}
		if err := m.write(fsys, testDir); err != nil {
			t.Fatal(err)
		}
		if _, err := fsys.Create(fsbackend.GenerationDir(testDir, 1) + "/" + name); err != nil {
			t.Fatal(err)
		}
		var damage []error
		collect := func(err error) { damage = append(damage, err) }
		_, err := Inspect(t.Context(), fsys, testDir, nil, collect)
		// errors.Is with a nil target holds only if there is no damage at all.
		if err != nil || !errors.Is(errors.Join(damage...), want) {
			t.Errorf("%s: inspect: %v, damage %v", name, err, damage)
		}
		s, err := Open(t.Context(), openOptions(fsys, &fake.Owner{Gen: 2}))
		if !errors.Is(err, want) {
			t.Errorf("%s: open: %v, want %v", name, err, want)
		}
		if err == nil {
			s.abandon()
		}
	}
}

// TestKilledWithoutLog has an owner that inherits the files of the previous generation, but uses
// another segment size. So it removes the old segments. It is killed before it has created new
// segments. Nothing is lost, because all records are in the tree.
func TestKilledWithoutLog(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustClose(t, s)

	// Generation 2 removes the old segments, but fails to create a new one.
	f := faultfs.New(fsys, 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "log-*"})
	o := smallOptions(f, &fake.Owner{Gen: 2, Prior: 1})
	o.SegmentBytes *= 2
	if s, err := Open(t.Context(), o); err == nil {
		s.abandon()
	}
	if logs := logsOf(t, fsys); len(logs) > 0 {
		t.Fatalf("there are %d segments, so the test tests nothing", len(logs))
	}

	// A directory with a root but no log is not damaged.
	if _, err := Inspect(t.Context(), fsys, testDir, nil, func(err error) { t.Error("inspect:", err) }); err != nil {
		t.Error(err)
	}
	s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 3}))
	wantContents(t, s, map[string]string{"a": "1"})
	mustClose(t, s)
}

// TestBeginAfterUnusedSegments inherits a log whose segments have no record. Begin must write a
// record, or the next owner concludes that the log was lost.
func TestBeginAfterUnusedSegments(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		synctest.Wait() // wait until the log has created its segments
		mustClose(t, s)
		if len(logsOf(t, fsys)) == 0 {
			t.Fatal("there is no segment")
		}

		// The log has no record. So Open must fail if Options.Served says that generation 1 has
		// served.
		served := smallOptions(fsys.CrashClone(memfs.Everything), &fake.Owner{Gen: 2})
		served.Served = 1
		if _, err := Open(t.Context(), served); !errors.Is(err, fault.Corrupt) {
			t.Errorf("open after the log was lost: %v, want Corrupt", err)
		}

		// Generation 2 calls Begin, which writes a record. So the next owner starts even though
		// Options.Served says that generation 2 has served.
		s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 2, Prior: 1}))
		if err := s.Begin(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.abandon()
		o := smallOptions(fsys, &fake.Owner{Gen: 3})
		o.Served = 2
		mustClose(t, mustOpen(t, o))
	})
}

// TestRootsChange changes the ring of roots after the recovery has read the newest root. If the
// ring then looks older, Open must succeed, because the manifest has the root too. If the ring is
// newer, another process is still writing, and Open must fail.
func TestRootsChange(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	roots := fsbackend.GenerationDir(testDir, 1) + "/" + rootsName
	var rings [2][]byte // the file of the roots after the first and after the second checkpoint
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 1}))
		for i := range rings {
			mustLog(t, s, put(fmt.Sprint("k", i), "1"))
			if err := s.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
			rings[i] = readFile(t, fsys, roots)
		}
		s.abandon()
	})

	// Recovery reads the version of the roots file that is in rings[first]. When the new manifest
	// is synced, the test overwrites the file with the other version.
	for first, want := range []error{fault.Corrupt, nil} {
		c := fsys.CrashClone(memfs.Everything)
		show := func(ring []byte) {
			f, err := c.Open(roots)
			if err == nil {
				_, err = f.WriteAt(ring, 0)
			}
			if err != nil {
				t.Error(err)
			}
		}
		show(rings[first])
		c.BeforeSync(func(_, name string) {
			if strings.HasSuffix(name, "/"+fsbackend.ManifestName) {
				show(rings[1-first])
			}
		})
		s, err := Open(t.Context(), openOptions(c, &fake.Owner{Gen: 2, Prior: 1}))
		if !errors.Is(err, want) {
			t.Errorf("first ring %d: open: %v, want %v", first, err, want)
		}
		if err == nil {
			wantUpdates(t, s, 2, "older ring")
			s.abandon()
		}
	}
}

// TestCheckpointAfterOpen opens a store whose log is longer than the new options allow. A
// checkpoint must begin without an update, or the next recovery takes long, too.
func TestCheckpointAfterOpen(t *testing.T) {
	t.Parallel()
	fsys, n := killedOwners(t, 4)
	synctest.Test(t, func(t *testing.T) {
		o := openOptions(fsys, &fake.Owner{Gen: 5})
		o.LogBytes = 64 << 10
		s := mustOpen(t, o)
		synctest.Wait()
		if s.Stats().Checkpoints == 0 {
			t.Error("no checkpoint")
		}
		wantUpdates(t, s, n, "after a checkpoint")
		mustClose(t, s)
	})
}

// TestRightEndsInTheEnd makes the owner lose its right to write just when Open has created its last
// file, the reserve. Open must not return a store.
func TestRightEndsInTheEnd(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	own := &fake.Owner{Gen: 1}
	fsys.BeforeSync(func(_, name string) {
		if strings.HasSuffix(name, "/"+reserveName) {
			own.Lose()
		}
	})
	if _, err := Open(t.Context(), openOptions(fsys, own)); !errors.Is(err, fault.Stale) {
		t.Errorf("open: %v, want Stale", err)
	}
}

// TestOpenEnds calls Open with a cancelled context. Open must fail without writing a manifest, and
// without ending the ownership.
func TestOpenEnds(t *testing.T) {
	t.Parallel()
	fsys, _ := killedOwners(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	own := &fake.Owner{Gen: 2}
	if _, err := Open(ctx, openOptions(fsys, own)); !errors.Is(err, context.Canceled) || own.Failure() != nil {
		t.Errorf("open: %v; the owner was told %v", err, own.Failure())
	}
	if _, err := ReadManifest(fsys, testDir, 2); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the owner wrote a manifest: %v", err)
	}
}

// TestMarkDisappears has a former owner that replaces its high-water mark while the next owner
// syncs the old files. The missing file must not make Open fail.
func TestMarkDisappears(t *testing.T) {
	t.Parallel()
	fsys, n := killedOwners(t, 1)
	if _, err := fsys.Create(fsbackend.GenerationDir(testDir, 1) + "/" + highWaterName(1)); err != nil {
		t.Fatal(err)
	}
	f := faultfs.New(fsys, 1, faultfs.Rule{Ops: faultfs.OpOpen, Name: "durable-*", Err: fs.ErrNotExist})
	s := mustOpen(t, openOptions(f, &fake.Owner{Gen: 2}))
	if f.Fired() == 0 {
		t.Error("the mark was not opened, so the test tests nothing")
	}
	wantUpdates(t, s, n, "without the mark")
	s.abandon()
}

// TestSweptStaysAway has volatile entries that a checkpoint has stored elsewhere. Their records are
// still in the log. A recovery must not bring them back.
func TestSweptStaysAway(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 1}))
		mustLog(t, s, put("!a", "1"))
		mustLog(t, s, put("!b", "1"))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		mustLog(t, s, put("!c", "1"))
		s.abandon()
	})
	want := map[string]string{"!c": "1"}
	// Recover twice: first as an owner that inherits the files, and then as one that does not
	// (prior 0).
	for _, prior := range []uint64{1, 0} {
		c := fsys.CrashClone(memfs.Everything)
		s := mustOpen(t, openOptions(c, &fake.Owner{Gen: 2, Prior: prior}))
		if got := contents(t, s); !maps.Equal(got, want) {
			t.Errorf("prior generation %d: %v, want %v", prior, got, want)
		}
		s.abandon()
	}
}

// TestRecordIsNoBatch checks that Open reports damage for a valid log record whose payload is not a
// batch.
func TestRecordIsNoBatch(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 1}))
		mustLog(t, s, put("a", "1"))
		mustAppend(t, s, junk{})
		s.abandon()
	})
	if _, err := Open(t.Context(), openOptions(fsys, &fake.Owner{Gen: 2})); !errors.Is(err, fault.Corrupt) {
		t.Errorf("open: %v, want Corrupt", err)
	}
}
