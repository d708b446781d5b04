package nameserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/setsum"
)

// Invariants of the tables. Check verifies all of them.
//
//  1. A key with noncurrent versions has a current one, which is newer than all of them. Buckets
//     whose content is being removed are an exception.
//  2. At most one version of a key is the null version. The head names it exactly when it is
//     noncurrent.
//  3. No version has a later generation than the owner.
//  4. A version of parts has a part table. The table has as many parts as the version says. Their
//     numbers ascend, there are no gaps between them, and together they have the size of the
//     version. A part table without a version is in the garbage queue.
//  5. A part belongs to a running upload, or its upload is in the garbage queue.
//  6. Versions, part tables and parts of running uploads never share a link, and none of their
//     links is in the garbage queue. Entries that come from guards are an exception: a guard may
//     arrive late, so the collector looks for references before it deletes anything.
//  7. The index by owner has exactly the buckets that exist.
//  8. A sealed bucket has no content, unless the removal of its content is in the garbage queue.
//  9. Every guard is in the index of deadlines.
//  10. Every key and value decodes.
//  11. The link index, if it is complete, has an entry for every object of invariant 6. Others have
//     one only if they have a guard, or belong to data whose removal is queued.
//  12. The table of embedded objects has the bytes of each one exactly once, and nothing else.
//  13. The counters of each bucket, if they are complete, fit its names. Sealed buckets have none.
//  14. The number of waiting changes is stored for each queue.

// Check verifies all invariants of the tables in one durable state, and those of the store below.
// It returns fault.Corrupt for the first violation, and fault.NotSupported if a value of a newer
// ostor is in the way. Other calls may run at the same time. Its memory does not depend on the
// number of names: see checker.
//
// If there are very many names, it returns fault.Unavailable until the link index is complete.
func (s *Server) Check(ctx context.Context) error {
	ctx, cancel := s.untilClose(ctx)
	defer cancel()
	storeErr := make(chan error, 1)
	go func() { storeErr <- s.store.Check(ctx) }()
	err := s.view(func(snap *store.Snapshot) error {
		c := newChecker(ctx, s, snap)
		err := c.run()
		if errors.Is(err, fault.Corrupt) {
			return cmp.Or(c.findNewer(), err)
		}
		return err
	})
	if err == nil {
		err = s.checkGuards(ctx)
	}
	return cmp.Or(<-storeErr, err) // a damaged page explains the rest
}

// checker checks one snapshot. The references of names and the link index come in different orders,
// and so do other pairs of tables. The checker compares such pairs by sums of hashes (package
// setsum), and reads each table once, on all processors. If a sum differs, it reads the tables
// again, and collects the elements of the differing cells in maps. Most of the time that shows what
// is wrong. But some states are allowed in which a sum differs, for example when a guard arrived
// late. One such pass examines only as many cells as fit into its budget, so there can be several.
type checker struct {
	s    *Server
	ctx  context.Context
	snap *store.Snapshot

	links     *setsum.Sums // references of versions, parts and the garbage queue; the link index
	groups    *setsum.Sums // part tables, and ended uploads that have parts; those with a version or a queue entry
	embedded  *setsum.Sums // versions with an embedded object; tagData
	used      *setsum.Sums // what names use; the counters of buckets
	indexed   bool         // the link index is complete
	counted   bool         // the counters are
	malformed atomic.Value // an error: counters that cannot be read
	slots     *slotState   // nil: all entries are of this server
	next      [3]int       // first cells of these sums that were not examined yet

	*exact // nil in the first pass
}

const (
	minCheckCells = 1 << 10
	maxCheckCells = 1 << 20 // 8 MiB
	exactLinks    = 1 << 17 // links, and groups, that one pass collects in maps

	// Without a complete link index, all links must be collected. If there are more than this, that
	// takes too many passes.
	maxUnindexed = 16 * exactLinks

	exactTextBytes = 32 << 20 // of the names in these maps
)

// exact has the elements of some cells. Each step uses the results of earlier ones.
type exact struct {
	linkCells, groupCells, embeddedCells map[int]bool

	mu      sync.Mutex
	known   map[string]bool           // groups by prefix that are queued or have a version; true = a version
	data    map[cluster.ObjectID]bool // embedded objects that a version has
	queued  map[cluster.Link]bool     // queued links, except those of guards
	holders map[cluster.Link]string   // link -> version or part that refers to it

	// removing has links that may be in neither of the last two: those of ended guards, and those
	// of queued part tables, uploads and buckets.
	removing map[cluster.Link]bool

	textBytes int // in holders
}

