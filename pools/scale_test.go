package pools

import (
	"math/rand/v2"
	"testing"
)

// BenchmarkFindSpace measures one search of the janitor for space to give back, on an object server
// with 100 million objects of up to 4 KiB. The search finds nothing. Half of the files are of an
// earlier generation. A server makes such a search at most every two seconds.
func BenchmarkFindSpace(b *testing.B) {
	const blocks = 100 << 20
	const pool = 0
	geo := DefaultGeometry(pool)
	fs := newFS(b, 1, 2) // the old generation, and the home generation

	// Create files that have only their system blocks.
	var files []FileID
	for n := uint32(1); n <= blocks/geo.Blocks(); n++ {
		id := FileID{uint64(1 + n%2), pool, n}
		h, err := fs.Create(id.Name(testDir))
		if err != nil {
			b.Fatal(err)
		}
		if _, err := h.WriteAt(System{testService, id, geo, 0}.Encode(), 0); err != nil {
			b.Fatal(err)
		}
		h.Close()
		files = append(files, id)
	}

	// Open them with region records in which most blocks are in use.
	opts := testOptions(fs, 2)
	opts.Geometry = nil
	rng := rand.New(rand.NewPCG(1, 2))
	p, err := Open(b.Context(), opts, func(yield func(RegionID, RegionRecord) bool) {
		for _, f := range files {
			for r := range geo.Regions {
				mask := make([]byte, geo.BlocksPerRegion/8)
				for i := range mask {
					// In half of the mask's bytes, the random shift is 8 or more, and clears no
					// bit. So 1 of 16 blocks is free.
					mask[i] = 0xff &^ (1 << rng.IntN(16))
				}
				if !yield(RegionID{f, r}, RegionRecord{Mask: mask}) {
					return
				}
			}
		}
	})
	if err != nil {
		b.Fatal(err)
	}
	defer p.Close()
	owned := func() error { return nil }
	// Make the calls of one search of the janitor for space to give back. A file is retired after 3
	// calls have found it empty, and 1000 limits the holes and the truncations.
	for b.Loop() {
		p.RetireEmpty(3)
		n, err1 := p.PunchSpare(b.Context(), 1000, owned)
		m, err2 := p.Truncate(b.Context(), 1000, owned)
		old := p.OldRegions()
		_, _, found := p.BeginDrain(pool, func(RegionID) bool { return false })
		if n+m > 0 || err1 != nil || err2 != nil || len(old) > 0 || found {
			b.Fatal(n, m, err1, err2, len(old), found)
		}
	}
}
