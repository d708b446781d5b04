package gateway

import (
	"log/slog"
	"net/http"

	"ostor/internal/logkey"
)

// endSpan ends the trace of a request, and adds what is known about it now. The names are those of
// OpenTelemetry. There is no URL, because it can have a signature, and no key, because customers
// put personal data there. The access log has the key under the same request id.
func (c *call) endSpan(status int) {
	s := c.span
	if s == nil {
		return
	}
	s.Rename(c.op.String())
	s.Text("http.request.method", truncated(c.r.Method, 16))
	route := "/"
	if c.bucket != "" {
		route = "/{bucket}"
		s.Text("aws.s3.bucket", truncated(c.bucket, maxLogged))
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
	if c.failure != "" {
		s.Text("error.type", c.failure)
	}
	if status >= http.StatusInternalServerError {
		s.Fail()
	}
	s.End(nil)
}

// withTrace returns log. If the request is traced, its records have the id of the trace.
func (c *call) withTrace(log *slog.Logger) *slog.Logger {
	if c.span == nil {
		return log
	}
	return log.With(logkey.Trace, c.span.ID())
}
