package objserver

import (
	"bytes"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files of the current version anew")

// mapTx is a transaction on a map.
type mapTx map[string][]byte

func (m mapTx) Get(key []byte) ([]byte, bool, error) {
	v, ok := m[string(key)]
	return v, ok, nil
}
func (m mapTx) Put(key, value []byte) { m[string(key)] = value }
func (m mapTx) Delete(key []byte)     { delete(m, string(key)) }

// recordOf returns the record of an object with invented blocks and checksums.
func recordOf(size int64) *recordBuilder { return recordLike(head{Size: size}) }

// recordLike returns the record of an object with invented blocks and checksums. It takes the size
// and the flags Striped and Early from h.
func recordLike(h head) *recordBuilder {
	size := h.Size
	split := h.split()
	// The second argument says whether the object is small. The time is arbitrary.
	rec := newRecordBuilder(size, size <= MaxSmallBytes, time.UnixMilli(1_700_000_000_123), len(split))
	rec.head.CRC = 0xcafef00d
	rec.head.Striped = h.Striped
	rec.head.Early = h.Early
	left := size
	for i, pool := range split {
		rec.addBlock(pools.Addr{FileID: pools.FileID{Generation: 42, Pool: pool, Number: uint32(i/100 + 1)},
			Block: uint32(i * 3)})
		n := min(left, pool.BlockBytes())
		for chunk := range pools.Chunks(n) {
			rec.addChecksum(uint32(i<<16 | chunk)) // the checksum tells its block and its chunk
		}
		left -= n
	}
	return rec
}

func goldenID() cluster.ObjectID {
	id, _ := cluster.ParseObjectID("00112233445566778899aabbccddeeff")
	return id
}

// golden compares got with a golden file of format version 1.
func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	goldenOf(t, "v1", name, got)
}

// goldenOf compares got with the golden file of that name for a format version. With the flag
// -rewrite, it writes the file first.
func goldenOf(t *testing.T, version, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", "golden", version, name)
	if *rewrite {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s: encoded bytes differ from the golden file", name)
	}
}

// TestGolden checks the stored form of object records, of the state of the orphan search, and of
// the keys. The numbers in them are arbitrary.
func TestGolden(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int64{"small": 5000, "inline": 20<<20 + 129<<10} {
		tx := mapTx{}
		recordOf(size).put(tx, goldenID())
		v, _, _ := tx.Get(appendObjectKey(nil, goldenID()))
		golden(t, name, v)
	}
	region := pools.RegionID{Generation: 42, Pool: 3, Number: 7, Region: 9}
	search := searchState{goldenID(), time.UnixMilli(1709209815123).UTC(), 7}
	golden(t, "search", search.encode())
	if got, err := decodeSearchState(search.encode()); err != nil || got != search {
		t.Errorf("search state: got %+v, %v", got, err)
	}
	golden(t, "keys", slices.Concat(
		appendObjectKey(nil, goldenID()),
		appendContinuationKey(nil, goldenID(), 258),
		appendPayloadKey(nil, 42, goldenID()),
		appendRegionKey(nil, region),
		appendLastKey(nil, 42, 11),
	))
	if got, err := decodeRegionKey(appendRegionKey(nil, region)); err != nil || got != region {
		t.Errorf("region key: got %v, %v", got, err)
	}
	if g, id, err := decodePayloadKey(appendPayloadKey(nil, 42, goldenID())); err != nil || g != 42 ||
		id != goldenID() {
		t.Errorf("payload key: got %v, %v, %v", g, id, err)
	}
}

