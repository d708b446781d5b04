package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc"
)

// This file prints the table of idle clusters: what the processes of one host cost while no client
// sends a request. The host runs an agent, a gateway, and at most as many servers as the flag -here
// says. All other services of the volume only seem to run on other hosts, 20 on each. This program
// fakes them: it publishes the owners of these services and the heartbeats of their hosts, and
// answers their connections and pings.

const (
	perHost = 20               // the number of services on each of the other hosts
	settle  = 20 * time.Second // the time from the start of the last service to the measurement
)

// otherHost returns an arbitrary id for the n-th of the hosts that only seem to exist.
func otherHost(n int) cluster.HostID { return cluster.HostID(0xfeed0000 + n) }

// runIdle prints what one idle host costs in a cluster with each number of services in the flag
// -idle.
func runIdle(c config) error {
	out := newTable("services\ton this host\tmount operations/s\tlistings/s\tsockets\tCPU ms/s\tmemory MiB")
	for text := range strings.SplitSeq(c.idle, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 2 || n%2 != 0 {
			return fmt.Errorf("-idle %s: want even numbers of services, separated by commas", c.idle)
		}
		var cost hostCost
		err = inScope(c, func(c config) (err error) {
			cost, err = idleCost(c, n)
			return err
		})
		if err != nil {
			return fmt.Errorf("%d services: %w", n, err)
		}
		out.row("%d\t%d\t%.1f\t%.1f\t%d\t%.1f\t%d", n, min(n, c.here), cost.operations, cost.lists,
			cost.sockets, cost.cpu, cost.memory>>20)
	}
	return nil
}

// hostCost is what all processes of a host use together.
type hostCost struct {
	operations, lists float64 // operations and listings on the mount, per second
	cpu               float64 // the CPU time, in milliseconds per second
	sockets           int
	memory            int64 // in bytes; shared pages count once
}

// idleCost measures one host of a cluster with n services.
func idleCost(c config, n int) (cost hostCost, err error) {
	dir := c.tempDir()
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		return cost, err
	}

	// Half of the services are name servers, and half are object servers.
	settings := daemon.Defaults()
	settings.Names = n / 2
	settings.Objects = n / 2
	v, err := daemon.InitVolume(fsys, settings)
	if err != nil {
		return cost, err
	}

	// The first few servers of each type run on the measured host. All others are faked.
	here := min(n, c.here) / 2
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stop, err := runOthers(ctx, fsys, dir, v, slices.Concat(v.Names[here:], v.Objects()[here:]))
	if err != nil {
		return cost, err
	}
	defer stop()

	// Start the real agent, and wait until each of its servers has an owner.
	agent := c.storeAt(dir, dir).Start("ostor-agentd", dir, "--gateway", "127.0.0.1:0", "--log", "error")
	defer end(agent.Process)
	for _, id := range slices.Concat(v.Names[:here], v.Objects()[:here]) {
		if err := rig.Wait.Retry(ctx, func() error {
			_, err := discovery.ReadOwner(fsys, discovery.ServiceDir(id))
			return err
		}); err != nil {
			return cost, fmt.Errorf("service %s does not start: %w", id, err)
		}
	}
	time.Sleep(settle)
	return measureHost(agent.Pid(), agent.MetricsSocket, c.time)
}

// runOthers makes the services with these ids look as if they ran on other hosts, until the caller
// calls stop. It claims each service for a fake host, answers pings for it, and publishes the
// heartbeats of the fake hosts.
func runOthers(ctx context.Context, fsys fsbackend.FS, dir string, v discovery.Volume, ids []cluster.ServiceID) (
	stop func(), err error) {
	address := "unix:" + dir + "/others.sock"
	local := dir + "/other-hosts"
	if err := os.Mkdir(local, 0o700); err != nil {
		return nil, err
	}
	localFS, err := fsbackend.NewOS(local)
	if err != nil {
		return nil, err
	}

	// Divide the services among the hosts, and prepare a heartbeat for each host. One RPC server
	// answers for all services.
	server := rpc.NewServer(rpc.ServerOptions{})
	var beats []discovery.Heartbeat
	var all errgroup.Group
	all.SetLimit(64)
	for some := range slices.Chunk(ids, perHost) {
		// The fake hosts report trouble in their heartbeats. That keeps them from being chosen for
		// services without an owner, so the real host takes all of these.
		beat := discovery.Heartbeat{Host: otherHost(len(beats)), Boot: 1, Since: 1, Trouble: "it is not real"}
		if err := fsys.MkdirAll(discovery.HostsDir + "/" + beat.Host.String()); err != nil {
			return nil, err
		}
		for _, id := range some {
			beat.Running = append(beat.Running, discovery.Running{Service: id, Condition: discovery.Active})
			all.Go(func() error { return pretend(ctx, fsys, localFS, server, v.ID, beat.Host, id, address) })
		}
		beats = append(beats, beat)
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	l, err := rpc.Listen(ctx, address)
	if err != nil {
		return nil, err
	}
	go func() { _ = server.Serve(l) }() // returns when stop closes the server

	// Publish the heartbeats of the other hosts until stop is called.
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			for i := range beats {
				beats[i].Seq++
				if err := discovery.PublishHeartbeat(fsys, beats[i]); err != nil {
					fmt.Fprintln(os.Stderr, "bench:", err)
				}
			}
			select {
			case <-ctx.Done():
			case <-time.After(lease.Default.N * 2): // real agents send a heartbeat at this interval
			}
		}
	}()
	return func() {
		cancel()
		<-done
		_ = server.Close(ctx)
	}, nil
}