func newChecker(ctx context.Context, s *Server, snap *store.Snapshot) *checker {
	cells := min(max(snap.Entries()/8, minCheckCells), maxCheckCells)
	return &checker{s: s, ctx: ctx, snap: snap, links: setsum.New(cells), groups: setsum.New(cells / 8),
		embedded: setsum.New(cells / 8), used: setsum.New(cells / 8)}
}

func (c *checker) run() error {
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
	if b, ok, err := c.snap.Get(slotsKey); err != nil {
		return err
	} else if ok {
		if c.slots, err = decodeSlotState(b); err != nil {
			return violated(10, "state of the slots: %v", err)
		}
	}
	for _, step := range append(c.comparing(), c.versionsHaveHeads, c.uploads, c.counters, c.buckets, c.seals,
		c.serviceRecords, c.changes) {
		if err := step(); err != nil {
			return err
		}
	}
	if _, err := completeIndex(c.snap); err != nil && c.links.Added() > maxUnindexed {
		return err
	}
	for more := true; more; {
		if more, err = c.examine(exactLinks); err != nil {
			return err
		}
	}
	return c.compareCounters()
}

// findNewer returns the error about the first value of a newer ostor, or nil. Such a value seems to
// break invariants, because this program cannot tell what it refers to.
func (c *checker) findNewer() error {
	it := c.snap.Iter([]byte{0}, []byte{0xff})
	defer it.Close()
	for c.ctx.Err() == nil && it.Next() {
		if err := Verify(it.Key(), it.Value()); fault.IsNewer(err) {
			return fmt.Errorf("nameserver: key %q: %w", it.Key(), err)
		}
	}
	return nil
}

// comparing returns the steps that compare tables, in their order.
func (c *checker) comparing() []func() error {
	return []func() error{c.queue, c.heads, c.partTables, c.parts, c.linkIndex, c.embeddedObjects}
}

