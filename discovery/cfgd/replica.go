package cfgd

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"ostor/discovery/cfgd/raftlog"
	"ostor/discovery/configuration"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/rpc/unauthenticated"
)

// Options configures [Run].
type Options struct {
	Dir    string // the directory of the replica
	Logger *slog.Logger
	// Publish writes the configuration to the storages that this host mounts, and returns the
	// newest configuration that they have afterwards. It must return when the context ends, even if
	// a mount hangs. After an error it is called again later.
	Publish func(context.Context, *configuration.State) (newest *configuration.State, err error)
	Ready   func(address string) // called when the replica knows the configuration
	// HasProof reports whether the store of this cluster has the file that Client.Prove makes for a
	// name. It must return when the context ends. If it is nil, clients can log in only with the
	// password.
	HasProof func(ctx context.Context, s *configuration.State, name string) bool
}

// Replica is a running replica of the configuration service.
type Replica struct {
	opts            Options
	log             *slog.Logger
	self            member
	security        *tls.Config
	machine         *machine
	raft            *raft.Raft
	layer           *raftLayer
	work            sync.WaitGroup
	broken          chan error // receives the error that ends Run; capacity 1
	unauthenticated *unauthenticated.List

	// The mutex "members" is held during a change of membership. Raft's members may then differ
	// from the replicas in the configuration.
	members sync.Mutex
	// readTerm is the last term of Raft in which this replica, as the leader, has applied all
	// earlier changes. The mutex "members" guards it.
	readTerm uint64
}

const (
	raftProtocol   = "ostor-raft/1." // followed by the number of rebuilds of the service
	clientProtocol = "ostor-configuration/1"

	handshakeTimeout = 10 * time.Second
	raftTimeout      = 10 * time.Second // limits the time for a message between replicas
	changeTimeout    = 10 * time.Second // limits how long Raft may take to accept a change
	reconcileEvery   = 5 * time.Second
	// A replica publishes the configuration this often even without a change, because a storage may
	// be mounted later.
	publishEvery   = time.Minute
	publishTimeout = 20 * time.Second
	// A follower waits for followerDelay before it publishes the configuration, so that the leader
	// publishes first.
	followerDelay = 10 * time.Second

	maxUnauthenticated = 32
	loginTime          = 30 * time.Second // limits the time for the handshake and the login together
)

// Run serves the replica in Options.Dir until ctx ends, or until it cannot continue.
func Run(ctx context.Context, o Options) (err error) {
	r := &Replica{opts: o, log: o.Logger.With("component", "configuration"), broken: make(chan error, 1),
		unauthenticated: unauthenticated.New(maxUnauthenticated, loginTime)}
	r.self, err = readMember(o.Dir)
	if err != nil {
		return err
	}
	r.security, err = Credentials(o.Dir)
	if err != nil {
		return err
	}

	// Open the port and the log, and start Raft.
	r.security.NextProtos = []string{r.self.protocol(), clientProtocol}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", r.self.Address)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "listen for the configuration service")
	}
	const createLog = false
	store, err := raftlog.Open(filepath.Join(r.self.data(o.Dir), logDir), createLog)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	r.machine = newMachine(store, r.fail)
	r.layer = &raftLayer{listener.Addr(), r.security, r.self.protocol(), make(chan net.Conn), make(chan struct{})}
	if err := r.startRaft(store); err != nil {
		return errors.Join(err, listener.Close())
	}

	// Serve until ctx ends or the replica fails. Then stop the goroutines, and Raft last.
	running, stop := context.WithCancel(ctx)
	defer stop()
	r.work.Go(func() { r.accept(running, listener) })
	r.work.Go(func() { r.maintain(running) })
	r.work.Go(func() { r.publishAlways(running) })
	select {
	case <-ctx.Done():
	case err = <-r.broken:
	}
	stop()
	err = errors.Join(err, listener.Close())
	r.work.Wait()
	return errors.Join(err, r.raft.Shutdown().Error())
}

// protocol returns the ALPN name of the protocol between replicas. It contains the number of
// rebuilds, so that replicas from before a rebuild cannot connect.
func (m member) protocol() string { return raftProtocol + strconv.Itoa(int(m.Rebuilds)) }

// fail ends Run with an error. Only the first error counts.
func (r *Replica) fail(err error) {
	select {
	case r.broken <- err:
	default:
	}
}

