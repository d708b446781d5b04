package trace_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ostor/internal/fault"
	"ostor/internal/observe/trace"
	"ostor/internal/observe/trace/tracetest"
)

// steps makes the tracing calls that gateway and servers make for one request.
func steps(ctx context.Context, t *trace.Tracer, header http.Header) {
	ctx, request := t.Request(ctx, header)
	ctx, call := trace.StartCall(ctx, "call")
	reads := trace.Of(ctx).IO("read")
	reads.Add(reads.Now(), 4096)
	reads.End()
	_, local := trace.StartLocal(ctx, "local")
	local.Text("key", "value")
	local.Past("wait", local.Now()).End(nil)
	local.End(fault.NotFound)
	_, served := t.Serve(ctx, call.Parent(), "served")
	served.End(nil)
	call.End(nil)
	request.End(nil)
}

// TestOffCostsNothing checks that requests allocate nothing when tracing is off.
func TestOffCostsNothing(t *testing.T) {
	for _, name := range []string{"OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
		"OTEL_TRACES_EXPORTER"} {
		t.Setenv(name, "")
	}
	off := trace.New(trace.Options{Logger: slog.New(slog.DiscardHandler)})
	if off != nil {
		t.Fatal("there is a tracer without any setting")
	}
	ctx := t.Context()
	header := http.Header{"Traceparent": {client(1)}}
	if n := testing.AllocsPerRun(1000, func() { steps(ctx, off, header) }); n != 0 {
		t.Errorf("%v allocations for each request", n)
	}
	off.Close()
}

// client returns the header traceparent of a client that records its trace. n is the id of both the
// trace and the span.
func client(n int) string { return fmt.Sprintf("00-%032x-%016x-01", n, n) }

// TestSampling checks which requests are traced, and which of them continue the trace of the
// client. Any client can send a traceparent, and that must not make ostor trace many more requests.
func TestSampling(t *testing.T) {
	const requests = 2000
	for _, tc := range []struct {
		sampler, arg, parent string
		// least and most bound the number of traced requests. joined is the most that may continue
		// the client's trace.
		least, most, joined int
	}{
		{"", "", "", requests, requests, 0},
		{"always_off", "", client(1), 0, 0, 0},
		{"parentbased_always_off", "", "", 0, 0, 0},
		// Ten requests a second may continue a client's trace. The bound of 100 allows for a slow
		// test.
		{"parentbased_always_off", "", client(1), 10, 100, 100},
		// A last digit of 0 says that the client does not record the trace.
		{"parentbased_always_off", "", strings.TrimSuffix(client(1), "1") + "0", 0, 0, 0},
		{"parentbased_always_off", "", "nonsense", 0, 0, 0},
		{"traceidratio", "0.1", client(1), requests / 20, requests / 5, 100},
		{"parentbased_traceidratio", "0.1", client(1), requests / 20, requests / 5, 100},
		{"always_on", "", client(1), requests, requests, 100},
		{"unknown", "", "", requests, requests, 0},
		{"traceidratio", "many", "", requests, requests, 0},
	} {
		t.Run(tc.sampler+tc.arg+tc.parent, func(t *testing.T) {
			t.Setenv("OTEL_TRACES_SAMPLER", tc.sampler)
			t.Setenv("OTEL_TRACES_SAMPLER_ARG", tc.arg)
			tracer := tracetest.New(t).Tracer("test")
			defer tracer.Close()
			header := http.Header{}
			if tc.parent != "" {
				header.Set("Traceparent", tc.parent)
			}
			traced := 0
			joined := 0
			for range requests {
				if _, s := tracer.Request(t.Context(), header); s != nil {
					traced++
					// The client's trace has the id 1.
					if s.ID() == fmt.Sprintf("%032x", 1) {
						joined++
					}
					s.End(nil)
				}
			}
			tracedFits := tc.least <= traced && traced <= tc.most
			noneJoined := tc.joined > 0 && joined == 0
			if !tracedFits || joined > tc.joined || noneJoined {
				t.Errorf("%d of %d requests are traced, %d of them join the client's trace; want %d to %d, at most %d",
					traced, requests, joined, tc.least, tc.most, tc.joined)
			}
		})
	}
}

