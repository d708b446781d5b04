package nameserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

// This file rebuilds the counters of table.TagUsage. countNames removes the old counters, and then
// walks over the tables of names in small steps. Meanwhile a request counts its change only if the
// walk has passed the entry that it changes. Other entries are counted when the walk reaches them.

// usageState is the value of table.TagUsageState.
type usageState struct {
	// generation is that of the newest owner that has kept the counters up to date. If a later
	// owner has served, it ran release 0.1.0, and the counters are out of date.
	generation uint64
	// The rule by which the names were divided into slots. Each slot has its own row of counters.
	placement discovery.KeyPlacement
	next      []byte // store key with which countNames continues; empty: all is counted
}

// countedTables are the tables that countNames walks over, ascending.
var countedTables = [...]byte{table.TagUsage, table.TagHead, table.TagUpload, table.TagVersion}

// countStart is the store key at which a recount begins. It is the start of the table of counters,
// so that a recount first removes the old ones.
var countStart = []byte{table.TagUsage}

const usageStateFixedBytes = 1 + 8 + 2 // the format, the generation, and the placement

func (st *usageState) complete() bool { return len(st.next) == 0 }

// has reports whether a running recount has passed the entry with the store key k.
func (st *usageState) has(k []byte) bool { return bytes.Compare(k, st.next) < 0 }

func (st *usageState) encode() []byte {
	b := binary.LittleEndian.AppendUint64([]byte{table.FormatUsageState}, st.generation)
	return append(binary.LittleEndian.AppendUint16(b, uint16(st.placement)), st.next...)
}

func decodeUsageState(b []byte) (st usageState, err error) {
	if len(b) < usageStateFixedBytes || b[0] != table.FormatUsageState {
		return st, fault.Undecodable("the state of the counters", b, table.FormatUsageState)
	}
	// After the format byte, the generation has 8 bytes and the placement has 2. Any further bytes
	// are the store key at which the recount continues.
	st.generation = binary.LittleEndian.Uint64(b[1:])
	st.placement = discovery.KeyPlacement(binary.LittleEndian.Uint16(b[9:]))
	if len(b) > usageStateFixedBytes {
		st.next = bytes.Clone(b[usageStateFixedBytes:])
	}
	return st, nil
}

// getUsageState returns the state of the counters. If there is none, or if it is malformed,
// all names must be counted.
func getUsageState(r getter) (usageState, error) {
	return getState(r, table.UsageStateKey, decodeUsageState, usageState{next: countStart})
}

// openUsage stores that this owner keeps the counters up to date, and starts a recount if they are
// not up to date yet. tx must be durable before the server answers a request.
func (s *Server) openUsage(tx *store.Tx) error {
	// Assume at first that a recount is needed: s.usage.counting is not 0 during a recount, and has
	// that recount's number. If the stored counters are complete, the recount ends with its first
	// step.
	s.usage.counting.Store(s.usage.resets.Add(1))
	st, err := getUsageState(tx)
	if err != nil {
		return err
	}
	// Generation 0 means that there never were counters. A tool cannot create them, because it does
	// not know how names are divided into slots.
	if s.opts.Tool && st.generation == 0 {
		s.usage.unknown = true
		return nil
	}

	// Count again if an owner has served without keeping the counters, or if the names are divided
	// into slots in another way than when they were counted. s.opts.Served is the newest generation
	// that has served, and st.generation the last one that has kept the counters.
	placementChanged := s.opts.Moves != nil && st.placement != s.opts.Moves.Placement
	if s.opts.Served > st.generation || st.generation == 0 || placementChanged {
		st.next = countStart
	}
	if s.opts.Moves != nil {
		st.placement = s.opts.Moves.Placement
	}
	st.generation = s.generation
	s.usage.placement = st.placement
	tx.Put(table.UsageStateKey, st.encode())
	return nil
}

// resetUsage marks the counters as incomplete, so that usageJob counts all names again.
func (s *Server) resetUsage(tx *store.Tx) error {
	// Give the recount a new number. A number other than 0 in counting says that a recount is
	// running.
	s.usage.counting.Store(s.usage.resets.Add(1))
	st, err := getUsageState(tx)
	st.next = countStart
	tx.Put(table.UsageStateKey, st.encode())
	return err
}

