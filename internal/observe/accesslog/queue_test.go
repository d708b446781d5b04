package accesslog

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// slowFile is a file in memory. It calls before at the start of each write, which can delay the
// write or make it fail.
type slowFile struct {
	before  func() error
	content bytes.Buffer
	writes  int
}

func (f *slowFile) Write(p []byte) (int, error) {
	if err := f.before(); err != nil {
		return 0, err
	}
	f.writes++
	return f.content.Write(p)
}

func (*slowFile) Close() error { return nil }

// queueOf returns a queue that writes to f, reports lost lines there as "lost N", and sends its own
// warnings to log.
func queueOf(t *testing.T, f *slowFile, log io.Writer) *queue {
	lostLine := func(count int64) []byte { return fmt.Appendf(nil, "lost %d\n", count) }
	return newQueue(t.Name(), func() io.WriteCloser { return f }, lostLine, slog.New(slog.NewTextHandler(log, nil)))
}

// TestLogQueue writes three times as much as the queue can keep. With a slow file, no line may be
// lost. With a file that hangs, the queue must drop lines rather than block.
func TestLogQueue(t *testing.T) {
	t.Parallel()
	line := append(bytes.Repeat([]byte("x"), 1023), '\n')
	const total = 3 * queueBytes
	// fill writes all lines, closes the queue, and returns the queue's warnings.
	fill := func(t *testing.T, f *slowFile) (logged string) {
		var out strings.Builder
		q := queueOf(t, f, &out)
		for range total / len(line) {
			_, _ = q.Write(line)
		}
		if err := q.Close(); err != nil {
			t.Error(err)
		}
		return out.String()
	}
	t.Run("slow", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &slowFile{before: func() error {
				time.Sleep(fullTimeout / 2)
				return nil
			}}
			if logged := fill(t, f); f.content.Len() != total || logged != "" {
				t.Errorf("%d of %d bytes are written, and the log has %q", f.content.Len(), total, logged)
			}
		})
	})
	t.Run("hanging", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			back := make(chan struct{})
			began := time.Now()
			defer close(back)
			logged := fill(t, &slowFile{before: func() error {
				<-back
				return nil
			}})
			// Write waits 1 s for room before it drops lines, and Close waits 2 s for the file.
			if took := time.Since(began); took != 3*time.Second || !strings.Contains(logged, "loses lines") {
				t.Errorf("the records and Close took %v, and the log has %q", took, logged)
			}
		})
	})
}

// TestLogQueueWritesSoon checks that lines are batched into one write, which happens after
// writeDelay, or at once on a flush.
func TestLogQueueWritesSoon(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &slowFile{before: func() error { return nil }}
		q := queueOf(t, f, io.Discard)
		defer func() { _ = q.Close() }()
		// Let the writer finish its first round, which finds the queue empty.
		synctest.Wait()
		fmt.Fprintln(q, "one")
		fmt.Fprintln(q, "two")
		time.Sleep(writeDelay)
		synctest.Wait()
		if f.content.String() != "one\ntwo\n" || f.writes != 1 {
			t.Errorf("%d writes of %q", f.writes, f.content.String())
		}
		// A flush must not wait for writeDelay.
		began := time.Now()
		fmt.Fprintln(q, "three")
		if err := q.flush(); err != nil || time.Since(began) > 0 || !strings.HasSuffix(f.content.String(), "three\n") {
			t.Errorf("flush returns %v after %v, and the file has %q", err, time.Since(began), f.content.String())
		}
	})
}

// TestLogQueueOnFullDisk checks that failed writes are reported. When the disk has room again, the
// file must say how many lines were lost.
func TestLogQueueOnFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var failure error = syscall.ENOSPC
		f := &slowFile{before: func() error { return failure }}
		q := queueOf(t, f, io.Discard)
		defer func() { _ = q.Close() }()
		for range 3 {
			fmt.Fprintln(q, "gone")
			if q.flush() == nil || q.trouble() == nil {
				t.Error("a failed write is not reported")
			}
		}
		synctest.Wait()
		failure = nil
		fmt.Fprintln(q, "kept")
		if err := q.flush(); err != nil || q.trouble() != nil || f.content.String() != "kept\nlost 3\n" {
			t.Errorf("got %v and %v, and the file has %q", err, q.trouble(), f.content.String())
		}
	})
}
