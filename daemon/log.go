package daemon

import (
	"io"
	"log/slog"

	"ostor/internal/observe/redact"
	"ostor/internal/text/escape"
)

// Logger returns the logger that the settings ask for. It writes to w.
func (c *Config) Logger(w io.Writer) (*slog.Logger, error) {
	level, err := c.level()
	if err != nil {
		return nil, err
	}
	return slog.New(logHandler(w, c.LogJSON, &slog.HandlerOptions{Level: level})), nil
}

// logHandler returns a handler whose lines have no secrets, and are safe on a terminal. Package
// slog lets some control characters pass, and clients choose keys and user agents.
func logHandler(w io.Writer, json bool, o *slog.HandlerOptions) slog.Handler {
	w = escape.Writer(w)
	if json {
		return redact.Handler(slog.NewJSONHandler(w, o))
	}
	return redact.Handler(slog.NewTextHandler(w, o))
}
