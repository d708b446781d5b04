package rig

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// PlainHost is a host that shares the network and the files of this machine. Only its directories
// tell it from other hosts. Its cluster has no configuration service.
type PlainHost struct {
	*Store // the directories and the settings of the host

	// A test may change these fields before the agent starts.
	AgentFlags []string
	LogFile    string
	Restart    bool // start the agent again if it fails by itself, as systemd does
	Alone      bool // run `ostor serve` instead of an agent

	// Agent is the latest process of the agent. With Restart, it is the shell that restarts the
	// agent.
	Agent *harness.Process

	host *Host
}

// ErrUnkillable says that a process has survived kill -9, so its file system does not answer.
var ErrUnkillable = errors.New("a process hangs on the mount and cannot be killed")

// PlainCluster returns a cluster with a [PlainHost] for each mount of a file system, and with the
// programs of the working tree. It starts nothing.
func PlainCluster(t T, fs FileSystem) *Cluster {
	t.Helper()
	return Today(t).PlainCluster(t, fs)
}

// PlainCluster returns a cluster with a [PlainHost] for each mount of a file system. It starts
// nothing.
func (p Programs) PlainCluster(t T, fs FileSystem) *Cluster {
	t.Helper()
	c := newCluster(t, p, fs)
	for _, mount := range fs.Mounts() {
		store := p.NewStore(t)
		store.Dir = filepath.Join(mount, "ostor")
		h := c.newHost()
		h.Gateway = harness.FreeAddress(t)
		h.Plain = &PlainHost{Store: store, LogFile: store.Path("agent.log"), host: h}
		h.system = h.Plain
		t.Cleanup(h.Plain.cleanUp)
	}
	return c
}

func (p *PlainHost) shell(script string) *exec.Cmd { return p.Shell(script) }
func (p *PlainHost) storeDir() string              { return p.Dir }
func (p *PlainHost) localDir() string              { return p.LocalDir }
func (p *PlainHost) start()                        { p.startAgent() }

// set passes a setting to later commands as an environment variable: hold-for becomes
// OSTOR_HOLD_FOR.
func (p *PlainHost) set(name, value string) {
	p.Env = append(p.Env, "OSTOR_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
}

func (p *PlainHost) startAgent() {
	p.t.Helper()
	log, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must.Succeed(p.t, err)
	defer log.Close()
	script := "exec " + p.agentCommand()
	if p.Restart {
		script = fmt.Sprintf(supervise, p.agentCommand())
	}
	cmd := p.Shell("exec 2>&1\n" + script)
	cmd.Stdout = log
	cmd.Stderr = log
	p.Agent, err = harness.Launch(cmd)
	must.Succeed(p.t, err)
}

// supervise is the template of a script that restarts a command until it succeeds, or a signal
// kills it.
const supervise = `until %s; do
	code=$?
	echo "the agent has ended with exit code $code"
	[ $code -lt 128 ]
	sleep 1
done`

// agentCommand returns the shell command that runs the host's agent, or `ostor serve` if Alone is
// set.
func (p *PlainHost) agentCommand() string {
	words := []string{p.Programs.Path("ostor-agentd"), p.Dir}
	if p.Alone {
		words = []string{p.Programs.Path("ostor"), "serve", p.Dir, "--listen", p.host.Gateway, "--console", "none"}
	} else if p.host.Gateway != "" {
		words = append(words, "--gateway", p.host.Gateway)
	}
	// Host.Pids recognizes the processes of this host by the value of --local-dir.
	return Quote(slices.Concat(words, []string{"--local-dir", p.LocalDir}, p.AgentFlags)...)
}

// agentPids returns the process ids of the host's agent, or of the `ostor serve` that runs instead.
func (p *PlainHost) agentPids() []int { return p.host.Pids("ostor-agentd", "ostor") }

func (p *PlainHost) stopAgent() {
	p.t.Helper()
	p.host.SignalPids(syscall.SIGTERM, p.agentPids()...)
	Wait.Until(p.t, "the agent of "+p.host.Name+" to stop", func() bool { return !p.Agent.Running() })
}

// signal sends a signal to the agent and all services. It suspends the agent first, so that the
// agent starts no new service meanwhile.
func (p *PlainHost) signal(sig syscall.Signal) {
	p.t.Helper()
	agents := p.agentPids()
	p.host.SignalPids(syscall.SIGSTOP, agents...)
	p.host.SignalPids(sig, append(p.host.ServicePids(), agents...)...)
	// Resume the agent, unless the signal was meant to suspend or kill it.
	if sig != syscall.SIGSTOP && sig != syscall.SIGKILL {
		p.host.SignalPids(syscall.SIGCONT, agents...)
	}
}

// kill kills the agent and all services, and waits until the agent has ended. The test fails with
// ErrUnkillable if that takes more than a minute.
func (p *PlainHost) kill() {
	p.t.Helper()
	ended := harness.Within(time.Minute).Reached(func() bool {
		// Repeat the signal at each poll, because a process that was just being restarted may have
		// missed it.
		p.signal(syscall.SIGKILL)
		return p.Agent == nil || !p.Agent.Running()
	})
	if !ended {
		p.t.Fatal(fmt.Errorf("%s: %w", p.host.Name, ErrUnkillable))
	}
}

func (p *PlainHost) log() (string, error) {
	log, err := os.ReadFile(p.LogFile)
	return string(log), err
}

func (p *PlainHost) cleanUp() {
	if p.Agent != nil {
		p.host.showLogAfterFailure()
		p.kill()
	}
}
