package objserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/pools"
)

const (
	idleRounds = 3   // number of rounds for which an empty file is kept for new objects
	roundHoles = 256 // largest number of holes per round
	fewHoles   = 32  // the same while objects are moved, which may make small holes needless
	roundFiles = 16  // largest number of files that a round truncates, or that it unlinks

	// With less free space, the space of all free blocks is given back. The reserves and logs of a
	// few services need about as much. A janitor without work looks in one of quietLook rounds.
	lowSpaceBytes = 128 << 20
	quietLook     = 5

	minRest        = 10 * time.Millisecond  // between two rounds when there is more to do
	restRatio      = 5                      // of a rest to the round before it, while clients work
	punchTimeSlice = 100 * time.Millisecond // after which a round begins no further hole

	payloadBatch = 4 * moveObjects // pending payloads of earlier generations moved per round
)

// janitor is the state of the janitor between two rounds. Server.janitorMu guards it.
type janitor struct {
	payloadsMoved bool             // all pending payloads of earlier generations were looked at
	payloadsFrom  []byte           // key of the next one
	aged          time.Time        // last call of Pools.Age
	swept         time.Time        // last checkpoint of sweepForMove
	changes       int64            // blocks freed and objects created until the start of the last round
	quiet         int              // rounds in a row that found nothing to do, and before which nothing changed
	old           []pools.RegionID // regions of earlier generations to be emptied
	next          pools.Pool       // pool of which a region is emptied next
	onlyHoles     bool             // the last round has left holes to punch, and has moved nothing
	punchedAll    bool             // relieveFullDisk has looked at all blocks
	punchedAt     int64            // value of Pools.Freed then
	stuck         map[pools.RegionID]stuckRegion
}

// janitorJob does rounds.
//
// As long as there is something to do, it works for a sixth of the time, so that requests get most
// of the disk. If the disk is slow, each round takes longer, and so does the rest after it. It
// rests only shortly while there are no requests, and while the file system is full.
func (s *Server) janitorJob() worker.Job {
	var requests int64 // until the end of the last round
	round := func(ctx context.Context) (time.Duration, error) {
		begin := time.Now()
		before := requests
		more, err := s.janitorRound(ctx, idleRounds)
		requests = s.load()
		switch {
		case err == nil && more && (requests == before || s.store.Room() != nil):
			return minRest, nil //nolint:nilerr // the round itself has succeeded
		case err == nil && more:
			return max(minRest, restRatio*time.Since(begin)), nil
		case err == nil, s.interrupted(ctx) != nil, fault.KindOf(err) == fault.Busy:
			return s.opts.JanitorEvery, nil //nolint:nilerr // requests come first
		case fault.KindOf(err) == fault.NoSpace:
			s.log.Warn("janitor round failed because the file system is full", logkey.Error, err.Error())
		case s.pools.Err() != nil || s.store.Err() != nil:
			return worker.Done, err // the server has failed, and the error was logged
		default:
			s.log.Error("janitor round failed", logkey.Error, err.Error())
		}
		return s.opts.JanitorEvery, err
	}
	return worker.Job{Name: "janitor", First: s.firstRound(), Run: round,
		Report: func() worker.Report { return worker.Count(s.n.moved.Load(), "objects moved") }}
}

// load counts the requests of clients so far, and each MiB of them as a further request.
func (s *Server) load() int64 {
	return s.n.creates.Load() + s.n.reads.Load() + (s.n.createdBytes.Load()+s.readBytes.Load())>>20
}

// Collect does rounds of the janitor until there is nothing left to do. Unlike the regular rounds,
// it does not leave places alone that were used a moment ago.
func (s *Server) Collect(ctx context.Context) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	for {
		if more, err := s.janitorRound(ctx, 1); !more || err != nil {
			return err
		}
	}
}

// janitorRound frees some space. more says that there may be more to do. idle is the number of
// rounds after which an empty file is unlinked.
//
// A round does nothing if the last rounds found nothing to do, and nothing has changed since then.
func (s *Server) janitorRound(ctx context.Context, idle int) (more bool, err error) {
	s.janitorMu <- struct{}{}
	defer func() { <-s.janitorMu }()
	if err := s.pools.Err(); err != nil {
		return false, err
	}
	j := &s.janitor
	defer func() {
		if more || err != nil {
			j.quiet = 0
		}
	}()
	freed := s.pools.Freed()
	changes := freed + s.n.creates.Load()
	j.quiet++
	if s.forgetStuck(time.Now()) || changes != j.changes {
		j.changes = changes
		j.quiet = 0
	}
	if holes, err := s.relieveFullDisk(ctx, freed, idle); holes > 0 || err != nil {
		return holes > 0, err
	}
	if j.quiet > idle {
		return false, nil
	}

	// 1. Find blocks for the pending payloads of earlier generations.
	if !j.payloadsMoved {
		j.payloadsMoved, err = s.moveOldPayloads(ctx)
		if j.payloadsMoved && s.n.moved.Load() > 0 {
			s.store.Tidy()
		}
		if fault.KindOf(err) != fault.NoSpace { // otherwise the next steps may make the room
			return true, err
		}
		defer func(full error) { err = cmp.Or(err, full) }(err)
	}

	// 2. Leave regions alone that were used in the last two to four seconds.
	if now := time.Now(); now.Sub(j.aged) >= s.opts.JanitorEvery {
		s.pools.Age()
		j.aged = now
	}
	if idle == 1 {
		s.pools.Age()
		s.pools.Age()
	}

	// 3. Give the space of empty files and free blocks back to the file system.
	empty := s.pools.RetireEmpty(idle)
	n := min(len(empty), roundFiles)
	s.pools.Unretire(empty[n:])
	if err := s.unlink(ctx, empty[:n]); err != nil || n < len(empty) {
		return true, err
	}
	moreHoles, err := s.punchSpare(ctx)
	if err != nil {
		return false, err
	}
	cut, err := s.pools.Truncate(ctx, roundFiles, s.opts.Owner.Check)
	if err != nil {
		return false, err
	}

	// 4. Move objects where that is not enough.
	moved, err := s.defragment(ctx)
	j.onlyHoles = moreHoles && !moved
	return moreHoles || cut == roundFiles || moved, err
}

