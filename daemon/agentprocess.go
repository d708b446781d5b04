package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/listeners"
	"ostor/internal/base/stall"
	"ostor/internal/base/systemd"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

// An agent restarts in one of two ways. Under its unit it exits, and systemd starts the next
// process, so that a changed unit and its files of variables apply. Elsewhere it replaces itself by
// exec, so that it needs no supervisor and a container goes on. In both ways the next process gets
// the listening sockets of the gateways.

// Exit codes of an agent under systemd. Its unit starts it again after both.
const (
	exitNotServing = 4  // it has started, but its host does not serve
	exitRestart    = 75 // ostor cluster restart has asked for it
)

// exitError ends a process with a code.
type exitError struct {
	error
	code int
}

func (e exitError) Unwrap() error { return e.error }
func (e exitError) ExitCode() int { return e.code }

// AgentProcess is the process of an agent, from before it reads its settings until its end.
type AgentProcess struct {
	program  string   // for the next process; "" = not known
	line     []string // of this process and of the next one
	gateways gatewayLinks
	// before is what the last process has left for this one.
	before agentNote
	// next is set when this process ends for a restart.
	next *agentNote
	// answers is set when ostor cluster restart can ask this process how it is.
	answers atomic.Bool
}

// agentNote is what a process of an agent tells the next one. It is JSON, in a variable or in a
// file of the unit's runtime directory, and is read once.
type agentNote struct {
	// Store and Host say where ostor cluster restart looks for the error of a start. The next
	// process may be unable to read the settings that name them.
	Store string         `json:"store,omitempty"`
	Host  cluster.HostID `json:"host,omitempty"`
	// FailedStart says that systemd already knows that the host does not serve.
	FailedStart bool `json:"failed_start,omitempty"`
}

const noteVariable = "_OSTOR_AGENT_NOTE"

// agentNoteFile returns the file of the note, or "" if no unit has started this process.
func agentNoteFile() string {
	dir, _, _ := strings.Cut(os.Getenv("RUNTIME_DIRECTORY"), ":")
	if dir == "" || !systemd.Listens() {
		return ""
	}
	return filepath.Join(dir, "agent.note")
}

// BeginAgent takes over what the last process of this agent has left. Call it first, and End last.
func BeginAgent() *AgentProcess {
	ap := &AgentProcess{gateways: gatewayLinks{inherited: listeners.Inherited()}}
	ap.program, ap.line, _ = cli.StartedAs() // without a program, a restart reports the error
	text := []byte(os.Getenv(noteVariable))
	_ = os.Unsetenv(noteVariable) // it fails only for an invalid name
	if file := agentNoteFile(); file != "" && len(text) == 0 {
		text, _ = parse.ReadFile(file, parse.StateLimit)
		_ = os.Remove(file)
	}
	_ = json.Unmarshal(text, &ap.before) // most starts have no note
	return ap
}

// End takes the result of the agent, and returns the error with which the process should exit. For
// a restart without systemd, it does not return. A restart is given up if ctx has ended.
func (ap *AgentProcess) End(ctx context.Context, err error) error {
	ap.gateways.inherited.Close()
	defer ap.gateways.kept.Close()
	if ap.next != nil && ctx.Err() == nil {
		return ap.startNext(err)
	}
	if err != nil && !ap.answers.Load() {
		ap.before.publishError(err)
	}
	return err
}

// startNext passes the note and the sockets on. stopError is the result of this process.
func (ap *AgentProcess) startNext(stopError error) error {
	if systemd.HasStore() {
		// The restart must go on after an error, although clients may then notice it.
		err := errors.Join(stopError, ap.next.write(), ap.gateways.kept.Store())
		return exitError{errors.Join(errors.New("ending for a restart"), err), exitRestart}
	}
	text, err := json.Marshal(ap.next)
	if err != nil {
		return err
	}
	err = ap.gateways.kept.Exec(ap.program, ap.line, append(os.Environ(), noteVariable+"="+string(text)))
	ap.next.publishError(err)
	return errors.Join(stopError, err)
}

func (n agentNote) write() error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return os.WriteFile(agentNoteFile(), text, 0o600)
}

// publishError tells ostor cluster restart why the agent cannot start, if that command waits for
// it. If the mount fails, the command runs into its timeout.
func (n agentNote) publishError(cause error) {
	if n.Store == "" {
		return
	}
	_ = stall.Do(n.Store, func() error {
		fsys, err := fsbackend.NewOS(n.Store)
		if err != nil {
			return err
		}
		return discovery.PublishStartError(fsys, n.Host, cause.Error())
	})
}
