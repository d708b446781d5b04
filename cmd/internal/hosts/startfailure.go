package hosts

import (
	"context"
	"fmt"
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// checkAgentSettings returns the error with which the agent would refuse its settings at its start.
func (s *Setup) checkAgentSettings() error {
	c := s.Settings
	// Do not check the certificate, because the plan may replace it.
	c.TLSCert = ""
	c.TLSKey = ""
	c.TLSCA = ""
	const unknownDir, runsStorageServices = "", false
	return c.CheckHost(slog.New(slog.DiscardHandler), unknownDir, runsStorageServices, map[string][]string{})
}

// startAgent starts the agent, and waits until this host serves. If the agent or a gateway cannot
// start, it is restarted again and again. So startAgent returns at the first failed start, with its
// message.
func (s *Setup) startAgent(ctx context.Context) error {
	// Unless the agent is active, stop it, because it may be just starting. That start may use
	// former settings, and systemctl would report its result instead of the result of the new
	// start.
	if agentUnit.property(ctx, "ActiveState") != "active" {
		if err := agentUnit.stop(ctx); err != nil {
			return err
		}
	}

	// Start the agent and wait for it in a goroutine. Meanwhile, look into the journal for a
	// failure each second.
	began := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		if err := agentUnit.enable(ctx); err != nil {
			result <- err
			return
		}
		result <- await(ctx, func() error { return s.checkServes(ctx) })
	}()
	for {
		select {
		case err := <-result:
			if err == nil {
				return nil
			}
			// Prefer the journal's message, which names the cause.
			if failure := failureSince(ctx, began); failure != nil {
				return failure
			}
			return err
		case <-time.After(time.Second):
		}
		if failure := failureSince(ctx, began); failure != nil {
			cancel()
			<-result //nolint:errcheck // the error only says that the wait was cancelled
			return failure
		}
	}
}

// failureSince returns the error with which the agent or a gateway has last exited, or nil. It
// finds the error in the journal: a program prints it after its own name, whereas log lines begin
// with a time. If journalctl is missing, the result is nil.
func failureSince(ctx context.Context, since time.Time) error {
	out, _ := exec.CommandContext(ctx, "journalctl", "--unit", string(agentUnit), "--output", "cat", "--quiet",
		"--since", fmt.Sprintf("@%d.%06d", since.Unix(), since.Nanosecond()/1000)).Output()
	return lastFailure(string(out))
}

// lastFailure returns the last exit message of the agent or a gateway in the text of a journal, or
// nil if there is none.
func lastFailure(journal string) error {
	for _, line := range slices.Backward(strings.Split(journal, "\n")) {
		if cause, found := strings.CutPrefix(line, "ostor-agentd: "); found {
			return refuse("the agent cannot start: %s", cause)
		}
		if cause, found := strings.CutPrefix(line, "ostor-s3gw: "); found {
			return refuse("the gateway cannot start: %s", cause)
		}
	}
	return nil
}
