// Package trace shows where the time of a request went, with OpenTelemetry. It is the only package
// that knows the SDK. docs/design/gateway.md says why it is built like this.
//
// The gateway decides whether a request is traced ([Tracer.Request]). From then on its context has
// a [Span], and each step that can take long adds a child span ([Start]). Package rpc carries the
// span to the other processes, where [Tracer.Serve] continues it. Only gateways begin traces, so
// background work has none.
//
// # Costs
//
// Without settings there is no [Tracer], no goroutine and no memory. Then [Of] reads one variable,
// and all methods of a nil Span or Tracer return at once. While tracing is on, a request that is
// not traced costs a few lookups in its context.
//
// Spans wait in a bounded queue until they are sent. When it is full, new ones are dropped. So a
// collector that is slow or unreachable never delays a request.
//
// # Reasons
//
//   - The gateway samples requests with its own random number, so a client cannot suppress tracing.
//   - Spans omit keys and URLs, which can hold personal data and signatures.
//   - No library instruments HTTP for us, because those libraries record URLs and trust every
//     client.
//   - The package uses the OpenTelemetry SDK, because otherwise it would need its own queue and
//     encoding.
//   - There is no mode that traces only slow requests. That needs spans for all requests, and
//     collectors can do it.
//
// # Goroutines
//
// A Tracer has one goroutine, which sends the spans. [Tracer.Close] waits for it.
package trace