// countAgain resets the counters in a transaction of its own, and wakes usageJob to rebuild them.
func (s *Server) countAgain(ctx context.Context) error {
	err := s.store.Update(ctx, func(tx *store.Tx) error {
		// Let the engine accept this batch even if the file system is full.
		tx.Frees()
		return s.resetUsage(tx)
	})
	pause.Wake(s.usage.wake)
	return err
}

// usageJob counts all names whenever the counters are incomplete, one step in each round.
func (s *Server) usageJob() worker.Job {
	// The variable "begun" is when the running count began, and "logged" when it last logged its
	// progress. Both are zero while no count is running.
	var begun, logged time.Time
	rows := indexRows // size of the next step
	// step counts some names, and returns the pause until the next step.
	step := func(ctx context.Context) (time.Duration, error) {
		if s.usage.counting.Load() == 0 {
			begun = time.Time{}
			return worker.Idle, nil
		}
		now := time.Now()
		if begun.IsZero() {
			begun = now
			logged = now
		}
		done, err := s.countSome(ctx, rows)
		// Adapt the size of a step to its duration, because requests that change names must wait
		// for it.
		switch took := time.Since(now); {
		case took > slowStep:
			rows = max(rows/2, 16)
		case took < slowStep/10:
			rows = min(2*rows, indexRows)
		}
		switch {
		case ctx.Err() != nil:
			return worker.Done, ctx.Err()
		case err != nil:
			s.log.Error("cannot count what buckets use, will retry", logkey.Error, err)
			return indexRetry, err
		case done:
			s.log.Info("counted what buckets use", logkey.Duration, time.Since(begun))
			begun = time.Time{}
			return worker.Idle, nil
		case time.Since(logged) >= indexLogEvery:
			logged = time.Now()
			s.log.Info("counting what buckets use")
		}
		// Rest in proportion to the time that the step has taken.
		return indexRest * time.Since(now), nil
	}
	return worker.Job{Name: "usage-count", Wake: s.usage.wake, Run: step,
		Report: func() worker.Report { return worker.Report{Busy: s.usage.counting.Load() != 0} }}
}

// ErrUsage is wrapped by the errors of Check that RecountUsage can repair.
var ErrUsage = errors.New("the counters of a bucket do not fit its names")

// CountUsage completes the counters without pauses. It is for tools.
func (s *Server) CountUsage(ctx context.Context) error {
	for {
		if done, err := s.countNames(ctx); err != nil || done {
			return err
		}
	}
}

// RecountUsage counts all names again, without pauses.
func (s *Server) RecountUsage(ctx context.Context) error {
	if err := s.countAgain(ctx); err != nil {
		return err
	}
	return s.CountUsage(ctx)
}

// slowStep is the duration above which the steps of a recount are made smaller. Steps are slow if
// the names have much metadata, and so need more reads.
const slowStep = 200 * time.Millisecond

// countNames does one step of counting, and reports whether all is counted.
func (s *Server) countNames(ctx context.Context) (done bool, err error) {
	return s.countSome(ctx, indexRows)
}

// countSome does one step of counting that reads up to rows entries, and reports whether all is
// counted.
func (s *Server) countSome(ctx context.Context, rows int) (done bool, err error) {
	// s.usage.unknown is set if a tool has opened a store that never had counters. Nothing is
	// counted then.
	if s.usage.unknown {
		return true, nil
	}
	reset := s.usage.counting.Load() // identifies the recount that this step belongs to
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		// Let the engine accept this batch even if the file system is full.
		tx.Frees()
		st, err := getUsageState(tx)
		done = st.complete()
		if err != nil || done {
			return err
		}

		// Read the next entries. Remove the old counters among them, add the names to the new
		// counters, and store where the next step begins.
		step := countStep{s: s, r: tx, rows: map[string]*usageRow{}}
		st.next, err = step.run(st.next, rows)
		if err != nil {
			return err
		}
		for _, k := range step.old {
			tx.Delete(k)
		}
		for k, add := range step.rows {
			row, err := getUsage(tx, []byte(k))
			if err != nil {
				return err
			}
			row.addCounted(add, s.now())
			tx.Put([]byte(k), row.encode())
		}
		tx.Put(table.UsageStateKey, st.encode())
		done = st.complete()
		return nil
	})
	if err != nil {
		return false, err
	}
	if done {
		s.usage.counting.CompareAndSwap(reset, 0) // fails if the counters were reset again meanwhile
	}
	return done, nil
}

