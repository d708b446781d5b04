package discovery_test

import (
	"context"
	"crypto/tls"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/internal/rpc/rpctest"
	"ostor/internal/rpc/wire"
	"ostor/nameserver/namerpc"
)

// locationServer answers GetBucket and CreateBucket with its name as the location.
type locationServer struct {
	cluster.NameServer
	name string
}

func (p locationServer) GetBucket(context.Context, string) (cluster.Bucket, error) {
	return cluster.Bucket{Location: p.name}, nil
}

func (p locationServer) CreateBucket(context.Context, cluster.Bucket) (cluster.Bucket, error) {
	return cluster.Bucket{Location: p.name}, nil
}

// run starts generation g of a name server, as its process would: it creates the claim, listens at
// addr, and publishes the owner. The server answers with name as the location of each bucket. stop
// ends it like kill -9, without a change on the mount.
func run(t *testing.T, fsys fsbackend.FS, id cluster.ServiceID, g uint64, addr, name string,
	secure *tls.Config) (stop func()) {
	t.Helper()
	dir := discovery.ServiceDir(id)
	if err := fsys.MkdirAll(dir + "/" + fsbackend.GenDir); err != nil {
		t.Fatal(err)
	}
	f, err := fsys.Create(dir + "/" + fsbackend.GenDir + "/" + fsbackend.GenerationName(g) + ".claim")
	if err != nil {
		t.Fatal(err)
	}
	_ = f.Close()
	s := rpc.NewServer(rpc.ServerOptions{TLS: secure})
	if err := s.Register(
		rpc.Service{ID: uint64(id), Generation: g, Handler: namerpc.Handler(locationServer{name: name})}); err != nil {
		t.Fatal(err)
	}
	l, err := rpc.Listen(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	// A TCP listener has chosen its own port.
	if addr[:4] == "tcp:" {
		addr = "tcp:" + l.Addr().String()
	}
	if err := discovery.PublishOwner(
		fsys,
		dir,
		discovery.Owner{Service: id, Host: 1, Generation: cluster.Generation(g), Addresses: []string{addr}},
	); err != nil {
		t.Fatal(err)
	}
	return func() {
		// With a context that has ended, Close does not wait for running calls.
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = s.Close(ctx)
	}
}

// TestRestartOverRPC checks that a gateway's calls continue while its name server is killed and
// restarted. It uses real sockets, and restarts the server at another address, at the same address,
// and on TCP.
func TestRestartOverRPC(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	secure := rpctest.NewAuthority(t).Config(t)
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}
	id := v.Names[0]
	tp, err := discovery.New(discovery.Options{FS: fsys, Volume: v.ID, PollEvery: time.Hour, RetryFor: time.Minute,
		DialName: func(ctx context.Context, o discovery.Owner, id cluster.ServiceID) (wire.Caller, error) {
			return namerpc.Dial(
				ctx,
				rpc.ClientOptions{
					Address:    o.Addresses[0],
					TLS:        secure,
					Service:    uint64(id),
					Generation: uint64(o.Generation),
				},
			)
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer tp.Close()
	ns, err := tp.NameServerOfBucket("b")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	shared := "unix:" + filepath.Join(dir, "shared")
	// Each generation of the server answers with a letter of its own as the bucket's location,
	// which shows who has answered.
	for g, addr := range []string{"unix:" + filepath.Join(dir, "first"), shared, shared, "tcp:127.0.0.1:0"} {
		name := string(rune('a' + g))
		stop := run(t, fsys, id, uint64(g+1), addr, name, secure)
		// A write is repeated only because the error says that it was not executed.
		if b, err := ns.CreateBucket(t.Context(), cluster.Bucket{}); err != nil || b.Location != name {
			t.Fatalf("generation %d: got %+v, %v", g+1, b, err)
		}
		if b, err := ns.GetBucket(t.Context(), ""); err != nil || b.Location != name {
			t.Fatalf("generation %d: got %+v, %v", g+1, b, err)
		}
		stop()
	}
	// No server runs. The deadline of the caller must hold, and the error must say that the call
	// can be sent again.
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := ns.GetBucket(ctx, ""); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("got %v", err)
	}
	// The server starts again while a call waits.
	timer := time.AfterFunc(50*time.Millisecond, func() { t.Cleanup(run(t, fsys, id, 9, shared, "back", secure)) })
	defer timer.Stop()
	if b, err := ns.CreateBucket(t.Context(), cluster.Bucket{}); err != nil || b.Location != "back" {
		t.Errorf("got %+v, %v", b, err)
	}
	// A server of another generation refuses the connection, with an error that says that nothing
	// was executed.
	if _, err := namerpc.Dial(t.Context(),
		rpc.ClientOptions{Address: shared, Service: uint64(id), Generation: 2}); !errors.Is(err, fault.Stale) ||
		!discovery.NotExecuted(err) {
		t.Errorf("stale generation: got %v", err)
	}
}
