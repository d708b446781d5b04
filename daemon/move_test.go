package daemon

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway/audit"
	"ostor/gateway/traffic"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/move"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// movingStore is a store with a real object server, and the directory to which it moves.
type movingStore struct {
	*stoppedService
	source, target *memfs.FS
	objects        []cluster.ObjectID
}

// movedObjectBytes is the size of the test's objects. It fills exactly one block. A remainder would
// go to a small pool file, which the janitor merges at an unpredictable moment.
const movedObjectBytes = 256 << 10

// newMovingStore returns a store with a stopped object server, and an empty target for its move.
func newMovingStore(t *testing.T) *movingStore {
	s := newStoppedService(t, cluster.TypeObject)
	m := &movingStore{stoppedService: s, source: s.fsys, target: memfs.New()}
	// A real store has a file identity. The server cannot write one here, because files in memory
	// have no inodes. So the test writes it.
	const host = 1
	must.Succeed(t, discovery.PublishFileIdentity(m.source, m.id, host, discovery.FileIdentity{Inode: 1, Changed: 1}))
	return m
}

// contentOfMoved returns the bytes of a test object, which repeat its id.
func contentOfMoved(id cluster.ObjectID) []byte {
	return bytes.Repeat([]byte(id.String()), movedObjectBytes/len(id.String()))
}

// run starts the object server in a store, verifies all objects so far, stores n more, and stops
// the server.
func (m *movingStore) run(store fsbackend.FS, n int) {
	m.Helper()
	const host = 1
	service, err := m.start(m.Context(), m.on(host, store))
	must.Succeed(m.T, err)
	for _, id := range m.objects {
		var got bytes.Buffer
		err := service.Bytes.ReadObject(m.Context(), id, 0, movedObjectBytes, &got)
		if !bytes.Equal(got.Bytes(), contentOfMoved(id)) {
			m.Fatalf("object %s has %d other bytes: %v", id, got.Len(), err)
		}
	}
	for range n {
		id := cluster.NewObjectID()
		_, err := service.Bytes.CreateObject(m.Context(), id, movedObjectBytes, bytes.NewReader(contentOfMoved(id)))
		must.Succeed(m.T, err)
		m.objects = append(m.objects, id)
	}
	must.Succeed(m.T, service.Stop(m.Context()))
}

// withMove opens the move for a step, as a command does.
func withMove(source, target fsbackend.FS, step func(*move.Move) error) error {
	mv, err := move.Open(move.Options{From: "/old", To: "/new", Source: source, Target: target})
	if err != nil {
		return err
	}
	return errors.Join(step(mv), mv.Close())
}

// copySealed runs one pass of the move. It restarts the server, which seals its present files, and
// then copies these files to the target.
func (m *movingStore) copySealed() (copied move.Copied) {
	m.Helper()
	must.Succeed(m.T, withMove(m.source, m.target, func(mv *move.Move) (err error) {
		// Restart without storing any object.
		m.run(m.source, 0)
		copied, err = mv.CopySealed(m.Context(), nil, nil)
		return err
	}))
	return copied
}

// finishMove runs the last step of a move, or the part of it that an earlier attempt has left
// undone.
func finishMove(ctx context.Context, source, target fsbackend.FS) (copied move.Copied, err error) {
	err = withMove(source, target, func(mv *move.Move) error {
		if mv.Stage() != move.Done {
			if err := mv.Stop(); err != nil {
				return err
			}
			copied, err = mv.Finish(ctx, nil)
			if err != nil {
				return err
			}
		}
		return mv.Complete()
	})
	return copied, err
}

// hasVolumes reports whether fsys has the directory volumes, which makes it a store.
func hasVolumes(fsys fsbackend.FS) bool {
	found, _ := fsbackend.Exists(fsys, "volumes")
	return found
}

