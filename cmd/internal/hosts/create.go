package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// The default numbers of servers in a new store. Each of three hosts gets a third of them.
const (
	DefaultNames   = 3
	DefaultObjects = 6
)

// NewStore describes the store that Create makes if there is none. Empty fields get defaults.
type NewStore struct {
	Names, Objects int
	Attributes     string // attributes for the file system, from --vstorage-attr
}

// Create plans a cluster with this host, on a new store or on one that exists. With
// Settings.Takeover, it replaces a cluster whose hosts are all gone.
func Create(ctx context.Context, o Options, w HostOptions, n NewStore) (*Setup, error) {
	found, err := readSite(o)
	if err != nil {
		return nil, err
	}
	s := &Setup{site: found, HostOptions: w}

	// Check the directory and this host, and choose the settings.
	if err := s.checkDirectory(); err != nil {
		return nil, err
	}
	if err := s.planEndOfCluster(ctx); err != nil {
		return nil, err
	}
	if err := s.planHost(ctx); err != nil {
		return nil, err
	}
	isNew, err := s.chooseServers(ctx, n)
	if err != nil {
		return nil, err
	}
	// If an earlier attempt has already added this host, what remains is the same as for a join.
	if s.state != nil && s.wasAdded() {
		err = s.planJoin(ctx)
	} else {
		err = s.planFirstHost(ctx, isNew, n.Attributes)
	}
	if err != nil {
		return nil, err
	}
	if err := s.planStart(); err != nil {
		return nil, err
	}
	s.add("find or create the operator's account", s.findOperator)
	return s, nil
}

// checkDirectory refuses a directory that should not become the store of a cluster. s.fs is nil if
// the directory does not exist yet.
func (s *Setup) checkDirectory() error {
	if err := daemon.CheckNotMoved(s.Dir); err != nil {
		return err
	}
	if s.fs != nil {
		if unfinished, _ := fsbackend.Exists(s.fs, discovery.UnfinishedRestore); unfinished {
			return refuse("the restore into %s is not finished: wait for ostor restore, or repeat it", s.Dir)
		}
		const allowBucketDirs = false
		if err := s.Settings.CheckContent(s.Dir, allowBucketDirs); err != nil {
			return fmt.Errorf("%w%s", err, storeBelow(s.Dir))
		}
	}

	// The remaining checks guard against a file system that is not mounted. They are needless if
	// the operator has given --new, or if the directory has a cluster's configuration.
	if s.Settings.New || s.state != nil {
		return nil
	}
	if !daemon.OnOwnMount(s.Dir) {
		return refuse("%s is on the root file system of this host: mount the cluster file system, and name a "+
			"directory on it. If the other hosts do share this directory, add --new", s.Dir)
	}
	// This host is a member of a cluster in the same directory, but the directory has no store.
	if s.member.Address != "" && parse.SamePath(s.member.Mount, s.Dir) && daemon.IsStore(s.Dir) != nil {
		return refuse("the store of this host's cluster is gone from %s: mount its file system, or run ostor "+
			"restore. To begin again with an empty store, add --new", s.Dir)
	}
	return daemon.CheckMount(s.Settings, s.Dir)
}

// storeBelow returns a hint if dir seems to be the mount point, with the store below it. Otherwise
// it returns "".
func storeBelow(dir string) string {
	if below := filepath.Join(dir, "ostor"); daemon.IsStore(below) == nil {
		return "\nDid you mean " + cli.Quote(below) + "?"
	}
	return ""
}

