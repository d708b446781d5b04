package repository

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"ostor/internal/backup/spill"
	"ostor/internal/base/checksum"
)

// sumCheck compares the contents that Verify reads with what their entries say. A seal only shows
// that a blob is as it was written.
type sumCheck struct {
	repo     *Repository
	padded   *RefSet // they end in zeros
	doubtful *RefSet // those of them that an entry without a sum has
	// Entries can disagree: a backup may have taken wrongly healed zeros for those of another
	// object.
	wrong, right *RefSet
	sums         *spill.Records // by number / sumGroup; for each blob the rest of its number (1) and its sum (4)

	mu      sync.Mutex
	groups  map[Ref]*[sumGroup]uint32 // some of sums; 0 or nil = not read
	entries map[string]bool           // with a wrong blob
}

const sumGroup = 64

func newSumCheck(r *Repository, doubtful *RefSet) *sumCheck {
	return &sumCheck{repo: r, padded: r.newRefSet(), doubtful: doubtful, wrong: r.newRefSet(), right: r.newRefSet(),
		sums: r.Local.NewRecords(), groups: map[Ref]*[sumGroup]uint32{}, entries: map[string]bool{}}
}

// sumOf looks at a content that was read.
func (c *sumCheck) sumOf(ref Ref, data []byte) Blob {
	if endsInZeros(data) {
		c.padded.add(ref)
	}
	return Blob{ref, checksum.CRC32C(data)}
}

// keep notes the sums of ascending blobs.
func (c *sumCheck) keep(blobs []Blob) {
	var record []byte
	for i, b := range blobs {
		record = binary.LittleEndian.AppendUint32(append(record, byte(b.Ref%sumGroup)), b.Sum)
		if i == len(blobs)-1 || blobs[i+1].Ref/sumGroup != b.Ref/sumGroup {
			c.sums.Add(uint64(b.Ref/sumGroup), record)
			record = record[:0]
		}
	}
}

// differs must not be called before all packs are read.
func (c *sumCheck) differs(b Blob) bool {
	sums := c.group(b.Ref / sumGroup)
	i := b.Ref % sumGroup
	return b.Sum != 0 && sums != nil && sums[i] != 0 && sums[i] != b.Sum
}

func (c *sumCheck) group(at Ref) *[sumGroup]uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	sums, known := c.groups[at]
	if known {
		return sums
	}
	for record := range c.sums.Between(uint64(at), uint64(at)) {
		if sums == nil {
			sums = new([sumGroup]uint32)
		}
		for blob := range slices.Chunk(record, 5) {
			sums[blob[0]] = binary.LittleEndian.Uint32(blob[1:])
		}
	}
	if len(c.groups) >= c.repo.Local.Limit()/2 {
		clear(c.groups)
	}
	c.groups[at] = sums
	return sums
}

// check compares an entry with the blobs that were read. For a doubtful blob it asks Judge.
func (c *sumCheck) check(ctx context.Context, e *Entry) error {
	var wrong []Ref
	doubt := false
	for _, b := range e.Blobs {
		if b.Sum == 0 && c.padded.Has(b.Ref) {
			c.doubtful.add(b.Ref)
			doubt = true
		}
		if !c.differs(b) {
			continue
		}
		data, err := c.repo.Read(ctx, []Blob{b}, nil) // a newer copy may have replaced the one that differs
		if err != nil {
			return err
		}
		if data[0] == nil {
			wrong = append(wrong, b.Ref)
		}
	}
	if doubt {
		judged, err := c.repo.Judge(ctx, e)
		if err != nil {
			return err
		}
		wrong = append(wrong, judged...)
	}
	for _, b := range e.Blobs {
		if slices.Contains(wrong, b.Ref) {
			c.wrong.add(b.Ref)
		} else if c.padded.Has(b.Ref) {
			c.right.add(b.Ref)
		}
	}
	if len(wrong) > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.entries[idOf(e)] = true
	}
	return nil
}

// idOf identifies an entry. The key is not enough, because it has other blobs in other snapshots.
func idOf(e *Entry) string { return fmt.Sprintf("%q %v", e.Key, e.Blobs) }
