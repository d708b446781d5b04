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

// An agent relays the newest state of the configuration service to its storage. If no replica is
// known to mount that storage, the agent does so once per relayEvery. Otherwise it does so only
// once per relaySeldom such intervals, in case the last replica that mounts the storage was lost.
const (
	relayEvery  = 30 * time.Second
	relaySeldom = 20
)

// relayJob returns the job that publishes the configuration on the storage of this host when no
// replica of the configuration service mounts it. The job counts its failed calls in failures.
func (e *Env) relayJob(failures *atomic.Int64) worker.Job {
	round := 0
	return worker.Job{Name: "configuration-relay", First: relayEvery,
		Run: worker.Every(relayEvery, func(ctx context.Context) error {
			round++
			s, err := discovery.LoadConfiguration(e.FS)
			if err != nil {
				return nil //nolint:nilerr // a replica or an administrator replaces damaged files
			}
			// Every relaySeldom rounds, ask even if needsRelay is false. The host's id chooses that
			// round, so that the hosts do not all ask at once.
			isRareRound := round%relaySeldom == int(e.Host.ID%relaySeldom)
			if !needsRelay(s, e.Host.ID) && !isRareRound {
				return nil
			}
			err = e.relay(ctx, s)
			if err != nil {
				failures.Add(1)
				e.Log.Info("cannot ask the configuration service, will retry", logkey.Error, err)
			}
			return err
		})}
}

// needsRelay reports whether the host self must copy the configuration to its storage, because no
// replica of the configuration service is on a host that mounts that storage.
func needsRelay(s *configuration.State, self cluster.HostID) bool {
	h, found := s.Host(self)
	return found && !slices.ContainsFunc(s.Replicas, func(r configuration.Replica) bool {
		other, _ := s.Host(r.Host)
		return other.Storage == h.Storage
	})
}

// relay fetches the newest configuration from the replicas that s names, and publishes it on this
// host's storage.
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
	// Try the address that is recorded in the storage first, and then each replica.
	const maxAddressBytes = 1 << 10
	if b, err := fsbackend.ReadFile(e.FS, serviceNameFile, maxAddressBytes); err == nil {
		c.Addresses = append(c.Addresses, cfgd.WithPort(strings.TrimSpace(string(b))))
	}
	for _, r := range s.Replicas {
		c.Addresses = append(c.Addresses, r.Address)
	}
	return c, nil
}
