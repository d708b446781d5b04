//go:build linux

package worstday

import (
	"syscall"
	"time"

	"ostor/integration/internal/promise"
)

// storeFaults are the faults of a store on one host, for TestPromise.
var storeFaults = []fault{
	{
		Row: promise.Row{Fault: "`ostor serve` is killed", State: promise.Down, Says: "away: requests",
			Within: 10 * time.Second, Alert: "OstorHostDown", NoConsole: true},
		cause: func(s *store) { s.end(syscall.SIGKILL) },
		follow: func(s *store, a promise.Advice) {
			if refused := s.start("unset OSTOR_MOUNT; exec " + a.Command("serve")); refused != "" {
				s.Fatal(refused)
			}
		},
	},
}
