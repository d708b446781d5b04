package hosts

import (
	"context"
	"errors"
	"os"
	"time"

	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/mounts"
)

// HostOptions are what the operator has chosen for this host. Setup chooses a value for each empty
// field.
type HostOptions struct {
	Name    string
	Address string // the IP address at which other hosts reach this host
	Listen  string // host:port of the S3 endpoint
	Console string // host:port, or daemon.NoConsole
	// Ask lets the operator choose among several networks. It is nil if nobody is there to answer.
	Ask func([]Network) (Network, error)
}

// Setup is the plan of create or join, and its result.
type Setup struct {
	*site
	HostOptions
	Operator *Operator // set once the plan of ostor cluster create has run

	old, chosen defaults // the content of config.ClusterFile before and after the plan
	// the settings that win over config.ClusterFile, and where they are set
	overrides map[string]string

	hasSystemName bool // Name is the system's host name, and so follows a rename
}

// Join plans how this host joins the cluster of a store.
func Join(ctx context.Context, o Options, w HostOptions) (*Setup, error) {
	found, err := readSite(o)
	if err != nil {
		return nil, err
	}
	s := &Setup{site: found, HostOptions: w}
	if err := daemon.CheckNotMoved(s.Dir); err != nil {
		return nil, err
	}
	if s.state == nil || len(s.state.Hosts) == 0 {
		return nil, refuse("%s has no cluster yet. If its file system is mounted, run this on the first host, and "+
			"wait for its end: ostor cluster create %[1]s%s", cli.Quote(s.Dir), storeBelow(s.Dir))
	}
	if err := s.planHost(ctx); err != nil {
		return nil, err
	}
	if err := s.planJoin(ctx); err != nil {
		return nil, err
	}
	// The check of the key needs name servers, so it is only possible while some agent runs.
	if alive, _ := agent.AnyRuns(s.fs, time.Now()); alive && s.Settings.Key != "" {
		s.add("check that this host has the right cluster key", s.checkKey)
	}
	return s, s.planStart()
}

// planHost checks this host, chooses its address, name and settings, and plans to stop or remove
// all that is in the way.
func (s *Setup) planHost(ctx context.Context) error {
	user, err := checkInstallation(ctx)
	if err != nil {
		return err
	}
	mount := mounts.Judge(s.nearestDir())
	if err := errors.Join(s.checkMount(ctx, user, mount), s.checkSettings(ctx, user), s.checkOtherCluster(),
		s.planEndOfServe(ctx)); err != nil {
		return err
	}
	if err := s.chooseAddress(); err != nil {
		return err
	}
	if err := s.chooseName(); err != nil {
		return err
	}
	if err := s.renumberSettings(); err != nil {
		return err
	}
	if err := s.checkAgentSettings(); err != nil {
		return err
	}
	s.planNewPath()
	s.planEndOfMembership()
	if err := s.chooseSettings(); err != nil {
		return err
	}
	s.chooseForMount(mount)
	return s.checkPortsFree(ctx)
}

// planJoin plans the steps that add this host to an existing configuration.
func (s *Setup) planJoin(ctx context.Context) error {
	if !s.isMember() {
		if err := s.checkNetwork(ctx); err != nil {
			return err
		}
		s.planAddHost(s.client(), "add this host as "+s.Name)
	}
	losesReplica, err := s.planNewIdentity(ctx)
	if err != nil {
		return err
	}

	// Give this host a replica of the configuration, unless it already has one that stays, or the
	// cluster has enough. isNeeded becomes false if other hosts add the missing replicas while the
	// plan runs.
	_, expected := s.state.Replica(s.id)
	isNeeded := true
	switch {
	// The replica exists, and only needs the start that is planned below.
	case s.keepsReplica() && !losesReplica:
	// The configuration already lists a replica for this host, or the cluster has too few replicas.
	case expected || len(s.state.Replicas) < wantedReplicas:
		s.add("add a replica of the configuration", func(ctx context.Context) error {
			self, err := provision.ReplicaHere(s.Settings, s.Address)
			if err != nil {
				return err
			}
			client := s.client()
			client.MaxReplicas = wantedReplicas
			_, err = client.Join(ctx, self)
			// TooLarge means that the cluster has reached MaxReplicas.
			if errors.Is(err, fault.TooLarge) {
				isNeeded = false
				s.note("This host has no replica, because other hosts have added theirs meanwhile.")
				return os.RemoveAll(daemon.ConfigurationDir)
			}
			return err
		})
	default:
		return nil
	}
	s.add("start "+string(replicaUnit), func(ctx context.Context) error {
		if !isNeeded {
			return nil
		}
		if err := startReplica(ctx); err != nil {
			return err
		}
		// Wait until all replicas have a vote, but only for a while. If the join of another host
		// was interrupted, its replica may lack a vote for a long time.
		const longestWait = 30 * time.Second
		end := time.Now().Add(longestWait)
		return s.awaitVoters(ctx, func(voters, all int) bool { return voters >= all || time.Now().After(end) })
	})
	return nil
}

// startReplica starts this host's replica of the configuration service, now and at each boot.
func startReplica(ctx context.Context) error {
	// Give the replica's files to the owner of their parent directory. Root has created them, and
	// may have been killed before it changed their owner.
	if err := fsbackend.InheritOwner(daemon.ConfigurationDir); err != nil {
		return err
	}
	return replicaUnit.enable(ctx)
}

// planAddHost plans the step, shown as text, that registers this host in the configuration and
// gives it a certificate.
func (s *Setup) planAddHost(client *provision.Client, text string) {
	s.add(text, func(ctx context.Context) error {
		if err := agentUnit.stop(ctx); err != nil {
			return err
		}
		h, err := client.AddHost(ctx, s.Settings, s.newHost())
		if err != nil {
			return err
		}
		s.id = h.ID
		// If the store still gives this host's former address as the address of the configuration
		// service, update that file.
		if s.hasNewAddress() {
			if err := s.renameService(hostOf(s.member.Address)); err != nil {
				return err
			}
		}
		// Complete the settings again, so that they include the new certificate.
		const usesLocalDir = true
		return s.Settings.Complete(usesLocalDir)
	})
}
