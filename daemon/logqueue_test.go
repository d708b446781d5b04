package daemon

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// slowFile counts its records, and calls wait before each one.
type slowFile struct {
	wait    func()
	records int
}

func (f *slowFile) Write(p []byte) (int, error) {
	f.wait()
	f.records++
	return len(p), nil
}

func (*slowFile) Close() error { return nil }

func TestLogQueue(t *testing.T) {
	t.Parallel()
	const records = 3 * logRecords
	fill := func(t *testing.T, f *slowFile) (logged string) {
		var out strings.Builder
		q := newLogQueue(t.Name(), func() io.WriteCloser { return f }, slog.New(slog.NewTextHandler(&out, nil)))
		for range records {
			_, _ = q.Write([]byte("line\n"))
		}
		if err := q.Close(); err != nil {
			t.Error(err)
		}
		return out.String()
	}
	t.Run("slow", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &slowFile{wait: func() { time.Sleep(100 * time.Microsecond) }}
			if logged := fill(t, f); f.records != records || logged != "" {
				t.Errorf("%d of %d records are written, and the log has %q", f.records, records, logged)
			}
		})
	})
	t.Run("hanging", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			back, began := make(chan struct{}), time.Now()
			defer close(back)
			logged := fill(t, &slowFile{wait: func() { <-back }})
			if took := time.Since(began); took != 3*time.Second || !strings.Contains(logged, "loses lines") {
				t.Errorf("the records and Close took %v, and the log has %q", took, logged)
			}
		})
	})
}
