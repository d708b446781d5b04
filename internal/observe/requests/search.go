package requests

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/internal/fault"
)

// Ask sends a query to the gateways of a store.
type Ask func(context.Context, *Query) (Answer, error)

// Search gets all past requests that fit a query, from the memory of the gateways and from the
// access logs of the hosts. It asks for one page at a time:
//
//	q := requests.Query{Filter: requests.Filter{AccessKey: key}, Since: since}
//	s := requests.NewSearch(ask, q)
//	for s.More() {
//		page, err := s.Next(ctx)
//		...
//	}
//
// Each request appears once. Each log is read from its newest line to its oldest. So for one host,
// a page has older requests than the page before it, but across hosts it need not. After the last
// page, show [Search.Caveats].
type Search struct {
	Query Query // the caller may raise Since between pages, to end the search sooner

	// These fields collect what the pages have reported so far.
	Gateways []Gateway // the gateways that have answered from their memory
	// Omitted counts the matching requests in the gateways' memory that were beyond the limit.
	Omitted  int64
	Silent   []string // the hosts and gateways that have not answered, with the reason
	Unlogged []string // the hosts whose access log was not searched, with the reason

	ask        Ask
	since      time.Time // Query.Since at the start of the search
	logs       map[string]LogReach
	remembered map[string]bool // the ids on the first page, which may come from memory and recur in a log
	begun      bool
}

// NewSearch returns a search that has not asked for a page yet. The query's limit applies to each
// page.
func NewSearch(ask Ask, q Query) *Search {
	q.Log = true
	return &Search{Query: q, ask: ask, since: q.Since, logs: map[string]LogReach{}, remembered: map[string]bool{}}
}

// More reports whether there is another page. That page may be empty.
func (s *Search) More() bool { return !s.begun || s.Query.Cursor != "" }

// Next returns the requests of the next page, the oldest first.
func (s *Search) Next(ctx context.Context) ([]Request, error) {
	a, err := s.ask(ctx, &s.Query)
	if err != nil {
		return nil, err
	}

	// The first page has the requests from memory. Drop them when they recur in an access log.
	page := slices.DeleteFunc(a.Requests, func(r Request) bool { return s.remembered[r.ID] })
	if !s.begun {
		s.Gateways = a.Gateways
		s.Omitted = a.Omitted
		for i := range page {
			s.remembered[page[i].ID] = true
		}
	}
	s.begun = true

	// Collect what the page says about missing hosts and about the logs.
	s.Query.Cursor = a.Cursor
	s.Silent = union(s.Silent, a.Silent)
	s.Unlogged = union(s.Unlogged, a.Unlogged)
	for _, l := range a.Logs {
		l.Lost += s.logs[l.Name].Lost
		s.logs[l.Name] = l
	}
	return page, nil
}

// union returns the strings of both lists, sorted and without duplicates.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(append(a, b...))))
}

// HasLogs reports whether any access log was searched.
func (s *Search) HasLogs() bool { return len(s.logs) > 0 }

// Caveats returns sentences about what a finished search cannot know: how far back the logs reach,
// and whose log is missing. They do not repeat Silent.
func (s *Search) Caveats() []string {
	const withReach = true
	return s.notes(withReach)
}

// Gaps is like Caveats, but leaves out the sentences that say that the logs reach far enough.
func (s *Search) Gaps() []string {
	const withReach = false
	return s.notes(withReach)
}

// notes returns sentences about logs that are too short, have lost lines, or are missing. If
// withReach is set, it also says how far back the logs reach when they are long enough for the
// query.
func (s *Search) notes(withReach bool) (notes []string) {
	// Sort the logs by how far back they reach, the shortest reach first. So all other logs reach
	// back at least as far as the first one.
	logs := slices.SortedFunc(maps.Values(s.logs), func(a, b LogReach) int {
		return cmp.Or(b.Since.Compare(a.Since), strings.Compare(a.Host, b.Host))
	})
	for i, l := range logs {
		name := "The access log"
		since := l.Since.Local().Format(time.DateTime)
		if l.Host != "" {
			name += " of " + l.Host
		} else if len(logs) > 1 {
			name = "An access log"
		}
		switch {
		// The log begins later than the time range of the query.
		case l.Since.After(s.since):
			notes = append(notes, fmt.Sprintf("%s reaches back only to %s.", name, since))
		case !withReach: // this log reaches far enough, and the caller wants only gaps
		case len(logs) == 1:
			notes = append(notes, fmt.Sprintf("%s reaches back to %s.", name, since))
		case i == 0:
			notes = append(notes, fmt.Sprintf("All %d access logs reach back to %s.", len(logs), since))
		}

		// Customers get neither the host nor the true number of lost lines.
		if l.Lost > 0 && l.Host != "" {
			notes = append(notes, fmt.Sprintf("%s has lost lines in this time: %d.", name, l.Lost))
		} else if l.Lost > 0 {
			notes = append(notes, name+" has lost lines in this time.")
		}
	}
	for _, reason := range s.Unlogged {
		notes = append(notes, "Requests may be missing. "+reason)
	}
	return slices.Compact(notes)
}

// WithOlderEndpoints returns an Ask that also works with an endpoint of ostor 0.5.0, which refuses
// the fields Log and AccessKey. Such an endpoint is asked again without these fields, and answers
// only from the memory of the gateways. Calls of the returned function must not overlap.
func WithOlderEndpoints(ask Ask) Ask {
	isOlder := false
	return func(ctx context.Context, q *Query) (Answer, error) {
		// Pass the query on unchanged if it uses no new field. Do the same if it has a cursor,
		// because only a newer endpoint can have returned one.
		hasNewFields := q.Log || q.AccessKey != ""
		if q.Cursor != "" || !hasNewFields {
			return ask(ctx, q)
		}

		// Try the query as it is, unless the endpoint is already known to be old.
		var refusal error
		if !isOlder {
			a, err := ask(ctx, q)
			if !errors.Is(err, fault.Invalid) {
				return a, err
			}
			refusal = err
		}

		// Ask without the new fields. An old endpoint accepts an access key in the field User.
		older := *q
		older.Log = false
		older.AccessKey = ""
		older.User = cmp.Or(q.User, q.AccessKey)
		a, err := ask(ctx, &older)
		if err != nil { // the endpoint's version was not the cause of the refusal
			return a, cmp.Or(refusal, err)
		}
		isOlder = true
		a.FromOlderVersion("the endpoint", q)
		// Hide the refused query itself, which the endpoint has recorded as a failed request.
		a.Requests = slices.DeleteFunc(a.Requests, func(r Request) bool {
			return r.Operation == "Management" && r.Status == http.StatusUnprocessableEntity
		})
		return a, nil
	}
}

// FromOlderVersion corrects an answer from an older version of ostor, which has ignored the query's
// fields Log, Cursor and AccessKey. who names that host or endpoint.
func (a *Answer) FromOlderVersion(who string, q *Query) {
	if q.Log && len(a.Gateways) > 0 {
		a.Unlogged = append(a.Unlogged, who+": its version of ostor does not search the access log")
	}
	a.Requests = slices.DeleteFunc(a.Requests, func(r Request) bool {
		// An older version sends all requests from its memory with the first page, so a later page
		// only repeats them.
		isRepeat := q.Cursor != ""
		hasOtherKey := q.AccessKey != "" && r.AccessKey != q.AccessKey
		return isRepeat || hasOtherKey
	})
}
