package pools

import (
	"ostor/fsbackend"
	"ostor/internal/fault"
)

// FindGaps returns the indexes of the blocks whose payload reaches beyond the end of its file, or
// into a hole. A file that was cut short has such blocks, although their headers may be intact. If
// later blocks were written after the power cut, the lost payloads are holes.
//
// The blocks are sorted by address, and need no CRCs. FindGaps reads no payload, so only a read can
// confirm the damage. It leaves out files that cannot be opened.
func (p *Pools) FindGaps(blocks []Stored) (gaps []int, err error) {
	var current FileID
	var dataEnd int64 // offset of the next hole in the current file, after the last block that was examined
	for i, b := range blocks {
		f, h, err := p.openForRead(b.Addr.FileID)
		if err != nil {
			continue
		}
		if b.Addr.FileID != current {
			current = b.Addr.FileID
			dataEnd = 0
		}
		start := f.geo.BlockOffset(b.Addr.Pool, b.Addr.Block)
		if start+b.Length <= dataEnd {
			continue // the payload ends before the hole that was found for an earlier block
		}
		dataEnd, err = fsbackend.NextHole(h, start)
		if err != nil {
			return nil, fault.Wrap(fault.Unavailable, err, "pools: find the end of %s", f.name)
		}
		if start+b.Length > dataEnd {
			gaps = append(gaps, i)
		}
	}
	return gaps, nil
}
