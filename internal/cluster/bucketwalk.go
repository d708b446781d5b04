package cluster

import (
	"context"
	"iter"
)

// BucketLister is the part of a name server that a BucketWalk reads.
type BucketLister interface {
	ListBuckets(ctx context.Context, r ListBucketsRequest) (BucketPage, error)
}

// BucketWalk lists the buckets of several name servers by name. It reads a few records ahead from
// each server, so its memory does not depend on the number of buckets.
type BucketWalk struct {
	sources []bucketSource
	request ListBucketsRequest
}

// bucketSource has the next buckets of one name server.
type bucketSource struct {
	server BucketLister
	page   []Bucket
	after  string // name of the last bucket that was read
	more   bool
}

// AllBuckets is the value that a caller who reads all buckets passes to WalkBuckets as its limit.
const AllBuckets = 1000

// WalkBuckets begins a walk over the buckets of a volume after r.After. limit says about how many
// buckets the caller will read. It only sets the size of the pages.
func WalkBuckets(t Topology, r ListBucketsRequest, limit int) (*BucketWalk, error) {
	servers, err := t.RecordServers()
	if err != nil {
		return nil, err
	}
	return WalkBucketsOf(servers, r, limit), nil
}

// WalkBucketsOf is WalkBuckets for the buckets of some servers.
func WalkBucketsOf[S BucketLister](servers []S, r ListBucketsRequest, limit int) *BucketWalk {
	w := &BucketWalk{request: r}
	// Divide limit evenly among the servers, and make a page twice that large. So most walks need
	// only one page from each server.
	const minPage, maxPage = 16, 1000
	w.request.Limit = min(max(minPage, 2*limit/max(len(servers), 1)), maxPage)
	for _, s := range servers {
		w.sources = append(w.sources, bucketSource{server: s, after: r.After, more: true})
	}
	return w
}

// All returns the remaining buckets. An error is the last element.
func (w *BucketWalk) All(ctx context.Context) iter.Seq2[*Bucket, error] {
	return func(yield func(*Bucket, error) bool) {
		for {
			b, err := w.Next(ctx)
			if err != nil {
				yield(nil, err)
				return
			}
			if b == nil || !yield(b, nil) {
				return
			}
		}
	}
}

// Next returns the next bucket, or nil after the last one.
func (w *BucketWalk) Next(ctx context.Context) (*Bucket, error) {
	// Find the server whose next bucket has the smallest name. Refill empty pages on the way.
	var first *bucketSource
	for i := range w.sources {
		s := &w.sources[i]
		if len(s.page) == 0 && s.more {
			r := w.request
			r.After = s.after
			page, err := s.server.ListBuckets(ctx, r)
			if err != nil {
				return nil, err
			}
			s.page = page.Buckets
			s.more = page.More
			if n := len(s.page); n > 0 {
				s.after = s.page[n-1].Name
			} else {
				s.more = false
			}
		}
		if len(s.page) == 0 {
			continue
		}
		if first == nil || s.page[0].Name < first.page[0].Name {
			first = s
		}
	}
	if first == nil {
		return nil, nil
	}
	b := &first.page[0]
	first.page = first.page[1:]
	return b, nil
}