var errTimeSliceOver = errors.New("objserver: the turn for holes is over")

// punchSpare punches the holes of one round. Their time is limited, because a disk may serve no
// other request while it discards blocks.
func (s *Server) punchSpare(ctx context.Context) (more bool, _ error) {
	limit := fewHoles
	if s.janitor.onlyHoles {
		limit = roundHoles
	}
	var first time.Time
	holes, err := s.pools.PunchSpare(ctx, limit, func() error {
		if first.IsZero() {
			first = time.Now()
		} else if time.Since(first) >= punchTimeSlice {
			return errTimeSliceOver
		}
		return s.opts.Owner.Check()
	})
	if errors.Is(err, errTimeSliceOver) {
		return true, ctx.Err()
	}
	return holes == limit, err
}

// relieveFullDisk gives the space of free blocks back if the file system is full, or nearly so. It
// returns the number of holes. freed is the value of Pools.Freed.
func (s *Server) relieveFullDisk(ctx context.Context, freed int64, idle int) (holes int, err error) {
	j := &s.janitor
	if j.punchedAll && j.punchedAt == freed || j.quiet > idle && j.quiet%quietLook != 0 {
		return 0, nil
	}
	if s.store.Room() == nil {
		if space, ok := fsbackend.SpaceOf(s.opts.FS); !ok || space.FreeBytes >= lowSpaceBytes {
			return 0, nil
		}
	}
	holes, err = s.pools.PunchFree(ctx, roundHoles, s.opts.Owner.Check)
	j.punchedAll = holes < roundHoles
	j.punchedAt = freed
	return holes, err
}

// unlink removes retired pool files.
func (s *Server) unlink(ctx context.Context, files []pools.FileID) error {
	if len(files) == 0 {
		return nil
	}

	// 1. Record that the numbers of these files must not be used again.
	err := s.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		tx.Frees()
		for _, f := range files {
			if err := noRegion(tx, f); err != nil {
				return err
			}
			if f.Generation != s.home { // no new files are created there
				continue
			}
			key := appendLastKey(nil, f.Generation, f.Pool)
			v, ok, err := tx.Get(key)
			if err != nil {
				return err
			}
			if !ok || len(v) != 4 || binary.LittleEndian.Uint32(v) < f.Number {
				tx.Put(key, binary.LittleEndian.AppendUint32(nil, f.Number))
			}
		}
		return nil
	})
	if err != nil {
		s.pools.Unretire(files)
		return err
	}

	// 2. Remove the files, as long as the service is owned.
	for i, f := range files {
		if err := s.opts.Owner.Check(); err != nil {
			s.pools.Unretire(files[i:])
			return err
		}
		if err := s.pools.Unlink(f); err != nil {
			s.pools.Unretire(files[i+1:])
			return err
		}
		s.log.Debug("unlinked empty pool file", logkey.File, f.String())
	}
	if slices.ContainsFunc(files, func(f pools.FileID) bool { return f.Generation != s.home }) {
		s.store.Tidy()
	}
	return nil
}

// noRegion returns fault.Internal when a file has a region record, which says that blocks are in
// use.
func noRegion(tx *store.Tx, f pools.FileID) error {
	lo := appendRegionKey(nil, pools.RegionID{FileID: f})
	hi := appendRegionKey(nil, pools.RegionID{FileID: f, Region: 1<<32 - 1})
	it := tx.Iter(lo, hi)
	defer it.Close()
	if it.Next() {
		return fault.New(fault.Internal,
			"objserver: file %v should be empty, but has the region record %x", f, it.Key())
	}
	return it.Err()
}

// moveOldPayloads writes the next pending payloads of earlier generations to new blocks. Their own
// blocks are in files that cannot be written any more. done says that there are no others.
func (s *Server) moveOldPayloads(ctx context.Context) (done bool, err error) {
	var ids []cluster.ObjectID
	next := []byte{prefixPayload + 1}
	err = s.store.View(func(sn *store.Snapshot) error {
		it := sn.Iter(s.janitor.payloadsFrom, next)
		defer it.Close()
		for it.Next() {
			generation, id, err := decodePayloadKey(it.Key())
			if err != nil {
				return err
			}
			if generation == s.home { // the next sweep writes these
				it.Seek(appendPayloadKey(nil, s.home+1, cluster.ObjectID{}))
				continue
			}
			if len(ids) == payloadBatch {
				next = bytes.Clone(it.Key())
				return nil
			}
			ids = append(ids, id)
		}
		return it.Err()
	})
	if err == nil {
		err = s.move(ctx, ids, relocation{
			shouldMove:     func(a pools.Addr) bool { return a.Generation != s.home },
			reserve:        s.pools.Reserve,
			includePending: true,
		})
	}
	if err != nil {
		return false, err
	}
	s.janitor.payloadsFrom = next
	return len(ids) < payloadBatch, nil
}
