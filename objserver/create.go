package objserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// CreateObject implements cluster.ObjectServer.
func (s *Server) CreateObject(ctx context.Context, id cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	if err := s.enter(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	defer s.leave()
	if id.IsZero() || size < 1 || size > cluster.MaxStoredBytes {
		return cluster.ObjectInfo{}, fault.New(fault.Invalid, "objserver: create object %v of %d bytes", id, size)
	}
	var info cluster.ObjectInfo
	var err error
	if size <= s.opts.SmallBytes {
		info, err = s.createSmall(ctx, id, size, body)
	} else {
		info, err = s.createLarge(ctx, id, size, body)
	}
	if err != nil {
		// On a full file system, let the orphan job make room by deleting objects from the trash.
		if errors.Is(err, fault.NoSpace) && s.trashed.Load() > 0 {
			s.askTrash(s.outOfSpace)
		}
		return cluster.ObjectInfo{}, err
	}
	s.n.creates.Add(1)
	s.n.createdBytes.Add(size)
	return info, nil
}

// createSmall creates an object whose payload is committed together with its record. The engine
// keeps the buffer until the next sweep writes it to blocks, so the payload is copied only once.
func (s *Server) createSmall(ctx context.Context, id cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	data := make([]byte, size)
	if err := readWhole(ctx, body, data); err != nil {
		return cluster.ObjectInfo{}, err
	}
	rec, err := s.buildSmall(data, time.Now())
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	return s.commitNew(ctx, id, rec, data)
}

// buildSmall reserves blocks for a payload that the sweep will write later, and returns the record
// of its object.
func (s *Server) buildSmall(data []byte, created time.Time) (*recordBuilder, error) {
	const pending = true
	return s.buildWhole(data, pending, created, func(pools.Payload) {})
}

// buildWhole reserves blocks for a payload in memory, and returns the record of its object. pending
// says that the payload will be committed with the record. buildWhole calls placed for each block,
// with a header that lacks only the id of the object.
func (s *Server) buildWhole(data []byte, pending bool, created time.Time,
	placed func(pools.Payload)) (*recordBuilder, error) {
	size := int64(len(data))
	done := int64(0)
	var room [4]pools.Pool               // saves an allocation
	split := pools.Split(room[:0], size) // the pool of each block
	rec := newRecordBuilder(size, pending, created, len(split))
	for i, pool := range split {
		addr, err := s.pools.Reserve(pool)
		if err != nil {
			s.pools.Free(rec.addrs...)
			return nil, err
		}
		rec.addBlock(addr)
		block := data[done:min(size, done+pool.BlockBytes())]
		const emptyCRC = 0 // the checksum of a block without bytes, which addPayload continues
		header := pools.Header{SizeBytes: size, Offset: done, Part: uint32(i), Length: uint32(len(block)),
			CRC: rec.addPayload(emptyCRC, block)}
		placed(pools.Payload{Addr: addr, Header: header, Data: block})
		done += int64(len(block))
	}
	return rec, nil
}

// interrupted returns an error when a long call should stop, because ctx has ended or the server is
// closing.
func (s *Server) interrupted(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if s.closing.Err() != nil {
		return fault.New(fault.Unavailable, "objserver: closing")
	}
	return nil
}

// checkNew returns fault.Exists when the object exists.
func (s *Server) checkNew(ctx context.Context, id cluster.ObjectID) error {
	return s.store.ViewFor(ctx, func(sn *store.Snapshot) error {
		_, _, ok, err := loadHead(sn, id)
		if err == nil && ok {
			err = errExists(id)
		}
		return err
	})
}

func errExists(id cluster.ObjectID) error {
	return fault.New(fault.Exists, "objserver: object %v exists", id)
}

// commitNew commits the record of a new object, whose blocks the caller has reserved. data is a
// payload that is committed with the record, for the sweep to write later. It is nil when the
// payload is already durable in the blocks.
//
// After an error the blocks are free again, unless the store has failed and the object may exist.
func (s *Server) commitNew(ctx context.Context, id cluster.ObjectID, rec *recordBuilder,
	data []byte) (cluster.ObjectInfo, error) {
	// Freeing waits for pins, because commitEarly pins the object while it still writes headers.
	free := func() { s.pins.afterReaders(id, func() { s.pools.Free(rec.addrs...) }) }
	err := s.commitBlocks(ctx, free, func(tx *store.Tx) error {
		// After a stall of the mount, thousands of calls may arrive here whose clients have given
		// up. Do not create their objects.
		if err := ctx.Err(); err != nil {
			return err
		}
		_, _, ok, err := loadHead(tx, id)
		if err != nil {
			return err
		}
		if ok {
			return errExists(id)
		}

		// Mark the blocks as in use in their region records.
		batch := newRegionBatch(s.pools, tx)
		left := rec.head.Size
		for i, a := range rec.addrs {
			n := min(left, a.Pool.BlockBytes())
			isFirstBlock := i == 0
			if err := batch.add(a, n, isFirstBlock); err != nil {
				return err
			}
			left -= n
		}
		batch.flush()

		// Enter a clone into the records of its origin, and count the space that it saves.
		if rec.head.Sharing == isClone {
			if err := addClone(tx, id, rec.source, rec.head.Origin); err != nil {
				return err
			}
			s.space.shared.Change(tx, rec.head.Origin.Size)
		}
		rec.put(tx, id)
		if data != nil {
			tx.Put(appendPayloadKey(make([]byte, 0, payloadKeyBytes), s.home, id), data)
		}
		return nil
	})
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	s.objects.Add(1)
	s.liveBytes.Add(rec.head.Size)
	return rec.head.info(), nil
}

// commitBlocks commits the transaction fn, in which records refer to reserved blocks for the first
// time. After an error it calls free, unless the transaction may be in the log. In that case the
// blocks must stay reserved, because a recovery may still apply it.
func (s *Server) commitBlocks(ctx context.Context, free func(), fn func(*store.Tx) error) error {
	mayBeLogged := false
	wait, err := s.store.Submit(func(tx *store.Tx) error {
		err := fn(tx)
		mayBeLogged = err == nil
		return err
	})
	if err == nil {
		err = wait(context.WithoutCancel(ctx)) // the outcome must be known, even if ctx ends
	} else {
		mayBeLogged = s.store.Err() != nil // if the store still works, it has refused the batch
	}
	if err != nil && !mayBeLogged {
		free()
	}
	return err
}

// readWhole reads a body that must have exactly the length of b.
func readWhole(ctx context.Context, body io.Reader, b []byte) error {
	if err := readBody(body, b); err != nil {
		return err
	}
	if err := expectEnd(body); err != nil {
		return err
	}
	return ctx.Err()
}

// readBody fills b. It returns fault.Truncated when the body ends before that.
func readBody(body io.Reader, b []byte) error {
	n, err := io.ReadFull(body, b)
	switch {
	case err == nil:
		return nil
	case err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF):
		return fault.Wrap(fault.Truncated, io.ErrUnexpectedEOF,
			"objserver: the body is at least %d bytes too short", len(b)-n)
	}
	return fmt.Errorf("objserver: read body: %w", err)
}

// expectEnd returns fault.Invalid when the body has more bytes.
func expectEnd(body io.Reader) error {
	var b [1]byte
	for range 100 { // Read may return neither a byte nor an error, so try again a few times
		switch n, err := body.Read(b[:]); {
		case n > 0:
			return fault.New(fault.Invalid, "objserver: the body is longer than announced")
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("objserver: read body: %w", err)
		}
	}
	return fmt.Errorf("objserver: read body: %w", io.ErrNoProgress)
}
