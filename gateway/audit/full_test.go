package audit

import (
	"errors"
	"log/slog"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestFullDisk checks that only deletions and the disabling of keys go ahead when their line cannot
// be written to the audit log.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	const seed, host = 1, 1
	full := faultfs.New(memfs.New(), seed)
	full.SetBudget(0) // no space is left
	l := New(full, host, nil, slog.New(slog.DiscardHandler))
	for action, want := range map[string]error{"delete-bucket": nil, "disable-key": nil, "enable-key": fault.NoSpace,
		"create-key": fault.NoSpace} {
		if _, err := l.Start(t.Context(), Entry{Action: action}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", action, err, want)
		}
	}
}
