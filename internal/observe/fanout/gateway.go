package fanout

import (
	"errors"

	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/requests"
)

// Gateway is what a gateway knows about its requests.
type Gateway struct {
	*requests.Log
	Access accesslog.Log
	File   requests.LogFile // the file to which Access writes
}

// answer returns the matching requests that the gateway has in memory. If the query searches the
// access logs, answer also flushes the gateway's log, and returns the log's file for the caller to
// search.
func (g *Gateway) answer(q *requests.Question) requests.Answer {
	a := g.Answer(q)
	a.KnowsLogs = true
	if !q.Query.Log || len(a.Gateways) == 0 {
		return a
	}

	// Say in the answer if the access log is missing, cannot be searched, or lacks its newest
	// lines.
	var gap error
	switch {
	case g.Access.Lines == nil:
		gap = errors.New("it keeps no access log; the setting access-log-size turns one on")
	case !g.Access.IsFile():
		gap = errors.New("its access log goes to standard error, which can't be searched")
	default:
		gap = g.Access.Flush()
		a.Files = []requests.LogFile{g.File}
	}
	if gap != nil {
		a.Unlogged = []string{g.File.Host + ": " + gap.Error()}
	}
	return a
}
