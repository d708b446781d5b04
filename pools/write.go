package pools

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

const (
	stagingBytes = 1 << 20   // largest single write of a sweep
	directBytes  = 128 << 10 // writes of at least this size bypass the page cache if possible
)

// BlockHeader is the header of the block at Addr.
type BlockHeader struct {
	Addr   Addr
	Header Header
}

// Payload is the content of one reserved block: a small object, or a piece of one.
type Payload struct {
	BlockHeader
	Data []byte // has Header.Length bytes; Sweep keeps no reference to it
}

// Writer writes blocks, for example the blocks of one object, and makes them durable together. It
// must be used by one goroutine at a time.
type Writer struct {
	p     *Pools
	files []writtenFile // the files that were written to, in the order of their first use
}

// writtenFile is a file that a Writer has written to.
type writtenFile struct {
	f       *file
	refusal uint64 // value of file.refusals before the first write
	flushed bool   // no write has begun since the last Flush
}

// NewWriter returns a Writer.
func (p *Pools) NewWriter() *Writer { return &Writer{p: p} }

// WriteBlock writes b at offset off of a reserved block. The bytes are durable after Sync.
//
// It returns fault.NoSpace when the file system is full. After any other error nothing is written
// any more.
func (w *Writer) WriteBlock(a Addr, off int64, b []byte) error {
	f, err := w.file(a.FileID)
	if err != nil {
		return err
	}
	return w.p.writeAt(f, b, f.geo.BlockOffset(a.Pool, a.Block)+off)
}

// WriteHeaders writes the headers of blocks. It sorts hs by address, and writes headers of
// neighbouring blocks together. They are durable after Sync. It fails like WriteBlock.
func (w *Writer) WriteHeaders(hs []BlockHeader) error {
	slices.SortFunc(hs, func(x, y BlockHeader) int { return x.Addr.Compare(y.Addr) })
	type ofFile struct {
		f  *file
		hs []BlockHeader
	}
	// Split the headers by file, and write the files in parallel.
	var files []ofFile
	for len(hs) > 0 {
		f, err := w.file(hs[0].Addr.FileID)
		if err != nil {
			return err
		}
		n := 1
		for n < len(hs) && hs[n].Addr.FileID == f.id {
			n++
		}
		files = append(files, ofFile{f, hs[:n]})
		hs = hs[n:]
	}
	return doAll(files, func(o ofFile) error { return w.writeHeaders(o.f, o.hs) })
}

// writeHeaders writes the sorted headers of one file.
func (w *Writer) writeHeaders(f *file, hs []BlockHeader) error {
	var b []byte
	for len(hs) > 0 {
		// The headers of n adjacent blocks take one write.
		n := f.contiguous(len(hs), func(i int) Addr { return hs[i].Addr })
		b = slices.Grow(b[:0], n*headerBytes)[:n*headerBytes]
		for i, h := range hs[:n] {
			h.Header.encode(b[i*headerBytes:], w.p.opts.Service, h.Addr)
		}
		if err := w.p.writeAt(f, b, f.geo.HeaderOffset(f.id.Pool, hs[0].Addr.Block)); err != nil {
			return err
		}
		hs = hs[n:]
	}
	return nil
}

// Sync makes everything durable that the Writer has written. Concurrent calls for one file share
// one Datasync.
//
// It returns fault.NoSpace when the file system was full at any time since the first write. Then
// some bytes may be lost, even if this sync succeeded. The caller must write everything again or
// give up. After any other error nothing is written any more.
func (w *Writer) Sync() error { return doAll(w.files, w.p.syncFile) }

// doAll calls do for all items in parallel, and waits for the calls. It returns only one of their
// errors, because joined errors have no fault.Kind. A permanent error takes precedence over a lack
// of space.
func doAll[T any](items []T, do func(T) error) error {
	if len(items) == 1 {
		return do(items[0])
	}
	errs := make([]error, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { errs[i] = do(item) })
	}
	wg.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil && !noSpace(err) }); i >= 0 {
		return errs[i]
	}
	return cmp.Or(errs...)
}

// Flush starts a background sync of the files that were written since the last Flush, so that Sync
// has less to do. It closes done when the background sync has ended. It ignores errors, because a
// later Sync returns them.
func (w *Writer) Flush() (done <-chan struct{}) {
	background := &Writer{p: w.p}
	for i, f := range w.files {
		if !f.flushed {
			background.files = append(background.files, f)
			w.files[i].flushed = true
		}
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = background.Sync()
	}()
	return ended
}

// file returns a writable file and remembers it for Sync.
func (w *Writer) file(id FileID) (*file, error) {
	f, err := w.p.writableFile(id)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(w.files, func(o writtenFile) bool { return o.f == f }); i >= 0 {
		// The file is about to get new bytes, which an earlier flush does not cover.
		w.files[i].flushed = false
	} else {
		w.files = append(w.files, writtenFile{f: f, refusal: f.refusals.Load()})
	}
	return f, nil
}

// Sweep writes payloads and their headers with WritePayloads, and makes them durable.
//
// A sweep may be repeated, because it writes the same payloads to the same blocks. It fails like
// WriteBlock and Sync.
func (p *Pools) Sweep(ctx context.Context, items []Payload) error {
	if len(items) == 0 {
		return nil
	}
	w := p.NewWriter()
	if err := w.WritePayloads(ctx, items); err != nil {
		return err
	}
	p.n.sweeps.Add(1)
	return w.Sync()
}

