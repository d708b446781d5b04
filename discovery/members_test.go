package discovery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/must"
)

// TestMembers checks which hosts Members lists, and that each has its name and address, and the
// last published metrics address and start error.
func TestMembers(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, h := range []Heartbeat{
		{Host: 1, Hostname: "pod", Wall: now.Add(-time.Hour)}, // host 2 has taken over this name
		{Host: 2, Hostname: "pod", Wall: now, Addresses: []string{"tcp:10.0.0.2:2530"}},
		{Host: 3, Hostname: "down", Wall: now.Add(-time.Hour), Addresses: []string{"tcp:[fd00::3]:2530"}},
		{Host: 4, Hostname: "stopped", Wall: now, Leaving: true, Addresses: []string{"unix:/run/agent"}},
	} {
		h.Boot = 1
		h.Seq = 1
		must.Succeed(t, PublishHeartbeat(fsys, h))
		must.Succeed(t, PublishMetricsAddress(fsys, h.Host, "10.0.0.9:1"))
		must.Succeed(t, PublishStartError(fsys, h.Host, "bad file"))
	}
	// Change the records of hosts 2 and 3. The value "" removes a record.
	must.Succeed(t, PublishMetricsAddress(fsys, 2, ""))
	must.Succeed(t, PublishMetricsAddress(fsys, 3, "[fd00::3]:9110"))
	must.Succeed(t, PublishStartError(fsys, 2, ""))
	must.Succeed(t, PublishStartError(fsys, 3, ""))

	members, err := Members(fsys)
	must.Succeed(t, err)
	var got []string
	for _, m := range members {
		got = append(got, fmt.Sprintf("%s|%s|%s|%s", m.Name, m.Address, m.Metrics, m.StartError))
	}
	// Each row is name|address|metrics address|start error. Host 1 is left out, because host 2 has
	// taken its name.
	want := []string{"down|fd00::3|[fd00::3]:9110|", "pod|10.0.0.2||", "stopped||10.0.0.9:1|bad file"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestUnitInAlive checks that Alive returns the time unit of a host's lease profile, and none for
// an agent that exits. It also checks the exact name of the file, because other releases read it.
func TestUnitInAlive(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	// Each step publishes a heartbeat. name is the file that must then exist: <host>.<unit in
	// microseconds>.unit.
	for i, step := range []struct {
		beat Heartbeat
		want time.Duration
		name string
	}{
		{Heartbeat{Unit: 5 * time.Second}, 5 * time.Second, "0000000000000001.0005000000.unit"},
		{Heartbeat{Unit: time.Second}, time.Second, "0000000000000001.0001000000.unit"},
		{Heartbeat{Unit: time.Second, Leaving: true}, 0, ""},
	} {
		step.beat.Host = 1
		step.beat.Boot = 1
		step.beat.Seq = uint64(i + 1)
		must.Succeed(t, PublishHeartbeat(fsys, step.beat))
		signs, err := Alive(fsys)
		must.Succeed(t, err)
		names, err := fsys.List(aliveDir)
		must.Succeed(t, err)
		fileMissing := step.name != "" && !slices.Contains(names, step.name)
		if signs[1].Unit != step.want || fileMissing {
			t.Errorf("heartbeat %d: the unit is %v, want %v; the names are %q", i+1, signs[1].Unit, step.want, names)
		}
	}
}
