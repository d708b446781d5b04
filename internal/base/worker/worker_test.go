package worker

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"ostor/internal/base/pause"
)

// TestBackoff checks that the pause doubles up to its maximum, does not overflow after very many
// failures, and starts again after Reset.
func TestBackoff(t *testing.T) {
	t.Parallel()
	b := Backoff{First: time.Second, Max: 5 * time.Second}
	// After returns the pause after a given number of failures.
	got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.After(0), b.After(64), b.After(1 << 30)}
	b.Reset()
	got = append(got, b.Next())
	for i := range got {
		got[i] /= time.Second
	}
	if want := []time.Duration{1, 2, 4, 5, 1, 5, 5, 1}; !slices.Equal(got, want) {
		t.Errorf("got pauses of %d seconds, want %d", got, want)
	}
}

// after lets simulated time pass, and returns the status of the only job.
func after(g *Group, d time.Duration) Status {
	time.Sleep(d)
	synctest.Wait()
	return g.Status()[0]
}

// TestFailureAndRecovery checks the status, the log and the back-off of a job that fails three
// times and then recovers. A wake-up must not shorten the back-off.
func TestFailureAndRecovery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g Group
		defer g.Stop()
		var log bytes.Buffer
		var rounds []time.Duration
		begin := time.Now()
		wake := make(chan struct{}, 1)
		g.Start(t.Context(), Job{Name: "test", First: time.Minute, Wake: wake,
			Retry: Backoff{First: time.Second, Max: time.Hour},
			Log:   slog.New(slog.NewTextHandler(&log, nil)), Warning: "cannot test",
			Run: Every(time.Hour, func(context.Context) error {
				rounds = append(rounds, time.Since(begin)/time.Second)
				if len(rounds) <= 3 {
					return errors.Join(errors.New("one\x1b[2J"), errors.New("two"))
				}
				return nil
			})})
		if s := g.Status()[0]; s.State != StateWaiting || s.Next.Sub(begin) != time.Minute {
			t.Errorf("before the first round: %+v", s)
		}

		// The rounds after 60 and 61 s fail. The error is shown as one line, with its escape code
		// defused.
		if s := after(&g, 61*time.Second); s.State != StateFailing || s.LastError != `one\x1b[2J; two` {
			t.Errorf("after two failures: %+v", s)
		}

		// A wake-up has no effect while the job is failing. After the first success, at 67 s, it
		// starts a fifth round at once.
		pause.Wake(wake)
		s := after(&g, time.Minute)
		if s.State != StateWaiting || s.Rounds != 5 || s.Failures != 3 || s.LastError == "" ||
			!s.LastSuccess.After(s.LastErrorAt) {
			t.Errorf("after the recovery: %+v", s)
		}
		if want := []time.Duration{60, 61, 63, 67, 67}; !slices.Equal(rounds, want) {
			t.Errorf("rounds began after %d seconds, want %d", rounds, want)
		}
		if n := strings.Count(log.String(), "cannot test"); n != 3 {
			t.Errorf("%d warnings, want 3:\n%s", n, &log)
		}
	})
}

// TestIdleAndDone checks that an idle job runs only when it is woken, and that it ends when its
// round returns Done.
func TestIdleAndDone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g Group
		wake := make(chan struct{}, 1)
		g.Start(t.Context(), Job{Name: "test", First: Idle, Wake: wake,
			Run: func(context.Context) (time.Duration, error) { return Done, nil }})
		if s := after(&g, 1000*time.Hour); s.State != StateIdle || s.Rounds != 0 || !s.Next.IsZero() {
			t.Errorf("without a wake-up: %+v", s)
		}
		pause.Wake(wake)
		g.Wait()
		if s := g.Status()[0]; s.State != StateStopped || s.Rounds != 1 {
			t.Errorf("at the end: %+v", s)
		}
	})
}

// TestStop checks that stopping a job in the middle of a round waits for that round, and does not
// count as a failure.
func TestStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g Group
		ended := false
		job := Job{Name: "test", Run: Every(0, func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			ended = true
			return ctx.Err()
		})}
		stop := g.Start(t.Context(), job)
		if s := after(&g, time.Hour); s.State != StateRunning {
			t.Errorf("during the round: %+v", s)
		}
		stop()
		if !ended {
			t.Error("stop has not waited for the round")
		}

		// A stopped group must not start another job.
		g.Stop()
		g.Start(t.Context(), job)
		g.Stop()
		if all := g.Status(); !ended || len(all) != 1 || all[0].State != StateStopped || all[0].Failures != 0 {
			t.Errorf("the round has ended: %v; %+v", ended, all)
		}
	})
}

// TestReport checks that a job's own report shows in its status: its progress, and its trouble,
// which stays as the last error when it is over.
func TestReport(t *testing.T) {
	t.Parallel()
	var g Group
	defer g.Stop()
	report := Report{Done: 1, Total: 8, Unit: "objects", Busy: true}
	g.Start(t.Context(), Job{Name: "test", First: Idle, Report: func() Report { return report }})
	if s := g.Status()[0]; s.State != StateRunning || s.Progress.String() != "objects: 1 of 8" {
		t.Errorf("a busy job: %+v", s)
	}

	// The long text is cut in the middle of a character, and gets three dots.
	report.Trouble = errors.New("x" + strings.Repeat("ä", 1000))
	if s := g.Status()[0]; s.State != StateFailing || len(s.LastError) > maxErrorBytes+3 ||
		!utf8.ValidString(s.LastError) {
		t.Errorf("a job in trouble: %+v", s)
	}
	report = Report{}
	if s := g.Status()[0]; s.State != StateIdle || !strings.HasPrefix(s.LastError, "xä") || s.LastErrorAt.IsZero() {
		t.Errorf("after the trouble: %+v", s)
	}
}
