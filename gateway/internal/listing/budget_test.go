package listing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// timeIsUp is a budget that is already spent, so a page ends where a name server first stops.
var timeIsUp = Budget{Spent: func() time.Duration { return searchTime }}

// markersPerCall is how many delete markers the test's fake name server skips before it ends a
// page.
const markersPerCall = 10

// aged is a fake name server with many delete markers. Each key that ends with an x is a delete
// marker.
type aged struct {
	cluster.NameServer
	keys  []string // sorted
	calls int
}

func isDeleted(key string) bool { return strings.HasSuffix(key, "x") }

// List returns a page as a real name server does. It ends the page early after markersPerCall
// delete markers.
func (s *aged) List(_ context.Context, r cluster.ListRequest) (page cluster.ListPage, _ error) {
	s.calls++
	after := r.KeyOf(r.After)
	var passed string // the common prefix that was listed last, whose keys are skipped
	// Unless the marker ends with cluster.StillOpen, its common prefix has been listed already.
	if after == r.After {
		passed = cluster.CommonPrefix(after, "", r.Delimiter)
	}
	skipped := 0
	for _, key := range s.keys {
		prefix := cluster.CommonPrefix(key, "", r.Delimiter)
		switch {
		// This key was listed already, by itself or as part of a common prefix.
		case key <= after, prefix != "" && prefix == passed:
		case isDeleted(key):
			skipped++
			if skipped < markersPerCall {
				continue
			}
			// Stop here. Within a common prefix, add cluster.StillOpen to the marker, so that the
			// next call goes on searching that prefix.
			page.More = true
			page.Next = key
			if prefix != "" {
				page.Next += cluster.StillOpen
			}
			return page, nil
		case len(page.Entries)+len(page.Prefixes) == r.Limit:
			page.More = true
			return page, nil
		case prefix != "":
			page.Prefixes = append(page.Prefixes, prefix)
			page.Next = prefix
			passed = prefix
		default:
			page.Entries = append(page.Entries, cluster.Entry{Key: key})
			page.Next = key
		}
	}
	page.Next = ""
	return page, nil
}

// markers returns the keys of n delete markers that begin with prefix.
func markers(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%s%04dx", prefix, i))
	}
	return keys
}

func sharesOf(servers ...*aged) (shares []cluster.Share) {
	for _, s := range servers {
		shares = append(shares, cluster.Share{NameServer: s})
	}
	return shares
}

// namesOn returns the keys and common prefixes of a page in one sorted list.
func namesOn(page Page) []string {
	names := slices.Clone(page.Prefixes)
	for _, e := range page.Entries {
		names = append(names, e.Key)
	}
	slices.Sort(names)
	return names
}

// TestBudget checks when a listing gives up among delete markers, if each call of the name server
// takes 300 ms.
func TestBudget(t *testing.T) {
	t.Parallel()
	busy := errors.New("no turn")
	for _, tc := range []struct {
		name   string
		keys   []string
		yield  error    // the result of Budget.Yield
		want   []string // the names on the page
		more   bool
		calls  int   // how many calls the name server must get; each skips 10 delete markers
		failed error // the error of the listing
	}{
		{name: "goes on to the first key", keys: append(markers("b", 500), "c"), want: []string{"c"}, calls: 51},
		{name: "goes on to the end", keys: markers("b", 500), calls: 51},
		{name: "ends empty after 20 s", keys: append(markers("b", 900), "c"), more: true, calls: 67},
		{name: "fills the page", keys: slices.Concat([]string{"a"}, markers("b", 30), []string{"c"}),
			want: []string{"a", "c"}, calls: 4},
		{name: "ends short after 1 s", keys: slices.Concat([]string{"a"}, markers("b", 500), []string{"c"}),
			want: []string{"a"}, more: true, calls: 4},
		{name: "ends short without a turn", keys: append([]string{"a"}, markers("b", 30)...), yield: busy,
			want: []string{"a"}, more: true, calls: 1},
		{name: "fails if empty without a turn", keys: markers("b", 30), yield: busy, failed: busy, calls: 1},
	} {
		server := &aged{keys: tc.keys}
		yields := 0
		page, err := listFrom(t.Context(), sharesOf(server), cluster.ListRequest{Limit: MaxItems}, Budget{
			Spent: func() time.Duration { return time.Duration(server.calls) * 300 * time.Millisecond },
			Yield: func() error {
				yields++
				return tc.yield
			},
		})
		if got := namesOn(page); !errors.Is(err, tc.failed) || !slices.Equal(got, tc.want) || page.More != tc.more {
			t.Errorf("%s: got %q, more %t, error %v; want %q, %t, %v", tc.name, got, page.More, err, tc.want, tc.more,
				tc.failed)
		}
		if server.calls != tc.calls || yields < server.calls-1 {
			t.Errorf("%s: %d calls and %d yields, want %d calls with a yield between them", tc.name, server.calls,
				yields, tc.calls)
		}
	}
}

