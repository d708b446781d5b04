package ctl

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"ostor/cmd/internal/status"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	require "ostor/internal/testkit/must"
)

// TestMaintenance checks the status of a host that is switched off. During announced maintenance,
// status reports the host as a note and not as a problem, unless one of its servers runs nowhere.
func TestMaintenance(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	fsys, err := fsbackend.NewOS(dir)
	require.Succeed(t, err)
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
	require.Succeed(t, err)

	// The cluster has two hosts, named "on" and "off". publish writes a heartbeat in which "on"
	// runs the given servers and a gateway. The last heartbeat of "off" is an hour old, and has the
	// name server.
	on := discovery.Heartbeat{Host: 1, Boot: 1, Hostname: "on"}
	publish := func(services ...cluster.ServiceID) {
		on.Seq++
		on.Wall = time.Now()
		on.Running = nil
		const gateway = 0x8000000000000000
		for _, id := range append(services, gateway) {
			on.Running = append(on.Running, discovery.Running{Service: id, Condition: discovery.Active})
		}
		on.Addresses = []string{fakeAgent(t, on, "0.5.0")}
		require.Succeed(t, discovery.PublishHeartbeat(fsys, on))
	}
	off := discovery.Heartbeat{Host: 2, Boot: 1, Seq: 1, Hostname: "off", Wall: time.Now().Add(-time.Hour),
		Running: []discovery.Running{{Service: v.Names[0], Condition: discovery.Active}}}
	require.Succeed(t, discovery.PublishHeartbeat(fsys, off))
	maintain := func(args ...string) error {
		cmd := Cluster()
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		cmd.SetOut(new(strings.Builder))
		cmd.SetArgs(append([]string{"maintenance", dir}, args...))
		return cmd.Execute()
	}

	for _, wrong := range []string{"off", "off --for 0", "off --for 8d", "off --for 1h --end", "nobody --for 1h"} {
		if maintain(strings.Fields(wrong)...) == nil {
			t.Errorf("%s is accepted", wrong)
		}
	}

	// During the maintenance, the store is healthy as long as "on" runs both servers.
	require.Succeed(t, maintain("off", "--for", "2h"))
	publish(v.Names[0], v.Objects()[0])
	if s, text, code := statusOf(t, dir); code != 0 || len(s.Notes) != 1 || s.Notes[0].ID != "host-silent" ||
		!strings.Contains(text, "Note: host off is in maintenance until") {
		t.Errorf("in maintenance: exit code %d\n%s", code, text)
	}
	publish(v.Objects()[0])
	if s, text, code := statusOf(t, dir); code != exitDown || len(s.Problems) != 1 || s.Problems[0].Host != "off" {
		t.Errorf("clients miss its name server: exit code %d\n%s", code, text)
	}

	// After the maintenance, the silent host is a problem.
	require.Succeed(t, maintain("off", "--end"))
	publish(v.Names[0], v.Objects()[0])
	if _, text, code := statusOf(t, dir); code != exitDegraded {
		t.Errorf("after the end: exit code %d\n%s", code, text)
	}

	var log strings.Builder
	audit := root()
	audit.SetOut(&log)
	audit.SetArgs([]string{"audit", dir, "--subject", "off"})
	require.Succeed(t, audit.Execute())
	if !strings.Contains(log.String(), "announce-maintenance") || !strings.Contains(log.String(), "end-maintenance") {
		t.Errorf("the audit log has:\n%s", log.String())
	}
}

// TestStatusWithoutMount checks that the status is unknown, with the problem mount-missing, for a
// missing directory and for an empty mount point.
func TestStatusWithoutMount(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{t.TempDir() + "/not mounted", t.TempDir()} {
		var out strings.Builder
		cmd := root()
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		cmd.SetOut(&out)
		cmd.SetArgs([]string{"status", dir, "--json"})
		err := cmd.Execute()
		var coded exitError
		if !errors.As(err, &coded) || coded.code != exitUnknown || !strings.Contains(err.Error(), "--endpoint-url") {
			t.Errorf("%s: %v", dir, err)
		}
		var s status.Report
		require.Succeed(t, json.Unmarshal([]byte(out.String()), &s))
		if s.Status != "unknown" || len(s.Problems) != 1 || s.Problems[0].ID != "mount-missing" {
			t.Errorf("%s: %+v", dir, s)
		}
	}
}
