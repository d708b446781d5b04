package daemon

import (
	"log/slog"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/ops/keyservice"
)

// TestAlarmsOfTargets checks that a failing event target has exactly one alarm, and that replace
// clears it.
func TestAlarmsOfTargets(t *testing.T) {
	t.Parallel()
	fsys, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	a := &alarms{env: &Env{FS: fsys, Host: &Host{ID: 1}, Log: slog.New(slog.DiscardHandler)},
		keys:    new(keyservice.Monitor),
		targets: func() []string { return []string{"a.b"} }}
	// Raise the same problem twice. The second alarm must replace the first.
	raised := a.replace(a.replace(nil, a.problems()), a.problems())
	if got, err := discovery.Alarms(fsys); err != nil || len(got) != 1 || got[0].Problem.Target() != "a.b" {
		t.Errorf("got %+v, %v", got, err)
	}
	a.replace(raised, nil)
	if got, err := discovery.Alarms(fsys); err != nil || len(got) != 0 {
		t.Errorf("after the end: %+v, %v", got, err)
	}
}