// TestOnlyNeededMarkersArePassed checks that a listing does not read delete markers that cannot
// change its page: those in a folder that another name server has already listed, and those behind
// the end of the page.
func TestOnlyNeededMarkersArePassed(t *testing.T) {
	t.Parallel()
	inFolder := &aged{keys: markers("a/", 500)}
	behind := &aged{keys: markers("z", 500)}
	live := &aged{keys: []string{"a/k", "b", "c"}}
	r := cluster.ListRequest{Delimiter: "/", Limit: 2}
	page, err := listFrom(t.Context(), sharesOf(inFolder, behind, live), r, Endless)
	must.Succeed(t, err)
	if got, want := namesOn(page), []string{"a/", "b"}; !slices.Equal(got, want) || !page.More {
		t.Errorf("listed %q, more %t; want %q and more", got, page.More, want)
	}
	// The first server needs a second call, which skips the rest of the folder that is listed.
	if inFolder.calls != 2 || behind.calls != 1 {
		t.Errorf("the servers got %d and %d calls, want 2 and 1", inFolder.calls, behind.calls)
	}
}

// TestRandomMarkers follows the pages of buckets that consist mostly of delete markers. Each name
// must appear once with any budget. With a large budget, only the last page may be short.
func TestRandomMarkers(t *testing.T) {
	t.Parallel()
	random := testseed.Rand(t)
	for range 300 {
		// Make up to four fake name servers, and a request with a small limit.
		servers := make([]*aged, 1+random.IntN(4))
		for i := range servers {
			servers[i] = new(aged)
		}
		r := cluster.ListRequest{Delimiter: []string{"", "/"}[random.IntN(2)], Limit: 1 + random.IntN(5)}

		// Make eight groups of 50 keys. Half of each group is in a folder, and 29 of 30 keys are
		// deleted.
		var want []string
		for i := range 400 {
			separator := "-/"[i%50/25] // the keys 25 to 49 of a group get a slash
			key := fmt.Sprintf("%d%c%04d", i/50, separator, i)
			// The suffix x marks a deleted key.
			if random.IntN(30) > 0 {
				key += "x"
			} else if prefix := cluster.CommonPrefix(key, "", r.Delimiter); prefix != "" {
				want = append(want, prefix)
			} else {
				want = append(want, key)
			}
			s := servers[random.IntN(len(servers))]
			s.keys = append(s.keys, key)
		}
		want = slices.Compact(want)

		// Choose an endless budget, or one that often runs out, and follow all pages.
		isAmple := random.IntN(2) == 0
		budget := Endless
		if !isAmple {
			budget.Spent = func() time.Duration { return time.Duration(random.IntN(3)) * searchTime / 2 }
		}
		var got []string
		for more := true; more; {
			page, err := listFrom(t.Context(), sharesOf(servers...), r, budget)
			must.Succeed(t, err)
			names := namesOn(page)
			if isAmple && page.More && len(names) < r.Limit {
				t.Fatalf("%d servers, request %+v: the page has only %q", len(servers), r, names)
			}
			got = append(got, names...)
			more = page.More
			r.After = page.Last
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%d servers, request %+v: listed %q, want %q", len(servers), r, got, want)
		}
	}
}
