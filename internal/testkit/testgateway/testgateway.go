// Package testgateway runs S3 gateways in front of a cluster of package testcluster.
package testgateway

import (
	"context"
	"net"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

// Server is a gateway that answers on a port of the loopback interface.
type Server struct {
	*gateway.Gateway
	URL string // http://127.0.0.1:PORT
	// Stop waits for the running requests, and stops the gateway. It is also called at the end of
	// the test.
	Stop func()
}

// Start starts a gateway without its background jobs, so that it acts only on requests.
func Start(t testing.TB, topology cluster.Topology, o gateway.Options) *Server {
	t.Helper()
	g, err := New(topology, o)
	must.Succeed(t, err)
	server := httptest.NewServer(g)
	stop := sync.OnceFunc(func() {
		server.Close()
		CloseReaders(g)
	})
	cleanup.Register(t, stop)
	return &Server{Gateway: g, URL: server.URL, Stop: stop}
}

// Serve runs a gateway as the commands do: with their HTTP server and all background jobs.
func Serve(t testing.TB, g *gateway.Gateway) *Server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	server := gateway.Serve(l, g)
	stop := sync.OnceFunc(func() { must.Succeed(t, server.Shutdown(context.Background())) })
	cleanup.Register(t, stop)
	return &Server{Gateway: g, URL: "http://" + l.Addr().String(), Stop: stop}
}

// New returns a gateway without a network. If o.Accounts is nil, the gateway gets its own accounts
// with an empty cache, which uses o.Clock.
func New(topology cluster.Topology, o gateway.Options) (*gateway.Gateway, error) {
	o.Topology = topology
	if o.Logger == nil {
		o.Logger = testcluster.Logger()
	}
	if o.Accounts == nil {
		accounts, err := Accounts(topology, o.Clock)
		if err != nil {
			return nil, err
		}
		o.Accounts = accounts
	}
	return gateway.New(o)
}

// Accounts returns the accounts of a cluster, with an empty cache. The key of the cluster is all
// zeroes. A nil clock means time.Now.
func Accounts(topology cluster.Topology, clock func() time.Time) (*account.Accounts, error) {
	key := account.OneKey(make([]byte, account.KeyBytes))
	return account.New(account.Options{Topology: topology, Keys: key, Now: clock})
}

// CreateUser creates an account with one pair of keys.
func CreateUser(t testing.TB, topology cluster.Topology, email string) account.User {
	t.Helper()
	accounts, err := Accounts(topology, nil)
	must.Succeed(t, err)
	user, err := accounts.Create(t.Context(), account.CreateOptions{Email: email})
	must.Succeed(t, err)
	return user
}

// CloseReaders stops the goroutines with which a gateway reads the name servers' lists of changes
// to deliver events and replicas. It waits until they have ended.
func CloseReaders(g *gateway.Gateway) {
	for _, r := range g.Changes() {
		r.Close(context.Background())
	}
}
