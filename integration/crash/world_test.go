package crash

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testgateway"
	"ostor/nameserver"
	"ostor/objserver"
	"ostor/pools"
)

const (
	nameServers, objectServers = 1, 2

	hostID    = cluster.HostID(0x5eed)
	userEmail = "alice@example.com"
)

// long reports whether OSTOR_CRASH=long asks for all cases instead of a sample.
func long() bool { return os.Getenv("OSTOR_CRASH") == "long" }

// machine is what a cluster runs on: the mount, the host-local directory, and the number of the
// host's boot.
type machine struct {
	mount fsbackend.FS
	local fsbackend.FS
	boot  uint64
}

// worldOptions configures a cluster.
type worldOptions struct {
	clock func() time.Time // the clock of the name servers; nil means time.Now
	unit  time.Duration    // N, the unit of time of the leases
	lazy  bool             // run no janitors in the background; the test calls collect

	leaseClock lease.Clock // if set, the leases use this clock and may lapse
	otherHost  bool        // run as a second host, which takes over the services of the first
}

// world is a running cluster.
type world struct {
	*testcluster.Cluster
	log      *logSink
	accounts *account.Accounts
	gateway  *gateway.Gateway
}

// newMachine returns a machine in its first boot, with an empty volume on its mount. It also
// returns that mount as a memfs.FS.
func newMachine(t testing.TB) (machine, *memfs.FS) {
	t.Helper()
	fs := memfs.New()
	if _, err := discovery.CreateVolume(fs, discovery.VolumeSpec{Names: nameServers,
		Objects: objectServers}); err != nil {
		t.Fatal(err)
	}
	// The machine gets the mount, an empty host-local directory, and the boot number 1.
	return machine{fs, memfs.New(), 1}, fs
}

// tiny is a pool geometry with small files, so that files are created and removed all the time.
func tiny(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 4} }

// start runs the cluster on m. After an error it stops everything that it has started.
func start(ctx context.Context, m machine, o worldOptions) (*world, error) {
	log := &logSink{}
	c, err := testcluster.Open(o.cluster(m, slog.New(log)))
	if err != nil {
		return nil, err
	}
	w := &world{Cluster: c, log: log}
	if err := w.serve(ctx); err != nil {
		_ = w.Close()
		return nil, errors.Join(err, log.problem())
	}
	return w, nil
}

// cluster returns the options for servers with real leases. Their logs and memtables are so small
// that they fill up all the time.
func (o worldOptions) cluster(m machine, logger *slog.Logger) testcluster.Options {
	host := uint64(hostID)
	if o.otherHost {
		host++
	}
	return testcluster.Options{FS: m.mount, Existing: true, Standalone: true, Logger: logger,
		Own: func(ctx context.Context, id cluster.ServiceID) (testcluster.Owner, error) {
			return lease.Acquire(ctx, lease.Options{FS: m.mount, Dir: discovery.ServiceDir(id), Host: host,
				Boot: m.boot, Local: m.local, Takeover: o.otherHost, Clock: o.leaseClock, MayLapse: o.leaseClock != nil,
				Profile: lease.Profile{N: o.unit}, Logger: logger})
		},
		Routing: func(r *discovery.Options) {
			r.PollEvery = time.Hour
			r.RetryFor = time.Millisecond
		},
		Name: func(s *nameserver.Options) {
			s.SegmentBytes = 256 << 10
			s.LogBytes = 1 << 20
			s.MemtableBytes = 16 << 10
			s.Clock = o.clock
		},
		Object: func(s *objserver.Options) {
			s.SegmentBytes = 256 << 10
			s.LogBytes = 1 << 20
			s.MemtableBytes = 128 << 10
			s.Geometry = tiny
			s.JanitorEvery = 50 * time.Millisecond
			if o.lazy {
				s.JanitorEvery = -1 // A negative interval turns the janitor off.
			}
		}}
}

