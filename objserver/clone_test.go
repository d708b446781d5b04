package objserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

// TestGoldenClones checks the stored form of the three records that clones involve.
func TestGoldenClones(t *testing.T) {
	t.Parallel()

	// Check the object record of a clone.
	o := origin{Object: goldenID(), Offset: 70_000, Size: 1 << 30, CRC: 0xcafef00d}
	clone := recordOf(originBytes)
	clone.head.Sharing = isClone
	clone.head.Origin = o
	tx := mapTx{}
	clone.put(tx, cluster.ObjectID{1})
	golden(t, "clone", tx[string(appendObjectKey(nil, cluster.ObjectID{1}))])
	if got, ok, err := loadRecord(tx, cluster.ObjectID{1}); err != nil || !ok || got.head != clone.head {
		t.Errorf("clone: got %+v, %v, %v", got.head, ok, err)
	}

	// Check the record that counts the clones of an origin.
	c := clones{total: 3, needs: []uint32{1, 3, 0}}
	golden(t, "clones", c.encode())
	if got, err := decodeClones(c.encode()); err != nil || got.total != 3 || !slices.Equal(got.needs, c.needs) {
		t.Errorf("clones: got %+v, %v", got, err)
	}

	// Check the object record of a deleted origin, of which clones need only the second block.
	deleted := recordOf(20<<20 + 129<<10)
	tx = mapTx{}
	deleted.put(tx, goldenID())
	o1, _, err := loadRecord(tx, goldenID())
	if err != nil {
		t.Fatal(err)
	}
	list, err := o1.extents()
	if err != nil {
		t.Fatal(err)
	}
	// Two clones need the second block.
	needs := make([]uint32, len(list))
	needs[1] = 2
	o1.putDeleted(tx, list, needs)
	golden(t, "deleted", tx[string(appendObjectKey(nil, goldenID()))])
}

// TestLargeClones clones ranges of an object of 5 GiB, and deletes everything in random order. At
// any time the server uses only the blocks that somebody needs.
func TestLargeClones(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	opts := testOptions(newFS(t), &fake.Owner{Gen: 1})
	opts.Geometry = nil
	s := open(t, opts)
	defer s.Close(t.Context())

	// The payload is never written, because the records are what matters here.
	const size = cluster.MaxPutBytes - 12345
	split := pools.Split(nil, size)
	const pending = false
	rec := newRecordBuilder(size, pending, time.Now(), len(split))
	left := int64(size)
	for _, k := range split {
		a, err := s.pools.Reserve(k)
		if err != nil {
			t.Fatal(err)
		}
		rec.addBlock(a)
		n := min(left, k.BlockBytes())
		for range pools.Chunks(n) {
			rec.addChecksum(0)
		}
		left -= n
	}
	// DeleteObjects sorts the ids. So the ids must come from the seed too, or a run could not be
	// repeated.
	newID := func() (id cluster.ObjectID) {
		binary.BigEndian.PutUint64(id[:], rng.Uint64())
		return id
	}
	from := newID()
	if _, err := s.commitNew(t.Context(), from, rec, nil); err != nil {
		t.Fatal(err)
	}

	ids := []cluster.ObjectID{from}
	// checkShared verifies the running sum of the shared bytes, and also a fresh count of them.
	// Both must equal the total size of all objects, less the payload in the origin's blocks.
	checkShared := func() {
		t.Helper()
		sn := s.store.Snapshot()
		defer sn.Close()
		counted, countErr := s.countShared(sn)
		kept, keptErr := s.space.shared.Get(t.Context(), nil)
		sizes, _, err := s.sizeOfAll(t.Context(), append(ids[:len(ids):len(ids)], from))
		want := sizes - s.liveBytes.Load()
		// The live bytes include each clone's own block, which is no payload of the origin.
		for _, id := range ids {
			if id != from {
				want += originBytes
			}
		}
		if err := errors.Join(err, countErr, keptErr); err != nil || kept != want || counted != want {
			t.Fatalf("shared bytes: %d kept, %d counted, %v, want %d", kept, counted, err, want)
		}
	}
	checkShared()

	// Make 60 clones of random ranges of whole chunks. The first one covers the whole object.
	for i := range 60 {
		id := newID()
		// The payload was never written, so the range must consist of whole chunks, which
		// CloneObject does not read.
		offset := rng.Int64N(size/pools.ChunkBytes-1) * pools.ChunkBytes
		// The lengths spread over many orders of magnitude, from one chunk to 65,536 chunks.
		length := min(size-offset, (1+rng.Int64N(1<<rng.IntN(17)))*pools.ChunkBytes)
		if i == 0 {
			offset, length = 0, size
		}
		if length < size-offset && length == pools.ChunkBytes {
			length *= 2 // a range of one chunk would be copied instead of shared
		}
		if _, err := s.CloneObject(t.Context(), id, from, offset, min(length, size-offset)); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
	}

	// Delete a few objects at a time. After each step, only needed blocks may be allocated.
	rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	for len(ids) > 0 {
		n := 1 + rng.IntN(min(4, len(ids)))
		if err := s.DeleteObjects(t.Context(), ids[:n]); err != nil {
			t.Fatal(err)
		}
		ids = ids[n:]
		checkShared()
		var want int64
		for _, blocks := range neededBlocks(t, s) {
			for _, b := range blocks {
				want += b.pool.BlockBytes()
			}
		}
		if got := settledStats(s, want).Allocated; got != want {
			t.Fatalf("%d clones are left: %d bytes allocated, want %d", len(ids), got, want)
		}
	}
	if got := s.Stats(); got.Allocated != 0 || got.Objects != 0 || got.LiveBytes != 0 {
		t.Errorf("everything was deleted: %+v", got)
	}
	check(t, s)
}

