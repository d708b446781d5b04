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
	Collector string // URL of an OTLP/HTTP receiver; "" = OTEL_EXPORTER_OTLP_ENDPOINT
	Service   string // name of the program; OTEL_SERVICE_NAME wins
	Instance  string // which one of these programs
	Version   string
	Logger    *slog.Logger

	FlushTime time.Duration // how long Close sends the last spans; 0 = one second
}

// Tracer makes the spans of a process and sends them to a collector. A nil Tracer traces nothing.
type Tracer struct {
	tracer   otel.Tracer
	provider *sdk.TracerProvider
	client   *client

	flushTime time.Duration

	ratio   float64 // of the requests that are traced
	joins   bool    // requests are also traced because their clients are
	second  atomic.Int64
	joined  atomic.Int64 // requests of that second that continue the traces of their clients
	stopped atomic.Bool
}

// New returns a Tracer, or nil if neither the options nor the environment name a collector. It
// knows the variables of OpenTelemetry. Like other programs, it ignores those with a wrong value
// and says so.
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
	about, err := resource.New(context.Background(), resource.WithHost(), resource.WithTelemetrySDK(),
		resource.WithAttributes(attribute.String("service.name", o.Service),
			attribute.String("service.instance.id", o.Instance), attribute.String("service.version", o.Version)),
		resource.WithFromEnv())
	if err != nil { // it still has all other attributes
		o.Logger.Warn("traces lack some attributes", "error", err)
	}
	// The decision about a request is made before the SDK is called. So a request without a trace
	// costs nothing there, and other processes never decide again.
	t.provider = sdk.NewTracerProvider(sdk.WithSampler(sdk.AlwaysSample()), sdk.WithResource(about),
		sdk.WithBatcher(otlptrace.NewUnstarted(client)))
	t.tracer = t.provider.Tracer("ostor")
	running.Add(1)
	return t
}

// Close sends the spans that wait, but not for long. It returns when the goroutine has ended.
func (t *Tracer) Close() {
	if t == nil || t.stopped.Swap(true) {
		return
	}
	running.Add(-1)
	late := time.AfterFunc(t.flushTime, t.client.cancel)
	defer late.Stop()
	_ = t.provider.Shutdown(context.Background()) // the client has logged its errors
	t.client.cancel()
}

// sampler reads which requests are traced. With the samplers that OpenTelemetry calls parent-based,
// that also depends on the client: see Request.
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

// Request decides whether a request is traced, and begins its span if so. header may have the trace
// of the client (traceparent). The client is a stranger, so that counts for few requests: see
// docs/design/gateway.md.
func (t *Tracer) Request(ctx context.Context, header http.Header) (context.Context, *Span) {
	if t == nil {
		return ctx, nil
	}
	traced := rand.Float64() < t.ratio
	parent := context.Background()
	var links []otel.Link
	if len(header["Traceparent"]) > 0 && (traced || t.joins) {
		c := otel.SpanContextFromContext(propagation.TraceContext{}.Extract(parent, propagation.HeaderCarrier(header)))
		c = c.WithTraceState(otel.TraceState{}) // a client could write anything there
		switch {
		case !c.IsSampled(): // the client records nothing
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

// mayJoin counts a request that wants to continue the trace of its client.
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
	caller := otel.ContextWithRemoteSpanContext(context.Background(), otel.NewSpanContext(otel.SpanContextConfig{
		TraceID: otel.TraceID(parent[:16]), SpanID: otel.SpanID(parent[16:]), TraceFlags: otel.FlagsSampled}))
	s := t.span(caller, newBudget(), name, otel.WithSpanKind(otel.SpanKindServer))
	s.served = true
	return spanContext{ctx, s}, s
}

func (t *Tracer) span(parent context.Context, left *atomic.Int32, name string, o ...otel.SpanStartOption) *Span {
	own, span := t.tracer.Start(parent, name, o...)
	return &Span{t: t, own: own, span: span, left: left}
}

func newBudget() *atomic.Int32 {
	n := new(atomic.Int32)
	n.Store(maxSteps)
	return n
}
