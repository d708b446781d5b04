package trace

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	otel "go.opentelemetry.io/otel/trace"
)

const (
	// joinsPerSecond is how many requests a second may continue the traces of their clients.
	joinsPerSecond = 10
	// defaultFlushTime is short, so that a hung collector does not delay the stop of a service.
	defaultFlushTime = time.Second
)

// Options are the options of New.
type Options struct {
	Collector string // the URL of an OTLP/HTTP receiver; if empty, OTEL_EXPORTER_OTLP_ENDPOINT applies
	Service   string // the name of the program; OTEL_SERVICE_NAME overrides it
	Instance  string // identifies this process among others with the same Service
	Version   string
	Logger    *slog.Logger

	FlushTime time.Duration // how long Close may take to send the last spans; 0 means one second
}

// Tracer makes the spans of a process and sends them to a collector. A nil Tracer traces nothing.
type Tracer struct {
	tracer   otel.Tracer
	provider *sdk.TracerProvider
	client   *client

	flushTime time.Duration

	ratio  float64      // the share of requests that are sampled
	joins  bool         // a request is also traced if its client traces it
	second atomic.Int64 // the current Unix second, for the limit joinsPerSecond
	// joined counts the requests of the current second that wanted to continue their clients'
	// traces.
	joined  atomic.Int64
	stopped atomic.Bool
}

// New returns a Tracer, or nil if neither the options nor the environment name a collector. It
// reads the standard environment variables of OpenTelemetry. Like other programs, it logs a warning
// for a variable with a wrong value, and does not fail.
func New(o Options) *Tracer {
	endpoint := endpoint(o.Collector, os.Getenv)
	if endpoint == "" {
		return nil
	}
	client, err := newClient(endpoint, os.Getenv, o.Logger)
	if err != nil {
		o.Logger.Warn("no traces, because a setting is wrong", "error", err)
		return nil
	}
	t := &Tracer{client: client, flushTime: cmp.Or(o.FlushTime, defaultFlushTime)}
	t.ratio, t.joins = sampler(os.Getenv, o.Logger)

	// Describe this process. The environment comes last, so that it overrides the options.
	about, err := resource.New(context.Background(), resource.WithHost(), resource.WithTelemetrySDK(),
		resource.WithAttributes(attribute.String("service.name", o.Service),
			attribute.String("service.instance.id", o.Instance), attribute.String("service.version", o.Version)),
		resource.WithFromEnv())
	if err != nil { // the result still has all other attributes
		o.Logger.Warn("traces lack some attributes", "error", err)
	}
	// The SDK samples everything, because Tracer.Request has decided before the SDK is called. So a
	// request without a trace costs nothing in the SDK, and other processes never decide again.
	t.provider = sdk.NewTracerProvider(sdk.WithSampler(sdk.AlwaysSample()), sdk.WithResource(about),
		sdk.WithBatcher(otlptrace.NewUnstarted(client)))
	t.tracer = t.provider.Tracer("ostor")
	running.Add(1)
	return t
}

// Close sends the queued spans, for at most Options.FlushTime. It returns when the tracer's
// goroutine has ended.
func (t *Tracer) Close() {
	if t == nil || t.stopped.Swap(true) {
		return
	}
	running.Add(-1)

	// Shutdown sends the queued spans. The timer aborts that if it takes too long.
	late := time.AfterFunc(t.flushTime, t.client.cancel)
	defer late.Stop()
	_ = t.provider.Shutdown(context.Background()) // the client has logged its errors
	t.client.cancel()
}

// sampler reads from the environment which requests are traced. ratio is the share of requests to
// sample. joins is true for the samplers that OpenTelemetry calls parent-based, which also follow
// the client's decision: see Request.
func sampler(env func(string) string, log *slog.Logger) (ratio float64, joins bool) {
	name := cmp.Or(env("OTEL_TRACES_SAMPLER"), "parentbased_always_on")
	kind, joins := strings.CutPrefix(name, "parentbased_")
	switch kind {
	case "always_on":
		return 1, joins
	case "always_off":
		return 0, joins
	case "traceidratio":
		text := cmp.Or(env("OTEL_TRACES_SAMPLER_ARG"), "1")
		ratio, err := strconv.ParseFloat(text, 64)
		if err == nil && ratio >= 0 && ratio <= 1 {
			return ratio, joins
		}
		log.Warn("all requests are traced: OTEL_TRACES_SAMPLER_ARG must be a number from 0 to 1", "value", text)
		return 1, joins
	}
	log.Warn("all requests are traced: ostor does not know this OTEL_TRACES_SAMPLER", "value", name)
	return 1, true
}

// Request decides whether a request is traced, and begins its span if so. The header traceparent
// may name a trace of the client. Clients are not trusted, so only a few requests a second may
// continue such a trace: see docs/design/gateway.md.
func (t *Tracer) Request(ctx context.Context, header http.Header) (context.Context, *Span) {
	if t == nil {
		return ctx, nil
	}
	traced := rand.Float64() < t.ratio
	parent := context.Background()
	var links []otel.Link

	// If the client records a trace, continue that trace. If too many requests have done so in this
	// second, only add a link to the client's trace. t.joins says that the client's decision counts
	// even for a request that was not sampled here.
	hasClientTrace := len(header["Traceparent"]) > 0
	if hasClientTrace && (traced || t.joins) {
		c := otel.SpanContextFromContext(propagation.TraceContext{}.Extract(parent, propagation.HeaderCarrier(header)))
		c = c.WithTraceState(otel.TraceState{}) // drop the tracestate, into which a client can write anything
		switch {
		case !c.IsSampled(): // the client does not record this trace, so ignore it
		case t.mayJoin():
			traced = true
			parent = otel.ContextWithRemoteSpanContext(parent, c)
		default:
			links = []otel.Link{{SpanContext: c}}
		}
	}
	if !traced {
		return ctx, nil
	}
	s := t.span(parent, newBudget(), "request", otel.WithSpanKind(otel.SpanKindServer), otel.WithLinks(links...))
	return spanContext{ctx, s}, s
}

// mayJoin reports whether one more request may continue the trace of its client in this second, and
// counts that request.
func (t *Tracer) mayJoin() bool {
	if now := time.Now().Unix(); t.second.Swap(now) != now {
		t.joined.Store(0)
	}
	return t.joined.Add(1) <= joinsPerSecond
}

// Serve begins the span of a call from another process, whose span is parent. It returns nil if the
// call is not traced.
func (t *Tracer) Serve(ctx context.Context, parent Parent, name string) (context.Context, *Span) {
	if t == nil || parent == (Parent{}) {
		return ctx, nil
	}

	// A Parent has 16 bytes for the id of the trace, and then the id of the span.
	caller := otel.ContextWithRemoteSpanContext(context.Background(), otel.NewSpanContext(otel.SpanContextConfig{
		TraceID: otel.TraceID(parent[:16]), SpanID: otel.SpanID(parent[16:]), TraceFlags: otel.FlagsSampled}))
	s := t.span(caller, newBudget(), name, otel.WithSpanKind(otel.SpanKindServer))
	s.served = true
	return spanContext{ctx, s}, s
}

// span begins a span below the one in parent. left counts the steps that its request may still
// record in this process.
func (t *Tracer) span(parent context.Context, left *atomic.Int32, name string, o ...otel.SpanStartOption) *Span {
	own, span := t.tracer.Start(parent, name, o...)
	return &Span{t: t, own: own, span: span, left: left}
}

// newBudget returns the counter of the steps that a new request may record in this process.
func newBudget() *atomic.Int32 {
	n := new(atomic.Int32)
	n.Store(maxSteps)
	return n
}
