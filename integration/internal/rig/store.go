package rig

import (
	"cmp"
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/shortdir"
)

// Store is a store as one host sees it. It runs as one process after [Store.Serve], or as separate
// processes after [Store.Init], [Store.StartServers] and [Store.StartGateway].
type Store struct {
	// Client has the keys of the first user, and talks to `ostor serve` or to the first gateway.
	Client

	// A test may change these fields at any time. They apply to the commands that it makes later.
	Programs Programs
	Home     string   // the directory with all files of the host; short enough for unix sockets
	Dir      string   // the directory of the store, which does not exist at first
	LocalDir string   // the value of the setting local-dir for all commands
	RunDir   string   // the value of the setting run-dir for all commands
	Env      []string // additional variables for all commands; the last value of a name wins
	Flags    []string // additional flags of `ostor serve`
	// changes each command before it starts, for example to run it as another user; may be nil
	Prepare func(*exec.Cmd)

	// Serve sets these fields.
	Server  *Service
	Console string // the URL of the web console, if a flag has asked for it

	// Init and StartServers set these fields.
	Volume                     harness.Volume
	NameServers, ObjectServers []*Service

	listen string // the address of `ostor serve`, which stays the same after a restart
}

// NewStore chooses the directories of a store that runs the programs of the working tree. It starts
// nothing. See [Programs.NewStore].
func NewStore(t T, env ...string) *Store {
	t.Helper()
	return Today(t).NewStore(t, env...)
}

// NewSmallStore is [NewStore] with the settings that suit most tests. Its services start quickly,
// because their logs and reserves are small, and their leases outlast the delays of a busy machine.
func NewSmallStore(t T, env ...string) *Store {
	t.Helper()
	return NewStore(t, append([]string{"OSTOR_LOG_SIZE=16", "OSTOR_MEMTABLE=4", "OSTOR_PROFILE=safe"}, env...)...)
}

// NewStore chooses the directories of a store, and starts nothing. env has settings for all its
// commands, such as "OSTOR_PROFILE=safe".
func (p Programs) NewStore(t T, env ...string) *Store {
	t.Helper()
	home := shortdir.New(t)
	const noEndpoint = "" // Serve or StartGateway sets the endpoint and the keys
	return &Store{
		Client:   NewClient(t, noEndpoint, harness.Keys{}),
		Programs: p,
		Home:     home,
		Dir:      filepath.Join(home, "store"),
		LocalDir: filepath.Join(home, "local"),
		RunDir:   filepath.Join(home, "run"),
		Env:      slices.Clone(env),
		listen:   harness.FreeAddress(t),
	}
}

// OnAnotherHost returns the store as a new host sees it. That host has the same settings and keys,
// but local directories of its own, and it runs nothing yet.
func (s *Store) OnAnotherHost() *Store {
	s.t.Helper()
	other := s.Programs.NewStore(s.t, s.Env...)
	other.Dir = s.Dir
	other.Flags = slices.Clone(s.Flags)
	other.Prepare = s.Prepare
	other.Keys = s.Keys
	other.Volume = s.Volume
	return other
}

// For returns a copy of s for a subtest. If a command or a request of the copy fails, the subtest
// fails. The processes that the copy starts end with the subtest.
func (s *Store) For(t T) *Store {
	sub := *s
	sub.t = t
	sub.Env = slices.Clone(s.Env)
	sub.Flags = slices.Clone(s.Flags)
	return &sub
}

// Serve starts `ostor serve`, waits until it is ready, and returns s. The first call creates the
// store. The embedded client gets the endpoint, and also the keys of the first user unless it has
// keys already.
func (s *Store) Serve(flags ...string) *Store {
	s.t.Helper()
	s.Server = s.startService(func() *exec.Cmd { return s.ServeCommand(flags...) })
	served := s.Server.Served(s.t, Timeout)
	s.Endpoint = served.Endpoint
	s.Console = served.Console
	s.Keys = cmp.Or(s.Keys, served.Keys)
	return s
}

// ServeCommand returns the command of [Store.Serve], for a test that expects it to fail.
func (s *Store) ServeCommand(flags ...string) *exec.Cmd {
	args := slices.Concat([]string{"serve", s.Dir, "--json", "--listen", s.listen}, s.Flags, flags)
	cmd := s.Command("ostor", args...)
	// Turn the console off with a variable, because the first releases refuse the flag --console.
	setDefault(cmd, "OSTOR_CONSOLE=none")
	return cmd
}

// Stop stops `ostor serve`, which must end cleanly.
func (s *Store) Stop() {
	s.t.Helper()
	s.Transport.CloseIdleConnections()
	s.Server.Stop()
}

