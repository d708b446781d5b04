package daemon

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/clusterkey"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
	"ostor/nameserver/namerpc"
	"ostor/objserver"
	"ostor/objserver/objrpc"
)

// ConfigurationDir is the default directory of a replica of the configuration service.
const ConfigurationDir = "/var/lib/ostor/configuration"

// KeyFile is the file of the cluster key on the mount, unless --cluster-key names another file.
const KeyFile = clusterkey.FirstFile

// InitVolume creates a volume with the directories of its services. It creates the cluster key if
// there is none. The volume and its services get ids that are not in taken.
func InitVolume(fs fsbackend.FS, c Config, taken ...cluster.ServiceID) (discovery.Volume, error) {
	return InitVolumeWith(fs, c, discovery.VolumeSpec{Taken: taken})
}

// InitVolumeWith is InitVolume with a complete specification of the volume. Only the numbers of
// servers come from c.
func InitVolumeWith(fs fsbackend.FS, c Config, spec discovery.VolumeSpec) (discovery.Volume, error) {
	if err := makeDirs(fs, "control", "volumes", "services"); err != nil {
		return discovery.Volume{}, err
	}
	// Refuse if the file that describes a volume is damaged, and has a rescued copy. The store then
	// seems to have no volume, and a new volume would hide the old one.
	if err := refuseIfRescued(fs, "volumes/"); err != nil {
		return discovery.Volume{}, err
	}
	if spec.Once {
		// If a volume exists, return it before a key is created. That volume has had a key, and a
		// new key would only hide that the old one is lost.
		if v, err := GatewayVolume(fs, ""); !errors.Is(err, fault.NotFound) {
			return v, err
		}
	}
	if err := c.keyStore(fs).Init(spec.Once); err != nil {
		return discovery.Volume{}, err
	}
	spec.Names = c.Names
	spec.Objects = c.Objects
	return discovery.CreateVolume(fs, spec)
}

// FindVolume returns the volume that has the given id, or the only volume if id is "".
func FindVolume(fs fsbackend.FS, id string) (discovery.Volume, error) {
	if id != "" {
		n, err := cluster.ParseID(id)
		if err != nil {
			return discovery.Volume{}, err
		}
		return discovery.LoadVolume(fs, cluster.ServiceID(n))
	}
	all, err := discovery.Volumes(fs)
	if err != nil {
		return discovery.Volume{}, err
	}
	switch len(all) {
	case 1:
		return discovery.LoadVolume(fs, all[0])
	case 0:
		return discovery.Volume{}, fault.New(fault.NotFound,
			"there is no volume: make one with ostor init, or start ostor serve, which makes one")
	}
	ids := make([]string, len(all))
	for i, v := range all {
		ids[i] = v.String()
	}
	return discovery.Volume{}, fault.New(fault.Invalid,
		"there are %d volumes, choose one with --volume: %s", len(all), strings.Join(ids, ", "))
}

// GatewayVolume returns the volume that has the given id, or the first volume if id is "". In this
// way, a gateway without --volume keeps serving the same volume after a second one was created.
func GatewayVolume(fs fsbackend.FS, id string) (discovery.Volume, error) {
	if all, err := discovery.Volumes(fs); id == "" && err == nil && len(all) > 1 {
		return discovery.LoadVolume(fs, all[0])
	}
	return FindVolume(fs, id)
}

// A service that stays silent for these times counts as unavailable. Requests for it are then held,
// or get 503.
const (
	dialTimeout = 2 * time.Second
	// serviceTimeout limits the wait for the first byte of a server's reply, and the wait between
	// two pieces of data.
	serviceTimeout = 5 * time.Second
)

// Topology finds the services of a volume through its directories and calls them over RPC. Add the
// servers of this process with SetLocalName and SetLocalObject.
func (e *Env) Topology(v discovery.Volume) (*discovery.Topology, error) {
	const relaxed = false
	return e.topology(v, relaxed)
}

// ServerTopology is Topology for a process with one name server or object server. It polls the
// mount less often, because a cluster has many such processes.
func (e *Env) ServerTopology(v discovery.Volume) (*discovery.Topology, error) {
	const relaxed = true
	return e.topology(v, relaxed)
}

// topology implements Topology, or ServerTopology if relaxed is true.
func (e *Env) topology(v discovery.Volume, relaxed bool) (*discovery.Topology, error) {
	security, err := e.Config.TLS()
	if err != nil {
		return nil, err
	}
	options := func(o discovery.Owner, id cluster.ServiceID) rpc.ClientOptions {
		return rpc.ClientOptions{
			Service: uint64(id), Generation: uint64(o.Generation), TLS: security,
			DialTimeout: dialTimeout, ReplyTimeout: serviceTimeout, IOTimeout: serviceTimeout,
			StreamTimeout: serviceTimeout, OpName: wire.OpName}
	}
	near := objserver.NewNeighboursWith(e.FS, e.bufferBytes(), e.reads)
	opts := discovery.Options{FS: e.FS, Volume: v.ID, Logger: e.Log, Relaxed: relaxed,
		DialName: func(ctx context.Context, o discovery.Owner, id cluster.ServiceID) (wire.Caller, error) {
			return dialCheapest(ctx, e, o, options(o, id), namerpc.Dial)
		},
		DialObject: func(ctx context.Context, o discovery.Owner, id cluster.ServiceID) (cluster.ObjectServer, error) {
			c, err := dialCheapest(ctx, e, o, options(o, id), objrpc.Dial)
			// Choose how to read from the server: directly from its pool files where that is
			// possible, or else over RPC through the read cache. With relaxed, which ServerTopology
			// sets, the topology calls servers on other hosts without that cache.
			switch {
			case err != nil || e.Host == nil:
				return c, err
			// The server runs on this host.
			case e.isHere(o):
				return near.Connect(c, discovery.ServiceDir(id), id), nil
			case relaxed:
				return c, nil
			case e.readsFilesOfOtherHosts():
				return near.ConnectAcross(c, discovery.ServiceDir(id), id), nil
			}
			return objserver.NewDistant(c, e.reads), nil
		}}
	if e.Host != nil && !relaxed {
		opts.Host = e.Host.ID
		opts.Neighbours = e.Host.objectServers
	}
	return discovery.New(opts)
}

