package rpc

import (
	"bytes"
	"io"
	"testing"

	"ostor/internal/observe/trace/tracetest"
)

// TestTrace makes calls of each kind for a traced request. The server must continue its trace.
func TestTrace(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		collector := tracetest.New(t)
		there := collector.Tracer("there")
		here := collector.Tracer("here")
		f := newFixture(t, network, ServerOptions{Tracer: there})
		ctx, request := here.Request(t.Context(), nil)

		// On each kind of connection, make three traced calls and one that is not traced.
		for _, c := range []*Client{f.client(t), f.sharing(t)} {
			if _, err := c.Call(ctx, opEcho, []byte("hello"), nil); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Upload(ctx, opSum, nil, bytes.NewReader(make([]byte, 100)), 100, nil); err != nil {
				t.Fatal(err)
			}
			// opSend sends 100 bytes, in writes of 10.
			if _, err := c.Download(ctx, opSend, []byte("100 10"), io.Discard, 100, nil); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Call(t.Context(), opEcho, []byte("another request"), nil); err != nil {
				t.Fatal(err)
			}
		}
		request.End(nil)
		here.Close()
		there.Close()

		// The parent of each span of the server must be a span of the client, and have the same
		// name.
		calls := map[string]string{} // the ids of the client's spans, and their names
		served := 0
		for _, s := range collector.Spans() {
			if s.Service == "here" {
				calls[string(s.SpanId)] = s.Name
			}
		}
		for _, s := range collector.Spans() {
			if s.Service != "there" {
				continue
			}
			served++
			if calls[string(s.ParentSpanId)] != s.Name || s.Trace() != request.ID() {
				t.Errorf("%s of the server is below %q", s.Name, calls[string(s.ParentSpanId)])
			}
		}
		// The client has one span more than there were traced calls: that of the request.
		if served != 6 || len(calls) != 7 {
			t.Errorf("%d spans of the server and %d of the client, want 6 and 7", served, len(calls))
		}
	})
}

// TestServerWithoutTraces checks that a traced call sends no span to a server without tracing.
func TestServerWithoutTraces(t *testing.T) {
	t.Parallel()
	flags := make(chan uint8, 1)
	addr := frozen(t, answerOnce(flags))
	c := NewClient(ClientOptions{Address: addr, Service: testService, Generation: testGeneration})
	defer c.Close()
	collector := tracetest.New(t)
	tracer := collector.Tracer("here")
	ctx, request := tracer.Request(t.Context(), nil)
	if _, err := c.Call(ctx, opEcho, nil, nil); err != nil {
		t.Error(err)
	}
	request.End(nil)
	if got := <-flags; got != 0 {
		t.Errorf("the request has flags %02x", got)
	}
	tracer.Close()
	if n := len(collector.Spans()); n != 2 {
		t.Errorf("%d spans, want the spans of the request and of the call", n)
	}
}
