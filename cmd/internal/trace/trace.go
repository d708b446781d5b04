// Package trace is the work of ostor trace: it asks for requests, and prints them. It has no
// goroutines or locks.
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
	Ask   requests.Ask
	Query requests.Query // with Since or an id, Run looks back; its limit may be any number
	// Follow goes on with new requests after looking back.
	Follow        bool
	JSON, Verbose bool
	// Unknown says that nobody has the name in the filter. It may be of a deleted user or key, so
	// looking back fails with this error only if no request fits.
	Unknown  error
	Out, Err io.Writer // for requests, and for remarks
}

// Run prints requests. When it follows them, it returns nil when ctx ends.
func Run(ctx context.Context, o Options) error {
	o.Verbose = o.Verbose || o.Query.ID != ""
	t := &tracer{Options: o}
	looksBack := !o.Query.Since.IsZero() || o.Query.ID != ""
	if looksBack && !o.Follow {
		return t.lookBack(ctx)
	}
	if o.Unknown != nil && !looksBack {
		return o.Unknown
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
		err = t.poll(ctx, &live)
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

// warn reports each gap once, until it ends.
func (t *tracer) warn(silent []string) { t.remarkAll(t.gaps.Silent(silent)) }

func (t *tracer) remarkAll(notes []string) {
	for _, note := range notes {
		t.remark("%s", note)
	}
}

func (t *tracer) remark(format string, args ...any) { escape.Printf(t.Err, format+"\n", args...) }
