// Package listing merges the pages of name servers into one page of a bucket's objects, versions
// or uploads. Each name server that has keys of the bucket is a stream, and the streams are merged
// in byte order. For a bucket of any size, a listing holds one page of each name server in memory.
// When keys move to another name server meanwhile, the listing begins again.
//
// Invariants:
//
//  1. A stream with an empty buffer and more results is filled before the next item is chosen. So
//     the chosen item is the smallest of all.
//  2. An item equal to the last returned one is dropped. Every server that has keys below a common
//     prefix returns this prefix.
//  3. A name server ends its page early after many delete markers, so that no call takes long. That
//     position is called a stop. No item behind a stop is chosen before its server has continued.
//     [Budget] decides whether the server continues, or the merged page ends at the stop.
//
// The package keeps no state between calls, and has no locks. A call reads the first page of each
// name server on a goroutine of its own, and waits for them.
package listing

import (
	"context"

	"golang.org/x/sync/errgroup"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// MaxItems is the most items that one page of a name server has. It is also the default and the
// maximum of max-keys in S3.
const MaxItems = 1000

// Page is a page of objects or versions, in order. Entries point into the pages of the name
// servers.
type Page struct {
	Entries  []*cluster.Entry
	Prefixes []string
	More     bool
	Last     string // the last returned entry or prefix: the marker for the next page

	LastVersion cluster.VersionID // the last entry's version in a listing of versions; zero after a prefix
}

// Empty reports whether the page has neither an entry nor a common prefix.
func (p *Page) Empty() bool { return len(p.Entries)+len(p.Prefixes) == 0 }

// eachShares calls fn with the name servers that have keys of a bucket. It begins again when keys
// have moved to another name server meanwhile.
func eachShares[R any](ctx context.Context, t cluster.Topology, bucket cluster.BucketID,
	fn func([]cluster.Share) (R, error)) (out R, err error) {
	for attempt := 0; ; attempt++ {
		shares, err := t.Shares(bucket)
		if err != nil {
			return out, err
		}
		out, err = fn(shares)
		if err == nil || !t.RetryMoved(ctx, attempt, err) {
			return out, err
		}
	}
}

// inParallel calls fn for each of n name servers at the same time.
func inParallel(ctx context.Context, n int, fn func(ctx context.Context, i int) error) error {
	work, ctx := errgroup.WithContext(ctx)
	for i := range n {
		work.Go(func() error { return fn(ctx, i) })
	}
	return work.Wait()
}

// errNoProgress returns the error for a name server that reports more results, but returns an empty
// page and a marker that has not advanced.
func errNoProgress(after string) error {
	return fault.New(fault.Internal, "a name server lists nothing after %q and reports that there is more", after)
}

// pageSize counts the items and bytes on a page that is being merged.
type pageSize struct {
	limit        int // how many items the page may have
	items, bytes int
}

// add counts one more item on the page, which takes the given number of bytes.
func (p *pageSize) add(bytes int) {
	p.items++
	p.bytes += bytes
}

// full reports whether the page may not have more items.
func (p *pageSize) full() bool { return p.items >= p.limit || p.bytes > cluster.MaxListedBytes }

// wanted returns how many items to ask one name server for. It divides the number of items that
// probably still fit on the page by shares, and adds a few.
//
// One server has all names of a directory. So the names of a bucket with many directories are
// spread over all servers, and the names of a bucket without directories are on one. The first
// requests assume an even spread: shares is the number of servers. A server that has to be asked
// again gets a request with shares = 2.
func (p *pageSize) wanted(shares int) int {
	if p.full() {
		return 1 // the page is full, and one item shows whether there are more
	}
	const spare = 16
	left := p.limit - p.items
	if p.bytes > 0 {
		// Estimate how many more items of the average size fit.
		left = min(left, (cluster.MaxListedBytes-p.bytes)*p.items/p.bytes+1)
	}
	// One item more than fits is enough to show whether another page follows.
	return min(left/shares+spare, left+1, MaxItems)
}