// WritePayloads writes payloads and their headers. It sorts items by address and writes
// neighbouring blocks together, so that it needs few writes. The payloads are durable after Sync.
// It fails like WriteBlock.
func (w *Writer) WritePayloads(ctx context.Context, items []Payload) error {
	slices.SortFunc(items, func(x, y Payload) int { return x.Addr.Compare(y.Addr) })
	buf := w.p.staging.Get().(*[]byte)
	defer w.p.staging.Put(buf)
	for rest := items; len(rest) > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		first := rest[0].Addr
		f, err := w.file(first.FileID)
		if err != nil {
			return err
		}
		// Write as many adjacent blocks together as fit into the buffer.
		limit := max(1, int(stagingBytes/first.Pool.BlockBytes()))
		n := f.contiguous(min(len(rest), limit), func(i int) Addr { return rest[i].Addr })
		b := concatPayloads(*buf, rest[:n])
		if err := w.p.writeAt(f, b, f.geo.BlockOffset(first.Pool, first.Block)); err != nil {
			return err
		}
		rest = rest[n:]
	}
	headers := make([]BlockHeader, len(items))
	for i := range items {
		headers[i] = items[i].BlockHeader
	}
	return w.WriteHeaders(headers)
}

// contiguous returns how many of n sorted addresses, from the first one on, are adjacent blocks of
// one region. The parameter "at" returns the i-th address.
func (f *file) contiguous(n int, at func(i int) Addr) int {
	first := at(0)
	left := int(f.geo.BlocksPerRegion - first.Block%f.geo.BlocksPerRegion)
	i := 1
	for ; i < min(n, left); i++ {
		if a := at(i); a.FileID != first.FileID || a.Block != first.Block+uint32(i) {
			break
		}
	}
	return i
}

// concatPayloads returns the content of neighbouring blocks as one slice. It uses buf, unless there
// is only one payload.
func concatPayloads(buf []byte, items []Payload) []byte {
	if len(items) == 1 {
		return items[0].Data
	}
	block := int(items[0].Addr.Pool.BlockBytes())
	end := 0
	for i, it := range items {
		start := i * block
		clear(buf[end:start]) // the unused rest of the previous block
		end = start + copy(buf[start:], it.Data)
	}
	return buf[:end]
}

// writableFile returns a file of the home generation. It returns an error when nothing may be
// written any more.
func (p *Pools) writableFile(id FileID) (*file, error) {
	if err := p.Err(); err != nil {
		return nil, err
	}
	f, err := p.file(id)
	if err == nil && !f.writable {
		err = fault.New(fault.Internal, "pool file %s is not writable: it is damaged or of an earlier generation",
			f.name)
	}
	return f, err
}

// writeAt writes either headers or payloads to a file.
func (p *Pools) writeAt(f *file, b []byte, off int64) error {
	h, err := f.handle(p.opts.FS)
	if err != nil {
		return p.writeFailed(err, "open "+f.name)
	}
	// The write counts as in flight from here until writeAt returns, so that a sync can wait for
	// its outcome.
	defer f.inFlight.begin().Done()
	p.n.pwrites.Add(1)
	p.n.writtenBytes.Add(int64(len(b)))
	write := fsbackend.File.WriteAt
	if len(b) >= directBytes {
		write = fsbackend.WriteDirectAt
	}
	if isHeaders := off < f.geo.firstBlockOffset(f.id.Pool, off); isHeaders {
		// Many blocks share a table of headers, so it needs no extents of its own.
		_, err = write(h, b, off)
	} else {
		err = fsbackend.WriteApart(h, write, b, off, f.id.Pool.alignBytes())
	}
	if err != nil {
		return p.writeFailed(f.countRefusal(err), "write "+f.name)
	}
	return nil
}

// syncFile makes a Writer's bytes in one file durable: see Writer.Sync.
func (p *Pools) syncFile(w writtenFile) error {
	f := w.f
	if err := p.Err(); err != nil {
		return err
	}
	h, err := f.handle(p.opts.FS)
	if err != nil {
		return p.writeFailed(err, "open "+f.name)
	}
	f.load.Add(1)
	defer f.load.Add(-1)
	err = f.sync.do(func() error {
		p.n.datasyncs.Add(1)
		return f.countRefusal(h.Datasync())
	})
	if err != nil {
		return p.writeFailed(err, "sync "+f.name)
	}

	// If the file system has refused any write or sync of this file since the Writer's first write,
	// it may have dropped the Writer's bytes. A write in flight may be about to count such a
	// refusal.
	f.inFlight.wait()
	if f.refusals.Load() != w.refusal {
		return fault.New(fault.NoSpace, "pools: sync %s: the file system was full after the first write", f.name)
	}
	return nil
}

// writeFailed wraps the error of a write. A lack of space is temporary, and becomes fault.NoSpace.
// Any other error is permanent: the pools write nothing more.
func (p *Pools) writeFailed(err error, what string) error {
	if noSpace(err) {
		return fault.Wrap(fault.NoSpace, err, "pools: %s", what)
	}
	err = fault.Wrap(fault.Unavailable, err, "pools: %s", what)
	if p.failed.CompareAndSwap(nil, &err) && p.opts.Fail != nil {
		p.opts.Fail(err)
	}
	return err
}
