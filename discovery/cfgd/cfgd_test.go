package cfgd

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/discovery/authority"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

const password = "correct horse"

// group is a configuration service with replicas on loopback addresses.
type group struct {
	t        *testing.T
	dirs     []string
	replicas []configuration.Replica
	stop     []func() error
	mount    fsbackend.FS
}

// ownLoopback returns a random loopback address for one group. On a shared address, another test
// could get the port of a stopped replica, and would answer in its place.
func ownLoopback() string {
	if runtime.GOOS != "linux" { // other systems have only one loopback address
		return "127.0.0.1"
	}
	b := make([]byte, 3)
	rand.Read(b)
	// The address is in 127.128.0.0/9, and ends neither in 0 nor in 255.
	return net.IPv4(127, 128|b[0], b[1], 1+b[2]%254).String()
}

// newGroup starts a configuration service with n replicas, and waits until all have a vote.
func newGroup(t *testing.T, n int) *group {
	t.Helper()
	mount, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	g := &group{t: t, mount: mount}
	var ports []net.Listener
	host := ownLoopback()
	for i := range n {
		l, err := net.Listen("tcp", host+":0")
		if err != nil {
			t.Fatal(err)
		}
		g.replicas = append(g.replicas, configuration.Replica{Host: cluster.HostID(i + 1), Address: l.Addr().String()})
		g.dirs = append(g.dirs, filepath.Join(t.TempDir(), "conf"))
		g.stop = append(g.stop, nil)
		ports = append(ports, l)
	}
	// All ports were open at the same time, so they differ. Free them for the replicas.
	for _, l := range ports {
		_ = l.Close()
	}

	// The first replica creates the service, and the others join it one by one.
	if err := Create(g.dirs[0], g.replicas[0], password); err != nil {
		t.Fatal(err)
	}
	g.start(0)
	for i := 1; i < n; i++ {
		c := g.client()
		if _, err := c.Join(t.Context(), g.dirs[i], g.replicas[i]); err != nil {
			t.Fatal(err)
		}
		g.start(i)
		g.awaitVoters(i + 1)
	}
	t.Cleanup(func() {
		for i := range g.stop {
			g.kill(i)
		}
	})
	return g
}

// start runs replica i, and waits until it knows the configuration.
func (g *group) start(i int) {
	g.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ready := make(chan string, 1)
	ended := make(chan error, 1)
	go func() {
		ended <- Run(ctx, g.options(i, func(a string) { ready <- a }))
	}()
	select {
	case <-ready:
	case err := <-ended:
		g.t.Fatalf("replica %d: %v", i, err)
	}
	g.stop[i] = func() error {
		cancel()
		return <-ended
	}
}

// options returns the options of replica i, which publishes to the group's mount.
func (g *group) options(i int, ready func(string)) Options {
	return Options{Dir: g.dirs[i], Logger: slog.New(slog.DiscardHandler), Ready: ready,
		HasProof: func(_ context.Context, s *configuration.State, name string) bool {
			return discovery.HasProof(g.mount, s, name)
		},
		Publish: func(_ context.Context, s *configuration.State) (*configuration.State, error) {
			return discovery.PublishConfiguration(g.mount, s)
		}}
}

// kill stops replica i, if it runs.
func (g *group) kill(i int) {
	g.t.Helper()
	if g.stop[i] != nil {
		if err := g.stop[i](); err != nil {
			g.t.Errorf("replica %d: %v", i, err)
		}
		g.stop[i] = nil
	}
}

func pointer[T any](v T) *T { return &v }

// client returns a client that knows all replicas, and logs in with the password.
func (g *group) client() *Client {
	c := &Client{Password: func() (string, error) { return password, nil }}
	for _, r := range g.replicas {
		c.Addresses = append(c.Addresses, r.Address)
	}
	return c
}

// change makes a change of the configuration, and returns the new state. It retries while the
// replicas have no leader.
func (g *group) change(change configuration.Change) *configuration.State {
	g.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		s, err := g.client().Change(g.t.Context(), &change)
		if err == nil {
			return s
		}
		if time.Now().After(end) || !errors.Is(err, fault.Unavailable) {
			g.t.Fatal(err)
		}
	}
}

