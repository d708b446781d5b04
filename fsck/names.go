package fsck

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"
	"sync/atomic"

	"ostor/internal/base/setsum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file compares the names with the objects. Names come in the order of their keys, and objects
// in the order of their ids, so the two lists cannot be merged. Instead, each link hashes to a
// cell, and each cell sums up the hashes of its links and sizes (package setsum). Only the names in
// cells whose sums differ are examined one by one. A sum also differs if the cell has an object
// without a name, such as queued garbage. So a few names are examined although they are fine.

const (
	minNameCells = 1 << 10
	maxNameCells = 1 << 22 // the most cells, which take 32 MiB
	namesAtOnce  = 1 << 20 // the most names that one pass examines, which take 50 MiB
)

// newNameCheck returns an empty comparison of names and objects. The comparison hashes their links
// to cells, and keeps one sum for each cell. It has about one cell for every eight objects of the
// volume.
func (r *run) newNameCheck() *nameCheck {
	objects := 0
	for _, s := range r.objects {
		objects += int(s.Stats().Objects)
	}
	return &nameCheck{run: r, sums: setsum.New(min(max(objects/8, minNameCells), maxNameCells))}
}

// checkNames verifies that each name has its own bytes, of the right size.
func (r *run) checkNames(ctx context.Context) error {
	n := r.newNameCheck()
	if err := n.compare(ctx); err != nil {
		return err
	}
	for more := true; more; {
		var err error
		more, err = n.examineSome(ctx, namesAtOnce)
		if err != nil {
			return err
		}
	}

	// If an object server has damage, report the names that it affects.
	if len(r.damaged) == 0 {
		return nil
	}
	n.begin("find the names of damaged objects")
	isSuspect, err := r.suspects(ctx)
	if err != nil {
		return err
	}
	return n.each(ctx, func(name nameOf) error {
		if !isSuspect(name.link) {
			return nil
		}
		return n.read(ctx, name)
	})
}

// suspects returns a function that says which objects must be read to find the damaged names. With
// Options.Payloads these are all objects of the servers that have damage. Otherwise they are only
// the objects whose block or file has shown damage without a read, and their clones.
func (r *run) suspects(ctx context.Context) (func(cluster.Link) bool, error) {
	if r.o.Payloads {
		return func(l cluster.Link) bool { return r.damaged[l.Server] }, nil
	}
	found := map[cluster.ServiceID]map[cluster.ObjectID]bool{}
	for id, s := range r.openedObjects {
		if !r.damaged[id] {
			continue
		}
		const payloads = false
		damaged, _ := s.FindDamage(ctx, payloads) // checkServers has reported the problems
		objects, err := s.WithClones(damaged)
		if err != nil && fault.KindOf(err) != fault.Corrupt {
			return nil, fmt.Errorf("service %s: %w", id, err)
		}
		found[id] = objects
	}
	return func(l cluster.Link) bool { return found[l.Server][l.Object] }, ctx.Err()
}

// nameCheck compares the names of all name servers with the objects of all object servers.
type nameCheck struct {
	*run
	sums *setsum.Sums
	// The running pass examines only the names whose links hash to these cells (hash buckets) of
	// the field "sums".
	cells map[int]bool
	next  int // next is the first cell (hash bucket) whose names have not been examined yet.

	mu         sync.Mutex
	referenced map[cluster.Link]struct{} // objects of the names that were examined

	buckets bucketCache
}

// nameOf is a version or part that refers to an object. server is its name server. link and size
// describe the object.
type nameOf struct {
	server cluster.ServiceID
	cluster.Referrer
	link cluster.Link
	size int64
}

// linkKey returns the bytes by which a link is hashed: its server and its object id.
func linkKey(l cluster.Link) []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, 24), uint64(l.Server)), l.Object[:]...)
}

// each calls fn for each name that refers to an object. The calls run in parallel.
func (n *nameCheck) each(ctx context.Context, fn func(nameOf) error) error {
	for _, id := range n.o.Volume.Names {
		ns := n.names[id]
		if ns == nil {
			continue
		}
		err := ns.EachLink(ctx, func(server cluster.ServiceID, h cluster.Referrer, size int64) error {
			return fn(nameOf{id, h, cluster.Link{Server: server, Object: h.Object}, size})
		})
		if errors.Is(err, fault.Corrupt) {
			continue // compare reports the damaged name server
		}
		if err != nil {
			return fmt.Errorf("service %s: %w", id, err)
		}
	}
	return nil
}

