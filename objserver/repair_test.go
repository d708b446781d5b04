package objserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/base/checksum"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/pools"
)

// repairRig is a test rig for repairs. It runs a server, and acts as its backups, its RepairLog,
// and a name server that has a name for each object.
type repairRig struct {
	cluster.NameServer // nil, so that unexpected calls panic
	*testing.T
	s    *Server
	fs   *memfs.FS
	disk *faultfs.FS
	gen  uint64

	saved    sync.Map                                    // the content of the backups: maps an object id to its bytes
	unnamed  sync.Map                                    // its keys are the ids of the objects that have no name
	current  sync.Map                                    // maps a key to the entry that Lookup returns
	finding  atomic.Pointer[func(context.Context) error] // if set, Find calls it first
	mu       sync.Mutex
	outcomes []Repair
}

// withRepairRig runs a test in simulated time, with a server that repairs from simulated backups.
func withRepairRig(t *testing.T, test func(*repairRig)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &repairRig{T: t, fs: newFS(t)}
		const inheritNothing = 0
		c.start(inheritNothing)
		defer func() { _ = c.s.Close(context.Background()) }()
		test(c)
	})
}

// start opens the server in the next generation. inherit is the generation whose files it inherits,
// or 0.
func (c *repairRig) start(inherit uint64) {
	c.gen++
	c.disk = faultfs.New(c.fs, 1)
	opts := testOptions(c.disk, &fake.Owner{Gen: c.gen, Prior: inherit})
	opts.Repairs = &RepairOptions{Backups: c, Log: c}
	opts.OrphanEvery = -1
	opts.Names = func() ([]cluster.NameServer, error) { return []cluster.NameServer{c}, nil }
	c.s = open(c.T, opts)
}

// restart stops the server cleanly, and starts the next generation, which inherits its files.
func (c *repairRig) restart() {
	must.Succeed(c, c.s.Close(c.Context()))
	c.start(c.gen)
}

// put creates an object, adds it to the backups, and makes sure that its payload is in its blocks.
func (c *repairRig) put(data []byte) cluster.ObjectID {
	id := create(c.T, c.s, data)
	c.saved.Store(id, data)
	must.Succeed(c, c.s.Checkpoint(c.Context()))
	return id
}

// flip damages the bytes at the given offsets of an object, and returns the file of the last one.
func (c *repairRig) flip(id cluster.ObjectID, at ...int64) (file string) {
	for _, at := range at {
		file = flipBit(c.T, c.fs, c.s, id, at)
	}
	return file
}

// firstBlock returns the address of the first block of an object.
func (c *repairRig) firstBlock(id cluster.ObjectID) pools.Addr {
	const includePending = true
	loaded, _, err := c.s.loadObjects([]cluster.ObjectID{id}, includePending)
	must.Succeed(c, err)
	return loaded[0].list[0].Addr
}

// wantRepaired gives the repair job a minute. Then it checks that the disk has no damage left, and
// that the given number of objects were repaired since the server was opened.
func (c *repairRig) wantRepaired(repaired int64) {
	c.Helper()
	time.Sleep(time.Minute)
	check(c.T, c.s)
	if c.s.Stats().Repaired != repaired {
		c.Errorf("%d objects were repaired, want %d", c.s.Stats().Repaired, repaired)
	}
}

// lastOutcome returns the last repair of a damaged object that was reported to the log.
func (c *repairRig) lastOutcome() Repair {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.outcomes[len(c.outcomes)-1]
}

// FindLinks gives each object its id as a key, except for the objects in c.unnamed.
func (c *repairRig) FindLinks(_ context.Context, _ cluster.ServiceID, ids []cluster.ObjectID) (
	found []cluster.Referrer, _ error) {
	for _, id := range ids {
		if _, unnamed := c.unnamed.Load(id); !unnamed {
			found = append(found, cluster.Referrer{Object: id, Key: id.String()})
		}
	}
	return found, nil
}

// Lookup returns the entry that the test has stored in c.current, or else an empty entry.
func (c *repairRig) Lookup(_ context.Context, q cluster.LookupRequest) (cluster.Entry, error) {
	if e, ok := c.current.Load(q.Key); ok {
		return e.(cluster.Entry), nil
	}
	return cluster.Entry{}, nil
}

