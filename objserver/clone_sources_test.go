package objserver

import (
	"bytes"
	"slices"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// TestRepairFromAFormerSource repeatedly clones a part of a clone, and deletes the source. The
// backups have only the first clone. A repair must still find the bytes of the last one.
func TestRepairFromAFormerSource(t *testing.T) {
	withRepairRig(t, func(c *repairRig) {
		// f.clip is a clone of a range of f.id, and only f.clip has a backup.
		f := c.film()
		f.delete(f.id)
		id := f.clip
		data := f.data[clipFrom:clipTo]

		// Each round clones all but the first 1000 bytes, and deletes the previous clone.
		for range maxSources {
			source := id
			id = clone(c.T, c.s, source, 1000, data[1000:])
			data = data[1000:]
			f.delete(source)
		}
		must.Succeed(c, c.s.Checkpoint(c.Context()))

		// Damage the origin's block in and around the range. Reading the last clone must repair it.
		c.flip(f.id, clipFrom-1, clipFrom+1, 300_000, clipTo)
		wantBytes(c.T, c.s, id, data)
		c.wantRepaired(1)
	})
}

var goldenSources = []formerSource{{goldenID(), origin{cluster.ObjectID{1}, 5, 70_000, 0xcafef00d}},
	{cluster.ObjectID{2}, origin{cluster.ObjectID{1}, 0, 1 << 30, 7}}}

// TestGoldenSources checks the stored form of the record that lists the sources of a clone.
func TestGoldenSources(t *testing.T) {
	t.Parallel()
	golden(t, "sources", encodeSources(goldenSources))
	if got, err := decodeSources(encodeSources(goldenSources)); err != nil || !slices.Equal(got, goldenSources) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// FuzzSources checks that each sources record that can be decoded is encoded to the same bytes
// again. Only a prefix is compared, because the encoder keeps at most maxSources entries.
func FuzzSources(f *testing.F) {
	f.Add(encodeSources(goldenSources))
	f.Fuzz(func(t *testing.T, b []byte) {
		if all, err := decodeSources(b); err == nil && len(b) > 0 && !bytes.HasPrefix(b, encodeSources(all)) {
			t.Errorf("%+v is encoded to other bytes", all)
		}
	})
}
