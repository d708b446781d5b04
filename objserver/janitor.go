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
	roundHoles = 256 // the most holes that one round of the janitor punches
	// fewHoles replaces roundHoles while the janitor moves objects, because the moves may make
	// small holes needless.
	fewHoles   = 32
	roundFiles = 16 // largest number of files that a round truncates, or that it unlinks

	// When the file system has less free space than lowSpaceBytes, the janitor gives back the space
	// of all free blocks. The reserves and logs of a few services need about this much.
	lowSpaceBytes = 128 << 20

	// An idle janitor checks the free space only once in idleCheckRounds rounds.
	idleCheckRounds = 5

	// minRest is the shortest pause between two rounds when there is more to do.
	minRest = 10 * time.Millisecond

	// While clients use the server, the janitor rests this many times as long as its last round
	// took.
	restRatio = 5

	// A round that has punched holes for punchTimeSlice begins no further hole.
	punchTimeSlice = 100 * time.Millisecond

	// payloadBatch is how many payloads that earlier generations have not swept are written to new
	// blocks in one round.
	payloadBatch = 4 * moveObjects
)

// janitor is the state of the janitor between two rounds. Server.janitorMu guards it.
type janitor struct {
	// payloadsMoved says that moveOldPayloads has dealt with all payloads that earlier generations
	// have not swept.
	payloadsMoved bool
	payloadsFrom  []byte // the key at which moveOldPayloads continues

	aged    time.Time // when Pools.Age was last called
	swept   time.Time // when sweepForMove last made a checkpoint
	changes int64     // blocks freed plus objects created, as of the start of the last round
	quiet   int       // consecutive rounds in which nothing had changed, and there was nothing to do

	old       []pools.RegionID // regions of earlier generations to be emptied
	next      pools.Pool       // the pool in which emptyHomeRegion looks first
	stuck     map[pools.RegionID]stuckRegion
	onlyHoles bool // the last round has moved no object, but has more holes to punch

	punchedAll bool  // the last pass of relieveFullDisk has punched all free blocks
	punchedAt  int64 // the value of Pools.Freed at the last pass of relieveFullDisk
}

