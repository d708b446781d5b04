package nameserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

// The link index (table.TagLink) says which name an object has. Its keys are ordered by object
// server and object id. So a search for orphans compares two sorted sequences, and FindLinks needs
// one lookup for each object. Ids begin with a time, so new entries are added at the end.
// Invariants of a complete index:
//
//  1. Every object to which a version, a part table, a part or the garbage queue refers has an
//     entry.
//  2. Every entry is for such an object, or for an object with a guard.
//
// An entry is added in the batch that ends the guard of its object. It stays as it is when the
// reference moves, for example from a part to a part table, or to the garbage queue. It is removed
// together with the queue's entry, when the object server has deleted the bytes. If it were removed
// earlier, each search for orphans would have to read the queue. The table of guards cannot serve
// as the index, because each start reads all guards. An entry has the object's key, so that a
// damaged object can be reported by name.
//
// The index is incomplete after release 0.1.0 has served, because that release added no entries. It
// is out of date after names were lost. In both cases buildLinks rebuilds it, in the background and
// in small steps. It walks over all tables in the order of their tags. Meanwhile a reference may
// move from a table that the walk has not reached to one that it has passed. The request that moves
// the reference then adds the entry: see enqueue and keyEditor.remove.

const (
	indexRows = 1024 // rows of the tables that one step reads at most
	// A step stops after the row with which it has added this many entries to the link index.
	indexLinks    = 1024
	indexRest     = 4 // after each step, the job rests this many times as long as the step took
	indexLogEvery = time.Minute
	indexRetry    = time.Minute // pause after an error
)

// ErrLinkIndex is wrapped by the errors of Check that RebuildLinks can repair.
var ErrLinkIndex = errors.New("the link index does not fit the names")

// linkName is the value of table.TagLink: the object key that an object belongs to.
type linkName struct {
	bucket cluster.BucketID
	key    string
}

const linkNameFixedBytes = 1 + 8 // the format, and the bucket's id

// putLink adds an object to the link index. Each PUT does this, so key and value share one
// allocation.
func putLink(tx *store.Tx, l cluster.Link, n linkName) {
	b := table.AppendLinkKey(make([]byte, 0, table.LinkKeyBytes+linkNameFixedBytes+len(n.key)), table.TagLink, l)
	b = n.append(b)
	tx.Put(b[:table.LinkKeyBytes:table.LinkKeyBytes], b[table.LinkKeyBytes:])
}

func (n linkName) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(append(b, table.FormatLink), uint64(n.bucket))
	return append(b, n.key...)
}

func decodeLinkName(b []byte) (linkName, error) {
	if len(b) < linkNameFixedBytes || b[0] != table.FormatLink || len(b) > linkNameFixedBytes+cluster.MaxKeyBytes {
		return linkName{}, fault.Undecodable("an entry of the link index", b, table.FormatLink)
	}
	// The format byte is followed by the bucket's id in 8 bytes, and then by the object key.
	return linkName{cluster.BucketID(binary.LittleEndian.Uint64(b[1:])), string(b[linkNameFixedBytes:])}, nil
}

// indexState is the value of table.TagIndexState.
type indexState struct {
	// generation is that of the newest owner that has kept the index up to date. If a later owner
	// has served, it ran release 0.1.0, and the index is incomplete.
	generation uint64
	number     uint64 // identifies the index: it changes whenever the index is built anew
	next       []byte // store key with which buildLinks continues; empty = the index is complete
}

// newIndex returns the state of an index that is to be built.
func (s *Server) newIndex() indexState {
	return indexState{s.generation, cluster.RandomID(), indexStart}
}

var (
	// indexStart is where buildLinks begins. It is the index itself, so that the old index is
	// removed first.
	indexStart = []byte{table.TagLink}
	// indexEnd is where buildLinks ends: behind the last table that has references to objects.
	indexEnd = []byte{table.TagVersion + 1}
)

const indexStateFixedBytes = 1 + 8 + 8 // the format, the generation, and the number

func (st indexState) complete() bool { return len(st.next) == 0 }

func (st indexState) encode() []byte {
	b := binary.LittleEndian.AppendUint64([]byte{table.FormatIndexState}, st.generation)
	return append(binary.LittleEndian.AppendUint64(b, st.number), st.next...)
}

