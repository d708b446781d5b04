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

// TestHold reads a clone, which Locate cannot describe, for longer than a pin lasts.
func TestHold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
		whole := content(1, 4<<20)
		origin := create(t, s, whole)
		data := whole[777:]
		id := clone(t, s, origin, 777, data)
		read := func(beforeWrite func()) (fromServer int64) {
			n, r := connect(t, s, fs)
			c := &slowClient{before: beforeWrite}
			if err := n.ReadObject(t.Context(), id, 5, int64(len(data))-5, c); err != nil ||
				!bytes.Equal(c.Bytes(), data[5:]) {
				t.Errorf("%d bytes: %v", c.Len(), err)
			}
			return r.sent.Load()
		}
		s.pinLonger = time.Second - pinFor // the hold ends before its renewal, as after a restart
		if n := read(func() { time.Sleep(2 * pinFor) }); n != 3<<20 {
			t.Errorf("after the hold had ended, the server sent %d bytes", n)
		}
		s.pinLonger = 0
		if n := read(func() {
			if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id, origin}); err != nil {
				t.Error(err)
			}
			time.Sleep(2 * pinFor)
			create(t, s, content(2, len(whole))) // it would get the same blocks
		}); n != 0 {
			t.Errorf("the server sent %d bytes of a range that was held", n)
		}
		time.Sleep(pinFor)
		synctest.Wait() // the check of the server finds blocks that stay pinned
	})
}

// TestLocationOfHugeObject passes a range on that begins in one continuation and ends in the next.
func TestLocationOfHugeObject(t *testing.T) {
	t.Parallel()
	const continuationBytes = continuationExtents * pools.MaxBlockBytes
	const size, offset = 3 * continuationBytes, 2*continuationBytes - 1
	from := location{id: cluster.NewObjectID(), offset: offset, head: head{Size: size, CRC: 7, CreatedMs: 9},
		extents: extentIterator{size: size, offset: continuationBytes, more: make([][]byte, 2)}}
	for i := range uint32(2 * continuationExtents) {
		c := &from.extents.more[i/continuationExtents]
		*c = appendExtent(*c, pools.Addr{Pool: pools.PoolCount - 1, Number: 1, Block: i})
		*c = append(*c, make([]byte, 4*pools.Chunks(pools.MaxBlockBytes))...)
	}
	got, err := decodeLocation(from.encode())
	if err != nil || got.id != from.id || got.head != from.head {
		t.Fatalf("got %+v, %v", got, err)
	}
	r := new(reader).rangeReader(got, 2)
	for _, block := range []uint32{continuationExtents - 1, continuationExtents} {
		if p, err := r.next(bigBuffer); err != nil || p.addr.Block != block || p.take != 1 {
			t.Errorf("got %d bytes of block %d and %v, want one of block %d", p.take, p.addr.Block, err, block)
		}
	}
	for _, bad := range [][]byte{nil, make([]byte, locationBytes), bytes.Repeat([]byte{0xff}, 99)} {
		if _, err := decodeLocation(bad); err == nil {
			t.Errorf("%x was accepted", bad)
		}
	}
}
