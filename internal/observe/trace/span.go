package trace

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	otel "go.opentelemetry.io/otel/trace"

	"ostor/internal/fault"
	"ostor/internal/observe/redact"
)

// Span is one step of a traced request. All its methods work on nil, which stands for a request
// that is not traced. It is safe for concurrent use.
type Span struct {
	t      *Tracer
	own    context.Context // a context with only this span, which the SDK needs as the parent of new spans
	span   otel.Span
	left   *atomic.Int32 // how many more steps the request may have in this process
	served bool          // the span comes from Tracer.Serve, and covers a whole call from another process
}

// maxSteps limits the steps that each process records for one request. Without it, a deletion of
// 1000 objects would have thousands of spans.
const maxSteps = 100

// running is the number of tracers in this process. While it is zero, no context has a span.
var running atomic.Int32

type spanKey struct{}

// spanContext is a context that carries a span. It is cheaper than context.WithValue.
type spanContext struct {
	context.Context
	span *Span
}

// Value returns the span for spanKey, and asks the parent context for all other keys.
func (c spanContext) Value(key any) any {
	if _, ok := key.(spanKey); ok {
		return c.span
	}
	return c.Context.Value(key)
}

// Of returns the span in ctx, or nil.
func Of(ctx context.Context) *Span {
	// running counts the tracers of this process. Without one, no context has a span.
	if running.Load() == 0 {
		return nil
	}
	s, _ := ctx.Value(spanKey{}).(*Span)
	return s
}

// Start begins a step below the span in ctx. The caller must end it. Without a span in ctx, it
// returns ctx and nil.
func Start(ctx context.Context, name string) (context.Context, *Span) {
	return Of(ctx).start(ctx, name, otel.SpanKindInternal)
}

// StartCall is like [Start], for a call to another process.
func StartCall(ctx context.Context, name string) (context.Context, *Span) {
	return Of(ctx).start(ctx, name, otel.SpanKindClient)
}

// StartLocal is like [Start], for a call to a server in this process. If the call came from another
// process, Tracer.Serve has begun its span already, and StartLocal returns a nil span.
func StartLocal(ctx context.Context, name string) (context.Context, *Span) {
	s := Of(ctx)
	if s != nil && s.served {
		return ctx, nil
	}
	return s.start(ctx, name, otel.SpanKindInternal)
}

// start begins a step below s, and returns it with a context that carries it. If s is nil, it
// returns ctx and nil.
func (s *Span) start(ctx context.Context, name string, kind otel.SpanKind) (context.Context, *Span) {
	if s == nil {
		return ctx, nil
	}
	child := s.child(name, otel.WithSpanKind(kind))
	// Store child in the context even if it is nil. That hides the span in ctx, so that no step
	// below the dropped one is recorded either.
	return spanContext{ctx, child}, child
}

// child returns a new step below s, or nil if the request has used up its maxSteps in this process.
func (s *Span) child(name string, o ...otel.SpanStartOption) *Span {
	if s.left.Add(-1) < 0 {
		return nil
	}
	return s.t.span(s.own, s.left, name, o...)
}

// Dropped returns how many steps of the request this process has not recorded, because of maxSteps.
func (s *Span) Dropped() int64 {
	if s == nil {
		return 0
	}
	// The count of steps that are left goes below zero with each step that is refused.
	return int64(max(0, -s.left.Load()))
}

// Now returns the current time, to be passed to Past later. If s is nil, it saves reading the
// clock, and returns the zero time.
func (s *Span) Now() time.Time {
	if s == nil {
		return time.Time{}
	}
	return time.Now()
}

// Past adds a step below s that began at an earlier time. The caller may add attributes to the
// step, and must end it with End or Ended.
func (s *Span) Past(name string, begin time.Time) *Span {
	if s == nil {
		return nil
	}
	return s.child(name, otel.WithTimestamp(begin))
}

// Rename changes the name of the span.
func (s *Span) Rename(name string) {
	if s != nil {
		s.span.SetName(name)
	}
}

