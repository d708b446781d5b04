package pools

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

const testDir = "services/1000000000000007"

// small is a geometry of 2 regions with 4 blocks each, so that tests fill several files.
func small(Pool) Geometry { return Geometry{BlocksPerRegion: 4, Regions: 2} }

// newFS returns a file system with the directories of the given generations.
func newFS(t testing.TB, generations ...uint64) *memfs.FS {
	t.Helper()
	fs := memfs.New()
	for _, g := range generations {
		if err := fs.MkdirAll(fsbackend.GenerationDir(testDir, g)); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"", "services", testDir, testDir + "/" + fsbackend.GenDir} {
		if err := fs.SyncDir(dir); err != nil {
			t.Fatal(err)
		}
	}
	return fs
}

// records returns the region records of the blocks in use, for the small geometry.
func records(addrs ...Addr) iter.Seq2[RegionID, RegionRecord] {
	m := map[RegionID]RegionRecord{}
	for _, a := range addrs {
		// A region of the small geometry has 4 blocks, so its mask is a single byte.
		id := RegionID{a.FileID, a.Block / 4}
		r := m[id]
		if r.Mask == nil {
			r.Mask = make([]byte, 1)
		}
		r.Mask[0] |= 1 << (a.Block % 4)
		m[id] = r
	}
	return maps.All(m)
}

func testOptions(fs fsbackend.FS, home uint64) Options {
	return Options{FS: fs, Dir: testDir, Service: testService, Home: home, Geometry: small}
}

