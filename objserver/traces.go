package objserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// EachTrace calls fn with the object of each block that was ever written, and of each payload in
// the logs of earlier generations. Freed blocks keep their headers, so this includes deleted
// objects, which [Rebuild] may be able to recover. Damaged headers and records are left out.
func (s *Server) EachTrace(ctx context.Context, fn func(cluster.ObjectID)) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	for _, file := range s.pools.Files() {
		err := s.pools.Headers(ctx, file, func(in pools.Inspected) error {
			if in.Err == nil {
				fn(in.Header.Object)
			}
			return nil
		})
		if err != nil && fault.KindOf(err) != fault.Corrupt {
			return err
		}
	}
	// Salvage passes every record that it can still read in the logs and trees of the generations
	// before s.home.
	_, err := store.Salvage(ctx, s.opts.FS, s.opts.Dir, s.home, func(key, _ []byte) error {
		if key[0] != prefixPayload {
			return nil
		}
		if _, id, err := decodePayloadKey(key); err == nil {
			fn(id)
		}
		return nil
	})
	return err
}
