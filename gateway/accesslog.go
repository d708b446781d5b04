package gateway

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"ostor/gateway/traffic"
	"ostor/internal/logkey"
	"ostor/internal/trace"
)

// recorder has the places where finished requests are recorded, besides the metrics.
type recorder struct {
	accessLog  *slog.Logger  // nil = none
	tracer     *trace.Tracer // nil = none
	traffic    *traffic.Log  // nil = none
	warnedFull atomic.Int64  // time of the last warning about a full storage, in ns since 1970
}

// maxAgent and maxLogged bound the text that a client can write into the access log with its
// User-Agent, bucket and key.
const (
	maxAgent  = 256
	maxLogged = 1024
)

// logAccess writes the record of a finished request to the access log of this process. It names the
// bucket and the key, but never the URL, and no header except User-Agent. The URL can have a
// signature, which is as good as a password until it expires.
func (g *Gateway) logAccess(c *call, start time.Time, status int) {
	ctx := context.Background() // write the record also when the client left
	if g.recorder.accessLog == nil || !g.recorder.accessLog.Enabled(ctx, slog.LevelInfo) {
		return
	}
	user := ""
	switch {
	case c.sig != nil:
		user = c.who.self().String()
	case c.who.service != nil:
		user = c.who.service.name
	case c.who.anonymous:
		user = usageAnonymous
	}
	c.withTrace(g.recorder.accessLog).LogAttrs(ctx, slog.LevelInfo, "request",
		slog.String(logkey.RequestID, c.id),
		slog.String(logkey.Addr, c.r.RemoteAddr),
		slog.String(logkey.User, user),
		slog.String(logkey.Operation, c.op.String()),
		slog.String(logkey.Method, truncated(c.r.Method, 16)),
		slog.String(logkey.Bucket, truncated(c.bucket, maxLogged)),
		slog.String(logkey.Key, truncated(c.key, maxLogged)),
		slog.Int(logkey.Status, status),
		slog.String(logkey.Code, c.failure),
		slog.Int64(logkey.Bytes, c.w.bytes),
		slog.Int64(logkey.Received, c.body.Bytes),
		slog.Duration(logkey.Duration, time.Since(start)),
		slog.String(logkey.Agent, truncated(c.header("User-Agent"), maxAgent)))
}

func truncated(s string, max int) string {
	if len(s) > max {
		return s[:max]
	}
	return s
}
