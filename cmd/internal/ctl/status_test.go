package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"ostor/cmd/internal/status"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/internal/testkit/shortdir"
	"ostor/internal/version"
)

// Keep the tests independent of the machine's free space, and shorten the wait for heartbeats.
func init() {
	heartbeatLimit = 100 * time.Millisecond
	readSpace = func(string) (free, size uint64, err error) { return 50 << 30, 100 << 30, nil }
}

// statusOf runs ostor ctl status with and without --json. It returns the decoded report, the text,
// and the exit code.
func statusOf(t *testing.T, dir string) (s status.Report, text string, code int) {
	t.Helper()
	for _, args := range [][]string{{"status", dir}, {"status", dir, "--json"}} {
		var out strings.Builder
		cmd := root()
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		cmd.SetOut(&out)
		cmd.SetArgs(args)
		err := cmd.Execute()
		var coded exitError
		code = 0
		if errors.As(err, &coded) {
			code = coded.code
		} else if err != nil {
			t.Fatal(err)
		}
		if isText := len(args) == 2; isText {
			text = out.String()
		} else if err := json.Unmarshal([]byte(out.String()), &s); err != nil {
			t.Fatal(err)
		}
	}
	return s, text, code
}

// TestStatus breaks a cluster of three hosts in several ways. The status must name each problem.
func TestStatus(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 3, Objects: 3})
	if err != nil {
		t.Fatal(err)
	}
	seq := uint64(0)
	versions := []string{"0.5.0", "0.5.0", "0.5.0"}
	// publish writes the heartbeats of three hosts, each with a name server, an object server and a
	// gateway. change, unless it is nil, edits the heartbeat of host2 first.
	publish := func(change func(b *discovery.Heartbeat)) {
		t.Helper()
		seq++
		for i := range 3 {
			b := discovery.Heartbeat{Host: cluster.HostID(i + 1), Boot: 1, Seq: seq, Wall: time.Now(),
				Hostname: fmt.Sprint("host", i+1)}
			gateway := 0x8000000000000000 + cluster.ServiceID(i)
			for _, id := range []cluster.ServiceID{v.Names[i], v.Objects()[i], gateway} {
				b.Running = append(b.Running, discovery.Running{Service: id, Condition: discovery.Active})
			}
			b.Addresses = []string{fakeAgent(t, b, versions[i])}
			if i == 1 && change != nil {
				change(&b)
			}
			if err := errors.Join(fsys.MkdirAll(discovery.HostsDir+"/"+b.Host.String()),
				discovery.PublishHeartbeat(fsys, b)); err != nil {
				t.Fatal(err)
			}
		}
	}

	// A healthy cluster has a report that fits on a screen of 24 lines.
	publish(nil)
	s, text, code := statusOf(t, dir)
	for _, c := range []agent.Count{s.Hosts, s.Names, s.Objects, s.Gateways} {
		if c != (agent.Count{Well: 3, All: 3}) {
			t.Errorf("a healthy cluster has %+v", s.Health)
		}
	}
	if code != 0 || !strings.HasPrefix(text, "All is well.\n") || s.Status != "well" {
		t.Errorf("a healthy cluster has exit code %d:\n%s", code, text)
	}
	if !strings.HasPrefix(s.Version, version.Number) || !strings.Contains(text, s.Version) {
		t.Errorf("the version is %q, want %s:\n%s", s.Version, version.Number, text)
	}
	if lines := strings.Count(text, "\n"); lines > 24 || s.Size == 0 || s.Free == 0 {
		t.Errorf("%d lines, %d of %d bytes free:\n%s", lines, s.Free, s.Size, text)
	}
	if !strings.Contains(text, "0.5.0 on all 3 hosts") {
		t.Errorf("the hosts have one version:\n%s", text)
	}

	// Different versions are shown, but are no problem.
	versions[1] = "0.4.0"
	publish(nil)
	_, text, code = statusOf(t, dir)
	if code != 0 || !strings.Contains(text, "0.4.0 on host2; 0.5.0 on host1, host3") {
		t.Errorf("an upgrade is under way: exit code %d\n%s", code, text)
	}

	// report publishes that the host h cannot reach the given hosts. cutOff says that h takes
	// itself to be cut off, and hands its services over.
	report := func(h cluster.HostID, cutOff bool, hosts ...cluster.HostID) {
		u := discovery.Unreachable{Host: h, Seq: seq, Hosts: hosts, CutOff: cutOff}
		if err := discovery.PublishUnreachable(fsys, u); err != nil {
			t.Fatal(err)
		}
	}
	// Each case changes the heartbeat of host2, whose Running has its name server, its object
	// server and its gateway, in this order.
	for _, tc := range []struct {
		name   string
		change func(b *discovery.Heartbeat)
		want   string
		code   int
	}{
		{"silent", func(b *discovery.Heartbeat) { b.Wall = b.Wall.Add(-time.Minute) },
			"host host2 sends no heartbeats", exitDown},
		{"silent, and its clock is ahead", func(b *discovery.Heartbeat) { b.Wall = b.Wall.Add(time.Minute) },
			"host host2 sends no heartbeats", exitDown},
		// A fresh heartbeat names an address at which nothing listens.
		{"it has just died", func(b *discovery.Heartbeat) { b.Addresses[0] += ".gone" },
			"hosts            2 of 3 work", exitUnknown},
		// The heartbeat lists the name server, but the agent's metrics leave it out.
		{"a service hangs", func(b *discovery.Heartbeat) {
			b.Addresses[0] = fakeAgent(t, discovery.Heartbeat{Host: b.Host, Running: b.Running[1:]}, "0.5.0")
		}, "no answer from service " + v.Names[1].String() + " on host host2", exitUnknown},
		{"unable", func(b *discovery.Heartbeat) { b.Trouble = "no program" },
			"host host2 can't start services: no program", exitDegraded},
		{"a name server is away", func(b *discovery.Heartbeat) { b.Running = b.Running[1:] },
			"name server " + v.Names[1].String() + " is unavailable", exitDown},
		{"a gateway fails", func(b *discovery.Heartbeat) { b.Running[2].Condition = discovery.Failed },
			"gateway 8000000000000001 can't serve", exitDegraded},
		{"no network, and it still runs services", func(b *discovery.Heartbeat) { report(2, true, 1, 3) },
			"host host2 is cut off from the network", exitDown},
		{"no network, and others run its services", func(b *discovery.Heartbeat) {
			b.Running = b.Running[2:]
			report(2, true, 1, 3)
		}, "host host2 is cut off from the network", exitDown},
		{"one bad pair", func(*discovery.Heartbeat) { report(2, false, 1) },
			"host host2 can't reach host host1", exitDegraded},
		{"no host reaches another one", func(*discovery.Heartbeat) {
			report(1, false, 2, 3)
			report(2, false, 1, 3)
			report(3, false, 1, 2)
		}, "no gateway serves, so S3 clients can't connect", exitDown},
	} {
		publish(tc.change)
		_, text, code := statusOf(t, dir)
		if !strings.Contains(text, tc.want) || code != tc.code {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", tc.name, code, tc.code, tc.want, text)
		}
	}
}

