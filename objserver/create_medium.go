package objserver

import (
	"context"
	"io"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/observe/trace"
	"ostor/pools"
)

// isMedium reports whether an object should be received completely before it is written, as
// createMedium does. On ceph-fuse, that is so up to 1 MiB. On other mounts whose files take one
// write at a time, objects that need a block of 1 MiB do not qualify, because such blocks are
// written faster in different files.
func (s *Server) isMedium(size int64) bool {
	if s.mount.cephFUSE != nil {
		return size <= bigBuffer
	}
	// The limit is 512 + 256 + 128 KiB, the most that three blocks of different sizes below 1 MiB
	// hold.
	return s.mount.queuesWrites && size <= bigBuffer*7/8
}

// createMedium stores an object that fits into buf, on FUSE. It receives the whole payload before
// it reserves blocks. So objects that arrive together lie side by side, and share their writes and
// their sync. It gives buf back.
func (s *Server) createMedium(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader, buf *[]byte) (
	cluster.ObjectInfo, error) {
	rec, err := s.writeMedium(ctx, id, (*buf)[:size], body)
	s.bufs.put(buf)
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	// The payload is durable in its blocks, so none is committed with the record.
	return s.commitNew(ctx, id, rec, nil)
}

// writeMedium reads body into data, and makes it durable in new blocks.
func (s *Server) writeMedium(ctx context.Context, id cluster.ObjectID, data []byte, body io.Reader) (
	*recordBuilder, error) {
	if err := readWhole(ctx, body, data); err != nil {
		return nil, err
	}
	var items []pools.Payload
	const pending = false // the payload is not committed with the record
	rec, err := s.buildWhole(data, pending, time.Now(), func(item pools.Payload) {
		item.Header.Object = id
		items = append(items, item)
	})
	if err != nil {
		return nil, err
	}
	_, sync := trace.Start(ctx, "sync pool files")
	err = s.pools.WriteTogether(items)
	sync.End(err)
	if err != nil {
		s.pools.Free(rec.addrs...)
		return nil, err
	}
	return rec, nil
}
