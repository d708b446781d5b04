package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Wishes are what the operator has chosen for this host. Setup chooses the empty ones.
type Wishes struct {
	Name    string
	Address string // the IP address for other hosts
	Listen  string // host:port of S3
	Console string // host:port, or daemon.NoConsole
	// Ask lets the operator choose among several networks. nil = nobody is there.
	Ask func([]Network) (Network, error)
}

// Setup is the plan of create or join, and its result.
type Setup struct {
	*site
	Wishes
	Operator *Operator // after the plan of create has run
}

// Join plans how this host joins the cluster of a store.
func Join(ctx context.Context, o Options, w Wishes) (*Setup, error) {
	found, err := look(o)
	if err != nil {
		return nil, err
	}
	s := &Setup{site: found, Wishes: w}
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
	return s, s.planStart()
}

// planHost checks this host, makes its choices, and plans the end of all that is in the way.
func (s *Setup) planHost(ctx context.Context) error {
	user, err := checkInstallation(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(s.checkMount(ctx, user), s.checkSettings(ctx, user), s.checkOtherCluster(),
		s.planEndOfServe(ctx)); err != nil {
		return err
	}
	if err := s.chooseAddress(); err != nil {
		return err
	}
	if err := s.chooseName(); err != nil {
		return err
	}
	s.planEndOfMembership()
	if err := s.planSettings(); err != nil {
		return err
	}
	return s.checkPortsFree(ctx)
}

// checkOtherCluster refuses a host that another cluster may still need.
func (s *Setup) checkOtherCluster() error {
	if s.member.Address == "" {
		if s.replica.Host != 0 && s.state != nil && !daemon.IsOfCluster(daemon.ConfigurationDir, s.state) {
			return refuse("this host has a replica of another cluster's configuration. If that cluster does not "+
				"need it, run: systemctl disable --now %s && rm -r %s", replicaUnit, daemon.ConfigurationDir)
		}
		return nil
	}
	isRestoredElsewhere := func() bool {
		return !s.wasAdded() && daemon.IsStore(s.Dir) == nil &&
			errors.Is(daemon.IsStore(s.member.Mount), fault.NotFound)
	}
	if parse.SamePath(s.member.Mount, s.Dir) || isRestoredElsewhere() {
		return nil
	}
	return refuse("this host belongs to the cluster in %s: run ostor cluster leave first. If that store is lost or "+
		"has moved, add --lost", s.member.Mount)
}

// planEndOfServe plans to disable ostor.service. It shares its directories with the agent.
func (s *Setup) planEndOfServe(ctx context.Context) error {
	runs := serveUnit.runs(ctx)
	isStore := func(word string) bool { return parse.SamePath(word, s.Dir) }
	if runs && !slices.ContainsFunc(strings.Fields(serveUnit.property(ctx, "ExecStart")), isStore) {
		return refuse("ostor.service serves another store on this host: run systemctl stop ostor. To make that "+
			"store the cluster's, copy it afterwards: cp -aT %s %s", daemon.PackagedDir, cli.Quote(s.Dir))
	}
	if runs || serveUnit.isEnabled(ctx) {
		s.add("disable ostor.service, which is for a single host", serveUnit.disable)
	}
	return nil
}

// planEndOfMembership plans to remove what is left of a cluster that is lost, or that has removed
// this host or its replica.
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

// chooseName sets the name of this host, and makes sure that the cluster can tell it from others.
func (s *Setup) chooseName() error {
	system, err := os.Hostname()
	if err != nil {
		return err
	}
	if s.isMember() && s.Name != "" && s.Name != s.member.Name {
		return refuse("this host has joined as %s: to rename it, run ostor cluster leave first", s.member.Name)
	}
	s.Name = cmp.Or(s.Name, s.member.Name, system)
	if len(s.Name) > discovery.MaxHostBytes ||
		strings.ContainsFunc(s.Name, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return refuse("%.50q is no name for a host: give --hostname one in ASCII, without spaces", s.Name)
	}
	if s.state == nil {
		return nil
	}
	for _, h := range s.state.Hosts {
		switch sameAddress := hostOf(h.Address) == s.Address; {
		case h.ID == s.id && !sameAddress:
			return refuse("this host has the identity of %s at %s. If it is a clone of that host, delete %s here",
				h.Name, hostOf(h.Address), s.Settings.Local)
		case h.ID != s.id && (sameAddress || h.Name == s.Name):
			return refuse("the cluster has a host %s at %s already. If this host replaces it, run "+
				"ostor cluster remove %s %[1]s. Otherwise choose another --hostname or --address",
				h.Name, hostOf(h.Address), cli.Quote(s.Dir))
		}
	}
	return nil
}

// planJoin plans the steps that enter this host into a configuration which exists.
func (s *Setup) planJoin(ctx context.Context) error {
	if !s.isMember() {
		if err := s.checkNetwork(ctx); err != nil {
			return err
		}
		s.planAddHost(s.client())
	}
	_, expected := s.state.Replica(s.id)
	switch {
	case s.keepsReplica():
	case expected || len(s.state.Replicas) < wantedReplicas:
		s.add("add a replica of the configuration", func(ctx context.Context) error {
			self, err := provision.ReplicaHere(s.Settings, s.Address)
			if err != nil {
				return err
			}
			_, err = s.client().Join(ctx, self)
			return err
		})
	default:
		return nil
	}
	s.add("start "+string(replicaUnit), func(ctx context.Context) error {
		if err := startReplica(ctx); err != nil {
			return err
		}
		// Another replica may lack its vote for long, if the join of its host was interrupted.
		end := time.Now().Add(30 * time.Second)
		return s.awaitVoters(ctx, func(voters, all int) bool { return voters >= all || time.Now().After(end) })
	})
	return nil
}

func startReplica(ctx context.Context) error {
	if err := fsbackend.InheritOwner(daemon.ConfigurationDir); err != nil { // its maker may have been killed
		return err
	}
	return replicaUnit.enable(ctx)
}

func (s *Setup) planAddHost(client *provision.Client) {
	s.add("add this host as "+s.Name, func(ctx context.Context) error {
		if err := agentUnit.disableIfRuns(ctx); err != nil {
			return err
		}
		h, err := client.AddHost(ctx, s.Settings, provision.NewHost{Name: s.Name, Address: s.Address, Storage: s.Dir,
			Roles: []string{configuration.RoleObject}})
		if err != nil {
			return err
		}
		s.id = h.ID
		return s.Settings.Complete(true) // finds the new certificate
	})
}

// planStart plans the gateway, and the start of the agent.
func (s *Setup) planStart() error {
	gateways := s.gateways()
	if !slices.ContainsFunc(gateways, func(g configuration.Gateway) bool { return g.Address == s.Listen }) {
		if len(gateways) > 1 {
			return refuse("this host has several gateways: change them with ostor ctl add-s3gw and remove-s3gw")
		}
		for _, g := range gateways {
			s.add("remove the S3 gateway on "+g.Address, func(ctx context.Context) error {
				return s.change(ctx, &configuration.Change{RemoveGateway: &g.ID}, fault.NotFound)
			})
		}
		if !slices.Contains(s.Settings.Gateways, s.Listen) {
			s.add("add an S3 gateway", s.addGateway)
		}
	}
	s.add("start "+string(agentUnit)+", and wait for S3", func(ctx context.Context) error {
		if err := agentUnit.enable(ctx); err != nil {
			return err
		}
		return await(ctx, func() error { return s.checkServes(ctx) })
	})
	return nil
}

// gateways returns the gateways that the configuration has for this host.
func (s *Setup) gateways() []configuration.Gateway {
	if s.state == nil {
		return nil
	}
	return keep(s.state.Gateways, func(g configuration.Gateway) bool { return g.Host == s.id })
}

func (s *Setup) addGateway(ctx context.Context) error {
	v, err := daemon.GatewayVolume(s.fs, s.Settings.Volume)
	if err != nil {
		return err
	}
	g := &configuration.Gateway{Host: s.id, Address: s.Listen, Volume: v.ID}
	return s.change(ctx, &configuration.Change{AddGateway: g}, fault.Exists)
}

// checkServes returns nil when the gateway of this host and all servers work.
func (s *Setup) checkServes(ctx context.Context) error {
	const seeLog = "see journalctl -u " + agentUnit
	if agentUnit.property(ctx, "ActiveState") == "failed" {
		return refuse("the agent has ended: %s", seeLog)
	}
	o, err := agent.ReadOverview(ctx, s.fs, time.Now(), daemon.HeartbeatWait)
	if err != nil {
		return err
	}
	hasGateway := false
	for _, r := range o.Services {
		isGateway := r.Service.Type() == cluster.TypeGateway
		switch {
		case isGateway && r.Host != s.id:
		case r.Status == agent.StatusActive:
			hasGateway = hasGateway || isGateway
		case r.Status == agent.StatusFailed && r.Host == s.id:
			return refuse("service %s does not start: %s", r.Service, seeLog)
		default:
			return fmt.Errorf("service %s is %s: run ostor status, and %s", r.Service, r.Status, seeLog)
		}
	}
	if !hasGateway || len(cfgd.Unreachable(ctx, []string{s.reachable(s.Listen)})) > 0 {
		return fmt.Errorf("the gateway does not answer: %s", seeLog)
	}
	return nil
}

// URL returns how clients reach Listen or Console. It returns "" for daemon.NoConsole.
func (s *Setup) URL(address string) string {
	switch {
	case address == daemon.NoConsole:
		return ""
	case s.Settings.HTTPSCert != "":
		return "https://" + s.reachable(address)
	}
	return "http://" + s.reachable(address)
}

// reachable puts the address of this host in the place of "all addresses".
func (s *Setup) reachable(address string) string {
	if _, port, _ := net.SplitHostPort(address); isWildcard(address) {
		return net.JoinHostPort(s.Address, port)
	}
	return address
}
