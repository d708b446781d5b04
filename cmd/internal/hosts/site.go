package hosts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Options are what all commands need.
type Options struct {
	Dir      string        // the directory of the store
	Settings daemon.Config // the settings of this host
	Warn     func(error)
}

// wantedReplicas is how many hosts get a replica of the configuration, so that one may fail.
const wantedReplicas = 3

// site is this host and a store, as a command has found them.
type site struct {
	Options
	Plan
	fs      fsbackend.FS          // nil while Dir does not exist
	state   *configuration.State  // the configuration in the store, or nil if there is none
	id      cluster.HostID        // 0 if this host has no id yet
	member  daemon.Membership     // this host's membership, if any; it may be in another cluster
	replica configuration.Replica // this host's replica, if any; it may belong to another cluster
}

// readSite reads the state of this host and of the store. It changes nothing.
func readSite(o Options) (s *site, err error) {
	s = &site{Options: o}
	s.Dir, err = filepath.Abs(o.Dir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(s.Dir); !errors.Is(err, fs.ErrNotExist) {
		s.fs, err = fsbackend.NewOS(s.Dir)
		if err != nil {
			return nil, err
		}
		s.state, err = discovery.LoadConfiguration(s.fs)
		// Ignore a corrupt configuration in a takeover, which replaces it. Also ignore it if the
		// directory is not registered as a storage yet: a kill has then torn the very first
		// configuration.
		_, storageErr := daemon.OpenStorage(s.Dir)
		mayReplace := errors.Is(storageErr, fault.NotFound) || o.Settings.Takeover
		isDisposable := errors.Is(err, fault.Corrupt) && mayReplace
		if unlessMissing(err) != nil && !isDisposable {
			return nil, err
		}
	}

	// Read this host's id, membership and replica. Each of them may be missing.
	s.id, err = daemon.ReadHostID(o.Settings.Local)
	if err != nil {
		return nil, err
	}
	s.member, err = daemon.ReadMembership(o.Settings.Local)
	if unlessMissing(err) != nil {
		return nil, err
	}
	s.replica, err = cfgd.ReadReplica(daemon.ConfigurationDir)
	if errors.Is(err, fs.ErrPermission) {
		// The replica is unreadable, so it is of a cluster that another Unix user runs.
		return s, nil
	}
	return s, unlessMissing(err)
}

// unlessMissing returns nil if err is fault.NotFound, and otherwise err.
func unlessMissing(err error) error {
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// wasAdded reports whether this host was added to the store's cluster, even if it has been removed
// since.
func (s *site) wasAdded() bool {
	return s.member.Address != "" && daemon.IsOfCluster(s.Settings.Local, s.state)
}

// isMember reports whether this host belongs to the store's cluster.
func (s *site) isMember() bool {
	if !s.wasAdded() {
		return false
	}
	_, found := s.state.Host(s.id)
	return found
}

// keepsReplica reports whether this host has one of the replicas of the store's cluster.
func (s *site) keepsReplica() bool {
	if s.replica.Host == 0 || !daemon.IsOfCluster(daemon.ConfigurationDir, s.state) {
		return false
	}
	_, found := s.state.Replica(s.replica.Host)
	return found
}

// client returns a client for the configuration service of the store.
func (s *site) client() *provision.Client {
	return &provision.Client{Store: s.Dir, Dir: daemon.ConfigurationDir, Warn: s.Warn}
}

// change changes the cluster's configuration. The parameter "done" is the kind of error that means
// "already made", such as fault.Exists. It counts as success, because an earlier attempt may have
// made the change without publishing it.
func (s *site) change(ctx context.Context, c *configuration.Change, done fault.Kind) error {
	if _, err := s.client().Change(ctx, c); !errors.Is(err, done) {
		return err
	}
	return nil
}

// awaitVoters waits until isRight returns true. isRight gets the number of replicas that have a
// vote in the Raft group, and the number of all replicas. Until then, it is not safe to stop a
// replica.
func (s *site) awaitVoters(ctx context.Context, isRight func(voters, replicas int) bool) error {
	return await(ctx, func() error {
		client, err := provision.ConnectByStore(s.Dir)
		if err != nil {
			return err
		}
		voters, err := client.Voters(ctx)
		if err == nil && !isRight(voters, len(client.Addresses)) {
			return fmt.Errorf("the configuration has %d replicas, and %d have a vote: see ostor status",
				len(client.Addresses), voters)
		}
		return err
	})
}

// discardedReplica is where the files of a replica wait for their removal.
const discardedReplica = daemon.ConfigurationDir + ".discarded"

// replicaCopies matches the temporary copies from which commands read a replica. A killed command
// can leave one behind. Root writes them, so they must not be below a directory of the user ostor.
const replicaCopies = "/var/lib/.ostor-replica-*"

// discardReplica stops the replica of this host, and deletes it with the secrets in it. It renames
// the directory first, so that a kill cannot leave half a replica.
func discardReplica(ctx context.Context) error {
	if err := replicaUnit.disable(ctx); err != nil {
		return err
	}
	copies, _ := filepath.Glob(replicaCopies) // Only a malformed pattern causes an error.
	for _, dir := range append(copies, discardedReplica) {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	if err := os.Rename(daemon.ConfigurationDir, discardedReplica); err != nil {
		return err
	}
	return os.RemoveAll(discardedReplica)
}
