package gateway

import (
	"context"
	"log/slog"
	"net/http"

	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/requests"
)

// logAccess completes the entry of a finished request, and writes it to the access log of this
// process. The entry has no URL, and no header except User-Agent.
func (g *Gateway) logAccess(c *call, e *accesslog.Entry) {
	switch {
	case c.sig != nil:
		e.Signer = requests.ID(c.who.self()).String()
	case c.who.service != nil:
		e.Signer = c.who.service.name
	case c.who.anonymous:
		e.Signer = usageAnonymous
	}
	e.Code = c.result.code
	e.Refused = c.result.refused.keys
	e.TraceID = c.record.span.ID()
	if g.recorder.accessLines != nil {
		g.recorder.accessLines.Add(e)
	}
	if g.recorder.accessLog != nil {
		ctx := context.Background() // write the record even if the client has left
		g.recorder.accessLog.LogAttrs(ctx, slog.LevelInfo, accesslog.RequestMessage, e.Fields()...)
	}
}

func truncated(s string, max int) string {
	if len(s) > max {
		return s[:max]
	}
	return s
}

// endSpan adds the attributes of a finished request to its trace, and ends the trace. The names of
// the attributes come from OpenTelemetry. The trace has no URL, which may contain a signature, and
// no object key, in which customers put personal data. The access log has the key under the same
// request id.
func (c *call) endSpan(status int) {
	s := c.record.span
	s.Rename(c.op.String())
	const maxMethod = 16 // a client can send a method of any length
	s.Text("http.request.method", truncated(c.r.Method, maxMethod))
	route := "/"
	if c.bucket != "" {
		route = "/{bucket}"
		s.Text("aws.s3.bucket", truncated(c.bucket, accesslog.MaxName))
	}
	if c.key != "" {
		route = "/{bucket}/{key}"
	}
	s.Text("http.route", route)
	s.Text("aws.request_id", c.id)
	s.Number("http.request.body.size", c.body.Bytes)
	s.Number("http.response.body.size", c.w.bytes)
	s.Number("http.response.status_code", int64(status))
	if n := s.Dropped(); n > 0 {
		s.Number("ostor.dropped_steps", n)
	}
	if c.result.code != "" {
		s.Text("error.type", c.result.code)
	}
	if status >= http.StatusInternalServerError {
		s.Fail()
	}
	s.End(nil)
}

// withTrace returns a logger that adds the id of the request's trace to each record. If the request
// is not traced, it returns log.
func (c *call) withTrace(log *slog.Logger) *slog.Logger {
	if c.record.span == nil {
		return log
	}
	return log.With(logkey.Trace, c.record.span.ID())
}
