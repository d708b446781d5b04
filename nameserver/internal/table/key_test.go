package table

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/testkit/testseed"
)

// randomKey returns a key of up to maxBytes. Many of its bytes need escaping, or have values next
// to those of the escape codes.
func randomKey(r *rand.Rand, maxBytes int) string {
	b := make([]byte, r.IntN(maxBytes+1))
	for i := range b {
		b[i] = [...]byte{0, 0, 1, 2, 0xfe, 0xff, '/', 'a', 'b'}[r.IntN(9)]
	}
	return string(b)
}

// TestNameKeysKeepOrder checks with random object keys that their store keys have the same order
// and the same prefixes, and can be split again.
func TestNameKeysKeepOrder(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	for range 20000 {
		// Two keys of the same bucket, number 7, must compare as their store keys do.
		a, b := randomKey(r, 6), randomKey(r, 6)
		ka, kb := NameKey(TagHead, 7, a, 0), NameKey(TagHead, 7, b, 0)
		if got, want := bytes.Compare(ka, kb), strings.Compare(a, b); got != want {
			t.Fatalf("%q and %q compare as %d, their store keys as %d", a, b, want, got)
		}
		// The bytes after an object key in the store key do not change the order.
		va := VersionKey(7, a, cluster.VersionID{Generation: r.Uint64(), Sequence: r.Uint64()})
		vb := VersionKey(7, b, cluster.VersionID{Generation: r.Uint64()})
		if got, want := bytes.Compare(va, vb), strings.Compare(a, b); want != 0 && got != want {
			t.Fatalf("%q and %q compare as %d, their versions as %d", a, b, want, got)
		}

		// A prefix of an object key must be a prefix of its store key, and must select its range.
		prefix := AppendNamePrefix(nil, TagHead, 7, b)
		if got, want := bytes.HasPrefix(ka, prefix), strings.HasPrefix(a, b); got != want {
			t.Fatalf("%q has prefix %q: %t, in the store %t", a, b, want, got)
		}
		in := bytes.Compare(ka, prefix) >= 0 && bytes.Compare(ka, Successor(prefix)) < 0
		if in != strings.HasPrefix(a, b) {
			t.Fatalf("%q is in the range of prefix %q: %t", a, b, in)
		}

		// Splitting must return the bucket, the key, and the 16 bytes of the version id.
		bucket, key, rest, ok := SplitName(va)
		if bucket != 7 || key != a || len(rest) != 16 || !ok {
			t.Fatalf("%x does not split into %q", va, a)
		}
	}
}

// TestVersionKeysAreNewestFirst checks that store keys sort in the reverse order of version ids.
func TestVersionKeysAreNewestFirst(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	for range 1000 {
		v := cluster.VersionID{Generation: r.Uint64N(3), Sequence: r.Uint64N(3)}
		w := cluster.VersionID{Generation: r.Uint64N(3), Sequence: r.Uint64N(3)}
		if got, want := bytes.Compare(VersionKey(1, "k", v), VersionKey(1, "k", w)), -v.Compare(w); got != want {
			t.Fatalf("keys of %s and %s compare as %d, want %d", v, w, got, want)
		}
	}
}

// TestLongestKeysFit checks that the store accepts the keys of the longest object key. That object
// key has only zero bytes, because escaping doubles each of them.
func TestLongestKeysFit(t *testing.T) {
	t.Parallel()
	longest := string(make([]byte, cluster.MaxKeyBytes))
	for _, k := range [][]byte{
		VersionKey(1, longest, cluster.VersionID{}),
		ChunkKey(1, longest, cluster.ObjectID{}, 0, 0),
		PartKey(1, longest, cluster.UploadID{}, 1),
	} {
		if len(k) > store.MaxKeyBytes {
			t.Errorf("key of %d bytes", len(k))
		}
	}
}

// FuzzSplitName checks that each store key that SplitName accepts can be built again from its
// parts.
func FuzzSplitName(f *testing.F) {
	f.Add(NameKey(TagHead, 1, "a\x00b", 0))
	f.Add(VersionKey(1, "\xff", cluster.VersionID{Generation: 1}))
	f.Fuzz(func(t *testing.T, k []byte) {
		bucket, key, rest, ok := SplitName(k)
		if ok && !bytes.Equal(append(NameKey(k[0], bucket, key, 0), rest...), k) {
			t.Fatalf("%x splits into %q and %x", k, key, rest)
		}
	})
}
