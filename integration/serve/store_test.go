package serve

import (
	"path/filepath"
	"testing"

	"ostor"
	"ostor/daemon"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
)

// TestMain runs up to ten tests at once, and removes the programs that they have built.
func TestMain(m *testing.M) { rig.Main(m, 10) }

// smallStore returns the settings of a store with one name server and one object server, and its
// directory, which does not exist yet.
func smallStore(t *testing.T) (c daemon.Config, dir string) {
	return storetest.Config(t), filepath.Join(t.TempDir(), "s3")
}

// startStore starts a store in this process, and stops it when the test ends.
func startStore(t *testing.T, c daemon.Config, dir string) *ostor.Server {
	t.Helper()
	s3, err := ostor.Start(t.Context(),
		ostor.Options{Dir: dir, Config: &c, OnLost: func(err error) { t.Error(err) }})
	must.Succeed(t, err)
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
	must.Succeed(t, err)
	t.Cleanup(func() { _ = running.Close() })
	return running
}

// keysOf returns the keys of the first user.
func keysOf(s *ostor.Server) harness.Keys {
	return harness.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey}
}