// Text adds an attribute, without the secrets that a client may have put into it.
func (s *Span) Text(key, value string) {
	if s != nil {
		s.span.SetAttributes(attribute.String(key, redact.Text(value)))
	}
}

// Number adds an attribute.
func (s *Span) Number(key string, value int64) {
	if s != nil {
		s.span.SetAttributes(attribute.Int64(key, value))
	}
}

// Fail marks the step as failed.
func (s *Span) Fail() {
	if s != nil {
		s.span.SetStatus(codes.Error, "")
	}
}

// End ends the step with the result err. Only the kind of the error is recorded, because its text
// can contain the names of objects. An answer such as "not found" does not mark the step as failed.
func (s *Span) End(err error) {
	if s == nil {
		return
	}
	if err != nil {
		kind := fault.KindOf(err)
		s.Text("error.type", kind.Error())
		switch kind {
		case fault.Other, fault.Stale, fault.NoSpace, fault.Corrupt, fault.Unavailable, fault.Internal, fault.Busy:
			s.Fail()
		}
	}
	s.span.End()
}

// Ended ends a step from Past, with the given time as its end.
func (s *Span) Ended(at time.Time) {
	if s != nil {
		s.span.End(otel.WithTimestamp(at))
	}
}

// ID returns the id of the trace in hexadecimal, or "".
func (s *Span) ID() string {
	if s == nil {
		return ""
	}
	return s.span.SpanContext().TraceID().String()
}

// Parent identifies a span for another process: the id of the trace, then the id of the span.
type Parent [ParentBytes]byte

// ParentBytes is the length of a Parent.
const ParentBytes = 24

// Parent returns the ids of the trace and of s, with which another process can continue the trace.
// It returns zero for a nil span.
func (s *Span) Parent() (p Parent) {
	if s != nil {
		c := s.span.SpanContext()
		trace := c.TraceID()
		span := c.SpanID()
		n := copy(p[:], trace[:])
		copy(p[n:], span[:])
	}
	return p
}

// IO sums up the reads or writes of a step, so that a request has few spans, however many blocks it
// reads. It is safe for concurrent use. All its methods work on nil.
type IO struct {
	span *Span
	name string

	mu          sync.Mutex
	first, last time.Time
	busy        time.Duration
	count       int64
	bytes       int64
}

// IO returns a new [IO] that sums up reads or writes below s. It returns nil if s is nil.
func (s *Span) IO(name string) *IO {
	if s == nil {
		return nil
	}
	return &IO{span: s, name: name}
}

// Now returns the current time, to be passed to Add later. If io is nil, it returns the zero time.
func (io *IO) Now() time.Time {
	if io == nil {
		return time.Time{}
	}
	return time.Now()
}

// Add counts a read or write of n bytes that began at a time and has just ended.
func (io *IO) Add(begin time.Time, n int) {
	if io == nil {
		return
	}
	now := time.Now()
	io.mu.Lock()
	defer io.mu.Unlock()
	if io.count == 0 || begin.Before(io.first) {
		io.first = begin
	}
	io.last = now
	io.busy += now.Sub(begin)
	io.count++
	io.bytes += int64(n)
}

// End adds one step to the span for all reads or writes, if there were any. The step lasts from the
// first of them to the last. Its attributes say how many there were, and how long they took
// together.
func (io *IO) End() {
	if io == nil {
		return
	}
	io.mu.Lock()
	defer io.mu.Unlock()
	if io.count == 0 {
		return
	}
	if s := io.span.Past(io.name, io.first); s != nil {
		s.span.SetAttributes(attribute.Int64("ostor.io.count", io.count), attribute.Int64("ostor.io.bytes", io.bytes),
			attribute.Float64("ostor.io.busy_ms", float64(io.busy)/float64(time.Millisecond)))
		s.Ended(io.last)
	}
	io.count = 0 // so that a second call of End records nothing
}