// janitorJob returns the background job that runs the rounds of the janitor.
//
// As long as there is something to do, it works for a sixth of the time, so that requests get most
// of the disk. If the disk is slow, each round takes longer, and so does the rest after it. It
// rests only shortly while there are no requests, and while the file system is full.
func (s *Server) janitorJob() worker.Job {
	var requests int64 // the value of s.load at the end of the last round
	round := func(ctx context.Context) (time.Duration, error) {
		begin := time.Now()
		before := requests
		more, err := s.janitorRound(ctx, idleRounds)
		requests = s.load()

		// There is more to do. Rest only briefly if no client has come, or if the disk is full.
		if err == nil && more {
			noClients := requests == before
			// s.store.Room returns an error while the file system is full.
			if noClients || s.store.Room() != nil {
				return minRest, nil //nolint:nilerr // the round itself has succeeded
			}
			return max(minRest, restRatio*time.Since(begin)), nil
		}

		// The work is done for now, or the round has failed.
		switch {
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

// load returns the number of creates and reads since Open. Each MiB that they have transferred
// counts as a further request.
func (s *Server) load() int64 {
	transferred := s.n.createdBytes.Load() + s.readBytes.Load()
	return s.n.creates.Load() + s.n.reads.Load() + transferred>>20
}

// Collect runs rounds of the janitor until there is nothing left to do. Unlike the regular rounds,
// it also works on regions and files that were used a moment ago.
func (s *Server) Collect(ctx context.Context) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	for {
		// Unlink files as soon as they are empty, and do not skip recently used regions.
		const idle = 1
		if more, err := s.janitorRound(ctx, idle); !more || err != nil {
			return err
		}
	}
}

// janitorRound frees some space. The result "more" says that there may be more to do. idle is the
// number of rounds after which an empty file is unlinked. Collect passes 1, and then recently used
// regions are not skipped either.
//
// A round does nothing if the last rounds found nothing to do, and nothing has changed since then.
func (s *Server) janitorRound(ctx context.Context, idle int) (more bool, err error) {
	// The channel janitorMu is a lock, so that only one round runs at a time.
	s.janitorMu <- struct{}{}
	defer func() { <-s.janitorMu }()
	if err := s.pools.Err(); err != nil {
		return false, err
	}

	// j.quiet counts the rounds in a row without work. It starts again when objects were created,
	// blocks were freed, or a region that could not be emptied is due for another attempt.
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

	// On a full disk, punching holes comes before all other work.
	if holes, err := s.relieveFullDisk(ctx, freed, idle); holes > 0 || err != nil {
		return holes > 0, err
	}
	// There is nothing to do after more rounds without work than the parameter "idle" says.
	if j.quiet > idle {
		return false, nil
	}

	// 1. Find blocks for the payloads that earlier generations have not swept.
	if !j.payloadsMoved {
		j.payloadsMoved, err = s.moveOldPayloads(ctx)
		if j.payloadsMoved && s.n.moved.Load() > 0 {
			s.store.Tidy() // the old logs that had these payloads can be removed
		}
		if fault.KindOf(err) != fault.NoSpace { // after NoSpace go on, because the next steps may make room
			return true, err
		}
		// Return the NoSpace error in the end, unless a later step fails.
		defer func(full error) { err = cmp.Or(err, full) }(err)
	}

	// 2. Age the pools. The next steps skip regions that were used within the last two calls of
	//    Age, which is two to four seconds by default.
	if now := time.Now(); now.Sub(j.aged) >= s.opts.JanitorEvery {
		s.pools.Age()
		j.aged = now
	}
	// Only Collect passes an idle of 1. It must also free the regions that were used a moment ago,
	// so age the pools twice more.
	if idle == 1 {
		s.pools.Age()
		s.pools.Age()
	}

	// 3. Give the space of empty files and free blocks back to the file system.
	empty := s.pools.RetireEmpty(idle)
	n := min(len(empty), roundFiles)
	s.pools.Unretire(empty[n:]) // the other empty files are left for later rounds
	if err := s.unlink(ctx, empty[:n]); err != nil || n < len(empty) {
		return true, err
	}
	moreHoles, err := s.punchSpare(ctx)
	if err != nil {
		return false, err
	}
	// The variable "cut" is the number of files that were truncated.
	cut, err := s.pools.Truncate(ctx, roundFiles, s.opts.Owner.Check)
	if err != nil {
		return false, err
	}

	// 4. Move objects where unlinking, punching and truncating cannot give the space back.
	moved, err := s.defragment(ctx)
	j.onlyHoles = moreHoles && !moved
	return moreHoles || cut == roundFiles || moved, err
}

var errTimeSliceOver = errors.New("objserver: the time slice for punching holes is over")

// punchSpare punches holes over free blocks, as many as one round of the janitor may, and reports
// whether there may be more. It stops after punchTimeSlice, because a disk may serve no other
// request while it discards blocks.
func (s *Server) punchSpare(ctx context.Context) (more bool, _ error) {
	// Punch fewer holes while objects are being moved, which may make small holes needless.
	limit := fewHoles
	if s.janitor.onlyHoles {
		limit = roundHoles
	}
	var first time.Time
	// The callback runs before each hole. The time slice begins with the first one.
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
// returns the number of holes that it has punched. freed is the number of blocks freed so far
// (Pools.Freed). When the janitor has had no work for more rounds than the parameter "idle" says,
// relieveFullDisk looks at the free space only now and then.
func (s *Server) relieveFullDisk(ctx context.Context, freed int64, idle int) (holes int, err error) {
	j := &s.janitor
	// The last pass has punched all free blocks, and none was freed since.
	nothingToPunch := j.punchedAll && j.punchedAt == freed
	// j.quiet counts the rounds in a row without work.
	skipWhileIdle := j.quiet > idle && j.quiet%idleCheckRounds != 0
	if nothingToPunch || skipWhileIdle {
		return 0, nil
	}
	// Even if the engine still has room, go on if the file system is known to be nearly full.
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

// unlink removes pool files that Pools.RetireEmpty has returned. After an error, it hands the files
// that it has not reached back to the pools.
func (s *Server) unlink(ctx context.Context, files []pools.FileID) error {
	if len(files) == 0 {
		return nil
	}

	// 1. Record that the numbers of these files must not be used again.
	err := s.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		tx.Frees() // the transaction leads to free space, so it is accepted on a full disk
		for _, f := range files {
			// As a safeguard, check that no region record says that the file has blocks in use.
			if err := noRegion(tx, f); err != nil {
				return err
			}
			if f.Generation != s.home { // only the home generation gets new files
				continue
			}
			// The record has the highest number of an unlinked file of the pool, in 4 bytes.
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

	// The directory of an earlier generation may be needless now. Let the engine remove it.
	if slices.ContainsFunc(files, func(f pools.FileID) bool { return f.Generation != s.home }) {
		s.store.Tidy()
	}
	return nil
}

// noRegion returns fault.Internal when a file has a region record, which says that blocks are in
// use.
func noRegion(tx *store.Tx, f pools.FileID) error {
	// The range of keys from lo to hi covers the regions of the file.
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

// moveOldPayloads writes the next batch of payloads that earlier generations have not swept to new
// blocks. Their own blocks are in files that cannot be written any more. The result "done" says
// that no such payloads are left.
func (s *Server) moveOldPayloads(ctx context.Context) (done bool, err error) {
	var ids []cluster.ObjectID
	// next is where the next call continues: behind all payloads, unless the batch gets full.
	next := []byte{prefixPayload + 1}
	err = s.store.View(func(sn *store.Snapshot) error {
		it := sn.Iter(s.janitor.payloadsFrom, next)
		defer it.Close()
		for it.Next() {
			generation, id, err := decodePayloadKey(it.Key())
			if err != nil {
				return err
			}
			if generation == s.home { // skip the home generation, whose payloads the next sweep writes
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
