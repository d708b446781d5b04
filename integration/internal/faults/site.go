package faults

import (
	"context"
	"net"
	"net/http"
	"time"

	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/promise"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
)

// Site is a running cluster with clients and an operator. Tests cause one fault after the other in
// it.
type Site struct {
	*rig.Cluster
	Load *rig.Load

	t        rig.T
	options  Options
	unit     time.Duration  // N, the unit of time of the lease profile
	watch    *promise.Watch // checks ostor status, the console and the alerts; nil if Options.Slow is set
	observer *rig.Host      // the host on which the operator runs commands
}

// Options are the choices for a site.
type Options struct {
	Profile string // the lease profile: auto, fast, default or safe
	Seed    uint64
	// Slow says that the hosts are virtual machines that are too slow for the times that ostor
	// promises. The site then runs a small load, and does not check the status.
	Slow bool
}

var profiles = map[string]lease.Profile{
	"auto": lease.Default, "fast": lease.Fast, "default": lease.Default, "safe": lease.Safe}

// accessLogs is the directory for the access log on a host that has Linux namespaces of its own (a
// rig.IsolatedHost). Each such host has its own directory at this path.
const accessLogs = "/var/lib/ostor/logs"

// Start starts ostor on the hosts of a cluster, and waits until all is well.
func Start(t rig.T, c *rig.Cluster, o Options) *Site {
	t.Helper()
	profile, ok := profiles[o.Profile]
	if !ok {
		t.Fatalf("there is no profile %q: want auto, fast, default or safe", o.Profile)
	}
	s := &Site{Cluster: c, t: t, options: o, unit: profile.N, observer: c.Hosts[0]}
	c.Set("profile", o.Profile)
	c.Set("garbage-delay", garbageDelay)
	// Let gateways hold requests for longer than by default. MooseFS locks the chunks of a lost
	// client for 120 s, and on a busy machine any takeover can outlast the default. The reports say
	// how long requests have really waited.
	c.Set("hold-for", "3m")

	// With or without o.Slow, the store gets one name server and one object server for each host.
	// Slow hosts only get a small load.
	if o.Slow {
		c.Start(len(c.Hosts), len(c.Hosts))
		s.Load = c.LoadWith(workload.Options{Seed: o.Seed, Sharers: 1, Rest: 2 * time.Second})
		return s
	}

	// Give each host a console and metrics. s.watch reads them, to observe the store as an operator
	// does.
	s.watch = &promise.Watch{T: t, Status: s.status, JSON: s.statusJSON,
		Targets: map[string]func() (string, error){}}
	consoles := map[*rig.Host]string{}
	for _, h := range c.Hosts {
		consoles[h] = harness.FreeAddress(t)
		h.Set("console", consoles[h])
		s.watch.Targets[h.Name] = s.serveMetrics(h, harness.FreeAddress(t))
		if h.Isolated != nil {
			// This host has Linux namespaces of its own, and so its own /var/lib/ostor. The fault
			// "gateway" removes all permissions from the directory of the access log, so that the
			// gateway can't start.
			h.Run("mkdir -m 777 " + accessLogs)
			h.Set("access-log", accessLogs+"/access")
		}
	}

	// Start the cluster. s.watch signs in as the operator, to the console of the host s.observer.
	c.Start(len(c.Hosts), len(c.Hosts))
	const systemAccount = "-S"
	operator := c.CreateUser("operator@example.com", systemAccount)
	s.watch.Console = func() (string, harness.Keys) { return "http://" + consoles[s.observer], operator.Keys }
	s.watch.Transport = &http.Transport{DialContext: s.dialFromObserver, DisableKeepAlives: true}
	s.Load = c.Load(o.Seed)
	s.watch.Well()
	return s
}

// leastTakeover returns a lower bound for the duration of a takeover, which has to wait until the
// lease of the former owner has expired.
func (s *Site) leastTakeover() time.Duration {
	if s.options.Profile == "auto" {
		// With this profile, the former owner may have had a short lease.
		return lease.Profile{N: s.unit}.Short().Wait()
	}
	// With the other profiles, a new owner waits for more than eight times s.unit, the profile's
	// unit of time. Half of that is a safe bound.
	return 4 * s.unit
}

// serveMetrics turns on the metrics of a host, and returns a function that reads them.
func (s *Site) serveMetrics(h *rig.Host, address string) func() (string, error) {
	h.Set("metrics", address)
	transport := &http.Transport{DialContext: h.Dial, DisableKeepAlives: true, ResponseHeaderTimeout: 10 * time.Second}
	return func() (string, error) {
		request := harness.Request{Method: http.MethodGet, URL: "http://" + address + "/metrics"}
		reply, err := request.Send(s.t.Context(), transport)
		return reply.Body, err
	}
}

func (s *Site) dialFromObserver(ctx context.Context, network, address string) (net.Conn, error) {
	return s.observer.Dial(ctx, network, address)
}

// status runs ostor status on the host s.observer. It returns the standard output and the standard
// error as one text, and the exit code.
func (s *Site) status() (printed string, exitCode int) {
	printed, err := s.observer.Try("ostor status 2>&1")
	return printed, harness.ExitCode(err)
}

func (s *Site) statusJSON() string {
	// ostor status fails whenever it reports a problem, so its exit code is ignored.
	printed, _ := s.observer.Try("ostor status --json 2>/dev/null")
	return printed
}

// garbageDelay is the value of the setting garbage-delay. It is so short that freed blocks are
// reused during a fault.
const garbageDelay = "1s"
