package hosts

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/text/parse"
)

// Leave plans how this host hands its work to the others, and leaves the cluster of a store.
func Leave(ctx context.Context, o Options) (*Plan, error) {
	s, err := readSiteOfStore(o)
	if err != nil {
		return nil, daemon.AddSentence(err, "If the store is lost, add --lost")
	}
	if (&daemon.Env{Config: s.Settings, Path: s.Dir}).Supervisor() == agent.Kubernetes {
		return nil, refuse("Kubernetes would start this pod again: lower the chart's value cluster.hosts instead")
	}
	if s.member.Address != "" && !parse.SamePath(s.member.Mount, s.Dir) {
		return nil, refuse("this host belongs to the cluster in %s, not to one in %s", s.member.Mount, s.Dir)
	}

	// The cluster knows this host if the host has sent a heartbeat, or if the configuration lists
	// the host, which isPlanned reports. member.Address is empty if the host's own files record no
	// membership.
	lastHeartbeat, err := discovery.LastHeartbeat(s.fs, s.id)
	if err != nil {
		return nil, err
	}
	if lastHeartbeat == 0 && s.member.Address == "" && !s.isPlanned(s.id) {
		s.add("delete what is left of this host's certificate", func(context.Context) error {
			return daemon.RemoveMembership(s.Settings.Local)
		})
		s.note("The cluster did not know this host. If an agent runs here, name its --local-dir.")
		return &s.Plan, nil
	}
	if lastHeartbeat > 0 || s.isPlanned(s.id) {
		if err := s.planHandover(ctx); err != nil {
			return nil, err
		}
	} else {
		s.add("stop the agent", s.stopAgent)
	}
	s.planCleanup(daemon.IsOfCluster(daemon.ConfigurationDir, s.state))
	return &s.Plan, nil
}

// LeaveLost plans how this host forgets its cluster, without contacting the other hosts.
func LeaveLost(o Options) (*Plan, error) {
	// Let readSite inspect the local directory in place of the store. It finds no cluster there,
	// and unlike a lost mount, that directory cannot hang.
	o.Dir = o.Settings.Local
	s, err := readSite(o)
	if err != nil {
		return nil, err
	}
	if s.member.Address == "" && s.replica.Host == 0 {
		return nil, refuse("this host belongs to no cluster")
	}
	s.add("stop the agent", s.stopAgent)
	const ownsReplica = true
	s.planCleanup(ownsReplica)
	s.note("If the cluster still exists, run this on one of its hosts: ostor cluster remove %s", s.id)
	return &s.Plan, nil
}

// planHandover plans the steps by which this host gives its servers to the others and leaves the
// configuration. It removes the replica first, because that is the step that the other hosts can
// refuse.
func (s *site) planHandover(ctx context.Context) error {
	view, err := agent.ReadOverview(ctx, s.fs, time.Now(), daemon.HeartbeatWait)
	if err != nil {
		return err
	}
	if !s.hasSuccessor(&view, s.id) {
		return refuse("no other host can take over, so S3 would stop: start or join one first. To end the cluster " +
			"and keep its store, add --lost")
	}
	if s.isPlanned(s.id) {
		if err := s.checkCanLeave(ctx); err != nil {
			return err
		}
		s.planRemoveReplica(s.id)
	}
	s.add("stop the agent, and wait until other hosts run its servers", func(ctx context.Context) error {
		if err := s.stopAgent(ctx); err != nil {
			return err
		}
		return s.awaitTakeover(ctx, s.id)
	})
	s.planRemoveHost(s.id)
	s.add("remove its heartbeats", func(context.Context) error { return discovery.ForgetHost(s.fs, s.id) })
	return nil
}

