package sim

import (
	"context"
	"log/slog"
	"sync"

	"ostor/internal/observe/logkey"
)

// causeKey is the context key under which a request carries its *lastCause.
type causeKey struct{}

// lastCause is the last error that the gateway has logged for a request. The reply does not show
// that error. It needs a lock, because DeleteObjects logs from several goroutines.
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

// causes is a gateway's log handler. It copies the error of each failed request into that request's
// lastCause.
type causes struct{ slog.Handler }

func (c causes) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || c.Handler.Enabled(ctx, level)
}

func (c causes) WithAttrs(attrs []slog.Attr) slog.Handler { return causes{c.Handler.WithAttrs(attrs)} }

// Handle stores the error of a record "request failed" in the request's lastCause, and passes every
// record on.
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
