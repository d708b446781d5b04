package service

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/fault"
	"ostor/internal/testkit/shortdir"
)

// TestNameServerDryRunWithLostDirectory checks a name server whose files are lost. A dry run must
// succeed, because the host is able to start services. A real start must fail.
func TestNameServerDryRunWithLostDirectory(t *testing.T) {
	t.Parallel()
	tmp := shortdir.New(t)
	c := daemon.Config{Local: filepath.Join(tmp, "local"), Run: filepath.Join(tmp, "run"), Profile: "safe",
		Reads: 100, Names: 1, Objects: 1}
	e, err := daemon.OpenEnv(c, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	v, err := daemon.InitVolume(e.FS, c)
	if err != nil {
		t.Fatal(err)
	}
	id := v.Names[0]
	// Record that generation 1 has served, although its files do not exist.
	if err := discovery.PublishServed(e.FS, v.ID, id, 1); err != nil {
		t.Fatal(err)
	}
	_, lost := discovery.CheckService(e.FS, id)
	if !errors.Is(lost, fault.Precondition) {
		t.Fatalf("the service can start: %v", lost)
	}
	e.Config.Service = id.String()
	e.Config.DryRun = true
	if err := runNameServer(t.Context(), &daemon.Process{Env: e}); err != nil {
		t.Errorf("--dry-run: %v", err)
	}
	e.Config.DryRun = false
	if err := runNameServer(t.Context(), &daemon.Process{Env: e}); err == nil || err.Error() != lost.Error() {
		t.Errorf("start: got %v, want %v", err, lost)
	}
}
