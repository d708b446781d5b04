// Package tracetest has a collector of traces for tests. It reads the same requests as Jaeger and
// the OpenTelemetry Collector.
package tracetest

import (
	"compress/gzip"
	"encoding/hex"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"ostor/internal/observe/trace"
)

// Span is a received span.
type Span struct {
	*tracepb.Span
	Service string // service.name of the process
}

// Text returns an attribute as text, "" if the span does not have it.
func (s Span) Text(key string) string { return text(s.Attributes, key) }

// Trace returns the id of the trace, in hexadecimal.
func (s Span) Trace() string { return hex.EncodeToString(s.TraceId) }

// Took returns how long the step lasted.
func (s Span) Took() time.Duration { return time.Duration(s.EndTimeUnixNano - s.StartTimeUnixNano) }

// text returns the string value of the attribute with the given key, or "".
func text(all []*commonpb.KeyValue, key string) string {
	for _, a := range all {
		if a.Key == key {
			return a.Value.GetStringValue()
		}
	}
	return ""
}

// Collector receives spans with OTLP/HTTP. It is safe for concurrent use.
type Collector struct {
	URL string
	t   testing.TB

	mu    sync.Mutex
	spans []Span
	more  chan struct{} // closed when there are more spans
}

// New starts a collector, which stops at the end of the test.
func New(t testing.TB) *Collector {
	t.Helper()
	c := &Collector{t: t, more: make(chan struct{})}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)
	c.URL = s.URL
	return c
}

// Tracer returns a tracer that sends its spans to c. When the tracer's Close returns, c has all of
// its spans.
func (c *Collector) Tracer(service string) *trace.Tracer {
	return trace.New(trace.Options{Collector: c.URL, Service: service, Logger: slog.New(slog.DiscardHandler),
		FlushTime: time.Minute})
}

// Spans returns the spans that were received.
func (c *Collector) Spans() []Span {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.spans)
}

// ServeHTTP receives a batch of spans. It fails the test if the request is not valid OTLP/HTTP.
func (c *Collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := io.Reader(r.Body)
	var err error
	if r.Header.Get("Content-Encoding") == "gzip" {
		body, err = gzip.NewReader(r.Body)
		if err != nil {
			c.t.Error(err)
			return
		}
	}
	b, err := io.ReadAll(body)
	var data tracepb.TracesData
	if err == nil {
		err = proto.Unmarshal(b, &data)
	}
	if err != nil || r.Method != http.MethodPost || r.URL.Path != "/v1/traces" ||
		r.Header.Get("Content-Type") != "application/x-protobuf" {
		c.t.Errorf("%s %s with %q: %v", r.Method, r.URL, r.Header, err)
		w.WriteHeader(http.StatusBadRequest)
		return
	}

	// Keep the spans, and wake those who wait for more.
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, process := range data.ResourceSpans {
		for _, scope := range process.ScopeSpans {
			for _, s := range scope.Spans {
				c.spans = append(c.spans, Span{s, text(process.Resource.Attributes, "service.name")})
			}
		}
	}
	close(c.more)
	c.more = make(chan struct{})
}

// Wait waits until enough returns true for the received spans, and returns them. After a minute it
// fails the test, with what as the description of the missing spans.
func (c *Collector) Wait(what string, enough func([]Span) bool) []Span {
	c.t.Helper()
	late := time.After(time.Minute)
	for {
		// Take the channel before the spans, so that no batch that arrives in between is missed.
		c.mu.Lock()
		more := c.more
		c.mu.Unlock()
		spans := c.Spans()
		if enough(spans) {
			return spans
		}
		select {
		case <-more:
		case <-late:
			c.t.Fatalf("%s: not among %d spans", what, len(spans))
		}
	}
}
