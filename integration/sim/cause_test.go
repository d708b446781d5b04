package sim

import (
	"context"
	"log/slog"

	"ostor/internal/observe/logkey"
)

// causeKey is the key of an *error in the context of a request. It gets the last error that the
// gateway logs for the request, which a reply does not show.
type causeKey struct{}

// causes is the log handler of a gateway.
type causes struct{ slog.Handler }

func (c causes) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || c.Handler.Enabled(ctx, level)
}

func (c causes) WithAttrs(attrs []slog.Attr) slog.Handler { return causes{c.Handler.WithAttrs(attrs)} }

func (c causes) Handle(ctx context.Context, r slog.Record) error {
	if cause, ok := ctx.Value(causeKey{}).(*error); ok && r.Message == "request failed" {
		for a := range r.Attrs {
			if a.Key == logkey.Error {
				*cause, _ = a.Value.Any().(error)
			}
		}
	}
	return c.Handler.Handle(ctx, r)
}