// compare hashes each name and each object to a cell of n.sums. It adds the names and subtracts the
// objects, so the cells in which they match end up as zero.
func (n *nameCheck) compare(ctx context.Context) error {
	const notRepaired = false
	for _, id := range n.o.Volume.Names {
		ns := n.names[id]
		if ns == nil {
			continue
		}
		n.begin("compare the names of name server %s with the objects", id)
		var links atomic.Int64
		err := ns.EachLink(ctx, func(server cluster.ServiceID, h cluster.Referrer, size int64) error {
			links.Add(1)
			name := nameOf{id, h, cluster.Link{Server: server, Object: h.Object}, size}
			// A name on an object server that is not open is a problem only if all services could
			// be opened. Only then is it certain that the server is not in the volume.
			if n.objects[server] != nil {
				n.sums.Add(linkKey(name.link), uint64(size))
			} else if !n.unopened {
				n.problem(id, notRepaired,
					fault.New(fault.Corrupt, "%s: its bytes are on %s, which is not in the volume",
						n.where(ctx, name), server))
			}
			return nil
		})
		n.sum.Links += links.Load()
		if errors.Is(err, fault.Corrupt) { // EachLink has still listed the names outside of the damaged range
			n.problem(id, notRepaired, fmt.Errorf("some names cannot be listed: %w", err))
			continue
		}
		if err != nil {
			return fmt.Errorf("service %s: %w", id, err)
		}
	}
	for id, s := range n.objects {
		n.begin("compare the objects of object server %s with the names", id)
		err := s.EachObject(ctx, func(o cluster.ObjectID, size int64) error {
			n.sums.Remove(linkKey(cluster.Link{Server: id, Object: o}), uint64(size))
			return nil
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil && fault.KindOf(err) != fault.Corrupt { // checkServers has reported a damaged tree
			return fmt.Errorf("service %s: %w", id, err)
		}
	}
	return nil
}

// where returns the bucket, key, version and part of a name, as text for reports.
func (n *nameCheck) where(ctx context.Context, name nameOf) string {
	return n.buckets.describe(ctx, name.Referrer, n.bucketListers)
}

// bucketListers yields the name servers that are open, for listing their buckets.
func (r *run) bucketListers(yield func(cluster.BucketLister) bool) {
	for _, n := range r.names {
		if !yield(n) {
			return
		}
	}
}

// examineSome examines the next batch of names that may be wrong: those in the cells of n.sums in
// which names and objects differ. A batch has about limit names at most. It returns false when no
// such cells are left.
func (n *nameCheck) examineSome(ctx context.Context, limit int) (more bool, err error) {
	n.referenced = map[cluster.Link]struct{}{}
	const allCells = false
	n.cells, n.next = n.sums.Suspects(n.next, limit, allCells)
	if len(n.cells) == 0 {
		return false, nil
	}
	n.begin("examine names that may be wrong")
	return true, n.each(ctx, func(name nameOf) error { return n.examine(ctx, name) })
}

// examine reports a name whose object is shared, missing, unreadable or of the wrong size. The
// links are divided into groups (cells) by their hash, and the running pass covers only the cells
// in n.cells. So examine skips the names whose links hash to other cells.
func (n *nameCheck) examine(ctx context.Context, name nameOf) error {
	const notRepaired = false
	l := name.link
	s := n.objects[l.Server]
	if s == nil || !n.cells[n.sums.Cell(linkKey(l))] {
		return nil
	}
	report := func(format string, args ...any) {
		what := fmt.Sprintf(format, args...)
		n.problem(name.server, notRepaired, fault.New(fault.Corrupt, "%s: %s", n.where(ctx, name), what))
	}
	n.mu.Lock()
	_, twice := n.referenced[l]
	n.referenced[l] = struct{}{}
	n.mu.Unlock()
	if twice {
		report("object %s of %s also belongs to another name", l.Object, l.Server)
	}
	info, err := s.StatObject(ctx, l.Object)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	// The object is missing, and a rebuild has found out why.
	case errors.Is(err, fault.NotFound) && n.lost[l] != nil:
		n.problem(name.server, notRepaired, fault.Wrap(fault.Corrupt, n.lost[l],
			"%s: its bytes are lost: object %s on %s is incomplete", n.where(ctx, name), l.Object, l.Server))
	case errors.Is(err, fault.NotFound):
		report("its bytes are lost: no object %s on %s", l.Object, l.Server)
	case err != nil:
		n.problem(name.server, notRepaired,
			fmt.Errorf("%s: object %s on %s: %w", n.where(ctx, name), l.Object, l.Server,
				err))
	case info.Size != name.size:
		report("object %s on %s has %d bytes, not %d", l.Object, l.Server, info.Size, name.size)
	}
	return nil
}

// read reads the bytes of a name, and reports the name if they are damaged.
func (n *nameCheck) read(ctx context.Context, name nameOf) error {
	const notRepaired = false
	s := n.objects[name.link.Server]
	if s == nil {
		return nil
	}
	err := s.ReadObject(ctx, name.link.Object, 0, name.size, io.Discard)
	kind := fault.KindOf(err)
	examineReportsIt := kind == fault.NotFound || kind == fault.Invalid // the object is missing or too short
	if err != nil && ctx.Err() == nil && !examineReportsIt {
		n.problem(name.server, notRepaired, fmt.Errorf("%s: its bytes are damaged: %w", n.where(ctx, name), err))
		n.noteDamaged(name.link)
	}
	return ctx.Err()
}

// maxBucketNames limits how many names of buckets the check keeps in memory for its reports.
// Further buckets are reported by their ids.
const maxBucketNames = 1 << 18

// bucketCache describes names in reports. It lists the buckets when the first report needs them.
type bucketCache struct {
	once  sync.Once
	names map[cluster.BucketID]string
}

// describe returns the bucket, key, version and part of a name as text. Its first call lists the
// names of buckets from the servers in "from".
func (c *bucketCache) describe(ctx context.Context, h cluster.Referrer, from iter.Seq[cluster.BucketLister]) string {
	c.once.Do(func() { c.names = bucketNames(ctx, from) })
	return fmt.Sprintf("bucket %s, key %q, version %s, part %d", cmp.Or(c.names[h.Bucket], h.Bucket.String()), h.Key,
		h.Version, h.Part)
}

// bucketNames returns the names of buckets, for reports. It leaves out buckets of name servers that
// are damaged or cannot be opened.
func bucketNames(ctx context.Context, servers iter.Seq[cluster.BucketLister]) map[cluster.BucketID]string {
	names := map[cluster.BucketID]string{}
	for n := range servers {
		walk := cluster.WalkBucketsOf([]cluster.BucketLister{n}, cluster.ListBucketsRequest{}, cluster.AllBuckets)
		for b, err := range walk.All(ctx) {
			if err != nil || len(names) >= maxBucketNames {
				break
			}
			names[b.ID] = b.Name
		}
	}
	return names
}
