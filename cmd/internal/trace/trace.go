// Package trace is the work of ostor trace: it asks for requests, and prints them. It has no
// goroutines or locks.
package trace

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/observe/requests"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// Options of Run.
type Options struct {
	Ask   func(context.Context, *requests.Query) (requests.Answer, error)
	Query requests.Query // with Since or an id, Run looks back
	// Follow goes on with new requests after looking back.
	Follow        bool
	JSON, Verbose bool
	Out, Err      io.Writer // for requests, and for remarks
}

// Run prints requests. When it follows them, it returns nil when ctx ends.
func Run(ctx context.Context, o Options) error {
	o.Verbose = o.Verbose || o.Query.ID != ""
	t := &tracer{Options: o}
	looksBack := !o.Query.Since.IsZero() || o.Query.ID != ""
	if looksBack && !o.Follow {
		return t.lookBack(ctx)
	}
	live := requests.Query{Filter: o.Query.Filter, Watch: rand.Text(), Limit: requests.MaxLimit}
	defer requests.EndWatch(ctx, live.Watch, o.Ask)
	err := t.poll(ctx, &live)
	if err == nil && looksBack { // after the watch has begun, so that no request falls in between
		err = t.lookBack(ctx)
	}
	if err == nil {
		t.remark("Watching %s. Ctrl-C ends it.", parse.FormatCount(t.gaps.Gateways(), "gateway"))
	}
	for err == nil && pause.For(ctx, requests.PollEvery) == nil {
		if err = t.poll(ctx, &live); errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
			t.warn([]string{err.Error()})
			err = nil
		}
	}
	if ctx.Err() != nil {
		return nil //nolint:nilerr // Ctrl-C is the usual end
	}
	return err
}

// tracer is one run.
type tracer struct {
	Options
	gaps       requests.Gaps
	shown      map[string]bool // ids that lookBack has printed, and that the watch may have too
	hasHeading bool
}

func (t *tracer) poll(ctx context.Context, q *requests.Query) error {
	a, err := t.Ask(ctx, q)
	if err != nil {
		return err
	}
	t.remarkAll(t.gaps.In(&a))
	return t.print(slices.DeleteFunc(a.Requests, func(r requests.Request) bool { return t.shown[r.ID] }))
}

// lookBack prints the failed and slow requests. It fails if the answer may be incomplete, or lacks
// the request with the id of the query.
func (t *tracer) lookBack(ctx context.Context) error {
	a, err := t.Ask(ctx, &t.Query)
	if err != nil {
		return err
	}
	if err := t.print(a.Requests); err != nil {
		return err
	}
	if t.Query.ID != "" && len(a.Requests) > 0 {
		return nil
	}
	t.shown = map[string]bool{}
	for i := range a.Requests {
		t.shown[a.Requests[i].ID] = true
	}
	t.warn(a.Silent)
	var started time.Time
	for _, g := range a.Gateways {
		if g.Since.After(started) {
			started = g.Since
		}
	}
	switch {
	case a.Omitted > 0:
		t.remark("%s not shown. Use --limit or a filter.", parse.FormatCount(int(a.Omitted), "older request"))
	case len(a.Requests) == 0 && len(a.Gateways) > 0:
		t.remark("No request matches. Gateways keep only their recent requests that failed or took at least a second.")
	}
	if len(a.Requests) == 0 && started.After(t.Query.Since) {
		t.remark("A gateway started at %s, and knows no older requests.", started.Local().Format(time.DateTime))
	}
	switch {
	case t.Follow:
		return nil
	case len(a.Gateways) == 0:
		return fault.New(fault.Unavailable, "no gateway has answered: see ostor status")
	case len(a.Silent) > 0:
		return fault.New(fault.Unavailable, "not all gateways have answered: see ostor status")
	case t.Query.ID != "":
		return fault.New(fault.NotFound, "no gateway has the request %s", t.Query.ID)
	}
	return nil
}

// warn reports each gap once, until it ends.
func (t *tracer) warn(silent []string) { t.remarkAll(t.gaps.Silent(silent)) }

func (t *tracer) remarkAll(notes []string) {
	for _, note := range notes {
		t.remark("%s", note)
	}
}

func (t *tracer) remark(format string, args ...any) { escape.Printf(t.Err, format+"\n", args...) }
