package daemon

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ostor/internal/testkit/shortdir"
)

// TestDeadSockets checks that removeDeadSockets removes only old sockets that have the prefix and
// no listener.
func TestDeadSockets(t *testing.T) {
	t.Parallel()
	h := &Host{Run: shortdir.New(t)}
	for _, c := range []struct {
		name        string
		age         time.Duration
		live, stays bool
	}{
		{"agent-1.sock", time.Hour, false, false},
		{"agent-2.sock", time.Hour, true, true},
		{"agent-3.sock", 0, false, true},
		{"other.sock", time.Hour, false, true},
	} {
		path := filepath.Join(h.Run, c.name)
		if c.live {
			l, err := new(net.ListenConfig).Listen(t.Context(), "unix", path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = l.Close() })
		} else if err := syscall.Mknod(path, syscall.S_IFSOCK|0o600, 0); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(-c.age)); err != nil {
			t.Fatal(err)
		}
		h.removeDeadSockets(t.Context(), "agent-")
		if _, err := os.Lstat(path); (err == nil) != c.stays {
			t.Errorf("%s should stay: %v, but Lstat returns %v", c.name, c.stays, err)
		}
	}
}
