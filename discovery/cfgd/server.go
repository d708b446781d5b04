package cfgd

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"ostor/discovery/authority"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/rpc/role"
)

// accept serves connections until the listener is closed.
func (r *Replica) accept(ctx context.Context, l net.Listener) {
	for {
		c, err := l.Accept()
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return
		case errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE):
			// Too many files are open. Close a connection that has not logged in, or else wait.
			if !r.unauthenticated.CloseOne() {
				time.Sleep(100 * time.Millisecond)
			}
			continue
		default:
			r.fail(fault.Wrap(fault.Unavailable, err, "accept connections"))
			return
		}
		// The connection stays in the list of unauthenticated ones until the function "leave" is
		// called.
		leave := r.unauthenticated.Enter(c)
		r.work.Go(func() { r.serve(ctx, tls.Server(c, r.security), leave) })
	}
}

// serve serves one connection. It calls leave once the client is authenticated, to remove the
// connection from the list of unauthenticated ones.
func (r *Replica) serve(ctx context.Context, c *tls.Conn, leave func()) {
	defer leave()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	_ = c.SetDeadline(time.Now().Add(handshakeTimeout))
	if err := c.HandshakeContext(ctx); err != nil {
		r.log.Debug("refused a connection", "remote", c.RemoteAddr().String(), logkey.Error, err)
		_ = c.Close()
		return
	}
	state := c.ConnectionState()
	peerRole, host := authority.RoleOf(state)
	switch {
	case state.NegotiatedProtocol == r.self.protocol() && peerRole == role.Replica:
		// Another replica has connected. Hand the connection over to Raft, which then closes it. So
		// remove the deadline, and call stop, so that the end of ctx does not close it.
		leave()
		stop()
		_ = c.SetDeadline(time.Time{})
		select {
		case r.layer.incoming <- c:
		case <-r.layer.closed:
			_ = c.Close()
		}
		return
	case state.NegotiatedProtocol == clientProtocol:
		s := &session{replica: r, link: newLink(c), role: peerRole, host: host}
		if peerRole != "" { // the client has a certificate of the cluster
			leave()
		}
		if err := s.serve(ctx, leave); err != nil {
			r.log.Info("a client failed", "remote", c.RemoteAddr().String(), logkey.Error, err)
		}
	}
	_ = c.Close()
}

// isKnownHost reports whether the holder of a certificate still belongs to the cluster. r and host
// are the role and the host id in the certificate.
func isKnownHost(s *configuration.State, r role.Role, host string) bool {
	id, err := cluster.ParseID(host)
	if err != nil {
		return false
	}
	if _, found := s.Host(cluster.HostID(id)); found {
		return true
	}
	hasReplica := slices.ContainsFunc(s.Replicas, func(m configuration.Replica) bool {
		return m.Host == cluster.HostID(id)
	})
	return r == role.Replica && hasReplica
}

// session is the connection of a client.
type session struct {
	replica  *Replica
	link     *link
	role     role.Role // the role in the client's certificate; "" without a certificate
	host     string    // the host id in the client's certificate
	loggedIn bool      // the client has logged in with the password or with a proof
}

// serve answers requests until the client closes the connection. It calls onLogin when the client
// is logged in.
func (s *session) serve(ctx context.Context, onLogin func()) error {
	for {
		q := &request{}
		// A client without a certificate may send only small messages until it has logged in.
		limit := maxMessage
		if s.role == "" && !s.loggedIn {
			limit = maxLogin
		}
		if err := s.link.receive(q, limit); err != nil {
			if errors.Is(err, net.ErrClosed) || isEnd(err) {
				return nil
			}
			return err
		}
		a, err := s.answer(ctx, q)
		if err != nil {
			a = &answer{Error: err.Error(), Kind: fault.KindOf(err)}
			if errors.Is(err, fault.Elsewhere) {
				leader, _ := s.replica.raft.LeaderWithID()
				a.Leader = string(leader)
			}
		}
		if s.loggedIn {
			onLogin()
		}
		if err := s.link.send(a); err != nil {
			return err
		}
	}
}