// TestLastStepOfAMoveDoesNotGrow checks that the last step of a move copies about as many bytes for
// a large store as for a small one.
func TestLastStepOfAMoveDoesNotGrow(t *testing.T) {
	t.Parallel()
	// lastStep moves a store with some objects, and returns how many bytes the last step has
	// copied.
	lastStep := func(objects int) int64 {
		m := newMovingStore(t)
		m.run(m.source, objects)
		first := m.copySealed()
		again := m.copySealed()
		// Compare the two passes only for the large store, because the janitor may merge all files
		// of the small one.
		if isLarge := objects > 100; isLarge {
			if first.Bytes < int64(objects*movedObjectBytes) {
				t.Errorf("the first copy of %d objects has only %d bytes", objects, first.Bytes)
			}
			if again.Bytes > 4*movedObjectBytes {
				t.Errorf("the second copy of %d unchanged objects has %d bytes", objects, again.Bytes)
			}
		}

		// Store two more objects for the last step, and check that the moved store works.
		m.run(m.source, 2)
		copied, err := finishMove(t.Context(), m.source, m.target)
		must.Succeed(t, err)
		m.run(m.target, 1)
		return copied.Bytes
	}
	small := lastStep(40)
	large := lastStep(400)
	if large > small+4*movedObjectBytes {
		t.Errorf("the last step copies %d bytes of a small store, and %d of a large one", small, large)
	}
}

// TestMoveKeepsTheRedundancy checks that after a move, the attributes on record for a server are
// the ones that its new directory really has. That must hold even if the attributes, or the
// operator's wish to keep them, change between two passes of the move.
func TestMoveKeepsTheRedundancy(t *testing.T) {
	t.Parallel()
	const two, three = "replicas=2", "replicas=3"
	const ofFileSystem = "" // The copy gets no attributes, so the file system's default applies.
	// Each pair has the directory attributes that the operator wants for the copy: during the first
	// pass of the move, and during its last step.
	for _, wishes := range [][2]string{{two, two}, {two, three}, {ofFileSystem, two}, {two, ofFileSystem}} {
		m := newMovingStore(t)
		// Store three objects. Each later call of m.run also verifies all objects so far.
		m.run(m.source, 3)
		given := "" // the attributes that were last set on the copy's directory
		// open records the wished attributes for the server, and opens the move. The move must set
		// the attributes on the copy's directory while that directory is still empty.
		open := func(wish string) *move.Move {
			must.Succeed(t, discovery.RecordAttributes(m.source, m.id, 1, cmp.Or(wish, two)))
			o := move.Options{From: "/old", To: "/new", Source: m.source, Target: m.target}
			if wish != ofFileSystem {
				o.SetAttributes = func(dir, attributes string) error {
					if names, err := m.target.List(dir); err != nil || len(names) > 0 {
						t.Errorf("%s gets its attributes after the files %q: %v", dir, names, err)
					}
					given = attributes
					return nil
				}
			}
			mv, err := move.Open(o)
			must.Succeed(t, err)
			return mv
		}

		// In the first pass, a restart of the server seals its files, and the move copies them.
		first := open(wishes[0])
		m.run(m.source, 0)
		_, err := first.CopySealed(t.Context(), nil, nil)
		must.Succeed(t, errors.Join(err, first.Close()))
		// The last step of the move runs with the second wish.
		last := open(wishes[1])
		must.Succeed(t, last.Stop())
		_, err = last.Finish(t.Context(), nil)
		must.Succeed(t, err)
		must.Succeed(t, last.Complete())
		must.Succeed(t, last.Close())

		recorded, err := discovery.AttributesOf(m.target, m.id)
		if err != nil || recorded != wishes[1] {
			t.Errorf("after the wishes %q, the copy records %q: %v", wishes, recorded, err)
		}
		if recorded != ofFileSystem && given != recorded {
			t.Errorf("after the wishes %q, the copy has got %q, but records %q", wishes, given, recorded)
		}
		m.run(m.target, 1)
	}
}

// TestMoveKnowsTheDirectories checks that package move knows the directories in which the audit log
// and the traffic are stored, and does not leave them behind.
func TestMoveKnowsTheDirectories(t *testing.T) {
	t.Parallel()
	e, _ := volumeInMemory(t)
	must.Succeed(t, makeDirs(e.FS, audit.Dir, traffic.Dir, "notes"))
	if others, err := move.LeftBehind(e.FS); strings.Join(others, " ") != "notes" {
		t.Errorf("a move would leave %q behind: %v", others, err)
	}
}