func (c *repairRig) ListBuckets(context.Context, cluster.ListBucketsRequest) (page cluster.BucketPage, _ error) {
	return page, nil
}

// Find returns the backup of an object from c.saved. It first calls the function in c.finding, if
// the test has set one.
func (c *repairRig) Find(ctx context.Context, s cluster.Sought) (cluster.SavedObject, error) {
	if f := c.finding.Load(); f != nil {
		if err := (*f)(ctx); err != nil {
			return nil, err
		}
	}
	if data, ok := c.saved.Load(s.ID); ok {
		return savedBytes(data.([]byte)), nil
	}
	return nil, fault.New(fault.NotFound, "not saved")
}

// onFind makes each search of the backups call f first, and fail with its error if there is one.
func (c *repairRig) onFind(f func(context.Context) error) { c.finding.Store(&f) }

// savedBytes is the copy of an object in the simulated backups.
type savedBytes []byte

func (b savedBytes) CRC32C() (uint32, bool) { return checksum.CRC32C(b), true }

// Load returns at most 10,000 bytes at a time, so that callers must cope with short reads.
func (b savedBytes) Load(_ context.Context, offset int64, n int) (verified.Bytes, error) {
	all, _ := verified.Whole(b, checksum.CRC32C(b))
	return all.Range(int(offset), min(n, 10_000)), nil
}

func (b savedBytes) ReadAt(_ context.Context, p []byte, offset int64) error {
	copy(p, b[offset:][:len(p)])
	return nil
}

func (c *repairRig) Damaged() []cluster.ObjectID      { return nil }
func (c *repairRig) Begin(context.Context, []*Repair) {}

func (c *repairRig) End(_ context.Context, repairs []*Repair) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range repairs {
		// Skip intact objects. A read can ask for the repair of an object that has just been
		// repaired.
		if r.Err != nil {
			c.outcomes = append(c.outcomes, *r)
		}
	}
}

// fails checks that a read of the first size bytes of an object fails with the given kind of error.
func (c *repairRig) fails(id cluster.ObjectID, size int, kind fault.Kind) {
	c.Helper()
	if err := c.s.ReadObject(c.Context(), id, 0, int64(size), io.Discard); fault.KindOf(err) != kind {
		c.Errorf("the read returns %v, want %v", err, kind)
	}
}

// TestReadRepairs checks that reads of damaged objects get the right bytes, and cause a repair.
func TestReadRepairs(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		for i, tc := range []struct {
			size, from, length int     // the size of the object, and the range that is read
			flips              []int64 // the offsets of the damaged bytes
		}{
			{1, 0, 1, []int64{0}},
			{5000, 4999, 1, []int64{7}},
			{200_000, 0, 200_000, []int64{0, 199_999}},
			{3<<20 + 9, 1<<20 - 1, 2, []int64{1<<20 - 5, 1 << 20}},
			{17<<20 + 3, 70_000, 17<<20 - 69_997, []int64{70_001, 8<<20 - 1, 8 << 20, 17<<20 + 2}},
		} {
			data := content(i, tc.size)
			id := c.put(data)
			file := c.flip(id, tc.flips...)
			var got bytes.Buffer
			must.Succeed(c, c.s.ReadObject(c.Context(), id, int64(tc.from), int64(tc.length), &got))
			if !bytes.Equal(got.Bytes(), data[tc.from:][:tc.length]) {
				c.Errorf("%+v: other bytes", tc)
			}
			// The count of repaired objects includes those of the earlier cases.
			c.wantRepaired(int64(i + 1))
			if r := c.lastOutcome(); r.Failure != nil || !slices.Contains(r.Files, file) || r.Names[0].Object != id {
				c.Errorf("%+v: the log has %+v", tc, r)
			}
		}
		if n := c.s.Stats().Corrupt; n != 0 {
			c.Errorf("%d reads count as failed", n)
		}
	})
}

