package objserver

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/pools"
)

// film is a fixture with two objects, named after a film and a clip that is cut from it. The
// origin, id, has the 2 MiB of data in one block. Its clone, clip, shares the range from clipFrom
// to clipTo, which begins and ends inside chunks. The backups have only the clone.
type film struct {
	*repairRig
	id, clip cluster.ObjectID
	data     []byte
	sizes    map[cluster.ObjectID]int64 // the objects that rebuildAll looks for, with their sizes
}

const filmBytes, clipFrom, clipTo = 2 << 20, 100_000, 700_000

// film creates an origin of 2 MiB and a clone of a range in its first MiB, and puts only the clone
// into the backups.
func (c *repairRig) film() *film {
	f := &film{repairRig: c, data: content(1, filmBytes)}
	f.id = create(c.T, c.s, f.data)
	f.clip = clone(c.T, c.s, f.id, clipFrom, f.data[clipFrom:clipTo])
	f.sizes = map[cluster.ObjectID]int64{f.id: filmBytes, f.clip: clipTo - clipFrom}
	c.saved.Store(f.clip, f.data[clipFrom:clipTo])
	must.Succeed(c, c.s.Checkpoint(c.Context()))
	return f
}

func (f *film) delete(id cluster.ObjectID) {
	must.Succeed(f, f.s.DeleteObjects(f.Context(), []cluster.ObjectID{id}))
}

// repair repairs the origin f.id, which must succeed.
func (f *film) repair() {
	f.Helper()
	_, err := f.s.Repair(f.Context(), []cluster.ObjectID{f.id})
	must.Succeed(f, err)
	must.Succeed(f, f.lastOutcome().Failure)
}

// oldTree returns the checksums of the deleted objects that still have clones. A rebuild gets these
// checksums from the server's old object tree, if that tree is not lost.
func (f *film) oldTree() map[cluster.ObjectID]uint32 {
	sums, err := f.s.DeletedSums(f.Context())
	must.Succeed(f, err)
	return sums
}

// rebuildAll rebuilds the server's object tree, and returns the objects that the rebuild reports as
// lost. The rebuild looks for all objects in f.sizes, as if the names of the deleted ones had been
// restored. sums is the result of oldTree, or nil if the old tree is lost. The clone f.clip must
// survive without a backup.
func (f *film) rebuildAll(sums map[cluster.ObjectID]uint32) (lost []cluster.ObjectID) {
	f.Helper()
	check(f.T, f.s)
	must.Succeed(f, f.s.Close(f.Context()))
	f.gen++

	// Rebuild in the next generation, and start a server that inherits its files.
	opts := RebuildOptions{Options: testOptions(f.fs, &fake.Owner{Gen: f.gen}), Sums: sums,
		Wanted: f.sizes}
	report, err := Rebuild(f.Context(), opts)
	must.Succeed(f, err)
	f.start(f.gen)
	check(f.T, f.s)
	for _, l := range report.Lost {
		lost = append(lost, l.Object)
		// A read of the first byte of a lost object must fail.
		f.fails(l.Object, 1, fault.NotFound)
	}

	// Empty the backups, so that no repair can hide a loss.
	f.saved.Clear()
	wantBytes(f.T, f.s, f.clip, f.data[clipFrom:clipTo])
	return lost
}

// TestRepairedObjectDoesNotComeBackWrong repairs a deleted object in ways that leave a hollow
// block. A rebuild must report that object as lost, instead of restoring it with zeros.
func TestRepairedObjectDoesNotComeBackWrong(t *testing.T) {
	// In each case, f.id is a deleted origin, and the backups have at most its clone, which covers
	// the range from clipFrom to clipTo. Each case damages bytes outside of that range. f.flip
	// damages the bytes at the given offsets.
	for name, harm := range map[string]func(*film){
		"outside of the clone": func(f *film) { f.flip(f.id, 1_500_000) },
		"beside the clone":     func(f *film) { f.flip(f.id, clipFrom-1, clipTo) },
		"without backups": func(f *film) {
			f.saved.Clear()
			f.flip(f.id, 5)
		},
		"file is lost": func(f *film) {
			must.Succeed(f, f.fs.Remove(f.firstBlock(f.id).Name(testDir)))
			f.restart()
		},
		"twice": func(f *film) {
			f.flip(f.id, clipTo)
			f.repair()
			f.flip(f.id, clipTo-1, clipTo+1, 5)
		},
		"and moved": func(f *film) {
			f.flip(f.id, clipTo)
			f.repair()
			old := f.firstBlock(f.id).Name(testDir)
			f.restart()
			must.Succeed(f, f.s.move(f.Context(), []cluster.ObjectID{f.id},
				relocation{shouldMove: func(pools.Addr) bool { return true }, reserve: f.s.pools.Reserve}))
			_ = f.fs.Remove(old) // the janitor may have removed the file already
			f.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRepairRig(t, func(c *repairRig) {
				f := c.film()
				f.delete(f.id)
				harm(f)
				f.repair()
				for range 2 { // the second rebuild starts from the result of the first
					if lost := f.rebuildAll(nil); len(lost) != 1 || lost[0] != f.id {
						c.Errorf("the rebuild has lost %v, want %v", lost, f.id)
					}
				}
			})
		})
	}
}

