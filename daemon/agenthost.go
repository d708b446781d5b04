package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/base/pause"
	"ostor/internal/base/stall"
	"ostor/internal/base/systemd"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/restart"
	"ostor/internal/rpc"
	"ostor/internal/text/parse"
)

// CheckFlag is the hidden flag with which an agent only checks its settings. Its value lists the
// ports of the running agent, which the check must not expect to be free.
const CheckFlag = "check-beside"

// NotServing is the prefix of the status that systemd shows for the agent while the host needs an
// operator. The cause follows the prefix.
const NotServing = "not serving: "

// An agent may take startUnits*N + startSlack to start, where N is the time unit of the lease
// profile. That is enough for a takeover from hosts that are down.
const (
	startUnits = 24
	startSlack = 30 * time.Second
)

// agentHost reports the state of a running agent's host to systemd and to ostor cluster restart. It
// also restarts the agent. It implements restart.Host.
type agentHost struct {
	*AgentProcess
	env       *Env
	agent     *agent.Agent
	address   string      // where the agent answers calls
	requested chan string // receives the name of the operator who asks for a restart; capacity 1
}

// run runs the agent until ctx ends, a restart is due, or the start has failed.
func (h *agentHost) run(ctx context.Context) error {
	running, stop := context.WithCancel(ctx)
	var failedStart error
	var helpers sync.WaitGroup
	// One helper stops the agent if its start fails, and the other if a restart is requested.
	helpers.Go(func() {
		failedStart = h.reportStart(running)
		if failedStart != nil {
			stop()
		}
	})
	helpers.Go(func() {
		select {
		case <-running.Done():
		case operator := <-h.requested:
			h.prepareRestart(running, operator)
			stop()
		}
	})
	err := h.agent.Run(running)
	stop()
	helpers.Wait()
	// Cancel a pending restart if a signal or a replaced mount has told the process to stop.
	if ctx.Err() != nil {
		h.next = nil
	}
	return errors.Join(failedStart, err)
}

// State reports whether this host is starting, failing or serving. It serves once its agent waits
// for nothing and all its gateways are ready. State implements restart.Host.
func (h *agentHost) State(ctx context.Context) restart.State {
	r := h.agent.Readiness()
	state := restart.State{Phase: restart.Starting, Reason: r.Waiting, Away: len(r.Away)}
	if r.Failure != "" {
		state.Phase = restart.Failing
		state.Reason = r.Failure
	}
	if state.Reason != "" {
		return state
	}
	for _, url := range r.Gateways {
		if !isReady(ctx, url) {
			state.Reason = "the gateway at " + url + " cannot reach the servers"
			return state
		}
	}
	state.Phase = restart.Serving
	return state
}