// TestWrongBackupRepairsNothing checks that bytes with a wrong checksum are not written, and that
// the failure is logged as new only once.
func TestWrongBackupRepairsNothing(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		id := c.put(content(1, 300_000))
		c.saved.Store(id, content(2, 300_000))
		file := c.flip(id, 100_000)
		before := c.firstBlock(id)
		c.fails(id, 300_000, fault.Corrupt)
		time.Sleep(time.Hour) // let the repair be retried many times
		r := c.lastOutcome()
		loggedAsNewAgain := slices.ContainsFunc(c.outcomes[1:], func(r Repair) bool { return !r.Again })
		if r.Failure == nil || r.File != file || c.firstBlock(id) != before {
			c.Errorf("the object has not stayed as it was: the log has %+v", c.outcomes)
		}
		if loggedAsNewAgain || len(c.outcomes) > 20 {
			c.Errorf("the log has %+v", c.outcomes)
		}

		// With the right backup, the object is read and repaired.
		c.saved.Store(id, content(1, 300_000))
		wantBytes(c.T, c.s, id, content(1, 300_000))
		c.wantRepaired(1)
	})
}

// TestRepairOfClones repairs an origin and the own block of its clone. Then it loses the file of
// the deleted origin, which must be repaired from the backup of a clone that begins and ends inside
// chunks.
func TestRepairOfClones(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		data := content(1, 1<<20)
		origin := c.put(data)
		part := data[100_000:700_000]
		id := clone(c.T, c.s, origin, 100_000, part)
		must.Succeed(c, c.s.Checkpoint(c.Context()))
		c.flip(origin, 200_000)
		c.flip(id, 3) // damage the clone's own block
		wantBytes(c.T, c.s, id, part)
		// The read has found the damage of the origin. Only a scrub reads the clone's own block.
		_, err := c.s.ScrubObjects(c.Context(), cluster.ObjectID{}, ScrubPace{}, func(d Damage) { c.Error(d) })
		must.Succeed(c, err)
		c.wantRepaired(2)

		// Delete the origin, and lose its file. While the clone's backup is wrong, reads must fail.
		unsaved := clone(c.T, c.s, id, 1000, part[1000:300_000])
		file := c.firstBlock(origin).Name(testDir)
		must.Succeed(c, c.s.DeleteObjects(c.Context(), []cluster.ObjectID{origin}))
		c.saved.Delete(origin)
		c.saved.Store(id, content(2, len(part)))
		must.Succeed(c, c.fs.Remove(file))
		c.restart()
		c.fails(id, len(part), fault.Corrupt)

		// With the right backup, even a clone that has no backup itself can be read.
		c.saved.Store(id, part)
		wantBytes(c.T, c.s, unsaved, part[1000:300_000])
		c.wantRepaired(1)

		// After the repair, the clone can be read and cloned without any backup.
		c.saved.Clear()
		wantBytes(c.T, c.s, id, part)
		wantBytes(c.T, c.s, clone(c.T, c.s, id, 5, part[5:]), part[5:])
	})
}

// TestRepairNamesWhatExists checks that the log gets the name of an existing version first. The
// parts of a deleted object also have a name, until they are collected.
func TestRepairNamesWhatExists(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		data := content(1, 200_000)
		// Both objects have a referrer, but only the clone's key has a version on the name server.
		deleted := c.put(data)
		moved := clone(c.T, c.s, deleted, 0, data)
		c.current.Store(moved.String(), cluster.Entry{Modified: time.Now(), Content: cluster.Link{Object: moved}})
		c.flip(deleted, 7)
		wantBytes(c.T, c.s, moved, data)
		c.wantRepaired(1)
		if names := c.lastOutcome().Names; len(names) != 2 || names[0].Object != moved {
			c.Errorf("the log has the names %v", names)
		}
	})
}