// TestCloneOfTheZerosDoesNotComeBack checks that a rebuild does not restore a deleted clone whose
// bytes a repair has replaced with zeros.
func TestCloneOfTheZerosDoesNotComeBack(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		// Create an origin of 2 MiB, f.id, and a first clone of a range in its first MiB. Only that
		// clone has a backup, and it is never deleted.
		f := c.film()
		// Add a second clone, which covers the second MiB of the origin and has no backup. Delete
		// both that clone and the origin, and then damage a byte in that MiB. No remaining clone
		// needs the damaged byte, so the repair writes zeros there.
		other := clone(c.T, c.s, f.id, 1<<20, f.data[1<<20:])
		must.Succeed(c, c.s.Checkpoint(c.Context()))
		f.delete(f.id)
		f.delete(other)
		c.flip(f.id, 1_500_000)
		f.repair()

		// The rebuild looks for the objects in f.sizes, so add the second clone there. The rebuild
		// must report two objects as lost: that clone and the origin.
		f.sizes[other] = 1 << 20
		if lost := f.rebuildAll(nil); len(lost) != 2 {
			c.Errorf("the rebuild has lost only %v", lost)
		}
	})
}

// TestDamageInsideTheCloneLeavesNoHole checks that a block does not become hollow if the backup of
// a clone has all damaged bytes. The chunks then get their checksums back, and a rebuild restores
// the deleted object.
func TestDamageInsideTheCloneLeavesNoHole(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		// Create an origin, f.id, with a clone that has a backup. Delete the origin, and damage two
		// bytes in the range of the clone.
		f := c.film()
		f.delete(f.id)
		c.flip(f.id, clipFrom, 300_000)
		f.repair()
		f.rebuildAll(f.oldTree())
		wantBytes(c.T, c.s, f.id, f.data)
	})
}

// TestRepairOf040DoesNotComeBack repairs a deleted object with zeros as release 0.4.0 did: the
// block gets new checksums, but no hollow flag. A rebuild must still report the object as lost.
func TestRepairOf040DoesNotComeBack(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		// Create an origin, f.id, with a clone that has a backup. Delete the origin, and damage a
		// byte outside of the range of the clone.
		f := c.film()
		f.delete(f.id)
		c.flip(f.id, 1_500_000)

		// Do the steps of a repair by hand, and clear the hollow flag in the record and in the
		// header.
		run := &repairRun{repairer: c.s.repairs, out: c.s.pools.NewWriter(), pacer: scrubber{s: c.s}}
		o, repair, err := run.copyObject(c.Context(), f.id)
		must.Succeed(c, err)
		o.list[0].Hollow = false
		run.moved = []*movedObject{o}
		must.Succeed(c, run.out.WriteHeaders([]pools.BlockHeader{movedBlock{o, 0}.header()}))
		must.Succeed(c, run.commit(c.Context(), []*Repair{repair}))
		// The second rebuild starts from the files that the first has written.
		for range 2 {
			if lost := f.rebuildAll(f.oldTree()); len(lost) != 1 {
				c.Errorf("the rebuild has lost %v, want %v", lost, f.id)
			}
		}
	})
}

// slowReader is a client that calls meanwhile before it accepts its first bytes.
type slowReader struct {
	bytes.Buffer
	meanwhile func()
}

// Write calls r.meanwhile before it stores the first bytes.
func (r *slowReader) Write(p []byte) (int, error) {
	if r.Len() == 0 {
		r.meanwhile()
	}
	return r.Buffer.Write(p)
}