// isReady reports whether the gateway at url passes the readiness check that load balancers use.
func isReady(ctx context.Context, url string) bool {
	const limit = 3 * time.Second // The gateway's own check times out after 2 s.
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/-/ready", http.NoBody)
	if err != nil {
		return false
	}
	resp, err := pingClient.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// reportStart notifies systemd when the host has begun to serve. Until then, it shows in the unit's
// status what the host waits for.
//
// If the host does not begin to serve, systemctl start must fail, so that a script that loops over
// the hosts stops. But the agent should run all the same, because its servers may work and the
// cause may pass. So the first process returns an error here, and systemd starts a second process,
// which keeps running.
func (h *agentHost) reportStart(ctx context.Context) error {
	const quickPoll, slowPoll = 100 * time.Millisecond, 2 * time.Second
	began := time.Now()
	poll := quickPoll
	shown := ""
	started := false
	for pause.For(ctx, poll) == nil {
		state := h.State(ctx)
		if text := statusText(state); text != shown {
			shown = text
			systemd.Status(text)
		}

		// The start is complete when this host serves, all servers of the cluster run somewhere,
		// and the host's heartbeat no longer shows a service as starting.
		readiness := h.agent.Readiness()
		isComplete := state.Phase == restart.Serving && state.Away == 0 && !readiness.Unpublished
		// The wait for the start has a limit of startUnits times N, plus startSlack.
		isOverdue := time.Since(began) >= startUnits*readiness.Unit+startSlack
		isFailing := state.Phase == restart.Failing
		isStartOver := isComplete || isOverdue || isFailing

		// Give systemd the result of the start, once. After that, the loop only updates the status.
		if !started && isStartOver {
			// leaveFailedStart is true only in the first process, which must exit.
			if state.Phase != restart.Serving && h.leaveFailedStart() {
				return exitError{errors.New("this host does not serve: " + state.Reason), exitNotServing}
			}
			h.gateways.inherited.Close() // Close the inherited sockets that no gateway has taken.
			systemd.Ready()
			started = true
			poll = slowPoll
		}
		if isComplete {
			break
		}
	}
	return nil
}

// leaveFailedStart reports whether this process should exit to make systemctl start fail. That is
// so if systemd has started it, and no previous process of the agent has left an agentNote. Before
// it returns true, it writes such a note, which tells the next process to keep running.
func (h *agentHost) leaveFailedStart() bool {
	underSystemd := agentNoteFile() != ""
	isFirstProcess := h.before == agentNote{}
	if !underSystemd || !isFirstProcess {
		return false
	}
	return agentNote{FailedStart: true}.write() == nil
}

// statusText returns the line for systemctl status.
func statusText(s restart.State) string {
	switch {
	case s.Phase == restart.Failing:
		return NotServing + s.Reason
	case s.Away > 0:
		return "waiting for " + parse.FormatCount(s.Away, "server") + " of the cluster: see ostor status"
	case s.Phase != restart.Serving:
		return "waiting: " + s.Reason
	}
	return "serving"
}

// Check returns an error if the agent could not start again with its current settings. It runs the
// program that a restart would start with CheckFlag, because that program may be newer than the
// running one. Check implements restart.Host.
func (h *agentHost) Check(ctx context.Context) error {
	if h.program == "" {
		return errors.New("the agent cannot find its own program")
	}
	cmd := exec.CommandContext(ctx, h.program)
	// The check gets the ports of the running agent, so that it does not expect them to be free.
	cmd.Args = append(slices.Clone(h.commandLine), "--"+CheckFlag+"="+strings.Join(h.ownPorts(), ","))
	cmd.SysProcAttr = childAttributes(syscall.SIGKILL)
	cmd.WaitDelay = time.Second
	stall.BeforeExec()
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	// Return the program's own error message, without the program's name in front.
	const name = "ostor-agentd"
	return errors.New(strings.TrimPrefix(errorLine(string(out), name, err), name+": "))
}

// ownPorts returns the ports on which the agent and its gateways listen.
func (h *agentHost) ownPorts() (ports []string) {
	c := &h.env.Config
	addresses := []string{strings.TrimPrefix(h.address, "tcp:"), c.Metrics}
	for _, url := range h.agent.Readiness().Gateways {
		_, address, _ := strings.Cut(url, "://")
		// The gateways serve the console too, so its port is in use only if a gateway serves.
		addresses = append(addresses, address, c.Console)
	}
	for _, address := range addresses {
		if _, port, err := net.SplitHostPort(address); err == nil {
			ports = append(ports, port)
		}
	}
	return ports
}

// Restart asks the running agent to restart in the name of an operator. It implements restart.Host.
func (h *agentHost) Restart(operator string) { h.requested <- operator }

// prepareRestart drains the gateways, and collects their listening sockets for the agent's next
// process. It sets h.next, which makes AgentProcess.End start that process.
func (h *agentHost) prepareRestart(ctx context.Context, operator string) {
	h.env.Log.Info("restarting for ostor cluster restart", "operator", operator)
	systemd.Status("restarting for " + operator)
	if err := h.gateways.takeSockets(ctx); err != nil && ctx.Err() == nil {
		h.env.Log.Warn("a gateway will refuse connections during the restart", logkey.Error, err)
	}
	h.agent.StopGatewaysLast()
	h.next = &agentNote{Store: h.env.Path, Host: h.env.Host.ID}
}

// withRestarts returns a handler that answers the requests of ostor cluster restart, and passes all
// other calls to next.
func (h *agentHost) withRestarts(next rpc.Handler) rpc.Handler {
	responder := restart.NewResponder(h, cli.Version())
	return func(ctx context.Context, c *rpc.Call) error {
		if c.Op != opRestart {
			return next(ctx, c)
		}
		var q restart.Request
		if err := json.Unmarshal(c.Request, &q); err != nil {
			return fault.Wrap(fault.Invalid, err, "a request about a restart")
		}
		q.Operator = cmp.Or(q.Operator, "somebody")
		reply, err := responder.Answer(ctx, q)
		if err != nil {
			return err
		}
		text, err := json.Marshal(reply)
		c.Reply = append(c.Reply, text...)
		return err
	}
}

// CallForRestart sends a request of ostor cluster restart to the agent of a host. It is meant for
// the field Call of restart.Rollout.
func (c *Config) CallForRestart(ctx context.Context, last discovery.Heartbeat, q restart.Request) (
	restart.Reply, error,
) {
	request, err := json.Marshal(q)
	if err != nil {
		return restart.Reply{}, err
	}
	text, err := c.callAgent(ctx, last, opRestart, request)
	if err != nil {
		return restart.Reply{}, err
	}
	var reply restart.Reply
	if err := json.Unmarshal(text, &reply); err != nil {
		return restart.Reply{}, fmt.Errorf("the reply of the agent: %w", err)
	}
	return reply, nil
}