// awaitVoters waits for up to a minute until the running replicas report n replicas with a vote.
func (g *group) awaitVoters(n int) {
	g.t.Helper()
	for range 600 {
		voters := 0
		for i := range g.stop {
			if g.stop[i] == nil {
				continue
			}
			if s, err := readVoters(g.t.Context(), g.dirs[i], g.replicas[i].Address); err == nil {
				voters = max(voters, s)
			}
		}
		if voters == n {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	g.t.Fatalf("there are never %d replicas with a vote", n)
}

// readVoters asks a replica how many replicas have a vote.
func readVoters(ctx context.Context, dir, address string) (int, error) {
	security, err := Credentials(dir)
	if err != nil {
		return 0, err
	}
	c, err := dial(ctx, address, security)
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close() }()
	a, err := c.call(ctx, &request{Op: opState})
	return a.Voters, err
}

// storage returns a change that adds the storage with a name.
func storage(name string) configuration.Change {
	return configuration.Change{AddStorage: &configuration.Storage{URI: "test://" + name + "/ostor"}}
}

// TestOneReplicaDown checks that the configuration can be changed while any one of three replicas
// is down, including the leader.
func TestOneReplicaDown(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "waits for elections")
	g := newGroup(t, 3) // three replicas
	for i := range 3 {
		g.kill(i)
		name := string(rune('a' + i))
		if s := g.change(storage(name)); len(s.Storages) != i+1 {
			t.Fatalf("without replica %d: %d storages, want %d", i, len(s.Storages), i+1)
		}
		g.start(i)
	}
	for i := range g.replicas {
		g.awaitStorages(i, 3)
	}
}

// awaitStorages waits until replica i knows n storages.
func (g *group) awaitStorages(i, n int) {
	g.t.Helper()
	c := g.client()
	c.Addresses = []string{g.replicas[i].Address}
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		s, err := c.State(g.t.Context())
		if err == nil && len(s.Storages) == n {
			return
		}
		if time.Now().After(end) {
			g.t.Fatalf("replica %d has %v, %v", i, s, err)
		}
	}
}

// awaitPublished waits until a configuration with n storages is on the mount.
func (g *group) awaitPublished(n int) *configuration.State {
	g.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		s, err := discovery.LoadConfiguration(g.mount)
		if err == nil && len(s.Storages) == n {
			return s
		}
		if time.Now().After(end) {
			g.t.Fatalf("published: %v, %v", s, err)
		}
	}
}

// TestMajorityLost loses two of three replicas while the third is behind. A rebuild from the third
// replica and the published configuration must keep all changes. When the lost replicas return,
// they must stop.
func TestMajorityLost(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "waits for elections")
	g := newGroup(t, 3) // three replicas

	// Replica 2 learns of storage a, and misses storage b.
	g.change(storage("a"))
	// Wait until replica 2 knows one storage. The argument of awaitPublished is a number of
	// storages too.
	g.awaitStorages(2, 1)
	g.kill(2)
	g.change(storage("b"))
	published := g.awaitPublished(2)

	// Replicas 0 and 1 are lost. Replica 2 alone cannot make a change.
	g.kill(0)
	g.kill(1)
	g.start(2)
	g.awaitStorages(2, 1)
	change := storage("c")
	if _, err := g.client().Change(t.Context(), &change); fault.KindOf(err) != fault.Unavailable {
		t.Fatalf("a change without a majority: %v", err)
	}

	// The rebuild is refused while the storages were not read, unless the operator insists.
	g.kill(2)
	found := Published{State: published}
	if _, err := Rebuild(g.dirs[2], configuration.Replica{}, found, nil); !errors.Is(err, fault.Precondition) {
		t.Errorf("without the storages: %v", err)
	}
	found.Incomplete = true
	if _, err := Rebuild(g.dirs[2], configuration.Replica{}, found, nil); err != nil {
		t.Fatal(err)
	}
	g.start(2)
	if s := g.change(storage("c")); len(s.Storages) != 3 || len(s.Replicas) != 1 {
		t.Errorf("after the rebuild there are the storages %v and the replicas %v", s.Storages, s.Replicas)
	}
	g.awaitPublished(3)

	// The lost replicas return. They must stop, and must not overwrite what is published.
	for i := range 2 {
		if err := Run(t.Context(), g.options(i, nil)); !errors.Is(err, fault.Precondition) {
			t.Errorf("lost replica %d has ended with %v", i, err)
		}
	}
	g.awaitPublished(3)
}

