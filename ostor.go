// Package ostor serves S3 from a directory. Name servers, object servers and an S3 gateway run in
// this process. The command `ostor serve`, the tests of ostor and other Go programs start it in the
// same way:
//
//	s3, err := ostor.Start(ctx, ostor.Options{Dir: dir})
//	if err != nil {
//		return err
//	}
//	defer s3.Close()
//	fmt.Println(s3.Endpoint, s3.AccessKey, s3.SecretKey)
package ostor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/internal/backup"
	"ostor/internal/backup/schedule"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// FirstUser is the e-mail address of the user that a new store gets.
const FirstUser = "admin@ostor.local"

// closeTimeout is how long Close waits for running requests and the last checkpoints.
const closeTimeout = 30 * time.Second

// Options say what [Start] serves. Only Dir is required.
type Options struct {
	// Dir is the ostor directory. A directory that is empty or does not exist becomes a new store.
	Dir string
	// Listen is the host:port of the S3 endpoint. The default is a free port of 127.0.0.1.
	Listen string
	// Log receives the server's messages. If it is nil, nothing is logged.
	Log *slog.Logger
	// OnLost is called when a service has lost its ownership or its storage, or when the file
	// system of Dir was mounted again. Requests that need the service then fail. No acknowledged
	// write is lost: close the server and start it again. A pause of the process or of its storage
	// does not count as a loss, unless another process has taken over. OnLost may be nil.
	OnLost func(error)
	// Config has all other settings. If it is nil, daemon.Defaults() applies.
	Config *daemon.Config
	// TuneRuntime adjusts the garbage collection and the threads of the Go runtime. Set it in a
	// program that does nothing but serve S3.
	TuneRuntime bool
	// MinIONames lets clients create buckets with the prefixes and suffixes that Amazon reserves,
	// such as --table-s3.
	MinIONames bool
	// BucketDirs creates a bucket of FirstUser for each empty directory in Dir, at the start and
	// later. If the store is inside a drive of MinIO, the directories of that drive count instead.
	BucketDirs bool
	// Fill can load data before the first client is let in, and before the default buckets are
	// created. It gets the Server with its keys, and the S3 handler. While it runs, liveness checks
	// get 200 and other requests get 503. If it fails, the start fails. Fill may be nil.
	Fill func(context.Context, *Server, http.Handler) error
	// Announce is called as the last step of the start, for a program that shows the keys of a new
	// user once. If it fails, the start fails. But if it fails because a disk is full, and there
	// are no new keys to show, the start goes on. Announce may be nil.
	Announce func(*Server) error
}

// Server is a running S3 endpoint.
type Server struct {
	Endpoint string // http://host:port, or https:// with --https-cert
	Console  string // URL of the web console; "" without Config.Console
	// AccessKey and SecretKey belong to FirstUser. They are empty when that user is disabled,
	// deleted or has no keys.
	AccessKey, SecretKey string
	NewUser              bool   // true until one start has succeeded after FirstUser was created
	Volume               string // id of the served volume
	NewVolume            bool   // this start made the volume

	unannounced discovery.UnannouncedUser // the marker that says that FirstUser's keys were not shown yet

	env      *daemon.Env
	services []*daemon.Service
	topology *discovery.Topology
	gateway  *daemon.Gateway
	metrics  *daemon.Metrics
	untune   func() // stops the job of Options.TuneRuntime
	untrace  func() // sends the last traces

	unschedule func() // stops the scheduled backups
	unwatch    func() // stops the watch of Options.BucketDirs

	hurry     context.CancelFunc // makes the leases end instead of waiting for a mount that hangs
	running   context.Context    // ends when Shutdown has stopped the gateway
	stop      context.CancelFunc // cancels the context in the field running
	mu        sync.Mutex         // guards services after Start
	followers sync.WaitGroup     // the goroutines that stop services which are removed from the volume
}

