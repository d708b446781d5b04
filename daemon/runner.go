package daemon

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/discovery/agent"
	"ostor/internal/base/stall"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/loglevel"
	"ostor/internal/observe/metrics"
	"ostor/internal/rpc"
	"ostor/internal/text/escape"
)

// programs are the commands that run services. They are in the directory of the agent's program, or
// in PATH.
var programs = map[cluster.ServiceType]string{
	cluster.TypeName:    "ostor-ns",
	cluster.TypeObject:  "ostor-os",
	cluster.TypeGateway: "ostor-s3gw",
}

// runner starts services as child processes. It implements agent.Runner.
type runner struct {
	env      *Env
	programs map[cluster.ServiceType]string // paths
	metrics  *metrics.Children
	gateways *gatewayLinks   // nil = gateways keep their sockets to themselves
	level    *loglevel.Level // of the agent, which a reload changes; nil = it is fixed
}

var _ agent.Runner = (*runner)(nil)

func newRunner(e *Env) (*runner, error) {
	r := &runner{env: e, level: loglevel.Of(e.Log), programs: map[cluster.ServiceType]string{},
		metrics: metrics.NewChildren(e.Host.Run)}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for t, name := range programs {
		path := filepath.Join(filepath.Dir(self), name)
		if _, err := os.Stat(path); err != nil && filepath.Base(self) == "ostor" {
			path = self // the program with all commands, without its links
		} else if err != nil {
			path, err = exec.LookPath(name)
			if err != nil {
				return nil, fault.Wrap(fault.Invalid, err, "cannot find program %s; install it beside %s or in PATH",
					name, self)
			}
		}
		r.programs[t] = path
	}
	return r, nil
}

// nameCommand sets the name by which the program with all commands knows what to run.
func nameCommand(cmd *exec.Cmd, t cluster.ServiceType) {
	cmd.Args[0] = filepath.Join(filepath.Dir(cmd.Path), programs[t])
}

// Start implements agent.Runner.
func (r *runner) Start(s agent.Start) (agent.Process, error) {
	args, err := r.args(s)
	if err != nil {
		return nil, err
	}
	args = append(args, "--metrics", r.metrics.Address(s.Service))
	c := &child{id: s.Service, env: r.env, ready: make(chan string, 1), ended: make(chan struct{})}
	c.cmd = exec.Command(r.programs[s.Service.Type()], args...)
	nameCommand(c.cmd, s.Service.Type())
	c.cmd.Stderr = os.Stderr
	c.cmd.Env = append(os.Environ(), r.variables()...)
	c.cmd.SysProcAttr = childAttributes(syscall.SIGTERM)
	release := func() {}
	if r.level != nil {
		release, err = r.level.Share(c.cmd)
		if err != nil {
			return nil, err
		}
	}
	unlink := func() {}
	if r.gateways != nil && s.Service.Type() == cluster.TypeGateway {
		var started func()
		started, unlink, err = r.gateways.prepare(c.cmd, s.Gateway.Address)
		if err != nil {
			release()
			return nil, err
		}
		defer started()
	}
	out, err := c.cmd.StdoutPipe()
	if err == nil {
		stall.BeforeExec() // the backups of this agent may hang
		err = startChild(c.cmd)
	}
	if err != nil {
		release()
		unlink()
		return nil, err
	}
	go func() {
		defer release()
		defer unlink()
		c.follow(out)
	}()
	return c, nil
}

// Try implements agent.Runner.
func (r *runner) Try(ctx context.Context, id cluster.ServiceID) error {
	args, err := r.args(agent.Start{Service: id})
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, r.programs[id.Type()], append(args, "--metrics", "", "--dry-run")...)
	nameCommand(cmd, id.Type())
	cmd.Env = append(os.Environ(), r.variables()...)
	cmd.Env = append(cmd.Env, loglevel.ChildEnv) // it must treat the configuration files as in Start
	cmd.SysProcAttr = childAttributes(syscall.SIGKILL)
	cmd.WaitDelay = time.Second
	stall.BeforeExec()
	out, err := cmd.CombinedOutput()
	switch {
	case ctx.Err() != nil:
		return fault.Wrap(fault.Unavailable, ctx.Err(), "%s --dry-run does not end", programs[id.Type()])
	case err != nil:
		return fault.New(fault.Unavailable, "%s", errorLine(string(out), programs[id.Type()], err))
	}
	return nil
}

// errorLine returns the line of a command's output that says why it failed, or err when there is
// none.
func errorLine(output, name string, err error) string {
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, name+": ") {
			return strings.TrimSpace(line)
		}
	}
	return name + ": " + err.Error()
}

