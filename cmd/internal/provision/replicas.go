package provision

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// ReplicaHere returns the replica that this host gets at an address.
func ReplicaHere(c daemon.Config, address string) (r configuration.Replica, err error) {
	host, err := daemon.OpenHost(c)
	if err != nil {
		return r, err
	}
	return configuration.Replica{Host: host.ID, Address: cfgd.WithPort(address)}, nil
}

// Create makes the configuration of a new cluster in dir, with self as its only replica. It calls
// newPassword only after it has checked dir. If newPassword is nil, it generates a password.
func Create(dir string, self configuration.Replica, newPassword func() (string, error)) error {
	if err := errors.Join(cfgd.CheckFree(dir), checkLocalDisk(dir)); err != nil {
		return err
	}
	if err := create(dir, self, newPassword); err != nil {
		return err
	}
	return fsbackend.InheritOwner(dir)
}

// create writes the new configuration, with the password from newPassword or a generated one.
func create(dir string, self configuration.Replica, newPassword func() (string, error)) error {
	if newPassword == nil {
		return cfgd.CreateUnattended(dir, self)
	}
	password, err := newPassword()
	if err != nil {
		return err
	}
	return cfgd.Create(dir, self, password)
}

// Join adds the replica self, in the directory c.Dir. It logs in with the password.
func (c *Client) Join(ctx context.Context, self configuration.Replica) (*configuration.State, error) {
	if err := checkLocalDisk(c.Dir); err != nil {
		return nil, err
	}
	// Log in with the password, and not with this host's certificate.
	c.passwordOnly = true
	client, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	client.MaxReplicas = c.MaxReplicas
	s, err := client.Join(ctx, c.Dir, self)
	if err != nil {
		return nil, err
	}
	if err := fsbackend.InheritOwner(c.Dir); err != nil {
		return nil, err
	}
	return s, c.publish(ctx, s)
}

// checkLocalDisk refuses a directory on a cluster file system. The configuration service must work
// when that file system is down. Its database also maps files into memory, which is not safe there.
func checkLocalDisk(dir string) error {
	// dir may not exist yet, so check its nearest ancestor that does.
	for ; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil || dir == filepath.Dir(dir) {
			break
		}
	}
	if scheme := daemon.SchemeOf(dir); scheme != "file" {
		return fault.New(
			fault.Invalid,
			"%s is on a cluster file system (%s): choose a directory on a disk of this host",
			dir,
			scheme,
		)
	}
	return nil
}

// RemoveReplica removes the replica of a host, by its id or its address.
func (c *Client) RemoveReplica(ctx context.Context, host string) (r configuration.Replica, err error) {
	s, err := c.State(ctx)
	if err != nil {
		return r, err
	}
	id, _ := cluster.ParseID(host) // id is 0 if host is an address.
	at := slices.IndexFunc(s.Replicas, func(r configuration.Replica) bool {
		hasID := id != 0 && uint64(r.Host) == id
		return hasID || r.Address == cfgd.WithPort(host)
	})
	if at < 0 {
		return r, fault.New(fault.NotFound, "%s has no replica of the configuration", host)
	}
	r = s.Replicas[at]
	_, err = c.Change(ctx, &configuration.Change{RemoveReplica: &r.Host})
	return r, err
}

// RebuildOptions are for Rebuild.
type RebuildOptions struct {
	Dir string // the directory of this host's replica
	// Self describes this host's replica. It is only needed if the directory Dir has no replica, or
	// if the replica's address changes.
	Self configuration.Replica
	// an ostor directory to read, in addition to those that are found in the mounts
	Storage    string
	Incomplete bool // continue although some storages cannot be read
	Password   func() (string, error)
	Warn       func(error)
}

// Rebuild makes a configuration service with one replica, on this host, after most replicas were
// lost. It continues with the newest configuration in the replica and on the mounts.
func Rebuild(ctx context.Context, o RebuildOptions) error {
	published, err := newestPublished(ctx, o.Storage)
	if err != nil {
		return err
	}
	published.Incomplete = o.Incomplete
	// Ask for a password only if the replica has none saved.
	if saved, _ := cfgd.SavedPassword(o.Dir); saved != "" {
		o.Password = func() (string, error) { return saved, nil }
	}
	s, err := cfgd.Rebuild(o.Dir, o.Self, published, o.Password)
	if err == nil {
		err = fsbackend.InheritOwner(o.Dir)
	}
	if err != nil {
		return err
	}

	// Publish the result. If the mounts then name another replica, a concurrent rebuild has won.
	newest, err := daemon.PublishConfiguration(ctx, s)
	switch {
	case newest != nil && newest.Replicas[0] != s.Replicas[0]:
		return fault.New(
			fault.Exists,
			"another host has made the service again at the same time, with the address %s: "+
				"remove %s, and run ostor ctl join here",
			newest.Replicas[0].Address,
			o.Dir,
		)
	case err != nil:
		o.Warn(fmt.Errorf("the configuration is not published yet: %w", err))
	}
	return nil
}

// newestPublished returns the newest configuration on the mounts of this host, and the storages
// that have a readable one. If storage is not empty, it is a further ostor directory to read.
func newestPublished(ctx context.Context, storage string) (p cfgd.Published, err error) {
	mounted, err := daemon.FindStorages(ctx)
	if err != nil {
		return p, err
	}
	if storage != "" {
		m, err := daemon.OpenStorage(storage)
		if err != nil {
			return p, err
		}
		mounted = append(mounted, m)
	}
	for _, m := range mounted {
		fsys, err := fsbackend.NewOS(m.Path)
		if err != nil {
			continue
		}
		s, err := discovery.LoadConfiguration(fsys)
		if err != nil {
			continue // cfgd.Rebuild reports the storages that are missing.
		}
		p.Storages = append(p.Storages, m.URI)
		if p.State == nil || s.Epoch > p.State.Epoch {
			p.State = s
		}
	}
	return p, nil
}
