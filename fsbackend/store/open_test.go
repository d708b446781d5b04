package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// openOptions returns options with small segments and large memtables, so that records stay in the
// log. The size of a segment is deliberately odd, so the store has to round it.
func openOptions(fsys fsbackend.FS, o Owner) Options {
	opts := smallOptions(fsys, o)
	opts.SegmentBytes = 16<<10 + 1000
	opts.LogBytes = 4 << 20
	opts.MemtableBytes = 4 << 20
	return opts
}

// mustLog updates a store in a bubble of synctest, so that the record stays in the log. It first
// waits until the log has a free segment, because otherwise the update would begin a checkpoint.
func mustLog(t *testing.T, s *Store, fn func(*Tx) error) {
	t.Helper()
	synctest.Wait()
	mustUpdate(t, s, fn)
}

// killedOwners returns the files of a store that has had the given number of owners, which were all
// killed. Each owner has left four records in its log. n is the number of updates, whose keys are
// k0, k1 and so on.
func killedOwners(t *testing.T, owners uint64) (fsys *memfs.FS, n int) {
	t.Helper()
	fsys = newFS(t)
	synctest.Test(t, func(t *testing.T) {
		for generation := range owners {
			s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: generation + 1}))
			for range 4 {
				mustLog(t, s, put(fmt.Sprint("k", n), strings.Repeat("v", 4000)))
				n++
			}
			s.abandon()
		}
	})
	return fsys, n
}

// TestOpenFails makes each I/O operation of Open fail in turn. The records are in the logs of two
// generations. Generation 3 opens the store, with and without inheriting the files of generation 2.
// The next owner must find all records in any case.
func TestOpenFails(t *testing.T) {
	t.Parallel()
	base, n := killedOwners(t, 2)
	// With prior 0, generation 3 inherits nothing.
	for _, prior := range []uint64{0, 2} {
		var under *memfs.FS
		fresh := func() fsbackend.FS {
			under = base.CrashClone(memfs.Everything)
			return under
		}
		hit := faultfs.Each(faultfs.All, fresh, func(f *faultfs.FS, op int) {
			when := fmt.Sprintf("prior generation %d, operation %d failed", prior, op)
			s, err := Open(t.Context(), openOptions(f, &fake.Owner{Gen: 3, Prior: prior}))
			if err == nil {
				f.Clear()
				if f.Fired() == 0 { // after a fault, the store may fail at any time
					wantUpdates(t, s, n, when)
				}
				s.abandon()
			} else if f.Fired() == 0 || errors.Is(err, fault.Corrupt) { // an I/O error must not count as damage
				t.Errorf("%s: %v", when, err)
			}
			s = mustOpen(t, openOptions(under, &fake.Owner{Gen: 4}))
			wantUpdates(t, s, n, when+", next owner")
			s.abandon()
		})
		if hit < 20 {
			t.Errorf("only %d operations", hit)
		}
	}
}

// TestInherit lets an owner continue the files of the previous generation. The log's segments must
// not be reused before their records are in the tree.
func TestInherit(t *testing.T) {
	t.Parallel()
	for prior := uint64(1); prior <= 2; prior++ {
		fsys, n := killedOwners(t, prior)
		first := uint64(n + 1) // LSN of the first record of the inheriting owner
		synctest.Test(t, func(t *testing.T) {
			s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: prior + 1, Prior: prior}))
			if err := s.Begin(t.Context()); err != nil || s.Stats().Updates != 0 {
				t.Errorf("begin: %v, %d updates; want none, because there is a log", err, s.Stats().Updates)
			}
			// Write more records to the log. No checkpoint may move them to the tree.
			for range 4 {
				synctest.Wait()
				mustUpdate(t, s, put(fmt.Sprint("k", n), strings.Repeat("v", 4000)))
				n++
			}
			if s.Stats().Checkpoints != 0 {
				t.Error("there was a checkpoint, so the test has tested nothing")
			}
			s.abandon()
		})

		// The manifest must name the inherited generation as the home, and seal none of its
		// segments.
		m, err := ReadManifest(fsys, testDir, prior+1)
		hasSealed := err == nil && len(m.Sealed) > 0
		wantSealed := prior > 1 // only generations before the inherited home are sealed
		if err != nil || m.Home != prior || m.First != first || hasSealed != wantSealed {
			t.Fatalf("manifest %+v, %v", m, err)
		}
		for _, seg := range m.Sealed {
			if seg.Header.Home == prior {
				t.Errorf("the manifest seals %s, which the owner continues to use", seg.Name())
			}
		}

		// The next owner must find the records of all generations.
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: prior + 2}))
		wantUpdates(t, s, n, "after a kill")
		s.abandon()
	}
}