// pretend makes a service look as if it ran on a host: it claims the service, and publishes the
// host as its owner. The RPC server accepts connections and pings for the service, and refuses all
// other calls.
func pretend(ctx context.Context, fsys, local fsbackend.FS, server *rpc.Server, volume cluster.ServiceID,
	host cluster.HostID, id cluster.ServiceID, address string) error {
	// Take the lease only to get a claim with a generation. It is closed again below.
	l, err := lease.Acquire(ctx, lease.Options{FS: fsys, Dir: discovery.ServiceDir(id), Host: uint64(host), Boot: 1,
		Local: local})
	if err != nil {
		return err
	}
	refuse := func(context.Context, *rpc.Call) error { return fault.New(fault.NotSupported, "not a real server") }
	g := cluster.Generation(l.Generation())
	return errors.Join(l.Close(),
		server.Register(rpc.Service{ID: uint64(id), Generation: uint64(g), Handler: refuse}),
		discovery.PublishServed(fsys, volume, id, g),
		discovery.PublishOwner(fsys, discovery.ServiceDir(id), discovery.Owner{Service: id, Host: host, Generation: g,
			Addresses: []string{address}}))
}

// measureHost measures an agent and its child processes for the time d. agent is the process id,
// and metrics is the socket with the agent's metrics.
func measureHost(agent int, metrics string, d time.Duration) (cost hostCost, err error) {
	pids := family(agent)
	// Reading the metrics costs CPU time, so read them outside the period in which the CPU time is
	// measured.
	operations, lists, err := mountOperations(metrics)
	if err != nil {
		return cost, err
	}
	begin := time.Now()
	before, err := cpuOf(pids)
	if err != nil {
		return cost, err
	}
	time.Sleep(d)
	after, err := cpuOf(pids)
	if err != nil {
		return cost, err
	}
	cost.cpu = float64((after - before).Microseconds()) / 1000 / time.Since(begin).Seconds()
	for _, pid := range pids {
		sockets, memory, err := usage(pid)
		if err != nil {
			return cost, err
		}
		cost.sockets += sockets
		cost.memory += memory
	}
	operationsAfter, listsAfter, err := mountOperations(metrics)
	took := time.Since(begin).Seconds()
	cost.operations = (operationsAfter - operations) / took
	cost.lists = (listsAfter - lists) / took
	return cost, err
}

// family returns the ids of a process and of its running children.
func family(parent int) []int {
	children := slices.DeleteFunc(harness.Children(parent), func(pid int) bool {
		args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		hasExited := len(args) == 0
		// Leave out a process with --dry-run too. An agent starts it only to test whether a service
		// could start, and it exits soon.
		return hasExited || bytes.Contains(args, []byte("--dry-run"))
	})
	return append(children, parent)
}

// cpuOf returns the CPU time of several processes.
func cpuOf(pids []int) (sum time.Duration, err error) {
	for _, pid := range pids {
		t, err := cpuTime(pid)
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

// cpuTime reads the CPU clock of a process. That clock counts nanoseconds, while /proc/PID/stat
// counts only hundredths of a second.
func cpuTime(pid int) (time.Duration, error) {
	var t unix.Timespec
	// Compute the id of the process's CPU clock, as clock_getcpuclockid(3) does on Linux.
	clock := int32((^pid << 3) | 2)
	if err := unix.ClockGettime(clock, &t); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// usage returns the number of sockets and the memory of a process. The memory is the proportional
// set size: a shared page is divided among the processes that share it.
func usage(pid int) (sockets int, memory int64, err error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		return 0, 0, err
	}
	for _, f := range files {
		if to, err := os.Readlink(f); err == nil && strings.HasPrefix(to, "socket:") {
			sockets++
		}
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		return 0, 0, err
	}
	_, rest, _ := strings.Cut(string(b), "\nPss:")
	_, err = fmt.Sscan(rest, &memory)
	// The file has the memory in KiB.
	return sockets, memory << 10, err
}

// mountOperations returns how many operations all processes of a host have done on the mount, and
// how many of these were listings.
func mountOperations(socket string) (all, lists float64, err error) {
	text, err := harness.Metrics(socket)
	// If Metrics has failed, text has no metrics, and the return statement below passes the error
	// on.
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, _, _ = strings.Cut(name, "{")
		if !mountCounters.MatchString(name) {
			continue
		}
		v, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return 0, 0, fmt.Errorf("metric %s: %w", name, err)
		}
		all += v
		if name == "ostor_mount_lists_total" {
			lists += v
		}
	}
	return all, lists, err
}
