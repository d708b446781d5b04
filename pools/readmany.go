package pools

import (
	"ostor/fsbackend"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
)

// maxGapBytes is the largest gap between two blocks that are read together. On a cluster mount, a
// second read would take longer than the transfer of such a gap.
const maxGapBytes = 64 << 10

// Stored is the payload of one block, as the record of its object describes it.
type Stored struct {
	Addr   Addr
	Object cluster.ObjectID
	// Length is the size of the payload. It must not exceed the length of the buffer for reading.
	Length int64
	CRCs   []byte // checksums of the chunks, in the form that Load takes
}

// Loaded is the result of reading one block.
type Loaded struct {
	Index int    // index of the block in the argument of ReadBlocks
	Data  []byte // the payload, valid until the callback returns
	Err   error  // what Read would return for the block; after an error, Data is undefined

	Verified verified.Bytes // the same bytes as Data; empty after an error
}

// ReadBlocks reads and verifies the payloads of blocks, which are sorted by address and which the
// caller keeps busy. It reads neighbouring blocks together, with one read into buf.
//
// Ahead of each read, it calls the callback "before" with the read's length. Afterwards it calls
// the callback "each" with the blocks that were read. It stops at the first error of a callback,
// and returns it.
func (p *Pools) ReadBlocks(blocks []Stored, buf []byte, before func(bytes int) error, each func([]Loaded) error) error {
	var run []Loaded
	for from := 0; from < len(blocks); from += len(run) {
		// Collect the run of blocks that one read can get.
		run = run[:0]
		start := p.payloadOffset(blocks[from].Addr)
		end := start
		for i, b := range blocks[from:] {
			// The block's payload lies between the offsets "off" and "next" of its file. The first
			// block always joins the run.
			off := p.payloadOffset(b.Addr)
			next := off + b.Length
			sameFile := b.Addr.FileID == blocks[from].Addr.FileID
			near := off-end <= maxGapBytes
			fits := next-start <= int64(len(buf))
			joins := sameFile && near && fits
			if i > 0 && !joins {
				break
			}
			end = max(end, next)
			run = append(run, Loaded{Index: from + i, Data: buf[off-start : next-start : next-start]})
		}
		if err := before(int(end - start)); err != nil {
			return err
		}
		p.readRun(blocks, run, buf[:end-start], start)
		if err := each(run); err != nil {
			return err
		}
	}
	return nil
}

// readRun reads and verifies a run of blocks, with one read into b from offset off of their file.
// The Data of each block in run is a part of b. A block that does not match its checksums is read
// again by itself.
func (p *Pools) readRun(blocks []Stored, run []Loaded, b []byte, off int64) {
	readAll := false
	if _, h, err := p.openForRead(blocks[run[0].Index].Addr.FileID); err == nil {
		p.n.preads.Add(1)
		p.n.readBytes.Add(int64(len(b)))
		short, err := readFull(h, fsbackend.File.ReadAt, b, off)
		readAll = err == nil && !short
	}
	for i := range run {
		loaded := &run[i]
		stored := &blocks[run[i].Index]
		var wrong *verified.Mismatch
		if readAll {
			loaded.Verified, wrong = verified.Chunks(loaded.Data, stored.CRCs)
		}
		if !readAll || wrong != nil {
			loaded.Verified, loaded.Err = p.Load(Cached, stored.Addr, stored.Object, 0, loaded.Data, stored.CRCs)
		}
	}
}

// payloadOffset returns where a block is in its file, or 0 if there is no such file.
func (p *Pools) payloadOffset(a Addr) int64 {
	f := (*p.files.Load())[a.FileID]
	if f == nil {
		return 0
	}
	return f.geo.BlockOffset(a.Pool, a.Block)
}

// ReadHeaders reads the headers of blocks, which are sorted by address, with one read for each
// region. Ahead of each read, it calls the callback "before" with the read's length, and stops if
// that fails. The result is the zero Header for a block that was never written, or whose header
// cannot be read. Use Pools.Header to find out why.
func (p *Pools) ReadHeaders(blocks []Addr, before func(bytes int) error) ([]Header, error) {
	headers := make([]Header, len(blocks))
	var table []byte
	var n int // number of blocks, from index from on, that are in the same region
	for from := 0; from < len(blocks); from += n {
		first := blocks[from]
		region, _, err := p.Region(first)
		for n = 1; from+n < len(blocks); n++ {
			if r, _, e := p.Region(blocks[from+n]); e != nil || r != region {
				break
			}
		}
		// The region of the first block is not known, so its header stays zero.
		if err != nil {
			continue
		}

		// Read the part of the region's table of headers from the first to the last of these
		// blocks.
		last := blocks[from+n-1]
		table = append(table[:0], make([]byte, (last.Block-first.Block+1)*headerBytes)...)
		if err := before(len(table)); err != nil {
			return nil, err
		}
		f, h, err := p.openForRead(first.FileID)
		if err != nil {
			continue
		}
		readAt := fsbackend.File.ReadAt
		// The page cache may be stale for a file that an owner on another host has written.
		if !f.writable {
			readAt = fsbackend.File.ReadUncachedAt
		}
		p.n.preads.Add(1)
		p.n.readBytes.Add(int64(len(table)))
		if _, err := readFull(h, readAt, table, f.geo.HeaderOffset(first.Pool, first.Block)); err != nil {
			continue
		}
		for i, a := range blocks[from : from+n] {
			b := table[(a.Block-first.Block)*headerBytes:][:headerBytes]
			if hd, ok, err := decodeHeader(b, p.opts.Service, a); ok && err == nil {
				headers[from+i] = hd
			}
		}
	}
	return headers, nil
}
