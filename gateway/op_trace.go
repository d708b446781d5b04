package gateway

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/iam/minioapi"
	"ostor/internal/observe/requests"
)

// traceForMinIO answers `mc admin trace` with a line of JSON for each request, until the client
// leaves or loses its rights. It polls the gateways as ostor trace does. Meanwhile it has no permit
// of the fair queue.
func (g *Gateway) traceForMinIO(c *call) error {
	if g.plane.Manager == nil {
		return s3.ErrNotImplemented
	}
	filter, err := minioapi.TraceFilter(c.r)
	if err != nil {
		return err
	}
	t := &minioTrace{call: c, query: requests.Query{Filter: filter, Watch: rand.Text(), Limit: requests.MaxLimit}}
	ctx, err := c.admitWatcher()
	if err != nil {
		return t.end(err)
	}

	// Poll outside of the fair queue. At the end, tell the gateways that nobody watches any more.
	c.admission.permit.Leave()
	defer requests.EndWatch(ctx, t.query.Watch, t.ask)
	for err == nil {
		err = t.round(ctx)
		if err == nil {
			err = pause.For(ctx, requests.PollEvery)
		}
	}
	if c.clientLeft() {
		return nil
	}
	return t.end(cmp.Or(context.Cause(ctx), err))
}

type askRequests = func(context.Context, *requests.Question) (requests.Answer, error)

// withKnownOperation wraps ask, so that it refuses a filter for an operation that does not exist.
// Otherwise a misspelt name would look as if there were no requests.
func withKnownOperation(ask askRequests) askRequests {
	return func(ctx context.Context, q *requests.Question) (requests.Answer, error) {
		name := requests.OperationOf(q.Query.Operation)
		// isIt reports whether a known name is the name in the filter.
		isIt := func(known string) bool { return strings.EqualFold(known, name) }
		if name != "" && !slices.ContainsFunc(operationNames(), isIt) {
			return requests.Answer{}, fault.New(fault.Invalid, "%q is no operation, such as GetObject or ListObjectsV2",
				q.Query.Operation)
		}
		return ask(ctx, q)
	}
}

// operationNames returns all names under which metrics and logs count requests.
func operationNames() []string {
	names := []string{"None", iamRequest.name, minioAdmin.name, management.name, websiteRequest.name}
	for i := range operations {
		names = append(names, operations[i].String())
	}
	return names
}

// minioTrace is a request of `mc admin trace`.
type minioTrace struct {
	*call
	query requests.Query
	scope requests.Scope // whose requests the caller may see, as of the last round
	gaps  requests.Gaps
}

func (t *minioTrace) ask(ctx context.Context, q *requests.Query) (requests.Answer, error) {
	return t.g.plane.Manager.AskRequests(ctx, q, t.scope)
}

// round sends the requests that have ended since the last round, and a message if some are missing.
// It first checks the caller's access key and rights again.
func (t *minioTrace) round(ctx context.Context) error {
	if err := t.renewKey(ctx); err != nil {
		return err
	}
	// The scope says whose requests the caller may see.
	scope, err := t.planeRequest().Scope()
	if err != nil {
		return err
	}
	t.scope = scope
	answer, err := t.ask(ctx, &t.query)
	if err != nil {
		return err
	}
	t.setHeaders()
	out := json.NewEncoder(t.w)
	for _, gap := range t.gaps.In(&answer) {
		if err := out.Encode(minioapi.TraceOfNote(gap, t.g.clock(), t.r.Host)); err != nil {
			return err
		}
	}
	for i := range answer.Requests {
		if err := out.Encode(minioapi.TraceOf(&answer.Requests[i], t.r.Host)); err != nil {
			return err
		}
	}
	// Always send a space, because proxies would close a silent connection.
	if _, err := t.w.Write([]byte(" ")); err != nil {
		return err
	}
	return t.flush()
}

// setHeaders sets the headers of a streamed reply, unless the reply has begun.
func (t *minioTrace) setHeaders() {
	if !t.w.begun() {
		t.set("Content-Type", "text/event-stream")
		t.set("Cache-Control", "no-cache")
		t.set("X-Accel-Buffering", "no") // keeps nginx from buffering the reply
	}
}

// errTooManyTraces refuses a trace when too many run. It has the status 409, after which MinIO's
// library gives up. After 429 or 503, the library would retry silently for minutes.
var errTooManyTraces = &s3.Error{Code: "TooManyWatchers", Status: http.StatusConflict}

// end returns the error with which a trace ends. MinIO's client mc does not show the message of
// such an error. So end sends the message as the last line of the trace, before the error cuts the
// connection.
func (t *minioTrace) end(err error) error {
	switch {
	case errors.Is(err, requests.ErrTooManyWatchers):
		err = errTooManyTraces.With(err.Error())
	case errors.Is(err, s3.ErrSlowDown):
		err = errTooManyTraces.With(errorFor(err).Message)
	}

	// If the reply has not begun, send an ordinary error. But MinIO's client mc shows that too many
	// traces are running only if it gets that message as a line of the trace.
	refusesMC := errors.Is(err, errTooManyTraces) && minioapi.IsMC(t.r)
	if !t.w.begun() && !refusesMC {
		return err
	}
	t.setHeaders()
	if json.NewEncoder(t.w).Encode(minioapi.TraceOfNote(errorFor(err).Message, t.g.clock(), t.r.Host)) == nil {
		_ = t.flush() // the request ends with err in any case
	}
	return err
}
