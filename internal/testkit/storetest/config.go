package storetest

import (
	"path/filepath"
	"testing"

	"ostor/daemon"
	"ostor/internal/testkit/shortdir"
)

// Config returns the settings for a store that a test starts in its own process. The host's local
// directories are new, and go away with the test.
//
// The store has the smallest log and a small reserve, because each start of a service writes them.
// It has the longest leases, so that its services do not lose them on a busy machine.
func Config(t testing.TB) daemon.Config {
	t.Helper()
	return ConfigIn(shortdir.New(t))
}

// ConfigIn is [Config] for a store that outlives a test. The local directories are below host,
// which the caller removes. Its path must be short enough for sockets.
func ConfigIn(host string) daemon.Config {
	c := daemon.Defaults()
	c.Local = filepath.Join(host, "local")
	c.Run = filepath.Join(host, "run")
	// The profile "safe" has the longest leases. The sizes are in MiB.
	c.Profile = "safe"
	c.Cache = 4
	c.Memtable = 2
	c.LogBytes = 16
	return c
}
