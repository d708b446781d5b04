package nameserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"ostor/fsbackend/store"
	"ostor/internal/base/setsum"
	"ostor/internal/base/timeslice"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// Invariants of the tables. Check verifies all of them.
//
//  1. A key with noncurrent versions has a current one, which is newer than all of them. Buckets
//     whose content is being removed are an exception.
//  2. At most one version of a key is the null version. The head has the id of the null version if,
//     and only if, that version is noncurrent.
//  3. No version has a later generation than the owner.
//  4. A multipart version has a part table. The table has as many parts as the version says. Their
//     numbers ascend, their offsets have no gaps, and together they have the size of the version. A
//     part table without a version is in the garbage queue.
//  5. A part belongs to a running upload, or its upload is in the garbage queue.
//  6. Versions, part tables and parts of running uploads never share a link, and none of their
//     links is in the garbage queue. Entries that come from guards are an exception: a guard may
//     arrive late, so the collector looks for references before it deletes anything.
//  7. The index by owner has exactly the buckets that exist.
//  8. A sealed bucket has no content, unless the removal of its content is in the garbage queue.
//  9. Every guard is in the index of deadlines.
//  10. Every key and value decodes.
//  11. The link index, if it is complete, has an entry for every object of invariant 6. Other
//      objects have an entry only if they have a guard, or belong to data whose removal is queued.
//  12. The table of embedded objects has the bytes of each one exactly once, and nothing else.
//  13. The counters of each bucket, if they are complete, match its names. Sealed buckets have no
//      counters.
//  14. The number of waiting changes is stored for each queue.
//  15. Each large value that the record of a bucket refers to has all its pieces, and is in the
//      bucket's overflow list.

// Check verifies all invariants of the tables in one durable state, and the invariants of the
// underlying store. It returns fault.Corrupt for the first violation, and fault.NotSupported if it
// cannot check because a newer ostor has written a value. Other calls may run at the same time. Its
// memory does not depend on the number of names: see checker.
//
// If there are very many names, it returns fault.Unavailable until the link index is complete.
func (s *Server) Check(ctx context.Context) error {
	ctx, cancel := s.untilClose(ctx)
	defer cancel()
	storeErr := make(chan error, 1)
	go func() { storeErr <- s.store.Check(ctx) }()
	err := s.checkTables(ctx)
	return cmp.Or(<-storeErr, err) // prefer the store's error, because a damaged page also breaks the tables
}