// examine reads the tables again, and collects the elements of the next cells that differ: up to
// limit for each comparison. It returns false when no cells are left.
func (c *checker) examine(limit int) (more bool, err error) {
	x := &exact{known: map[string]bool{}, data: map[cluster.ObjectID]bool{}, queued: map[cluster.Link]bool{},
		holders: map[cluster.Link]string{}, removing: map[cluster.Link]bool{}}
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
		if err := c.ctx.Err(); err != nil {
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

// eachRange calls fn with iterators for the ranges of a table, on all processors. next moves the
// iterator, and returns false after the last entry, or when the check is to end.
func (c *checker) eachRange(tag byte, fn func(it *store.Iter, next func() bool) error) error {
	each := func(ctx context.Context, it *store.Iter) error {
		canceled := cancelCheck{ctx: ctx}
		next := func() bool {
			for canceled.err() == nil && it.Next() {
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
	n, ok, err := placeOfEntry(c.slots.placement, k, v)
	return err == nil && ok && c.slots.closed.Has(n.slot)
}

// hasOthersData reports whether tagData may have embedded objects of slots that are away. It does
// not say which ones.
func (c *checker) hasOthersData() bool {
	return c.slots != nil && !(c.slots.entries.Empty() && c.slots.moving.Empty())
}

// chunkRestBytes is the length of the store key of a chunk after the object key: table, end, index.
const chunkRestBytes = 16 + 8 + 4

// partsPrefix returns the common prefix of the store keys of an upload's parts.
func partsPrefix(bucket cluster.BucketID, key string, id [16]byte) []byte {
	return append(nameKey(tagPart, bucket, key, 16), id[:]...)
}

// isFirst reports whether a store key is that of the first chunk of a part table, or that of a
// part.
func isFirst(k []byte) bool {
	return k[0] == tagPart || binary.BigEndian.Uint32(k[len(k)-4:]) == 0
}

// isWiped reports whether the content of a bucket is being removed. seals checks that the removal
// is queued.
func (c *checker) isWiped(bucket cluster.BucketID) (bool, error) {
	if !c.s.seals.mayHave(bucket) {
		return false, nil
	}
	v, err := getSeal(c.snap, bucket)
	return v.sealed(), err
}

// queue checks the garbage queue.
func (c *checker) queue() error {
	return c.each(tagGarbage, func(k, v []byte) error {
		server, ok := serverOfGarbageKey(k)
		g, err := decodeGarbage(v)
		if !ok || err != nil || (server == 0) != (g.kind != garbageLink) {
			return violated(10, "garbage entry %x", k)
		}
		switch g.kind {
		case garbageLink:
			c.queuedLink(cluster.Link{Server: server, Object: g.id}, g.origin)
		case garbageTable:
			return c.queuedGroup(g.bucket, tablePrefix(g.bucket, g.key, g.id))
		case garbageUpload:
			return c.queuedGroup(g.bucket, partsPrefix(g.bucket, g.key, g.id))
		}
		return nil
	})
}

func (c *checker) queuedLink(l cluster.Link, origin garbageOrigin) {
	switch {
	case c.exact == nil:
		c.links.Add(linkKey(l), 0)
	case !c.examinesLink(l):
	case origin == originGuard:
		c.remove(l)
	default:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.queued[l] = true
	}
}

// queuedGroup notes the queue entry of a part table, or of an ended upload.
func (c *checker) queuedGroup(bucket cluster.BucketID, prefix []byte) error {
	if wiped, err := c.isWiped(bucket); err != nil || wiped {
		return err
	}
	if c.exact == nil {
		it := c.snap.Iter(prefix, successor(prefix))
		defer it.Close()
		if it.Next() && isFirst(it.Key()) {
			c.groups.Remove(prefix, 0)
		}
		return it.Err()
	}
	if c.examinesGroup(prefix) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.known[string(prefix)] = c.known[string(prefix)] || false
	}
	return nil
}

// heads checks the current versions together with their noncurrent ones.
func (c *checker) heads() error {
	return c.eachRange(tagHead, func(it *store.Iter, next func() bool) error {
		versions := c.snap.Iter([]byte{tagVersion}, []byte{tagVersion + 1}) // moves on together with it
		defer versions.Close()
		more := true
		for first := true; next(); first = false {
			bucket, key, rest, ok := splitName(it.Key())
			h, err := decodeHead(it.Value())
			if !ok || len(rest) != 0 || err != nil {
				return violated(10, "head %x", it.Key())
			}
			prefix := nameKey(tagVersion, bucket, key, 0)
			if first || more && bytes.Compare(versions.Key(), prefix) < 0 {
				more = seekNext(versions, prefix)
			}
			if err := c.head(bucket, key, h, func() (k, v []byte, ok bool) {
				if !more || !bytes.HasPrefix(versions.Key(), prefix) {
					return nil, nil, false
				}
				return versions.Key(), versions.Value(), true
			}, func() { more = versions.Next() }); err != nil {
				return err
			}
			if err := versions.Err(); err != nil {
				return err
			}
		}
		return nil
	})
}

// head checks the current version of a key and its noncurrent ones. present returns the next
// noncurrent version, and advance moves behind it.
func (c *checker) head(bucket cluster.BucketID, key string, h head, present func() (k, v []byte, ok bool),
	advance func()) error {
	name := nameOf{bucket, key}
	if h.entry.null() && !h.null.IsZero() {
		return violated(2, "%s: both the current version and %s are the null version", name, h.null)
	}
	if err := c.version(name, h.entry); err != nil {
		return err
	}
	if err := c.countVersion(bucket, key, h.entry, true); err != nil {
		return err
	}
	last, foundNull := h.entry.version(), false
	for k, v, ok := present(); ok; k, v, ok = present() {
		e, err := rawEntryOf(v)
		if err != nil || !bytes.Equal(k, versionKey(bucket, key, e.version())) {
			return violated(10, "version %x", k)
		}
		if e.version().Compare(last) >= 0 {
			return violated(1, "%s: version %s is not older than %s", name, e.version(), last)
		}
		last = e.version()
		if e.null() {
			if e.version() != h.null {
				return violated(2, "%s: the head does not name the null version %s", name, e.version())
			}
			foundNull = true
		}
		if err := c.version(name, e); err != nil {
			return err
		}
		if err := c.countVersion(bucket, key, e, false); err != nil {
			return err
		}
		advance()
	}
	if h.null.IsZero() || foundNull {
		return nil
	}
	wiped, err := c.isWiped(bucket)
	if err == nil && !wiped {
		err = violated(2, "%s: the head names the null version %s, which does not exist", name, h.null)
	}
	return err
}

// nameOf is an object key, for messages.
type nameOf struct {
	bucket cluster.BucketID
	key    string
}

func (n nameOf) String() string { return fmt.Sprintf("%q of bucket %s", n.key, n.bucket) }

// version checks a version with its part table.
func (c *checker) version(name nameOf, raw rawEntry) error {
	e, err := decodeEntry(raw, name.key, detailAll)
	if err != nil {
		return violated(10, "%s: %v", name, err)
	}
	if e.Version.Generation > c.s.versions.Load() || e.Version.IsZero() {
		return violated(3, "%s: version %s in generation %d", name, e.Version, c.s.versions.Load())
	}
	if raw.embedded() {
		return c.embeddedObject(name, raw)
	}
	if e.PartCount == 0 {
		return c.hold(name.bucket, e.Content, name)
	}
	if wiped, err := c.isWiped(name.bucket); err != nil || wiped {
		return err
	}
	parts, err := tableParts(c.snap, name.bucket, name.key, e.Table)
	if err != nil {
		return err
	}
	if len(parts) != int(e.PartCount) {
		return violated(4, "%s has %d parts, its table has %d", name, e.PartCount, len(parts))
	}
	var size int64
	for i := range parts {
		p := &parts[i]
		if p.Offset != size || i > 0 && p.Number <= parts[i-1].Number {
			return violated(4, "%s: part %d at offset %d does not follow the part that ends at %d",
				name, p.Number, p.Offset, size)
		}
		size += p.Size
		if c.exact != nil { // otherwise partTables counts them
			if err := c.holdPart(name.bucket, p, name); err != nil {
				return err
			}
		}
	}
	if size != e.Size {
		return violated(4, "%s has %d bytes, its parts have %d", name, e.Size, size)
	}
	prefix := tablePrefix(name.bucket, name.key, e.Table)
	if c.exact == nil {
		c.groups.Remove(prefix, 0)
	} else if c.examinesGroup(prefix) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.known[string(prefix)] {
			return violated(6, "two versions of %s have the same part table", name)
		}
		c.known[string(prefix)] = true
	}
	return nil
}

// partOf is a part, for messages.
type partOf struct {
	number int32
	of     fmt.Stringer
}

func (p partOf) String() string { return fmt.Sprintf("part %d of %s", p.number, p.of) }

// embeddedObject notes that a version has an embedded object.
func (c *checker) embeddedObject(name nameOf, raw rawEntry) error {
	id := raw.content().Object
	if c.exact == nil && c.hasOthersData() {
		if _, err := embeddedData(c.snap, raw); err != nil {
			return violated(12, "%s: %v", name, err)
		}
		return nil
	}
	if c.exact == nil {
		c.embedded.Add(id[:], uint64(raw.storedSize()))
		return nil
	}
	if !c.embeddedCells[c.embedded.Cell(id[:])] {
		return nil
	}
	if _, err := embeddedData(c.snap, raw); err != nil {
		return violated(12, "%s: %v", name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.data[id] {
		return violated(12, "%s and another version have the same embedded object %s", name, id)
	}
	c.data[id] = true
	return nil
}

// embeddedObjects compares the table of embedded objects with the versions that have one.
func (c *checker) embeddedObjects() error {
	if c.hasOthersData() {
		return nil
	}
	return c.each(tagData, func(k, v []byte) error {
		if len(k) != 17 {
			return violated(10, "embedded object %x", k)
		}
		id := cluster.ObjectID(k[1:])
		if c.exact == nil {
			c.embedded.Remove(id[:], uint64(len(v)))
			return nil
		}
		if !c.embeddedCells[c.embedded.Cell(id[:])] {
			return nil
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.data[id] {
			return violated(12, "no version has the embedded object %s", id)
		}
		return nil
	})
}

func (c *checker) examinesLink(l cluster.Link) bool { return c.linkCells[c.links.Cell(linkKey(l))] }

func (c *checker) examinesGroup(prefix []byte) bool { return c.groupCells[c.groups.Cell(prefix)] }

// hold notes that a version, or a part of a running upload, refers to a link.
func (c *checker) hold(bucket cluster.BucketID, l cluster.Link, holder fmt.Stringer) error {
	if l.IsZero() {
		return nil
	}
	if c.exact == nil {
		c.links.Add(linkKey(l), 0)
		return nil
	}
	if !c.examinesLink(l) {
		return nil
	}
	wiped, err := c.isWiped(bucket)
	if err != nil {
		return err
	}
	if wiped {
		c.remove(l)
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if other, ok := c.holders[l]; ok {
		return violated(6, "%s and %s both refer to object %s", other, holder, l.Object)
	}
	if c.queued[l] {
		return violated(6, "%s refers to object %s, which is in the garbage queue", holder, l.Object)
	}
	text := "another name"
	if c.textBytes < exactTextBytes {
		text = holder.String()
		c.textBytes += len(text)
	}
	c.holders[l] = text
	return nil
}

// remove notes a link that may have no holder and no queue entry.
func (c *checker) remove(l cluster.Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, held := c.holders[l]; !held {
		c.removing[l] = true
	}
}

func (c *checker) versionsHaveHeads() error {
	return c.each(tagVersion, func(k, _ []byte) error {
		bucket, key, rest, ok := splitName(k)
		if !ok || len(rest) != 16 {
			return violated(10, "version %x", k)
		}
		_, ok, err := c.snap.Get(nameKey(tagHead, bucket, key, 0))
		if err != nil || ok {
			return err
		}
		wiped, err := c.isWiped(bucket)
		if err == nil && !wiped {
			err = violated(1, "version %x has no current version", k)
		}
		return err
	})
}

// changes also counts those of slots that have moved, because the stored numbers do.
func (c *checker) changes() error {
	waiting := map[cluster.Queue]int{}
	err := c.scan([]byte{tagChange}, func(k, v []byte) error {
		if _, err := decodeChange(k, v); err != nil {
			return violated(10, "%v", err)
		}
		waiting[cluster.Queue(k[len(k)-changeRestBytes])]++
		return nil
	})
	if err != nil {
		return err
	}
	err = c.scan([]byte{tagWaiting}, func(k, _ []byte) error {
		if len(k) != 2 {
			return violated(10, "number of changes %x", k)
		}
		q := cluster.Queue(k[1])
		n, err := waitingChanges(c.snap, q)
		if err == nil && n != waiting[q] {
			err = violated(14, "queue %d has %d changes, and %d are stored as their number", q, waiting[q], n)
		}
		delete(waiting, q)
		return err
	})
	for q, n := range waiting {
		return cmp.Or(err, violated(14, "queue %d has %d changes, and no number is stored", q, n))
	}
	return err
}

// linkIndex compares the link index with the links that the earlier steps have found.
func (c *checker) linkIndex() error {
	if !c.indexed {
		return nil
	}
	differs := func(format string, args ...any) error {
		return fault.Wrap(fault.Corrupt, ErrLinkIndex, "nameserver: invariant 11: %s", fmt.Sprintf(format, args...))
	}
	err := c.each(tagLink, func(k, v []byte) error {
		l, ok := linkOfKey(k)
		n, err := decodeLinkName(v)
		if !ok || err != nil {
			return differs("malformed entry %x", k)
		}
		if c.exact == nil {
			c.links.Remove(k, 0)
			return nil
		}
		if !c.examinesLink(l) || c.found(l) {
			return nil
		}
		_, guarded, err := c.snap.Get(guardKey(l))
		if err == nil && !guarded {
			err = differs("object %s does not belong to %q of bucket %s", l.Object, n.key, n.bucket)
		}
		return err
	})
	if err != nil || c.exact == nil {
		return err
	}
	for l, holder := range c.holders {
		return differs("object %s of %s has no entry", l.Object, holder)
	}
	for l := range c.queued {
		return differs("object %s of the garbage queue has no entry", l.Object)
	}
	return nil
}

// found reports whether an earlier step has found a link. It removes the link from holders and
// queued, so that those without an entry in the link index remain.
func (c *checker) found(l cluster.Link) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, held := c.holders[l]
	found := held || c.queued[l] || c.removing[l]
	delete(c.holders, l)
	delete(c.queued, l)
	return found
}

// checkGuards compares the guards with the index of deadlines. It does so in a transaction, because
// outside of one the two may differ for a moment.
func (s *Server) checkGuards(ctx context.Context) error {
	return s.store.Update(ctx, func(tx *store.Tx) error {
		return scan(tx, []byte{tagGuard}, func(k, v []byte) error {
			l, ok := linkOfKey(k)
			g, err := decodeGuard(v)
			if !ok || err != nil {
				return violated(10, "guard %x", k)
			}
			if s.guards.get(l) == nil && !s.isAway(g.bucket, g.key) {
				return violated(9, "guard of object %s is not in the index", l.Object)
			}
			return nil
		})
	})
}
