package pools

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"strconv"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Inspected is the state of one block, as Inspect found it.
type Inspected struct {
	Block  uint32
	Header Header // zero if the header is damaged
	Err    error  // a *fault.Corruption if the header or the payload is damaged, fault.ErrNewer, or nil

	// Blank says that the damaged payload has only zeros, like a free block whose space was given
	// back.
	Blank bool
}

// Inspect reads one pool file, without any other file, and calls fn for every block that was ever
// written. That includes blocks that are free now, because the file does not say which ones are in
// use. It writes nothing.
//
// If payloads is set, it also reads and verifies the payloads. Payloads of free blocks may be
// partly overwritten, and are reported as damaged.
//
// It returns fault.Corrupt when the system block is invalid. It stops at the first error of fn, and
// returns it.
func Inspect(ctx context.Context, fs fsbackend.FS, name string, payloads bool,
	fn func(Inspected) error) (System, error) {
	sys, err := readSystem(fs, name)
	if err != nil {
		return sys, err
	}
	h, err := fs.OpenRead(name)
	if err != nil {
		return sys, err
	}
	defer h.Close()
	return sys, inspect(ctx, h, sys, payloads, fn)
}

// Headers calls fn for every block that was ever written in one file, like Inspect without
// payloads. It also reads files whose system block is damaged.
func (p *Pools) Headers(ctx context.Context, id FileID, fn func(Inspected) error) error {
	f, err := p.file(id)
	if err != nil {
		return err
	}
	h, err := f.handle(p.opts.FS)
	if err != nil {
		return err
	}
	const payloads = false
	return inspect(ctx, h, System{Service: p.opts.Service, File: id, Geometry: f.geo}, payloads, fn)
}

// inspect calls fn for every block that was ever written in a file, in order. It examines several
// regions in parallel, one for each processor.
func inspect(ctx context.Context, h fsbackend.File, sys System, payloads bool, fn func(Inspected) error) error {
	size, err := h.Size()
	if err != nil {
		return err
	}
	// In each round, goroutine i examines region first+i and leaves the result in found[i].
	found := make([][]Inspected, runtime.GOMAXPROCS(0))
	buffers := make([][]byte, len(found)) // each is used by one goroutine at a time
	for first := uint32(0); first < sys.Geometry.Regions; first += uint32(len(found)) {
		if sys.Geometry.regionOffset(sys.File.Pool, first) >= size {
			break
		}
		var group errgroup.Group
		for i := range found {
			group.Go(func() (err error) {
				found[i] = found[i][:0]
				region := first + uint32(i)
				if region >= sys.Geometry.Regions || sys.Geometry.regionOffset(sys.File.Pool, region) >= size {
					return nil
				}
				if payloads && buffers[i] == nil {
					buffers[i] = make([]byte, max(stagingBytes, sys.File.Pool.BlockBytes()))
				}
				found[i], err = inspectRegion(ctx, h, sys, region, found[i], buffers[i])
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
		for _, blocks := range found {
			for _, in := range blocks {
				if err := fn(in); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// inspectRegion appends to found the state of each block that was ever written in a region. Unless
// buf is nil, it also verifies the payloads. buf has room for at least one block.
func inspectRegion(ctx context.Context, h fsbackend.File, sys System, region uint32, found []Inspected,
	buf []byte) ([]Inspected, error) {
	const headerOnly, withPayload = false, true

	// Read the region's table of headers, and decode each of them.
	table := make([]byte, sys.Geometry.BlocksPerRegion*headerBytes)
	if _, err := readFull(h, fsbackend.File.ReadUncachedAt, table,
		sys.Geometry.regionOffset(sys.File.Pool, region)); err != nil {
		return found, err
	}
	first := region * sys.Geometry.BlocksPerRegion
	header := func(block uint32) []byte { return table[(block-first)*headerBytes:][:headerBytes] }
	for i := range sys.Geometry.BlocksPerRegion {
		if in, written := inspectBlock(h, sys, Addr{sys.File, first + i}, header(first+i), headerOnly); written {
			found = append(found, in)
		}
	}
	if buf == nil {
		return found, ctx.Err()
	}

	// Read as many neighbouring payloads together as fit into buf. Each round of the loop reads the
	// blocks found[from:to], with the gaps between them, and verifies each payload.
	blockBytes := sys.File.Pool.BlockBytes()
	for from := 0; from < len(found); {
		if err := ctx.Err(); err != nil {
			return found, err
		}
		to := from + 1
		for to < len(found) && int64(found[to].Block-found[from].Block+1)*blockBytes <= int64(len(buf)) {
			to++
		}
		start := sys.Geometry.BlockOffset(sys.File.Pool, found[from].Block)
		n := int64(found[to-1].Block-found[from].Block)*blockBytes + int64(found[to-1].Header.Length)
		data := buf[:n]
		short, err := readFull(h, fsbackend.File.ReadUncachedAt, data, start)
		whole := err == nil && !short
		for i := range found[from:to] {
			in := &found[from+i]
			at := int64(in.Block-found[from].Block) * blockBytes
			if in.Err != nil {
				continue // without a valid header, the payload cannot be verified
			}
			if whole && checksum.CRC32C(data[at:][:in.Header.Length]) == in.Header.CRC {
				continue
			}
			// Read the block again by itself, to find out exactly what is wrong.
			*in, _ = inspectBlock(h, sys, Addr{sys.File, in.Block}, header(in.Block), withPayload)
		}
		from = to
	}
	return found, nil
}

// inspectBlock examines a block whose encoded header is b. If payload is set, it also reads and
// verifies the payload. written is false if the block was never written.
func inspectBlock(h fsbackend.File, sys System, a Addr, b []byte, payload bool) (in Inspected, written bool) {
	in.Block = a.Block
	// corrupt records damage in in.Err.
	corrupt := func(off int64, what, want, got string) {
		in.Err = &fault.Corruption{
			File: h.Name(), Offset: off, What: fmt.Sprintf("%s of block %d", what, a.Block), Want: want, Got: got,
		}
	}
	var err error
	in.Header, written, err = decodeHeader(b, sys.Service, a)
	if fault.IsNewer(err) {
		in.Err = fmt.Errorf("%s+%d: %w", h.Name(), sys.Geometry.HeaderOffset(a.Pool, a.Block), err)
		return in, true
	}
	if err != nil {
		corrupt(sys.Geometry.HeaderOffset(a.Pool, a.Block), "header", "its header", err.Error())
		return in, true
	}
	if !written || !payload {
		return in, written
	}

	// The payload counts as intact if it is right either in the storage or in the page cache.
	off := sys.Geometry.BlockOffset(a.Pool, a.Block)
	data := make([]byte, in.Header.Length)
	for _, readAt := range [...]fsbackend.ReadFunc{fsbackend.File.ReadUncachedAt, fsbackend.File.ReadAt} {
		short, err := readFull(h, readAt, data, off)
		sum := checksum.CRC32C(data)
		// A payload of only zeros may be a free block whose space was given back. The flag Blank
		// stays set only if the payload turns out to be damaged.
		in.Blank = err == nil && bytes.Count(data, []byte{0}) == len(data)
		switch {
		case err != nil:
			corrupt(off, "payload", "to be read", err.Error())
		case short:
			corrupt(off, "payload", strconv.Itoa(len(data))+" bytes", "end of file")
		case sum != in.Header.CRC:
			corrupt(off, "payload", fmt.Sprintf("crc %08x", in.Header.CRC), fmt.Sprintf("crc %08x", sum))
		default:
			in.Err = nil
			in.Blank = false
			return in, true
		}
	}
	return in, true
}