// TestDeleteCloneInDamagedTree damages each page of the tree in turn, and tries twice to delete one
// of two clones. The other clone must keep its bytes. If each failed try decremented the origin's
// count of clones, the second try would free the blocks of both.
func TestDeleteCloneInDamagedTree(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))

	// Make two clones of one object, and delete that origin.
	data := content(1, 200_000)
	from := cluster.ObjectID{1}
	deleted := cluster.ObjectID{50}
	kept := cluster.ObjectID{51}
	add := func(id cluster.ObjectID, b []byte) {
		if _, err := s.CreateObject(t.Context(), id, int64(len(b)), bytes.NewReader(b)); err != nil {
			t.Fatal(err)
		}
	}
	add(from, data)
	for _, id := range []cluster.ObjectID{deleted, kept} {
		if _, err := s.CloneObject(t.Context(), id, from, 0, int64(len(data))); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 100 { // the payloads of these objects and of the clones fill several pages
		add(cluster.ObjectID{byte(i), 1}, content(i, 1000))
	}
	if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{from}); err != nil {
		t.Fatal(err)
	}

	// After a crash, the next generation writes the payloads that were not swept to its tree.
	fs = fs.CrashClone(memfs.Everything)
	s = open(t, testOptions(fs, &fake.Owner{Gen: 2}))
	if err := errors.Join(s.Checkpoint(t.Context()), s.Close(t.Context())); err != nil {
		t.Fatal(err)
	}

	refused := 0
	// try deletes one clone twice on a copy with a damaged page, and then reads the other clone.
	try := func(fs *memfs.FS, page int64) {
		s, err := Open(t.Context(), testOptions(fs, &fake.Owner{Gen: 3}))
		if err != nil {
			return // the server needs this page to start
		}
		defer s.Close(t.Context())
		var b bytes.Buffer
		if s.ReadObject(t.Context(), kept, 0, int64(len(data)), &b) != nil {
			return // the page has records of the clone that is kept
		}
		for range 2 {
			if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{deleted}); err != nil {
				refused++
			}
		}
		b.Reset()
		err = s.ReadObject(t.Context(), kept, 0, int64(len(data)), &b)
		if err != nil || !bytes.Equal(b.Bytes(), data) {
			t.Errorf("page %d is damaged: %d bytes of the other clone: %v", page, b.Len(), err)
		}
	}
	const pageBytes = 8192
	eachFile(t, fs, func(dir, name string) {
		info, err := fs.Stat(dir + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		// The pages of the tree are in the files tree-*. Damage one page at a time, in a new copy
		// of the file system.
		for page := int64(0); strings.HasPrefix(name, "tree-") && page*pageBytes < info.Size; page++ {
			damaged := fs.CrashClone(memfs.Everything)
			flip(t, damaged, dir+"/"+name, page*pageBytes+100)
			try(damaged, page)
		}
	})
	if refused == 0 {
		t.Error("no damage prevented the deletion")
	}
}