// planEndOfCluster refuses a store that already has another cluster. With Takeover, it plans to
// remove the configuration of a cluster that does not answer.
func (s *Setup) planEndOfCluster(ctx context.Context) error {
	// isOwn is true if the store's cluster is the one to which this host already belongs.
	isOwn := s.keepsReplica() || s.isMember()
	if s.state == nil {
		return nil
	}
	if isOwn && !s.Settings.Takeover {
		return nil
	}
	client, err := provision.ConnectByStore(s.Dir)
	if err != nil {
		return err
	}
	replicas := client.Addresses
	// Check whether a replica of the store's cluster is alive. Any answer counts, even a refusal,
	// which may mean that a replica of another cluster listens at that address.
	answers := func(address string) bool {
		return !errors.Is(cfgd.Ping(ctx, address, client.Security), fault.Unavailable)
	}
	if slices.ContainsFunc(replicas, answers) {
		if isOwn {
			return nil
		}
		return refuse("%s has a cluster already. To add this host, run: ostor cluster join %[1]s", cli.Quote(s.Dir))
	}
	if !s.Settings.Takeover {
		return refuse("%s has a cluster already, whose configuration service does not answer at %s. Start it, and "+
			"run ostor cluster join. If these hosts are gone for good, add --takeover",
			s.Dir, strings.Join(replicas, ", "))
	}
	// Plan the rest as for a store without a cluster.
	s.state = nil
	s.add("remove the configuration of the lost cluster", func(context.Context) error {
		return discovery.RemoveConfiguration(s.fs)
	})
	return nil
}

// chooseServers sets the numbers of servers, and reports whether the store has none yet.
func (s *Setup) chooseServers(ctx context.Context, n NewStore) (isNew bool, err error) {
	describe := func(names, objects int) string {
		return parse.FormatCount(names, "name server") + " and " + parse.FormatCount(objects, "object server")
	}
	var v discovery.Volume
	if s.fs != nil {
		const firstVolume = ""
		v, err = daemon.GatewayVolume(s.fs, firstVolume)
		if unlessMissing(err) != nil {
			return false, err
		}
	}

	// A store without a volume is new. Check that its file system accepts the attributes.
	if v.ID == 0 {
		s.Settings.Names = cmp.Or(n.Names, DefaultNames)
		s.Settings.Objects = cmp.Or(n.Objects, DefaultObjects)
		s.choose("servers", describe(s.Settings.Names, s.Settings.Objects), "--ns, --os")
		_, err = daemon.AttributesFor(ctx, s.nearestDir(), n.Attributes)
		return true, err
	}

	// An existing store keeps its servers and attributes.
	names := len(v.Names)
	objects := len(v.Objects())
	s.choose("servers", describe(names, objects), "the store keeps its servers, data and keys")
	switch {
	// The flags ask for other numbers of servers than the store has.
	case n.Names != 0 && n.Names != names, n.Objects != 0 && n.Objects != objects:
		s.note("The numbers of servers apply only to a new store. Add servers with ostor ctl add-services.")
	case objects < wantedReplicas && n.Objects == 0:
		s.note("The store has too few servers to use three hosts. When they have joined, run:\n"+
			"  ostor ctl add-services --ns-count %d --os-count %d", max(DefaultNames-names, 0), DefaultObjects-objects)
	}
	// Refuse --vstorage-attr for a store without attributes. For a store that has some, the flag
	// has no effect.
	if has, _ := discovery.AttributesOf(s.fs, v.Names[0]); has == "" && n.Attributes != "" {
		return false, refuse("--vstorage-attr applies only to a new store: leave it out, and run ostor ctl " +
			"cfg-storage afterwards")
	}
	if err := s.checkKeyFiles(); err != nil {
		return false, err
	}
	// Refuse a store whose restore has not finished.
	return false, discovery.CheckRestored(s.fs, v.ID)
}