// killedBefore is an owner whose predecessor was killed. It knows that the predecessor was
// generation 1, but may not inherit its files.
type killedBefore struct{ *fake.Owner }

func (killedBefore) Inherits() (prior uint64, ok bool) { return 1, false }

// TestInheritOnlyTheLast checks two cases in which an owner must write to a directory of its own.
// In the first, the owner may not inherit. In the second, it may inherit from generation 1, but
// generation 2 has written since then.
func TestInheritOnlyTheLast(t *testing.T) {
	t.Parallel()
	killed, _ := killedOwners(t, 1)
	next := mustOpen(t, openOptions(killed, killedBefore{&fake.Owner{Gen: 2}}))
	if next.Home() != 2 {
		t.Errorf("after a kill: home %d, want 2", next.Home())
	}
	next.abandon()
	fsys, n := killedOwners(t, 2)
	s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 3, Prior: 1}))
	if s.Home() != 3 {
		t.Errorf("home %d, want 3", s.Home())
	}
	wantUpdates(t, s, n, "generation 3")
	s.abandon()
}

// TestSealSyncs has a record that the former owner has written but not synced. The new owner serves
// that record, so it must sync it: the record must survive a power cut.
func TestSealSyncs(t *testing.T) {
	t.Parallel()
	fsys, n := killedOwners(t, 2)
	f := faultfs.New(fsys, 1)
	s := mustOpen(t, openOptions(f, &fake.Owner{Gen: 3}))
	for range 4 { // the fourth update begins the second segment
		mustUpdate(t, s, put(fmt.Sprint("k", n), strings.Repeat("v", 4000)))
		n++
	}

	// The last record is written, but its sync fails.
	f.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Name: "log-*"})
	if err := s.Update(t.Context(), put(fmt.Sprint("k", n), "")); err == nil {
		t.Error("an update without a sync went well")
	}
	n++
	s.abandon()

	// A new owner that cannot sync the old log must not start.
	f.Clear()
	f.Add(faultfs.Rule{Ops: faultfs.OpSync, Name: "log-*", Count: 1})
	if _, err := Open(t.Context(), openOptions(f, &fake.Owner{Gen: 4})); err == nil {
		t.Error("open went well, although a log could not be synced")
	}

	// Generation 5 must find the record, and so must generation 6 after a power cut.
	for generation := uint64(5); generation < 7; generation++ {
		s = mustOpen(t, openOptions(fsys, &fake.Owner{Gen: generation}))
		wantUpdates(t, s, n, fmt.Sprint("generation ", generation))
		s.abandon()
		fsys = fsys.CrashClone(memfs.Nothing)
	}
}

// TestOpenFindsDamage damages the log of a killed owner. Open and Inspect must report the damage,
// and not treat the readable records as the whole log.
func TestOpenFindsDamage(t *testing.T) {
	t.Parallel()
	fsys, _ := killedOwners(t, 2)
	in, err := Inspect(t.Context(), fsys, testDir, nil, func(err error) { t.Error(err) })
	if err != nil || len(in.Files) < 2 {
		t.Fatalf("%d segments, %v", len(in.Files), err)
	}
	// The variable "first" is the first segment of generation 2. Offset 5000 lies in the first
	// record of a segment.
	first := in.Segments[slices.IndexFunc(in.Segments, func(s redolog.Segment) bool { return s.Header.Home == 2 })]
	for name, spoil := range map[string]func(c *memfs.FS) error{
		"last record of the first segment":  func(c *memfs.FS) error { return c.Flip(first.Name(), first.End-1000, 1) },
		"first record of the first segment": func(c *memfs.FS) error { return c.Flip(first.Name(), 5000, 1) },
		"record of the generation before":   func(c *memfs.FS) error { return c.Flip(in.Segments[0].Name(), 5000, 1) },
		"no first segment":                  func(c *memfs.FS) error { return c.Remove(first.Name()) },
		"no log": func(c *memfs.FS) (err error) {
			for _, seg := range in.Files {
				err = errors.Join(err, c.Remove(seg.Name()))
			}
			return err
		},
	} {
		c := fsys.CrashClone(memfs.Everything)
		if err := spoil(c); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(t.Context(), openOptions(c, &fake.Owner{Gen: 3})); !errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: open: %v, want Corrupt", name, err)
		}
		var damage error
		if _, err := Inspect(t.Context(), c, testDir, nil, func(err error) { damage = err }); err != nil ||
			!errors.Is(damage, fault.Corrupt) {
			t.Errorf("%s: inspect: %v, damage %v, want Corrupt", name, err, damage)
		}
	}
}

