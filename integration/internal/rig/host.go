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

	// Exactly one of these two fields is set, depending on whether the host has namespaces of its
	// own.
	Plain    *PlainHost
	Isolated *IsolatedHost

	t       T
	cluster *Cluster
	system  hostSystem
	id      string // caches the result of ID
}

// hostSystem has the operations that a PlainHost and an IsolatedHost implement in different ways.
type hostSystem interface {
	shell(script string) *exec.Cmd
	storeDir() string
	localDir() string
	set(name, value string)
	startAgent()
	stopAgent()
	start() // starts all programs of ostor that would start after a boot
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
	// The first call waits until the agent has written the id to the host's local directory.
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
	// The log is missing if the host's agent has never run, so an error is not reported.
	if log, err := h.system.log(); err == nil && log != "" {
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

// checkReadiness asks the host's gateway for /-/ready once, and returns an error unless the reply
// has the wanted status.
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

// Pids returns the ids of the host's processes that run one of the named programs, in ascending
// order. The ids are those that the host's own shell sees.
func (h *Host) Pids(programs ...string) (pids []int) {
	h.t.Helper()
	// With COLUMNS set, ps would cut long command lines. Each line has a process id, the program,
	// and its arguments.
	for line := range strings.Lines(h.Run("unset COLUMNS; ps -A -o pid,args")) {
		words := strings.Fields(line)
		if len(words) < 2 || !slices.Contains(programs, path.Base(words[1])) {
			continue
		}
		// Skip a process with --dry-run. The agent starts it only to test whether a service could
		// start.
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
		// fmt.Sprint prints the slice as "[1 2]", so cut the brackets off.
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
