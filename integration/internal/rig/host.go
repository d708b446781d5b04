package rig

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// Host is a member of a [Cluster]. It has a mount, a shell and an agent, which runs servers and a
// gateway.
type Host struct {
	Number  int    // counts from 1
	Name    string // such as host1
	Gateway string // the address of the host's gateway; "" if it has none
	Dial    Dialer // opens connections from this host

	// A host is either plain or isolated, and the other field is nil.
	Plain    *PlainHost
	Isolated *IsolatedHost

	t       T
	cluster *Cluster
	system  hostSystem
	id      string
}

// hostSystem is what plain and isolated hosts do in different ways.
type hostSystem interface {
	shell(script string) *exec.Cmd
	storeDir() string
	localDir() string
	set(name, value string)
	startAgent()
	stopAgent()
	start() // starts all that runs after a boot
	kill()
	signal(sig syscall.Signal)
	log() (string, error)
}

func (c *Cluster) newHost() *Host {
	number := len(c.Hosts) + 1
	h := &Host{Number: number, Name: fmt.Sprint("host", number), Dial: new(net.Dialer).DialContext, t: c.t, cluster: c}
	c.Hosts = append(c.Hosts, h)
	return h
}

// Dir returns the directory of the store, as the host sees it.
func (h *Host) Dir() string { return h.system.storeDir() }

// ID returns the id that the host has in a [ServiceTable]. Its agent must have run.
func (h *Host) ID() string {
	h.t.Helper()
	if h.id == "" {
		file := Quote(h.system.localDir() + "/host-id")
		h.Await("test -s " + file)
		h.id = strings.Fields(h.Run("cat " + file))[0]
	}
	return h.id
}

// Set changes a setting of ostor, such as "hold-for", for the programs that start later.
func (h *Host) Set(name, value string) { h.system.set(name, value) }

// StartAgent starts the agent. It does not wait for the services.
func (h *Host) StartAgent() { h.system.startAgent() }

// StopAgent asks the agent to stop, and waits for its end.
func (h *Host) StopAgent() { h.system.stopAgent() }

// Log returns what the agent and its services have logged.
func (h *Host) Log() string {
	h.t.Helper()
	log, err := h.system.log()
	must.Succeed(h.t, err)
	return log
}

func (h *Host) showLogAfterFailure() {
	if !h.t.Failed() {
		return
	}
	if log, err := h.system.log(); err == nil && log != "" { // its agent may never have run
		h.t.Logf("the log of %s:\n%s", h.Name, harness.Tail(log, shownBytes))
	}
}

// Endpoint returns the URL of the host's gateway.
func (h *Host) Endpoint() string { return "http://" + h.Gateway }

// Client returns a client of the host's gateway, with the keys of the cluster.
func (h *Host) Client() Client {
	client := NewClient(h.t, h.Endpoint(), h.cluster.Keys)
	client.Transport.DialContext = h.cluster.Dial
	return client
}

// AwaitReadiness waits until the host's gateway answers /-/ready, which load balancers ask, with
// this HTTP status.
func (h *Host) AwaitReadiness(status int) {
	h.t.Helper()
	Wait.For(h.t, "the gateway of "+h.Name, func() error { return h.checkReadiness(status) })
}

func (h *Host) checkReadiness(want int) error {
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	request := harness.Request{Method: http.MethodGet, URL: h.Endpoint() + "/-/ready"}
	reply, err := request.Send(ctx, &http.Transport{DialContext: h.Dial, DisableKeepAlives: true})
	if err != nil {
		return err
	}
	if reply.Status != want {
		return fmt.Errorf("the readiness of %s: got status %d, want %d: %s", h.Name, reply.Status, want, reply.Body)
	}
	return nil
}

// Pids returns the running processes of some programs on the host, in ascending order. The ids are
// valid in the host's shell.
func (h *Host) Pids(programs ...string) (pids []int) {
	h.t.Helper()
	for line := range strings.Lines(h.Run("unset COLUMNS; ps -A -o pid,args")) {
		words := strings.Fields(line)
		if len(words) < 2 || !slices.Contains(programs, path.Base(words[1])) {
			continue
		}
		// With --dry-run, the agent only tests whether a service could start.
		if slices.Contains(words, "--dry-run") {
			continue
		}
		// Plain hosts see each other's processes, and only --local-dir tells them apart.
		if h.Plain != nil && !slices.Contains(words, h.Plain.LocalDir) {
			continue
		}
		pid, err := strconv.Atoi(words[0])
		must.Succeed(h.t, err)
		pids = append(pids, pid)
	}
	slices.Sort(pids)
	return pids
}

// ServerPids is [Host.Pids] for name servers and object servers.
func (h *Host) ServerPids() []int { return h.Pids("ostor-ns", "ostor-os") }

// ServicePids is [Host.Pids] for servers and gateways.
func (h *Host) ServicePids() []int { return h.Pids("ostor-ns", "ostor-os", "ostor-s3gw") }

// SignalPids sends a signal to some processes of the host. It ignores processes that have exited.
func (h *Host) SignalPids(sig syscall.Signal, pids ...int) {
	h.t.Helper()
	if len(pids) > 0 {
		h.Run(fmt.Sprintf("kill -%d %s || true", sig, strings.Trim(fmt.Sprint(pids), "[]")))
	}
}

// AwaitEnd waits until the servers and gateways with these process ids have exited.
func (h *Host) AwaitEnd(pids ...int) {
	h.t.Helper()
	h.cluster.Poll.Until(h.t, fmt.Sprintf("the end of the processes %v on %s", pids, h.Name), func() bool {
		return !slices.ContainsFunc(h.ServicePids(), func(pid int) bool { return slices.Contains(pids, pid) })
	})
}