// Kill ends `ostor serve` as kill -9 does.
func (s *Store) Kill() {
	s.Server.Kill()
	s.Transport.CloseIdleConnections()
}

// Init creates the store with `ostor init`.
func (s *Store) Init(flags ...string) {
	s.t.Helper()
	printed := s.Run("ostor", append([]string{"init", s.Dir, "--json"}, flags...)...)
	s.Volume = harness.VolumeIn(s.t, printed)
}

// StartServers starts a process for each object server and each name server of the volume.
func (s *Store) StartServers(flags ...string) {
	s.t.Helper()
	s.ObjectServers = s.startEach("ostor-os", s.Volume.ObjectServers, flags)
	s.NameServers = s.startEach("ostor-ns", s.Volume.NameServers, flags)
}

// startEach starts the program once for each service id, and waits until each is ready.
func (s *Store) startEach(program string, ids, flags []string) []*Service {
	s.t.Helper()
	var services []*Service
	for _, id := range ids {
		services = append(services, s.Start(program, append([]string{s.Dir, "--service", id}, flags...)...))
	}
	return services
}

// Gateway is a gateway in a process of its own, with a client that talks to it.
type Gateway struct {
	*Service
	Client
}

// StartGateway starts one more gateway. If the store's client has no keys yet, it creates a user
// first. If the store's client has no endpoint yet, it points the client at the new gateway.
func (s *Store) StartGateway(flags ...string) *Gateway {
	s.t.Helper()
	if s.Keys == (harness.Keys{}) {
		s.Keys = s.CreateUser("first@example.com").Keys
	}
	service := s.Start("ostor-s3gw", append([]string{s.Dir, "--listen", harness.FreeAddress(s.t)}, flags...)...)
	s.Endpoint = cmp.Or(s.Endpoint, service.Address)
	return &Gateway{Service: service, Client: NewClient(s.t, service.Address, s.Keys)}
}

// Start starts any service of ostor on the host, and waits until it is ready.
func (s *Store) Start(program string, args ...string) *Service {
	s.t.Helper()
	return s.startService(func() *exec.Cmd { return s.Command(program, args...) })
}

// startService is StartService with a socket for the metrics of the service.
func (s *Store) startService(command func() *exec.Cmd) *Service {
	s.t.Helper()
	socket := filepath.Join(shortdir.New(s.t), "metrics")
	service := StartService(s.t, func() *exec.Cmd {
		cmd := command()
		setDefault(cmd, "OSTOR_METRICS=unix:"+socket)
		return cmd
	})
	service.MetricsSocket = socket
	return service
}

// setDefault adds an environment variable to a command with the lowest priority, so that the test's
// own flags and variables override it.
func setDefault(cmd *exec.Cmd, variable string) { cmd.Env = slices.Insert(cmd.Env, 0, variable) }

// CreateUser creates a user in the running store.
func (s *Store) CreateUser(email string, flags ...string) harness.User {
	s.t.Helper()
	printed := s.Run("ostor-s3-admin", append([]string{"create-user", "-e", email, "--json"}, flags...)...)
	return harness.UserIn(s.t, printed)
}

// Run runs a program of ostor that must succeed, and returns its standard output.
func (s *Store) Run(program string, args ...string) string {
	s.t.Helper()
	return harness.Run(s.t, s.Command(program, args...))
}

// Command returns a command that runs a program of ostor, with the environment variables that point
// it at the store.
func (s *Store) Command(program string, args ...string) *exec.Cmd {
	return s.onHost(exec.Command(s.Programs.Path(program), args...))
}

// CommandContext is [Store.Command] for a command that is killed when ctx ends.
func (s *Store) CommandContext(ctx context.Context, program string, args ...string) *exec.Cmd {
	return s.onHost(exec.CommandContext(ctx, s.Programs.Path(program), args...))
}

// Shell returns a shell that runs a script in Home, and stops at the first error. The script finds
// the programs in $PATH, and the store in $OSTOR_MOUNT.
func (s *Store) Shell(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = s.Home
	return s.onHost(cmd)
}

// onHost gives a command the environment of the store's host, and makes it die with this process.
func (s *Store) onHost(cmd *exec.Cmd) *exec.Cmd {
	directories := []string{"HOME=" + s.Home, "OSTOR_MOUNT=" + s.Dir, "OSTOR_LOCAL_DIR=" + s.LocalDir,
		"OSTOR_RUN_DIR=" + s.RunDir}
	cmd.Env = slices.Concat(s.Programs.Environ(), directories, s.Env)
	harness.EndWithParent(cmd, syscall.SIGKILL)
	if s.Prepare != nil {
		s.Prepare(cmd)
	}
	return cmd
}

// Path returns the path of a file in Home.
func (s *Store) Path(name string) string { return filepath.Join(s.Home, name) }