// TestSlowReaderOfADeletedObject deletes an object during a read that will meet damage. The read
// must fail with fault.NotFound, and never get the zeros of a repair.
func TestSlowReaderOfADeletedObject(t *testing.T) {
	for name, repaired := range map[string]bool{"before the repair": false, "after the repair": true} {
		t.Run(name, func(t *testing.T) {
			withRepairRig(t, func(c *repairRig) {
				// Create an origin, f.id, with a clone. Damage a byte near the end of the origin,
				// which neither the clone nor a backup has.
				f := c.film()
				c.flip(f.id, filmBytes-5)
				r := &slowReader{meanwhile: func() {
					f.delete(f.id)
					if repaired {
						f.repair()
					}
				}}
				err := c.s.ReadObject(c.Context(), f.id, 0, filmBytes, r)
				if !errors.Is(err, fault.NotFound) || !bytes.HasPrefix(f.data, r.Bytes()) {
					c.Errorf("the read returns %v after %d bytes, which may be wrong", err, r.Len())
				}
			})
		})
	}
}

// TestCloneOfAnUnsavedObject damages an origin of which the backups have only a clone. The clone
// must be readable. The origin must keep its damage and checksums while it exists, and is repaired
// after its deletion.
func TestCloneOfAnUnsavedObject(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		// Create an origin, f.id, and its clone f.clip, which covers the range from clipFrom to
		// clipTo. Damage bytes inside and outside of that range.
		f := c.film()
		c.flip(f.id, 5, clipFrom-1, clipFrom+1, clipTo)
		wantBytes(c.T, c.s, f.clip, f.data[clipFrom:clipTo])
		time.Sleep(time.Minute) // let the repair job try, and fail
		c.fails(f.id, clipFrom, fault.Corrupt)
		f.delete(f.id)
		time.Sleep(retryAbsent) // the failed repair is retried within this time
		c.wantRepaired(1)
	})
}

// TestRetries checks that a failed repair is retried whatever the backups have answered, and that a
// new failure does not inherit the long pause of an old one.
func TestRetries(t *testing.T) {
	for name, tc := range map[string]struct {
		answer fault.Kind // the error with which the backups answer for a while
		// The field "away" is how long the backups fail. The field "lag" is how soon after that the
		// repair must follow.
		away, lag time.Duration
	}{
		"away for a day":        {fault.Unavailable, 24 * time.Hour, retryFailing},
		"another one for a day": {fault.NotFound, 24 * time.Hour, retryAbsent},
		"another one for 20 s":  {fault.NotFound, 20 * time.Second, 20 * time.Second},
	} {
		if tc.away > time.Hour && !longtest.On(t) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			withRepairRig(t, func(c *repairRig) {
				// The repair of an object without a backup fails for an hour, so that the pauses
				// between retries grow long.
				lost := create(c.T, c.s, content(1, 300_000))
				id := c.put(content(2, 9000))
				c.flip(lost, 5)
				c.fails(lost, 9, fault.Corrupt)
				time.Sleep(time.Hour + 30*time.Second)

				// The backups fail for the second object too, but only for a while.
				c.flip(id, 5)
				c.onFind(func(context.Context) error { return fault.New(tc.answer, "no") })
				c.fails(id, 9000, fault.Corrupt)
				time.Sleep(tc.away)
				c.finding.Store(nil) // the backups answer again
				time.Sleep(tc.lag)
				if c.s.Stats().Repaired != 1 {
					c.Errorf("no repair within %v", tc.lag)
				}
			})
		})
	}
}

// TestGoldenHollow checks the stored form of the record of a deleted object with a hollow block,
// both without stripes and with them.
func TestGoldenHollow(t *testing.T) {
	t.Parallel()
	for name, striped := range map[string]bool{"split-hollow": false, "striped-hollow": true} {
		tx := mapTx{}
		recordLike(head{Size: 26<<20 + 129<<10, Striped: striped}).put(tx, goldenID())
		record, _, _ := loadRecord(tx, goldenID())

		// Write the record again as a repair would, with the second block hollow.
		o := &movedObject{objectRecord: record}
		o.list, _ = o.extents()
		o.head.Sharing = isDeleted
		o.list[1].Hollow = true
		o.to = make([]pools.Addr, len(o.list))
		o.relocated().put(tx, goldenID())
		goldenOf(t, "v3", name, tx[string(appendObjectKey(nil, goldenID()))])

		// The record must be loaded with the hollow flag in its head, and in that block only.
		got, _, err := loadRecord(tx, goldenID())
		o.head.Hollow = true
		if err != nil || got.head != o.head {
			t.Fatalf("%s: got %+v, %v", name, got.head, err)
		}
		if list, err := got.extents(); err != nil || list[0].Hollow || !list[1].Hollow {
			t.Errorf("%s: got %+v, %v", name, list, err)
		}
	}
}