// countStep is one step of a recount. It skips damaged entries, which Check reports.
type countStep struct {
	s    *Server
	r    reader
	rows map[string]*usageRow // what the step has counted, by the store key of the row
	old  [][]byte             // store keys of old counters, which are to be removed
}

// run reads up to limit entries, and returns the store key with which the next step begins, or nil.
func (c *countStep) run(from []byte, limit int) (next []byte, err error) {
	for _, tag := range countedTables {
		// Skip the tables that earlier steps have finished, and begin later ones at their start.
		if tag < from[0] {
			continue
		}
		if tag > from[0] {
			from = []byte{tag}
		}
		it := c.r.Iter(from, []byte{tag + 1})
		defer it.Close()
		for ok := it.Next(); ok; limit-- {
			k := it.Key()
			if limit <= 0 {
				return bytes.Clone(k), nil
			}
			// Count the entry. If skip is not nil, it is the store key behind a deleted bucket, at
			// which the walk goes on.
			skip, parts, err := c.entry(k, it.Value())
			if err != nil {
				return nil, err
			}
			limit -= parts // the parts of an upload count as entries that were read
			if skip != nil {
				ok = seekNext(it, skip)
			} else {
				ok = it.Next()
			}
		}
		if err := it.Err(); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// entry counts one entry. parts is the number of part entries that it had to read for an upload. If
// skip is not nil, the walk can continue at that store key.
func (c *countStep) entry(k, v []byte) (skip []byte, parts int, err error) {
	st := c.s.slots.state.Load()
	// An old row of counters is to be removed.
	if k[0] == table.TagUsage {
		slot, ok := table.SlotOfUsageKey(k)
		// Keep the counters of a slot that is being received. They come from the name server that
		// sends the slot.
		beingReceived := ok && st != nil && st.away.Has(slot) && st.moving.Has(slot)
		if !beingReceived {
			c.old = append(c.old, bytes.Clone(k))
		}
		return nil, 0, nil
	}
	bucket, key, rest, ok := table.SplitName(k)
	if !ok {
		return nil, 0, nil
	}
	seal, err := c.s.sealOf(c.r, bucket)
	if err != nil {
		return nil, 0, err
	}
	// A deleted bucket has no counters, so skip all its entries.
	if seal.Sealed() {
		return table.Successor(k[:table.BucketPrefixBytes]), 0, nil
	}
	// Skip the slots that are away. Slots that this server has only closed for an outgoing move
	// still count, because they may open here again.
	if st != nil && st.away.Has(st.slotOf(bucket, key)) {
		return nil, 0, nil
	}

	// The entry is a version or an upload.
	row := c.row(bucket, key)
	if k[0] != table.TagUpload {
		// A damaged version is not counted. A version in the table of heads is a current one.
		if e, err := rawVersion(k[0], v); err == nil {
			row.addVersion(e, k[0] == table.TagHead, 1)
		}
		return nil, 0, nil
	}
	class, err := table.ClassOfUpload(v)
	if err != nil || len(rest) != len(cluster.UploadID{}) {
		return nil, 0, nil //nolint:nilerr // damaged
	}
	size, parts, err := sizeOfParts(c.r, bucket, key, cluster.UploadID(rest))
	row.addUpload(class, 1, size)
	return nil, parts, err
}

// row returns the row in which the step counts the names of a key's slot. It creates a missing one.
func (c *countStep) row(bucket cluster.BucketID, key string) *usageRow {
	k := string(table.UsageKey(bucket, c.s.usage.placement.SlotOf(bucket, key)))
	if c.rows[k] == nil {
		c.rows[k] = &usageRow{}
	}
	return c.rows[k]
}

// rawVersion returns the version in an entry of table.TagHead or table.TagVersion.
func rawVersion(tag byte, v []byte) (table.RawEntry, error) {
	if tag == table.TagVersion {
		return table.RawEntryOf(v)
	}
	h, err := table.DecodeHead(v)
	return h.Entry, err
}

// sizeOfParts returns the total size and the number of the parts of a running upload. A damaged
// part counts with size 0.
func sizeOfParts(r reader, bucket cluster.BucketID, key string, id cluster.UploadID) (size int64, n int, err error) {
	err = scan(r, table.PartsPrefix(bucket, key, id), func(_, v []byte) error {
		if bytes, err := table.SizeOfPart(v); err == nil {
			size += bytes
		}
		n++
		return nil
	})
	return size, n, err
}