// TestUnreadableRoots checks that Open fails when the ring of roots cannot be read. Open must not
// fall back to an older root, which would lack the records whose log was recycled.
func TestUnreadableRoots(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustClose(t, s)
	for _, op := range []faultfs.Op{faultfs.OpOpen, faultfs.OpRead} {
		f := faultfs.New(fsys, 1, faultfs.Rule{Ops: op, Name: "roots"})
		if _, err := Open(t.Context(), smallOptions(f, &fake.Owner{Gen: 2})); !errors.Is(err, syscall.EIO) ||
			fault.KindOf(err) != fault.Unavailable {
			t.Errorf("operation %d: open: %v", op, err)
		}
	}
}

// TestCloseFails makes a write or sync fail while the store closes. Close must return an error, and
// must report the failure to the owner, so that it leaves no release. After a clean release, the
// next owner would rely on the files.
func TestCloseFails(t *testing.T) {
	t.Parallel()
	for _, rule := range []faultfs.Rule{
		{Ops: faultfs.OpDatasync, Name: "log-*"}, {Ops: faultfs.OpWrite, Name: "log-*"},
		{Ops: faultfs.OpWrite, Name: "tree-*"}, {Ops: faultfs.OpDatasync, Name: "roots"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := faultfs.New(newFS(t), 1)
			own := &fake.Owner{Gen: 1}
			o := smallOptions(f, own)
			o.LazyDelay = time.Hour
			s := mustOpen(t, o)
			mustUpdate(t, s, put("a", "1"))
			synctest.Wait()
			if err := s.UpdateLazy(t.Context(), put("b", "2")); err != nil {
				t.Fatal(err)
			}
			f.Add(rule)
			err := s.Close(t.Context())
			if err == nil || own.Failure() == nil {
				t.Errorf("%+v: close: %v, the owner was told %v", rule, err, own.Failure())
			}
			if s.Close(t.Context()) == nil {
				t.Errorf("%+v: a second close returns no error", rule)
			}
		})
	}
}

// TestOpenTellsOwner checks which errors of Open end the ownership. A full file system does not,
// because the files are then as they should be.
func TestOpenTellsOwner(t *testing.T) {
	t.Parallel()
	killed, _ := killedOwners(t, 1)
	for _, tc := range []struct {
		rule faultfs.Rule
		told bool
	}{
		{faultfs.Rule{Ops: faultfs.OpSync, Name: "manifest"}, true},
		{faultfs.Rule{Ops: faultfs.OpWrite, Name: "manifest", Err: fault.NoSpace}, false},
		{faultfs.Rule{Ops: faultfs.OpCreate, Name: "roots"}, true},
		{faultfs.Rule{Ops: faultfs.OpCreate, Name: "roots", Err: fault.NoSpace}, false},
		{faultfs.Rule{Ops: faultfs.OpCreate, Name: "roots", Err: errors.Join(io.EOF, fault.NoSpace)}, false},
		{faultfs.Rule{Ops: faultfs.OpStat, Name: KeepName}, true},
		{faultfs.Rule{Ops: faultfs.OpList, Name: "0000000002"}, true},
		{faultfs.Rule{Ops: faultfs.OpRemove, Name: reserveName}, true}, // the reserve of generation 1
	} {
		own := &fake.Owner{Gen: 2}
		_, err := Open(t.Context(), openOptions(faultfs.New(killed.CrashClone(memfs.Everything), 1, tc.rule), own))
		told := own.Failure() != nil
		noSpace := fault.KindOf(err) == fault.NoSpace
		wantNoSpace := !tc.told
		if err == nil || told != tc.told || noSpace != wantNoSpace {
			t.Errorf("%+v: got %v, the owner was told %v", tc.rule, err, own.Failure())
		}
	}
}

