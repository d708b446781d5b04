package objserver

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/pools"
)

// stripedSite is a server that stripes its uploads, because it has seen that its mount is slow.
type stripedSite struct {
	*Server
	disk   *memfs.FS
	faults *faultfs.FS
}

// likeFUSE is a file system that reports that each file takes one write at a time.
type likeFUSE struct{ fsbackend.FS }

func (likeFUSE) QueuesWrites() bool { return true }

var slowWrites = faultfs.Rule{Ops: faultfs.OpWrite | faultfs.Syncs, Delay: roundTrip}

// inject puts a rule before the one that makes all writes slow.
func (s stripedSite) inject(r faultfs.Rule) {
	s.faults.Clear()
	s.faults.Add(r)
	s.faults.Add(slowWrites)
}

// withStripes runs a test in simulated time, with a server whose mount is so slow that it stripes
// large uploads over several files.
func withStripes(t *testing.T, test func(t *testing.T, s stripedSite)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := newFS(t)
		faults := faultfs.New(disk, 1, slowWrites)
		s := stripedSite{openChecked(t, testOptions(likeFUSE{faults}, &fake.Owner{Gen: 1})), disk, faults}

		// The first upload is not striped, but shows the server that writes are slow.
		first := create(t, s.Server, content(0, minStriped))
		if s.headOf(t, first).Striped {
			t.Error("an object is striped before any write was slow")
		}
		if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{first}); err != nil {
			t.Fatal(err)
		}
		test(t, s)
	})
}

// headOf returns the head of an object, after lazy updates have become durable.
func (s stripedSite) headOf(t *testing.T, id cluster.ObjectID) (h head) {
	t.Helper()
	time.Sleep(time.Second) // wait for the lazy update that clears head.Early
	if err := s.store.View(func(sn *store.Snapshot) (err error) {
		h, _, _, err = loadHead(sn, id)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return h
}

// TestStripes stores objects in stripes. A rebuild must find each object in what was durable when
// its upload returned.
func TestStripes(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		for i, size := range []int{minStriped, 3<<20 - 1, 8 << 20, 25<<20 + 4097} {
			data := content(i, size)
			id := create(t, s.Server, data)
			crashed := s.disk.CrashClone(memfs.Nothing)
			if h := s.headOf(t, id); !h.Striped || h.Early {
				t.Errorf("%d bytes: the head is %+v", size, h)
			}
			wantBytes(t, s.Server, id, data)

			// In the crashed copy, remove the tree and the log, and rebuild from the pool files.
			destroy(t, crashed, "tree", "log", "manifest")
			if r := rebuildOf(t, crashed, 2, map[cluster.ObjectID]int64{id: int64(size)}); len(r.Lost) > 0 {
				t.Fatalf("%d bytes: %v", size, r.Lost)
			}
			wantBytes(t, openChecked(t, testOptions(crashed, &fake.Owner{Gen: 3})), id, data)
			if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); err != nil {
				t.Fatal(err)
			}
		}

		// Make the mount fast. One upload shows that to the server, so the next is not striped.
		s.faults.Clear()
		create(t, s.Server, content(8, minStriped))
		if s.headOf(t, create(t, s.Server, content(9, minStriped))).Striped {
			t.Error("objects are striped although the mount is fast again")
		}
	})
}

// TestWaitsOfStripes counts the round trips of a striped upload. The janitor must not remove the
// empty files that the first slow upload has created for stripes, or the measured upload would have
// to wait for new files.
func TestWaitsOfStripes(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		for range 3 {
			if err := s.Collect(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second) // let background writes end, so that they do not delay the upload
		begin := time.Now()
		create(t, s.Server, content(1, 8<<20))
		if waits := time.Since(begin) / roundTrip; waits != 4 {
			t.Errorf("%d waits, want two for the stripes and two for the record", waits)
		}
	})
}