// TestCloneChecks damages the records of clones. Check must find that.
func TestCloneChecks(t *testing.T) {
	t.Parallel()
	// Each function damages the records in one way. It gets the origin, and one of its two clones.
	for name, damage := range map[string]func(tx putter, from, id cluster.ObjectID){
		"one clone too few": func(tx putter, from, _ cluster.ObjectID) {
			tx.Put(appendClonesKey(nil, from), (&clones{total: 1, needs: []uint32{1, 1, 1}}).encode())
		},
		"no clones record": func(tx putter, from, _ cluster.ObjectID) { tx.Delete(appendClonesKey(nil, from)) },
		"no name":          func(tx putter, from, id cluster.ObjectID) { tx.Delete(appendCloneKey(nil, from, id)) },
		"unknown origin": func(tx putter, _, id cluster.ObjectID) {
			tx.Put(appendClonesKey(nil, id), (&clones{total: 1, needs: []uint32{1, 1}}).encode())
		},
		"no clone": func(tx putter, _, id cluster.ObjectID) { tx.Delete(appendObjectKey(nil, id)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, testOptions(newFS(t), &fake.Owner{Gen: 1}))
			defer s.Close(t.Context())
			data := content(1, 200_000)
			from := create(t, s, data)
			id := clone(t, s, from, 0, data)
			clone(t, s, from, 0, data)
			check(t, s)

			// from is the origin, and id is one of its two clones.
			err := s.store.Update(t.Context(), func(tx *store.Tx) error {
				damage(tx, from, id)
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Check(t.Context()); !errors.Is(err, fault.Corrupt) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// TestRepairWithClones loses the region records. The repair must find the blocks of a deleted
// object that clones need, and no others.
func TestRepairWithClones(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
	data := content(1, 3<<20)
	from := create(t, s, data)
	id := clone(t, s, from, 100_000, data[100_000:300_000])
	if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{from}); err != nil {
		t.Fatal(err)
	}
	check(t, s)

	// Delete all region records, and repair them.
	err := s.store.Update(t.Context(), func(tx *store.Tx) error {
		it := tx.Iter([]byte{prefixRegion}, []byte{prefixRegion + 1})
		defer it.Close()
		for it.Next() {
			tx.Delete(slices.Clone(it.Key()))
		}
		return it.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	if n, err := s.RepairRegions(t.Context()); err != nil || n == 0 {
		t.Fatalf("repaired %d regions, %v", n, err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	// After a restart, a new object must not overwrite the blocks that the clone needs.
	s = openChecked(t, testOptions(fs, &fake.Owner{Gen: 2}))
	create(t, s, content(2, 3<<20))
	wantBytes(t, s, id, data[100_000:300_000])
}

// TestDamageOfClones damages a block that a clone shares with a deleted object. The scrub must name
// the clone.
func TestDamageOfClones(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
	defer s.Close(t.Context())
	data := content(1, 200_000)
	from := create(t, s, data)
	id := clone(t, s, from, 0, data)
	block := blocksOf(t, s, from)[0]
	if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{from}); err != nil {
		t.Fatal(err)
	}

	// Damage the first block. The name server has a name for every id, so the report must have two:
	// those of the origin and of the clone.
	flip(t, fs, block.Name(testDir), tiny(0).BlockOffset(block.Pool, block.Block)+1000)
	names := &allReferenced{}
	s.opts.Names = func() ([]cluster.NameServer, error) { return []cluster.NameServer{names}, nil }
	var found []Damage
	r, err := s.ScrubObjects(t.Context(), cluster.ObjectID{}, ScrubPace{}, func(d Damage) { found = append(found, d) })
	if err != nil || r.Damaged != 1 || len(found) != 1 || len(found[0].Holders) != 2 {
		t.Fatalf("got %+v, %+v, %v", r, found, err)
	}
	if !slices.ContainsFunc(found[0].Holders, func(h cluster.Referrer) bool { return h.Object == id }) {
		t.Errorf("the clone is not named: %+v", found[0])
	}
}

// allReferenced is a name server that knows every object.
type allReferenced struct{ cluster.NameServer }

func (allReferenced) FindLinks(_ context.Context, _ cluster.ServiceID, ids []cluster.ObjectID) (
	found []cluster.Referrer, err error) {
	for _, id := range ids {
		found = append(found, cluster.Referrer{Object: id, Key: "key"})
	}
	return found, nil
}
