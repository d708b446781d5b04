package cfgd

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"time"

	"ostor/discovery/authority"
	"ostor/discovery/configuration"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/rpc/role"
)

// Client sends requests to the configuration service. It is not safe for concurrent use.
type Client struct {
	// Addresses has the addresses of replicas. The client asks them in turn until one answers.
	Addresses []string
	// Security has the certificate of this host or replica. If it is nil, the client logs in with
	// the password.
	Security *tls.Config
	// Password is called when the service wants the password. The client caches the result.
	Password func() (string, error)
	// Prove creates a file in the store, to prove write access. If Prove is set, the client uses it
	// instead of the password, and Security needs to contain only the cluster's authority.
	Prove func(name string) (remove func(), err error)
	// MaxReplicas makes Join fail with fault.TooLarge if other hosts already have this many
	// replicas. 0 means no limit.
	MaxReplicas int

	password string
}

const dialTimeout = 5 * time.Second

// State returns the configuration. The result can be slightly stale.
func (c *Client) State(ctx context.Context) (*configuration.State, error) {
	a, err := c.do(ctx, &request{Op: opState})
	return a.State, err
}

// Voters returns how many replicas have a vote. A new replica gets its vote when it runs, and a
// removed one keeps it for a moment.
func (c *Client) Voters(ctx context.Context) (int, error) {
	a, err := c.do(ctx, &request{Op: opState})
	return a.Voters, err
}

// Ping returns an error unless the replica at an address answers. The replica need not know a
// leader.
func Ping(ctx context.Context, address string, security *tls.Config) error {
	c := Client{Security: security}
	// fault.Elsewhere, "ask the leader", is an answer too.
	const withLogin = false
	if _, err := c.send(ctx, address, &request{Op: opState}, withLogin); !errors.Is(err, fault.Elsewhere) {
		return err
	}
	return nil
}

// Change makes a change, and returns the configuration after it. It sets the change's Version, and
// gives it a random ID if it has none.
func (c *Client) Change(ctx context.Context, change *configuration.Change) (*configuration.State, error) {
	change.Version = configuration.ChangeVersion
	if change.ID == "" {
		change.ID = rand.Text()
	}
	a, err := c.do(ctx, &request{Op: opChange, Change: change})
	return a.State, err
}

// Join adds a replica to the cluster, and makes its files in dir. Run serves it.
func (c *Client) Join(ctx context.Context, dir string, self configuration.Replica) (*configuration.State, error) {
	if err := CheckFree(dir); err != nil {
		return nil, err
	}
	// Try the directory first, so that an unusable one fails before the cluster has changed.
	if err := prepareDir(dir, member{}); err != nil {
		return nil, err
	}

	// Join the cluster, which issues a certificate for a new key.
	private, public, err := authority.NewKey()
	if err != nil {
		return nil, err
	}
	a, err := c.do(ctx, &request{Op: opJoin, Replica: &self, PublicKey: public, MaxReplicas: c.MaxReplicas})
	if err != nil {
		return nil, err
	}

	// Write the replica's files. Its log starts empty, and the leader fills it.
	m := member{self, a.State.Rebuilds()}
	if err := prepareDir(dir, m); err != nil {
		return nil, err
	}
	if err := emptyLog(m.data(dir)); err != nil {
		return nil, err
	}
	if err := savePassword(dir, a.Password); err != nil {
		return nil, err
	}
	return a.State, writeReplica(dir, m, a.Certificate+private, a.State.Authority.Certificate)
}

// HostKey is what a host needs for TLS within the cluster, in PEM.
type HostKey struct {
	Identity  string // certificate and private key
	Authority string // the certificate authority of the cluster
}

// TLS returns the settings for calls between services.
func (k HostKey) TLS() (*tls.Config, error) {
	// k.Identity has both the certificate and the private key.
	cert, err := tls.X509KeyPair([]byte(k.Identity), []byte(k.Identity))
	if err != nil {
		return nil, err
	}
	pool, err := authority.Pool(k.Authority)
	return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13}, err
}

// AddHost adds a host to the cluster, or updates a known host. It returns a new certificate and key
// for the host.
func (c *Client) AddHost(ctx context.Context, h configuration.Host) (k HostKey, s *configuration.State, err error) {
	private, public, err := authority.NewKey()
	if err != nil {
		return k, nil, err
	}
	a, err := c.do(ctx, &request{Op: opAddHost, Host: &h, PublicKey: public})
	if err != nil {
		return k, nil, err
	}
	return HostKey{a.Certificate + private, a.State.Authority.Certificate}, a.State, nil
}

// leaderWait is how long a client waits until the replicas have a leader.
const leaderWait = 20 * time.Second

// do sends a request to the replicas until one accepts it.
func (c *Client) do(ctx context.Context, q *request) (*answer, error) {
	// Ask for the password first, so that the time for typing does not count toward leaderWait.
	if c.Security == nil {
		if err := c.readPassword(); err != nil {
			return &answer{}, err
		}
	}
	for end := time.Now().Add(leaderWait); ; {
		a, err := c.try(ctx, q)
		if !errors.Is(err, fault.Elsewhere) {
			return a, err
		}
		if time.Now().After(end) {
			return a, fault.New(fault.Unavailable, "the replicas of the configuration service have no leader: is a "+
				"majority of them running? Their answers:\n%v", err)
		}
		const retryPause = leaderWait / 40
		if err := pause.For(ctx, retryPause); err != nil {
			return a, fault.Wrap(fault.Unavailable, err, "the replicas of the configuration service have no leader")
		}
	}
}