// serve starts the servers, writes the files that name their owners, and starts a gateway.
func (w *world) serve(ctx context.Context) (err error) {
	if err := w.StartAll(ctx); err != nil {
		return err
	}
	for _, id := range w.services() {
		if err := publish(w.FS, id, w.Owner(id)); err != nil {
			return err
		}
	}
	w.accounts, err = testgateway.Accounts(w.Topology, nil)
	if err != nil {
		return err
	}
	w.gateway, err = testgateway.New(w.Topology, gateway.Options{Accounts: w.accounts, Logger: slog.New(w.log),
		ServiceID: cluster.NewServiceID(cluster.TypeGateway, 1)})
	return err
}

func (w *world) services() []cluster.ServiceID {
	return slices.Concat(w.Volume.Objects(), w.Volume.Names)
}

// publish writes the files that tell other processes which host and which generation own a service.
// The address in them is a dummy, because all calls stay in this process.
func publish(fs fsbackend.FS, id cluster.ServiceID, l testcluster.Owner) error {
	dir := discovery.ServiceDir(id)
	return errors.Join(discovery.PublishHost(fs, dir, hostID),
		discovery.PublishOwner(fs, dir, discovery.Owner{Service: id, Host: hostID,
			Generation: cluster.Generation(l.Generation()), Addresses: []string{"unix:/nowhere"}}))
}

// user returns the user of the test, and creates it if necessary.
func (w *world) user(ctx context.Context) (account.User, error) {
	u, err := w.accounts.FindEmail(ctx, userEmail)
	if errors.Is(err, fault.NotFound) {
		u, err = w.accounts.Create(ctx, account.CreateOptions{Email: userEmail})
	}
	return u, err
}

// check verifies every invariant of all services, and that none has logged a panic.
func (w *world) check(ctx context.Context) error { return errors.Join(w.Check(ctx), w.log.problem()) }

// collect expires guards, empties the garbage queues, moves small objects to their blocks, and runs
// the janitors.
func (w *world) collect(ctx context.Context) error {
	var err error
	for range 2 { // The first round can add links to the garbage queues, and the second frees them.
		for _, n := range w.Names {
			err = errors.Join(err, n.CollectNow(ctx))
		}
	}
	for _, o := range w.Objects {
		err = errors.Join(err, o.Checkpoint(ctx), o.Collect(ctx))
	}
	return err
}

// usage is the used space of all object servers. live and allocated are in bytes.
type usage struct{ objects, live, allocated int64 }

func (w *world) usage() (u usage) {
	for _, o := range w.Objects {
		s := o.Stats()
		u.objects += s.Objects
		u.live += s.LiveBytes
		u.allocated += s.Allocated
	}
	return u
}

// end stops the cluster cleanly and releases the leases, so that the next owners inherit the files.
func (w *world) end() error { return errors.Join(w.Stop(), w.Close()) }

// logSink is a slog.Handler that keeps the last warnings, and each message about a panic. A logged
// panic fails the test.
type logSink struct {
	mu   sync.Mutex
	last []string
	bad  []string
}

func (l *logSink) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (l *logSink) WithAttrs([]slog.Attr) slog.Handler               { return l }
func (l *logSink) WithGroup(string) slog.Handler                    { return l }

// Handle adds the record to the last twelve that the sink keeps. A record that mentions a panic is
// kept permanently.
func (l *logSink) Handle(_ context.Context, r slog.Record) error {
	line := r.Level.String() + " " + r.Message
	r.Attrs(func(a slog.Attr) bool {
		line += " " + a.String()
		return true
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = append(l.last, line)
	if len(l.last) > 12 {
		l.last = l.last[1:]
	}
	if strings.Contains(line, "panic") {
		l.bad = append(l.bad, line)
	}
	return nil
}

// problem returns an error when a panic was logged.
func (l *logSink) problem() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.bad) > 0 {
		return fmt.Errorf("logged: %s", strings.Join(l.bad, "\n"))
	}
	return nil
}

// tail returns the last warnings.
func (l *logSink) tail() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.last, "\n")
}
