package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
)

// This file starts a cluster as users get it. Each host has an agent, a gateway, a name server and
// two object servers. Each host also has its own IP address, and on a cluster file system its own
// mount.

const objectServersPerHost = 2

// clusterShape says how many hosts a cluster has, and which gateways its clients use.
type clusterShape struct {
	hosts int
	// spread lets the clients use all gateways in turn. Otherwise they write through the first
	// host, and read through the second one.
	spread bool
	// mountReads is the value of the setting mount-reads, or "" for the default.
	mountReads string
}

// host is a running host of a cluster.
type host struct {
	agent    *harness.Process
	ip       string // the address at which the host's services answer other hosts
	endpoint string // the URL of the host's gateway
	metrics  string // the socket at which the agent serves the metrics of all its processes
}

// hostIP returns the address of host n, which counts from 0. The addresses start at 127.0.0.2,
// because 127.0.0.1 is the source address of all connections.
func hostIP(n int) string { return fmt.Sprint("127.0.0.", n+2) }

// run starts a cluster of this shape, and waits until it serves. After a stop, it starts the same
// cluster again.
func (shape clusterShape) run(d *deployment) error {
	flags, err := certify(d.host, shape.hostIPs()...)
	if err != nil {
		return err
	}
	if shape.mountReads != "" {
		flags = append(flags, "--mount-reads", shape.mountReads)
	}
	// deployment.boot sets d.c.dir after the first start, so it differs from d.dir only before
	// that.
	isNew := d.c.dir != d.dir
	if isNew {
		if err := shape.create(d); err != nil {
			return err
		}
	}

	// Find the store's path on each host, which may need a new mount. Then start the agents.
	dirs := make([]string, shape.hosts)
	for n := range dirs {
		dirs[n], err = d.c.fs.viewOf(n, d.c.mount, d.dir)
		if err != nil {
			return err
		}
	}
	d.c.hosts = make([]host, shape.hosts)
	for n, dir := range dirs {
		d.c.hosts[n] = d.startHost(n, dir, flags)
	}
	d.c.endpoint = d.c.hosts[0].endpoint
	d.c.metrics = "" // a cluster has no single URL for its metrics
	d.c.spread = shape.spread
	// Wait until each host has its share of the servers. Agents that have started at different
	// times need a while for that.
	if err := d.awaitFor(harness.Within(10*time.Minute).Every(time.Second), d.c.checkShares); err != nil {
		return err
	}
	return d.awaitS3()
}

func (shape clusterShape) hostIPs() (ips []string) {
	for n := range shape.hosts {
		ips = append(ips, hostIP(n))
	}
	return ips
}

// certify makes one certificate in dir for all hosts with these IP addresses. It returns the flags
// with which ostor uses that certificate between hosts.
func certify(dir string, ips ...string) ([]string, error) {
	names := []string{"URI:ostor:host"}
	for _, ip := range ips {
		names = append(names, "IP:"+ip)
	}
	cert := dir + "/cert.pem"
	key := dir + "/key.pem"
	err := harness.SelfSigned(cert, key, strings.Join(names, ","))
	return []string{"--tls-cert", cert, "--tls-key", key, "--tls-ca", cert}, err
}

// create makes the volume and its first user.
func (shape clusterShape) create(d *deployment) error {
	names := strconv.Itoa(shape.hosts)
	objects := strconv.Itoa(shape.hosts * objectServersPerHost)
	store := d.c.storeAt(d.dir, d.host)
	if _, err := harness.Output(store.Command("ostor", "init", d.dir, "--ns", names, "--os", objects)); err != nil {
		return err
	}
	// The volume exists at this point, so initVolume only adds the first user.
	d.initVolume()
	return nil
}

// startHost starts the agent of host n, which sees the store at dir. It does not wait until the
// agent is ready, because the first agent would then take all servers before the last agent has
// started.
func (d *deployment) startHost(n int, dir string, flags []string) host {
	own := filepath.Join(d.host, fmt.Sprint("h", n)) // the directory with the host's local files
	gateway := harness.FreeAddress(d.c.t)
	h := host{ip: hostIP(n), endpoint: d.c.https.url(gateway), metrics: own + ".sock"}
	args := slices.Concat(
		[]string{dir, "--log", "error", "--rpc", h.ip + ":0", "--gateway", gateway, "--metrics", "unix:" + h.metrics},
		flags, d.c.https.flags(), strings.Fields(d.c.extra))
	h.agent = harness.Start(d.c.t, d.c.storeAt(dir, own).Command("ostor-agentd", args...), syscall.SIGKILL)
	d.add(h.agent, end)
	return h
}

// checkShares returns an error unless each host runs its share of the servers.
func (c *config) checkShares() error {
	const share = 2 + objectServersPerHost // a gateway, a name server, and the object servers
	for _, h := range c.hosts {
		metrics, err := c.metricsOf(h)
		if err != nil {
			return err
		}
		if runs := metrics.Sum("ostor_agent_services"); runs != share {
			return fmt.Errorf("host %s runs %v services, want %d", h.ip, runs, share)
		}
	}
	return nil
}

// furtherMount starts the names of the additional mount points, which all hosts but the first get.
const furtherMount = "bench-mount-"

// mounting serializes viewOf, because several clusters can start at the same time and need the same
// mount.
var mounting sync.Mutex

// viewOf returns the path at which host n sees dir. The parameter "first" is the mount point of
// host 0, and dir is below it. On a cluster file system, each other host gets a mount of its own.
// All clusters of the benchmark share these mounts.
func (fs clusterFS) viewOf(n int, first, dir string) (string, error) {
	if fs == "" || n == 0 {
		return dir, nil
	}
	below, err := filepath.Rel(first, dir)
	if err != nil {
		return "", err
	}
	mounting.Lock()
	defer mounting.Unlock()
	mount := fs.file(fmt.Sprint(furtherMount, n))
	// If the mount point exists, an earlier call has mounted the file system there.
	err = os.Mkdir(mount, 0o700)
	if err == nil {
		_, err = harness.Output(exec.Command("bash", string(fs), "mount_host", mount))
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	return filepath.Join(mount, below), nil
}

// endpointFor returns the URL of the gateway for the n-th request. In a cluster, clients either use
// all gateways in turn, or write through the first host and read through the second.
func (c *config) endpointFor(method string, n uint64) string {
	switch {
	case c.hosts == nil:
		return c.endpoint
	case c.spread:
		return c.hosts[n%uint64(len(c.hosts))].endpoint
	case method == "GET" || method == "HEAD":
		return c.hosts[1].endpoint
	}
	return c.hosts[0].endpoint
}

// connections returns how many connections the clients of a row open. r.conns is the number for up
// to three hosts, and a larger cluster gets proportionally more.
func (c *config) connections(r row) int { return r.conns * max(3, len(c.hosts)) / 3 }
