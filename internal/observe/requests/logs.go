package requests

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/internal/fault"
)

// With Query.Log, the hosts also search their access logs, one page for each query. Package
// accesslog reads the files, and [Search] asks for the pages.

// LogFile identifies the access log of a gateway. The gateway does not search the file itself, but
// reports it to the process that answers for its host. So a file that several gateways share is
// searched only once.
type LogFile struct {
	Name string `json:"name"` // identifies the log; all gateways that share the log use the same name
	Host string `json:"host"` // the name of the host, for display
	Path string `json:"path"`
}

// LogReach says how far back an access log goes, and how many lines it has lost.
type LogReach struct {
	Name  string    `json:"name" doc:"Differs for each log."`
	Host  string    `json:"host,omitempty" doc:"Only operators get it."`
	Since time.Time `json:"since" doc:"It has no older requests. The last page of a search knows this best."`
	Lost  int64     `json:"lost,omitempty" doc:"Lines that could not be written, in the time of this page."`
}

// Cursor says where a search continues. It has a position for each access log that has more pages.
// In a query, the empty cursor asks for the first page. In an answer, it means that there are no
// more pages.
type Cursor string

// Position is an offset in one file of an access log. A search continues backwards from there. The
// zero value stands for the newest line.
type Position struct {
	File   uint64 // identifies the file, even after a rotation has renamed it
	Offset int64
}

// CursorOf returns the cursor for one log. The zero position gives the empty cursor.
func CursorOf(log string, p Position) Cursor {
	if p == (Position{}) {
		return ""
	}
	return Cursor(fmt.Sprintf("%s:%x:%x", log, p.File, p.Offset))
}

// In returns the cursor's position in the named log. isOpen is false if the search of that log has
// ended. The empty cursor begins a search, so it is open for every log, at the zero position.
func (c Cursor) In(log string) (_ Position, isOpen bool) {
	for name, p := range c.all {
		if name == log {
			return p, true
		}
	}
	return Position{}, c == ""
}

// all yields the name of each log in the cursor with its position. A malformed position is zero.
func (c Cursor) all(yield func(log string, p Position) bool) {
	if c == "" {
		return
	}
	for item := range strings.SplitSeq(string(c), ",") {
		name, position, _ := strings.Cut(item, ":")
		if !yield(name, parsePosition(position)) {
			return
		}
	}
}

// parsePosition parses FILE:OFFSET, both in hexadecimal. It returns the zero position for a
// malformed text.
func parsePosition(text string) Position {
	fileText, offsetText, _ := strings.Cut(text, ":")
	file, err := strconv.ParseUint(fileText, 16, 64)
	if err != nil {
		return Position{}
	}
	offset, err := strconv.ParseInt(offsetText, 16, 64)
	if err != nil || offset < 0 {
		return Position{}
	}
	return Position{file, offset}
}

// with joins the cursors of different logs. Either may be empty.
func (c Cursor) with(more Cursor) Cursor {
	if c == "" || more == "" {
		return c + more
	}
	return c + "," + more
}

// Check returns fault.Invalid for a query that is malformed or contradicts itself.
func (q *Query) Check() error {
	switch {
	case q.Log && q.Watch != "":
		return fault.New(fault.Invalid, "a watch gets new requests, and can't search the log")
	case q.Cursor != "" && !q.Log:
		return fault.New(fault.Invalid, "a cursor continues a search of the log, so it needs the field log")
	}
	// The cursor has a position for each log. A malformed position is parsed as zero.
	for _, p := range q.Cursor.all {
		if p == (Position{}) {
			return fault.New(fault.Invalid, "the cursor is not one that an answer has given")
		}
	}
	return q.Filter.Check()
}

// finishLogs completes what an answer says about the access logs, and hides details from customers.
// Customers learn neither the names of hosts, nor how many lines were lost. The cursor still tells
// them how fast a log grows.
func (a *Answer) finishLogs(q *Question) {
	// A log that the cursor names, but that the answer lacks, was not searched to its end.
	for name := range q.Query.Cursor.all {
		if !slices.ContainsFunc(a.Logs, func(l LogReach) bool { return l.Name == name }) {
			a.Silent = append(a.Silent, "a host stopped answering while its access log was searched")
		}
	}
	slices.Sort(a.Unlogged)
	a.Unlogged = slices.Compact(a.Unlogged)
	if q.Scope.Operator {
		return
	}
	if len(a.Unlogged) > 0 {
		a.Unlogged = []string{"some gateways have no access log that can be searched"}
	}
	for i := range a.Logs {
		a.Logs[i].Host = ""
		a.Logs[i].Lost = min(a.Logs[i].Lost, 1)
	}
}

// Selector decides which requests in an access log belong to the answer to a question.
type Selector struct {
	matcher
	question *Question
}

// NewSelector returns the selector of a question.
func NewSelector(q *Question) *Selector { return &Selector{newMatcher(q), q} }

// Select reports whether a request on a host belongs to the answer. If so, Select removes from the
// request what the user who asks may not see.
func (s *Selector) Select(r *Request, host string) bool {
	// A line of an access log has only the account's id. Add its email address if the question
	// knows it, so that the filter can match that.
	if r.AccountID != 0 && r.AccountID == s.question.Named.AccountID {
		r.Account = s.question.Named.Account
	}
	if r.end().Before(s.question.Query.Since.Truncate(logPrecision)) || !s.matches(r) {
		return false
	}
	r.showTo(s.question, host)
	return true
}

// logPrecision is the precision of the times in an access log in text format.
const logPrecision = time.Millisecond

// IsAskedFor reports whether the query asks for r by a request id or an access key, rather than by
// a general filter. It does not check that r matches the filter, so the caller must do that. The
// query's field User counts only if it has r's access key.
func (s *Selector) IsAskedFor(r *Request) bool {
	if s.ID != "" || s.AccessKey != "" {
		return true
	}
	return s.User != "" && s.hasKey(&r.Sender, s.User)
}

// Words returns lists of strings for a quick filter on unparsed lines. The line of a matching
// request contains at least one string from each list.
func (s *Selector) Words() (lists [][]string) {
	if s.ID != "" {
		lists = append(lists, []string{strings.ToLower(s.ID)})
	}
	// A line may have a fingerprint of the access key in place of the key itself.
	if s.AccessKey != "" {
		lists = append(lists, append([]string{s.AccessKey}, s.fingerprints...))
	}
	if s.userID != 0 {
		lists = append(lists, append([]string{s.userID.String(), s.User}, s.fingerprints...))
	}
	if !s.scope.Operator {
		lists = append(lists, []string{s.scope.Account.String()})
	}
	if s.Bucket != "" {
		lists = append(lists, []string{s.Bucket})
	}
	// The query asks for requests that have made a bucket, an ACL or a lock. Only their lines have
	// the field "lasting".
	if s.Lasting {
		lists = append(lists, []string{"lasting"})
	}
	return lists
}
