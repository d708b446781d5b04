// Package provision sets up a cluster of several hosts: replicas of the configuration service,
// storages, hosts, volumes, storage classes and certificates.
//
// Most steps change the mount first and the configuration second. If such a step is interrupted,
// repeating the call finds what the first call has made, and completes it.
//
// The package has no goroutines and no locks. A [Client] is for one goroutine.
package provision

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/authority"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
)

// Client reaches the configuration service from this host. It connects anew for each call.
type Client struct {
	Address string // the address of a replica; "" = find one
	Dir     string // the directory of this host's replica, which need not exist
	// Password asks the user for the password of the configuration service. It is called when the
	// client uses no certificate, or when the certificate is not enough for a request.
	Password func(address string) (string, error)
	// Store is an ostor directory with a configuration. If Store is set, the client finds the
	// replicas there. Instead of asking for the password, the client then logs in by proving that
	// it can write to that directory.
	Store string
	// MaxReplicas, unless it is 0, makes a new replica fail to join if other hosts already have
	// this many replicas.
	MaxReplicas int
	// Warn gets errors that do not make a call fail.
	Warn func(error)

	secret string // the password, once it is known
	// If passwordOnly is true, the client logs in with the password and not with this host's
	// certificate, which may be from a former cluster.
	passwordOnly bool
}

// Change makes a change, and publishes it on the mounts of this host.
func (c *Client) Change(ctx context.Context, change *configuration.Change) (*configuration.State, error) {
	client, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	s, err := client.Change(ctx, change)
	if err == nil {
		err = c.publish(ctx, s)
	}
	return s, err
}

// State returns the configuration.
func (c *Client) State(ctx context.Context) (*configuration.State, error) {
	client, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	return client.State(ctx)
}

// connect returns a client for the configuration service. If c.Store is set, [ConnectByStore] makes
// the client. Otherwise the client presents this host's certificate, and logs in with the password
// if there is no certificate or if the certificate is not enough for a request.
func (c *Client) connect(ctx context.Context) (*cfgd.Client, error) {
	if c.Store != "" {
		return ConnectByStore(c.Store)
	}
	// newClient sets up the login with the password. The certificate is added afterwards.
	client, err := c.newClient(ctx)
	if err != nil || c.passwordOnly {
		return client, err
	}
	// If this host has a replica of the configuration service, use the replica's certificate.
	// Otherwise use the certificate that the host got when it was added to the cluster, if any.
	if _, err := cfgd.ReadReplica(c.Dir); err == nil {
		client.Security, err = cfgd.Credentials(c.Dir)
		if err != nil {
			return nil, err
		}
		return client, nil
	}
	local, err := daemon.LocalDir()
	if err == nil {
		client.Security, err = daemon.MemberTLS(local)
	}
	return client, err
}

// ConnectByStore returns a client for the configuration service of an ostor directory. If this host
// has no certificate that the service accepts, the client logs in by creating a file in that
// directory.
func ConnectByStore(dir string) (*cfgd.Client, error) {
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		return nil, err
	}
	s, err := discovery.LoadConfiguration(fsys)
	if err != nil {
		return nil, err
	}
	client := &cfgd.Client{Prove: func(name string) (func(), error) { return discovery.CreateProof(fsys, name) }}
	for _, r := range s.Replicas {
		client.Addresses = append(client.Addresses, r.Address)
	}
	// Use this host's certificate if it comes from this cluster. Otherwise only verify the server.
	if local, err := daemon.LocalDir(); err == nil && daemon.IsOfCluster(local, s) {
		client.Security, err = daemon.MemberTLS(local)
		if err != nil || client.Security != nil {
			return client, err
		}
	}
	trusted, err := authority.Pool(s.Authority.Certificate)
	client.Security = &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS13}
	return client, err
}

// newClient returns a client without a certificate, which logs in with the password. The client
// tries c.Address, and then the address of this host's replica. If c.Address is empty, it also
// tries the addresses that are published on the mounts.
func (c *Client) newClient(ctx context.Context) (*cfgd.Client, error) {
	client := &cfgd.Client{}
	if c.Address != "" {
		client.Addresses = []string{cfgd.WithPort(c.Address)}
	}
	if r, err := cfgd.ReadReplica(c.Dir); err == nil {
		client.Addresses = append(client.Addresses, r.Address)
		// Use the saved password only for this host's own replica. Another address may belong to
		// another cluster.
		if c.secret == "" && client.Addresses[0] == r.Address {
			c.secret, err = cfgd.SavedPassword(c.Dir)
			if err != nil {
				return nil, err
			}
		}
	}
	if c.Address == "" {
		found, err := publishedAddresses(ctx)
		if err != nil {
			return nil, err
		}
		client.Addresses = append(client.Addresses, found...)
	}
	if len(client.Addresses) == 0 {
		return nil, fault.New(fault.NotFound, "cannot find the configuration service: no mounted file system has its "+
			"address; name it with -n")
	}
	client.Password = func() (_ string, err error) {
		if c.secret == "" {
			c.secret, err = c.Password(client.Addresses[0])
		}
		return c.secret, err
	}
	return client, nil
}

// publishedAddresses returns the addresses of the configuration service's replicas, as they are
// published on the mounts of this host.
func publishedAddresses(ctx context.Context) (list []string, err error) {
	mounted, err := daemon.FindStorages(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range mounted {
		list = append(list, cfgd.WithPort(m.Service))
		fsys, err := fsbackend.NewOS(m.Path)
		if err != nil {
			continue
		}
		if s, err := discovery.LoadConfiguration(fsys); err == nil {
			for _, r := range s.Replicas {
				list = append(list, r.Address)
			}
		}
	}
	return list, nil
}

// publish writes the configuration to the mounts of this host. The replicas do that too, but
// perhaps later. A failure is only a warning, because the change is already made.
//
// publish returns an error only if the mounts show that the configuration service was rebuilt
// meanwhile. The replicas that took the change were then given up, and the change has no effect.
func (c *Client) publish(ctx context.Context, s *configuration.State) error {
	newest, err := daemon.PublishConfiguration(ctx, s)
	// fault.Busy means that the leader of the replicas is writing the same file, so retry once.
	if errors.Is(err, fault.Busy) && pause.For(ctx, time.Second) == nil {
		newest, err = daemon.PublishConfiguration(ctx, s)
	}
	if newest != nil && newest.Rebuilds() > s.Rebuilds() {
		return fault.New(
			fault.Precondition,
			"the change has no effect: it was made by lost replicas that have returned. "+
				"Name a replica of the service that counts with -n: %s",
			newest.Replicas[0].Address,
		)
	}
	if err != nil {
		c.Warn(fmt.Errorf("the change is made, but this host cannot publish it yet: %w", err))
	}
	return nil
}
