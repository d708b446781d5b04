package survey

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/health"
	"ostor/internal/ops/loss"
)

// TestAdviceFitsTheEnvironment checks the advice for a store that has lost contents, first while
// nothing runs, and then with a silent host. The advice must name the tools of its environment, and
// no others.
func TestAdviceFitsTheEnvironment(t *testing.T) {
	t.Parallel()
	for s, tc := range map[health.Supervisor]struct{ want, not []string }{
		health.Shell: {[]string{"ostor serve DIR", "ostor cluster remove DIR 0"},
			[]string{"systemctl", "kubectl"}},
		health.SystemdServe: {[]string{"systemctl start ostor.", "systemctl stop ostor,"},
			[]string{"serve DIR", "kubectl"}},
		health.SystemdAgent: {[]string{"systemctl start ostor-agentd"},
			[]string{"serve DIR", "kubectl"}},
		health.Kubernetes: {[]string{"kubectl delete pod ostor-1", "cluster remove"},
			[]string{"serve DIR", "systemctl"}},
	} {
		fsys := memfs.New()
		v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
		if err != nil {
			t.Fatal(err)
		}
		err = loss.In(fsys, discovery.VolumeDir(v.ID)).Add(loss.Record{Kind: loss.Incomplete, Service: v.Objects()[0]})
		if err != nil {
			t.Fatal(err)
		}
		advice := func() string {
			h, _, err := Inquiry{Supervisor: s}.Read(t.Context(), fsys, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(h.Problems)
		}

		// Collect the advice before and after a silent host appears.
		said := advice()
		b := discovery.Heartbeat{Host: 1, Boot: 1, Seq: 1, Hostname: "ostor-1", Wall: time.Now().Add(-time.Hour)}
		if err := discovery.PublishHeartbeat(fsys, b); err != nil {
			t.Fatal(err)
		}
		said += advice()
		for _, words := range tc.want {
			if !strings.Contains(said, words) {
				t.Errorf("supervisor %d: no advice has %q: %s", s, words, said)
			}
		}
		for _, words := range tc.not {
			if strings.Contains(said, words) {
				t.Errorf("supervisor %d: some advice has %q: %s", s, words, said)
			}
		}
	}
}
