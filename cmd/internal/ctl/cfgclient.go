package ctl

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery/configuration"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// cfgFlags say how a command reaches the configuration service.
type cfgFlags struct {
	cmd     *cobra.Command
	service provision.Client
}

// addCfgFlags adds the flags with which cmd finds the configuration service. The result asks for
// the cluster's password when it needs it.
func addCfgFlags(cmd *cobra.Command) *cfgFlags {
	f := &cfgFlags{cmd: cmd}
	f.service.Password = func(address string) (string, error) {
		return readPassword(cmd, fmt.Sprintf("Please enter password for '%s': ", address))
	}
	f.service.Warn = warnerOf(cmd)
	cmd.Flags().StringVarP(&f.service.Address, "name", "n", "",
		"`ADDRESS` of a replica of the configuration service (default: found "+
			"through this host's replica, or on its mounts)")
	cmd.Flags().StringVarP(&f.service.Dir, "repository", "r", daemon.ConfigurationDir, "`DIR` of this host's replica")
	return f
}

func (f *cfgFlags) client() *provision.Client { return &f.service }

// state reads the cluster's configuration from the configuration service.
func (f *cfgFlags) state() (*configuration.State, error) { return f.service.State(f.cmd.Context()) }

// change asks the configuration service to apply c, and returns the new configuration.
func (f *cfgFlags) change(c *configuration.Change) (*configuration.State, error) {
	return f.service.Change(f.cmd.Context(), c)
}

// warnerOf returns a function that prints a warning.
func warnerOf(cmd *cobra.Command) func(error) {
	return func(err error) { cmd.PrintErrf("warning: %v\n", err) }
}

// readPassword asks for a password on the terminal. Without a terminal it reads a line of the
// standard input.
func readPassword(cmd *cobra.Command, prompt string) (string, error) {
	if _, err := io.WriteString(cmd.ErrOrStderr(), prompt); err != nil {
		return "", err
	}
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		b, err := cli.ReadPassword(in)
		// The terminal has not echoed the user's newline, so end the prompt's line here.
		_, werr := fmt.Fprintln(cmd.ErrOrStderr())
		return string(b), errors.Join(err, werr)
	}
	line, err := readLine(cmd)
	if err != nil {
		return "", fault.Wrap(fault.Invalid, err, "read the password from the standard input")
	}
	_, err = fmt.Fprintln(cmd.ErrOrStderr())
	return line, err
}

// pipedInput wraps the standard input for readLine. It remembers the text encoding of the input
// from one line to the next.
type pipedInput struct {
	io.Reader
	lines *parse.Lines
}

// readLine reads a line of the standard input, and nothing after it.
func readLine(cmd *cobra.Command) (string, error) {
	in, ok := cmd.InOrStdin().(pipedInput)
	if !ok {
		// This is the first line. Keep the wrapper in cmd for the next call.
		in = pipedInput{cmd.InOrStdin(), parse.NewLines(cmd.InOrStdin())}
		cmd.SetIn(in)
	}
	return in.lines.Next()
}
