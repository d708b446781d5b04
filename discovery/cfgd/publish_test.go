package cfgd

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"ostor/discovery/configuration"
	"ostor/internal/fault"
)

// TestWhichFailedPublicationWarns lets a replica fail to publish the configuration. It must always
// retry, and must warn unless another process is writing the same file.
func TestWhichFailedPublicationWarns(t *testing.T) {
	for failure, wantWarning := range map[error]bool{
		fault.New(fault.Busy, "another host publishes it"):        false,
		fault.New(fault.Unavailable, "the mount does not answer"): true,
	} {
		var log strings.Builder
		publish := func(context.Context, *configuration.State) (*configuration.State, error) { return nil, failure }
		r := &Replica{opts: Options{Publish: publish}, log: slog.New(slog.NewTextHandler(&log, nil))}

		done := r.publish(t.Context(), &configuration.State{})

		hasWarned := strings.Contains(log.String(), "level=WARN")
		if done || hasWarned != wantWarning {
			t.Errorf("after %q, the replica is done: %v, and has logged %q", failure, done, log.String())
		}
	}
}