// TestSlowBackup checks that a read does not wait long in the server for a slow backup, and gets
// its bytes when it retries. Reads of intact objects must not wait at all.
func TestSlowBackup(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		intact := c.put(content(0, 9000))
		var ids []cluster.ObjectID
		for i := range 3 * maxWaiting {
			ids = append(ids, c.put(content(i, 9000)))
			c.flip(ids[i], 5)
		}

		// Each search of the backups takes 20 s. Count how many run at the same time.
		var running, most atomic.Int32
		c.onFind(func(context.Context) error {
			most.Store(max(most.Load(), running.Add(1)))
			defer running.Add(-1)
			time.Sleep(20 * time.Second)
			return nil
		})

		// Each damaged object gets a reader, which retries on fault.Repairing, as a gateway does.
		var readers sync.WaitGroup
		for i, id := range ids {
			readers.Go(func() {
				for ; ; time.Sleep(250 * time.Millisecond) {
					var got bytes.Buffer
					begun := time.Now()
					err := c.s.ReadObject(c.Context(), id, 0, 9000, &got)
					wrongBytes := err == nil && !bytes.Equal(got.Bytes(), content(i, 9000))
					if time.Since(begun) > 2*patchWait || wrongBytes {
						c.Errorf("a read took %v, or has other bytes", time.Since(begun))
					}
					if !errors.Is(err, fault.Repairing) {
						if err != nil {
							c.Error(err)
						}
						return
					}
				}
			})
		}
		begun := time.Now()
		wantBytes(c.T, c.s, intact, content(0, 9000))
		if time.Since(begun) > 0 {
			c.Error("an intact object has waited")
		}
		readers.Wait()
		time.Sleep(time.Hour) // let the repair job finish, which searches the slow backups too
		// The limit allows maxPatches fetches for reads, and one fetch for the repair job.
		if most.Load() > maxPatches+1 {
			c.Errorf("%d fetches ran together", most.Load())
		}
		c.wantRepaired(int64(len(ids)))
	})
}

// TestRepairWhenTheBackupIsBack checks that the repair job reports an unreachable backup and keeps
// trying, and that it repairs the object when the backup answers again.
func TestRepairWhenTheBackupIsBack(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		id := c.put(content(1, 9000))
		c.flip(id, 5)
		c.onFind(func(context.Context) error { return fault.New(fault.Unavailable, "away") })
		c.fails(id, 9000, fault.Corrupt)
		time.Sleep(10 * time.Second) // let the job retry a few times
		if st := c.s.Jobs()[0]; st.Name != "repair" || st.LastError != "away" || !c.lastOutcome().Again {
			c.Errorf("the job is %+v, and the log has %+v", st, c.lastOutcome())
		}
		c.finding.Store(nil) // the backups answer again
		c.wantRepaired(1)
	})
}

// TestRepairBringsNothingBack deletes an object during its repair. The object must stay deleted.
func TestRepairBringsNothingBack(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		id := c.put(content(1, 300_000))
		c.flip(id, 5)
		c.onFind(func(ctx context.Context) error { return c.s.DeleteObjects(ctx, []cluster.ObjectID{id}) })
		_, err := c.s.Repair(c.Context(), []cluster.ObjectID{id})
		must.Succeed(c, err)
		if !errors.Is(c.lastOutcome().Failure, ErrOvertaken) {
			c.Errorf("the log has %+v", c.lastOutcome())
		}
		c.fails(id, 1, fault.NotFound)
		c.wantRepaired(0)
	})
}

// TestReadOnAFullDiskOrBadSector checks that a read gets the right bytes while the repair has no
// room, and when the disk returns EIO.
func TestReadOnAFullDiskOrBadSector(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		id := c.put(content(1, 300_000))
		c.flip(id, 5)

		// While pool files cannot be written, the read succeeds, but the repair must wait.
		c.disk.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: "pool-*", Err: syscall.ENOSPC})
		wantBytes(c.T, c.s, id, content(1, 300_000))
		time.Sleep(30 * time.Second)
		if c.s.Stats().Repaired != 0 {
			c.Error("a repair has needed no space")
		}
		c.disk.Clear()
		c.wantRepaired(1)

		// Let all reads of the object's file fail with EIO.
		c.disk.Add(faultfs.Rule{Ops: faultfs.OpRead, Name: c.firstBlock(id).Name(testDir)})
		// The read error covers the whole file. Clear it at the next write, so that the new block
		// is not in the bad sector.
		c.disk.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: "pool-*", Delay: time.Millisecond, Then: c.disk.Clear})
		wantBytes(c.T, c.s, id, content(1, 300_000))
		c.disk.Clear()
		c.wantRepaired(2)
	})
}