// child is the process of a service. It implements agent.Process.
type child struct {
	id      cluster.ServiceID
	env     *Env
	cmd     *exec.Cmd
	ready   chan string
	ended   chan struct{}
	addr    string        // written before ready gets a value
	why     string        // the error that the process has told; only follow uses it
	outcome agent.Outcome // written before ended is closed

	mu     sync.Mutex
	client *rpc.Client // for pings; nil before the first one and after the end
}

var _ agent.Process = (*child)(nil)

// What a child prints when it has done all but exit.
const (
	endedWell  = "ended"
	endedBadly = "ended with an error"
	errorWord  = "error " // begins the line before endedBadly
)

// maxErrorBytes bounds the error that a child tells its agent.
const maxErrorBytes = 1000

// TellAgent is the last step of a child of an agent. The kernel does not let a process end while
// one of its threads is stuck in a file system, such as that of the backups. The agent goes on
// without such a child.
func TellAgent(err error) {
	if err == nil {
		fmt.Println(endedWell)
	} else {
		fmt.Println(errorWord + escape.Line(escape.Shortened(err.Error(), maxErrorBytes)))
		fmt.Println(endedBadly)
	}
}

// follow reads the output of the process until the process ends, or has told of its end and is
// stuck.
func (c *child) follow(out io.Reader) {
	defer close(c.ended)
	defer c.replaceClient(nil)
	last := c.readLines(out)
	exit := stall.Begin(c.cmd.Path, func() (agent.Outcome, error) {
		_, _ = io.Copy(io.Discard, out)
		return outcomeOf(c.cmd.Wait()), nil
	})
	if last == "" {
		<-exit.Done()
	}
	var stuck error
	c.outcome, stuck = exit.Wait()
	if stuck != nil {
		c.outcome = agent.Outcome{Clean: last == endedWell, Text: last + ", but is stuck in a file system"}
	}
	c.outcome.Why = c.why
}

// readLines returns the line of TellAgent, or "" if the output ends without it.
func (c *child) readLines(out io.Reader) string {
	for lines, first := bufio.NewScanner(out), true; lines.Scan(); first = false {
		if line := lines.Text(); line == endedWell || line == endedBadly {
			return line
		} else if addr, ok := strings.CutPrefix(line, "ready "); ok && first {
			c.addr = addr
			c.ready <- addr
		} else if why, ok := strings.CutPrefix(line, errorWord); ok {
			c.why = why
		}
	}
	return ""
}

func outcomeOf(err error) agent.Outcome {
	if err == nil {
		return agent.Outcome{Clean: true, Text: "exit code 0"}
	}
	code := -1
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	}
	return agent.Outcome{Lost: code == ExitLost, Wrong: code == exitUsage, Text: err.Error()}
}

func (c *child) Ready() <-chan string   { return c.ready }
func (c *child) Ended() <-chan struct{} { return c.ended }
func (c *child) Stop()                  { _ = c.cmd.Process.Signal(syscall.SIGTERM) } // fails when it has ended
func (c *child) Kill()                  { _ = c.cmd.Process.Kill() }

// Outcome implements agent.Process.
func (c *child) Outcome() agent.Outcome { return c.outcome }

// Ping implements agent.Process. Any reply shows that the process is alive, also the refusal of a
// wrong generation. So Ping does not read the generation from the mount, which may hang. It learns
// the generation from the first refusal. Later pings use the same connection.
func (c *child) Ping(ctx context.Context) error {
	if c.id.Type() == cluster.TypeGateway {
		req, err := http.NewRequestWithContext(ctx, http.MethodHead, c.addr+"/-/healthy", http.NoBody)
		if err != nil {
			return err
		}
		resp, err := pingClient.Do(req)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
	c.mu.Lock()
	client := c.client
	c.mu.Unlock()
	if client == nil {
		var err error
		client, err = c.connect(agentGeneration)
		if err != nil {
			return err
		}
	}
	err := client.Ping(ctx)
	if errors.Is(err, rpc.ErrFull) {
		return nil
	}
	if errors.Is(err, fault.Stale) {
		_, err = c.connect(client.Highest())
	}
	return err
}

// pingClient asks gateways whether they are alive. Their certificate has another name than the
// address on which they listen.
var pingClient = &http.Client{Transport: &http.Transport{
	TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 1, IdleConnTimeout: time.Minute}}

// connect makes a client for the next pings, which connects at the first one.
func (c *child) connect(generation uint64) (*rpc.Client, error) {
	security, err := c.env.Config.TLS()
	if err != nil {
		return nil, err
	}
	client := rpc.NewClient(rpc.ClientOptions{
		Address: c.addr, Service: uint64(c.id), Generation: generation, TLS: security})
	c.replaceClient(client)
	return client, nil
}

// replaceClient closes the client for pings and stores another one.
func (c *child) replaceClient(client *rpc.Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.client != nil {
		_ = c.client.Close()
	}
	c.client = client
}
