//go:build linux

// Package held tests a gateway whose servers are killed or frozen, with each service in its own
// process. Clients that never retry must get their replies. Thousands of waiting requests must not
// slow down the requests to other servers.
package held

import (
	"fmt"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

func TestMain(m *testing.M) { rig.Main(m, 8) }

// memory is what a gateway may use, in MiB.
const memory = 512

// gatewayFlags make a gateway hold requests for longer than any test waits.
var gatewayFlags = []string{"--hold-for", "10m", "--memory", fmt.Sprint(memory, "MiB")}

// start runs a store as separate processes, with one object server, and creates the bucket "box".
func start(s *rig.Store, nameServers int) *rig.Gateway {
	s.Init("--ns", fmt.Sprint(nameServers))
	s.StartServers()
	gateway := s.StartGateway(gatewayFlags...)
	s.Put("/box", "")
	return gateway
}

// outage is a way to make a server unreachable, and to bring it back.
type outage struct {
	name       string
	begin, end func(*rig.Service)
}

var outages = []outage{
	{"killed", (*rig.Service).Kill, (*rig.Service).Start},
	{"frozen", (*rig.Service).Freeze, (*rig.Service).Thaw},
}

// expect checks the status of a request. Unlike Client.Want, it may be called from any goroutine.
func expect(t testing.TB, c rig.Client, status int, q harness.Request) {
	t.Helper()
	if _, err := c.Try(status, q); err != nil {
		t.Error(err)
	}
}

// awaitHeld waits until a gateway holds exactly n requests, or the test has failed.
func awaitHeld(t testing.TB, gateway *rig.Gateway, n int) {
	t.Helper()
	rig.Wait.For(t, "held requests", func() error {
		if got := int(gateway.Metrics().Sum("ostor_s3gw_held_requests")); got != n && !t.Failed() {
			return fmt.Errorf("got %d, want %d", got, n)
		}
		return nil
	})
}
