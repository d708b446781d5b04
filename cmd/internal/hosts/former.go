package hosts

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// This file deals with a host's past: it may have served a store alone, or have been in a cluster.

// checkOtherCluster refuses a host that another cluster may still need.
func (s *Setup) checkOtherCluster() error {
	// A host without a membership may still have a replica.
	if s.member.Address == "" {
		if s.replica.Host != 0 && s.state != nil && !daemon.IsOfCluster(daemon.ConfigurationDir, s.state) {
			return refuse("this host has a replica of another cluster's configuration. If that cluster does not "+
				"need it, run: systemctl disable --now %s && rm -r %s", replicaUnit, daemon.ConfigurationDir)
		}
		return nil
	}
	// The host belongs to this store's cluster, but knows the store by another path.
	if s.wasAdded() && !parse.SamePath(s.member.Mount, s.Dir) {
		return s.checkIsSameStore()
	}
	// The host belongs to a cluster in another directory. That store may not be lost, but only
	// unmounted, so the operator must decide.
	if !parse.SamePath(s.member.Mount, s.Dir) {
		return refuse("this host belongs to the cluster in %s: run ostor cluster leave first. If that store is lost "+
			"or was restored here, run ostor cluster leave --lost", s.member.Mount)
	}
	// The host's membership names this directory. But if the store there now has another cluster or
	// none, the host's former cluster may still need this host's replica.
	if s.wasAdded() || s.replica.Host == 0 {
		return nil
	}
	return s.checkReplicaIsNeedless()
}

// checkReplicaIsNeedless refuses if the replica on this host also serves other storages than the
// lost store.
func (s *Setup) checkReplicaIsNeedless() error {
	const giveUp = "If that whole cluster is lost, run ostor cluster leave --lost first"
	// ReadState works on a temporary copy of the replica.
	parent, pattern := filepath.Split(replicaCopies)
	scratch, err := os.MkdirTemp(parent, pattern)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	state, err := cfgd.ReadState(daemon.ConfigurationDir, scratch)
	switch {
	case errors.Is(err, fault.NotFound):
		// The replica has no configuration, so nobody needs it.
	case err != nil:
		return refuse("cannot tell whether this host's former cluster needs the replica in %s (%v). %s",
			daemon.ConfigurationDir, err, giveUp)
	case spanStorages(state.Volumes):
		return refuse("this host's cluster has further file systems, which need its replica. To give the restored "+
			"store back to that cluster, run ostor ctl init-storage -n %s -s %s --directory %s, and then ostor "+
			"cluster join. %s", hostOf(s.replica.Address), cli.Quote(filepath.Dir(s.Dir)),
			cli.Quote(filepath.Base(s.Dir)), giveUp)
	}
	return nil
}

// spanStorages reports whether the volumes are on more than one storage.
func spanStorages(volumes []configuration.Volume) bool {
	return slices.ContainsFunc(volumes, func(v configuration.Volume) bool { return v.Storage != volumes[0].Storage })
}

// planEndOfServe plans to disable ostor.service, which would share its directories with the agent.
func (s *Setup) planEndOfServe(ctx context.Context) error {
	runs := serveUnit.runs(ctx)
	isStore := func(word string) bool { return parse.SamePath(word, s.Dir) }
	if runs && !slices.ContainsFunc(strings.Fields(serveUnit.property(ctx, "ExecStart")), isStore) {
		const busy = "ostor.service serves another store on this host: run systemctl stop ostor. "
		// Do not advise copying that store if s.Dir exists, because the copy would overwrite what
		// is there.
		if s.fs != nil {
			return refuse(busy + "That store does not become a part of the cluster")
		}
		return refuse(busy+"To make that store the cluster's, copy it afterwards: cp -aT %s %s", daemon.PackagedDir,
			cli.Quote(s.Dir))
	}
	if runs || serveUnit.isEnabled(ctx) {
		s.add("disable ostor.service, which is for a single host", serveUnit.disable)
	}
	return nil
}

// planEndOfMembership plans to remove this host's former replica and certificate. They are left
// over if its cluster is lost, or has removed this host or its replica.
func (s *Setup) planEndOfMembership() {
	if s.member.Address == "" {
		return
	}
	if s.replica.Host != 0 && !s.keepsReplica() {
		s.add("delete this host's former replica of the configuration", discardReplica)
	}
	if !s.wasAdded() {
		s.add("stop the agent, and delete its former certificate", func(ctx context.Context) error {
			if err := agentUnit.disable(ctx); err != nil {
				return err
			}
			return daemon.RemoveMembership(s.Settings.Local)
		})
	}
}