// planFirstHost plans the steps that create the cluster's configuration and make this host its
// first member. If isNew, they also create the store, with these attributes for the file system.
func (s *Setup) planFirstHost(ctx context.Context, isNew bool, attributes string) error {
	if !isNew {
		if err := s.checkStopped(ctx); err != nil {
			return err
		}
	}
	// Clients normally log in to a replica by creating a file in the store. The replica can check
	// that only once this host is a member. So this client uses the replica's saved password, and
	// fails instead of asking for one.
	client := &provision.Client{Address: s.Address, Dir: daemon.ConfigurationDir, Warn: s.Warn,
		Password: func(string) (string, error) { return "", errTypedPassword }}
	// If this host has a replica but is no member, an interrupted attempt has left that replica.
	// Use it again, provided that its password is saved.
	if s.replica.Host == 0 || s.member.Address != "" {
		s.add("create the configuration", func(context.Context) error {
			self, err := provision.ReplicaHere(s.Settings, s.Address)
			if err != nil {
				return err
			}
			// Without a function for the password, Create generates one.
			return provision.Create(daemon.ConfigurationDir, self, nil)
		})
	} else if saved, err := cfgd.SavedPassword(daemon.ConfigurationDir); saved == "" {
		return cmp.Or(err, errTypedPassword)
	}
	s.add("start "+string(replicaUnit), startReplica)
	if isNew {
		s.add("create the store", func(ctx context.Context) error {
			if err := s.claimStore(ctx, client); err != nil {
				return err
			}
			_, err := client.AddVolume(ctx, s.Settings, s.Dir, attributes)
			return err
		})
	} else {
		s.add("give the store to the user ostor and to the cluster", func(ctx context.Context) error {
			return s.claimStore(ctx, client)
		})
	}
	s.planAddHost(client, "add this host as "+s.Name)
	return nil
}

var errTypedPassword = refuse("ostor ctl has begun a cluster on this host. Continue with ostor ctl init-storage, or "+
	"give that cluster up: systemctl disable --now %s && rm -r %s", replicaUnit, daemon.ConfigurationDir)

// checkStopped refuses a store that is in use by processes which the plan does not stop.
func (s *Setup) checkStopped(ctx context.Context) error {
	o, err := agent.ReadOverview(ctx, s.fs, time.Now(), daemon.HeartbeatWait)
	if err != nil {
		return err
	}

	// Look for agents. This host's own agent is no obstacle, because the plan stops it.
	var busy []error
	for _, h := range o.HostRows {
		if h.Host == s.id && agentUnit.runs(ctx) {
			continue
		}
		alive, err := s.isAlive(ctx, h)
		if err != nil {
			return err
		}
		if alive {
			busy = append(busy, refuse("an agent uses the store on %s: run systemctl stop %s there. "+
				"That host can join afterwards", h.Name, agentUnit))
		}
	}
	// Stop checking if this host's ostor.service runs. The checks below would only find that
	// server, and the plan stops it too.
	if len(busy) > 0 || serveUnit.runs(ctx) {
		return errors.Join(busy...)
	}

	// Look for servers that run without an agent.
	if o.Unmanaged > 0 {
		return refuse("ostor serve uses %s: stop it first", s.Dir)
	}
	for _, r := range o.Services {
		if r.Status == agent.StatusManual && r.Host != s.id && !s.Settings.Takeover {
			return refuse("ostor serve of another host or user has not released %s: stop it first. If it has "+
				"crashed, add --takeover", s.Dir)
		}
	}
	return nil
}

// claimStore registers the directory as a storage of the new cluster. It publishes the
// configuration there before AddStorage writes the storage's name into the directory. Otherwise the
// surviving replicas of a lost cluster could recognise that name, and publish their configuration
// first.
func (s *Setup) claimStore(ctx context.Context, client *provision.Client) error {
	state, err := client.State(ctx)
	if err != nil {
		return err
	}
	if err := daemon.MakeDir(s.Dir); err != nil {
		return err
	}
	if err := daemon.GiveToServices(s.Dir); err != nil {
		return err
	}
	s.fs, err = fsbackend.NewOS(s.Dir)
	if err != nil {
		return err
	}
	claim := func() error {
		_, err := discovery.PublishConfiguration(s.fs, state)
		if errors.Is(err, fault.Exists) {
			return errors.Join(refuse("another host has just made a cluster there: run ostor cluster join %s",
				cli.Quote(s.Dir)), discardReplica(ctx))
		}
		return err
	}
	if err := claim(); err != nil {
		return err
	}
	const defaultName = ""
	if _, _, err := client.AddStorage(ctx, s.Dir, defaultName); err != nil {
		return err
	}
	// Publish the configuration again. Another host may have read the first file while it was half
	// written, taken it for damaged, and published its own configuration.
	return claim()
}
