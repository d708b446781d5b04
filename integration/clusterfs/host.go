//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/workload"
)

// hosts is the number of hosts on a cluster file system.
const hosts = 2

// host is a mount and the processes of ostor on it: an agent, which runs services and a gateway. If
// the agent ends, the host starts it again after a second, as systemd does. A host that is alone
// runs ostor serve instead of an agent.
type host struct {
	number  int
	machine machine
	id      string   // in the table of services
	profile string   // of leases
	tls     []string // flags with its certificate, if the other host is another machine
	alone   bool     // it runs ostor serve
	flags   []string // of the agent or ostor serve, for this file system and test
	dir     string   // of ostor on the mount
	local   string   // host-local directory; an argument of all its processes
	bin     string
	log     *os.File
	off     chan struct{} // closed to keep the agent down
	ended   chan struct{} // closed when the agent is down
}

// on returns the arguments for a command on the host.
func (h *host) on(args ...string) []string {
	return append([]string{h.dir, "--local-dir", h.local, "--run-dir", h.local + "/run", "--profile", h.profile},
		args...)
}

// run runs a program of ostor on the host.
func (h *host) run(limit time.Duration, name string, args ...string) (string, error) {
	return h.machine.run(limit, filepath.Join(h.bin, name), args...)
}

func (h *host) address() string { return fmt.Sprintf("%s:%d", h.machine.ip(), 9001+h.number) }

// start runs the agent until down is called.
func (h *host) start() {
	off, ended := make(chan struct{}), make(chan struct{})
	h.off, h.ended = off, ended
	args := h.on(append([]string{"--garbage-delay", "1s", "--log", "info"}, h.flags...)...)
	if h.tls != nil {
		args = slices.Concat(args, h.tls, []string{"--rpc", h.machine.ip() + ":2530"})
	}
	program := "ostor-agentd"
	if h.alone {
		program = "ostor"
		args = slices.Concat([]string{"serve"}, args, []string{"--listen", h.address(), "--console", "none"})
	} else {
		args = append(args, "--gateway", h.address())
	}
	go func() {
		defer close(ended)
		for {
			err := h.machine.serve(h.log, filepath.Join(h.bin, program), args...)
			fmt.Fprintf(h.log, "%s agent of host %d ended: %v\n", time.Now().Format(time.TimeOnly), h.number+1, err)
			select {
			case <-off:
				return
			case <-time.After(time.Second):
			}
		}
	}()
}

// processes returns the pids of the host's agent, and of the processes that it has started.
func (h *host) processes() (agents, services []int) {
	for pid, args := range h.machine.processes() {
		if strings.Contains(args, "ostor-agentd "+h.dir+" ") || strings.Contains(args, "ostor serve "+h.dir+" ") {
			agents = append(agents, pid)
		} else if strings.Contains(args, h.local+" ") {
			services = append(services, pid)
		}
	}
	return agents, services
}

// signal sends a signal to all processes of the host. It stops the agent first, so that the agent
// starts nothing.
func (h *host) signal(sig syscall.Signal) {
	agents, services := h.processes()
	if sig != syscall.SIGCONT {
		h.machine.send(agents, syscall.SIGSTOP)
	}
	h.machine.send(services, sig)
	h.machine.send(agents, sig)
}

// down kills all processes of the host. They stay down until start is called.
func (h *host) down() error {
	close(h.off)
	h.signal(syscall.SIGKILL)
	return h.awaitEnd()
}

// stop is like down, but asks the agent to stop, as systemd does.
func (h *host) stop() error {
	close(h.off)
	agents, _ := h.processes()
	h.machine.send(agents, syscall.SIGTERM)
	if h.awaitEnd() != nil {
		return fmt.Errorf("the agent of host %d does not stop within %v", h.number+1, hang)
	}
	return nil
}

func (h *host) awaitEnd() error {
	select {
	case <-h.ended:
		return nil
	case <-time.After(hang):
		return fmt.Errorf("%w: host %d has a process that hangs on the mount and cannot be killed", errFileSystem,
			h.number+1)
	}
}

// cluster is ostor on all hosts.
type cluster struct {
	fs     *filesystem
	hosts  []*host
	load   *workload.Workload // its gateways have the numbers of the hosts
	result *result            // of the present fault
}