// startRaft loads the last committed configuration, checks that the service was not rebuilt without
// this replica, and starts Raft.
func (r *Replica) startRaft(store *raftlog.Store) error {
	logger := hclog.New(&hclog.LoggerOptions{Output: &logWriter{Logger: r.log}, Level: hclog.Error, DisableTime: true})
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(r.self.data(r.opts.Dir), keptSnapshots, logger)
	if err != nil {
		return err
	}
	committed, err := store.Committed()
	if err == nil {
		err = r.machine.loadLast(snapshots, committed)
	}
	if err != nil {
		return err
	}
	if err := r.checkLost(); err != nil {
		return err
	}
	const connectionsPerReplica = 3
	transport := raft.NewNetworkTransportWithLogger(r.layer, connectionsPerReplica, raftTimeout, logger)
	r.raft, err = raft.NewRaft(raftConfig(r.self.Replica, logger), r.machine, store, store, snapshots, transport)
	if err != nil {
		return errors.Join(fault.Wrap(fault.Corrupt, err, "start the replica"), transport.Close())
	}
	return nil
}

// raftConfig returns the Raft settings of a replica. The timeouts are long, so that busy hosts and
// slow disks cause no elections. With a nil logger, Raft logs nothing.
func raftConfig(self configuration.Replica, logger hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(self.Host.String())
	c.HeartbeatTimeout = 4 * time.Second
	c.ElectionTimeout = 4 * time.Second
	c.LeaderLeaseTimeout = 2 * time.Second
	c.NoLegacyTelemetry = true
	c.Logger = logger
	if logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	return c
}

// logWriter passes the lines of the Raft library to the log. The library repeats a line many times
// a second while a replica is down, so logWriter passes each line only once a minute.
type logWriter struct {
	*slog.Logger

	mu    sync.Mutex
	seen  map[string]bool
	since time.Time
}

// Write logs a line of the Raft library as a warning, unless the same line was logged a short time
// ago.
func (w *logWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	w.mu.Lock()
	defer w.mu.Unlock()
	// Forget the seen lines after a minute, or when they are too many.
	if len(w.seen) > 100 || time.Since(w.since) > time.Minute {
		w.seen = map[string]bool{}
		w.since = time.Now()
	}
	if !w.seen[text] {
		w.seen[text] = true
		w.Warn("a message of the raft library", "message", text)
	}
	return len(line), nil
}

// raftLayer connects replicas. It implements raft.StreamLayer.
type raftLayer struct {
	address  net.Addr
	security *tls.Config
	protocol string
	incoming chan net.Conn
	closed   chan struct{}
}

func (l *raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c := toReplica(l.security, l.protocol)
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", string(address), c)
}

// Accept returns the next incoming connection for Raft, or net.ErrClosed once the layer is closed.
func (l *raftLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *raftLayer) Close() error {
	close(l.closed)
	return nil
}

func (l *raftLayer) Addr() net.Addr { return l.address }

// maintain calls Options.Ready once the replica knows the configuration. From then on it brings
// Raft's members in line with the configuration, after each change and every reconcileEvery.
func (r *Replica) maintain(ctx context.Context) {
	tick := time.NewTicker(reconcileEvery)
	defer tick.Stop()
	ready := false
	for ctx.Err() == nil {
		if r.machine.State() != nil {
			if !ready && r.opts.Ready != nil {
				r.opts.Ready(r.self.Address)
			}
			ready = true
			if err := r.reconcileMembers(ctx); err != nil {
				r.log.Debug("cannot change the members yet", logkey.Error, err)
			}
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		// The state has changed. Element 0 is the channel for maintain.
		case <-r.machine.changed[0]:
		}
	}
}

// publishAlways writes the configuration to the mounts when it has changed, and from time to time,
// until ctx ends.
func (r *Replica) publishAlways(ctx context.Context) {
	if r.opts.Publish == nil {
		return
	}
	delay := reconcileEvery
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		// The state has changed. Element 1 is the channel for publishAlways.
		case <-r.machine.changed[1]:
		}
		s := r.machine.State()
		if s == nil {
			continue
		}
		// A follower waits, so that the leader publishes first.
		if r.raft.State() != raft.Leader && pause.For(ctx, followerDelay) != nil {
			return
		}
		// After a failure, try again sooner.
		delay = publishEvery
		if !r.publish(ctx, s) {
			delay = reconcileEvery
		}
	}
}

// checkLost returns an error if the service was rebuilt without this replica. It runs before Raft
// starts. Otherwise lost replicas that return could accept changes until their first attempt to
// publish.
func (r *Replica) checkLost() error {
	s := r.machine.State()
	if s == nil || r.opts.Publish == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	// Publish returns the newest configuration on the mounts. If it fails, a later attempt makes
	// the check.
	newest, _ := r.opts.Publish(ctx, s)
	return r.lostTo(newest)
}

