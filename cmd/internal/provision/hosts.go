package provision

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// NewHost describes this host for AddHost. Empty fields get defaults.
type NewHost struct {
	Name    string
	Roles   []string
	Address string // the address of the host's agent, with or without a port
	Storage string // the ostor directory

	HasSystemName bool // true if Name is the system's host name, which nobody has chosen
}

// ErrSeveralStorages says that AddHost needs NewHost.Storage.
var ErrSeveralStorages = fault.New(fault.Invalid, "this host mounts several storages")

// AddHost adds this host to the cluster, or changes its entry. It stores the host's certificate in
// the host-local directory. It logs in with the password.
func (c *Client) AddHost(ctx context.Context, local daemon.Config, n NewHost) (h configuration.Host, err error) {
	host, err := daemon.OpenHost(local)
	if err != nil {
		return h, err
	}
	// Do not use a certificate that this host may still have from a former cluster.
	c.passwordOnly = true
	client, err := c.connect(ctx)
	if err != nil {
		return h, err
	}

	// Describe this host, with defaults for what the caller has left empty.
	h = configuration.Host{ID: host.ID, Name: n.Name, Roles: n.Roles}
	if h.Name == "" {
		h.Name, err = os.Hostname()
		if err != nil {
			return h, err
		}
	}
	h.Address, err = agentAddress(n.Address, client.Addresses[0])
	if err != nil {
		return h, err
	}
	storage, err := storageHere(ctx, n.Storage)
	if err != nil {
		return h, err
	}
	h.Storage = storage.URI

	// Register the host, and store its membership with the certificate that it gets.
	key, state, err := client.AddHost(ctx, h)
	if err != nil {
		return h, err
	}
	member := daemon.Membership{Name: h.Name, Address: h.Address, Mount: storage.Path,
		HasSystemName: n.HasSystemName || n.Name == ""}
	if err := daemon.WriteMembership(local.Local, member, key); err != nil {
		return h, err
	}
	return h, c.publish(ctx, state)
}

// AgentPort is the port of the agents.
const AgentPort = "2530"

// agentAddress returns the address of this host's agent. If none is chosen, it takes the local
// address from which this host reaches the configuration service.
func agentAddress(chosen, service string) (string, error) {
	if chosen == "" {
		// Connecting a UDP socket chooses the local address, and sends nothing.
		c, err := net.Dial("udp", service)
		if err != nil {
			return "", fault.Wrap(fault.Unavailable, err, "cannot find the address of this host; name it with -H")
		}
		defer func() { _ = c.Close() }()
		chosen, _, err = net.SplitHostPort(c.LocalAddr().String())
		if err != nil {
			return "", err
		}
	}
	if _, _, err := net.SplitHostPort(chosen); err == nil {
		return chosen, nil
	}
	return net.JoinHostPort(chosen, AgentPort), nil
}

// storageHere returns the storage in the directory path. If path is "", it returns the only storage
// that this host mounts.
func storageHere(ctx context.Context, path string) (s daemon.MountedStorage, err error) {
	if path != "" {
		return daemon.OpenStorage(path)
	}
	mounted, err := daemon.FindStorages(ctx)
	// A storage that is mounted at several paths counts as one.
	mounted = slices.CompactFunc(mounted, func(a, b daemon.MountedStorage) bool { return a.URI == b.URI })
	switch {
	case err != nil:
		return s, err
	case len(mounted) == 1:
		return mounted[0], nil
	case len(mounted) > 1:
		paths := make([]string, len(mounted))
		for i, m := range mounted {
			paths[i] = m.Path
		}
		return s, fmt.Errorf("%w: choose one with -s: %s", ErrSeveralStorages, strings.Join(paths, ", "))
	}
	return s, fault.New(fault.NotFound,
		"this host mounts no storage of the cluster: mount it first, or prepare it with ostor ctl init-storage")
}

// FindHost returns a host by its id or its name.
func (c *Client) FindHost(ctx context.Context, text string) (h configuration.Host, err error) {
	s, err := c.State(ctx)
	if err != nil {
		return h, err
	}
	id, _ := cluster.ParseID(text) // id is 0 if text is a name.
	at := slices.IndexFunc(s.Hosts, func(h configuration.Host) bool {
		hasID := id != 0 && uint64(h.ID) == id
		return hasID || h.Name == text
	})
	if at < 0 {
		return h, fault.New(fault.NotFound, "there is no host %s: ostor ctl get-config shows the hosts", text)
	}
	return s.Hosts[at], nil
}
