package objserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/pools"
)

// A file on FUSE takes one write of at most 1 MiB at a time. So a block of 8 MiB waits eight times
// for the mount, and its header once more. Where these waits are long, an object is striped:
//
//  1. Its last bytes go to stripes in different files (pools.SplitStriped), all at the same time.
//  2. When the stripes are durable, the record is committed. At the same time, the headers are
//     written and synced.
//  3. The object is acknowledged when record and headers are durable.
//
// A crash in step 2 can leave an object without headers. That object was never acknowledged, so it
// is garbage, and no rebuild needs it. The flag head.Early distinguishes it from a damaged object.

// minStriped is the size of the smallest object that may be striped.
const minStriped = 2 << 20

// commitEarly commits the record of a striped object, whose payload is durable. It does not wait
// for the headers of the blocks first, but writes and syncs them at the same time.
func (s *Server) commitEarly(ctx context.Context, w *largeWriter, headers []pools.BlockHeader) (
	cluster.ObjectInfo, error) {
	// If the commit fails, it frees the blocks. The pin delays that until the headers are written.
	pin := s.pins.acquire(w.id)
	written := make(chan error, 1)
	go func() {
		err := w.out.WriteHeaders(headers)
		if err == nil {
			err = w.out.Sync()
		}
		written <- err
	}()
	w.rec.head.Early = true // tells checks that the headers may be missing
	info, err := s.commitNew(ctx, w.id, w.rec, nil)
	headerErr := <-written
	s.pins.release(w.id, pin)
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	ctx = context.WithoutCancel(ctx)
	if headerErr != nil {
		// Ignore an error of the deletion, because the garbage collector then deletes the object.
		_ = s.DeleteObjects(ctx, []cluster.ObjectID{w.id})
		return cluster.ObjectInfo{}, headerErr
	}

	// The headers are durable, so clear the flag Early. If this update is lost, the only harm is
	// that checks do not notice damage to the headers.
	_ = s.store.UpdateLazy(ctx, func(tx *store.Tx) error {
		h, inline, ok, err := loadHead(tx, w.id)
		// The object may have been deleted meanwhile, and its id used again.
		isSameObject := ok && h.CreatedMs == w.rec.head.CreatedMs && h.CRC == w.rec.head.CRC
		if err != nil || !isSameObject {
			return err
		}
		h.Early = false
		// Write the head again, followed by the unchanged extents.
		(&objectRecord{w.id, h, [][]byte{inline}}).putHead(tx)
		return nil
	})
	return info, nil
}
