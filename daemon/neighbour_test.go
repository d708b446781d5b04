package daemon

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

// servedObject is an object server that answers on a port, with one large object.
type servedObject struct {
	t       *testing.T
	host    *Env
	volume  discovery.Volume
	service *Service
	id      cluster.ObjectID
	data    []byte
}

// serveObject starts an object server on a port with TLS, and stores an object of a little over 1
// MiB.
func serveObject(t *testing.T) *servedObject {
	dir := shortdir.New(t)
	certs := newCA(t, filepath.Join(dir, "ca"))
	c := Config{Local: filepath.Join(dir, "local"), Run: filepath.Join(dir, "run"), Profile: "default", Names: 1,
		Objects: 1, RPC: "127.0.0.1:0", TLSCA: certs.ca, Cache: 4, Memtable: 2, LogBytes: 16}
	c.TLSCert, c.TLSKey = certs.issue(t, "service")
	path := filepath.Join(dir, "s3")
	must.Succeed(t, os.Mkdir(path, 0o700))

	s := &servedObject{t: t, id: cluster.NewObjectID(), data: bytes.Repeat([]byte("neighbour"), 1<<17)}
	s.host = must.Get(OpenEnv(c, path, slog.New(slog.DiscardHandler)))
	s.volume = must.Get(InitVolume(s.host.FS, c))
	s.service = must.Get(StartObject(t.Context(), s.host, s.volume.Objects()[0]))
	t.Cleanup(func() { must.Succeed(t, s.service.Stop(context.Background())) })
	must.Get(s.service.Bytes.CreateObject(t.Context(), s.id, int64(len(s.data)), bytes.NewReader(s.data)))
	return s
}

// gateway returns the environment and the topology of another process. Its settings are those of
// the server's host, as modified by change.
func (s *servedObject) gateway(change func(*Config)) (*Env, *discovery.Topology) {
	c := s.host.Config
	change(&c)
	e := must.Get(OpenEnv(c, s.host.Path, s.host.Log))
	topology := must.Get(e.Topology(s.volume))
	s.t.Cleanup(func() { must.Succeed(s.t, topology.Close()) })
	return e, topology
}

// read reads the object through a topology, and checks its bytes.
func (s *servedObject) read(topology *discovery.Topology) {
	s.t.Helper()
	var got bytes.Buffer
	server := must.Get(topology.ObjectServer(s.service.ID))
	must.Succeed(s.t, server.ReadObject(s.t.Context(), s.id, 0, int64(len(s.data)), &got))
	if !bytes.Equal(got.Bytes(), s.data) {
		s.t.Errorf("got %d other bytes", got.Len())
	}
}

// TestWhoReadsTheFiles checks which gateways read a large object directly from the pool files:
// those on the server's host, and those on other hosts only with mount-reads=all-hosts.
func TestWhoReadsTheFiles(t *testing.T) {
	t.Parallel()
	s := serveObject(t)
	for _, test := range []struct {
		sameHost   bool
		mountReads string
		readsFiles bool
	}{
		{true, "own-host", true},
		{false, "own-host", false},
		{false, "all-hosts", true},
	} {
		e, topology := s.gateway(func(c *Config) {
			c.MountReads = test.mountReads
			if !test.sameHost {
				c.Local = t.TempDir()
				c.Run = shortdir.New(t)
			}
		})
		before := e.Mount.ReadBytes.Load()
		s.read(topology)
		read := e.Mount.ReadBytes.Load() - before
		if hasReadFiles := read >= int64(len(s.data)); hasReadFiles != test.readsFiles {
			t.Errorf("%+v: the gateway read %d bytes of the files", test, read)
		}
		// PlaceNear finds only object servers of the gateway's own host.
		if _, found := topology.PlaceNear(cluster.StandardClass, 0); found != test.sameHost {
			t.Errorf("%+v: the gateway has a server on its host: %v", test, found)
		}
	}
}

// TestOwnHostNeedsNoTLS checks that a process without certificates can call a server on its own
// host, although that server listens on a port.
func TestOwnHostNeedsNoTLS(t *testing.T) {
	t.Parallel()
	s := serveObject(t)
	_, topology := s.gateway(func(c *Config) {
		c.TLSCert = ""
		c.TLSKey = ""
		c.TLSCA = ""
	})
	s.read(topology)
}

// TestPortInsteadOfSocket checks that a process calls the server's port if it cannot see the
// server's unix socket, as in another container.
func TestPortInsteadOfSocket(t *testing.T) {
	t.Parallel()
	s := serveObject(t)
	removeSocket(s.service.localAddr)
	_, topology := s.gateway(func(*Config) {})
	s.read(topology)
}