// TestManySteps checks that a request with thousands of steps has a small trace, also in the
// processes that it calls.
func TestManySteps(t *testing.T) {
	collector := tracetest.New(t)
	tracer := collector.Tracer("test")
	ctx, request := tracer.Request(t.Context(), nil)
	for range 1000 {
		ctx, call := trace.StartCall(ctx, "call")
		_, served := tracer.Serve(ctx, trace.Of(ctx).Parent(), "served")
		served.End(nil)
		call.Past("wait", call.Now()).End(nil)
		call.End(nil)
	}

	// The request may record 100 steps, and each recorded call adds at most one span in the callee.
	if n := request.Dropped(); n < 900 {
		t.Errorf("%d dropped steps", n)
	}
	request.End(nil)
	tracer.Close()
	// At most, there are the span of the request, its 100 steps, and 100 spans of the callee.
	if n := len(collector.Spans()); n < 100 || n > 201 {
		t.Errorf("%d spans", n)
	}
}

// TestLostCollector sends thousands of spans while the collector hangs, refuses them, or is
// unreachable. Requests must not wait, and the log must have one line.
func TestLostCollector(t *testing.T) {
	// Let the SDK send its spans after 1 ms.
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "1")
	end := make(chan struct{})
	hangs := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-end:
		case <-r.Context().Done():
		}
	}))
	defer hangs.Close()
	defer close(end)
	refuses := httptest.NewServer(http.NotFoundHandler())
	defer refuses.Close()
	for name, url := range map[string]string{"hangs": hangs.URL, "refuses": refuses.URL, "away": "http://127.0.0.1:1"} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			tracer := trace.New(trace.Options{Collector: url, Service: "test",
				Logger: slog.New(slog.NewTextHandler(&log, nil))})
			begin := time.Now()
			for range 1000 { // far more spans than the 2048 that fit into the queue
				steps(t.Context(), tracer, nil)
			}
			tracer.Close()
			if took := time.Since(begin); took > 30*time.Second {
				t.Errorf("1000 requests took %v", took)
			}
			if n := strings.Count(log.String(), "\n"); n != 1 || !strings.Contains(log.String(), "cannot send traces") {
				t.Errorf("%d lines in the log: %s", n, log.String())
			}
		})
	}
}

// TestSettings checks that the environment variables of OpenTelemetry take effect, and that wrong
// values are logged.
func TestSettings(t *testing.T) {
	collector := tracetest.New(t)
	for _, tc := range []struct {
		name, setting string
		env           []string // pairs of a name, without OTEL_EXPORTER_OTLP_, and its value
		sent          bool
		log           string
	}{
		{"endpoint", "", []string{"ENDPOINT", collector.URL}, true, ""},
		{"compressed", "", []string{"ENDPOINT", collector.URL + "/", "COMPRESSION", "gzip"}, true, ""},
		{"only traces", "", []string{"TRACES_ENDPOINT", collector.URL + "/v1/traces"}, true, ""},
		{"our setting wins", collector.URL, []string{"ENDPOINT", "http://127.0.0.1:1"}, true, ""},
		{"no URL", "", []string{"ENDPOINT", "localhost:4318"}, false, "want a URL"},
		{"password", "", []string{"ENDPOINT", strings.Replace(collector.URL, "//", "//me:secret@", 1)}, false,
			"_HEADERS"},
		{"gRPC", "", []string{"ENDPOINT", collector.URL, "PROTOCOL", "grpc"}, false, "only http/protobuf"},
		{"no number", "", []string{"ENDPOINT", collector.URL, "TIMEOUT", "1s"}, false, "want milliseconds"},
		{"no file", "", []string{"ENDPOINT", collector.URL, "CERTIFICATE", "/none"}, false, "CERTIFICATE"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for i := 0; i < len(tc.env); i += 2 {
				t.Setenv("OTEL_EXPORTER_OTLP_"+tc.env[i], tc.env[i+1])
			}
			before := len(collector.Spans())
			var log bytes.Buffer
			tracer := trace.New(trace.Options{Collector: tc.setting, Service: "test", FlushTime: time.Minute,
				Logger: slog.New(slog.NewTextHandler(&log, nil))})
			steps(t.Context(), tracer, nil)
			tracer.Close()
			if n := len(collector.Spans()) - before; (n > 0) != tc.sent {
				t.Errorf("%d spans, log: %s", n, log.String())
			}
			logged := log.String()
			if (logged != "") != (tc.log != "") || !strings.Contains(logged, tc.log) {
				t.Errorf("the log has %q, want %q", logged, tc.log)
			}
			if strings.Contains(logged, "secret") {
				t.Errorf("the log has the password: %s", logged)
			}
		})
	}

	// These variables turn tracing off, even if ostor's own setting names a collector.
	for _, off := range []string{"OTEL_SDK_DISABLED=true", "OTEL_TRACES_EXPORTER=none"} {
		t.Run(off, func(t *testing.T) {
			name, value, _ := strings.Cut(off, "=")
			t.Setenv(name, value)
			if collector.Tracer("test") != nil {
				t.Error("there is a tracer")
			}
		})
	}
}