// startCluster makes a volume with a user and buckets, and starts the agents.
func startCluster(fs *filesystem, cfg *config, log *os.File) (*cluster, error) {
	c := &cluster{fs: fs, hosts: make([]*host, fs.hosts)}
	for n := range c.hosts {
		c.hosts[n] = &host{number: n, machine: fs.machine(n), profile: cfg.profile, dir: fs.mount(n) + "/ostor",
			local: fmt.Sprintf("%s/local%d", fs.base, n+1), bin: cfg.bin, log: log, alone: fs.hosts == 1}
		if fs.virtual() {
			c.hosts[n].profile = "default" // emulated processors are too slow for short leases
		}
		// MooseFS locks the chunks that a lost client was writing for 120 s. CephFS blocks the
		// claim of a successor for 30 s.
		if fs.name == "moosefs" || fs.name == "ceph" {
			c.hosts[n].flags = []string{"--hold-for", "3m"}
		}
		if cfg.cuts > 0 { // with the defaults, the load would cause no checkpoints
			c.hosts[n].flags = append(c.hosts[n].flags, "--memtable", "1", "--log-size", "16")
		}
	}
	if fs.virtual() && fs.hosts > 1 {
		if err := c.connect(); err != nil {
			return nil, err
		}
	}
	first := c.hosts[0]
	arguments := append([]string{"init"}, first.on("--ns", "2", "--os", "2")...)
	if _, err := first.run(patience, "ostor", arguments...); err != nil {
		return nil, err
	}
	for _, h := range c.hosts {
		h.start()
	}
	if err := c.awaitStart(); err != nil {
		return nil, err
	}
	out, err := first.run(patience, "ostor-s3-admin", append([]string{"create-user", "-e", "clusterfs@example.com",
		"--mount", first.dir, "--run-dir", first.local + "/run", "--json"}, first.tls...)...)
	if err != nil {
		return nil, err
	}
	user, err := harness.ParseUser(out)
	if err != nil {
		return nil, err
	}
	load := workload.Options{Keys: user.Keys, Seed: cfg.seed, Sharers: 5, Transfers: 2, Rest: c.rest()}
	if cfg.cuts > 0 {
		load.Transfers = 0
	}
	if fs.virtual() { // emulated processors need many seconds for one large upload
		load.Sharers, load.Transfers = 1, 0
	}
	for _, h := range c.hosts {
		if h.id, err = h.machine.run(time.Minute, "cat", h.local+"/host-id"); err != nil {
			return nil, err
		}
		load.Endpoints = append(load.Endpoints, "http://"+h.address())
	}
	c.load, err = workload.New(context.Background(), load)
	return c, err
}

// awaitStart waits until all servers are active, and all gateways are ready.
func (c *cluster) awaitStart() error {
	if len(c.hosts) > 1 {
		if err := c.await("the start", func([]service) bool { return true }); err != nil {
			return err
		}
	}
	for _, h := range c.hosts {
		if err := c.serves(h); err != nil {
			return err
		}
	}
	return nil
}

// rest returns the longest pause of a client, which leaves CPU time to the servers. Looks at the
// status have pauses in proportion.
func (c *cluster) rest() time.Duration {
	if c.fs.virtual() {
		return 2 * time.Second
	}
	return 200 * time.Millisecond
}

// service is a line of ostor-ctl agent-status --json.
type service struct {
	Type   string `json:"type"`
	Status string `json:"status"`
	Host   string `json:"host_id"`
}

// services returns the servers of the cluster as a host sees them, without gateways.
func (c *cluster) services(from *host) ([]service, error) {
	out, err := from.run(20*time.Second, "ostor-ctl", "agent-status", from.dir, "--json")
	if err != nil {
		return nil, err
	}
	var all []service
	if err := json.Unmarshal([]byte(out), &all); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(s service) bool { return s.Type == "S3GW" }), nil
}

// await waits until all servers are active and ok returns true.
func (c *cluster) await(what string, ok func([]service) bool) error {
	var all []service
	var err error
	inactive := func(s service) bool { return s.Status != "ACTIVE" }
	if harness.Within(patience).Every(2 * c.rest()).Reached(func() bool {
		for _, h := range c.hosts {
			if all, err = c.services(h); err == nil {
				break
			}
		}
		return err == nil && ok(all) && !slices.ContainsFunc(all, inactive)
	}) {
		return nil
	}
	return fmt.Errorf("%v after %s not all servers are active: %+v, %w", patience, what, all, err)
}