// checkTables verifies the invariants of the tables. Values that a newer ostor has written look
// like corruption, so it reports such a value in place of a violation.
func (s *Server) checkTables(ctx context.Context) error {
	err := s.view(func(snap *store.Snapshot) error {
		err := newChecker(ctx, s, snap).run()
		if errors.Is(err, fault.Corrupt) {
			return cmp.Or(findNewer(ctx, snap), err)
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.checkGuards(ctx)
}

// checker checks one snapshot.
//
// Several pairs of tables must agree, but have different orders, such as the names and the link
// index. The first pass compares each pair by sums of hashes (package setsum). It reads each table
// once, on all processors.
//
// If a sum differs, an exact pass reads the tables again, and collects the elements of the
// differing cells in maps. That usually shows what is wrong. But a sum can also differ in an
// allowed state, for example when a guard arrived late. An exact pass examines only as many cells
// as fit into its memory, so there can be several.
type checker struct {
	s    *Server
	ctx  context.Context
	snap *store.Snapshot

	// links compares two sets of links: those in versions, parts and the garbage queue, and those
	// in the link index.
	links *setsum.Sums
	// groups compares the groups that exist with the groups that a version or an entry of the
	// garbage queue refers to. A group is a part table, or the parts of an ended upload.
	groups *setsum.Sums
	// embedded compares the versions that have an embedded object with table.TagData.
	embedded *setsum.Sums
	// used compares what the names use with the counters of their buckets.
	used *setsum.Sums

	indexed bool // the link index is complete
	counted bool // the usage counters are complete
	// malformed holds the error about a row of usage counters that cannot be decoded, if any.
	malformed atomic.Value
	slots     *slotState // nil if all entries belong to this server

	// next has the first cell that no exact pass has examined yet, for each of checker.links,
	// checker.groups and checker.embedded.
	next [3]int

	// exact has what an exact pass collects. It is nil during the first pass, which only adds sums.
	*exact
}

const (
	// A cell is one sum of hashes, over the elements whose keys hash to it (package setsum).
	minCheckCells = 1 << 10
	maxCheckCells = 1 << 20 // at 8 bytes per cell, that is 8 MiB
	// exactLinks is how many links, and how many part tables or ended uploads, one exact pass
	// collects.
	exactLinks = 1 << 17

	// maxUnindexed is how many links can be checked without a complete link index. Exact passes
	// must then collect all links, and more links would take too many passes.
	maxUnindexed = 16 * exactLinks

	// exactTextBytes limits the descriptions of names that an exact pass keeps for its messages.
	exactTextBytes = 32 << 20
)

// exact is the state of an exact pass, which collects the elements of the cells whose sums differ.
// Each step of the pass uses what the earlier steps have collected.
type exact struct {
	// These are the cells of checker.links, checker.groups and checker.embedded that this pass
	// examines.
	linkCells, groupCells, embeddedCells map[int]bool

	mu sync.Mutex
	// known has the key prefixes of the part tables and ended uploads that a version or the garbage
	// queue refers to. The value is true if a version does.
	known     map[string]bool
	data      map[cluster.ObjectID]bool // embedded objects that a version has
	queued    map[cluster.Link]bool     // links in the garbage queue, except the links of guards
	referrers map[cluster.Link]string   // describes the version or part that refers to each link

	// removing has the links that may be in the link index although neither exact.queued nor
	// exact.referrers has them. These are the links of ended guards, and the links of queued part
	// tables, uploads and buckets.
	removing map[cluster.Link]bool

	textBytes int // total length of the descriptions in referrers
}

func newChecker(ctx context.Context, s *Server, snap *store.Snapshot) *checker {
	// For the comparison of links, use one cell for every 8 entries of the store. The other sets
	// that are compared are much smaller.
	cells := min(max(snap.Entries()/8, minCheckCells), maxCheckCells)
	return &checker{s: s, ctx: ctx, snap: snap, links: setsum.New(cells), groups: setsum.New(cells / 8),
		embedded: setsum.New(cells / 8), used: setsum.New(cells / 8)}
}

// run makes the first pass, which compares tables by sums of hashes. Where sums differ, it makes
// exact passes, which compare the elements themselves.
func (c *checker) run() error {
	// Find out whether the link index and the counters are complete, and which slots have moved.
	st, err := getIndexState(c.snap)
	if err != nil {
		return err
	}
	c.indexed = st.complete()
	counters, err := getUsageState(c.snap)
	if err != nil {
		return err
	}
	c.counted = counters.complete()
	storedSlots, found, err := c.snap.Get(table.SlotsKey)
	if err != nil {
		return err
	}
	if found {
		c.slots, err = decodeSlotState(storedSlots)
		if err != nil {
			// The number is that of an invariant in the list in this file.
			return violated(10, "state of the slots: %v", err)
		}
	}

	firstPass := append(c.comparing(), c.versionsHaveHeads, c.uploads, c.counters, c.buckets, c.seals,
		c.serviceRecords, c.changes)
	for _, step := range firstPass {
		if err := step(); err != nil {
			return err
		}
	}

	// Without a complete link index, the exact passes must collect every link. Give up if there are
	// too many for that.
	if _, err := requireCompleteIndex(c.snap); err != nil && c.links.Added() > maxUnindexed {
		return err
	}
	for more := true; more; {
		more, err = c.examine(exactLinks)
		if err != nil {
			return err
		}
	}
	return c.compareCounters()
}

// comparing returns the steps that compare tables, in their order.
func (c *checker) comparing() []func() error {
	return []func() error{c.queue, c.heads, c.partTables, c.parts, c.linkIndex, c.embeddedObjects}
}

// examine makes an exact pass. It chooses the next cells whose sums of hashes differ, reads the
// tables again, and collects the elements of these cells. For each pair of tables that is compared,
// it collects up to limit elements. It returns false when no such cells are left.
func (c *checker) examine(limit int) (more bool, err error) {
	x := &exact{known: map[string]bool{}, data: map[cluster.ObjectID]bool{}, queued: map[cluster.Link]bool{},
		referrers: map[cluster.Link]string{}, removing: map[cluster.Link]bool{}}
	// The last argument asks also for the cells whose sums agree. That is needed only for links,
	// and only while there is no complete index to compare them with.
	x.linkCells, c.next[0] = c.links.Suspects(c.next[0], limit, !c.indexed)
	x.groupCells, c.next[1] = c.groups.Suspects(c.next[1], limit, false)
	x.embeddedCells, c.next[2] = c.embedded.Suspects(c.next[2], limit, false)
	if len(x.linkCells)+len(x.groupCells)+len(x.embeddedCells) == 0 {
		return false, nil
	}
	c.exact = x
	for _, step := range c.comparing() {
		if err := step(); err != nil {
			return false, err
		}
	}
	return true, nil
}

// violated returns the error for a broken invariant.
func violated(invariant int, format string, args ...any) error {
	return fault.New(fault.Corrupt, "nameserver: invariant %d: %s", invariant, fmt.Sprintf(format, args...))
}

// scan calls fn for every entry whose key begins with prefix, in order. It is for small tables.
func (c *checker) scan(prefix []byte, fn func(k, v []byte) error) error {
	return scan(c.snap, prefix, func(k, v []byte) error {
		// Count one unit of work, and pause if the check has used up its time slice.
		if err := timeslice.Wait(c.ctx, 1); err != nil {
			return err
		}
		return fn(k, v)
	})
}

// each calls fn for every entry of a table, on all processors.
func (c *checker) each(tag byte, fn func(k, v []byte) error) error {
	return c.eachRange(tag, func(it *store.Iter, next func() bool) error {
		for next() {
			if err := fn(it.Key(), it.Value()); err != nil {
				return err
			}
		}
		return nil
	})
}

// eachRange divides a table into ranges, and calls fn with an iterator for each range, on all
// processors. next advances the iterator. It returns false after the last entry, or when the check
// is cancelled.
func (c *checker) eachRange(tag byte, fn func(it *store.Iter, next func() bool) error) error {
	each := func(ctx context.Context, it *store.Iter) error {
		canceled := cancelCheck{ctx: ctx}
		// next also pauses when the time slice is used up, and skips the entries of moved slots.
		next := func() bool {
			for canceled.err() == nil && it.Next() && timeslice.Wait(ctx, 1) == nil {
				if !c.isAway(it.Key(), it.Value()) {
					return true
				}
			}
			return false
		}
		if err := fn(it, next); err != nil {
			return err
		}
		return ctx.Err()
	}
	return c.snap.EachRange(c.ctx, []byte{tag}, []byte{tag + 1}, c.s.opts.CheckWorkers, each)
}

// isAway reports whether an entry belongs to a slot that has moved to another name server, or is
// moving. Such entries are not used, and may be incomplete.
func (c *checker) isAway(k, v []byte) bool {
	if c.slots == nil || c.slots.closed.Empty() {
		return false
	}
	n, ok, err := slotOfEntry(c.slots.placement, k, v)
	return err == nil && ok && c.slots.closed.Has(n.slot)
}

// isWiped reports whether a bucket is sealed, so that its content is being removed. The step
// checker.seals verifies that this removal is queued.
func (c *checker) isWiped(bucket cluster.BucketID) (bool, error) {
	if !c.s.seals.mayHave(bucket) {
		return false, nil
	}
	v, err := getSeal(c.snap, bucket)
	return v.Sealed(), err
}
