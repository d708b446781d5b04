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

// An agent restarts in one of two ways. Under systemd it exits, and systemd starts the next
// process, so that changes of the unit and of its environment files apply. Elsewhere it replaces
// itself by exec, so that it needs no supervisor and its container keeps running. In both ways the
// next process inherits the listening sockets of the gateways.

// Exit codes of an agent under systemd. After either code, systemd starts the agent again.
const (
	exitNotServing = 4  // The agent has started, but its host does not serve.
	exitRestart    = 75 // ostor cluster restart has asked for a restart.
)

// exitError is an error that chooses the exit code of the process.
type exitError struct {
	error
	code int
}

func (e exitError) Unwrap() error { return e.error }
func (e exitError) ExitCode() int { return e.code }

// AgentProcess is the process of an agent, from before it reads its settings until its end.
type AgentProcess struct {
	program     string   // path of the program that a restart starts; "" if it is not known
	commandLine []string // the command line of this process, which a restart uses again
	gateways    gatewayLinks

	// before is the state that the agent's previous process has left. It is zero if there is none.
	before agentNote

	// next is the state to pass to the agent's next process. It is nil unless this process ends for
	// a restart.
	next *agentNote

	// answers is set once this process answers the calls of ostor cluster restart.
	answers atomic.Bool
}

// agentNote is the state that an agent's process passes to its successor. It travels as JSON, in an
// environment variable or in a file of the unit's runtime directory. The successor reads it once
// and removes it.
type agentNote struct {
	// Store and Host say where the next process publishes its error if it cannot start, so that
	// ostor cluster restart can show it. That process may be unable to read them from its settings.
	Store string         `json:"store,omitempty"`
	Host  cluster.HostID `json:"host,omitempty"`
	// FailedStart says that systemd already knows that the host does not serve.
	FailedStart bool `json:"failed_start,omitempty"`
}

// noteVariable is the environment variable that carries an agentNote across an exec.
const noteVariable = "_OSTOR_AGENT_NOTE"

// agentNoteFile returns the file that carries an agentNote, or "" if systemd has not started this
// process.
func agentNoteFile() string {
	// RUNTIME_DIRECTORY can list several directories, separated by colons. Use the first one.
	dir, _, _ := strings.Cut(os.Getenv("RUNTIME_DIRECTORY"), ":")
	if dir == "" || !systemd.Listens() {
		return ""
	}
	return filepath.Join(dir, "agent.note")
}

// BeginAgent picks up the listening sockets and the state that the agent's previous process has
// left. Call it at the very beginning of the process, and call End at its very end.
func BeginAgent() *AgentProcess {
	ap := &AgentProcess{gateways: gatewayLinks{inherited: listeners.Inherited()}}
	// If the program cannot be found, program stays empty, and a later restart reports that.
	ap.program, ap.commandLine, _ = cli.StartedAs()

	// The agentNote is in a variable after an exec, and in a file after a restart by systemd.
	text := []byte(os.Getenv(noteVariable))
	_ = os.Unsetenv(noteVariable) // Unsetenv fails only for an invalid name.
	if file := agentNoteFile(); file != "" && len(text) == 0 {
		text, _ = parse.ReadFile(file, parse.StateLimit)
		_ = os.Remove(file)
	}
	// At most starts, no previous agent has left a note. Then the text is empty, and Unmarshal
	// fails without harm.
	_ = json.Unmarshal(text, &ap.before)
	return ap
}

// End takes the result of the agent, and returns the error with which the process should exit. For
// a restart without systemd, End replaces the process and does not return. If ctx has ended, End
// cancels a pending restart.
func (ap *AgentProcess) End(ctx context.Context, err error) error {
	ap.gateways.inherited.Close()
	defer ap.gateways.kept.Close()
	if ap.next != nil && ctx.Err() == nil {
		return ap.startNext(err)
	}
	// If the agent has failed before it answered calls, a waiting ostor cluster restart can learn
	// the error only from the mount.
	if err != nil && !ap.answers.Load() {
		ap.before.publishError(err)
	}
	return err
}

// startNext passes ap.next and the gateways' sockets to the agent's next process. stopError is the
// result of this process.
func (ap *AgentProcess) startNext(stopError error) error {
	if systemd.HasStore() {
		// systemd keeps the sockets, and starts the next process after exitRestart. Exit with that
		// code even after an error, although clients may then notice the restart.
		err := errors.Join(stopError, ap.next.write(), ap.gateways.kept.Store())
		return exitError{errors.Join(errors.New("ending for a restart"), err), exitRestart}
	}
	text, err := json.Marshal(ap.next)
	if err != nil {
		return err
	}
	// Exec returns only if it fails.
	err = ap.gateways.kept.Exec(ap.program, ap.commandLine, append(os.Environ(), noteVariable+"="+string(text)))
	ap.next.publishError(err)
	return errors.Join(stopError, err)
}

// write saves n in the unit's runtime directory, for the agent's next process.
func (n agentNote) write() error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return os.WriteFile(agentNoteFile(), text, 0o600)
}

// publishError records on the mount why the agent cannot start, for a waiting ostor cluster
// restart. It does nothing if n was not made for such a restart. An error of the write is ignored:
// that command then runs into its timeout.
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
