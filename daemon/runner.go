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
	programs map[cluster.ServiceType]string // the path of the program for each type of service
	metrics  *metrics.Children
	gateways *gatewayLinks   // nil if gateways do not pass their sockets on at a restart
	level    *loglevel.Level // the agent's log level, which a reload can change; nil if it is fixed
}

var _ agent.Runner = (*runner)(nil)

// newRunner returns a runner that has found the program for each type of service.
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
			// The program ostor contains all commands, so it can run the services even if its links
			// are missing.
			path = self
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

// nameCommand sets argv[0] of cmd to the command for a type of service. The program ostor, which
// contains all commands, decides by that name what to run.
func nameCommand(cmd *exec.Cmd, t cluster.ServiceType) {
	cmd.Args[0] = filepath.Join(filepath.Dir(cmd.Path), programs[t])
}

// Start starts the child process for a service, and a goroutine that follows its output. It
// implements agent.Runner.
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

	// Connect the child to the agent's log level. Connect a gateway to its sockets too.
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

	// Start the process. The two connections to the agent are closed when it has ended.
	out, err := c.cmd.StdoutPipe()
	if err == nil {
		// A backup in this agent may be stuck in a call on an open file. The child must not inherit
		// that file.
		stall.BeforeExec()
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

// Try finds out whether this host can start a service, by running its program with --dry-run. It
// implements agent.Runner.
func (r *runner) Try(ctx context.Context, id cluster.ServiceID) error {
	args, err := r.args(agent.Start{Service: id})
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, r.programs[id.Type()], append(args, "--metrics", "", "--dry-run")...)
	nameCommand(cmd, id.Type())
	cmd.Env = append(os.Environ(), r.variables()...)
	// Mark the process as the child of an agent, so that it treats the configuration files in the
	// same way as a real service does.
	cmd.Env = append(cmd.Env, loglevel.ChildEnv)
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

// errorLine returns the line of a command's output that says why it failed, which begins with the
// command's name. If there is no such line, it makes one from err.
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
	id    cluster.ServiceID
	env   *Env
	cmd   *exec.Cmd
	ready chan string
	ended chan struct{}
	addr  string // where the process listens; written before ready gets a value
	// The field "why" is the error that the process has printed. Only the method "follow" uses the
	// field.
	why     string
	outcome agent.Outcome // how the process has ended; written before ended is closed

	mu     sync.Mutex
	client *rpc.Client // the connection for pings; nil before the first ping and after the process has ended
}

var _ agent.Process = (*child)(nil)

// The lines that a child prints when it has finished its work and is about to exit.
const (
	endedWell  = "ended"
	endedBadly = "ended with an error"
	// errorWord begins the line in which a child prints its error. The child prints that line
	// before the line endedBadly.
	errorWord = "error "
)

// maxErrorBytes limits the length of the error that a child reports to its agent.
const maxErrorBytes = 1000

// TellAgent prints the result of a child process for its agent. It must be the child's last step.
// The kernel does not let a process exit while one of its threads is stuck in a file system, such
// as the one with the backups. This message lets the agent go on without waiting for such a child.
func TellAgent(err error) {
	if err == nil {
		fmt.Println(endedWell)
	} else {
		fmt.Println(errorWord + escape.Line(escape.Shortened(err.Error(), maxErrorBytes)))
		fmt.Println(endedBadly)
	}
}

// follow reads the output of the process, and records its outcome. It returns when the process has
// exited. It also returns if the process has announced its end with TellAgent, but is stuck and
// cannot exit.
func (c *child) follow(out io.Reader) {
	defer close(c.ended)
	defer c.replaceClient(nil)
	last := c.readLines(out)
	exit := stall.Begin(c.cmd.Path, func() (agent.Outcome, error) {
		_, _ = io.Copy(io.Discard, out)
		return outcomeOf(c.cmd.Wait()), nil
	})
	// If the process has not announced its end, wait for its exit without a timeout. Otherwise wait
	// only briefly, in exit.Wait.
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

// readLines reads the child's output up to the last line of TellAgent, and returns that line. It
// returns "" if the output ends without it. On the way, it picks up the child's address and its
// error.
func (c *child) readLines(out io.Reader) string {
	lines := bufio.NewScanner(out)
	for first := true; lines.Scan(); first = false {
		line := lines.Text()
		if line == endedWell || line == endedBadly {
			return line
		}
		// The first line may be "ready ADDRESS". A line that begins with "error " has the child's
		// error.
		if addr, ok := strings.CutPrefix(line, "ready "); ok && first {
			c.addr = addr
			c.ready <- addr
		} else if why, ok := strings.CutPrefix(line, errorWord); ok {
			c.why = why
		}
	}
	return ""
}

// outcomeOf converts the result of exec.Cmd.Wait into the outcome of a child.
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
func (c *child) Stop()                  { _ = c.cmd.Process.Signal(syscall.SIGTERM) } // fails only after the exit
func (c *child) Kill()                  { _ = c.cmd.Process.Kill() }

// Outcome implements agent.Process.
func (c *child) Outcome() agent.Outcome { return c.outcome }

// Ping checks whether the process is alive. It implements agent.Process.
//
// Any reply shows that, even one that refuses the call because of a wrong generation. So Ping need
// not read a server's generation from the mount, which may hang. It learns the generation from the
// first refusal, and later pings share one connection.
func (c *child) Ping(ctx context.Context) error {
	// A gateway is asked over HTTP.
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

	// A server is asked over RPC. The first ping only guesses the server's generation.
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
	// A server is alive even if it refuses the call because it has too many connections, or because
	// the call names the wrong generation.
	if errors.Is(err, rpc.ErrFull) {
		return nil
	}
	if errors.Is(err, fault.Stale) {
		_, err = c.connect(client.Highest())
	}
	return err
}

// pingClient asks the gateways of this host whether they are alive. It does not verify their
// certificate, because that has another name than the address on which they listen.
var pingClient = &http.Client{Transport: &http.Transport{
	TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 1, IdleConnTimeout: time.Minute}}

// connect creates and stores the client for the next pings. The client dials at its first ping.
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