// answer processes a request.
func (s *session) answer(ctx context.Context, q *request) (*answer, error) {
	switch q.Op {
	case opLogin:
		return s.login(q)
	case opProve:
		return s.checkProof(ctx)
	}

	// All other operations need a login, or the certificate of a host that is still in the cluster.
	r := s.replica
	state := r.machine.State()
	switch {
	case s.role == "" && !s.loggedIn:
		return nil, fault.New(fault.Denied, "log in first")
	case state == nil:
		return nil, fault.New(fault.Unavailable,
			"this replica has no configuration yet: try again soon, or ask another one")
	case s.loggedIn || isKnownHost(state, s.role, s.host):
		// The client is admitted.
	case r.raft.State() != raft.Leader: // a follower may not know a new host yet
		return nil, fault.New(fault.Elsewhere, "this replica does not know host %s", s.host)
	default:
		return nil, fault.New(fault.Denied, "host %s was removed from the cluster", s.host)
	}
	switch q.Op {
	case opState:
		return &answer{State: state.Public(), Voters: r.voters()}, nil
	case opChange:
		if err := s.mayChange(state, q.Change); err != nil {
			return nil, err
		}
		if q.Change.RemoveReplica != nil {
			if err := r.mayLeave(state, *q.Change.RemoveReplica); err != nil {
				return nil, err
			}
		}
		after, err := r.change(q.Change)
		if err != nil {
			return nil, err
		}
		return &answer{State: after.Public()}, nil
	case opJoin:
		return s.join(q)
	case opAddHost:
		return s.addHost(q)
	case opProbe:
		return s.probe(ctx, q)
	case opVote:
		return s.vote(state)
	}
	return nil, fault.New(
		fault.NotSupported,
		"this replica does not know the operation %.20q: update ostor on its host",
		q.Op,
	)
}

// voters returns how many replicas have a vote, 0 when it is not known.
func (r *Replica) voters() (n int) {
	f := r.raft.GetConfiguration()
	if f.Error() != nil {
		return 0
	}
	for _, m := range f.Configuration().Servers {
		if m.Suffrage == raft.Voter {
			n++
		}
	}
	return n
}

// login answers one of the two messages that a client sends in a SCRAM login. The second one logs
// the client in.
func (s *session) login(q *request) (*answer, error) {
	state := s.replica.machine.State()
	if state == nil {
		return nil, fault.New(fault.Unavailable, "this replica has no configuration yet: ask another one")
	}
	if s.link.login == nil {
		login, err := serverLogin(state.Secrets.Password, s.link.conn.ConnectionState())
		if err != nil {
			return nil, err
		}
		s.link.login = login
	}
	text, err := s.link.login.Step(q.Login)
	if err != nil {
		s.link.login = nil
		time.Sleep(time.Second) // limits how fast one connection can guess passwords
		return nil, fault.New(fault.Denied, "wrong password")
	}
	s.loggedIn = s.link.login.Valid()
	return &answer{Login: text}, nil
}

// mayChange returns an error if the client may not make a change. Adding a storage or a new host
// needs a login. For most other changes a host's certificate is enough.
func (s *session) mayChange(state *configuration.State, c *configuration.Change) error {
	switch {
	case c == nil:
		return fault.New(fault.Invalid, "a change is missing")
	case c.Create != nil || c.Restore != nil || c.AddReplica != nil:
		return fault.New(fault.Invalid, "clients cannot make this change")
	case s.loggedIn:
		return nil
	case c.AddStorage != nil:
		return errPassword
	case c.AddHost != nil:
		if _, known := state.Host(c.AddHost.ID); !known {
			return errPassword
		}
	}
	return nil
}

// errPassword makes the client ask for the password.
var errPassword = fault.New(fault.Denied, "this needs the password of the cluster")

// mayLeave refuses to remove a replica unless a majority of the remaining replicas answers. Without
// that majority, they could not even agree on the removal.
func (r *Replica) mayLeave(s *configuration.State, leaving cluster.HostID) error {
	if r.raft.State() != raft.Leader {
		return fault.New(fault.Elsewhere, "this replica is not the leader")
	}
	stay := 0
	reachable := 0
	for _, other := range s.Replicas {
		if other.Host == leaving {
			continue
		}
		stay++
		ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
		if c, err := dial(ctx, other.Address, r.security); err == nil {
			reachable++
			_ = c.Close()
		}
		cancel()
	}
	hasMajority := 2*reachable > stay
	if stay > 0 && !hasMajority {
		return fault.New(fault.Precondition, "only %d of the %d other replicas answer: start the others first, or run "+
			"ostor ctl rebuild-config if they are lost", reachable, stay)
	}
	return nil
}

