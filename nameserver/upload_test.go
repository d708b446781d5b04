package nameserver

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/nameserver/internal/table"
)

// TestLargestUpload completes, reads and deletes an object of 10,000 parts with the longest keys,
// ETags and checksums. No batch may be too large for the engine.
func TestLargestUpload(t *testing.T) {
	t.Parallel()
	const (
		bucket       = 1
		defaultLimit = 0
		noCleanStop  = false
	)
	n := int32(cluster.MaxParts)
	if !longtest.On(t) {
		n = 500
	}
	st := newSite(memfs.New())
	// Use the default sizes of the log.
	st.opts.SegmentBytes = 0
	st.opts.LogBytes = 0
	st.opts.GarbageDelay = time.Hour
	s := st.mustOpen(t, noCleanStop)
	// The key is as long as possible, and consists of bytes that need escaping in store keys.
	key := strings.Repeat("\x00", cluster.MaxKeyBytes)
	id := cluster.NewUploadID()
	if err := s.CreateUpload(ctxb, bucket, cluster.Upload{ID: id, Key: key, Initiated: when}); err != nil {
		t.Fatal(err)
	}
	r := cluster.CompleteUploadRequest{Bucket: bucket, Key: key, ID: id, Modified: when}
	p := cluster.Part{Size: cluster.MinPartBytes, ETag: strings.Repeat("e", table.MaxETagBytes), Modified: when,
		Checksum: cluster.Checksum{Algorithm: cluster.ChecksumSHA256,
			Value: bytes.Repeat([]byte{1}, table.MaxChecksumBytes)}}
	for i := range n {
		p.Number = i + 1
		// Spread the parts over three object servers.
		p.Content = st.links.Make(uint64(1 + i%3))
		g := cluster.Guard{Bucket: bucket, Key: key, Content: p.Content, Timeout: time.Hour}
		if err := s.Guard(ctxb, g); err != nil {
			t.Fatal(err)
		}
		if err := s.PutPart(ctxb, bucket, key, id, p); err != nil {
			t.Fatal(err)
		}
		if i%100 != 7 { // one part in a hundred is left out of the object, and becomes garbage
			r.Parts = append(r.Parts, cluster.CompletePart{Number: p.Number, ETag: p.ETag, Checksum: p.Checksum})
		}
	}
	start := time.Now()
	e, err := s.CompleteUpload(ctxb, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("complete of %d parts: %s", e.PartCount, time.Since(start))
	if again, err := s.CompleteUpload(ctxb, r); err != nil || again.Version != e.Version {
		t.Fatalf("the second complete: %v, version %s, want %s", err, again.Version, e.Version)
	}

	// After the garbage delay, only the parts that were left out are deleted.
	st.clock.Advance(2 * time.Hour)
	collectNow(t, s)
	if got := st.links.Len(); got != len(r.Parts) {
		t.Fatalf("%d objects are left, want the %d of the table", got, len(r.Parts))
	}
	last, err := s.Parts(ctxb, bucket, key, e.Table, e.Size-1, defaultLimit)
	if err != nil || len(last) != 1 || last[0].Number != n {
		t.Fatalf("the last byte is in %d parts, %v", len(last), err)
	}
	remove(t, s, bucket, key)
	st.clock.Advance(2 * time.Hour)
	collectNow(t, s)
	if st.links.Len() != 0 || queueLength(t, s) != 0 {
		t.Fatalf("%d objects and %d entries are left", st.links.Len(), queueLength(t, s))
	}
}

// TestCompleteRefusesPartZero checks that an upload cannot be completed with the part number 0. A
// part table with that number could not be decoded.
func TestCompleteRefusesPartZero(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	s := newSite(memfs.New()).mustOpen(t, noCleanStop)
	id := cluster.NewUploadID()
	if err := s.CreateUpload(ctxb, bucket, cluster.Upload{ID: id, Key: "k", Initiated: when}); err != nil {
		t.Fatal(err)
	}
	r := cluster.CompleteUploadRequest{Bucket: bucket, Key: "k", ID: id, Modified: when,
		Parts: []cluster.CompletePart{{}}}
	if _, err := s.CompleteUpload(ctxb, r); !errors.Is(err, fault.InvalidPart) {
		t.Errorf("got %v, want %v", err, fault.InvalidPart)
	}
}

// TestLargestPieces completes and deletes an object whose parts have as many pieces as an upload
// allows. A piece is a range of a part with an object of its own. No batch may be too large for the
// engine.
func TestLargestPieces(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "one goroutine writes the largest upload")
	const bucket, noCleanStop = 1, false
	st := newSite(memfs.New())
	// Use the default sizes of the log.
	st.opts.SegmentBytes = 0
	st.opts.LogBytes = 0
	// mustOpen would run Check at the end, which would fail: this test writes parts without guards
	// and usage counters.
	s, err := st.open(ctxb, noCleanStop)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(ctxb)
	// The key is as long as possible, and consists of bytes that need escaping in store keys.
	key := strings.Repeat("\x00", cluster.MaxKeyBytes)
	id := cluster.NewUploadID()
	if err := s.CreateUpload(ctxb, bucket, cluster.Upload{ID: id, Key: key, Initiated: when}); err != nil {
		t.Fatal(err)
	}
	r := cluster.CompleteUploadRequest{Bucket: bucket, Key: key, ID: id, Modified: when}
	p := cluster.Part{Size: cluster.MinPartBytes, ETag: strings.Repeat("e", table.MaxETagBytes), Modified: when,
		Checksum: cluster.Checksum{Algorithm: cluster.ChecksumSHA256,
			Value: bytes.Repeat([]byte{1}, table.MaxChecksumBytes)}}
	// Parts get 64 pieces each until the server refuses that many, and fewPieces from then on.
	pieces := 64
	objects := 0
	for p.Number = 1; p.Number <= cluster.MaxParts; p.Number++ {
		// Make the first chunk of the part table as large as possible: its parts have fewPieces
		// each, and its last part has the maximum.
		n := pieces
		switch {
		case p.Number < table.ChunkParts:
			n = fewPieces
		case p.Number < table.ChunkParts+5:
			n = cluster.MaxPieces
		}
		p.SetObjects(newPieces(n, p.Size))
		k := table.PartKey(bucket, key, id, p.Number)
		v := table.EncodePart(&p)
		err := s.store.Update(ctxb, func(tx *store.Tx) error {
			tx.Put(k, v)
			return checkPieces(tx, &p, k, v)
		})
		if errors.Is(err, fault.NotSupported) && pieces > fewPieces {
			pieces = fewPieces
			p.Number-- // try this part again
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		objects += n
		r.Parts = append(r.Parts, cluster.CompletePart{Number: p.Number, ETag: p.ETag})
	}
	if pieces > fewPieces {
		t.Fatalf("an upload can have %d objects", objects)
	}
	if _, err := s.CompleteUpload(ctxb, r); err != nil {
		t.Fatalf("complete an upload with %d objects: %v", objects, err)
	}
	// While the link index is being built, the garbage collector also adds entries to that index,
	// which makes the collector's batches larger.
	s.indexer.active.Store(true)
	remove(t, s, bucket, key)
	collectNow(t, s)
	if n := s.counters.collected.Load(); n != uint64(objects) || queueLength(t, s) != 0 {
		t.Fatalf("%d objects were deleted, want %d", n, objects)
	}
}

// newPieces returns n pieces for a part, each with a new object. Their sizes add up to size.
func newPieces(n int, size int64) []cluster.Piece {
	ps := make([]cluster.Piece, n)
	for i := range ps {
		ps[i] = cluster.Piece{Size: size / int64(n), Content: cluster.Link{Server: 1, Object: cluster.NewObjectID()}}
	}
	ps[0].Size += size % int64(n)
	return ps
}

// TestCreateFromTooManyPieces checks that the name server refuses an entry whose parts consist of
// so many objects that one batch cannot remove all their guards. A gateway then copies the bytes
// instead.
func TestCreateFromTooManyPieces(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st := newSite(memfs.New())
	// Use the default sizes of the log.
	st.opts.SegmentBytes = 0
	st.opts.LogBytes = 0
	s := st.mustOpen(t, noCleanStop)
	key := strings.Repeat("k", cluster.MaxKeyBytes)
	r := cluster.CreateEntryRequest{Bucket: 1, Entry: cluster.Entry{Key: key, Modified: when, ETag: "e"}}
	var parts []cluster.Part
	var links []cluster.Link
	// The entry has nine parts of 1000 pieces, each piece with a guard.
	for i := range int32(9) {
		p := cluster.Part{Number: i + 1, Size: cluster.MinPartBytes, ETag: "e", Modified: when}
		p.SetObjects(newPieces(1000, p.Size))
		for l := range p.Objects {
			links = append(links, l)
			if err := s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}); err != nil {
				t.Fatal(err)
			}
		}
		parts = append(parts, p)
		r.Entry.Size += p.Size
	}
	if _, err := s.CreateFromParts(ctxb, r, parts); !errors.Is(err, fault.NotSupported) {
		t.Fatalf("got %v, want %v", err, fault.NotSupported)
	}
	if err := s.DropGuard(ctxb, links); err != nil {
		t.Fatal(err)
	}
}