// TestMoveSurvivesPowerCuts interrupts the last step of a move at each of its writes, and cuts the
// power of both file systems. If the move is not done then, the old store serves and changes again
// before the next attempt. The test checks that there are never two stores, and that no object is
// lost.
func TestMoveSurvivesPowerCuts(t *testing.T) {
	t.Parallel()
	// A quick test interrupts only every fifth write.
	step := longtest.Size(t, 5, 1)
	for _, failing := range []string{"source", "target"} {
		first := newMovingStore(t)
		first.run(first.source, 3)
		first.copySealed()
		first.run(first.source, 2)
		for n := 1; ; n += step {
			// Run the last step on clones of the source and the target. On the failing one of the
			// two, the n-th change and all later ones fail.
			m := *first
			m.source = first.source.CrashClone(memfs.Everything)
			m.target = first.target.CrashClone(memfs.Everything)
			sides := map[string]fsbackend.FS{"source": m.source, "target": m.target}
			broken := faultfs.New(sides[failing], 0, faultfs.Rule{Ops: faultfs.Changes, Skip: n - 1})
			sides[failing] = broken
			// The move is expected to fail. If no fault has fired, the move has fewer than n
			// changes, and all cases have been tried.
			_, _ = finishMove(t.Context(), sides["source"], sides["target"])
			if broken.Fired() == 0 {
				break
			}

			// Cut the power, which keeps a random part of the writes that are not synced.
			m.source = m.source.CrashClone(memfs.Some(uint64(n)))
			m.target = m.target.CrashClone(memfs.Some(uint64(n)))
			if hasVolumes(m.source) && hasVolumes(m.target) {
				t.Fatalf("after change %d of the %s, both directories are stores", n, failing)
			}

			// Repeat the move, and verify the objects after another power cut.
			if _, stage, _ := move.Read(m.source); stage != move.Done {
				must.Succeed(t, withMove(m.source, m.target, (*move.Move).Resume))
				m.run(m.source, 1)
				m.copySealed()
			}
			_, err := finishMove(t.Context(), m.source, m.target)
			must.Succeed(t, err)
			if hasVolumes(m.source) {
				t.Fatalf("after change %d of the %s, the old directory stays a store", n, failing)
			}
			m.run(m.target.CrashClone(memfs.Nothing), 0)
		}
	}
}

// TestMoveKeepsTheOldStoreAfterAFault injects faults that make the copy differ from the store. It
// checks that the move fails, and that the old store stays in place.
func TestMoveKeepsTheOldStoreAfterAFault(t *testing.T) {
	t.Parallel()
	// A rule with Delay and Then does not fail the operation. It only calls Then in the middle of
	// the move.
	for name, c := range map[string]struct {
		rule   func(*movingStore) faultfs.Rule // returns the fault to inject into the target
		wanted fault.Kind
		says   string
	}{
		"a write is lost": {func(*movingStore) faultfs.Rule {
			return faultfs.Rule{Ops: faultfs.OpWrite, Name: "pool-*", Lie: true, Count: 1}
		}, fault.Corrupt, " in /new has other bytes"},
		"a command changes the store meanwhile": {func(m *movingStore) faultfs.Rule {
			return faultfs.Rule{Ops: faultfs.OpSyncDir, Name: "unfinished-move", Delay: 1, Count: 1, Then: func() {
				_ = m.source.MkdirAll("control/new") // If this call fails, the test fails below.
			}}
		}, fault.Busy, "control has changed"},
		"a server runs meanwhile": {func(m *movingStore) faultfs.Rule {
			return faultfs.Rule{Ops: faultfs.OpSyncDir, Name: "unfinished-move", Delay: 1, Count: 1, Then: func() {
				f, err := m.source.Create(discovery.ServiceDir(m.id) + "/gen/0000000099.claim")
				if err == nil {
					f.Close()
				}
			}}
		}, fault.Busy, "gen has changed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMovingStore(t)
			m.run(m.source, 2)
			target := faultfs.New(m.target, 0, c.rule(m))
			_, err := finishMove(t.Context(), m.source, target)
			if !errors.Is(err, c.wanted) || !strings.Contains(err.Error(), c.says) {
				t.Fatalf("got %v, want %v with %q", err, c.wanted, c.says)
			}

			// Cancelling the move must empty the target.
			deleted, err := move.Cancel(t.Context(), m.source, m.target)
			left, _ := m.target.List("")
			if err != nil || !deleted || len(left) > 0 || !hasVolumes(m.source) {
				t.Errorf("the cancelled move has left %s: %v", strings.Join(left, ", "), err)
			}
		})
	}
}
