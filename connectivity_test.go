package ostor

import (
	"log/slog"
	"testing"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/rpc/wire"
)

// TestAskedInAFault checks two calls that are normally made only when the mount fails. ostor status
// asks the gateways of its host for their connectivity without using the mount, and a gateway asks
// a server whether its mount works.
func TestAskedInAFault(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	s, err := Start(t.Context(), Options{Dir: dir, Config: &c})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	got := daemon.LocalMetrics(t.Context(), c, []string{daemon.ConnectivityMetric})
	if len(got) != 1 || len(got[0].Families[daemon.ConnectivityMetric].GetMetric()) != 3 {
		t.Errorf("got %v, want the three states of one process", got)
	}
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	e := &daemon.Env{Config: c, FS: fsys, Log: slog.New(slog.DiscardHandler)}
	server, err := e.DialName(t.Context(), s.topology.Volume().Names[0])
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	if _, err := server.Call(t.Context(), wire.OpMount, nil, nil); err != nil {
		t.Error(err)
	}
}