// join adds a replica, and returns its certificate.
func (s *session) join(q *request) (*answer, error) {
	if !s.loggedIn {
		return nil, errPassword
	}
	if q.Replica == nil {
		return nil, fault.New(fault.Invalid, "a replica is missing")
	}
	r := s.replica
	r.members.Lock()
	defer r.members.Unlock()
	// The new replica gets no vote until it runs.
	server := serverOf(*q.Replica, raft.Nonvoter)
	// Refuse to replace this replica, even if it is a follower. It can become the leader at any
	// moment, and would then remove itself.
	switch {
	case q.Replica.Host == r.self.Host:
		return nil, fault.New(fault.Exists, "the replica of this host runs already")
	case q.Replica.Address == r.self.Address:
		return nil, fault.New(fault.Exists, "%s is the address of host %s", r.self.Address, r.self.Host)
	case q.MaxReplicas > 0 && r.hasEnough(q.Replica.Host, q.MaxReplicas):
		return nil, fault.New(fault.TooLarge, "the configuration has %d replicas already", q.MaxReplicas)
	}

	// Remove a former member with the same id or address. A replica that has lost its disk must not
	// keep its vote, because it has forgotten what it agreed to. Its host may have got a new id
	// since.
	const anyIndex = 0 // make the changes even if Raft's members have changed meanwhile
	members := r.raft.GetConfiguration()
	if err := r.withKind(members.Error()); err != nil {
		return nil, err
	}
	for _, m := range members.Configuration().Servers {
		if m.ID != server.ID && m.Address != server.Address {
			continue
		}
		if err := r.withKind(r.raft.RemoveServer(m.ID, anyIndex, changeTimeout).Error()); err != nil {
			return nil, err
		}
	}

	// Add the replica to Raft and to the configuration, and issue its certificate.
	if err := r.withKind(r.raft.AddNonvoter(server.ID, server.Address, anyIndex, changeTimeout).Error()); err != nil {
		return nil, err
	}
	state, err := r.change(&configuration.Change{AddReplica: q.Replica})
	if err != nil {
		return nil, err
	}
	cert, err := authority.Issue(state, q.PublicKey, role.Replica, q.Replica.Host.String(),
		namesOf(q.Replica.Address), time.Now())
	if err != nil {
		return nil, err
	}
	// Pass the saved password on to the new replica. It is "" if a person has chosen the password.
	password, err := SavedPassword(r.opts.Dir)
	return &answer{State: state.Public(), Certificate: cert, Password: password}, err
}

// hasEnough reports whether a new replica on a host would make more than limit replicas. It reports
// false if the new replica replaces a former replica of that host. Only the leader knows the
// current number, so a follower always reports false.
func (r *Replica) hasEnough(host cluster.HostID, limit int) bool {
	s := r.machine.State()
	_, replaces := s.Replica(host)
	return !replaces && len(s.Replicas) >= limit && r.raft.State() == raft.Leader
}

// addHost adds a host, and returns its certificate.
func (s *session) addHost(q *request) (*answer, error) {
	if !s.loggedIn {
		return nil, errPassword
	}
	if q.Host == nil {
		return nil, fault.New(fault.Invalid, "a host is missing")
	}
	state, err := s.replica.change(&configuration.Change{AddHost: q.Host})
	if err != nil {
		return nil, err
	}
	names := append(namesOf(q.Host.Address), q.Host.Name)
	cert, err := authority.Issue(state, q.PublicKey, role.Host, q.Host.ID.String(),
		slices.Compact(names), time.Now())
	return &answer{State: state.Public(), Certificate: cert}, err
}

// vote makes the replica that has sent the request a voter.
func (s *session) vote(state *configuration.State) (*answer, error) {
	id, err := cluster.ParseID(s.host)
	if err != nil || s.role != role.Replica {
		return nil, fault.New(fault.Denied, "only replicas vote")
	}
	const anyIndex = 0 // add the voter even if Raft's members have changed meanwhile
	for _, other := range state.Replicas {
		if other.Host == cluster.HostID(id) {
			m := serverOf(other, raft.Voter)
			r := s.replica
			return &answer{}, r.withKind(r.raft.AddVoter(m.ID, m.Address, anyIndex, changeTimeout).Error())
		}
	}
	return nil, fault.New(fault.NotFound, "host %s has no replica", s.host)
}
