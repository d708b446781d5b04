package objserver

import (
	"context"
	"iter"

	"ostor/internal/fault"
	"ostor/pools"
)

// sweep writes the payloads of small objects to their blocks. The engine calls it during a
// checkpoint, and passes the payloads as entries.
//
// An object may be deleted after the checkpoint began, and another object may get its blocks. So
// sweep first postpones the freeing of blocks. Then it looks up each object in the newest durable
// state. It skips objects that do not exist any more. The blocks of the other objects are not
// reused until the sweep ends, even if these objects are deleted meanwhile.
func (s *Server) sweep(ctx context.Context, _ uint64, entries iter.Seq2[[]byte, []byte]) error {
	// The engine is opened before the pools, so wait for them.
	select {
	case <-s.poolsReady:
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.pools == nil {
		return fault.New(fault.Unavailable, "objserver: the server could not be opened")
	}
	release := s.pools.DeferFrees()
	defer release()
	sn := s.store.Snapshot()
	defer sn.Close()
	var items []pools.Payload
	for key, payload := range entries {
		generation, id, err := decodePayloadKey(key)
		if err != nil {
			return err
		}
		h, inline, ok, err := loadHead(sn, id)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		if int64(len(payload)) != h.Size {
			return fault.New(fault.Internal, "objserver: pending payload of object %v has %d bytes instead of %d",
				id, len(payload), h.Size)
		}

		// Cut the payload into the object's blocks, each with its header.
		extents := extentIterator{size: h.Size, b: inline}
		for part := 0; ; part++ {
			e, ok, err := extents.next()
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			// The key of the payload names the generation of the blocks that it was meant for.
			if e.Addr.Generation != generation {
				break // The janitor has moved the object, with its payload.
			}
			data := payload[e.Offset : e.Offset+e.Length]
			header := expectedHeader(&objectRecord{id: id, head: h}, part, e)
			items = append(items, pools.Payload{
				Data: data, BlockHeader: pools.BlockHeader{Addr: e.Addr, Header: header},
			})
		}
	}
	if err := s.pools.Sweep(ctx, items); err != nil {
		return err
	}
	s.n.sweptBlocks.Add(int64(len(items)))
	return nil
}
