package requests

import (
	"context"
	"strings"
	"testing"
	"time"

	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// collect runs a search to its end, and returns the ids of the requests. A star follows each
// request that has a Why.
func collect(t *testing.T, s *Search) (ids string) {
	t.Helper()
	for s.More() {
		page, err := s.Next(t.Context())
		must.Succeed(t, err)
		for _, r := range page {
			ids += r.ID
			if r.Why != nil {
				ids += "*"
			}
		}
	}
	return ids
}

// TestSearchOfSeveralHosts checks a search in which some requests are both in memory and in an
// access log, and one host stops answering after the first page.
func TestSearchOfSeveralHosts(t *testing.T) {
	t.Parallel()
	// logged makes a request as an access log has it, and kept as a gateway has it in memory.
	logged := func(id string, second int64) Request { return Request{ID: id, Time: time.Unix(second, 0)} }
	kept := func(id string, second int64) Request {
		return Request{ID: id, Time: time.Unix(second, 5), Why: new(Why), Spent: Spent{Storage: 1}}
	}
	one := LogReach{Name: "1", Host: "one", Since: time.Unix(0, 0)}
	two := LogReach{Name: "2", Host: "two"}
	more := CursorOf("1", Position{1, 1}).with(CursorOf("2", Position{1, 0}))

	// The second page lacks the log of host two.
	pages := map[Cursor]Answer{
		"": {Requests: []Request{logged("c", 3), logged("d", 4), kept("a", 1), kept("c", 3)}, Cursor: more,
			Logs: []LogReach{one, two}, Unlogged: []string{"three: it keeps no access log"}},
		more: {Requests: []Request{logged("a", 1), logged("b", 2)}, Logs: []LogReach{one}},
	}
	for _, scope := range []Scope{{Operator: true}, {Account: 1}} {
		s := NewSearch(func(_ context.Context, q *Query) (a Answer, _ error) {
			a.Merge(new(pages[q.Cursor]))
			a.Finish(&Question{Query: *q, Scope: scope})
			return a, q.Check()
		}, Query{Limit: 1})

		// Requests a and c must appear only once, and must come from a gateway's memory. collect
		// marks such requests with a star.
		got := collect(t, s)
		caveats := strings.Join(s.Caveats(), " ")
		if got != "a*c*db" || len(s.Silent) != 1 || !strings.Contains(caveats, "may be missing") {
			t.Errorf("%+v gets %s, %q and %s", scope, got, s.Silent, caveats)
		}
		for _, host := range []string{"one", "three"} {
			if strings.Contains(caveats, host) != scope.Operator {
				t.Errorf("%+v gets %q, but only operators must learn of host %s", scope, caveats, host)
			}
		}
	}
}

// TestImpossibleSearches checks that queries with contradicting fields or malformed cursors are
// refused.
func TestImpossibleSearches(t *testing.T) {
	t.Parallel()
	// A search of the log cannot be a watch, and a cursor needs Log. The last three cursors lack
	// the position, have a negative offset, and end with an empty item.
	for _, q := range []Query{{Log: true, Watch: "w"}, {Cursor: "a:1:1"}, {Log: true, Cursor: "a"},
		{Log: true, Cursor: "a:1:-1"}, {Log: true, Cursor: "a:1:1,"}} {
		if fault.KindOf(q.Check()) != fault.Invalid {
			t.Errorf("%+v is accepted", q)
		}
	}
}

// TestSearchAtOlderEndpoint searches by access key at an endpoint that refuses the newer fields.
// The search must repeat the query in the old form, and be refused only once in two searches.
func TestSearchAtOlderEndpoint(t *testing.T) {
	t.Parallel()
	refusals := 0
	ask := WithOlderEndpoints(func(_ context.Context, q *Query) (Answer, error) {
		if q.Log || q.AccessKey != "" || q.User != "web" {
			refusals++
			return Answer{}, fault.New(fault.Invalid, "unexpected property")
		}
		// Only request a must remain: b matches by its user's name, and c is the refused query.
		return Answer{Gateways: make([]Gateway, 1), Requests: []Request{{ID: "a", Sender: Sender{AccessKey: "web"}},
			{ID: "b", Sender: Sender{User: "web", AccessKey: "other"}},
			{ID: "c", Sender: Sender{AccessKey: "web"}, Operation: "Management", Status: 422}}}, nil
	})
	for range 2 {
		s := NewSearch(ask, Query{AccessKey: "web"})
		if got := collect(t, s); got != "a" || refusals != 1 || len(s.Caveats()) != 1 {
			t.Errorf("got %s and %q after %d refusals", got, s.Caveats(), refusals)
		}
	}
}