// try sends a request at most once to each replica, until one accepts it. It follows redirects to
// the leader. It returns fault.Elsewhere if replicas answer, but no leader was reached.
func (c *Client) try(ctx context.Context, q *request) (*answer, error) {
	queue := slices.Clone(c.Addresses)
	var errs []error
	for tried := map[string]bool{}; len(queue) > 0; {
		address := queue[0]
		queue = queue[1:]
		if address == "" || tried[address] {
			continue
		}
		tried[address] = true
		a, err := c.ask(ctx, address, q)
		switch kind := fault.KindOf(err); {
		case err == nil:
			return a, nil
		case kind == fault.Elsewhere:
			// Ask the leader next. Its address is "" if the replica knows no leader.
			queue = append([]string{a.Leader}, queue...)
		case kind != fault.Unavailable:
			return &answer{}, err
		}
		errs = append(errs, err)
	}
	if len(errs) == 0 {
		return &answer{}, fault.New(fault.Invalid, "no address of the configuration service is known: name one with -n")
	}
	all := errors.Join(errs...)
	if errors.Is(all, fault.Elsewhere) {
		return &answer{}, fault.Wrap(fault.Elsewhere, all, "")
	}
	return &answer{}, fault.Wrap(fault.Unavailable, all, "no replica of the configuration service can do it")
}

// ask sends a request to one replica. It logs in if the certificate is not enough.
func (c *Client) ask(ctx context.Context, address string, q *request) (*answer, error) {
	const (
		withoutLogin = false
		withLogin    = true
	)
	// Try the certificate alone, unless an earlier request has needed the password.
	if c.Security != nil && c.password == "" {
		a, err := c.send(ctx, address, q, withoutLogin)
		canLogIn := c.Password != nil || c.Prove != nil
		if !errors.Is(err, fault.Denied) || !canLogIn {
			return a, err
		}
	}
	if err := c.readPassword(); err != nil {
		return &answer{}, err
	}
	return c.send(ctx, address, q, withLogin)
}

// readPassword asks for the password, unless it is cached or not needed. The caller must have no
// connection open, because typing can take longer than a replica keeps an idle connection.
func (c *Client) readPassword() (err error) {
	if c.password == "" && c.Password != nil && c.Prove == nil {
		c.password, err = c.Password()
	}
	return err
}

// send sends a request on a new connection, and returns the answer. With withLogin, it logs in
// first.
func (c *Client) send(ctx context.Context, address string, q *request, withLogin bool) (*answer, error) {
	conn, err := dial(ctx, address, c.Security)
	if err != nil {
		return &answer{}, err
	}
	defer func() { _ = conn.Close() }()
	if withLogin {
		if err := c.logIn(ctx, conn); err != nil {
			return &answer{}, err
		}
	}
	return conn.call(ctx, q)
}

// logIn proves to the replica that the user knows the password, and lets the replica prove the
// same. If c.Prove is set, logIn proves write access to the store instead.
func (c *Client) logIn(ctx context.Context, conn *clientConn) error {
	if c.Prove != nil {
		return c.prove(ctx, conn)
	}
	if c.Password == nil {
		return fault.New(fault.Denied, "this host has no certificate of the cluster, and there is no password")
	}
	// c.password caches what the callback c.Password has returned.
	login, err := clientLogin(c.password, conn.link.conn.ConnectionState())
	if err != nil {
		return err
	}

	// Exchange the messages of SCRAM until the conversation is done. The client begins it.
	const noChallenge = ""
	text, err := login.Step(noChallenge)
	for err == nil {
		var a *answer
		a, err = conn.call(ctx, &request{Op: opLogin, Login: text})
		if err != nil {
			break
		}
		text, err = login.Step(a.Login)
		if err == nil && login.Done() {
			break
		}
	}
	if err == nil && !login.Valid() {
		err = fault.New(fault.Denied, "the server does not know the password")
	}
	// After a failure, forget the password, so that the next request asks for it again.
	if err != nil {
		c.password = ""
	}
	// fault.Wrap returns nil if err is nil.
	return fault.Wrap(fault.KindOf(err), err, "log in to %s", conn.link.conn.RemoteAddr())
}

// clientConn is a connection to a replica.
type clientConn struct{ link *link }

// dial connects to a replica. If security is nil, the replica is not authenticated until logIn has
// succeeded.
func dial(ctx context.Context, address string, security *tls.Config) (*clientConn, error) {
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: toReplica(security, clientProtocol)}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "cannot reach the configuration service at %s", address)
	}
	return &clientConn{newLink(conn.(*tls.Conn))}, nil
}

// toReplica returns the TLS settings for a connection to a replica. The other side must have a
// replica's certificate. The host name in the certificate is not checked, because the file
// control/name can give any name for the replica.
func toReplica(security *tls.Config, protocol string) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS13}
	if security != nil {
		c = security.Clone()
		c.VerifyConnection = func(s tls.ConnectionState) error {
			if _, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: security.RootCAs}); err != nil {
				return err
			}
			return role.Check(s.PeerCertificates[0], role.Replica)
		}
	}
	c.InsecureSkipVerify = true // VerifyConnection or logIn authenticates the replica instead
	c.NextProtos = []string{protocol}
	return c
}

func (c *clientConn) Close() error { return c.link.conn.Close() }

// call sends a request and waits for the answer.
func (c *clientConn) call(ctx context.Context, q *request) (*answer, error) {
	stop := context.AfterFunc(ctx, func() { _ = c.link.conn.Close() })
	defer stop()
	a := &answer{}
	err := c.link.send(q)
	if err == nil {
		err = c.link.receive(a, maxMessage)
	}
	if err != nil {
		return &answer{}, fault.Wrap(fault.Unavailable, err, "the configuration service at %s did not answer",
			c.link.conn.RemoteAddr())
	}
	if a.Error != "" {
		return a, fault.New(a.Kind, "%s", a.Error)
	}
	return a, nil
}
