package objserver

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/pools"
)

// TestPin checks that a Neighbour renews its pin during a long read, and lets the server send the
// rest if the pin is lost. It reads a clone, which Locate cannot describe, so that Pin is used.
func TestPin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
		whole := content(1, 4<<20)
		origin := create(t, s, whole)
		data := whole[777:]
		id := clone(t, s, origin, 777, data)

		// read reads the clone from offset 5 through a new Neighbour, and returns how many bytes
		// the server has sent itself. beforeWrite runs before each write to the client.
		read := func(beforeWrite func()) (fromServer int64) {
			n, r := connect(t, s, fs)
			c := &slowClient{before: beforeWrite}
			if err := n.ReadObject(t.Context(), id, 5, int64(len(data))-5, c); err != nil ||
				!bytes.Equal(c.Bytes(), data[5:]) {
				t.Errorf("%d bytes: %v", c.Len(), err)
			}
			return r.sent.Load()
		}

		// The pin expires after a second, before its first renewal, as it would after a restart of
		// the server. So the Neighbour reads only the part of the range in the first MiB from the
		// files, and the server sends the rest.
		s.pinLonger = time.Second - pinFor
		if n := read(func() { time.Sleep(2 * pinFor) }); n != 3<<20 {
			t.Errorf("after the pin had expired, the server sent %d bytes", n)
		}

		// A renewed pin keeps the blocks, even if the object is deleted.
		s.pinLonger = 0
		deleteAndOverwrite := func() {
			if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id, origin}); err != nil {
				t.Error(err)
			}
			time.Sleep(2 * pinFor)
			create(t, s, content(2, len(whole))) // without the pin, this object would get the same blocks
		}
		if n := read(deleteAndOverwrite); n != 0 {
			t.Errorf("the server sent %d bytes of a range that was pinned", n)
		}
		time.Sleep(pinFor)
		synctest.Wait() // let the pins expire, or the final check of the server would report them
	})
}

// TestLocationOfHugeObject encodes and decodes the location of a range whose extents are divided
// between two continuations. These are the records that hold a large object's extents.
func TestLocationOfHugeObject(t *testing.T) {
	t.Parallel()
	const continuationBytes = continuationExtents * pools.MaxBlockBytes
	const size, offset = 3 * continuationBytes, 2*continuationBytes - 1

	// The object has three continuations, numbered from 0. The location has the extents of
	// continuations 1 and 2, and begins at the last byte of continuation 1.
	from := location{id: cluster.NewObjectID(), offset: offset, head: head{Size: size, CRC: 7, CreatedMs: 9},
		extents: extentIterator{size: size, offset: continuationBytes, more: make([][]byte, 2)}}
	// Fill both continuations. Each extent is a block address, followed by a checksum of 4 bytes
	// for each chunk.
	for i := range uint32(2 * continuationExtents) {
		c := &from.extents.more[i/continuationExtents]
		*c = appendExtent(*c, pools.Addr{Pool: pools.PoolCount - 1, Number: 1, Block: i})
		*c = append(*c, make([]byte, 4*pools.Chunks(pools.MaxBlockBytes))...)
	}
	got, err := decodeLocation(from.encode())
	if err != nil || got.id != from.id || got.head != from.head {
		t.Fatalf("got %+v, %v", got, err)
	}

	// A range of two bytes has one byte on each side of the boundary.
	r := new(reader).rangeReader(got, 2)
	for _, block := range []uint32{continuationExtents - 1, continuationExtents} {
		if p, err := r.next(bigBuffer); err != nil || p.addr.Block != block || p.take != 1 {
			t.Errorf("got %d bytes of block %d and %v, want one of block %d", p.take, p.addr.Block, err, block)
		}
	}

	// Locations that are too short, or lie outside of their object, must be refused.
	for _, bad := range [][]byte{nil, make([]byte, locationBytes), bytes.Repeat([]byte{0xff}, 99)} {
		if _, err := decodeLocation(bad); err == nil {
			t.Errorf("%x was accepted", bad)
		}
	}
}
