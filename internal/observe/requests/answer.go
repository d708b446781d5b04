package requests

import (
	"maps"
	"math/bits"
	"slices"
	"time"
)

// Answer is what some gateways know about a query.
type Answer struct {
	Requests []Request `json:"requests" doc:"In the order in which they have ended."`
	Omitted  int64     `json:"omitted,omitempty" doc:"Older ones that fit, but are beyond the limit or came too fast."`
	Gateways []Gateway `json:"gateways" doc:"That have answered."`
	Silent   []string  `json:"silent,omitempty" doc:"Whose requests are missing, each with the reason."`
	Operator bool      `json:"operator,omitempty" doc:"The caller sees the requests of all accounts."`
	Load     Load      `json:"load,omitzero" required:"false" doc:"Of a watch, since its last query."`

	Logs     []LogReach `json:"logs,omitempty" doc:"The access logs that were searched for this page."`
	Unlogged []string   `json:"unlogged,omitempty" doc:"Whose access log is missing or incomplete, with the reason."`
	Cursor   Cursor     `json:"cursor,omitempty" doc:"Gets the next page of the logs. Missing after the last one."`

	// Only gateways and hosts get these. KnowsLogs is missing in an answer of 0.5.0.
	Files     []LogFile `json:"files,omitempty" hidden:"true"`
	KnowsLogs bool      `json:"knowsLogs,omitempty" hidden:"true"`

	// Full says that a gateway has no place for the watch. Clients get [ErrTooManyWatchers].
	Full bool `json:"full,omitempty" hidden:"true"`
}

// Gateway describes a gateway that has answered.
type Gateway struct {
	Name  string    `json:"name" doc:"Differs for each gateway, and after each start."`
	Since time.Time `json:"since" doc:"Since when it has had the watch, or else since when it runs."`
}

// Load has the rates of the requests that fit a filter.
type Load struct {
	Requests float64            `json:"requests" doc:"A second."`
	Failed   float64            `json:"failed" doc:"A second."`
	Received float64            `json:"received" doc:"Bytes a second."`
	Sent     float64            `json:"sent" doc:"Bytes a second."`
	Senders  map[string]float64 `json:"senders,omitempty" doc:"Requests a second, of at most 1000 for each gateway."`

	Durations map[int]int64 `json:"durations,omitempty" doc:"Numbers of requests, by microseconds rounded up."`
	Median    time.Duration `json:"median" doc:"Half of the requests took at most so many nanoseconds."`
	P95       time.Duration `json:"p95" doc:"95 % of the requests took at most so many nanoseconds."`
}

// Merge adds the answer of other gateways.
func (a *Answer) Merge(b *Answer) {
	a.Requests = append(a.Requests, b.Requests...)
	a.Gateways = append(a.Gateways, b.Gateways...)
	a.Silent = append(a.Silent, b.Silent...)
	a.Logs = append(a.Logs, b.Logs...)
	a.Unlogged = append(a.Unlogged, b.Unlogged...)
	a.Files = append(a.Files, b.Files...)
	a.Cursor = a.Cursor.with(b.Cursor)
	a.Omitted += b.Omitted
	a.Full = a.Full || b.Full
	l := &a.Load
	more := &b.Load
	l.Requests += more.Requests
	l.Failed += more.Failed
	l.Received += more.Received
	l.Sent += more.Sent
	l.Senders, l.Durations = sum(l.Senders, more.Senders), sum(l.Durations, more.Durations)
}

func sum[K comparable, V int64 | float64](a, b map[K]V) map[K]V {
	if a == nil {
		return maps.Clone(b)
	}
	for k, v := range b {
		a[k] += v
	}
	return a
}

// Finish completes a merged answer. It keeps the newest requests, or all of a page of the logs.
func (a *Answer) Finish(q *Question) {
	a.Requests = withoutRepeats(a.Requests)
	if q.Query.Log { // the cursor has passed all of these requests
		SortAsLogged(a.Requests)
		a.finishLogs(q)
	} else {
		slices.SortStableFunc(a.Requests, func(x, y Request) int { return x.end().Compare(y.end()) })
		a.Requests = newest(a.Requests, &q.Query, &a.Omitted)
	}
	a.Operator = q.Scope.Operator
	a.Files = nil
	a.KnowsLogs = false
	a.Load.Median, a.Load.P95 = a.Load.percentile(50), a.Load.percentile(95)
	slices.Sort(a.Silent)
	if len(a.Silent) > 0 && !q.Scope.Operator {
		a.Silent = []string{"some gateways do not answer"}
	}
	a.Silent = slices.Compact(a.Silent)
	a.Requests, a.Gateways = append([]Request{}, a.Requests...), append([]Gateway{}, a.Gateways...) // not null
}

// withoutRepeats keeps each request once. A gateway can be reached twice, and a request can be in
// memory and in a log. The copy from memory wins, because it has the reason and the times.
func withoutRepeats(list []Request) []Request {
	indexes := make(map[string]int, len(list))
	kept := list[:0]
	for i := range list {
		r := &list[i]
		index, isRepeat := indexes[r.ID]
		switch {
		case !isRepeat:
			indexes[r.ID] = len(kept)
			kept = append(kept, *r)
		case r.Spent != (Spent{}):
			kept[index] = *r
		}
	}
	return kept
}

// SortAsLogged sorts requests by their end. Those of one millisecond keep their order, because a
// log has no finer times.
func SortAsLogged(list []Request) {
	slices.SortStableFunc(list, func(x, y Request) int {
		return x.end().Truncate(logPrecision).Compare(y.end().Truncate(logPrecision))
	})
}

func (r *Request) end() time.Time { return r.Time.Add(r.Duration) }

// newest returns the last items within the limit of a query, and counts the others.
func newest[T any](list []T, q *Query, omitted *int64) []T {
	over := max(len(list)-q.Most(), 0)
	*omitted += int64(over)
	return list[over:]
}

// step rounds a duration up to four significant bits of microseconds, which is less than 13 % more.
func step(d time.Duration) int {
	us := uint(d.Microseconds())
	shift := max(bits.Len(us)-4, 0)
	return int((us>>shift + 1) << shift)
}

func (l *Load) percentile(p int64) time.Duration {
	var all, seen int64
	for _, n := range l.Durations {
		all += n
	}
	for _, us := range slices.Sorted(maps.Keys(l.Durations)) {
		seen += l.Durations[us]
		if seen*100 >= all*p {
			return time.Duration(us) * time.Microsecond
		}
	}
	return 0
}
