package rpc

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"

	"ostor/internal/trace/tracetest"
)

// TestTrace makes calls of each kind for a traced request. The server must continue its trace.
func TestTrace(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		collector := tracetest.New(t)
		there, here := collector.Tracer("there"), collector.Tracer("here")
		f := newFixture(t, network, ServerOptions{Tracer: there})
		ctx, request := here.Request(t.Context(), nil)
		for _, c := range []*Client{f.client(t), f.sharing(t)} {
			if _, err := c.Call(ctx, opEcho, []byte("hello"), nil); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Upload(ctx, opSum, nil, bytes.NewReader(make([]byte, 100)), 100, nil); err != nil {
				t.Fatal(err)
			}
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
			if served++; calls[string(s.ParentSpanId)] != s.Name || s.Trace() != request.ID() {
				t.Errorf("%s of the server is below %q", s.Name, calls[string(s.ParentSpanId)])
			}
		}
		if served != 6 || len(calls) != 7 {
			t.Errorf("%d spans of the server and %d of the client, want 6 and 7", served, len(calls))
		}
	})
}

// TestTraceOldServer makes a traced call to a server of an older version. It would refuse a request
// with a flag that it doesn't know.
func TestTraceOldServer(t *testing.T) {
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
		t.Errorf("%d spans, want those of the request and of the call", n)
	}
}

// TestTraceOldClient sends the frames of an older client to a server that traces its calls.
func TestTraceOldClient(t *testing.T) {
	t.Parallel()
	collector := tracetest.New(t)
	tracer := collector.Tracer("there")
	f := newFixture(t, "unix", ServerOptions{Tracer: tracer})
	nc, err := net.Dial("unix", f.addr[len("unix:"):])
	if err != nil {
		t.Fatal(err)
	}
	c := newConn(nc)
	defer c.close()
	hello := binary.LittleEndian.AppendUint64(make([]byte, 0, helloBytes), testService)
	for _, frame := range []struct {
		kind    frameType
		payload []byte
		want    frameType
	}{{typeHello, hello[:helloBytes], typeWelcome}, {typeRequest, []byte("\x00\x00\x00\x00hello"), typeReply}} {
		h := header{kind: frame.kind, code: opEcho, generation: testGeneration}
		if frame.kind == typeHello {
			h.code = 0
		}
		if err := c.send(h, nil, frame.payload); err != nil {
			t.Fatal(err)
		}
		if err := c.flush(); err != nil {
			t.Fatal(err)
		}
		h, sum, err := c.receive()
		if err != nil || h.kind != frame.want {
			t.Fatalf("got %+v, %v", h, err)
		}
		if got, err := c.payload(nil, h, sum); err != nil || h.kind == typeReply && string(got) != "hello" {
			t.Errorf("got %q, %v", got, err)
		}
	}
	tracer.Close()
	if n := len(collector.Spans()); n != 0 {
		t.Errorf("%d spans of a call that is not traced", n)
	}
}
