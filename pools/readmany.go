package pools

import (
	"ostor/fsbackend"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
)

// maxGapBytes is the largest gap between two blocks that are read together. On a cluster mount a
// read takes longer than the transfer of so many bytes.
const maxGapBytes = 64 << 10

// Stored is the payload of one block, as the record of its object describes it.
type Stored struct {
	Addr   Addr
	Object cluster.ObjectID
	Length int64  // at most the length of the buffer that it is read into
	CRCs   []byte // of the chunks, as for Read
}

// Loaded is the result of reading one block.
type Loaded struct {
	Index int    // in the slice of blocks
	Data  []byte // the payload, valid until the callback returns
	Err   error  // as of Read. Then Data is undefined.

	Verified verified.Bytes // Data, or nothing after an error
}

// ReadBlocks reads and verifies the payloads of blocks, which are sorted by address and which the
// caller keeps busy. It reads neighbouring blocks together, with one read into buf.
//
// It calls before with the length of each read, and then each with the blocks that were read. It
// stops at the first error of these functions, and returns it.
func (p *Pools) ReadBlocks(blocks []Stored, buf []byte, before func(bytes int) error, each func([]Loaded) error) error {
	var run []Loaded
	for from := 0; from < len(blocks); from += len(run) {
		run = run[:0]
		start := p.payloadOffset(blocks[from].Addr)
		end := start
		for i, b := range blocks[from:] {
			off := p.payloadOffset(b.Addr)
			next := off + b.Length
			near := b.Addr.FileID == blocks[from].Addr.FileID && off-end <= maxGapBytes && next-start <= int64(len(buf))
			if i > 0 && !near {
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

// readRun fills b, which the payloads in run are parts of, with one read from offset off of their
// file. It reads blocks that do not match their checksums again, one by one.
func (p *Pools) readRun(blocks []Stored, run []Loaded, b []byte, off int64) {
	whole := false
	if _, h, err := p.openForRead(blocks[run[0].Index].Addr.FileID); err == nil {
		p.n.preads.Add(1)
		p.n.readBytes.Add(int64(len(b)))
		short, err := readFull(h, fsbackend.File.ReadAt, b, off)
		whole = err == nil && !short
	}
	for i := range run {
		l := &run[i]
		s := &blocks[run[i].Index]
		var wrong *verified.Mismatch
		if whole {
			l.Verified, wrong = verified.Chunks(l.Data, s.CRCs)
		}
		if !whole || wrong != nil {
			l.Verified, l.Err = p.Load(Cached, s.Addr, s.Object, 0, l.Data, s.CRCs)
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
// region. It calls before with the length of each read, and stops at the first error of before. The
// result is the zero Header for a block that was never written, or whose header cannot be read. Use
// Header to find out why.
func (p *Pools) ReadHeaders(blocks []Addr, before func(bytes int) error) ([]Header, error) {
	headers := make([]Header, len(blocks))
	var table []byte
	var n int // blocks in the same region
	for from := 0; from < len(blocks); from += n {
		first := blocks[from]
		region, _, err := p.Region(first)
		for n = 1; from+n < len(blocks); n++ {
			if r, _, e := p.Region(blocks[from+n]); e != nil || r != region {
				break
			}
		}
		if err != nil {
			continue
		}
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
		if !f.writable { // see Header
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