// TestLostPoolFile loses or damages a whole pool file at various times. All its objects must move
// to other files.
func TestLostPoolFile(t *testing.T) {
	for name, lose := range map[string]func(c *repairRig, file string){
		"while stopped": func(c *repairRig, file string) {
			must.Succeed(c, c.fs.Remove(file))
			c.restart()
		},
		"before it is opened": func(c *repairRig, file string) {
			c.restart()
			must.Succeed(c, c.fs.Remove(file))
		},
		"while it is open": func(c *repairRig, file string) {
			c.saved.Clear() // no backup is needed, because the open file can still be read
			must.Succeed(c, c.fs.Remove(file))
		},
		"its system block": func(c *repairRig, file string) {
			c.saved.Clear()
			// Flip a bit of byte 100, which is in the system block.
			must.Succeed(c, c.fs.Flip(file, 100, 1))
			c.s.repairs.beforeScrub(c.Context())
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRepairRig(t, func(c *repairRig) {
				var ids []cluster.ObjectID
				for i := range 10 {
					ids = append(ids, c.put(content(i, 4000)))
				}
				lose(c, c.firstBlock(ids[0]).Name(testDir))
				ids = append(ids, create(c.T, c.s, content(10, 4000))) // this payload waits for the sweep

				// Give the repair job a minute. After that, a restarted server without backups must
				// have all objects, and must need no repair.
				time.Sleep(time.Minute)
				must.Succeed(c, c.s.Checkpoint(c.Context()))
				c.saved.Clear()
				c.restart()
				c.wantRepaired(0)
				for i, id := range ids {
					wantBytes(c.T, c.s, id, content(i, 4000))
				}
			})
		})
	}
}

// TestScrubRepairsAHeader checks that the scrub repairs a block with a damaged header, which needs
// no backup.
func TestScrubRepairsAHeader(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		id := c.put(content(1, 9<<20))
		a := c.firstBlock(id)
		c.saved.Clear()
		// Flip a bit 20 bytes into the header of the object's first block.
		must.Succeed(c, c.fs.Flip(a.Name(testDir), tiny(0).HeaderOffset(a.Pool, a.Block)+20, 1))
		_, err := c.s.ScrubObjects(c.Context(), cluster.ObjectID{}, ScrubPace{}, func(d Damage) { c.Error(d) })
		must.Succeed(c, err)
		c.wantRepaired(1)
	})
}

// TestPowerCutDuringARepair cuts the power at each sync of a repair. Afterwards the object must be
// readable, and the server must finish the repair.
func TestPowerCutDuringARepair(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		data := content(1, 1<<20+5000)
		id := c.put(data)
		c.flip(id, 5, 1<<20+7)

		// Keep crashed copies of the disk before and after each sync, while a read causes the
		// repair.
		var cuts []*memfs.FS
		var mu sync.Mutex
		cut := func(string, string) {
			mu.Lock()
			defer mu.Unlock()
			cuts = append(cuts, c.fs.CrashClone(memfs.Everything), c.fs.CrashClone(memfs.Some(uint64(len(cuts)))))
		}
		c.fs.BeforeSync(cut)
		c.fs.OnSync(cut)
		wantBytes(c.T, c.s, id, data)
		c.wantRepaired(1)
		c.fs.BeforeSync(nil)
		c.fs.OnSync(nil)
		if len(cuts) < 8 {
			c.Fatalf("only %d cuts", len(cuts))
		}

		// Start generation 2 on each copy. It must read the object, and have no damage after a
		// minute.
		for _, fs := range cuts {
			must.Succeed(c, c.s.Close(c.Context()))
			c.fs = fs
			c.gen = 1
			const inheritNothing = 0
			c.start(inheritNothing)
			wantBytes(c.T, c.s, id, data)
			time.Sleep(time.Minute)
			check(c.T, c.s)
		}
	})
}
