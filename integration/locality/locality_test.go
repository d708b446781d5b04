//go:build linux

// Package locality_test checks on three hosts where the bytes of uploads go.
package locality_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/base/pause"
	"ostor/internal/ops/trade"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

func TestMain(m *testing.M) {
	const defaultParallelism = 0
	rig.Main(m, defaultParallelism)
}

// site is a cluster whose hosts call each other over TLS, with one object server each.
type site struct {
	*rig.Cluster
	t *testing.T
}

// startSite starts a cluster of three hosts, waits until each has an object server, and creates the
// bucket "bucket".
func startSite(t *testing.T) site {
	const hosts, nameServers, objectServers = 3, 2, 3
	c := rig.PlainCluster(t, rig.SharedDirectory(t, hosts))
	// All hosts share one self-signed certificate, which is also their authority. The certificate
	// of a host must have the name URI:ostor:host.
	cert := t.TempDir() + "/cert.pem"
	key := t.TempDir() + "/key.pem"
	must.Succeed(t, harness.SelfSigned(cert, key, "IP:127.0.0.1,URI:ostor:host"))
	for name, value := range map[string]string{"tls-cert": cert, "tls-key": key, "tls-ca": cert, "profile": "fast",
		"mount-reads": "own-host"} {
		c.Set(name, value)
	}
	for _, h := range c.Hosts {
		h.Plain.AgentFlags = []string{"--rpc", "127.0.0.1:0", "--metrics", "unix:" + metricsSocket(h)}
	}
	c.Start(nameServers, objectServers)
	s := site{c, t}
	s.awaitShares()
	c.Hosts[0].Client().Put("/bucket", "")
	return s
}

func metricsSocket(h *rig.Host) string { return h.Plain.RunDir + "/all.sock" }

// awaitShares waits until all services are active, and each host has an object server.
func (s site) awaitShares() {
	s.t.Helper()
	s.Hosts[0].AwaitServices("an object server on each host", func(all rig.ServiceTable) bool {
		hasNone := func(h *rig.Host) bool { return len(all.OfType("OS").On(h).Active()) == 0 }
		return all.AreActive() && !slices.ContainsFunc(s.Hosts, hasNone)
	})
}

// stored returns how many bytes the object servers of each host have.
func (s site) stored() (bytes []int) {
	for _, h := range s.Hosts {
		bytes = append(bytes, int(rig.MetricsAt(s.t, metricsSocket(h)).Sum("ostor_os_live_bytes")))
	}
	return bytes
}

// awaitUploadsOn waits until the gateway of a host sends its uploads to the object server on the
// same host. A single upload could arrive there by chance, so it waits for eight in a row.
func (s site) awaitUploadsOn(h *rig.Host) {
	s.t.Helper()
	const uploads, size = 8, 2 << 20
	body := content(size)
	s.Poll.Until(s.t, "uploads to stay on their host", func() bool {
		// Hosts are numbered from 1.
		before := s.stored()[h.Number-1]
		for range uploads {
			h.Client().Put(fmt.Sprint("/bucket/probe-", rand.Uint64()), body)
		}
		return s.stored()[h.Number-1] == before+uploads*size
	})
}

// content returns random bytes, which are the same at each call.
func content(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return string(b)
}

// TestUploadsStayOnTheirHost checks that each upload is stored on the host whose gateway received
// it, and can be read through the next host. The largest object is so large that the gateway keeps
// its copy of the body in a file.
func TestUploadsStayOnTheirHost(t *testing.T) {
	longtest.Only(t, "waits until the hosts have their shares")
	t.Parallel()
	s := startSite(t)
	for _, h := range s.Hosts {
		s.awaitUploadsOn(h)
	}
	want := s.stored()
	for i, h := range s.Hosts {
		for _, size := range []int{4 << 10, 200 << 10, 3<<20 + 1, 40 << 20} {
			path := fmt.Sprintf("/bucket/%d-%d", i, size)
			body := content(size)
			h.Client().Put(path, body)
			want[i] += size
			// Read three times, so that the last read comes from the gateway's cache.
			for range 3 {
				if s.After(h).Client().Get(path) != body {
					t.Fatalf("%s has other bytes", path)
				}
			}
		}
		if got := s.stored(); !slices.Equal(got, want) {
			t.Errorf("after uploads through %s the hosts have %v bytes, want %v", h.Name, got, want)
		}
	}
}

// TestOneGatewayFillsOtherServers uploads through one host until that host has traded its object
// server for an emptier one. No request may fail meanwhile, and ostor status must find nothing
// wrong.
func TestOneGatewayFillsOtherServers(t *testing.T) {
	longtest.Only(t, "uploads more than a GiB")
	t.Parallel()
	s := startSite(t)
	busy := s.Hosts[0]
	body := content(16 << 20)
	busy.Client().Put("/bucket/read", body[:1<<20])
	first := busy.Services().OfType("OS").On(busy)[0].ID
	// A client of another host keeps reading an object that was uploaded through the busy host.
	stopReading := keepReading(t, s.Hosts[1].Client(), "/bucket/read", body[:1<<20])

	// Upload until the host has exactly one object server, and that is not the server with which it
	// began. A host trades when it has an excess of at least trade.LeastLead bytes. The test may
	// need to upload more, because the bytes that arrive before the agent first compares the hosts
	// do not count.
	uploads := 0
	for s.serverOf(busy) == first || s.serverOf(busy) == "" {
		if uploads*len(body) > 4*trade.LeastLead {
			// The host has more than enough bytes, so stop uploading, and only wait.
			s.Poll.Until(t, "a trade", func() bool { return s.serverOf(busy) != first })
			break
		}
		for range 4 {
			busy.Client().Put(fmt.Sprint("/bucket/", uploads), body)
			uploads++
		}
		// Run fails the test unless ostor status reports that all is well.
		s.Hosts[2].Run("ostor status")
		time.Sleep(time.Second)
	}
	s.awaitShares()
	stopReading()

	// The sizes are in the order of the hosts, so stored[0] belongs to the busy host.
	if stored := s.stored(); stored[0] >= max(stored[1], stored[2]) {
		t.Errorf("the busy host still has the fullest server: %v", stored)
	}
	for _, i := range []int{0, uploads / 2, uploads - 1} {
		if s.Hosts[2].Client().Get(fmt.Sprint("/bucket/", i)) != body {
			t.Errorf("upload %d has other bytes", i)
		}
	}
}

// serverOf returns the id of a host's object server, or "" if the host has none or several.
func (s site) serverOf(h *rig.Host) string {
	if servers := h.Services().OfType("OS").On(h); len(servers) == 1 {
		return servers[0].ID
	}
	return ""
}

// keepReading reads an object every 20 ms, until the caller calls stop. The test fails if a read
// fails, or does not return the bytes in want.
func keepReading(t *testing.T, c rig.Client, path, want string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	reader.Go(func() {
		for pause.For(ctx, 20*time.Millisecond) == nil {
			reply, err := c.Try(http.StatusOK, harness.Request{Method: http.MethodGet, URL: path})
			if err != nil || reply.Body != want {
				t.Errorf("a read during the trade: %v", err)
				return
			}
		}
	})
	t.Cleanup(reader.Wait)
	return func() {
		cancel()
		reader.Wait()
	}
}
