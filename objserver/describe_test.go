package objserver

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/testseed"
	"ostor/pools"
)

// recorder keeps the keys and values that a recordBuilder puts, in order.
type recorder struct{ keys, values [][]byte }

func (k *recorder) Get([]byte) ([]byte, bool, error) { return nil, false, nil }
func (k *recorder) Delete([]byte)                    {}
func (k *recorder) Put(key, value []byte) {
	k.keys = append(k.keys, key)
	k.values = append(k.values, value)
}

// TestDecoderFollowsContinuations decodes an object with 131 blocks, which needs three
// continuations.
func TestDecoderFollowsContinuations(t *testing.T) {
	t.Parallel()
	const blocks = 131
	size := int64(blocks-1)*pools.MaxBlockBytes + 70<<10

	// Build the records: all blocks have 8 MiB of payload, except for the last one.
	const pending = false
	builder := newRecordBuilder(size, pending, time.UnixMilli(5), blocks)
	for i := range blocks {
		n := int64(pools.MaxBlockBytes)
		if i == blocks-1 {
			n = 70 << 10
		}
		builder.addBlock(pools.Addr{FileID: pools.FileID{Generation: 3, Pool: pools.PoolCount - 1, Number: 1},
			Block: uint32(i)})
		for range pools.Chunks(n) {
			builder.addChecksum(1)
		}
	}
	var k recorder
	id := cluster.ObjectID{1, 2, 3}
	builder.put(&k, id)
	if len(k.keys) != 4 {
		t.Fatalf("%d records, want a head and 3 continuations", len(k.keys))
	}

	// Decoded in order, the records must yield all blocks.
	var dec Decoder
	var got []Block
	for i := range k.keys {
		r, err := dec.Decode(k.keys[i], k.values[i])
		if err != nil || r.Object != id {
			t.Fatalf("record %d: object %v, %v", i, r.Object, err)
		}
		got = append(got, r.Blocks...)
	}
	if len(got) != blocks {
		t.Fatalf("%d blocks, want %d", len(got), blocks)
	}
	for i, b := range got {
		want := int64(pools.MaxBlockBytes)
		if i == blocks-1 {
			want = 70 << 10
		}
		if b.Addr.Block != uint32(i) || b.Part != i || b.Length != want ||
			b.Offset != int64(i)*pools.MaxBlockBytes {
			t.Errorf("block %d: %+v", i, b)
		}
	}

	// Without the head, a decoder can describe a continuation in words, but cannot return its
	// blocks.
	var alone Decoder
	if r, err := alone.Decode(k.keys[2], k.values[2]); err != nil ||
		!strings.Contains(r.Text, "head was not read before") || r.Blocks != nil {
		t.Errorf("continuation without its head: %+v, %v", r, err)
	}
}

// TestDecoderSurvivesAnything decodes random keys and values. Nothing must panic.
func TestDecoderSurvivesAnything(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testseed.New(t), 1))
	tags := []byte{prefixLast, prefixObject, prefixRegion, prefixPayload, prefixSearch, 'x'}
	lengths := []int{0, 1, lastKeyBytes, objectKeyBytes, continuationKeyBytes, regionKeyBytes, payloadKeyBytes}
	for range 20000 {
		// Use small byte values, and known prefixes and key lengths, so that many records get past
		// the first checks.
		key := make([]byte, lengths[r.IntN(len(lengths))])
		value := make([]byte, r.IntN(100))
		for i := range value {
			value[i] = byte(r.IntN(3))
		}
		for i := range key {
			key[i] = byte(r.IntN(3))
		}
		if len(key) > 0 {
			key[0] = tags[r.IntN(len(tags))]
		}
		var d Decoder
		if rec, err := d.Decode(key, value); err == nil && rec.Text == "" {
			t.Fatalf("key %x value %x: neither a text nor an error", key, value)
		}
	}
}
