package discovery

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestOutageInTheLog checks that the log has one line when a service stops answering, and one when
// it returns. There must be no line for a service that only starts a little later than this
// process.
func TestOutageInTheLog(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name       string
		wasReached bool          // the service has answered before its outage
		missedFor  time.Duration // how long the service does not answer
		want       int           // how often each of the two messages is logged
	}{
		{"a server starts a little later", false, startGrace / 2, 0},
		{"a server starts much later", false, 2 * startGrace, 1},
		{"a server ends right after the start", true, time.Second, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fsys := memfs.New()
				v := mustCreate(t, fsys, 1, 1) // one name server and one object server
				server := &fakeName{}
				var log strings.Builder
				o := (&network{names: map[string]*fakeName{"a": server}}).options(fsys)
				o.Logger = slog.New(slog.NewTextHandler(&log, nil))
				gateway := open(t, o)
				names, _ := gateway.NameServerOfBucket("b")
				// call makes a call, which must succeed if wantAnswer is true, and fail otherwise.
				call := func(wantAnswer bool) {
					t.Helper()
					if _, err := names.GetBucket(t.Context(), "b"); (err == nil) != wantAnswer {
						t.Fatalf("got %v, want an answer: %t", err, wantAnswer)
					}
				}

				if tc.wasReached {
					// The name server runs as generation 1, at the address "a".
					start(t, fsys, v.Names[0], 1, "a")
					call(true)
					fail(&server.err, fault.Unavailable)
				}
				for begin := time.Now(); time.Since(begin) < tc.missedFor; time.Sleep(time.Second) {
					call(false)
				}
				server.err.Store(nil)
				start(t, fsys, v.Names[0], 2, "a")
				call(true)
				call(true)

				synctest.Wait()
				for _, message := range []string{"service does not answer", "service answers again"} {
					if got := strings.Count(log.String(), message); got != tc.want {
						t.Errorf("%d lines say %q, want %d:\n%s", got, message, tc.want, &log)
					}
				}
			})
		})
	}
}
