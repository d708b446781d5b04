package store

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// resumer is an owner that continues the generation of an earlier process, as on a full file
// system.
type resumer struct{ *fake.Owner }

func (resumer) Resumed() uint32 { return 1 }

// resumeOptions returns options that resume a generation. It also makes the file system refuse
// every new file and every new byte, as if somebody else took all space that becomes free.
func resumeOptions(fsys *memfs.FS, generation uint64) Options {
	fsys.SetCapacity(1) // one byte, because 0 would mean unlimited
	return smallOptions(faultfs.New(fsys, 1, faultfs.Rule{Ops: faultfs.OpCreate, Err: fault.NoSpace}),
		resumer{&fake.Owner{Gen: generation, Prior: Resumable(fsys, testDir)}})
}

// deleting returns an update function that deletes the keys.
func deleting(keys ...string) func(*Tx) error {
	return func(tx *Tx) error {
		for _, k := range keys {
			tx.Delete([]byte(k))
		}
		return nil
	}
}

// fillKeys puts n keys with values of 1000 bytes, and adds them to want.
func fillKeys(t *testing.T, s *Store, prefix string, n int, want map[string]string) {
	t.Helper()
	for i := range n {
		k := fmt.Sprintf("%s%04d", prefix, i)
		want[k] = k + strings.Repeat("v", 1000)
		mustUpdate(t, s, put(k, want[k]))
	}
}

// TestResumeOften restarts a store many times on a full file system, after power cuts and clean
// stops. The first 20 starts resume generation 1, which has written the manifest. The others resume
// generation 2, which has not. Each process must be able to delete a key.
func TestResumeOften(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		want := map[string]string{}
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		fillKeys(t, s, "k", 150, want)
		for i := range 40 {
			if i%3 == 0 {
				mustClose(t, s)
			} else {
				s.abandon()
			}
			fsys = fsys.CrashClone(memfs.Some(uint64(i)))
			generation := uint64(1 + i/20)
			s = mustOpen(t, resumeOptions(fsys, generation))
			wantContents(t, s, want)
			k := fmt.Sprintf("k%04d", i)
			mustUpdate(t, s, deleting(k))
			delete(want, k)
		}

		// With unlimited space, an ordinary new generation must find the same content.
		s.abandon()
		fsys.SetCapacity(0)
		o := smallOptions(fsys, &fake.Owner{Gen: 3})
		o.Served = 1
		s = mustOpen(t, o)
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestResumeAfterTornTail loses the first of two records in a power cut. The next process of the
// same generation writes a record of the same length in its place. That must not bring the second
// record back, whether the records are in the middle of a segment or at its start.
func TestResumeAfterTornTail(t *testing.T) {
	t.Parallel()
	// before is the number of intact records that precede the two torn ones.
	for _, before := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			fsys := newFS(t)
			want := map[string]string{}
			s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
			synctest.Wait()
			fillKeys(t, s, "k", before, want)
			for _, k := range []string{"a", "b"} {
				if err := s.UpdateLazy(t.Context(), put(k, "torn")); err != nil {
					t.Fatal(err)
				}
			}
			s.abandon() // this writes both records in one group

			// Damage the first of the two records. If they are the first records of their segment,
			// damage the segment's header instead.
			torn := int64(20) // an offset in the segment's header
			if before > 0 {
				torn = 4096 + 1100 // behind the header and the intact record
			}
			if err := fsys.Flip(fsbackend.GenerationDir(testDir, 1)+"/log-00000001", torn, 1); err != nil {
				t.Fatal(err)
			}

			// The first start writes the new record, and the second one checks that "b" has stayed
			// away.
			for range 2 {
				s = mustOpen(t, resumeOptions(fsys, 1))
				wantContents(t, s, want)
				if want["c"] == "" {
					want["c"] = "next"
					mustUpdate(t, s, freeing("c", "next"))
				}
				s.abandon()
			}
		})
	}
}

// TestSealOften kills a store again and again on a full file system where it cannot resume its
// generation. Each new generation must get the room for its files by shrinking the files of older
// generations.
func TestSealOften(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		want := map[string]string{}
		options := func(g uint64) Options {
			o := smallOptions(fsys, &fake.Owner{Gen: g})
			o.SegmentBytes = 1 << 20
			o.LogBytes = 8 << 20
			o.MemtableBytes = 4 << 20
			return o
		}
		s := mustOpen(t, options(1))
		fillKeys(t, s, "k", 40, want)
		synctest.Wait()
		fsys.SetCapacity(fsys.Used())

		// Before each start, borrow a little space from a reserve for the first small files.
		for g := range uint64(30) {
			s.abandon()
			if !LendReserve(fsys, testDir) {
				t.Fatalf("no reserve after %d starts", g)
			}
			s = mustOpen(t, options(g+2))
			k := fmt.Sprintf("k%04d", g)
			mustUpdate(t, s, deleting(k))
			delete(want, k)
			synctest.Wait()
		}
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestDeletionsMakeRoom fills the file system with values in the tree, and deletes keys in all
// leaves. There is no room for a copy of these leaves. The space must become free all the same,
// also if it is in the files of an older generation. No power cut on the way may change the store's
// content.
//
// With a delay, the log tries to create a segment just after the reserve was freed. It must not get
// that space, because the checkpoint could never begin without it.
func TestDeletionsMakeRoom(t *testing.T) {
	t.Parallel()
	for _, prior := range []uint64{1, 0} {
		for _, delay := range []time.Duration{0, time.Second} {
			t.Run(fmt.Sprintf("prior %d, delay %v", prior, delay), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { deleteInAllLeaves(t, prior, delay) })
			})
		}
	}
}