// checkCanLeave refuses if the configuration service could not go on without this host.
func (s *site) checkCanLeave(ctx context.Context) error {
	if _, has := s.state.Replica(s.id); has && len(s.state.Replicas) == 1 {
		return refuse("this host has the only replica of the configuration: first run ostor cluster join on " +
			"another host, which then gets one")
	}
	// If this host has no replica, own is empty, and all replicas count as others.
	own, _ := s.state.Replica(s.id)
	others := keep(s.replicaAddresses(), func(address string) bool { return address != own.Address })
	return checkMajority(ctx, others)
}

// planCleanup plans to remove what made this host a member. ownsReplica is true if this host's
// replica belongs to the cluster that it leaves.
//
// The host id is removed too. The other agents still remember the sequence number of that id's last
// heartbeat, and would ignore the lower numbers if the host joined again at once.
func (s *site) planCleanup(ownsReplica bool) {
	isMember := s.member.Address != ""
	isInCluster := isMember || ownsReplica
	if s.replica.Host != 0 && isInCluster {
		s.add("stop "+string(replicaUnit)+", and delete its files", discardReplica)
	}
	s.add("delete this host's identity in the cluster", func(context.Context) error {
		if err := daemon.RemoveHostID(s.Settings.Local); err != nil {
			return err
		}
		if !isInCluster {
			return nil
		}
		if err := errors.Join(os.RemoveAll(config.ClusterFile()), os.RemoveAll(discardedReplica)); err != nil {
			return err
		}
		return daemon.RemoveMembership(s.Settings.Local)
	})
}

// stopAgent stops the agent of this host, even if systemd has not started it.
func (s *site) stopAgent(ctx context.Context) error {
	lock := filepath.Join(s.Settings.Local, daemon.AgentLock)
	// Disable the systemd unit only if it runs this agent: the local directory is that of the
	// installation package, or the unit's process has the agent's lock. Otherwise the unit may
	// belong to another cluster.
	isPackaged := parse.IsBelow(lock, filepath.Dir(daemon.PackagedDir))
	// Without systemd, the property is no number. mainPID is then 0, which matches no process.
	mainPID, _ := strconv.Atoi(agentUnit.property(ctx, "MainPID"))
	isPackagedUnit := isPackaged && agentUnit.isInstalled(ctx)
	if isPackagedUnit || slices.Contains(lockersOf(lock), mainPID) {
		if err := agentUnit.disable(ctx); err != nil {
			return err
		}
	}

	// Stop any process that still has the lock, and wait until the lock is free.
	pids := lockersOf(lock)
	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
		s.note("The agent did not run as %s.service. Make sure that nothing starts it again.", agentUnit)
	}
	return await(ctx, func() error {
		switch now := lockersOf(lock); {
		case len(now) == 0:
			return nil
		// Something other than the processes that got the signal has taken the lock.
		case len(now) == 1 && !slices.Contains(pids, now[0]):
			return refuse("something has started the agent again, as process %d: stop it there", now[0])
		}
		return errors.New("the agent does not stop: does its mount hang?")
	})
}

// lockersOf returns the processes that have a lock on a file. It calls stat only on open files with
// the same base name, because other files can be on a mount that hangs.
func lockersOf(file string) (pids []int) {
	want, err := os.Stat(file)
	if err != nil {
		return nil
	}
	// Errors are ignored below, because processes can exit or close their files during the search.
	links, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range links {
		if target, _ := os.Readlink(link); filepath.Base(target) != filepath.Base(file) {
			continue
		}
		// The fdinfo of a descriptor has a line "lock:" for each lock that it holds.
		details, _ := parse.ReadFile(strings.Replace(link, "/fd/", "/fdinfo/", 1), parse.StateLimit)
		isLocked := strings.Contains(string(details), "lock:")
		if got, err := os.Stat(link); err == nil && os.SameFile(got, want) && isLocked {
			// The link is /proc/PID/fd/N, so the conversion cannot fail.
			pid, _ := strconv.Atoi(strings.Split(link, "/")[2])
			pids = append(pids, pid)
		}
	}
	return pids
}
