// Package trace implements ostor trace: it asks the gateways for requests, and prints them. It has
// no goroutines or locks.
package trace

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"

	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/observe/requests"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// Options of Run.
type Options struct {
	Ask requests.Ask
	// Query selects the requests. With Since or an id, Run prints past requests. Its limit may
	// exceed requests.MaxLimit.
	Query requests.Query
	// Follow makes Run go on with new requests after it has printed the past ones.
	Follow        bool
	JSON, Verbose bool
	// Unknown is the error for a name in the filter that no user or key has. The user or key may
	// have been deleted, so a search of past requests returns this error only if it finds nothing.
	Unknown  error
	Out, Err io.Writer // Out gets the requests, and Err the remarks
}

// Run prints requests. If it follows new requests, it returns nil when ctx is cancelled.
func Run(ctx context.Context, o Options) error {
	o.Verbose = o.Verbose || o.Query.ID != ""
	t := &tracer{Options: o}
	looksBack := !o.Query.Since.IsZero() || o.Query.ID != ""
	if looksBack && !o.Follow {
		return t.lookBack(ctx)
	}
	// o.Unknown is the error for a name in the filter that no user or key has. Such a name can have
	// only past requests.
	if o.Unknown != nil && !looksBack {
		return o.Unknown
	}

	// Follow new requests. The first poll begins a watch with a random name in the gateways.
	live := requests.Query{Filter: o.Query.Filter, Watch: rand.Text(), Limit: requests.MaxLimit}
	defer requests.EndWatch(ctx, live.Watch, o.Ask)
	err := t.poll(ctx, &live)
	// Search the past only after the watch has begun, so that no request is missed in between.
	if err == nil && looksBack {
		err = t.lookBack(ctx)
	}
	if err == nil {
		t.remark("Watching %s. Ctrl-C ends it.", parse.FormatCount(t.gaps.Gateways(), "gateway"))
	}
	for err == nil && pause.For(ctx, requests.PollEvery) == nil {
		err = t.poll(ctx, &live)
		// If the gateways cannot be reached, warn and keep polling.
		if errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
			t.warn([]string{err.Error()})
			err = nil
		}
	}
	if ctx.Err() != nil {
		return nil //nolint:nilerr // Ctrl-C is the usual end
	}
	return err
}

// tracer is the state of one call of Run.
type tracer struct {
	Options
	gaps requests.Gaps
	// The map "shown" has the ids of the past requests that were printed at the start, so that
	// later polls do not print them again.
	shown      map[string]bool
	hasHeading bool
}

// poll asks the gateways once for the new requests of the watch, and prints them, with a remark on
// each gap.
func (t *tracer) poll(ctx context.Context, q *requests.Query) error {
	a, err := t.Ask(ctx, q)
	if err != nil {
		return err
	}
	t.remarkAll(t.gaps.In(&a))
	return t.print(slices.DeleteFunc(a.Requests, func(r requests.Request) bool { return t.shown[r.ID] }))
}

// warn reports the gateways that do not answer. It reports each of them only once, until it has
// answered again.
func (t *tracer) warn(silent []string) { t.remarkAll(t.gaps.Silent(silent)) }

func (t *tracer) remarkAll(notes []string) {
	for _, note := range notes {
		t.remark("%s", note)
	}
}

// remark prints a line for the user to the error output.
func (t *tracer) remark(format string, args ...any) { escape.Printf(t.Err, format+"\n", args...) }