func decodeIndexState(b []byte) (st indexState, err error) {
	if len(b) < indexStateFixedBytes || b[0] != table.FormatIndexState {
		return st, fault.Undecodable("the state of the link index", b, table.FormatIndexState)
	}
	// After the format byte, the generation and the number have 8 bytes each. Any further bytes are
	// the store key at which the build of the index continues.
	st.generation = binary.LittleEndian.Uint64(b[1:])
	st.number = binary.LittleEndian.Uint64(b[9:])
	if len(b) > indexStateFixedBytes {
		st.next = bytes.Clone(b[indexStateFixedBytes:])
	}
	return st, nil
}

// getIndexState returns the state of the index. If there is none, or if it is malformed, the
// index must be built from the beginning.
func getIndexState(r getter) (indexState, error) {
	return getState(r, table.IndexStateKey, decodeIndexState, indexState{next: indexStart})
}

// getState returns the stored state that says how far a derived table is built. If the state is
// missing or malformed, it returns start, because the table can be built again. A state that a
// newer ostor has written is an error.
func getState[T any](r getter, key []byte, decode func([]byte) (T, error), start T) (st T, err error) {
	b, ok, err := r.Get(key)
	if err != nil {
		return st, err
	}
	if ok {
		if st, err := decode(b); err == nil || fault.IsNewer(err) {
			return st, err
		}
	}
	return start, nil
}

// requireCompleteIndex returns the number that identifies the link index. It returns
// fault.Unavailable if the index is incomplete in the state that r shows.
func requireCompleteIndex(r getter) (number uint64, err error) {
	st, err := getIndexState(r)
	if err == nil && !st.complete() {
		err = fault.New(fault.Unavailable, "the name server is still building its link index: try again later")
	}
	return st.number, err
}

// indexer is the state of building the link index.
type indexer struct {
	// pass is a lock of capacity 1. It is held during each step of building, and during a reset.
	pass chan struct{}
	// rows is how many rows a step reads: indexRows, or fewer in tests. It is guarded by the lock
	// indexer.pass.
	rows int
	wake chan struct{} // wakes indexJob after a reset; capacity 1

	// active is set whenever the index may be incomplete. A request that moves a reference must
	// then add the object to the index.
	active atomic.Bool
	added  atomic.Uint64 // number of entries that builds of the link index have added
}

func (x *indexer) init() {
	x.pass = make(chan struct{}, 1)
	x.wake = make(chan struct{}, 1)
	x.rows = indexRows
}

// lock acquires the channel x.pass as a lock, unless ctx ends first.
func (x *indexer) lock(ctx context.Context) error {
	select {
	case x.pass <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (x *indexer) unlock() { <-x.pass }

// openIndex stores that this owner keeps the link index and the usage counters up to date. It must
// return before the server answers a request. It also does the first step of building both, which
// is all that a new server needs.
func (s *Server) openIndex(ctx context.Context) error {
	s.indexer.active.Store(true)
	// The variable alreadyStored says that an earlier process of this generation has stored the
	// same states of the link index and of the usage counters.
	alreadyStored := false
	err := s.store.Update(ctx, func(tx *store.Tx) error {
		tx.Frees() // so that a server can start when the file system is full
		st, err := getIndexState(tx)
		if err != nil {
			return err
		}
		usageBefore, _, err := tx.Get(table.UsageStateKey)
		if err != nil {
			return err
		}

		// Build the index anew if there is none, which the number 0 shows, or if an owner has
		// served without keeping it up to date. s.opts.Served is the newest generation that has
		// served, and st.generation the last one that has kept the index.
		sameIndex := st.generation == s.generation && st.number != 0
		if s.opts.Served > st.generation || st.number == 0 {
			st = s.newIndex()
		}
		st.generation = s.generation
		tx.Put(table.IndexStateKey, st.encode())
		if err := s.openUsage(tx); err != nil {
			return err
		}
		usageAfter, _, err := tx.Get(table.UsageStateKey)
		alreadyStored = sameIndex && bytes.Equal(usageBefore, usageAfter)
		return err
	})
	// If the batch would have changed nothing, start even if the log has no room for it. The server
	// can still answer reads.
	harmless := alreadyStored && errors.Is(err, fault.NoSpace)
	if err != nil && !harmless {
		return err
	}
	_, _ = s.buildLinks(ctx) // after an error, indexJob tries again and logs it
	_, _ = s.countNames(ctx) // after an error, usageJob tries again and logs it
	return nil
}

// resetIndex makes indexJob rebuild the link index. Call it when the index may not match the names.
// The function other runs in the same batch, and can make further changes.
func (s *Server) resetIndex(ctx context.Context, other func(*store.Tx)) error {
	if err := s.indexer.lock(ctx); err != nil {
		return err
	}
	defer s.indexer.unlock()
	s.indexer.active.Store(true)
	// Wait for the commit even if ctx ends. The next step of the build must see this change, so it
	// must be durable before the lock is released.
	err := s.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		// Let the engine accept this batch even if the file system is full.
		tx.Frees()
		tx.Put(table.IndexStateKey, s.newIndex().encode())
		other(tx)
		return nil
	})
	pause.Wake(s.indexer.wake)
	return err
}

