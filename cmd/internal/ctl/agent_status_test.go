package ctl

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestAgentStatus checks the table and the JSON of agent-status for three hosts: one serves, one
// has sent its last heartbeat an hour ago, and one has no agent.
func TestAgentStatus(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 4})
	if err != nil {
		t.Fatal(err)
	}
	local, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	const (
		here   = cluster.HostID(0xfcbf5602197245da)
		gone   = cluster.HostID(0x4f0038db65274507)
		byHand = cluster.HostID(7)
	)
	// own makes a host the owner of a service.
	own := func(host cluster.HostID, id cluster.ServiceID) *lease.Lease {
		l, err := lease.Acquire(t.Context(), lease.Options{FS: fsys, Dir: discovery.ServiceDir(id), Host: uint64(host),
			Boot: 1, Local: local})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	// Object server 1 is claimed and released again, and object server 2 is never claimed.
	own(here, v.Names[0])
	own(gone, v.Objects()[0])
	own(byHand, v.Objects()[3])
	if err := own(here, v.Objects()[1]).Release(t.Context()); err != nil {
		t.Fatal(err)
	}

	// The three hosts are in the variables here, gone and byHand. The first runs the name server
	// and a gateway, and reports that it cannot start services. The heartbeat of the second is an
	// hour old. The third has no heartbeat.
	now := time.Now()
	err = errors.Join(fsys.MkdirAll("control/hosts/"+here.String()), fsys.MkdirAll("control/hosts/"+gone.String()),
		discovery.PublishHeartbeat(fsys, discovery.Heartbeat{Host: here, Boot: 1, Seq: 7, Wall: now,
			Trouble: "unknown key", Running: []discovery.Running{
				{Service: v.Names[0], Condition: discovery.Active, Uptime: time.Hour, Address: "tcp:10.0.0.1:4000",
					Restarts: 3},
				{Service: 0x8000000000000007, Condition: discovery.Active, Uptime: time.Minute,
					Address: "http://10.0.0.1:9000"},
			}}),
		discovery.PublishHeartbeat(fsys, discovery.Heartbeat{Host: gone, Boot: 1, Seq: 9, Wall: now.Add(-time.Hour),
			Running: []discovery.Running{
				{Service: v.Objects()[0], Condition: discovery.Active, Uptime: time.Minute,
					Address: "tcp:10.0.0.2:4000"},
			}}))
	if err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		var out strings.Builder
		cmd := root()
		cmd.SetOut(&out)
		cmd.SetArgs(append([]string{"agent-status", dir}, args...))
		if err := cmd.Execute(); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	lines := strings.Split(strings.TrimSpace(run()), "\n")
	// The table lists the services by descending id, and then the host that cannot start any.
	for i, want := range [][]string{
		{"TYPE", "SVC_ID", "STATUS", "UPTIME", "HOST_ID", "ADDRS"},
		{"S3GW", "8000000000000007", "ACTIVE", "60", here.String(), "http://10.0.0.1:9000"},
		{"OS", "1000000000000003", "MANUAL", "0", byHand.String()},
		{"OS", "1000000000000002", "STOPPED", "0", "-"},
		{"OS", "1000000000000001", "STOPPED", "0", here.String()},
		{"OS", "1000000000000000", "SILENT", "60", gone.String(), "tcp:10.0.0.2:4000"},
		{"NS", "0800000000000000", "ACTIVE", "3600", here.String(), "tcp:10.0.0.1:4000"},
		{"HOST", "-", "FAILED", "-", here.String(), "unknown", "key"},
	} {
		if i >= len(lines) {
			t.Fatalf("only %d lines", len(lines))
		}
		got := strings.Fields(lines[i])
		if len(got) > 3 {
			// The uptime is a second longer if a second has passed since the heartbeat.
			if uptime := got[3]; uptime == "3601" || uptime == "61" {
				got[3] = want[3]
			}
		}
		if strings.Join(got, " ") != strings.Join(want, " ") {
			t.Errorf("line %d: %q, want %v", i, lines[i], want)
		}
	}

	// The JSON has the rows of the table above, in the same order and without the heading.
	var rows []map[string]any
	// The last row is that of the host, row 5 that of the name server, and row 2 that of the object
	// server without an owner.
	if err := json.Unmarshal([]byte(run("--json")), &rows); err != nil || len(rows) != 7 {
		t.Fatalf("want 7 rows of JSON: %v, %v", rows, err)
	}
	if rows[6]["trouble"] != "unknown key" || rows[5]["restarts"] != 3.0 || rows[2]["host_id"] != nil {
		t.Errorf("wrong trouble, restarts or host id: %v", rows)
	}

	// A directory without a store is an error.
	cmd := root()
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	cmd.SetArgs([]string{"agent-status", t.TempDir()})
	if err := cmd.Execute(); !errors.Is(err, fault.NotFound) {
		t.Errorf("a directory of nobody: %v", err)
	}
}
