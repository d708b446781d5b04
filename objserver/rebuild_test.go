package objserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

// eachFile calls fn for every file of every generation.
func eachFile(t testing.TB, fs *memfs.FS, fn func(dir, name string)) {
	t.Helper()
	root := testDir + "/" + fsbackend.GenDir
	gens, err := fs.List(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range gens {
		names, err := fs.List(root + "/" + g)
		if err != nil {
			continue // not a directory
		}
		for _, n := range names {
			fn(root+"/"+g, n)
		}
	}
}

// destroy removes the files of the service whose names begin with one of the prefixes.
func destroy(t testing.TB, fs *memfs.FS, prefixes ...string) {
	t.Helper()
	eachFile(t, fs, func(dir, name string) {
		for _, p := range prefixes {
			if strings.HasPrefix(name, p) {
				if err := fs.Remove(dir + "/" + name); err != nil {
					t.Fatal(err)
				}
				if err := fs.SyncDir(dir); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// flip changes one byte of a file.
func flip(t testing.TB, fs *memfs.FS, name string, off int64) {
	t.Helper()
	if err := fs.Flip(name, off, 0x55); err != nil {
		t.Fatal(err)
	}
}

// wantedOf returns a value for RebuildOptions.Wanted. The map has the size of each object of a
// test's history to which a name server would refer.
func wantedOf(objects map[cluster.ObjectID]modelObject) map[cluster.ObjectID]int64 {
	m := map[cluster.ObjectID]int64{}
	for id, p := range objects {
		switch p.fate {
		case live:
			m[id] = int64(p.size)
		case creating:
			m[id] = 0 // only a guard refers to it
		}
	}
	return m
}

// rebuildOf rebuilds the server on fs in the given generation, which must succeed. wanted has the
// objects to recover, with their sizes.
func rebuildOf(t testing.TB, fs fsbackend.FS, generation uint64, wanted map[cluster.ObjectID]int64) RebuildReport {
	t.Helper()
	r, err := Rebuild(t.Context(), RebuildOptions{Options: crashOptions(fs, &fake.Owner{Gen: generation}),
		Wanted: wanted})
	if err != nil {
		t.Fatalf("rebuild in generation %d: %v", generation, err)
	}
	return r
}

// usedServer runs a server for three generations, and leaves the last one open, so that a copy of
// fs looks like a crash. Each generation does the given number of random steps, and creates one
// object for each element of sizes. Afterwards some objects are deleted or moved, and some payloads
// are only in the log. usedServer returns the history of the objects, and the number of the next
// generation.
func usedServer(t testing.TB, fs *memfs.FS, seed uint64, steps int, sizes ...int) (h *history, next uint64) {
	t.Helper()
	h = newHistory()
	rng := rand.New(rand.NewPCG(seed, 7))
	var s *Server
	for next = 1; next <= 3; next++ {
		s = open(t, crashOptions(fs, &fake.Owner{Gen: next}))
		for i := range steps {
			// The last argument is the seed of the content, which is unique for each step.
			if err := h.step(s, rng, int(next)*1_000_000+i); err != nil {
				t.Fatal(err)
			}
		}
		for i, size := range sizes {
			p := modelObject{seed: int(next)*1_000_000 + steps + i, size: size, fate: live}
			h.set(create(t, s, p.bytes()), p)
		}
		if next < 3 {
			if err := s.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Collect(t.Context()); err != nil { // moves objects out of sparse files of earlier generations
		t.Fatal(err)
	}
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i := range 40 { // these payloads stay in the log, because they do not fill a memtable
		p := modelObject{seed: 9_000_000 + i, size: 1 + rng.IntN(1<<10), fate: live}
		h.set(create(t, s, p.bytes()), p)
	}
	cleanup.Register(t, func() { _ = s.Close(context.Background()) })
	return h, next
}

// TestRebuild removes various files of the store, and rebuilds the server. No object may be lost,
// and the server must work normally afterwards.
func TestRebuild(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	steps := 1000
	if !longtest.On(t) {
		steps = 200
	}
	origin := newFS(t)
	h, next := usedServer(t, origin, seed, steps, 3<<20+5, 8<<20+1, 200_000) // objects with blocks of many sizes
	objects := h.now()
	for _, tc := range []struct {
		name    string
		destroy []string
	}{
		// The file "roots" is the ring that holds the roots of the tree.
		{"tree and ring", []string{"tree-", "roots"}},
		{"tree, ring and manifest", []string{"tree-", "roots", "manifest"}},
		{"manifest", []string{"manifest"}},
		{"nothing", nil},
	} {
		if !longtest.On(t) && tc.name != "tree, ring and manifest" {
			continue
		}
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			fs := origin.CrashClone(memfs.Some(seed))
			destroy(t, fs, tc.destroy...)

			// Without these files, Open must fail with an error that asks for a rebuild.
			if len(tc.destroy) > 0 {
				s, err := Open(t.Context(), crashOptions(fs, &fake.Owner{Gen: next}))
				if err == nil {
					_ = s.Close(t.Context())
					t.Fatalf("the server opens without %v", tc.destroy)
				}
				if !NoTree(err) {
					t.Fatalf("without %v, Open does not miss its tree: %v", tc.destroy, err)
				}
			}

			// The rebuild must lose nothing. It must meet headers of deleted objects (Unnamed), and
			// payloads that are only in the log (Logged).
			r := rebuildOf(t, fs, next+1, wantedOf(objects))
			if len(r.Lost) > 0 || len(r.Damaged) > 0 || r.Unnamed == 0 || r.Logged == 0 {
				t.Fatalf("%+v", r)
			}
			s := open(t, crashOptions(fs, &fake.Owner{Gen: next + 2, Prior: next + 1}))
			verify(t, s, objects, "after the rebuild")
			// The server continues to work: it reuses free blocks, empties old files, and restarts.
			more := &history{objects: maps.Clone(objects)}
			rng := rand.New(rand.NewPCG(seed, 8))
			for i := range 100 {
				if err := more.step(s, rng, 20_000_000+i); err != nil {
					t.Fatal(err)
				}
			}
			verify(t, s, more.now(), "later")
			if err := s.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			s = openChecked(t, crashOptions(fs, &fake.Owner{Gen: next + 3}))
			verify(t, s, more.now(), "next generation")
		})
	}
}

// TestRebuildWithoutLog removes the log and the tree after all payloads were written to their
// blocks. The rebuild must find all objects in the pool files.
func TestRebuildWithoutLog(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	fs := newFS(t)
	h := newHistory()
	s := open(t, crashOptions(fs, &fake.Owner{Gen: 1}))
	rng := rand.New(rand.NewPCG(seed, 1))
	for i := range 400 {
		if err := h.step(s, rng, i); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	destroy(t, fs, "tree-", "roots", "log-", "reserve")
	if s, err := Open(t.Context(), crashOptions(fs, &fake.Owner{Gen: 2})); err == nil {
		_ = s.Close(t.Context())
		t.Fatal("a service without log and tree opens as if it were empty")
	}
	if r := rebuildOf(t, fs, 3, wantedOf(h.now())); len(r.Lost) > 0 || r.Logged > 0 {
		t.Fatalf("%+v", r)
	}
	verify(t, openChecked(t, crashOptions(fs, &fake.Owner{Gen: 4, Prior: 3})), h.now(), "after the rebuild")
}

// TestRebuildCrash simulates a power cut at every sync of a rebuild, and repeats the rebuild.
func TestRebuildCrash(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	fs := newFS(t)
	h, next := usedServer(t, fs, seed, 20, 200_000)
	objects := h.now()
	fs = fs.CrashClone(memfs.Nothing)
	destroy(t, fs, "tree-", "roots", "manifest")
	type crash struct {
		fs   *memfs.FS
		what string
	}
	var mu sync.Mutex
	var crashes []crash
	points := 0
	stride := 5 // crash only at every fifth point, unless a long run is wanted
	if os.Getenv("OSTOR_CRASH") == "long" {
		stride = 1
	}

	// Each sync has two crash points, one before it and one after it. hook returns a callback that
	// counts these points. Whenever the count is a multiple of stride, the callback keeps a copy of
	// the file system as a power cut would leave it.
	hook := func(when string) func(op, name string) {
		return func(op, name string) {
			mu.Lock()
			defer mu.Unlock()
			// Never skip the syncs that make the new generation valid. For these syncs, advance the
			// count so that the increment below reaches a multiple of stride.
			if name == testDir+"/"+fsbackend.GenDir || strings.HasSuffix(name, fsbackend.GenerationName(next)) ||
				strings.HasSuffix(name, "manifest") {
				points += stride - 1 - points%stride
			}
			points++
			if points%stride != 0 {
				return
			}
			keep := []memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(seed + uint64(points))}[len(crashes)%3]
			crashes = append(crashes, crash{fs.CrashClone(keep),
				fmt.Sprintf("point %d, %s %s %s", points, when, op, name)})
		}
	}
	fs.OnSync(hook("after"))
	fs.BeforeSync(hook("before"))
	rebuildOf(t, fs, next, wantedOf(objects))
	fs.OnSync(nil)
	fs.BeforeSync(nil)

	// After a crash, the server either has all objects, or asks for a rebuild. A second rebuild
	// must work in both cases. The variable "adopted" counts the crashes of the first kind, before
	// which the rebuilt store had replaced the old one (store.Adopt).
	adopted := 0
	rebuildAgain := longtest.Sample(t, 4)
	for i, c := range crashes {
		s, err := Open(t.Context(), crashOptions(c.fs, &fake.Owner{Gen: next + 1}))
		switch {
		case err == nil:
			adopted++
			verify(t, s, objects, c.what)
			_ = s.Close(t.Context())
		case !NoTree(err):
			t.Fatalf("%s: %v", c.what, err)
		}
		// Rebuild again after each crash that has left the server without a tree, and after about a
		// third of the other crashes. A quick run takes a sample of these.
		if i%3 > 0 && err == nil {
			continue
		}
		if !rebuildAgain() {
			continue
		}
		if r := rebuildOf(t, c.fs, next+2, wantedOf(objects)); len(r.Lost) > 0 {
			t.Fatalf("%s, rebuilt again: %+v", c.what, r)
		}
		s = open(t, crashOptions(c.fs, &fake.Owner{Gen: next + 3, Prior: next + 2}))
		verify(t, s, objects, c.what+", rebuilt again")
		_ = s.Close(t.Context())
	}
	if adopted == 0 || adopted == len(crashes) {
		t.Fatalf("%d of %d crashes were after Adopt", adopted, len(crashes))
	}
	t.Logf("%d crashes, %d of them after Adopt", len(crashes), adopted)
}

// TestRebuildDamage damages the block header of one object, the payload of a second object, and the
// log record of a third. It also damages the header of the log segment that has this record. The
// rebuild may lose only these three objects.
func TestRebuildDamage(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	opts := crashOptions(fs, &fake.Owner{Gen: 1})
	s := open(t, opts)
	var ids []cluster.ObjectID
	wanted := map[cluster.ObjectID]int64{}
	add := func(size int) {
		id := create(t, s, content(len(ids), size))
		ids = append(ids, id)
		wanted[id] = int64(size)
	}
	for range 20 {
		add(40_000) // blocks of 32 KiB and 8 KiB
	}
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		add(2000) // these payloads stay in the log, because they do not fill a memtable
	}

	// Damage the header of object 3, the payload of object 7, and the log record of object 25.
	header := blocksOf(t, s, ids[3])[1]
	payload := blocksOf(t, s, ids[7])[0]
	crashed := fs.CrashClone(memfs.Nothing)
	_ = s.Close(t.Context())
	geo := tiny(0)
	flip(t, crashed, header.Name(testDir), geo.HeaderOffset(header.Pool, header.Block)+5)
	flip(t, crashed, payload.Name(testDir), geo.BlockOffset(payload.Pool, payload.Block)+31_000)
	// Find the log record of object 25 by its payload.
	marker := content(25, 2000)
	damaged := false
	eachFile(t, crashed, func(dir, name string) {
		if !strings.HasPrefix(name, "log-") {
			return
		}
		f, err := crashed.OpenRead(dir + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		size, _ := f.Size()
		b := make([]byte, size)
		_, _ = f.ReadAt(b, 0)
		if i := bytes.Index(b, marker); i >= 0 {
			flip(t, crashed, dir+"/"+name, int64(i)+100)
			flip(t, crashed, dir+"/"+name, 17) // damage the segment header too
			damaged = true
		}
	})
	if !damaged {
		t.Fatal("the payload is not in the log")
	}

	// The rebuild must lose these three objects, and say why.
	destroy(t, crashed, "tree-", "roots", "manifest")
	r := rebuildOf(t, crashed, 2, wanted)
	lost := map[cluster.ObjectID]string{}
	for _, l := range r.Lost {
		lost[l.Object] = l.Err.Error()
	}
	if len(lost) != 3 || !strings.Contains(lost[ids[3]], "no header describes it") ||
		!strings.Contains(lost[ids[7]], payload.Name(testDir)) || lost[ids[25]] == "" {
		t.Errorf("lost: %v", lost)
	}
	var c *fault.Corruption
	if len(r.Damaged) != 1 || !errors.As(r.Damaged[0], &c) || c.Offset != geo.HeaderOffset(header.Pool, header.Block) {
		t.Errorf("damaged headers: %v", r.Damaged)
	}

	// All other objects must be intact.
	s = openChecked(t, crashOptions(crashed, &fake.Owner{Gen: 3, Prior: 2}))
	for i, id := range ids {
		if lost[id] == "" {
			wantBytes(t, s, id, content(i, int(wanted[id])))
		} else if _, err := s.StatObject(t.Context(), id); !errors.Is(err, fault.NotFound) {
			t.Errorf("lost object %d: %v", i, err)
		}
	}
}

// blocksOf returns the addresses of an object's blocks, in the order of the object.
func blocksOf(t testing.TB, s *Server, id cluster.ObjectID) (addrs []pools.Addr) {
	t.Helper()
	err := s.store.View(func(sn *store.Snapshot) error {
		o, _, err := loadRecord(sn, id)
		if err != nil {
			return err
		}
		list, err := o.extents()
		for _, e := range list {
			addrs = append(addrs, e.Addr)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return addrs
}

// TestRebuildConflict writes two different payloads for the same object id. The object must be
// lost, and not be mixed from both. An equal copy of a block is no conflict.
func TestRebuildConflict(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	opts := crashOptions(fs, &fake.Owner{Gen: 1})
	opts.SmallBytes = -1 // write payloads directly to blocks
	s := open(t, opts)
	wanted := map[cluster.ObjectID]int64{}
	var ids []cluster.ObjectID
	for i := range 2 {
		ids = append(ids, create(t, s, content(i, 5000)))
		wanted[ids[i]] = 5000
	}

	// Write a second block with a valid header for each object.
	for i, id := range ids {
		const poolOf8KiB = 1
		a, err := s.pools.Reserve(poolOf8KiB)
		if err != nil {
			t.Fatal(err)
		}
		data := content(i*7, 5000) // an equal copy for the first object, another payload for the second
		header := pools.Header{Object: id, SizeBytes: 5000, Length: 5000, CRC: checksum.CRC32C(data)}
		item := pools.Payload{Data: data, Addr: a, Header: header}
		if err := s.pools.Sweep(t.Context(), []pools.Payload{item}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	// The first object is recovered, with one spare block. The second is lost in a conflict.
	r := rebuildOf(t, fs, 2, wanted)
	if r.Conflicts != 1 || len(r.Lost) != 1 || r.Lost[0].Object != ids[1] || r.Objects != 1 || r.Spare != 1 {
		t.Fatalf("%+v", r)
	}
	s = openChecked(t, crashOptions(fs, &fake.Owner{Gen: 3, Prior: 2}))
	wantBytes(t, s, ids[0], content(0, 5000))
}

// TestRebuildAgain checks that a second rebuild recovers an object whose block the first rebuild
// could not read. Between the two rebuilds, the server works and its janitor runs. The janitor may
// remove the pool file with that block only after an administrator has called store.AcceptLoss.
func TestRebuildAgain(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := open(t, crashOptions(fs, &fake.Owner{Gen: 1}))
	unreadable := create(t, s, content(1, 40_000))
	other := create(t, s, content(2, 40_000))
	wanted := map[cluster.ObjectID]int64{unreadable: 40_000, other: 40_000}
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	block := blocksOf(t, s, unreadable)[0]
	_ = s.Close(t.Context())

	// Lose the tree, and damage a block 100 bytes into its payload. The first rebuild loses the
	// object of that block.
	at := tiny(0).BlockOffset(block.Pool, block.Block) + 100
	destroy(t, fs, "tree-", "roots", "manifest")
	flip(t, fs, block.Name(testDir), at)
	if r := rebuildOf(t, fs, 2, wanted); len(r.Lost) != 1 {
		t.Fatalf("lost %v, want one", r.Lost)
	}
	// serve runs a server that deletes and creates an object, and lets its janitor work.
	serve := func(generation uint64) {
		t.Helper()
		s := open(t, crashOptions(fs, &fake.Owner{Gen: generation}))
		if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{other}); err != nil {
			t.Fatal(err)
		}
		create(t, s, content(3, 40_000))
		for range 3 {
			if err := errors.Join(s.Checkpoint(t.Context()), s.Collect(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	serve(3)

	// Undo the damage. The second rebuild must find the object in the old file.
	flip(t, fs, block.Name(testDir), at) // the file can be read again
	if r := rebuildOf(t, fs, 4, map[cluster.ObjectID]int64{unreadable: 40_000}); len(r.Lost) != 0 {
		t.Fatalf("lost %v after the file could be read again", r.Lost)
	}
	s = open(t, crashOptions(fs, &fake.Owner{Gen: 5}))
	wantBytes(t, s, unreadable, content(1, 40_000))

	// The first rebuild has lost an object, and so has protected the files of earlier generations
	// from removal. Delete the recovered object, so that no object needs the old pool file. Then
	// end the protection with store.AcceptLoss. The janitor must then remove the pool file.
	err := errors.Join(s.DeleteObjects(t.Context(), []cluster.ObjectID{unreadable}), s.Close(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	if err := store.AcceptLoss(fs, testDir); err != nil {
		t.Errorf("accept the loss: %v", err)
	}
	serve(6)
	if _, err := fs.Stat(block.Name(testDir)); !errors.Is(err, iofs.ErrNotExist) {
		t.Errorf("the old pool file was not removed: %v", err)
	}
}