// indexJob builds the link index whenever it is incomplete, one step in each round.
func (s *Server) indexJob() worker.Job {
	// The variable "begun" is when the running build began, and "logged" when it last logged its
	// progress. Both are zero while no build is running.
	var begun, logged time.Time
	var before int64 // entries that earlier builds have added
	added := func() int64 { return int64(s.indexer.added.Load()) }
	// step builds a part of the index, and returns the pause until the next step.
	step := func(ctx context.Context) (time.Duration, error) {
		now := time.Now()
		if begun.IsZero() {
			begun = now
			logged = now
			before = added()
		}
		done, err := s.buildLinks(ctx)
		// n is the number of entries that the running build has added so far.
		switch n := added() - before; {
		case ctx.Err() != nil:
			return worker.Done, ctx.Err()
		case err != nil:
			s.log.Error("cannot build the link index, will retry", logkey.Error, err)
			return indexRetry, err
		case done:
			if n > 0 {
				s.log.Info("the link index is complete", logkey.Count, n, logkey.Duration, time.Since(begun))
			}
			begun = time.Time{}
			return worker.Idle, nil
		case time.Since(logged) >= indexLogEvery:
			logged = time.Now()
			s.log.Info("building the link index", logkey.Count, n)
		}
		// Rest in proportion to the time that the step has taken.
		return indexRest * time.Since(now), nil
	}

	// Start at once if the index is incomplete. Otherwise sleep until resetIndex wakes the job.
	first := worker.Idle
	if s.indexer.active.Load() {
		first = 0
	}
	return worker.Job{Name: "link-index", First: first, Wake: s.indexer.wake, Run: step,
		Report: func() worker.Report {
			return worker.Report{Done: added(), Unit: "links", Busy: s.indexer.active.Load()}
		}}
}

// BuildLinks completes the link index without pauses. It is for tools that need the index.
func (s *Server) BuildLinks(ctx context.Context) error {
	for {
		if done, err := s.buildLinks(ctx); err != nil || done {
			return err
		}
	}
}

// RebuildLinks makes the link index anew, without pauses.
func (s *Server) RebuildLinks(ctx context.Context) error {
	if err := s.resetIndex(ctx, func(*store.Tx) {}); err != nil {
		return err
	}
	return s.BuildLinks(ctx)
}

// buildLinks does one step of building the index, and reports whether the index is complete.
func (s *Server) buildLinks(ctx context.Context) (done bool, err error) {
	if err := s.indexer.lock(ctx); err != nil {
		return false, err
	}
	defer s.indexer.unlock()
	var step indexStep
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		st, err := getIndexState(tx)
		done = st.complete()
		if err != nil || done {
			return err
		}

		// Read the next rows. Remove those that are entries of the old link index. For the links in
		// all other rows, add entries to the index. Then store where the next step begins.
		step, err = readIndexStep(tx, st.next, s.indexer.rows)
		if err != nil {
			return err
		}
		for _, k := range step.old {
			tx.Delete(k)
		}
		for i := range step.links {
			putLink(tx, step.links[i], step.names[i])
		}
		st.next = step.next
		tx.Put(table.IndexStateKey, st.encode())
		done = st.complete()
		return nil
	})
	if err != nil {
		return false, err
	}
	s.indexer.added.Add(uint64(len(step.links)))
	if done {
		s.indexer.active.Store(false)
	}
	return done, nil
}

// indexStep is what one step of buildLinks has read.
type indexStep struct {
	old   [][]byte // store keys of the old index
	links []cluster.Link
	names []linkName // names[i] belongs to links[i]
	next  []byte     // store key to continue with; nil = none
}

