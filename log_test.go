package ostor_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"ostor"
	"ostor/internal/testkit/storetest"
)

// uniqueKeys is a log handler that fails a test if a logger or a record repeats an attribute.
type uniqueKeys struct {
	t    *testing.T
	keys []string
}

func (h uniqueKeys) Enabled(context.Context, slog.Level) bool { return true }
func (h uniqueKeys) WithGroup(string) slog.Handler            { return uniqueKeys{t: h.t} }

func (h uniqueKeys) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.keys = slices.Clone(h.keys)
	for _, a := range attrs {
		if slices.Contains(h.keys, a.Key) {
			h.t.Errorf("the attribute %s is there twice, after %q", a.Key, h.keys)
		}
		h.keys = append(h.keys, a.Key)
	}
	return h
}

func (h uniqueKeys) Handle(_ context.Context, r slog.Record) error {
	var attrs []slog.Attr
	r.Attrs(func(a slog.Attr) bool {
		attrs = append(attrs, a)
		return true
	})
	h.WithAttrs(attrs) // It is called only for its check of the keys.
	return nil
}

// TestLogRepeatsNoAttribute checks that no log line of a start and a stop has the same attribute
// twice.
func TestLogRepeatsNoAttribute(t *testing.T) {
	t.Parallel()
	c := storetest.Config(t)
	c.DefaultBuckets = []string{"pictures"}
	s3, err := ostor.Start(t.Context(), ostor.Options{Dir: t.TempDir(), Config: &c, Log: slog.New(uniqueKeys{t: t})})
	if err != nil {
		t.Fatal(err)
	}
	if err := s3.Close(); err != nil {
		t.Fatal(err)
	}
}
