package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
)

// listedNames is a BucketLister whose buckets have these sorted names. If it is nil, its calls
// fail.
type listedNames []string

var errNoNames = errors.New("the server is away")

// ListBuckets returns a page of the names after r.After. It fails if l is nil.
func (l listedNames) ListBuckets(_ context.Context, r ListBucketsRequest) (page BucketPage, err error) {
	if l == nil {
		return page, errNoNames
	}
	for _, name := range l {
		page.More = len(page.Buckets) == r.Limit
		if page.More {
			break
		}
		if name > r.After {
			page.Buckets = append(page.Buckets, Bucket{Name: name})
		}
	}
	return page, nil
}

// TestBucketWalk checks that a walk merges the buckets of several servers in the order of their
// names, and ends with the error of a server that fails.
func TestBucketWalk(t *testing.T) {
	t.Parallel()
	servers := []listedNames{{}, {}, {}}
	var names []string
	// Two servers get several pages of buckets each, and the third server gets none.
	for i := range 100 {
		names = append(names, fmt.Sprintf("b%03d", i))
		// Of every three buckets, the first server gets two and the second server one.
		servers[i%3%2] = append(servers[i%3%2], names[i])
	}

	const limit = 1 // gives the smallest pages
	var got []string
	for b, err := range WalkBucketsOf(servers, ListBucketsRequest{After: names[9]}, limit).All(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, b.Name)
	}
	if !slices.Equal(got, names[10:]) {
		t.Errorf("got %v", got)
	}

	// A nil listedNames is a server that fails.
	var errs []error
	for _, err := range WalkBucketsOf(append(servers, nil), ListBucketsRequest{}, limit).All(t.Context()) {
		errs = append(errs, err)
	}
	if !slices.Equal(errs, []error{errNoNames}) {
		t.Errorf("with a server that fails: %v", errs)
	}
}
