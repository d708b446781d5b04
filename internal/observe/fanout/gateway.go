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
	File   requests.LogFile // of Access
}

// answer returns the requests in memory. For a search of the logs, it writes the lines that wait,
// and names its file.
func (g *Gateway) answer(q *requests.Question) requests.Answer {
	a := g.Answer(q)
	a.KnowsLogs = true
	if !q.Query.Log || len(a.Gateways) == 0 {
		return a
	}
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
