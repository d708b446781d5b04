package gateway

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/iam/minioapi"
	"ostor/internal/observe/requests"
)

// traceForMinIO answers `mc admin trace` with a line of JSON for each request, until the client
// leaves or loses its rights. It polls the gateways as ostor trace does, and has no place in the
// fair queue meanwhile.
func (g *Gateway) traceForMinIO(c *call) error {
	if g.plane.Manager == nil {
		return s3.ErrNotImplemented
	}
	filter, err := minioapi.TraceFilter(c.r)
	if err != nil {
		return err
	}
	ctx, leave, err := g.watchers.Take(c.r.Context(), c.who.user)
	if err != nil {
		c.limited = true
		return err
	}
	defer leave()
	c.watches = true
	c.place.Leave()
	q := &requests.Query{Filter: filter, Watch: rand.Text(), Limit: requests.MaxLimit}
	for err == nil {
		if err = c.sendTraces(ctx, q); err == nil {
			err = pause.For(ctx, requests.PollEvery)
		}
	}
	if c.clientLeft() {
		return nil
	}
	return cmp.Or(context.Cause(ctx), err)
}

type askRequests = func(context.Context, *requests.Question) (requests.Answer, error)

// withKnownOperation refuses a filter for an operation that does not exist. It would look like
// silence.
func withKnownOperation(ask askRequests) askRequests {
	return func(ctx context.Context, q *requests.Question) (requests.Answer, error) {
		name := requests.OperationOf(q.Query.Operation)
		isIt := func(known string) bool { return strings.EqualFold(known, name) }
		if name != "" && !slices.ContainsFunc(operationNames(), isIt) {
			return requests.Answer{}, fault.New(fault.Invalid, "%q is no operation, such as GetObject or ListObjectsV2",
				q.Query.Operation)
		}
		return ask(ctx, q)
	}
}

// operationNames returns all that operation.String can return.
func operationNames() []string {
	names := []string{"None", iamRequest.name, minioAdmin.name, management.name, websiteRequest.name}
	for i := range operations {
		names = append(names, operations[i].String())
	}
	return names
}

// sendTraces sends the requests since the last round.
func (c *call) sendTraces(ctx context.Context, q *requests.Query) error {
	if err := c.renewKey(ctx); err != nil {
		return err
	}
	scope, err := c.planeRequest().Scope()
	if err != nil {
		return err
	}
	a, err := c.g.plane.Manager.AskRequests(ctx, q, scope)
	if err != nil {
		return err
	}
	if !c.w.begun() {
		c.set("Content-Type", "text/event-stream")
		c.set("Cache-Control", "no-cache")
		c.set("X-Accel-Buffering", "no") // for nginx
	}
	for i := range a.Requests {
		if err := json.NewEncoder(c.w).Encode(minioapi.TraceOf(&a.Requests[i], c.r.Host)); err != nil {
			return err
		}
	}
	if _, err := c.w.Write([]byte(" ")); err != nil { // proxies close a silent connection
		return err
	}
	return c.flush()
}
