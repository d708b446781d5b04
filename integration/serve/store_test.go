package serve

import (
	"path/filepath"
	"testing"

	"ostor"
	"ostor/daemon"
	"ostor/integration/internal/harness"
)

// smallStore returns the settings of a store with one name server and one object server, and its
// directory, which does not exist yet.
func smallStore(t *testing.T) (c daemon.Config, dir string) {
	tmp := t.TempDir()
	c = daemon.Defaults()
	c.Local, c.Run = filepath.Join(tmp, "local"), filepath.Join(tmp, "run")
	c.Profile, c.Cache, c.Memtable, c.LogBytes = "safe", 4, 2, 16
	return c, filepath.Join(tmp, "s3")
}

// startStore starts a store for the time of a test.
func startStore(t *testing.T, c daemon.Config, dir string) *ostor.Server {
	t.Helper()
	s3, err := ostor.Start(t.Context(),
		ostor.Options{Dir: dir, Config: &c, OnLost: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s3.Close(); err != nil {
			t.Error(err)
		}
	})
	return s3
}

// connect finds the services of a running store, as a command does.
func connect(t *testing.T, c daemon.Config, dir string) *daemon.Running {
	t.Helper()
	running, err := daemon.FindRunning(c, dir)
	harness.Must(t, err)
	t.Cleanup(func() { _ = running.Close() })
	return running
}

// keysOf returns the keys of the first user.
func keysOf(s *ostor.Server) harness.Keys {
	return harness.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey}
}
