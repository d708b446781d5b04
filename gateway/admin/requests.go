package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/fault"
	"ostor/internal/observe/requests"
)

// RequestsPath is the path of the operation that lists the requests that the gateways have
// answered.
const RequestsPath = "/requests"

// maxAskers bounds how many queries of customers to RequestsPath a gateway runs at a time. Each
// query calls all hosts.
const maxAskers = 4

// An answer that lists more than smallAnswer requests uses megabytes of memory until its client has
// read it. A gateway makes at most largeAnswers of these at a time for customers, and only one for
// each account. Besides those, it makes one at a time for operators.
const (
	smallAnswer  = 100
	largeAnswers = 4
)

type scopeKey struct{}

// WithScope returns the context for a caller of [RequestsPath] who may not see all requests.
func WithScope(ctx context.Context, s requests.Scope) context.Context {
	return context.WithValue(ctx, scopeKey{}, s)
}

func (m *Manager) registerRequests(api huma.API) {
	operation(api, "trace-requests", http.MethodPost, RequestsPath,
		"Failed and slow requests, the access logs, or all while you watch. Customers see only their own",
		http.StatusOK,
		func(ctx context.Context, in *struct{ Body requests.Query }) (*struct{ Body requests.Answer }, error) {
			// A caller without a scope is an operator, who may see all requests.
			scope, limited := ctx.Value(scopeKey{}).(requests.Scope)
			scope.Operator = scope.Operator || !limited
			if err := m.awaitLargeAnswer(ctx, &in.Body, scope); err != nil {
				return nil, err
			}
			a, err := m.AskRequests(ctx, &in.Body, scope)
			return &struct{ Body requests.Answer }{a}, err
		}, func(o *huma.Operation) { o.Errors = append(o.Errors, http.StatusTooManyRequests) })
}

// awaitLargeAnswer limits how many large answers are in memory. If the answer to a query may be
// large, it waits until m.largeAnswers admits the query, which then counts against that limit until
// ctx is done. A query that watches live requests is exempt, because its answers are small.
func (m *Manager) awaitLargeAnswer(ctx context.Context, q *requests.Query, s requests.Scope) error {
	if q.Watch != "" || q.Most() <= smallAnswer {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, mountWait)
	defer cancel()
	release, ok := m.largeAnswers.acquire(waiting, s)
	if !ok {
		return fault.New(fault.Busy, "too many are asking for requests: try again, or ask for at most %d", smallAnswer)
	}
	context.AfterFunc(ctx, release)
	return nil
}

// AskRequests returns what all gateways of the volume know about a query.
func (m *Manager) AskRequests(ctx context.Context, q *requests.Query, s requests.Scope) (a requests.Answer, err error) {
	if m.Requests == nil {
		return a, fault.New(fault.NotSupported, "this program can't show the requests of gateways")
	}
	if err := q.Check(); err != nil {
		return a, err
	}

	// Customers take turns: m.askers is a semaphore for their queries.
	if !s.Operator {
		waiting, cancel := context.WithTimeout(ctx, mountWait)
		defer cancel()
		select {
		case m.askers <- struct{}{}:
			defer func() { <-m.askers }()
		case <-waiting.Done():
			return a, fault.New(fault.Busy, "too many are asking for requests: try again")
		}
	}
	question := &requests.Question{Query: *q, Scope: s, Volume: uint64(m.Volume)}
	if err := m.prepareQuestion(ctx, question); err != nil {
		return a, err
	}
	a, err = m.Requests(ctx, question)
	if err != nil {
		return a, err
	}
	// If one gateway has too many watchers, end the watch on the other gateways too. A watcher must
	// get the requests of all gateways or of none.
	if a.Full {
		requests.EndWatch(ctx, q.Watch, func(ctx context.Context, end *requests.Query) (requests.Answer, error) {
			return m.Requests(ctx, &requests.Question{Query: *end, Scope: s, Volume: question.Volume})
		})
		return requests.Answer{}, requests.ErrTooManyWatchers
	}
	// Sort and limit the merged answer. If the query has searched the access logs too, add the
	// addresses of the accounts, which these logs give by id.
	a.Finish(question)
	if q.Log {
		m.nameAccounts(ctx, a.Requests)
	}
	return a, nil
}