// fakeAgent starts a server that returns metrics for the services of a heartbeat, as an agent does.
// It returns the server's address.
func fakeAgent(t *testing.T, b discovery.Heartbeat, version string) string {
	t.Helper()
	metrics := fmt.Sprintf("ostor_build_info{version=%q} 1\n", version)
	// Any metric with a service's id shows that the service answers.
	for _, r := range b.Running {
		metrics += fmt.Sprintf("ostor_ns_guards{service=%q} 0\n", r.Service)
	}
	dir := shortdir.New(t)
	address := "unix:" + dir + "/s"
	l, err := rpc.Listen(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	server := rpc.NewServer(rpc.ServerOptions{})
	err = server.Register(rpc.Service{ID: uint64(b.Host), Generation: 1,
		Handler: func(_ context.Context, c *rpc.Call) error {
			_, err := c.Write([]byte(metrics))
			return err
		}})
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		if err := errors.Join(server.Close(context.Background()), <-served, os.RemoveAll(dir)); err != nil {
			t.Error(err)
		}
	})
	return address
}

// TestStatusWithoutAgents checks the status of services that were started by hand. It is unknown
// while they accept connections without answering, and down once nothing listens.
func TestStatusWithoutAgents(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}

	// Claim both services, and publish the address of a listener that never answers.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []cluster.ServiceID{v.Names[0], v.Objects()[0]} {
		claim, err := lease.Acquire(t.Context(), lease.Options{FS: fsys, Dir: discovery.ServiceDir(id), Host: 1,
			Boot: 1, Local: memfs.New(), Profile: lease.Profile{N: time.Second}, OnLost: func(error) {}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = claim.Close() }()
		o := discovery.Owner{Service: id, Host: 1, Generation: cluster.Generation(claim.Generation()),
			Addresses: []string{"tcp:" + l.Addr().String()}}
		if err := discovery.PublishOwner(fsys, discovery.ServiceDir(id), o); err != nil {
			t.Fatal(err)
		}
	}
	if s, text, code := statusOf(t, dir); code != exitUnknown || s.Unmanaged != 2 || s.Names.Well != 0 {
		t.Errorf("services hang: exit code %d\n%s", code, text)
	}
	_ = l.Close()
	if _, text, code := statusOf(t, dir); code != exitDown || !strings.Contains(text, "Run ostor serve "+dir+", ") {
		t.Errorf("nothing runs: exit code %d\n%s", code, text)
	}
}

// TestStatusOfHangingMount checks that awaitMount times out if a read of the mount never returns.
func TestStatusOfHangingMount(t *testing.T) {
	t.Parallel()
	hang := make(chan struct{})
	defer close(hang)
	_, err := awaitMount(t.Context(), time.Millisecond, func(context.Context) (*status.Report, error) {
		<-hang
		return nil, nil
	})
	if err == nil || !strings.Contains(err.Error(), "does the mount hang?") {
		t.Errorf("got %v", err)
	}
}
