package nameserver

import (
	"bytes"
	"context"
	"strings"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// List implements [cluster.NameServer]. A page ends early, with More set, when its keys and ACLs
// take cluster.MaxListedBytes, and after maxSkipped keys that it does not show. A limit above 10000
// counts as 10000.
func (s *Server) List(ctx context.Context, r cluster.ListRequest) (page cluster.ListPage, err error) {
	l, err := newListing(r.Bucket, r.Prefix, r.Delimiter, r.After, r.Limit)
	if err != nil {
		return page, err
	}
	err = s.viewFor(ctx, func(snap *store.Snapshot) error {
		// The filter "here" hides the keys of slots that this server is not to list.
		here, err := s.listedKeys(snap, r.Bucket, r.Slots)
		if err != nil {
			return err
		}
		lo, hi := l.bounds(table.TagHead, r.After)
		if bytes.Compare(lo, hi) >= 0 {
			return nil
		}
		it := snap.Iter(lo, hi)
		defer it.Close()
		canceled := cancelCheck{ctx: ctx}
		for ok := it.Next(); ok; {
			if err := canceled.err(); err != nil {
				return err
			}
			h, err := table.DecodeHead(it.Value())
			if err != nil {
				return err
			}
			deleted := h.Entry.DeleteMarker()
			// Skip a delete marker without decoding its key. The key is needed only if the page
			// ends at this delete marker.
			if deleted && l.skipped < maxSkipped-1 {
				l.skipped++
				ok = it.Next()
				continue
			}
			_, key, _, valid := table.SplitName(it.Key())
			if !valid {
				return table.ErrMalformed
			}

			// Skip hidden keys, but end the page after too many, so that a request takes limited
			// time.
			if deleted || !here.shows(key) {
				l.skipped++
				if l.skipped >= maxSkipped {
					page.More = true
					page.Next = l.markerAt(key)
					return nil
				}
				ok = it.Next()
				continue
			}
			if l.full() {
				page.More = true
				return nil
			}

			// A common prefix is one item. Seek past all keys that begin with it.
			if cp := l.commonPrefix(key); cp != "" {
				cp = strings.Clone(cp) // do not keep the whole key in memory, which may be much longer
				page.Prefixes = append(page.Prefixes, cp)
				page.Next = cp
				l.count(len(cp))
				ok = seekNext(it, l.afterPrefix(table.TagHead, cp))
				continue
			}
			e, err := table.DecodeEntry(h.Entry, key, table.DetailListing)
			if err != nil {
				return err
			}
			e.Latest = true
			page.Entries = append(l.grow(page.Entries), e)
			page.Next = key
			l.count(e.ListedBytes())
			ok = it.Next()
		}
		return it.Err()
	})
	return finishPage(page, err)
}

// finishPage returns the result of a listing. If no page follows, it clears the markers.
func finishPage(page cluster.ListPage, err error) (cluster.ListPage, error) {
	if err != nil {
		return cluster.ListPage{}, err
	}
	if !page.More {
		page.Next = ""
		page.NextVersion = cluster.VersionID{}
	}
	return page, nil
}

// listing is the common part of all listings of keys: it finds common prefixes, and counts the
// items on the page. A common prefix costs one seek, however many keys begin with it.
type listing struct {
	bucket            cluster.BucketID
	prefix, delimiter string
	limit             int

	items   int // keys and common prefixes on the page
	bytes   int // memory that the page takes
	skipped int // keys that the page does not show
}

// newListing validates the arguments of a listing. The marker may end with cluster.StillOpen, which
// does not count towards its length.
func newListing(bucket cluster.BucketID, prefix, delimiter, marker string, limit int) (*listing, error) {
	if err := checkBucketID(bucket); err != nil {
		return nil, err
	}
	if err := checkNames(prefix, delimiter, strings.TrimSuffix(marker, cluster.StillOpen)); err != nil {
		return nil, err
	}
	limit, err := checkLimit(limit)
	return &listing{bucket: bucket, prefix: prefix, delimiter: delimiter, limit: limit}, err
}

func (l *listing) commonPrefix(key string) string {
	return cluster.CommonPrefix(key, l.prefix, l.delimiter)
}

// bounds returns the range [lo, hi) of store keys in a table that the page may show: the keys that
// begin with the prefix and come after the marker. The range is empty when lo >= hi.
//
// If the marker is in a common prefix, that prefix has been listed, and the range begins after all
// its keys. The exception is a marker that ends with cluster.StillOpen: its common prefix has not
// been listed yet.
func (l *listing) bounds(tag byte, marker string) (lo, hi []byte) {
	lo = table.AppendNamePrefix(make([]byte, 0, table.BucketPrefixBytes+len(l.prefix)+8), tag, l.bucket, l.prefix)
	hi = table.Successor(lo)
	if marker == "" {
		return lo, hi
	}
	start := l.afterName(tag, marker)
	if cp := l.commonPrefix(marker); cp != "" {
		start = l.afterPrefix(tag, cp)
		if key, open := strings.CutSuffix(marker, cluster.StillOpen); open {
			start = l.afterName(tag, key)
		}
	}
	if bytes.Compare(start, lo) > 0 {
		lo = start
	}
	return lo, hi
}

// markerAt returns the marker of a page that stops at a key which it does not show. If the key is
// in a common prefix, the suffix cluster.StillOpen tells the next page that the prefix has not been
// listed yet.
func (l *listing) markerAt(key string) string {
	if l.commonPrefix(key) != "" {
		return key + cluster.StillOpen
	}
	return strings.Clone(key)
}

// afterName returns the first possible store key after all store keys of an object key.
func (l *listing) afterName(tag byte, key string) []byte {
	return table.Successor(table.AppendName(nil, tag, l.bucket, key))
}

// afterPrefix returns the first possible store key after all object keys with a prefix.
func (l *listing) afterPrefix(tag byte, prefix string) []byte {
	return table.Successor(table.AppendNamePrefix(nil, tag, l.bucket, prefix))
}

// full reports whether the page has reached a limit.
func (l *listing) full() bool { return l.items >= l.limit || l.bytes > cluster.MaxListedBytes }

// count adds an item of n bytes to the size of the page.
func (l *listing) count(n int) {
	l.items++
	l.bytes += n
}

// grow makes room for one more entry. Entries are large, so capacity grows fourfold, up to the
// limit of the page. append would allocate and clear about twice as much memory.
func (l *listing) grow(es []cluster.Entry) []cluster.Entry {
	if len(es) < cap(es) {
		return es
	}
	return append(make([]cluster.Entry, 0, min(l.limit, max(4*len(es), 128))), es...)
}

// seekNext moves an iterator forward to the first entry at or after key, and reports whether there
// is one. key must be greater than the key of the current entry.
func seekNext(it *store.Iter, key []byte) bool {
	it.Seek(key)
	return it.Next()
}
