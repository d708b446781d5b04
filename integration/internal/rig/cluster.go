package rig

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"ostor/integration/internal/harness"
)

// Cluster is a set of hosts that share a file system. [PlainCluster] and [IsolatedCluster] make the
// hosts. [Cluster.Start] creates a store and starts their agents.
type Cluster struct {
	Hosts    []*Host
	FS       FileSystem
	Programs Programs
	Network  *Network     // connects IsolatedHosts; nil if the hosts share this machine's network
	Dial     Dialer       // connects clients to the gateways
	Keys     harness.Keys // the keys with which clients sign; Start sets them
	Poll     harness.Wait // waits with pauses of a second, for conditions whose check runs a command

	t T
}

func newCluster(t T, p Programs, fs FileSystem) *Cluster {
	return &Cluster{FS: fs, Programs: p, Dial: new(net.Dialer).DialContext, Poll: Wait.Every(time.Second), t: t}
}

// Set changes a setting of ostor on all hosts, for the programs that start later.
func (c *Cluster) Set(name, value string) {
	c.t.Helper()
	for _, h := range c.Hosts {
		h.Set(name, value)
	}
}

// Start creates a store with the given numbers of servers, starts all agents, and creates the user
// whose keys the clients use.
func (c *Cluster) Start(nameServers, objectServers int) {
	c.t.Helper()
	if c.Network != nil {
		// c.Network is set only if the hosts have Linux namespaces of their own, and only such
		// hosts run the configuration service.
		c.configure(nameServers, objectServers)
	} else {
		first := c.Hosts[0]
		first.Run(fmt.Sprintf("ostor init %s --ns %d --os %d", Quote(first.Dir()), nameServers, objectServers))
	}
	for _, h := range c.Hosts {
		h.StartAgent()
	}
	c.AwaitServing()
	c.Keys = c.CreateUser("user@example.com").Keys
}

// CreateUser creates a user in the running store.
func (c *Cluster) CreateUser(email string, flags ...string) harness.User {
	c.t.Helper()
	return harness.UserIn(c.t, c.Hosts[0].Run("ostor-s3-admin create-user -e "+email+" "+Quote(flags...)))
}

// Gateways returns the hosts that have a gateway.
func (c *Cluster) Gateways() []*Host {
	return slices.DeleteFunc(slices.Clone(c.Hosts), func(h *Host) bool { return h.Gateway == "" })
}

// After returns the host that follows h. The first host follows the last.
func (c *Cluster) After(h *Host) *Host {
	return c.Hosts[(slices.Index(c.Hosts, h)+1)%len(c.Hosts)]
}

// AwaitServing waits until [Cluster.CheckServing] succeeds.
func (c *Cluster) AwaitServing() {
	c.t.Helper()
	c.Poll.For(c.t, "all services", c.CheckServing)
}

// CheckServing returns an error unless all gateways are ready, and all services are active.
func (c *Cluster) CheckServing() error {
	for _, h := range c.Gateways() {
		if err := h.checkReadiness(http.StatusOK); err != nil {
			return err
		}
	}
	first := c.Hosts[0]
	if first.Plain != nil && first.Plain.Alone {
		// The host runs `ostor serve` instead of an agent, so there is no table of services to
		// check.
		return nil
	}
	_, err := first.checkServices(func(all ServiceTable) bool {
		return all.AreActive() && len(all.OfType("S3GW")) >= len(c.Gateways())
	})
	return err
}

// Busiest waits until all servers are active, and returns the host whose loss hurts most. That is
// the host with most servers among those that have a name server.
func (c *Cluster) Busiest() *Host {
	c.t.Helper()
	all := c.Hosts[0].AwaitServices("all servers", func(all ServiceTable) bool { return all.Servers().AreActive() })
	weight := func(h *Host) int {
		if len(all.OfType("NS").On(h)) == 0 {
			return 0
		}
		return len(all.Servers().On(h))
	}
	return slices.MaxFunc(c.Hosts, func(a, b *Host) int { return weight(a) - weight(b) })
}

// AwaitTakeover waits until all servers are active, and none of them runs on the given host.
func (c *Cluster) AwaitTakeover(from *Host) {
	c.t.Helper()
	c.After(from).AwaitServices("the takeover from "+from.Name, func(all ServiceTable) bool {
		return all.Servers().AreActive() && len(all.Servers().On(from)) == 0
	})
}

// AwaitBalance waits until each host has its share of the servers, so that none moves any more.
func (c *Cluster) AwaitBalance() {
	c.t.Helper()
	isEven := func(services ServiceTable) bool {
		var shares []int
		for _, h := range c.Hosts {
			shares = append(shares, len(services.On(h)))
		}
		return slices.Max(shares)-slices.Min(shares) <= 1
	}
	c.Hosts[0].AwaitServices("an equal share on each host", func(all ServiceTable) bool {
		return all.AreActive() && isEven(all.Servers()) && isEven(all.OfType("NS")) && isEven(all.OfType("OS"))
	})
}