// Start serves S3 from a directory until Close. ctx bounds only the start.
func Start(ctx context.Context, o Options) (s *Server, err error) {
	c := daemon.Defaults()
	if o.Config != nil {
		c = *o.Config
	}
	const hasLocalFiles = true
	if err := c.Complete(hasLocalFiles); err != nil {
		return nil, err
	}
	if o.Listen == "" {
		o.Listen = "127.0.0.1:0"
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	// On failure, add advice for the operator to the error.
	defer func() { err = daemon.WithRescued(daemon.ExplainOwner(err, c, o.Dir), o.Dir) }()

	// Check the settings and the directory, and open the store.
	if err := schedule.Check(c, o.Dir); err != nil {
		return nil, err
	}
	if err := prepareDir(c, o.Dir, o.BucketDirs); err != nil {
		return nil, err
	}
	env, err := daemon.OpenEnv(c, o.Dir, o.Log)
	if err != nil {
		return nil, err
	}
	env.OnLost = o.OnLost
	// On a full storage, let the services wait for space instead of failing. If o.Fill is to load
	// data first, the gateway turns clients away until then.
	env.AwaitSpace = true
	env.Closed = o.Fill != nil
	env.MinIONames = o.MinIONames
	if err := env.ReadGatewayFiles(); err != nil {
		return nil, err
	}
	env.WarnOfMount()
	if err := env.Probe(ctx); err != nil {
		return nil, err
	}

	// From here on, a failure must stop what has been started. The four functions each stop one
	// background activity, and do nothing until that activity has begun.
	s = &Server{env: env, untune: func() {}, untrace: func() {}, unschedule: func() {}, unwatch: func() {}}
	s.running, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	// Leases survive a pause of the mount until hurry is called. That happens in Shutdown, after
	// the file system was mounted again, and if ctx ends during the start.
	graceful, hurry := context.WithCancel(s.running)
	s.hurry = hurry
	env.SurvivePauses(graceful)
	stopHurryOnCancel := context.AfterFunc(ctx, hurry)
	defer stopHurryOnCancel()
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Shutdown(context.WithoutCancel(ctx)))
			s = nil
		}
	}()
	if o.TuneRuntime {
		s.untune = env.TuneRuntime()
	}

	// Listen first, so that an address in use is found before any service starts.
	l, err := net.Listen("tcp", o.Listen)
	if err != nil {
		return s, fault.Wrap(fault.Invalid, err, "listen for S3; choose another address with --listen")
	}
	s.untrace = env.Trace("ostor", l.Addr().String())
	defer func() {
		if err != nil && s.gateway == nil { // Once a gateway exists, it closes the listener.
			_ = l.Close()
		}
	}()

	// Start the metrics, the servers and the gateway, and announce the endpoint.
	registry := prometheus.NewRegistry()
	s.metrics, err = daemon.ServeMetrics(env, registry)
	if err != nil {
		return s, err
	}
	err = s.startServices(ctx)
	if err != nil {
		return s, err
	}
	err = s.startGateway(ctx, l, registry, &o)
	if err != nil {
		return s, err
	}
	s.metrics.Watch(s.services...)
	err = s.announce(o.Announce)
	if err != nil {
		return s, err
	}

	// Start the background work.
	s.unschedule = schedule.Start(s.running, env)
	for _, service := range slices.Clone(s.services) {
		s.followers.Go(func() { s.stopWhenRemoved(service) })
	}
	return s, nil
}

// announce sets s.NewUser, and calls tell, which is Options.Announce and may be nil. The first user
// stops being new only after that call. Otherwise a start that fails or is killed would use up the
// one occasion on which the secret key is shown.
func (s *Server) announce(tell func(*Server) error) (err error) {
	s.NewUser, err = s.unannounced.IsSet()
	if err != nil {
		return err
	}
	if tell != nil {
		err := tell(s)
		// The output of tell may be a file on a full disk. Start all the same, unless the keys of a
		// new user would be lost.
		isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
		if isFull && !s.NewUser {
			s.env.Log.Warn("cannot announce the endpoint", logkey.Error, err)
		} else if err != nil {
			return err
		}
	}
	if !s.NewUser {
		return nil
	}
	if err := s.unannounced.Clear(); err != nil {
		s.env.Log.Warn("the next start takes the first user for new again", logkey.Error, err)
	}
	return nil
}

