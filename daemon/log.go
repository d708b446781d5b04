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

// logHandler returns a handler whose lines have no secrets, and are safe to show on a terminal. It
// escapes control characters, because package slog lets some of them pass, and clients choose the
// keys and user agents that are logged.
func logHandler(w io.Writer, json bool, o *slog.HandlerOptions) slog.Handler {
	w = escape.Writer(w)
	if json {
		return redact.Handler(slog.NewJSONHandler(w, o))
	}
	return redact.Handler(slog.NewTextHandler(w, o))
}
