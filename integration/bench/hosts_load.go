package main

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// This file measures the load that the hosts of a cluster put on their network and their mounts.

// hostsLoad is the work of the hosts of a cluster.
type hostsLoad struct {
	crossed  int64 // bytes sent between the processes of different hosts, in both directions
	mountOps int64 // operations that the hosts have done on their mounts
}

func (l *hostsLoad) add(more hostsLoad) {
	l.crossed += more.crossed
	l.mountOps += more.mountOps
}

// afterCount is the pause between reading the metrics and a measurement. It lets the processes
// collect the garbage that the request for their metrics has left.
const afterCount = 200 * time.Millisecond

// duringOnHosts returns the work that the hosts do while f runs, or zero if the server is no
// cluster. Reading the counters takes time, and the heartbeats in that time count too, so f should
// take several seconds.
func (c config) duringOnHosts(f func() error) (hostsLoad, error) {
	if c.hosts == nil {
		return hostsLoad{}, f()
	}
	before, err := c.countOnHosts()
	if err != nil {
		return hostsLoad{}, err
	}
	time.Sleep(afterCount)
	if err := f(); err != nil {
		return hostsLoad{}, err
	}
	after, err := c.countOnHosts()
	if err != nil {
		return hostsLoad{}, err
	}
	return after.since(before), nil
}

// tally has a counter for each connection or process. Connections and processes can appear and
// vanish between two tallies.
type tally map[string]int64

// since returns by how much the counters have grown in total. A counter that is lower than before
// has restarted from zero.
func (t tally) since(before tally) (sum int64) {
	for name, n := range t {
		if n >= before[name] {
			n -= before[name]
		}
		sum += n
	}
	return sum
}

// hostsCount has the counters of a cluster at one moment.
type hostsCount struct{ crossed, mountOps tally }

func (c hostsCount) since(before hostsCount) hostsLoad {
	// Ignore the series of metrics that the earlier count lacks, because their whole values would
	// count as growth. A series can be missing because an agent leaves out the metrics of a process
	// that is too busy to answer.
	known := maps.Clone(c.mountOps)
	maps.DeleteFunc(known, func(series string, _ int64) bool {
		_, wasSeen := before.mountOps[series]
		return !wasSeen
	})
	return hostsLoad{c.crossed.since(before.crossed), known.since(before.mountOps)}
}

var mountCounters = regexp.MustCompile(`^ostor_mount_(datasyncs|dirsyncs|lists|opens|reads|stats|writes)_total\b`)

// countOnHosts reads the operations on the mount from the metrics of each host, and the bytes of
// the connections between hosts from the command ss.
func (c config) countOnHosts() (hostsCount, error) {
	count := hostsCount{mountOps: tally{}}
	hostOf := map[int]string{} // the IP address of the host of each process
	for _, h := range c.hosts {
		for _, pid := range family(h.agent.Pid()) {
			hostOf[pid] = h.ip
		}
		metrics, err := c.metricsOf(h)
		if err != nil {
			return count, err
		}
		for series, n := range metrics {
			if mountCounters.MatchString(series) {
				count.mountOps[h.ip+series] = int64(n)
			}
		}
	}
	sockets, err := harness.Output(exec.Command("ss", "--tcp", "--info", "--numeric", "--processes", "--oneline"))
	count.crossed = crossings(sockets, hostOf)
	return count, err
}

func (c config) metricsOf(h host) (rig.Metrics, error) {
	text, err := harness.Metrics(h.metrics)
	if err != nil {
		return nil, err
	}
	return rig.MetricsIn(c.t, text), nil
}

// processesByHost returns the process ids of the measured server, for each host. For a cluster it
// looks them up at each call, because they change when hosts trade servers.
func (c config) processesByHost() (all [][]int) {
	if c.hosts == nil {
		return [][]int{c.pids}
	}
	for _, h := range c.hosts {
		all = append(all, family(h.agent.Pid()))
	}
	return all
}

// livePids returns the ids of all processes that the measured server has at present.
func (c config) livePids() []int { return slices.Concat(c.processesByHost()...) }

// cpu returns the CPU time of the measured server: that of its running processes, which livePids
// lists, and that of the services of a cluster that have exited.
func (c config) cpu(livePids []int) (time.Duration, error) {
	sum, err := cpuOf(livePids)
	if err != nil {
		return 0, err
	}
	for _, h := range c.hosts {
		ended, err := cpuOfEndedChildren(h.agent.Pid())
		if err != nil {
			return 0, err
		}
		sum += ended
	}
	return sum, nil
}

// cpuOfEndedChildren returns the CPU time of those children of a process that have exited, and for
// which it has waited.
func cpuOfEndedChildren(pid int) (time.Duration, error) {
	const (
		userField = 13                    // the index of cutime among the fields after the program's name
		tick      = 10 * time.Millisecond // the unit of the times in /proc/PID/stat
	)
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The program's name is in parentheses, and may have spaces, so count the fields only after it.
	_, rest, _ := strings.Cut(string(stat), ") ")
	// The fields cutime and cstime follow each other, and count in ticks.
	var user, system time.Duration
	_, err = fmt.Sscan(strings.Join(strings.Fields(rest)[userField:], " "), &user, &system)
	return (user + system) * tick, err
}

// memory returns the bytes of memory of the host that uses most. field names the line of
// /proc/PID/status to read: "VmRSS" for the present memory, or "VmHWM" for the peak.
func (c config) memory(field string) (most int64, err error) {
	for _, pids := range c.processesByHost() {
		used, err := memoryOf(pids, field)
		if err != nil {
			return 0, err
		}
		most = max(most, used)
	}
	return most, nil
}

var (
	socketOwner = regexp.MustCompile(`pid=(\d+)`)
	socketBytes = regexp.MustCompile(`\bbytes_(?:acked|received):(\d+)`)
)

// crossings returns the bytes of each connection that a process has opened to another host.
// sockets is the output of ss, and hostOf has the address of the host of each process.
func crossings(sockets string, hostOf map[int]string) tally {
	const localColumn, peerColumn = 3, 4
	all := tally{}
	for line := range strings.Lines(sockets) {
		owner := socketOwner.FindStringSubmatch(line)
		if owner == nil {
			continue
		}
		columns := strings.Fields(line)
		pid, _ := strconv.Atoi(owner[1]) // the pattern allows only numbers
		peer, err := netip.ParseAddrPort(columns[peerColumn])
		if err != nil || hostOf[pid] == "" {
			continue
		}
		// Skip connections within a host. Also skip incoming connections, whose peer is 127.0.0.1,
		// because they are counted at the process that has opened them.
		peerIP := peer.Addr().String()
		if peerIP == "127.0.0.1" || peerIP == hostOf[pid] {
			continue
		}
		// Add up the bytes of both directions, which ss shows as bytes_acked and bytes_received.
		for _, field := range socketBytes.FindAllStringSubmatch(line, -1) {
			n, _ := strconv.ParseInt(field[1], 10, 64)
			all[fmt.Sprint(columns[localColumn], " ", peer)] += n
		}
	}
	return all
}