// open opens the pools with the small geometry, until the test ends. home is the generation to
// write to, and inUse are the blocks that belong to objects.
func open(t *testing.T, fs fsbackend.FS, home uint64, inUse ...Addr) *Pools {
	t.Helper()
	p, err := Open(t.Context(), testOptions(fs, home), records(inUse...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

func reserve(t *testing.T, p *Pools, k Pool) Addr {
	t.Helper()
	a, err := p.Reserve(k)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// payload returns a payload for block a: a whole object of n bytes with the value seed, which is
// also part of its id.
func payload(a Addr, n int, seed byte) Payload {
	data := bytes.Repeat([]byte{seed}, n)
	h := Header{Object: cluster.ObjectID{1, seed}, SizeBytes: int64(n), Length: uint32(n), CRC: checksum.CRC32C(data)}
	return Payload{BlockHeader{a, h}, data}
}

// crcsOf returns the checksums of the chunks of b, as an object record has them.
func crcsOf(b []byte) (out []byte) {
	for i := 0; i < len(b); i += ChunkBytes {
		out = binary.LittleEndian.AppendUint32(out, checksum.CRC32C(b[i:min(i+ChunkBytes, len(b))]))
	}
	return out
}

// wantRead fails the test if the payload or its header cannot be read.
func wantRead(t *testing.T, p *Pools, it Payload) {
	t.Helper()
	b := make([]byte, len(it.Data))
	if err := p.Read(it.Addr, it.Header.Object, 0, b, crcsOf(it.Data)); err != nil || !bytes.Equal(b, it.Data) {
		t.Fatalf("%v: read: %v", it.Addr, err)
	}
	if h, ok, err := p.Header(it.Addr, nil); err != nil || !ok || h != it.Header {
		t.Fatalf("%v: header %+v, %v, %v", it.Addr, h, ok, err)
	}
}

// TestReserveFree checks that no block is reserved twice, that the lowest free block is reserved
// first, and that DeferFrees postpones Free.
func TestReserveFree(t *testing.T) {
	const generation = 3
	p := open(t, newFS(t, generation), generation)
	const pool = 2
	var addrs []Addr
	for range 17 { // fills two files of 8 blocks, and begins a third
		addrs = append(addrs, reserve(t, p, pool))
	}
	if s := p.Stats(); s.Pools[pool].Files != 3 || s.Pools[pool].BusyBlocks != 17 {
		t.Fatalf("got %+v", s.Pools[pool])
	}
	if got := slices.Compact(slices.SortedFunc(slices.Values(addrs), Addr.Compare)); len(got) != 17 {
		t.Fatalf("a block was reserved twice: %v", addrs)
	}
	p.Free(addrs[9], addrs[3])
	a := reserve(t, p, pool)
	b := reserve(t, p, pool)
	if a != addrs[3] || b != addrs[9] {
		t.Errorf("got %v and %v, want the lowest free blocks %v and %v", a, b, addrs[3], addrs[9])
	}
	release := p.DeferFrees()
	p.Free(addrs[5])
	if !p.Busy(addrs[5]) {
		t.Error("a block was freed while frees were deferred")
	}
	release()
	release() // a second call does no harm
	if p.Busy(addrs[5]) {
		t.Error("a block is still busy after the release")
	}
}

// TestSweepAndRead writes 40 payloads in one sweep. That must take one sync for each file and few
// writes, and make all payloads durable.
func TestSweepAndRead(t *testing.T) {
	const generation, pool = 3, 0
	fs := newFS(t, generation)
	p := open(t, fs, generation)
	rng := rand.New(rand.NewPCG(testseed.New(t), 5))
	var items []Payload
	for i := range 40 {
		k := Pool(rng.IntN(6))
		items = append(items, payload(reserve(t, p, k), 1+rng.IntN(int(k.BlockBytes())), byte(i+1)))
	}
	before := p.Stats()
	if err := p.Sweep(t.Context(), slices.Clone(items)); err != nil {
		t.Fatal(err)
	}
	after := p.Stats()
	if n := after.Datasyncs - before.Datasyncs; n != after.FilesMade {
		t.Errorf("%d syncs for %d files", n, after.FilesMade)
	}
	if n := after.Pwrites - before.Pwrites; n > 40 {
		t.Errorf("%d writes for 40 neighbouring payloads and their headers", n)
	}
	var addrs []Addr
	for _, it := range items {
		wantRead(t, p, it)
		addrs = append(addrs, it.Addr)
	}
	// Payloads and headers survive a power cut, for the same generation and for the next one.
	for _, home := range []uint64{3, 4} {
		crashed := fs.CrashClone(memfs.Keep{})
		if err := crashed.MkdirAll(fsbackend.GenerationDir(testDir, 4)); err != nil {
			t.Fatal(err)
		}
		q := open(t, crashed, home, addrs...)
		for _, it := range items {
			wantRead(t, q, it)
		}
		a := reserve(t, q, pool)
		if a.Generation != home || slices.Contains(addrs, a) {
			t.Errorf("home %d: reserved %v", home, a)
		}
	}
}

// TestLargeBlock writes a block of 1 MiB in several calls. A read of one chunk must then read only
// that chunk.
func TestLargeBlock(t *testing.T) {
	const generation = 3
	p := open(t, newFS(t, generation), generation)
	a := reserve(t, p, 8) // a block of 1 MiB
	w := p.NewWriter()
	// The payload ends within its last chunk, and the writes end in the middle of chunks.
	data := make([]byte, 1<<20-100)
	for i := range data {
		data[i] = byte(i * 7 >> 3)
	}
	for off := 0; off < len(data); off += 300_000 {
		if err := w.WriteBlock(a, int64(off), data[off:min(off+300_000, len(data))]); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Sync(); err != nil {
		t.Fatal(err)
	}
	crcs := crcsOf(data)
	// Read each chunk by itself. Its checksum is at offset 4*c in crcs.
	for c := range Chunks(int64(len(data))) {
		off := c * ChunkBytes
		b := make([]byte, min(ChunkBytes, len(data)-off))
		before := p.Stats()
		err := p.Read(a, cluster.ObjectID{1}, int64(off), b, crcs[4*c:])
		if err != nil || !bytes.Equal(b, data[off:off+len(b)]) {
			t.Fatalf("chunk %d: %v", c, err)
		}
		if s := p.Stats(); s.Preads-before.Preads != 1 || s.ReadBytes-before.ReadBytes > ChunkBytes {
			t.Fatalf("chunk %d took %d reads of %d bytes", c, s.Preads-before.Preads, s.ReadBytes-before.ReadBytes)
		}
	}
}

// TestCorruptBlock flips one bit of a payload at a time. Each read must fail, and its error must
// name the file and the offset.
func TestCorruptBlock(t *testing.T) {
	const generation, pool = 3, 0
	fs := newFS(t, generation)
	p := open(t, fs, generation)
	it := payload(reserve(t, p, pool), 777, 9)
	if err := p.Sweep(t.Context(), []Payload{it}); err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open(it.Addr.Name(testDir))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	off := small(pool).BlockOffset(pool, it.Addr.Block)
	for i := range 777 {
		// Flip one bit of byte i. The end of the loop's body writes the right byte again.
		bad := []byte{it.Data[i] ^ 1<<(i%8)}
		if _, err := f.WriteAt(bad, off+int64(i)); err != nil {
			t.Fatal(err)
		}
		err := p.Read(it.Addr, it.Header.Object, 0, make([]byte, 777), crcsOf(it.Data))
		c, ok := errors.AsType[*fault.Corruption](err)
		if !ok || c.File != it.Addr.Name(testDir) || c.Offset != off || !errors.Is(err, fault.Corrupt) {
			t.Fatalf("bit %d of byte %d flipped: %v", i%8, i, err)
		}
		if _, err := f.WriteAt(it.Data[i:i+1], off+int64(i)); err != nil {
			t.Fatal(err)
		}
	}
	wantRead(t, p, it)

	// A read must also fail if an object's record points to the wrong block. A file has the blocks
	// 0 to 7, and only block 0 was written.
	other := payload(it.Addr, 777, 10)
	for what, a := range map[string]Addr{
		"block with another object":           it.Addr,
		"block behind the end of the file":    {it.Addr.FileID, 7},
		"block number that does not exist":    {it.Addr.FileID, 8},
		"block in a file that does not exist": {FileID{9, 9, 9}, 8},
	} {
		err := p.Read(a, other.Header.Object, 0, make([]byte, 777), crcsOf(other.Data))
		if !errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// TestDamagedAndMissingFiles opens the pools after an earlier generation has left an empty file,
// and another file is missing. Only the missing file's block may be unreadable, and no old file may
// be written.
func TestDamagedAndMissingFiles(t *testing.T) {
	const pool = 0
	const oldGeneration, home = 3, 4
	fs := newFS(t, oldGeneration, home)
	p := open(t, fs, oldGeneration)
	it := payload(reserve(t, p, pool), 500, 1)
	if err := p.Sweep(t.Context(), []Payload{it}); err != nil {
		t.Fatal(err)
	}
	// Create an empty pool file, as a process does that dies before it has written the system
	// block.
	torn, err := fs.Create(FileID{oldGeneration, 1, 1}.Name(testDir))
	if err != nil {
		t.Fatal(err)
	}
	torn.Close()

	// The next owner has a block in use whose file does not exist.
	lost := Addr{FileID{2, 0, 1}, 5}
	q := open(t, fs, home, it.Addr, lost)
	wantRead(t, q, it)
	if err := q.Read(lost, it.Header.Object, 0, make([]byte, 1), crcsOf([]byte{1})); !errors.Is(err, fault.Corrupt) {
		t.Errorf("missing file: %v", err)
	}
	// RetireEmpty(5) retires an empty file of an old generation at its first call. Only files of
	// the home generation must be found empty five times.
	want := []FileID{{oldGeneration, 1, 1}}
	if got := q.RetireEmpty(5); !slices.Equal(got, want) {
		t.Errorf("empty files of old generations: %v, want %v", got, want)
	}
	if _, ok, err := q.Header(it.Addr, nil); !ok || err != nil {
		t.Errorf("header of an old generation: %v, %v", ok, err)
	}
	if err := q.NewWriter().WriteBlock(it.Addr, 0, it.Data); !errors.Is(err, fault.Internal) {
		t.Errorf("write to an old generation: %v", err)
	}
}

// TestRetireAndUnlink follows an empty file until it is removed. RetireEmpty keeps new blocks out
// of it, Unretire lets them in again, and Unlink removes it.
func TestRetireAndUnlink(t *testing.T) {
	const generation, pool = 3, 0
	fs := newFS(t, generation)
	p := open(t, fs, generation)
	var addrs []Addr
	for range 16 { // fills two files
		addrs = append(addrs, reserve(t, p, pool))
	}
	first := addrs[0].FileID
	second := addrs[8].FileID

	// RetireEmpty(2) takes a file when two calls in a row have found it empty.
	p.Free(addrs[:8]...)
	if got := p.RetireEmpty(2); len(got) != 0 {
		t.Fatalf("retired %v after one call", got)
	}
	if got := p.RetireEmpty(2); !slices.Equal(got, []FileID{first}) {
		t.Fatalf("retired %v", got)
	}
	if a := reserve(t, p, pool); a.FileID == first || a.FileID == second {
		t.Fatalf("reserved %v in a retired or full file", a)
	}
	// After Unretire, rewind makes the search for a free block begin at the first file again.
	p.Unretire([]FileID{first})
	p.pools[pool].rewind()
	a := reserve(t, p, pool)
	if a.FileID != first {
		t.Fatalf("reserved %v, want a block of the kept file", a)
	}
	p.Free(a)
	if got := p.RetireEmpty(1); !slices.Equal(got, []FileID{first}) {
		t.Fatalf("retired %v", got)
	}
	if err := p.Unlink(first); err != nil {
		t.Fatal(err)
	}
	if _, err := fs.Stat(first.Name(testDir)); err == nil {
		t.Error("the file is still there")
	}
	reserve(t, p, pool)

	// After a restart, new files must not get the numbers of unlinked ones.
	opts := testOptions(fs, generation)
	opts.LastUnlinked = func(Pool) uint32 { return 70 }
	q, err := Open(t.Context(), opts, records())
	if err != nil {
		t.Fatal(err)
	}
	// Pool 5 has no file yet, so the reservation creates one.
	if a := reserve(t, q, 5); a.Number != 71 {
		t.Errorf("number %d was used before", a.Number)
	}
}

// TestQuietRegions checks that a sparse region is only emptied when it was not used for a while.
func TestQuietRegions(t *testing.T) {
	const generation, pool = 3, 0
	p := open(t, newFS(t, generation), generation)
	var addrs []Addr
	// Fill two regions of four blocks each.
	for range 8 {
		addrs = append(addrs, reserve(t, p, pool))
	}
	p.Free(addrs[1], addrs[2], addrs[5], addrs[6], addrs[7]) // the second region has one block left
	none := func(RegionID) bool { return false }
	// A region counts as used lately until Age has been called twice.
	for range 2 {
		if id, _, ok := p.BeginDrain(pool, none); ok {
			t.Fatalf("region %v was used a moment ago", id)
		}
		p.Age()
	}
	id, busy, ok := p.BeginDrain(pool, none)
	if !ok || id.Region != 1 || !slices.Equal(busy, addrs[4:5]) {
		t.Fatalf("region %v with blocks %v, %v", id, busy, ok)
	}
	p.EndDrain(id)

	// Once its last block is freed, the region has nothing to move.
	p.Free(addrs[4])
	reserve(t, p, pool)
	if id, _, ok := p.BeginDrain(pool, none); ok {
		t.Errorf("region %v has nothing to move", id)
	}
}

// punchEmpty advances the pools' clock until no region counts as used lately, and calls PunchEmpty.
func punchEmpty(t *testing.T, p *Pools, checkOwner func() error) (int, error) {
	t.Helper()
	p.Age()
	p.Age()
	// Allow up to 10 holes in this call.
	return p.PunchEmpty(t.Context(), 10, checkOwner)
}

// TestPunchEmpty checks that empty regions get holes, but only when they were not used lately, and
// only while the service is owned.
func TestPunchEmpty(t *testing.T) {
	const generation = 3
	fs := newFS(t, generation)
	p := open(t, fs, generation)
	const pool = 5 // blocks of 128 KiB
	var items []Payload
	for i := range 16 {
		items = append(items, payload(reserve(t, p, pool), 128<<10, byte(i+1)))
	}
	if err := p.Sweep(t.Context(), slices.Clone(items)); err != nil {
		t.Fatal(err)
	}
	used := fs.Used()
	for _, it := range items[2:12] { // these blocks include two whole regions
		p.Free(it.Addr)
	}
	checked := 0
	owned := func() error {
		checked++
		return nil
	}
	if n, err := p.PunchEmpty(t.Context(), 10, owned); n != 0 || err != nil || checked != 0 {
		t.Errorf("punched %d regions that were used a moment ago: %v", n, err)
	}

	// After a while both regions are punched, and the blocks in use keep their bytes.
	n, err := punchEmpty(t, p, owned)
	if err != nil || n != 2 || checked != 2 {
		t.Fatalf("punched %d regions with %d checks: %v", n, checked, err)
	}
	if got := used - fs.Used(); got < 8*128<<10 {
		t.Errorf("%d bytes were freed", got)
	}
	for _, it := range append(items[:2:2], items[12:]...) {
		wantRead(t, p, it)
	}
	if n, err := punchEmpty(t, p, func() error { return nil }); n != 0 || err != nil {
		t.Errorf("punched again: %d, %v", n, err)
	}
	// The first of the freed blocks is the next one to be reserved.
	if a := reserve(t, p, pool); a != items[2].Addr {
		t.Errorf("reserved %v, want %v", a, items[2].Addr)
	}

	// The first region becomes empty, but the check of the ownership fails.
	stale := errors.New("not the owner")
	p.Free(items[0].Addr, items[1].Addr, items[2].Addr)
	if n, err := punchEmpty(t, p, func() error { return stale }); n != 0 || !errors.Is(err, stale) {
		t.Errorf("punched although the service is not owned: %d, %v", n, err)
	}
}

// TestNoSpace checks that a full file system fails writes and the creation of files only while it
// is full.
func TestNoSpace(t *testing.T) {
	const generation = 3
	fs := newFS(t, generation)
	var failed error
	opts := testOptions(fs, generation)
	opts.Fail = func(err error) { failed = err }
	p, err := Open(t.Context(), opts, records())
	if err != nil {
		t.Fatal(err)
	}
	const pool64K, pool512K = 4, 7

	// There is room for a new file, but not for a block of 64 KiB.
	fs.SetCapacity(40 << 10)
	it := payload(reserve(t, p, pool64K), 64<<10, 1)
	if err := p.NewWriter().WriteBlock(it.Addr, 0, it.Data); !errors.Is(err, fault.NoSpace) {
		t.Fatalf("got %v", err)
	}
	if err := p.Sweep(t.Context(), []Payload{it}); !errors.Is(err, fault.NoSpace) {
		t.Fatalf("got %v", err)
	}

	// There is no room for the first file of another pool.
	fs.SetCapacity(fs.Used() + 100)
	if _, err := p.Reserve(pool512K); !errors.Is(err, fault.NoSpace) {
		t.Fatalf("got %v", err)
	}

	fs.SetCapacity(0) // no limit
	if err := p.Sweep(t.Context(), []Payload{it}); err != nil || failed != nil {
		t.Fatalf("with room again: %v, failed %v", err, failed)
	}
	wantRead(t, p, it)
	reserve(t, p, pool512K)
}

// TestInspect damages the header of block 1 and the payload of block 4. Inspect must report just
// these two, and must fail once the system block is damaged too.
func TestInspect(t *testing.T) {
	const generation, pool = 3, 0
	fs := newFS(t, generation)
	p := open(t, fs, generation)
	var items []Payload
	for i := range 6 {
		items = append(items, payload(reserve(t, p, pool), 100+i, byte(i+1)))
	}
	if err := p.Sweep(t.Context(), slices.Clone(items)); err != nil {
		t.Fatal(err)
	}
	name := items[0].Addr.Name(testDir)
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	flip := func(off int64) {
		var b [1]byte
		if _, err := f.ReadAt(b[:], off); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 4
		if _, err := f.WriteAt(b[:], off); err != nil {
			t.Fatal(err)
		}
	}
	flip(small(pool).HeaderOffset(pool, 1) + 30)
	flip(small(pool).BlockOffset(pool, 4) + 50)
	const payloads = true
	var bad, good []uint32
	sys, err := Inspect(t.Context(), fs, name, payloads, func(in Inspected) error {
		if in.Err != nil {
			bad = append(bad, in.Block)
		} else {
			good = append(good, in.Block)
			if in.Header != items[in.Block].Header {
				t.Errorf("block %d: header %+v", in.Block, in.Header)
			}
		}
		return nil
	})
	foundBoth := slices.Equal(bad, []uint32{1, 4}) && slices.Equal(good, []uint32{0, 2, 3, 5})
	if err != nil || sys.File != items[0].Addr.FileID || !foundBoth {
		t.Errorf("got %+v, good %v, bad %v, %v", sys, good, bad, err)
	}
	flip(100) // in the system block
	if _, err := Inspect(t.Context(), fs, name, payloads, nil); !errors.Is(err, fault.Corrupt) {
		t.Errorf("damaged system block: %v", err)
	}
}

// TestDamagedSystemBlock checks that objects can still be read from a file whose system block is
// damaged.
func TestDamagedSystemBlock(t *testing.T) {
	t.Parallel()
	const pool = 0
	const oldGeneration, newGeneration = 3, 4
	fs := newFS(t, oldGeneration, newGeneration)
	p := open(t, fs, oldGeneration)
	it := payload(reserve(t, p, pool), 500, 1)
	if err := p.Sweep(t.Context(), []Payload{it}); err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open(it.Addr.Name(testDir))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{0xff}, 100); err != nil { // in the system block
		t.Fatal(err)
	}
	// Open the file as one of the home generation, and as an old one.
	for _, home := range []uint64{oldGeneration, newGeneration} {
		q := open(t, fs, home, it.Addr)
		wantRead(t, q, it)
		c, ok := errors.AsType[*fault.Corruption](errors.Join(q.Damaged()...))
		if !ok || c.File != it.Addr.Name(testDir) || c.What != "system block" {
			t.Errorf("damage: %v", q.Damaged())
		}
		if a := reserve(t, q, pool); a.FileID == it.Addr.FileID {
			t.Errorf("block %v of the damaged file was reserved", a)
		}
		n := 0
		// The header of the one block can still be listed.
		err := q.Headers(t.Context(), it.Addr.FileID, func(in Inspected) error {
			n++
			return in.Err
		})
		if err != nil || n != 1 {
			t.Errorf("%d headers, %v", n, err)
		}
	}
}

func BenchmarkSweep(b *testing.B) {
	const generation, pool = 3, 0
	fs := memfs.New()
	if err := fs.MkdirAll(fsbackend.GenerationDir(testDir, generation)); err != nil {
		b.Fatal(err)
	}
	p, err := Open(b.Context(), Options{FS: fs, Dir: testDir, Service: testService, Home: generation}, records())
	if err != nil {
		b.Fatal(err)
	}
	var items []Payload
	for i := range 4096 {
		a, err := p.Reserve(pool)
		if err != nil {
			b.Fatal(err)
		}
		items = append(items, payload(a, 4096, byte(i|1)))
	}
	b.ReportAllocs()
	for b.Loop() {
		if err := p.Sweep(b.Context(), items); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*len(items)), "us/payload")
}

// TestUnlinkLost checks that a lost file without busy blocks can be unlinked, and that the pools
// still accept writes after that.
func TestUnlinkLost(t *testing.T) {
	t.Parallel()
	for _, generation := range []uint64{2, 4} { // only generation 4 has a directory
		const home = 4
		fs := newFS(t, home)
		lost := Addr{FileID{generation, 0, 1}, 5} // a block in use whose file does not exist
		p := open(t, fs, home, lost)
		p.Free(lost)
		// The argument 1 retires a file as soon as one call finds the file empty.
		ids := p.RetireEmpty(1)
		if !slices.Equal(ids, []FileID{lost.FileID}) {
			t.Fatalf("retired %v, want %v", ids, lost.FileID)
		}
		if err := p.Unlink(ids[0]); err != nil {
			t.Errorf("generation %d: unlink: %v", generation, err)
		}
		if err := p.Err(); err != nil {
			t.Errorf("generation %d: writes are refused: %v", generation, err)
		}
		if ids := p.Files(); len(ids) > 0 {
			t.Errorf("generation %d: files after Unlink: %v", generation, ids)
		}
	}
}

// TestDamagedBesideUnlink calls Damaged while a file keeps leaving and entering the map of files,
// as when files are unlinked and created. Damaged must neither panic nor report damage.
func TestDamagedBesideUnlink(t *testing.T) {
	t.Parallel()
	const generation, pool = 3, 0
	p := open(t, newFS(t, generation), generation)
	a := reserve(t, p, pool)
	f := (*p.files.Load())[a.FileID]
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 20_000 {
			p.replaceFiles(func(m map[FileID]*file) { delete(m, a.FileID) })
			p.replaceFiles(func(m map[FileID]*file) { m[a.FileID] = f })
		}
	}()
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		if errs := p.Damaged(); len(errs) > 0 {
			t.Fatal(errs)
		}
	}
}

// TestReserveApart checks that uploads which follow each other stay in one file. Uploads that begin
// together must be spread over spreadFiles files, and no more.
func TestReserveApart(t *testing.T) {
	t.Parallel()
	const generation = 1
	p := open(t, newFS(t, generation), generation)
	for _, c := range []struct {
		blocks, files int
		together      bool
	}{{3, 1, false}, {2 * spreadFiles, spreadFiles, true}} {
		files := map[FileID]bool{}
		for range c.blocks {
			a, started, err := p.ReserveApart(PoolCount - 1)
			if err != nil {
				t.Fatal(err)
			}
			files[a.FileID] = true
			// Until an upload calls the function "started", it counts as load on its file.
			if !c.together {
				started()
			}
		}
		if len(files) != c.files || len(p.Files()) != c.files {
			t.Errorf("%+v: the blocks are in %d of %d files", c, len(files), len(p.Files()))
		}
	}
}