// TestOpenOnFullFileSystem opens a store that was killed, while the file system has room only for a
// manifest. Open must succeed, because it removes the reserve of the former owner. Updates are
// accepted once there is room for a new reserve.
func TestOpenOnFullFileSystem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		o := smallOptions(fsys, &fake.Owner{Gen: 1})
		o.MemtableBytes = 1 << 20 // also the size of the reserve
		s := mustOpen(t, o)
		mustUpdate(t, s, put("a", "1"))
		s.abandon()
		fsys.SetCapacity(fsys.Used() + 4096) // leave room for the manifest
		o.Owner = &fake.Owner{Gen: 2}
		// The new reserve needs more space than the old files can free.
		o.MemtableBytes = 2 << 20
		s = mustOpen(t, o)
		if err := s.Room(); !errors.Is(err, fault.NoSpace) {
			t.Errorf("room on a full file system: %v", err)
		}

		// With unlimited space, the store must create its reserve within a minute.
		fsys.SetCapacity(0)
		time.Sleep(time.Minute)
		if err := s.Room(); err != nil {
			t.Errorf("room a minute later: %v", err)
		}
		mustClose(t, s)
	})
}

// TestOldTree rebuilds a store. The next owner must remove the tree of the old store, but not if
// the rebuild had to leave something out.
func TestOldTree(t *testing.T) {
	t.Parallel()
	for _, keep := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			fsys := newFS(t)
			exists := func() bool {
				_, err := fsys.Stat(fsbackend.GenerationDir(testDir, 1) + "/tree-001")
				return err == nil
			}
			// Generation 1 makes the old tree, generation 2 rebuilds the store, and generation 3
			// cleans up.
			for i := range uint64(3) {
				generation := i + 1
				o := smallOptions(fsys, &fake.Owner{Gen: generation})
				o.Anew = generation == 2
				s := mustOpen(t, o)
				mustUpdate(t, s, put("a", "1"))
				if err := s.Checkpoint(t.Context()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Hour) // leaves time for every cleanup
				if want := generation < 3 || keep; exists() != want {
					t.Errorf("keep %v, generation %d: the old tree exists: %v", keep, generation, !want)
				}
				if o.Anew {
					if err := s.Adopt(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				if o.Anew && keep {
					if err := KeepOld(fsys, testDir); err != nil {
						t.Fatal(err)
					}
				}
				mustClose(t, s)
			}
		})
	}
}

// TestOtherGenerations adds a directory to gen/. A generation without a valid manifest is damage
// only if it has files that are written after a manifest. Open ignores later generations, and
// directories whose names are not generations.
func TestOtherGenerations(t *testing.T) {
	t.Parallel()
	fsys, n := killedOwners(t, 1)
	for name, tc := range map[string]struct {
		dir   string
		files []string
		want  error
	}{
		"torn manifest":      {"0000000002", []string{"manifest"}, nil},
		"torn, with a log":   {"0000000002", []string{"manifest", "log-00000001"}, fault.Corrupt},
		"torn, with roots":   {"0000000002", []string{"manifest", "roots"}, fault.Corrupt},
		"torn, with a tree":  {"0000000002", []string{"manifest", "tree-001"}, fault.Corrupt},
		"torn, with a pool":  {"0000000002", []string{"manifest", "pool-1"}, fault.Corrupt},
		"only a log":         {"0000000002", []string{"log-00000001"}, fault.Corrupt},
		"a later generation": {"0000000009", []string{"manifest", "log-00000001"}, nil},
		"another name":       {"2", []string{"manifest", "log-00000001"}, nil},
	} {
		// The files are created empty, so the manifest is invalid, as after a torn write.
		c := fsys.CrashClone(memfs.Everything)
		dir := testDir + "/gen/" + tc.dir
		if err := c.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		for _, file := range tc.files {
			if _, err := c.Create(dir + "/" + file); err != nil {
				t.Fatal(err)
			}
		}
		var damage error
		_, err := Inspect(t.Context(), c, testDir, nil, func(err error) { damage = err })
		// Inspect has no generation of its own, so it cannot ignore a later generation as Open
		// does.
		isLater := tc.dir == "0000000009"
		wrongDamage := !isLater && !errors.Is(damage, tc.want)
		if err != nil || wrongDamage {
			t.Errorf("%s: inspect: %v, damage %v, want %v", name, err, damage, tc.want)
		}
		s, err := Open(t.Context(), openOptions(c, &fake.Owner{Gen: 3}))
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: open: %v, want %v", name, err, tc.want)
		}
		if err == nil {
			wantUpdates(t, s, n, name)
			s.abandon()
		}
	}
}

