package objserver

import (
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/space/du"
	"ostor/internal/space/tally"
)

var _ cluster.ObjectSpacer = (*Server)(nil)

// space is the state with which a Server accounts for its disk space.
type space struct {
	// shared is the space that clones save: the sizes of all clones, less the blocks that deleted
	// origins keep for them.
	shared tally.Tally[int64]

	files    du.Meter
	arriving atomic.Int64 // bytes that running calls of createLarge have written
}

// initSpace sets up the count of the bytes that clones share, and the measurement of the files.
func (s *Server) initSpace() {
	s.space = space{
		shared: tally.Tally[int64]{Store: s.store, View: s.viewAsCall, Count: s.countShared,
			Add: func(a, b int64) int64 { return a + b }},
		// Expected returns the space that the blocks should take. The meter uses the change of that
		// figure to bring an earlier measurement up to date.
		files: du.Meter{FS: s.opts.FS, Dir: s.opts.Dir, Life: s.closing, Expected: func(sparse bool) int64 {
			b := s.blockSpace(sparse)
			return b.Live + b.Arriving + b.Spare + b.Holes
		}},
	}
}

// ObjectSpace implements [cluster.ObjectSpacer].
func (s *Server) ObjectSpace(ctx context.Context, garbage []cluster.ObjectID) (cluster.ObjectSpace, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.SpaceWait)
	defer cancel()
	var (
		files           du.Reading
		shared, deleted int64
		more            bool
		work            errgroup.Group
	)

	// Measure the files, the bytes that clones share, and the garbage at the same time.
	work.Go(func() (err error) {
		files, err = s.space.files.Read(ctx)
		return err
	})
	work.Go(func() (err error) {
		shared, err = s.space.shared.Get(ctx, nil)
		return err
	})
	work.Go(func() (err error) {
		deleted, more, err = s.sizeOfAll(ctx, garbage)
		return err
	})
	if err := work.Wait(); err != nil {
		return cluster.ObjectSpace{}, err
	}
	r := s.blockSpace(files.Sparse)
	r.Files = files.Files
	r.Shared = shared
	r.Garbage = deleted
	r.MoreGarbage = more
	// Spare, the space in free blocks, is at most the size of the files less the live bytes, the
	// arriving bytes and the holes. The sum over the free blocks may be larger, because the end of
	// a block may never have been written.
	r.Spare = max(0, min(r.Spare, r.Files.Bytes-r.Live-r.Arriving-r.Holes))

	// Some holes may keep their space in the file system. du does not show that space, but df does.
	pinned := s.pools.Stats().PinnedBytes
	r.Files.Bytes += pinned
	r.Spare += pinned
	return r, nil
}

// blockSpace returns the figures that the server knows without any I/O. sparse says that the
// measured size of the files leaves out holes.
func (s *Server) blockSpace(sparse bool) cluster.ObjectSpace {
	blocks := s.pools.Stats()
	r := cluster.ObjectSpace{Live: s.liveBytes.Load(), Arriving: s.space.arriving.Load(),
		Trash: s.trashedBytes.Load(), Spare: blocks.SpareBytes}
	if !sparse {
		r.Holes = blocks.HoleBytes
	}
	return r
}

// sizeOfAll adds up the sizes of the objects that exist. The result "more" says that ctx has ended
// before all objects were looked up, so size is too small.
func (s *Server) sizeOfAll(ctx context.Context, ids []cluster.ObjectID) (size int64, more bool, err error) {
	ids = slices.Compact(slices.SortedFunc(slices.Values(ids), compareIDs))
	err = s.viewAsCall(func(sn *store.Snapshot) error {
		for _, id := range ids {
			more = ctx.Err() != nil
			if more {
				break
			}
			h, _, ok, err := loadExisting(sn, id)
			if err != nil {
				return err
			}
			if ok {
				size += h.info().Size
			}
		}
		return nil
	})
	return size, more, err
}

// countShared computes from a snapshot how many bytes clones save (space.shared): the sizes of all
// clones, less the blocks that deleted origins keep for them. It reads only the records of clones
// and their origins.
func (s *Server) countShared(sn *store.Snapshot) (shared int64, err error) {
	it := sn.Iter([]byte{prefixClone}, []byte{prefixClone + 1})
	defer it.Close()
	for it.Next() && s.closing.Err() == nil {
		k := it.Key()
		if len(k) != clonesKeyBytes && len(k) != cloneKeyBytes { // skip an invalid key, which Check reports
			continue
		}
		// The key ends with the id of the origin, or of one of its clones.
		o, _, err := loadRecord(sn, cluster.ObjectID(k[len(k)-len(cluster.ObjectID{}):]))
		if err != nil {
			return 0, err
		}
		if o.head.Sharing == isClone {
			shared += o.head.Origin.Size
		}
		// The blocks that a deleted origin keeps for its clones are not saved space.
		if o.head.Sharing != isDeleted {
			continue
		}
		list, err := o.extents()
		if err != nil {
			return 0, err
		}
		for _, e := range list {
			if !e.isFreed() {
				shared -= e.Length
			}
		}
	}
	if err := it.Err(); err != nil {
		return 0, err
	}
	return shared, s.closing.Err()
}

// viewAsCall runs store.View between enter and leave, so that Close waits for it.
func (s *Server) viewAsCall(fn func(*store.Snapshot) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.store.View(fn)
}
