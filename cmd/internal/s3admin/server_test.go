package s3admin

import (
	"strings"
	"testing"

	"ostor"
	"ostor/daemon"
)

// TestRunningAndStopped asks a real server for a user, and asks again after the server has stopped.
func TestRunningAndStopped(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	query := func() (string, error) {
		return s.run("query-user-info", "-e", ostor.FirstUser, "--mount", s.dir, "--run-dir", s.runDir)
	}
	if out, err := query(); err != nil || !strings.Contains(out, s.SecretKey) {
		t.Errorf("the server runs: %v\n%s", err, out)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if out, err := query(); err == nil || !strings.Contains(err.Error(), "is ostor running?") {
		t.Errorf("the server has stopped: %v\n%s", err, out)
	}
}

// TestDescribeRunning describes a server without agents from another process. That one must reach
// each service.
func TestDescribeRunning(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	c := daemon.Defaults()
	c.Run, c.Log = s.runDir, "error"
	running, err := daemon.FindRunning(c, s.dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = running.Close() }()
	e := &daemon.Env{Config: c, Path: s.dir, FS: running.Store.FS, Log: running.Log}
	got, err := daemon.NewDescriber(e, running.Topology).Describe(t.Context())
	if err != nil || len(got.Hosts) != 1 || len(got.Services) < 2 || got.Work.SlotMoves == nil {
		t.Fatalf("%+v, %v", got, err)
	}
	for _, x := range got.Services {
		if x.State != "manual" || x.Host != got.Hosts[0].ID || x.Address == "" ||
			x.Names == nil && x.UsedBytes == nil {
			t.Errorf("%+v", x)
		}
	}
}
