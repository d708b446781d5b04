package contracttest

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/nameserver"
	"ostor/nameserver/namerpc"
	"ostor/objserver"
	"ostor/objserver/objrpc"
)

// volume is a test volume whose services are reached as if they ran in other processes: each call
// looks up the owner of the service on the mount, and goes through a socket.
type volume struct {
	*testcluster.Cluster
	t       *testing.T
	sockets string
}

// newVolume starts a test volume, and puts its servers behind sockets. It leaves the object server
// alone if that is a fake.
func newVolume(t *testing.T, o testcluster.Options) *volume {
	t.Helper()
	o.Routing = dialSockets
	v := &volume{Cluster: testcluster.Start(t, o), t: t, sockets: t.TempDir()}
	for i, id := range v.Volume.Names {
		v.serve(id, namerpc.Handler(v.Names[i]))
		v.Topology.SetLocalName(id, nil) // so that the topology dials the socket
	}
	if o.FakeObjects == nil {
		id := v.Volume.Objects()[0]
		v.serve(id, objrpc.Handler(v.Objects[0]))
		v.Topology.SetLocalObject(id, nil)
	}
	return v
}

// dialSockets lets a topology connect to the address that an owner has published.
func dialSockets(r *discovery.Options) {
	options := func(o discovery.Owner, id cluster.ServiceID) rpc.ClientOptions {
		return rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(id), Generation: uint64(o.Generation)}
	}
	r.DialName = func(ctx context.Context, o discovery.Owner, id cluster.ServiceID) (wire.Caller, error) {
		return namerpc.Dial(ctx, options(o, id))
	}
	r.DialObject = func(ctx context.Context, o discovery.Owner, id cluster.ServiceID) (cluster.ObjectServer, error) {
		return objrpc.Dial(ctx, options(o, id))
	}
}

// serve publishes a service and answers its calls with h until the test ends.
func (v *volume) serve(id cluster.ServiceID, h rpc.Handler) {
	v.t.Helper()
	s := rpc.NewServer(rpc.ServerOptions{})
	if err := s.Register(rpc.Service{ID: uint64(id), Generation: 1, Handler: h}); err != nil {
		v.t.Fatal(err)
	}
	address := "unix:" + filepath.Join(v.sockets, id.String())
	l, err := rpc.Listen(v.t.Context(), address)
	if err != nil {
		v.t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	v.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = s.Close(ctx)
	})

	// Claim the service, and publish the address of its owner.
	dir := discovery.ServiceDir(id)
	f, err := v.FS.Create(dir + "/" + fsbackend.GenDir + "/" + fsbackend.GenerationName(1) + ".claim")
	if err != nil {
		v.t.Fatal(err)
	}
	_ = f.Close()
	owner := discovery.Owner{Service: id, Host: 1, Generation: 1, Addresses: []string{address}}
	if err := discovery.PublishOwner(v.FS, dir, owner); err != nil {
		v.t.Fatal(err)
	}
}

// TestNameServerContract runs the contract suite of name servers through a topology. The volume has
// two name servers, so calls about records also look for their primary.
func TestNameServerContract(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "repeats the suite that package namerpc runs")
	clustertest.NameServer(t, func(t *testing.T) clustertest.NameServerSetup {
		links := clustertest.NewLinks()
		clock := fake.NewClock()
		v := newVolume(t, testcluster.Options{Names: 2, FakeObjects: links, Name: func(o *nameserver.Options) {
			o.Clock = clock.Now
			o.Moves = nil // the suite sends all keys to the first name server
		}})
		all, err := v.Topology.NameServers()
		must.Succeed(t, err)
		return clustertest.NameServerSetup{Server: all[0], Links: links, Collect: v.Names[0].CollectNow,
			Advance: clock.Advance}
	})
}

// TestObjectServerContract runs the contract suite of object servers through a topology.
func TestObjectServerContract(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "runs many cases")
	clustertest.RunObjectServer(t, func(t *testing.T) cluster.ObjectServer {
		// A negative interval switches the janitor off.
		v := newVolume(t, testcluster.Options{Object: func(o *objserver.Options) { o.JanitorEvery = -1 }})
		server, err := v.Topology.ObjectServer(v.Volume.Objects()[0])
		must.Succeed(t, err)
		return server
	})
}
