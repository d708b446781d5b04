package fanout

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/internal/base/stall"
	"ostor/internal/cluster"
	"ostor/internal/observe/live"
	"ostor/internal/rpc"
)

// Hosts lists the hosts of a store.
type Hosts struct {
	running [][]peer // for each running host, the processes that can be asked
	stopped []string // the names of the hosts whose agent has stopped or is silent
}

// HostCache caches the list of hosts. While the mount hangs it keeps the last list, because that is
// when operators need ostor trace most.
type HostCache struct {
	mu      sync.Mutex
	hosts   Hosts
	err     error
	begun   time.Time
	reading *stall.Pending[Hosts] // the running read of the list, or nil
}

// Get returns the hosts of a store. It calls find if its list is older than a few seconds.
func (k *HostCache) Get(store string, find func() (Hosts, error)) (Hosts, error) {
	k.mu.Lock()
	defer k.mu.Unlock()

	// Start a new read if the list is old, and wait for it for a limited time.
	if k.reading == nil && time.Since(k.begun) > hostsAge {
		k.begun = time.Now()
		k.reading = stall.Begin("the list of hosts in "+store, find)
		_, k.err = k.reading.Wait()
	}

	// If a read has ended, take its result. It may have begun in an earlier call.
	if k.reading != nil {
		select {
		case <-k.reading.Done():
			var hosts Hosts
			hosts, k.err = k.reading.Result()
			if k.err == nil {
				k.hosts = hosts
			}
			k.reading = nil
		default:
		}
	}
	return k.hosts, k.err
}

// FindHosts reads the hosts of a store from the mount. arePods says that the hosts are Kubernetes
// pods.
func FindHosts(fsys fsbackend.FS, arePods bool) (hosts Hosts, _ error) {
	beats, err := agent.Living(fsys, time.Now())
	if err != nil {
		return hosts, err
	}

	// A host with an agent is reached through that agent.
	for _, b := range beats {
		hosts.running = append(hosts.running, []peer{{cmp.Or(b.Hostname, b.Host.String()),
			rpc.ClientOptions{Address: b.Addresses[0], Service: uint64(b.Host), Generation: live.AgentGeneration}}})
	}
	// A host without an agent is reached through the servers that run on it.
	owners, err := live.OwnersWithoutAgent(fsys, beats)
	others := map[cluster.HostID][]peer{}
	for _, o := range owners {
		others[o.Host] = append(others[o.Host], peer{"host " + o.Host.String(),
			rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(o.Service), Generation: uint64(o.Generation)}})
	}
	for _, peers := range others {
		hosts.running = append(hosts.running, peers)
	}
	if err != nil {
		return hosts, err
	}

	// The remaining hosts have stopped: they have neither an agent nor a running server.
	absent, err := agent.Absent(fsys, beats)
	for _, b := range absent {
		// A pod that is recreated has its old name and its old log, but a new host id. So its old
		// id does not count as a stopped host.
		isBack := arePods &&
			slices.ContainsFunc(beats, func(l discovery.Heartbeat) bool { return l.Hostname == b.Hostname })
		if others[b.Host] == nil && !isBack {
			hosts.stopped = append(hosts.stopped, cmp.Or(b.Hostname, b.Host.String()))
		}
	}
	return hosts, err
}
