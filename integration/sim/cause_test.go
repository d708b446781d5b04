package sim

import (
	"context"
	"log/slog"
	"sync"

	"ostor/internal/observe/logkey"
)

// causeKey is the key of a *lastCause in the context of a request.
type causeKey struct{}

// lastCause is the last error that the gateway has logged for a request, which a reply does not
// show. DeleteObjects logs from several goroutines.
type lastCause struct {
	mu  sync.Mutex
	err error
}

func (l *lastCause) set(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
}

func (l *lastCause) get() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// causes is the log handler of a gateway.
type causes struct{ slog.Handler }

func (c causes) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || c.Handler.Enabled(ctx, level)
}

func (c causes) WithAttrs(attrs []slog.Attr) slog.Handler { return causes{c.Handler.WithAttrs(attrs)} }

func (c causes) Handle(ctx context.Context, r slog.Record) error {
	if cause, ok := ctx.Value(causeKey{}).(*lastCause); ok && r.Message == "request failed" {
		for a := range r.Attrs {
			if a.Key == logkey.Error {
				err, _ := a.Value.Any().(error)
				cause.set(err)
			}
		}
	}
	return c.Handler.Handle(ctx, r)
}