// TestManifestInTheWrongPlace checks that an owner cannot open its store twice, and that a copy of
// a manifest in the directory of another generation counts as damage.
func TestManifestInTheWrongPlace(t *testing.T) {
	t.Parallel()
	fsys, _ := killedOwners(t, 1)
	if _, err := Open(t.Context(), openOptions(fsys, &fake.Owner{Gen: 1})); !errors.Is(err, fault.Exists) {
		t.Errorf("open twice: %v", err)
	}

	// Copy the manifest of generation 1 into the directory of generation 2.
	m, err := ReadManifest(fsys, testDir, 1)
	if err != nil {
		t.Fatal(err)
	}
	dir := fsbackend.GenerationDir(testDir, 2)
	if err := fsys.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	f, err := fsys.Create(dir + "/" + fsbackend.ManifestName)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(m.Append(nil), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadManifest(fsys, testDir, 2); !errors.Is(err, fault.Corrupt) {
		t.Errorf("manifest of another generation: %v", err)
	}
}

// TestShortLogEnds checks that Open stops waiting for missing records when its context expires, or
// when the owner loses its right to write.
func TestShortLogEnds(t *testing.T) {
	t.Parallel()
	fsys, _ := killedOwners(t, 1)
	// The mark claims 99 records, far more than the log has.
	if _, err := fsys.Create(fsbackend.GenerationDir(testDir, 1) + "/" + highWaterName(99)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []error{context.DeadlineExceeded, fault.Stale} {
		synctest.Test(t, func(t *testing.T) {
			own := &fake.Owner{Gen: 2}
			ctx, cancel := context.WithCancel(t.Context())
			if errors.Is(want, context.DeadlineExceeded) {
				ctx, cancel = context.WithTimeout(t.Context(), time.Second/2)
			} else {
				own.Lose()
			}
			defer cancel()
			begin := time.Now()
			if _, err := Open(ctx, openOptions(fsys, own)); !errors.Is(err, want) || time.Since(begin) > time.Second {
				t.Errorf("got %v after %v, want %v", err, time.Since(begin), want)
			}
		})
	}
}

// TestSealGivesUp has a former owner that continues to write, and changes the root between the two
// reads of its files. The new owner must not start from a mixture of both.
func TestSealGivesUp(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	reads := 0
	fsys.BeforeSync(func(op, name string) {
		// The new owner syncs the old log between its two reads.
		if op == "sync" && strings.HasSuffix(name, "/log-00000001") {
			reads++
			mustUpdate(t, s, put("a", fmt.Sprint(reads)))
			if err := s.Checkpoint(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
	_, err := Open(t.Context(), smallOptions(fsys, &fake.Owner{Gen: 2}))
	fsys.BeforeSync(nil)
	if !errors.Is(err, fault.Unavailable) || reads != sealTries {
		t.Errorf("after %d reads: %v", reads, err)
	}
	mustClose(t, s)
}

// TestNewestRoot checks that a recovery starts from the newer of two roots: the base in the
// manifest, and the newest root that the home generation has written.
func TestNewestRoot(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustClose(t, s) // writes a root
	written := s.tree.Root()
	// The map leads from the LSN of the manifest's base to the LSN of the expected root.
	for lsn, want := range map[uint64]uint64{0: written.LSN, written.LSN + 1: written.LSN + 1} {
		root, err := s.newestRoot(&Manifest{Home: 1, Base: btree.Root{LSN: lsn}})
		if err != nil || root.LSN != want {
			t.Errorf("with a base of LSN %d: root of LSN %d, %v; want %d", lsn, root.LSN, err, want)
		}
	}
}
