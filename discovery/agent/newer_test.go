package agent

import (
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/control"
	"ostor/internal/control/controltest"
	"ostor/internal/fault"
)

// TestNewerHeartbeats checks that a host is not suspected because it writes heartbeats in a newer
// format, as after an upgrade.
func TestNewerHeartbeats(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		// Host 2 answers no pings from here on, and the test writes its heartbeats.
		s.hosts[2].kill()
		seq, err := discovery.LastHeartbeat(s.fs, 2)
		// For 20N, write heartbeats in version 2 of the format, which this ostor does not know.
		for range 40 {
			seq++
			var f fsbackend.File
			f, err = s.fs.Create(discovery.HostsDir + "/" + s.hosts[2].id.String() + "/" +
				fsbackend.GenerationName(seq))
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.WriteAt(controltest.File(control.Kind{Name: "heartbeat", Version: 2}, "{\n}\n"), 0)
			f.Close()
			time.Sleep(unit / 2)
		}
		if st := s.hosts[1].agent.Load().Stats(); err != nil || st.Suspicions != 0 {
			t.Errorf("%+v, %v: want no suspicion", st, err)
		}
		if _, err := Status(s.fs, time.Now()); !fault.IsNewer(err) {
			t.Errorf("status: %v", err)
		}
	})
}
