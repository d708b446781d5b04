package daemon

import (
	"errors"
	"os"
	"testing"
)

// TestUnitMayBind checks which lines in a drop-in of a systemd unit count as permission to bind low
// ports.
func TestUnitMayBind(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{"AmbientCapabilities=CAP_CHOWN CAP_NET_BIND_SERVICE": true,
		"# AmbientCapabilities=CAP_NET_BIND_SERVICE": false, "CapabilityBoundingSet=CAP_NET_BIND_SERVICE": false} {
		dir := t.TempDir()
		if err := errors.Join(os.Mkdir(dir+"/ostor.service.d", 0o700),
			os.WriteFile(dir+"/ostor.service.d/port.conf", []byte("[Service]\n"+line), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := unitMayBind(dir); got != want {
			t.Errorf("%s: %t", line, got)
		}
	}
}