// readIndexStep reads up to limit rows of the tables. It returns fault.Corrupt at a value that does
// not decode. Such a value cannot be skipped, because it may refer to any object.
func readIndexStep(r reader, from []byte, limit int) (step indexStep, err error) {
	it := r.Iter(from, indexEnd)
	defer it.Close()
	for rows := 0; it.Next(); rows++ {
		k := it.Key()
		v := it.Value()
		if rows == limit || len(step.links) >= indexLinks {
			step.next = bytes.Clone(k)
			break
		}
		switch tag := k[0]; tag {
		case table.TagLink:
			// An entry of the old index is collected for removal.
			step.old = append(step.old, bytes.Clone(k))
		case table.TagGarbage:
			server, ok := table.ServerOfGarbageKey(k)
			g, err := table.DecodeGarbage(v)
			if !ok || err != nil {
				return step, table.ErrMalformed
			}
			if g.Kind == table.GarbageLink {
				step.add(cluster.Link{Server: server, Object: g.ID}, linkName{g.Bucket, g.Key})
			}
		case table.TagHead, table.TagVersion, table.TagTable, table.TagPart:
			bucket, key, _, ok := table.SplitName(k)
			if !ok {
				return step, table.ErrMalformed
			}
			err := eachReference(tag, v, func(ref reference) { step.add(ref.link, linkName{bucket, key}) })
			if err != nil {
				return step, fault.Wrap(fault.KindOf(err), err, "%q of bucket %s", key, bucket)
			}
		}
	}
	return step, it.Err()
}

func (st *indexStep) add(l cluster.Link, n linkName) {
	st.links = append(st.links, l)
	st.names = append(st.names, n)
}

// ListLinks implements [cluster.NameServer].
func (s *Server) ListLinks(ctx context.Context, server cluster.ServiceID, after, last cluster.ObjectID) (
	cluster.LinkPage, error) {
	if err := s.Unconfirmed(); err != nil {
		return cluster.LinkPage{}, err
	}
	return s.ListNamed(ctx, server, after, last)
}

// ListNamed is ListLinks for reports. It also answers while names may be missing.
func (s *Server) ListNamed(ctx context.Context, server cluster.ServiceID, after, last cluster.ObjectID) (
	p cluster.LinkPage, err error) {
	// With no ids and the limit 0, this checks only that server is an object server.
	if err := checkObjectsOf(server, nil, 0); err != nil {
		return p, err
	}
	canceled := cancelCheck{ctx: ctx}
	err = s.view(func(snap *store.Snapshot) error {
		p.Index, err = requireCompleteIndex(snap)
		if err != nil || compareIDs(after, last) >= 0 {
			return err
		}
		// Appending a zero byte to both bounds excludes the id "after" from the range, and includes
		// the id "last".
		it := snap.Iter(append(table.LinkKey(cluster.Link{Server: server, Object: after}), 0),
			append(table.LinkKey(cluster.Link{Server: server, Object: last}), 0))
		defer it.Close()
		for len(p.Objects) < cluster.MaxListLinks && it.Next() {
			l, ok := table.LinkOfKey(it.Key())
			if !ok {
				return table.ErrMalformed
			}
			p.Objects = append(p.Objects, l.Object)
			if err := canceled.err(); err != nil {
				return err
			}
		}
		return it.Err()
	})
	if err != nil {
		return cluster.LinkPage{}, err
	}
	return p, nil
}

// unreferenced returns those of ids to which nothing refers in a snapshot. ids must be sorted.
func unreferenced(ctx context.Context, snap *store.Snapshot, server cluster.ServiceID, ids []cluster.ObjectID) (
	orphans []cluster.ObjectID, err error) {
	if _, err := requireCompleteIndex(snap); err != nil || len(ids) == 0 {
		return nil, err
	}

	// Merge ids with the index. If the next id is more than this many entries ahead, a seek is
	// cheaper than further steps.
	const near = 16
	canceled := cancelCheck{ctx: ctx}
	it := snap.Iter(table.LinkKey(cluster.Link{Server: server, Object: ids[0]}),
		append(table.LinkKey(cluster.Link{Server: server, Object: ids[len(ids)-1]}), 0))
	defer it.Close()
	more := it.Next()
	for _, id := range ids {
		l := cluster.Link{Server: server, Object: id}
		key := table.LinkKey(l)
		for steps := 0; more && bytes.Compare(it.Key(), key) < 0; steps++ {
			if steps < near {
				more = it.Next()
			} else {
				more = seekNext(it, key)
			}
		}
		if err := errors.Join(it.Err(), canceled.err()); err != nil {
			return nil, err
		}

		// An object is an orphan if it is neither in the link index nor guarded.
		if more && bytes.Equal(it.Key(), key) {
			continue
		}
		_, guarded, err := snap.Get(table.GuardKey(l))
		if err != nil {
			return nil, err
		}
		if !guarded {
			orphans = append(orphans, id)
		}
	}
	return orphans, nil
}
