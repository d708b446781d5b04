package requests

import (
	"maps"
	"math/bits"
	"slices"
	"time"
)

// Answer is the reply of one or more gateways to a query.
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

	// Only gateways and hosts exchange these fields, and clients never get them. KnowsLogs is false
	// in an answer from ostor 0.5.0, which cannot search access logs.
	Files     []LogFile `json:"files,omitempty" hidden:"true"`
	KnowsLogs bool      `json:"knowsLogs,omitempty" hidden:"true"`

	// Full says that a gateway has no room for the watch. Clients get [ErrTooManyWatchers].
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
	l.Senders = sum(l.Senders, more.Senders)
	l.Durations = sum(l.Durations, more.Durations)
}

// sum adds the values of b to those of a, and returns the result. It may change a, but never b.
func sum[K comparable, V int64 | float64](a, b map[K]V) map[K]V {
	if a == nil {
		return maps.Clone(b)
	}
	for k, v := range b {
		a[k] += v
	}
	return a
}

// Finish prepares a merged answer for the client. It sorts the requests, and keeps only the newest
// within the query's limit. A page of a search in the access logs keeps all its requests.
func (a *Answer) Finish(q *Question) {
	a.Requests = withoutRepeats(a.Requests)
	// A page of the logs must not be cut, because the cursor has already passed all of its
	// requests.
	if q.Query.Log {
		SortAsLogged(a.Requests)
		a.finishLogs(q)
	} else {
		slices.SortStableFunc(a.Requests, func(x, y Request) int { return x.end().Compare(y.end()) })
		a.Requests = newest(a.Requests, &q.Query, &a.Omitted)
	}

	// Clear the fields that clients must not get, and compute the percentiles.
	a.Operator = q.Scope.Operator
	a.Files = nil
	a.KnowsLogs = false
	a.Load.Median = a.Load.percentile(50)
	a.Load.P95 = a.Load.percentile(95)

	// Customers learn that gateways are missing, but not which.
	slices.Sort(a.Silent)
	if len(a.Silent) > 0 && !q.Scope.Operator {
		a.Silent = []string{"some gateways do not answer"}
	}
	a.Silent = slices.Compact(a.Silent)

	// Make sure that the JSON has [] and not null.
	a.Requests = append([]Request{}, a.Requests...)
	a.Gateways = append([]Gateway{}, a.Gateways...)
}

// withoutRepeats removes duplicate requests. They occur because a gateway can be reached twice, and
// because a request can be both in memory and in an access log. The copy from memory wins, because
// only it has Why and Spent.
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
		// Prefer a duplicate from a gateway's memory, which has more details.
		case r.Spent != (Spent{}):
			kept[index] = *r
		}
	}
	return kept
}

// SortAsLogged sorts requests by their end. Requests that end in the same millisecond keep their
// order, because an access log has no finer times.
func SortAsLogged(list []Request) {
	slices.SortStableFunc(list, func(x, y Request) int {
		return x.end().Truncate(logPrecision).Compare(y.end().Truncate(logPrecision))
	})
}

func (r *Request) end() time.Time { return r.Time.Add(r.Duration) }

// newest returns the last items of list that fit into the query's limit, and adds the number of the
// others to *omitted.
func newest[T any](list []T, q *Query, omitted *int64) []T {
	over := max(len(list)-q.Most(), 0)
	*omitted += int64(over)
	return list[over:]
}

// durationBucket returns the key of a duration in Load.Durations: its microseconds, rounded up to
// four significant bits. The rounding adds less than 13 %.
func durationBucket(d time.Duration) int {
	us := uint(d.Microseconds())
	shift := max(bits.Len(us)-4, 0)
	return int((us>>shift + 1) << shift)
}

// percentile returns the duration that p percent of the requests did not exceed, or 0 if there were
// no requests.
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
