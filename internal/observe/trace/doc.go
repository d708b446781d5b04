// Package trace shows where the time of a request went, with OpenTelemetry. It is the only package
// that knows the SDK. docs/design/gateway.md says why it is built like this.
//
// The gateway decides whether a request is traced ([Tracer.Request]). From then on its context has
// a [Span], and each step that can take long adds one below it ([Start]). Package rpc carries the
// span to the other processes, where [Tracer.Serve] continues it. Only gateways begin traces, so
// background work has none.
//
// # Costs
//
// Without settings there is no [Tracer], no goroutine and no memory. Then [Of] reads one variable,
// and all methods of a nil Span or Tracer return at once. While traces are on, a request that is
// not traced costs a few searches in its context.
//
// Spans wait in a bounded queue until they are sent. When it is full, new ones are dropped. So a
// collector that is slow or away never delays a request.
//
// # Reasons
//
// The gateway samples requests with its own random number, so a client cannot suppress tracing.
// Spans omit keys and URLs, which can hold personal data and signatures. Libraries that instrument
// HTTP record URLs and trust every client. Without the OpenTelemetry SDK we would write queue and
// encoding ourselves. Tracing only slow requests needs spans for all, and collectors can do it.
//
// # Goroutines
//
// A Tracer has one goroutine, which sends the spans. [Tracer.Close] waits for it.
package trace
