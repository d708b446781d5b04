package objrpc_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/internal/rpc/rpctest"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
	"ostor/internal/testkit/testcluster"
	"ostor/objserver"
	"ostor/objserver/objrpc"
)

const id = cluster.ServiceID(0x1000000000000001)

// serve returns a client of srv, connected by a socket of the network "unix" or "tcp". The
// functions in change adjust the client's options.
func serve(t testing.TB, srv cluster.ObjectServer, network string, change ...func(*rpc.ClientOptions)) *objrpc.Client {
	t.Helper()
	tls := rpctest.NewAuthority(t).Config(t)
	s := rpc.NewServer(rpc.ServerOptions{TLS: tls})
	if err := s.Register(rpc.Service{ID: uint64(id), Generation: 1, Handler: objrpc.Handler(srv)}); err != nil {
		t.Fatal(err)
	}
	addr := "tcp:127.0.0.1:0"
	if network == "unix" {
		addr = "unix:" + filepath.Join(shortdir.New(t), "s")
	}
	l, err := rpc.Listen(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	o := rpc.ClientOptions{Address: network + ":" + l.Addr().String(), TLS: tls, Service: uint64(id), Generation: 1,
		DialTimeout: time.Minute} // long enough for many simultaneous dials on a busy machine
	for _, c := range change {
		c(&o)
	}
	c, err := objrpc.Dial(context.Background(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return c
}

// newServer starts a real object server, whose janitor does not run by itself.
func newServer(t testing.TB) *objserver.Server {
	t.Helper()
	c := testcluster.New(t, testcluster.Options{Object: func(o *objserver.Options) { o.JanitorEvery = -1 }})
	must.Succeed(t, c.StartObject(t.Context(), 0))
	return c.Objects[0]
}

// TestConformance runs the contract's suite through sockets.
func TestConformance(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "runs the contract on each kind of socket")
	for _, network := range []string{"unix", "tcp"} {
		t.Run(network, func(t *testing.T) {
			clustertest.RunObjectServer(t,
				func(t *testing.T) cluster.ObjectServer { return serve(t, newServer(t), network) })
		})
	}
}

var errBody = errors.New("the gateway's client hung up")

// TestBodyFails checks that the server stores nothing if reading the body fails in the gateway.
func TestBodyFails(t *testing.T) {
	t.Parallel()
	srv := newServer(t)
	c := serve(t, srv, "unix")
	for _, n := range []int{0, 1, 300_000} {
		oid := cluster.NewObjectID()
		body := io.MultiReader(bytes.NewReader(make([]byte, n)), failing{})
		if _, err := c.CreateObject(t.Context(), oid, 400_000, body); !errors.Is(err, errBody) {
			t.Errorf("after %d bytes: got %v", n, err)
		}
		if _, err := c.StatObject(t.Context(), oid); !errors.Is(err, fault.NotFound) {
			t.Errorf("after %d bytes: stat says %v", n, err)
		}
	}
}

type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, errBody }

// TestWrongLength checks that the client returns an error when the server sends too few or too many
// bytes.
func TestWrongLength(t *testing.T) {
	t.Parallel()
	c := serve(t, liar{}, "unix")
	for _, n := range []int64{5, 15} {
		var w bytes.Buffer
		if err := c.ReadObject(t.Context(), cluster.ObjectID{1}, 0, n, &w); !errors.Is(err, fault.Unavailable) ||
			int64(w.Len()) > n {
			t.Errorf("asked for %d, it sends 10: got %v and %d bytes", n, err, w.Len())
		}
	}
	// An empty list must cause no call. liar has no DeleteObjects, and would panic.
	if err := c.DeleteObjects(t.Context(), nil); err != nil {
		t.Error(err)
	}
}

// liar is an object server that sends 10 bytes, whatever was asked for.
type liar struct{ cluster.ObjectServer }

func (liar) ReadObject(_ context.Context, _ cluster.ObjectID, _, _ int64, w io.Writer) error {
	_, err := w.Write(make([]byte, 10))
	return err
}

// null is an object server that discards bodies and sends zeroes.
type null struct{ cluster.ObjectServer }

var zeroes [1 << 20]byte

func (null) CreateObject(_ context.Context, _ cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	buf := make([]byte, 4096)
	for {
		if _, err := body.Read(buf); err == io.EOF {
			return cluster.ObjectInfo{Size: size}, nil
		} else if err != nil {
			return cluster.ObjectInfo{}, err
		}
	}
}

func (null) ReadObject(_ context.Context, _ cluster.ObjectID, _, length int64, w io.Writer) error {
	for length > 0 {
		n, err := w.Write(zeroes[:min(length, 1<<20)])
		if err != nil {
			return err
		}
		length -= int64(n)
	}
	return nil
}

// BenchmarkSmall measures the cost of the calls for objects of 4 KiB, with a server that stores
// nothing.
func BenchmarkSmall(b *testing.B) {
	c := serve(b, null{}, "unix")
	b.Run("create 4 KiB", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := c.CreateObject(b.Context(), cluster.ObjectID{}, 4096,
				bytes.NewReader(zeroes[:4096])); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("read 4 KiB", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if err := c.ReadObject(b.Context(), cluster.ObjectID{}, 0, 4096, io.Discard); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// TestSlowReaders lets more clients than there are connections stop in the middle of their reads.
// Another client must still get its object at once, and the slow ones must get theirs in the end.
func TestSlowReaders(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "sends 280 MiB")
	const conns, readers = 16, 140 // only 128 slow readers may keep their connection
	c := serve(t, newServer(t), "unix", func(o *rpc.ClientOptions) { o.MaxConns = conns })
	content := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	oid := cluster.NewObjectID()
	if _, err := c.CreateObject(t.Context(), oid, int64(len(content)), bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}

	// Start the slow readers, and wait until each has stopped after its first MiB.
	release := make(chan struct{})
	var slow sync.WaitGroup
	stopped := make(chan struct{}, readers)
	for range readers {
		slow.Go(func() {
			w := &pausingWriter{stopped: stopped, release: release}
			if err := c.ReadObject(t.Context(), oid, 5, int64(len(content)-5), w); err != nil ||
				!bytes.Equal(w.got.Bytes(), content[5:]) {
				t.Errorf("a slow reader got %d of %d bytes, %v", w.got.Len(), len(content)-5, err)
			}
		})
	}
	for range readers {
		select {
		case <-stopped:
		case <-time.After(time.Minute):
			t.Fatal("slow readers wait for the connections of others")
		}
	}

	// A fast reader must get its bytes while all the others are stopped.
	var got bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := c.ReadObject(ctx, oid, 0, 1<<20, &got); err != nil || !bytes.Equal(got.Bytes(), content[:1<<20]) {
		t.Errorf("a fast reader beside slow ones: got %d bytes, %v", got.Len(), err)
	}
	close(release)
	slow.Wait()
}

// pausingWriter pauses when it reaches 1 MiB: it sends on stopped, and waits until release is
// closed.
type pausingWriter struct {
	got              bytes.Buffer
	stopped, release chan struct{}
}

// Write stores p. Before the write that completes the first MiB, it signals w.stopped and waits for
// w.release.
func (w *pausingWriter) Write(p []byte) (int, error) {
	if before := w.got.Len(); before < 1<<20 && before+len(p) >= 1<<20 {
		w.stopped <- struct{}{}
		<-w.release
	}
	return w.got.Write(p)
}