// stopWhenRemoved stops a service when the volume does not have it any more.
func (s *Server) stopWhenRemoved(service *daemon.Service) {
	removed, cancel := s.topology.UntilRemoved(s.running, service.ID)
	defer cancel()
	<-removed.Done()
	if s.running.Err() != nil { // The server is shutting down, and Shutdown stops the service.
		return
	}
	// Take the server out of the topology before it stops.
	if service.Name != nil {
		s.topology.SetLocalName(service.ID, nil)
	} else {
		s.topology.SetLocalObject(service.ID, nil)
	}
	if err := service.Stop(s.running); err != nil {
		s.env.Log.Warn("cannot stop a removed service cleanly", logkey.Service, service.ID.String(), logkey.Error, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.services = slices.DeleteFunc(s.services, func(other *daemon.Service) bool { return other == service })
}

// prepareDir makes the ostor directory if it does not exist. It refuses a directory with other
// files, and the empty mount point of a missing file system.
func prepareDir(c daemon.Config, dir string, bucketDirs bool) error {
	if dir == "" {
		return fault.New(fault.Invalid, "name the directory to serve")
	}
	if err := daemon.CheckMount(c, dir); err != nil {
		return err
	}
	if err := daemon.MakeDir(dir); err != nil {
		return err
	}
	return c.CheckContent(dir, bucketDirs)
}

// startServices finds or makes the volume and starts its servers. Object servers start first,
// because name servers collect garbage there.
func (s *Server) startServices(ctx context.Context) error {
	e := s.env
	v, err := daemon.GatewayVolume(e.FS, e.Config.Volume)
	if errors.Is(err, fault.NotFound) && e.Config.Volume == "" {
		s.NewVolume = true
		v, err = daemon.InitVolume(e.FS, e.Config)
	}
	if err != nil {
		return err
	}

	// The settings ns and os apply only to a new volume, so warn if they do not match the servers
	// that the volume has.
	c := &e.Config
	wantsOtherNames := c.Names > 1 && c.Names != len(v.Names)
	wantsMoreObjects := c.Objects > 1 && c.Objects > len(v.Objects())
	if wantsOtherNames || wantsMoreObjects {
		e.Log.Warn("a setting has no effect", "setting", "ns, os", "advice",
			"they apply to a new store; ostor ctl add-services adds servers to this one")
	}
	if err := e.WatchMount(s.running, s.loseMount); err != nil {
		return err
	}
	s.Volume = v.ID.String()
	// s.unannounced is the file which says that the volume's first user is being made, and that
	// nobody has been told about that user yet.
	s.unannounced = discovery.UnannouncedUser{FS: e.FS, Volume: v.ID}
	s.topology, err = e.Topology(v)
	if err != nil {
		return err
	}
	e.Names = s.topology.NameServers
	e.Backups = backup.NewFinder(e)

	// Acquire all leases in parallel, and then start the servers one by one.
	if err := e.OwnAll(ctx, append(v.Objects(), v.Names...)); err != nil {
		return err
	}
	for _, id := range v.Objects() {
		o, err := daemon.StartObject(ctx, e, id)
		if err != nil {
			return err
		}
		s.services = append(s.services, o)
		s.topology.SetLocalObject(id, o.Bytes)
	}
	names, err := e.StartNames(ctx, v, s.topology)
	s.services = append(s.services, names...)
	return err
}

// loseMount handles a mount that was replaced. It makes requests fail instead of waiting for the
// old mount for ever, and calls OnLost.
func (s *Server) loseMount(err error) {
	s.env.Log.Error("the mount was replaced", logkey.Error, err)
	s.hurry()
	if s.env.OnLost != nil {
		s.env.OnLost(err)
	}
}

// startGateway sets up the first user and the default buckets, and serves S3 on l. It also starts
// the console.
func (s *Server) startGateway(ctx context.Context, l net.Listener, registry prometheus.Registerer, o *Options) error {
	accounts, err := daemon.OpenAccounts(s.env.FS, s.env.Config, s.topology)
	if err != nil {
		return err
	}
	makeBuckets, err := s.applyRootKey(ctx, accounts)
	if err != nil {
		return err
	}
	if err := s.findKeys(ctx, accounts); err != nil {
		return err
	}

	// The default buckets must exist before clients are let in. If Options.Fill is set, they are
	// made after Fill has run, while the gateway is still closed.
	firstBuckets := func() error {
		err := makeBuckets()
		if err == nil && o.BucketDirs {
			s.unwatch = s.env.WatchBucketDirs(s.running, s.topology, accounts, FirstUser)
		}
		return err
	}
	if o.Fill == nil {
		if err := firstBuckets(); err != nil {
			return err
		}
	}
	s.gateway, err = daemon.StartGateway(s.env, s.topology, accounts, l, s.env.GatewayRegisterer(registry))
	if err != nil {
		return err
	}
	s.Endpoint = s.gateway.URL
	if o.Fill != nil {
		if err := o.Fill(ctx, s, s.gateway.Handler()); err != nil {
			return err
		}
		if err := firstBuckets(); err != nil {
			return err
		}
		s.gateway.Open()
	}
	const sharedPort = false
	s.Console, err = s.gateway.ServeConsole(&s.env.Config, sharedPort)
	return err
}

// findKeys sets s.AccessKey and s.SecretKey to the keys of FirstUser. It creates that user if the
// store has no users. It never uses the keys of other users, because they are customers.
func (s *Server) findKeys(ctx context.Context, accounts *account.Accounts) error {
	u, err := accounts.FindEmail(ctx, FirstUser)
	if errors.Is(err, fault.NotFound) {
		var others []account.User
		const fromStart, limit, withSecrets = 0, 1, false
		others, _, err = accounts.Page(ctx, fromStart, limit, withSecrets)
		if err != nil || len(others) > 0 {
			// If there are other users, an administrator has deleted FirstUser. Do not create it
			// again.
			return err
		}
		u, err = s.makeFirstUser(ctx, accounts)
	}
	if err != nil {
		return fmt.Errorf("find the first user: %w", err)
	}
	u.Keys = slices.DeleteFunc(u.Keys, func(k account.KeyPair) bool { return k.Inactive })
	if !u.Disabled && len(u.Keys) > 0 {
		s.AccessKey = u.Keys[0].AccessKey
		s.SecretKey = u.Keys[0].Secret
	}
	return nil
}

// makeFirstUser creates FirstUser as a system account. It first records that the user's keys have
// not been shown yet.
func (s *Server) makeFirstUser(ctx context.Context, accounts *account.Accounts) (account.User, error) {
	if err := s.unannounced.Set(); err != nil {
		return account.User{}, err
	}
	return accounts.Create(ctx, account.CreateOptions{Email: FirstUser, System: true})
}

// Close stops the server cleanly: it accepts no new requests, finishes those that run, and releases
// the services. It gives up after 30 seconds. Nothing acknowledged is lost then either.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	return s.Shutdown(ctx)
}

// Shutdown is like Close, but gives up when ctx ends.
func (s *Server) Shutdown(ctx context.Context) (err error) {
	// Stop the gateway before the servers, because its running requests need them.
	s.hurry()
	s.unschedule()
	s.unwatch()
	if s.gateway != nil {
		err = s.gateway.Shutdown(ctx)
	}
	s.stop()
	s.followers.Wait()
	if s.topology != nil {
		err = errors.Join(err, s.topology.Close())
	}
	err = errors.Join(err, daemon.StopAll(ctx, s.services), s.env.DropOwned(ctx), s.metrics.Close())
	s.untune()
	s.untrace()
	if err != nil {
		s.env.Log.Warn("stopped with errors", logkey.Error, err)
	}
	return err
}