// TestRestore rebuilds the service from its published configuration and the password, without any
// replica.
func TestRestore(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "waits for elections")
	g := newGroup(t, 1) // one replica
	s := g.change(storage("a"))
	published := g.awaitPublished(1)
	g.kill(0)
	if err := os.RemoveAll(g.dirs[0]); err != nil {
		t.Fatal(err)
	}
	// enter returns a function that answers the question for the password with text.
	enter := func(text string) func() (string, error) { return func() (string, error) { return text, nil } }
	found := Published{State: published, Storages: []string{"test://a/ostor"}}
	if _, err := Rebuild(g.dirs[0], g.replicas[0], found, enter("wrong horse")); !errors.Is(err, fault.Denied) {
		t.Errorf("with a wrong password: %v", err)
	}
	if _, err := Rebuild(g.dirs[0], g.replicas[0], found, enter(password)); err != nil {
		t.Fatal(err)
	}
	g.start(0)
	after := g.change(storage("b"))
	if len(after.Storages) != 2 || after.Epoch <= s.Epoch || after.Authority.Certificate != s.Authority.Certificate {
		t.Errorf("got %+v after %+v", after, s)
	}
}

// TestDiskLost lets a replica that has lost its disk join again. The replica must have no vote
// until it runs.
func TestDiskLost(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "waits for elections")
	g := newGroup(t, 3) // three replicas
	g.kill(2)
	if err := os.RemoveAll(g.dirs[2]); err != nil {
		t.Fatal(err)
	}
	if _, err := g.client().Join(t.Context(), g.dirs[2], g.replicas[2]); err != nil {
		t.Fatal(err)
	}
	if n, err := readVoters(t.Context(), g.dirs[0], g.replicas[0].Address); n != 2 || err != nil {
		t.Errorf("%d replicas have a vote, %v, want 2", n, err)
	}
	g.start(2)
	g.awaitVoters(3)
}

// TestSameAddress checks that a host cannot replace the leader by joining with the leader's
// address.
func TestSameAddress(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1) // one replica
	other := configuration.Replica{Host: 9, Address: g.replicas[0].Address}
	if _, err := g.client().Join(t.Context(), t.TempDir()+"/conf", other); !errors.Is(err, fault.Exists) {
		t.Errorf("got %v", err)
	}
}

// TestLeave checks that, while one of three replicas is down, that replica can be removed, but a
// healthy one cannot.
func TestLeave(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "waits for elections")
	g := newGroup(t, 3) // three replicas
	g.kill(2)
	healthy := g.replicas[0].Host
	down := g.replicas[2].Host
	_, err := g.client().Change(t.Context(), &configuration.Change{RemoveReplica: &healthy})
	if !errors.Is(err, fault.Precondition) {
		t.Errorf("a healthy replica leaves: %v", err)
	}
	if s := g.change(configuration.Change{RemoveReplica: &down}); len(s.Replicas) != 2 {
		t.Errorf("the replicas are %v", s.Replicas)
	}
	g.awaitVoters(2)
}

// TestStrangers checks that idle unauthenticated connections cannot keep a client out, even if
// there are more than maxUnauthenticated of them.
func TestStrangers(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1) // one replica
	for range maxUnauthenticated + 5 {
		c, err := dial(t.Context(), g.replicas[0].Address, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
	}
	if _, err := g.client().State(t.Context()); err != nil {
		t.Errorf("%d strangers keep a client out: %v", maxUnauthenticated, err)
	}
}