// lostTo returns an error if the service was rebuilt without this replica. That is so if newest,
// the published configuration, counts more rebuilds than this replica does.
func (r *Replica) lostTo(newest *configuration.State) error {
	if newest == nil || newest.Rebuilds() <= r.self.Rebuilds {
		return nil
	}
	return fault.New(fault.Precondition, "the configuration service was made again without this replica, with the "+
		"replicas %v: run ostor cluster join here, or remove %s and use ostor ctl join", newest.Replicas, r.opts.Dir)
}

// publish writes the configuration to the mounts, and reports whether that has succeeded. It stops
// the replica if the service was rebuilt without it.
func (r *Replica) publish(ctx context.Context, s *configuration.State) (done bool) {
	limited, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	newest, err := r.opts.Publish(limited, s)
	mountIsAhead := newest != nil && newest.Epoch > s.Epoch
	switch {
	// lostTo returns an error if the published configuration shows a rebuild without this replica.
	case r.lostTo(newest) != nil:
		r.fail(r.lostTo(newest))
	case mountIsAhead && r.raft.State() == raft.Leader && r.machine.State() == s:
		// A follower can lag behind the mount, but the leader's current state never should.
		r.log.Error("this service has lost changes that are published: stop all replicas, and run ostor ctl "+
			"rebuild-config", "epoch", uint64(s.Epoch), "published", uint64(newest.Epoch))
	case errors.Is(err, fault.Busy): // the command that has made the change publishes it too
		r.log.Debug("another process is publishing the configuration", logkey.Error, err)
	case ctx.Err() == nil && err != nil:
		r.log.Warn("cannot publish the configuration, will retry", logkey.Error, err)
	}
	return err == nil
}

// reconcileMembers brings Raft's members in line with the replicas in the configuration. A follower
// without a vote asks for one. The leader removes at most one surplus replica or member in each
// call.
func (r *Replica) reconcileMembers(ctx context.Context) error {
	r.members.Lock()
	defer r.members.Unlock()
	s := r.machine.State()
	f := r.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return err
	}
	members := map[raft.ServerID]raft.ServerSuffrage{}
	for _, m := range f.Configuration().Servers {
		members[m.ID] = m.Suffrage
	}
	if r.raft.State() != raft.Leader {
		if members[raft.ServerID(r.self.Host.String())] == raft.Nonvoter {
			return r.askForVote(ctx)
		}
		return nil
	}

	// After a restart the state can be stale. So in each new term, wait until all earlier changes
	// are applied. r.readTerm is the last term in which this leader has done so.
	if term := r.raft.CurrentTerm(); term != r.readTerm {
		if err := r.withKind(r.raft.Barrier(changeTimeout).Error()); err != nil {
			return err
		}
		s = r.machine.State()
		r.readTerm = term
	}
	for _, other := range s.Replicas {
		id := raft.ServerID(other.Host.String())
		if _, found := members[id]; !found {
			// The replica is no member of Raft any more, so drop it from the configuration too.
			_, err := r.change(&configuration.Change{RemoveReplica: &other.Host})
			return err
		}
		delete(members, id)
	}
	// The remaining members are not in the configuration, because an administrator has removed
	// them. Remove one of them from Raft; later calls remove the others.
	const anyIndex = 0 // remove the member even if Raft's members have changed meanwhile
	for id := range members {
		return r.withKind(r.raft.RemoveServer(id, anyIndex, changeTimeout).Error())
	}
	return nil
}

// askForVote asks the leader to make this replica a voter. A new replica gets its vote only once it
// runs, because otherwise it would count toward the majority without being able to answer.
func (r *Replica) askForVote(ctx context.Context) error {
	leader, _ := r.raft.LeaderWithID()
	if leader == "" {
		return fault.New(fault.Unavailable, "there is no leader")
	}
	c, err := dial(ctx, string(leader), r.security)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_, err = c.call(ctx, &request{Op: opVote})
	return err
}

// change makes a change with the agreement of a majority. It returns fault.Elsewhere if this
// replica is not the leader.
func (r *Replica) change(c *configuration.Change) (*configuration.State, error) {
	c.Version = configuration.ChangeVersion
	c.Time = time.Now()
	b, err := c.Encode()
	if err != nil {
		return nil, err
	}
	f := r.raft.Apply(b, changeTimeout)
	if err := f.Error(); err != nil {
		return nil, r.withKind(err)
	}
	o := f.Response().(outcome)
	return o.state, o.err
}

// withKind gives an error of Raft its fault kind, and a message for the operator.
func (r *Replica) withKind(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fault.Wrap(fault.Elsewhere, err, "this replica is not the leader")
	case err != nil:
		return fault.Wrap(fault.Unavailable, err, "the configuration service has no majority, or is too slow: "+
			"the change may still happen")
	}
	return nil
}