// StartNames starts all name servers of a volume and adds them to t. After an error it still
// returns the servers that have started, and the caller must stop them.
func (e *Env) StartNames(ctx context.Context, v discovery.Volume, t *discovery.Topology) ([]*Service, error) {
	var running []*Service
	for _, id := range v.Names {
		s, err := StartName(ctx, e, id, t)
		if err != nil {
			return running, err
		}
		running = append(running, s)
		t.SetLocalName(id, s.Name)
	}
	return running, nil
}

// DialName connects to a running name server. It returns fault.Unavailable when nobody answers.
func (e *Env) DialName(ctx context.Context, id cluster.ServiceID) (*namerpc.Client, error) {
	return dial(ctx, e, id, namerpc.Dial)
}

// DialObject connects to a running object server. It returns fault.Unavailable when nobody answers.
func (e *Env) DialObject(ctx context.Context, id cluster.ServiceID) (*objrpc.Client, error) {
	return dial(ctx, e, id, objrpc.Dial)
}

// client is a connection to a service of either type.
type client interface {
	Ping(ctx context.Context) error
	Close() error
}

// dial connects to a running service and pings it. Its errors say what the user of a command should
// do.
func dial[C client](ctx context.Context, e *Env, id cluster.ServiceID,
	connect func(context.Context, rpc.ClientOptions) (C, error)) (c C, err error) {
	security, err := e.Config.TLS()
	if err != nil {
		return c, err
	}
	o, err := discovery.ReadOwner(e.FS, discovery.ServiceDir(id))
	if err != nil {
		return c, fault.Wrap(fault.Unavailable, err, "find service %s: is ostor running?", id)
	}
	// A running service on a port needs certificates. Say so, instead of reporting it as stopped.
	if security == nil && strings.HasPrefix(o.Addresses[0], "tcp:") {
		if s, err := lease.ReadStatus(e.FS, discovery.ServiceDir(id), lease.Status{}); err != nil || !s.Released {
			return c, fault.New(fault.Invalid, "service %s answers at %s, and only with certificates: "+
				"repeat the command with --tls-cert, --tls-key and --tls-ca", id, o.Addresses[0])
		}
	}
	c, err = connect(ctx, rpc.ClientOptions{
		Address: o.Addresses[0], Service: uint64(id), Generation: uint64(o.Generation), TLS: security})
	if err == nil {
		err = c.Ping(ctx)
		if err != nil {
			_ = c.Close()
		}
	}
	if nobodyListens(err) {
		return c, fault.New(fault.Unavailable, "service %s does not answer: is ostor running?", id)
	}
	if err != nil {
		return c, fault.Wrap(fault.Unavailable, err, "cannot reach service %s at %s", id, o.Addresses[0])
	}
	return c, nil
}

// ExplainUnreachable replaces the error of a connection to which nobody listens with the question
// whether ostor is running. It returns other errors as they are. Commands use it, because their
// users know nothing about sockets.
func ExplainUnreachable(err error, dir string) error {
	if nobodyListens(err) {
		return fault.New(fault.Unavailable, "the servers of %s do not answer: is ostor running?", dir)
	}
	return err
}

// nobodyListens reports whether a connection failed because there is no process at its address.
func nobodyListens(err error) bool {
	if !cannotConnect(err) {
		return false
	}
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// cannotConnect reports whether a call failed before it had a connection.
func cannotConnect(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// Running is a running cluster, as a command finds it through its directory.
type Running struct {
	*discovery.Topology
	Config Config
	Store  ClusterSettings
	Log    *slog.Logger
}

// Accounts returns the users of the cluster.
func (r *Running) Accounts() (*account.Accounts, error) { return OpenAccounts(r.Store.FS, r.Config, r) }

// FindRunning finds the services of the running cluster in the ostor directory at path. It starts
// nothing. Close ends the connections.
func FindRunning(c Config, path string) (*Running, error) {
	log, err := c.Logger(os.Stderr)
	if err != nil {
		return nil, err
	}
	fs, err := fsbackend.NewOS(path)
	if err != nil {
		return nil, err
	}
	v, err := FindVolume(fs, c.Volume)
	if err != nil {
		return nil, err
	}
	t, err := (&Env{Config: c, FS: fs, Log: log}).Topology(v)
	if err != nil {
		return nil, err
	}
	return &Running{t, c, ClusterSettings{fs}, log}, nil
}
