package restart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// restartTime is how long the agent of a fakeHost is down during a restart.
const restartTime = 30 * time.Second

// fakeCluster is a cluster of simulated agents, which records their restarts.
type fakeCluster struct {
	t     *testing.T
	fs    *memfs.FS
	hosts []*fakeHost

	mu       sync.Mutex
	restarts []string // the names of the restarted hosts, in order
}

// fakeHost simulates an agent. The lock of its cluster guards it.
type fakeHost struct {
	c         *fakeCluster
	id        cluster.HostID
	responder *Responder // nil while no agent runs
	state     State
	old       bool  // the agent does not know the requests of a rollout
	refusal   error // what the check of the settings returns

	// These fields describe the process that runs after the next restart.
	next       State
	startError string
}

func (h *fakeHost) name() string { return fmt.Sprint("host", uint64(h.id)) }

// beat publishes a heartbeat of the host. seq is the heartbeat's sequence number.
func (h *fakeHost) beat(seq uint64) {
	beat := discovery.Heartbeat{Host: h.id, Boot: 1, Seq: seq, Hostname: h.name(), Addresses: []string{"unix:agent"}}
	if err := discovery.PublishHeartbeat(h.c.fs, beat); err != nil {
		h.c.t.Error(err)
	}
}

func (h *fakeHost) State(context.Context) State {
	h.c.mu.Lock()
	defer h.c.mu.Unlock()
	return h.state
}

func (h *fakeHost) Check(context.Context) error { return h.refusal }

// Restart stops the agent at once. After restartTime a new one runs, unless startError is set.
func (h *fakeHost) Restart(string) {
	h.c.mu.Lock()
	defer h.c.mu.Unlock()
	h.c.restarts = append(h.c.restarts, h.name())
	h.responder = nil
	time.AfterFunc(restartTime, func() {
		h.c.mu.Lock()
		defer h.c.mu.Unlock()
		if err := discovery.PublishStartError(h.c.fs, h.id, h.startError); err != nil {
			h.c.t.Error(err)
		}
		if h.startError == "" {
			h.responder = NewResponder(h, "new")
			h.state = h.next
		}
	})
}

// inCluster runs a test on a fake clock, with three hosts that serve.
func inCluster(t *testing.T, run func(t *testing.T, c *fakeCluster)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{t: t, fs: memfs.New()}
		for id := cluster.HostID(1); id <= 3; id++ {
			h := &fakeHost{c: c, id: id, state: State{Phase: Serving}, next: State{Phase: Serving}}
			h.responder = NewResponder(h, "old")
			c.hosts = append(c.hosts, h)
			h.beat(1)
		}
		run(t, c)
		time.Sleep(restartTime) // Let an unfinished restart end.
	})
}

// call implements Rollout.Call by calling the host's responder directly.
func (c *fakeCluster) call(ctx context.Context, last discovery.Heartbeat, q Request) (Reply, error) {
	c.mu.Lock()
	h := c.hosts[last.Host-1]
	responder := h.responder
	c.mu.Unlock()
	switch {
	case h.old:
		return Reply{}, fault.New(fault.NotSupported, "no such call")
	case responder == nil:
		return Reply{}, fault.New(fault.Unavailable, "connection refused")
	}
	return responder.Answer(ctx, q)
}

// rollout returns a rollout of all hosts. operator names the person who runs it.
func (c *fakeCluster) rollout(operator string) *Rollout {
	const operatorsHost = 9
	return &Rollout{FS: c.fs, Call: c.call, Audit: audit.New(c.fs, operatorsHost, nil, nil), Progress: func(string) {},
		Operator: audit.Entry{Via: "command", Address: operator}, Timeout: 10 * time.Minute}
}

// outcomes lists results in one line, as in "host1 restarted, host2 failed".
func outcomes(results []Result) string {
	var words []string
	for _, r := range results {
		words = append(words, r.Name+" "+string(r.Outcome))
	}
	return strings.Join(words, ", ")
}

