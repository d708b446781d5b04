package redact

import (
	"context"
	"fmt"
	"log/slog"
)

// Handler returns a log handler that passes each message and attribute through [Text]. An object's
// key can contain a secret, and errors quote keys in too many places to redact each of them.
func Handler(next slog.Handler) slog.Handler { return handler{next} }

type handler struct{ next slog.Handler }

func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, Text(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		clean.AddAttrs(attr(a))
		return true
	})
	return h.next.Handle(ctx, clean)
}

func (h handler) WithAttrs(list []slog.Attr) slog.Handler {
	return handler{h.next.WithAttrs(attrs(list))}
}

func (h handler) WithGroup(name string) slog.Handler { return handler{h.next.WithGroup(name)} }

// attrs returns a copy of the attributes without their secrets.
func attrs(list []slog.Attr) []slog.Attr {
	clean := make([]slog.Attr, len(list))
	for i, a := range list {
		clean[i] = attr(a)
	}
	return clean
}

// attr returns the attribute with any secret removed. A value without a secret keeps its type.
func attr(a slog.Attr) slog.Attr {
	a.Value = a.Value.Resolve()
	switch a.Value.Kind() {
	case slog.KindString:
		a.Value = slog.StringValue(Text(a.Value.String()))
	case slog.KindGroup:
		a.Value = slog.GroupValue(attrs(a.Value.Group())...)
	case slog.KindAny:
		text := fmt.Sprint(a.Value.Any())
		if clean := Text(text); clean != text {
			a.Value = slog.StringValue(clean)
		}
	default:
	}
	return a
}