// TestCloneOfStripes clones the middle of a striped object, and deletes the object. The clone must
// keep its bytes when other objects reuse the free blocks, and after a rebuild.
func TestCloneOfStripes(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		const from, to = 3<<20 - 5, 5<<20 + 5
		data := content(1, 8<<20)
		origin := create(t, s.Server, data)
		id := clone(t, s.Server, origin, from, data[from:to])
		if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{origin}); err != nil {
			t.Fatal(err)
		}
		if got := s.Stats().LiveBytes; got != 4<<20+originBytes {
			t.Errorf("%d bytes are left, want four stripes and the clone", got)
		}

		// A new object reuses the freed blocks, which must not change the clone.
		create(t, s.Server, content(2, 16<<20))
		wantBytes(t, s.Server, id, data[from:to])

		// Rebuild from the pool files alone.
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		crashed := s.disk.CrashClone(memfs.Nothing)
		destroy(t, crashed, "tree", "log", "manifest")
		// The rebuild runs in generation 2, and looks only for the clone.
		rebuildOf(t, crashed, 2, map[cluster.ObjectID]int64{id: to - from})
		next := openChecked(t, testOptions(crashed, &fake.Owner{Gen: 3}))
		if err := next.Collect(t.Context()); err != nil { // moves the stripes out of their sparse files
			t.Fatal(err)
		}
		wantBytes(t, next, id, data[from:to])
	})
}

// TestCrashInStripes cuts the power during each round trip of a striped upload whose headers take
// longer to write than its record. The object must be whole or missing, and no check may find
// damage.
func TestCrashInStripes(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		s.inject(faultfs.Rule{Ops: faultfs.OpWrite, Name: "pool-*", Delay: 3 * roundTrip})
		data := content(1, 3<<20)
		id := cluster.NewObjectID()
		var upload sync.WaitGroup
		upload.Go(func() {
			if _, err := s.CreateObject(t.Context(), id, int64(len(data)), bytes.NewReader(data)); err != nil {
				t.Error(err)
			}
		})

		// Keep crashed copies of the disk from the middle of each round trip.
		var crashes []*memfs.FS
		time.Sleep(roundTrip / 2)
		for i := range uint64(11) {
			crashes = append(crashes, s.disk.CrashClone(memfs.Nothing), s.disk.CrashClone(memfs.Some(i)))
			time.Sleep(roundTrip)
		}
		upload.Wait()

		// Count the crashes after which the object exists without its headers.
		withoutHeaders := 0
		for _, crashed := range crashes {
			next := openChecked(t, testOptions(crashed, &fake.Owner{Gen: 2}))
			if _, err := next.StatObject(t.Context(), id); errors.Is(err, fault.NotFound) {
				continue
			}
			wantBytes(t, next, id, data)
			// A header that is missing or cannot be read does not name the object.
			if h, _, _ := next.pools.Header(blocksOf(t, next, id)[0], nil); h.Object != id {
				withoutHeaders++
			}
			r, err := next.ScrubObjects(t.Context(), cluster.ObjectID{}, ScrubPace{}, func(Damage) {})
			if err != nil || r.Damaged > 0 {
				t.Errorf("scrub: %+v, %v", r, err)
			}
		}
		if withoutHeaders == 0 {
			t.Error("no crash came between the record and the headers")
		}
	})
}

// TestDamagedStripeHeader shows that only objects that were never acknowledged may lack headers.
func TestDamagedStripeHeader(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		id := create(t, s.Server, content(1, 3<<20))
		s.headOf(t, id) // wait until head.Early is cleared

		// Damage one byte in the header of the second block. The check must report that.
		addr := blocksOf(t, s.Server, id)[1]
		flip(t, s.disk, addr.Name(testDir), s.pools.HeaderOffset(addr)+9)
		if err := s.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "header") {
			t.Errorf("check: %v", err)
		}
		flip(t, s.disk, addr.Name(testDir), s.pools.HeaderOffset(addr)+9) // undo the damage for the final check
	})
}