// TestRollout runs a rollout in various clusters. Each case gives the hosts that must be restarted,
// the outcomes, and a part of the error ("" for none).
func TestRollout(t *testing.T) {
	t.Parallel()
	failing := State{Phase: Failing, Reason: "the port is in use"}
	for name, tc := range map[string]struct {
		prepare                  func(r *Rollout, h []*fakeHost)
		restarts, outcomes, says string
	}{
		"all hosts": {func(*Rollout, []*fakeHost) {},
			"host1 host2 host3", "host1 restarted, host2 restarted, host3 restarted", ""},
		"named hosts": {func(r *Rollout, _ []*fakeHost) { r.Hosts = []string{"host3", "0000000000000001", "host3"} },
			"host3 host1", "host3 restarted, host1 restarted", ""},
		"an unknown host": {func(r *Rollout, _ []*fakeHost) { r.Hosts = []string{"host1", "host9"} },
			"", "", "Its hosts are: host1, host2, host3"},
		"a dry run": {func(r *Rollout, _ []*fakeHost) { r.DryRun = true },
			"", "host1 pending, host2 pending, host3 pending", ""},
		"the last host has a mistake": {func(_ *Rollout, h []*fakeHost) { h[2].refusal = errors.New("bad file") },
			"", "host1 pending, host2 pending, host3 failed", "host3: bad file"},
		"an agent cannot start": {func(_ *Rollout, h []*fakeHost) { h[1].startError = "bad file" },
			"host1 host2", "host1 restarted, host2 failed, host3 pending", "cannot start: bad file"},
		"a gateway cannot start": {func(_ *Rollout, h []*fakeHost) { h[0].next = failing },
			"host1", "host1 failed, host2 pending, host3 pending", failing.Reason},
		"a server does not return": {func(_ *Rollout, h []*fakeHost) { h[0].next.Away = 1 },
			"host1", "host1 failed, host2 pending, host3 pending", "after 10m, no host runs 1 server"},
		"a host is down": {func(_ *Rollout, h []*fakeHost) { h[2].responder = nil },
			"", "host1 pending, host2 pending, host3 not-running", "host3 does not serve"},
		"a host is down, with force": {func(r *Rollout, h []*fakeHost) {
			h[0].responder = nil
			r.Force = true
		}, "host2 host3", "host1 not-running, host2 restarted, host3 restarted", ""},
		"a failing host comes first": {func(_ *Rollout, h []*fakeHost) { h[2].state = failing },
			"host3 host1 host2", "host3 restarted, host1 restarted, host2 restarted", ""},
		"an old host": {func(_ *Rollout, h []*fakeHost) { h[1].old = true },
			"host1 host3", "host1 restarted, host2 too-old, host3 restarted", ""},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *fakeCluster) {
				r := c.rollout("ann@host1")
				tc.prepare(r, c.hosts)
				results, err := r.Run(t.Context())
				wantsError := tc.says != ""
				if (err != nil) != wantsError || !strings.Contains(fmt.Sprint(err), tc.says) {
					t.Errorf("got the error %v, want %q", err, tc.says)
				}
				if got := outcomes(results); got != tc.outcomes {
					t.Errorf("got %q, want %q", got, tc.outcomes)
				}

				// The audit log must have one finished entry for each restart.
				var audited []string
				_, err = audit.Read(c.fs, func(_ string, e *audit.Entry) error {
					if e.State != audit.Begun {
						audited = append(audited, e.Subject)
					}
					return nil
				})
				must.Succeed(t, err)
				want := strings.Fields(tc.restarts)
				if !slices.Equal(c.restarts, want) || !slices.Equal(audited, want) {
					t.Errorf("restarted %v and audited %v, want %v", c.restarts, audited, want)
				}
			})
		})
	}
}

// TestTwoOperators checks that a second rollout is refused for as long as the first rollout runs,
// and succeeds once the first has been interrupted.
func TestTwoOperators(t *testing.T) {
	inCluster(t, func(t *testing.T, c *fakeCluster) {
		ctx, interrupt := context.WithCancel(t.Context())
		var first sync.WaitGroup
		first.Go(func() {
			results, _ := c.rollout("ann@host1").Run(ctx)
			got := outcomes(results)
			if want := "host1 restarted, host2 unfinished, host3 pending"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})

		// Try a second rollout after each quarter of restartTime. After seven quarters, the first
		// rollout is restarting the second host.
		for range 7 {
			time.Sleep(restartTime/4 + time.Millisecond)
			_, err := c.rollout("bob@host2").Run(t.Context())
			if !errors.Is(err, fault.Exists) || !strings.Contains(err.Error(), "ann@host1") {
				t.Errorf("the second rollout: %v", err)
			}
		}
		interrupt()
		first.Wait()
		// The old agent of host2 has stopped, and its new agent has not started yet. The next
		// rollout must neither forget nor skip that host.
		must.Succeed(t, discovery.PublishHeartbeat(c.fs,
			discovery.Heartbeat{Host: 2, Boot: 1, Seq: 2, Hostname: "host2", Leaving: true, Wall: time.Now().UTC()}))
		// The new agent of host2 sends its first heartbeat while the second rollout waits.
		time.AfterFunc(restartTime/2, func() { c.hosts[1].beat(3) })
		second := c.rollout("bob@host2")
		second.Hosts = []string{"host3", "host2"}
		_, err := second.Run(t.Context())
		if err != nil || !slices.Equal(c.restarts, []string{"host1", "host2", "host3", "host2"}) {
			t.Errorf("restarted %v: %v", c.restarts, err)
		}
	})
}

// TestReservationExpires has an agent that a killed rollout has left reserved. Another rollout is
// refused at first, and succeeds after reservedFor.
func TestReservationExpires(t *testing.T) {
	inCluster(t, func(t *testing.T, c *fakeCluster) {
		_, err := c.hosts[1].responder.Answer(t.Context(), Request{Action: Reserve, Rollout: "killed", Operator: "ann"})
		must.Succeed(t, err)
		if _, err := c.rollout("bob").Run(t.Context()); !errors.Is(err, fault.Exists) {
			t.Errorf("got %v, want a refusal", err)
		}
		time.Sleep(reservedFor)
		_, err = c.rollout("bob").Run(t.Context())
		must.Succeed(t, err)
	})
}
