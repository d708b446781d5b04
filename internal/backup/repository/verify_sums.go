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

// sumCheck compares the contents that Verify reads with the checksums in their entries. This is
// needed because the tag in the pack only shows that a blob is as it was written.
type sumCheck struct {
	repo     *Repository
	padded   *RefSet // the contents that end in zeros
	doubtful *RefSet // the blobs that end in zeros, and whose entry has no checksum

	// The set "wrong" has the blobs that fail the check for some entry. The set "right" has the
	// blobs that end in zeros and pass the check for some entry. A blob can be in both: a backup
	// may have deduplicated another object's zeros against a blob that was wrongly healed with
	// zeros.
	wrong, right *RefSet

	// sums has the checksums of the contents that were read. The key is the blob number / sumGroup.
	// For each blob, the value has the remainder of its number (1 byte) and its checksum (4 bytes).
	sums *spill.Records

	mu sync.Mutex
	// The map "groups" caches the checksums in the field "sums", with the same keys. A nil group or
	// a zero checksum means that the blob was not read.
	groups  map[Ref]*[sumGroup]uint32
	entries map[string]bool // the ids (idOf) of the entries that have a wrong blob
}

const sumGroup = 64

func newSumCheck(r *Repository, doubtful *RefSet) *sumCheck {
	return &sumCheck{repo: r, padded: r.newRefSet(), doubtful: doubtful, wrong: r.newRefSet(), right: r.newRefSet(),
		sums: r.Local.NewRecords(), groups: map[Ref]*[sumGroup]uint32{}, entries: map[string]bool{}}
}

// sumOf returns the checksum of a content that was read, and notes whether the content ends in
// zeros.
func (c *sumCheck) sumOf(ref Ref, data []byte) Blob {
	if endsInZeros(data) {
		c.padded.add(ref)
	}
	return Blob{ref, checksum.CRC32C(data)}
}

// keep stores the checksums of blobs, which must ascend by number.
func (c *sumCheck) keep(blobs []Blob) {
	var record []byte
	for i, b := range blobs {
		// Write one record for each group of sumGroup consecutive blob numbers. For each blob, the
		// record has its position in the group (1 byte) and its checksum (4 bytes).
		record = binary.LittleEndian.AppendUint32(append(record, byte(b.Ref%sumGroup)), b.Sum)
		if i == len(blobs)-1 || blobs[i+1].Ref/sumGroup != b.Ref/sumGroup {
			c.sums.Add(uint64(b.Ref/sumGroup), record)
			record = record[:0]
		}
	}
}

// differs reports whether the blob was read with another checksum than b expects. It must not be
// called before all packs are read.
func (c *sumCheck) differs(b Blob) bool {
	sums := c.group(b.Ref / sumGroup)
	i := b.Ref % sumGroup
	return b.Sum != 0 && sums != nil && sums[i] != 0 && sums[i] != b.Sum
}

// group returns the checksums of a group of sumGroup blobs, whose first blob has the number
// at*sumGroup. It returns nil if no blob of the group was read.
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
		// Each blob takes 5 bytes: its position in the group, and its checksum.
		for blob := range slices.Chunk(record, 5) {
			sums[blob[0]] = binary.LittleEndian.Uint32(blob[1:])
		}
	}
	// Bound the memory of the cache, by emptying it when it is large.
	if len(c.groups) >= c.repo.Local.Limit()/2 {
		clear(c.groups)
	}
	c.groups[at] = sums
	return sums
}

// check compares an entry with the blobs that were read, and records which of them are wrong. For a
// doubtful blob it asks CheckDoubtful.
func (c *sumCheck) check(ctx context.Context, e *Entry) error {
	var wrong []Ref
	doubt := false
	for _, b := range e.Blobs {
		// A blob is doubtful if its entry has no checksum for it, and it ends in zeros. c.padded
		// has the blobs that end in zeros.
		if b.Sum == 0 && c.padded.Has(b.Ref) {
			c.doubtful.add(b.Ref)
			doubt = true
		}
		if !c.differs(b) {
			continue
		}
		// Read the blob again, because a newer copy may have replaced the copy that differs.
		data, err := c.repo.Read(ctx, []Blob{b}, nil)
		if err != nil {
			return err
		}
		if data[0] == nil {
			wrong = append(wrong, b.Ref)
		}
	}
	if doubt {
		judged, err := c.repo.CheckDoubtful(ctx, e)
		if err != nil {
			return err
		}
		wrong = append(wrong, judged...)
	}

	// Record the result for each blob, and for the entry. A blob that ends in zeros can be wrong
	// for one entry and right for another, so c.right records those that have passed.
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

// idOf returns a string that identifies an entry. The key alone is not enough, because the same key
// has other blobs in other snapshots.
func idOf(e *Entry) string { return fmt.Sprintf("%q %v", e.Key, e.Blobs) }