// TestStripesWithoutRoom fails the write of the headers with ENOSPC. The upload must fail, and
// leave no object.
func TestStripesWithoutRoom(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		// The first three writes are the stripes of 1 MiB, and the fourth is a header.
		s.inject(faultfs.Rule{Ops: faultfs.OpWrite, Name: "pool-*", Skip: 3, Count: 1, Err: syscall.ENOSPC})
		id := cluster.NewObjectID()
		_, err := s.CreateObject(t.Context(), id, 3<<20, bytes.NewReader(content(1, 3<<20)))
		_, after := s.StatObject(t.Context(), id)
		if !errors.Is(err, fault.NoSpace) || !errors.Is(after, fault.NotFound) {
			t.Errorf("got %v, and then %v", err, after)
		}
	})
}

// TestStripesOnFullDisk leaves no room for stripes, but the deletion of an object without stripes
// has left a free block. After one upload has failed, the next must use that block. Stripes must
// return when there is room again.
func TestStripesOnFullDisk(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		// Writes to pool 8, which has the stripes, fail for lack of space.
		s.inject(faultfs.Rule{Ops: faultfs.OpWrite, Name: "pool-08.*", Err: syscall.ENOSPC})
		data := content(1, minStriped)
		_, err := s.CreateObject(t.Context(), cluster.NewObjectID(), minStriped, bytes.NewReader(data))
		if !errors.Is(err, fault.NoSpace) {
			t.Fatal(err)
		}
		wantBytes(t, s.Server, create(t, s.Server, data), data)

		// Make room, and wait until the server has forgotten the failure, which takes flagLasts.
		s.inject(slowWrites)
		time.Sleep(time.Minute)
		if !s.headOf(t, create(t, s.Server, data)).Striped {
			t.Error("no stripes although there is room again")
		}
	})
}

// TestStripesInContinuations finds ranges of objects whose stripes are divided between two
// continuations. These are the records that hold a large object's extents.
func TestStripesInContinuations(t *testing.T) {
	t.Parallel()
	for _, size := range []int64{400 << 20, 490<<20 + 77, 504 << 20, 965 << 20, cluster.MaxStoredBytes} {
		rec := recordLike(head{Size: size, Striped: true})
		tx := mapTx{}
		rec.put(tx, goldenID())
		offset := int64(0)
		// Find the range from the start of each block to the end of the object. Its first piece
		// must begin that block, and its last byte must be in the last block.
		for _, a := range rec.addrs {
			var loc location
			if err := loc.find(tx, goldenID(), offset, size-offset); err != nil {
				t.Fatal(err)
			}
			r := new(reader).rangeReader(&loc, size-offset)
			first, err := r.next(bigBuffer)
			r.at = size - 1
			last, lastErr := r.next(bigBuffer)
			if err != nil || lastErr != nil || first.addr != a || first.off != 0 ||
				last.addr != rec.addrs[len(rec.addrs)-1] {
				t.Fatalf("%d bytes from %d: got %v to %v, %v, %v", size, offset, first.addr, last.addr, err, lastErr)
			}
			offset += a.Pool.BlockBytes()
		}
	}
}

// TestGoldenStripes checks the stored form of a striped object's record, and the split into blocks
// that it implies.
func TestGoldenStripes(t *testing.T) {
	t.Parallel()
	rec := recordLike(head{Size: 26<<20 + 129<<10, Striped: true, Early: true})
	tx := mapTx{}
	rec.put(tx, goldenID())
	goldenOf(t, "v2", "striped", tx[string(appendObjectKey(nil, goldenID()))])
	if got, ok, err := loadRecord(tx, goldenID()); err != nil || !ok || got.head != rec.head {
		t.Errorf("got %+v, %v, %v", got.head, ok, err)
	}
	// The object has one block of 8 MiB, 18 stripes of 1 MiB, and blocks of 128 KiB and 4 KiB.
	want := slices.Concat([]pools.Pool{11}, slices.Repeat([]pools.Pool{pools.StripePool}, 18), []pools.Pool{5, 0})
	if got := rec.head.split(); !slices.Equal(got, want) {
		t.Errorf("the blocks are in the pools %v, want %v", got, want)
	}
}
