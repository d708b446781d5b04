package daemon

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// An agent asks the configuration service for its newest state. It asks often when no replica is
// known to mount the storage, and else in case the last one was lost.
const (
	relayEvery  = 30 * time.Second
	relaySeldom = 20 // times relayEvery
)

// relayJob publishes the configuration on the storage of this host when no replica of the
// configuration service mounts it. It counts failed calls.
func (e *Env) relayJob(failures *atomic.Int64) worker.Job {
	n := 0
	return worker.Job{Name: "configuration-relay", First: relayEvery,
		Run: worker.Every(relayEvery, func(ctx context.Context) error {
			n++
			s, err := discovery.LoadConfiguration(e.FS)
			due := err == nil && (needsRelay(s, e.Host.ID) || n%relaySeldom == int(e.Host.ID%relaySeldom))
			if !due {
				return nil // also with damaged files: a replica or an administrator writes new ones
			}
			err = e.relay(ctx, s)
			if err != nil {
				failures.Add(1)
				e.Log.Info("cannot ask the configuration service, will retry", logkey.Error, err)
			}
			return err
		})}
}

// needsRelay reports whether no replica is on a host that mounts the storage of this host.
func needsRelay(s *configuration.State, self cluster.HostID) bool {
	h, found := s.Host(self)
	return found && !slices.ContainsFunc(s.Replicas, func(r configuration.Replica) bool {
		other, _ := s.Host(r.Host)
		return other.Storage == h.Storage
	})
}

func (e *Env) relay(ctx context.Context, s *configuration.State) error {
	c, err := e.configurationClient(s)
	if err != nil || c == nil {
		return err
	}
	newest, err := c.State(ctx)
	if err == nil {
		_, err = discovery.PublishConfiguration(e.FS, newest)
	}
	return err
}

// configurationClient returns a client for the configuration service, nil if this host was not
// added to the cluster.
func (e *Env) configurationClient(s *configuration.State) (*cfgd.Client, error) {
	security, err := MemberTLS(e.Config.Local)
	if err != nil || security == nil {
		return nil, err
	}
	c := &cfgd.Client{Security: security}
	if b, err := fsbackend.ReadFile(e.FS, serviceNameFile, 1<<10); err == nil {
		c.Addresses = append(c.Addresses, cfgd.WithPort(strings.TrimSpace(string(b))))
	}
	for _, r := range s.Replicas {
		c.Addresses = append(c.Addresses, r.Address)
	}
	return c, nil
}