// TestPassword checks that a wrong password and a request without a login are denied, and that a
// short password is refused.
func TestPassword(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1) // one replica
	c := g.client()
	c.Password = func() (string, error) { return "wrong horse", nil }
	if _, err := c.State(t.Context()); !errors.Is(err, fault.Denied) {
		t.Errorf("with a wrong password: %v", err)
	}
	conn, err := dial(t.Context(), g.replicas[0].Address, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := conn.call(t.Context(), &request{Op: opState}); !errors.Is(err, fault.Denied) {
		t.Errorf("without a login: %v", err)
	}
	if _, err := newPassword("short"); !errors.Is(err, fault.Invalid) {
		t.Errorf("a short password: %v", err)
	}
}

// addHost adds the first host. It returns the host, and a client that has the host's certificate
// but no password.
func addHost(t *testing.T, g *group) (configuration.Host, *Client) {
	t.Helper()
	g.change(storage("a"))
	h := configuration.Host{ID: 7, Name: "host7", Address: "10.0.0.7:2530", Storage: "test://a/ostor",
		Roles: []string{configuration.RoleObject}}
	key, s, err := g.client().AddHost(t.Context(), h)
	if err != nil || len(s.Hosts) != 1 {
		t.Fatalf("got %v, %v", s, err)
	}
	security, err := key.TLS()
	if err != nil {
		t.Fatal(err)
	}
	return h, &Client{Addresses: []string{g.replicas[0].Address}, Security: security}
}

// TestSlowTyping checks that a request succeeds although the replica closes the connection while
// the user types the password. The test closes the connection by a restart, instead of waiting for
// idleTimeout.
func TestSlowTyping(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "waits for elections")
	g := newGroup(t, 1) // one replica
	h, c := addHost(t, g)
	asked := 0
	c.Password = func() (string, error) {
		asked++
		g.kill(0)
		g.start(0)
		return password, nil
	}
	// Adding a second host needs the password.
	h.ID = 8
	h.Name = "host8"
	h.Address = "10.0.0.8:2530"
	if _, s, err := c.AddHost(t.Context(), h); err != nil || len(s.Hosts) != 2 || asked != 1 {
		t.Errorf("got %v, %v after %d questions", s, err, asked)
	}
}

// TestManInTheMiddle checks that a login fails if a proxy relays it from one TLS connection to
// another.
func TestManInTheMiddle(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1) // one replica

	// The proxy has a certificate of its own, and copies the bytes between client and replica.
	other, key, err := authority.New(password, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair([]byte(other.Certificate), []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair},
		NextProtos: []string{clientProtocol}, MinVersion: tls.VersionTLS13})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() {
		victim, err := l.Accept()
		if err != nil {
			return
		}
		server, err := dial(context.Background(), g.replicas[0].Address, nil)
		if err != nil {
			return
		}
		go func() { _, _ = io.Copy(server.link.conn, victim) }()
		_, _ = io.Copy(victim, server.link.conn)
		_ = errors.Join(victim.Close(), server.Close())
	}()
	c := g.client()
	c.Addresses = []string{l.Addr().String()}
	if _, err := c.State(t.Context()); !errors.Is(err, fault.Denied) {
		t.Errorf("through somebody in the middle: %v", err)
	}
}

// TestHostCertificate checks that a host's certificate permits changes of that host, but not adding
// a host, and nothing after the host was removed.
func TestHostCertificate(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "waits for elections")
	g := newGroup(t, 1) // one replica
	h, c := addHost(t, g)
	drain := &configuration.Change{Drain: &configuration.Drain{Host: h.ID, Drained: true}}
	s, err := c.Change(t.Context(), drain)
	if err != nil || !s.Hosts[0].Drained {
		t.Fatalf("a host drains itself: %v, %v", s, err)
	}
	if s.Secrets != nil {
		t.Error("a host gets the secrets of the cluster")
	}
	h.ID = 8
	h.Name = "host8"
	_, err = c.Change(t.Context(), &configuration.Change{AddHost: &h})
	if !errors.Is(err, fault.Denied) {
		t.Errorf("a host adds another one without the password: %v", err)
	}
	_, err = c.Change(t.Context(), &configuration.Change{RemoveHost: pointer(cluster.HostID(7))})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.State(t.Context())
	if !errors.Is(err, fault.Denied) {
		t.Errorf("a removed host reads the configuration: %v", err)
	}
}