// TestRecordRoundTrip writes, loads and removes the records of objects of many sizes, especially
// sizes at which one more record is needed. The extents of a large object fill several records,
// which are called continuations.
func TestRecordRoundTrip(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.New(t), 4))
	sizes := []int64{1, 4096, 65536, 65537, 60 * pools.MaxBlockBytes, 60*pools.MaxBlockBytes + 1, cluster.MaxPutBytes,
		cluster.MaxPutBytes - 1}
	// An object of this size has 119 full blocks, followed by several smaller ones. One record
	// holds 60 extents, so the extents of the smaller blocks are divided between two records.
	sizes = append(sizes, 1001906345)
	// These objects have 119 to 122 full blocks and a rest, so their last extents lie near the
	// boundary between the second and the third record of 60 extents.
	for full := int64(58); full <= 61; full++ {
		sizes = append(sizes, (full+continuationExtents)*pools.MaxBlockBytes+7<<20+3<<19+5)
	}
	for range 100 {
		sizes = append(sizes, 1+rng.Int64N(1<<(1+rng.IntN(32))))
	}
	for _, size := range sizes {
		tx := mapTx{}
		d := recordOf(size)
		d.put(tx, goldenID())
		// No value may be too large for the engine.
		for k, v := range tx {
			if len(v) > 32<<10 {
				t.Fatalf("size %d: value of %d bytes under %x", size, len(v), k)
			}
		}
		o, ok, err := loadRecord(tx, goldenID())
		if err != nil || !ok || o.head != d.head {
			t.Fatalf("size %d: %+v, %v, %v", size, o.head, ok, err)
		}
		list, err := o.extents()
		if err != nil || len(list) != len(d.addrs) {
			t.Fatalf("size %d: %d extents, %v", size, len(list), err)
		}
		for i, e := range list {
			// recordOf puts the index of the block into the third byte of each checksum.
			if e.Addr != d.addrs[i] || len(e.CRCs) != 4*pools.Chunks(e.Length) || e.CRCs[2] != byte(i) {
				t.Fatalf("size %d: extent %d: %+v", size, i, e)
			}
		}

		// Locate the last byte, which needs only the last record with extents. The result p
		// describes a read that begins at p.off in the block. Of the bytes that are read, the
		// caller skips p.skip and takes p.take.
		var f location
		if err := f.find(tx, goldenID(), size-1, 1); err != nil {
			t.Fatal(err)
		}
		r := rangeReader{extents: f.extents, at: size - 1, end: size}
		p, err := r.next(1 << 20)
		last := list[len(list)-1]
		isLastByte := p.addr == last.Addr && p.off+int64(p.skip) == last.Length-1 && p.take == 1
		if err != nil || !isLastByte || p.length > pools.ChunkBytes {
			t.Fatalf("size %d: last byte: %+v, %v", size, p, err)
		}

		// Removing the object must also remove the further records that hold its extents.
		o.remove(tx)
		if len(tx) != 0 {
			t.Fatalf("size %d: %d records remain", size, len(tx))
		}
	}
}

// TestRecordDamage truncates and changes records. Loading them must fail or return all extents, and
// must not panic.
func TestRecordDamage(t *testing.T) {
	t.Parallel()

	// Let a large object lack one of the records that hold its extents.
	tx := mapTx{}
	recordOf(700<<20).put(tx, goldenID())
	key := string(appendContinuationKey(nil, goldenID(), 1))
	delete(tx, key)
	if _, _, err := loadRecord(tx, goldenID()); !errors.Is(err, fault.Corrupt) {
		t.Errorf("without a continuation: %v", err)
	}

	// Cut the record of a smaller object off at every length.
	tx = mapTx{}
	recordOf(3<<20+5).put(tx, goldenID())
	key = string(appendObjectKey(nil, goldenID()))
	whole := tx[key]
	for n := range whole {
		tx[key] = whole[:n]
		o, ok, err := loadRecord(tx, goldenID())
		if err == nil && ok {
			_, err = o.extents()
		}
		if !errors.Is(err, fault.Corrupt) {
			t.Fatalf("truncated to %d bytes: %v", n, err)
		}
	}
	// Change the version, flags, sharing, number of extents and padding of the head, and the pool
	// and hollow flag of the first extent.
	for _, at := range []int{0, 1, 2, 24, 28, 32 + 16, 32 + 17} {
		b := bytes.Clone(whole)
		b[at] ^= 0x80
		tx[key] = b
		o, ok, err := loadRecord(tx, goldenID())
		if err == nil && ok {
			_, err = o.extents()
		}
		if err == nil {
			t.Errorf("no error after a change of byte %d", at)
		}
	}
}

// FuzzRecord decodes arbitrary object records, and splits arbitrary ranges of them into reads.
// Nothing may panic, and each read must lie within its bytes and checksums.
func FuzzRecord(f *testing.F) {
	for _, size := range []int64{5000, 20<<20 + 129<<10, 600 << 20} {
		tx := mapTx{}
		recordOf(size).put(tx, goldenID())
		head, _, _ := tx.Get(appendObjectKey(nil, goldenID()))
		part, _, _ := tx.Get(appendContinuationKey(nil, goldenID(), 0))
		f.Add(head, part, int64(0), int64(1))
	}
	f.Fuzz(func(t *testing.T, head, part []byte, offset, length int64) {
		tx := mapTx{
			string(appendObjectKey(nil, goldenID())):          head,
			string(appendContinuationKey(nil, goldenID(), 0)): part,
			string(appendContinuationKey(nil, goldenID(), 1)): part,
		}
		if o, ok, err := loadRecord(tx, goldenID()); err == nil && ok {
			// Each extent has at least one byte.
			if list, err := o.extents(); err == nil && int64(len(list)) > o.head.Size {
				t.Errorf("%d extents for %d bytes", len(list), o.head.Size)
			}
		}
		var loc location
		if err := loc.find(tx, goldenID(), offset, length); err != nil || loc.pending != nil {
			return
		}
		r := rangeReader{extents: loc.extents, at: offset, end: offset + length}
		for r.at < r.end {
			p, err := r.next(1 << 20)
			if err != nil {
				return
			}
			// Each read gets p.length bytes, of which the client gets p.take after the first
			// p.skip. Each chunk needs a checksum of 4 bytes.
			if p.take <= 0 || p.skip < 0 || p.skip+p.take > p.length || len(p.crcs) < 4*pools.Chunks(int64(p.length)) {
				t.Fatalf("piece %+v", p)
			}
		}
	})
}