// slowReserveFS delays the return from the removal of a reserve. The reserve's space is already
// free during the delay.
type slowReserveFS struct {
	*memfs.FS
	delay time.Duration
}

func (f slowReserveFS) Remove(name string) error {
	err := f.FS.Remove(name)
	if path.Base(name) == reserveName {
		time.Sleep(f.delay)
	}
	return err
}

// deleteInAllLeaves is one case of TestDeletionsMakeRoom. With prior 1 the second owner inherits
// the files of the first, and with prior 0 it does not. The argument "delay" says how long each
// removal of a reserve takes.
func deleteInAllLeaves(t *testing.T, prior uint64, delay time.Duration) {
	fsys := newFS(t)
	want := map[string]string{}
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	// The first owner stores 4 MB in the tree.
	for i := range 100 {
		mustUpdate(t, s, func(tx *Tx) error {
			for j := range 20 {
				k := fmt.Sprintf("k%02d%02d", i, j)
				want[k] = k + strings.Repeat("v", 2000)
				tx.Put([]byte(k), []byte(want[k]))
			}
			return nil
		})
	}
	mustClose(t, s)
	s = mustOpen(t, smallOptions(slowReserveFS{fsys, delay}, &fake.Owner{Gen: 2, Prior: prior}))

	// Fill the file system until an update is refused.
	synctest.Wait()
	fsys.SetCapacity(fsys.Used())
	for i := 0; ; i++ {
		k := fmt.Sprint("new", i)
		v := strings.Repeat("n", 2000)
		_, err := timed(s, put(k, v))
		if errors.Is(err, fault.NoSpace) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		want[k] = v
	}

	// Delete nine keys out of ten, and simulate a power cut at each of the first four new roots.
	var keys []string
	for k := range want {
		if !strings.HasSuffix(k, "0") {
			keys = append(keys, k)
			delete(want, k)
		}
	}
	mustUpdate(t, s, deleting(keys...))
	var cuts []*memfs.FS
	fsys.OnSync(func(_, name string) {
		if strings.HasSuffix(name, rootsName) && len(cuts) < 4 {
			cuts = append(cuts, fsys.CrashClone(memfs.Nothing))
		}
	})
	time.Sleep(time.Minute)
	synctest.Wait()
	fsys.OnSync(nil)

	// There must be room for new keys, and each power cut must recover the state after the
	// deletions.
	afterDeletions := maps.Clone(want)
	fillKeys(t, s, "after", 200, want)
	wantContents(t, s, want)
	mustClose(t, s)
	for _, cut := range cuts {
		// The capacity 0 removes the limit.
		cut.SetCapacity(0)
		s = mustOpen(t, smallOptions(cut, &fake.Owner{Gen: 3}))
		wantContents(t, s, afterDeletions)
		s.abandon()
	}
}

// TestSmallFirstSegment starts a store without room for a whole segment. Small batches must work at
// once, and large ones when there is room again.
func TestSmallFirstSegment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		fsys.SetCapacity(2 * smallSegmentBytes)
		o := smallOptions(fsys, &fake.Owner{Gen: 1})
		o.SegmentBytes = 1 << 20
		o.LogBytes = 8 << 20
		s := mustOpen(t, o)
		want := map[string]string{"a": "1"}
		// The batch "large" has values that add up to the size of the whole small segment. It
		// counts as freeing space, so that only its size can be the reason for a refusal.
		large := func(tx *Tx) error {
			tx.Frees()
			for i := range smallSegmentBytes / MaxValueBytes {
				key := fmt.Sprint("large", i)
				value := strings.Repeat("v", MaxValueBytes)
				want[key] = value
				tx.Put([]byte(key), []byte(value))
			}
			return nil
		}
		if _, err := timed(s, large); !errors.Is(err, fault.NoSpace) {
			t.Errorf("a batch that is larger than the segment: %v", err)
		}
		mustUpdate(t, s, freeing("a", "1"))

		// With unlimited space, the log soon has a normal segment.
		fsys.SetCapacity(0)
		time.Sleep(time.Minute)
		mustUpdate(t, s, large)
		s.abandon()
		o.Owner = &fake.Owner{Gen: 2}
		s = mustOpen(t, o)
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestReserveInSteps makes a small checkpoint on a full file system. The checkpoint must use only a
// small part of the reserve, so that a few deletions are enough to restore the reserve.
func TestReserveInSteps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		o := smallOptions(fsys, &fake.Owner{Gen: 1})
		o.MemtableBytes = 4 << 20
		s := mustOpen(t, o)
		mustUpdate(t, s, put("a", "1"))
		synctest.Wait()
		fsys.SetCapacity(fsys.Used())

		// The checkpoint of Close may take only 1 MiB of the reserve's 4 MiB.
		mustClose(t, s)
		// The root at LSN 1 shows that the checkpoint has stored the update.
		if info, err := fsys.Stat(s.ckpt.reserveFile.name); info.Size != 3<<20 || s.tree.Root().LSN != 1 {
			t.Errorf("a reserve of %d bytes, a root at %d: %v", info.Size, s.tree.Root().LSN, err)
		}
	})
}
