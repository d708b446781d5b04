package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/typed"
)

// cfgFlags say how a command reaches the configuration service.
type cfgFlags struct {
	cmd     *cobra.Command
	address *string // of a replica; "" = find one
	dir     *string // of the replica on this host
	secret  string  // the password, once the user has typed it
	// stranger makes the command log in with the password, because this host can have the
	// certificate of a former cluster.
	stranger bool
}

func addCfgFlags(cmd *cobra.Command) *cfgFlags {
	f := &cfgFlags{cmd: cmd}
	f.address = cmd.Flags().
		StringP("name", "n", "", "`ADDRESS` of a replica of the configuration service (default: found "+
			"through this host's replica, or on its mounts)")
	f.dir = cmd.Flags().StringP("repository", "r", daemon.ConfigurationDir, "`DIR` of this host's replica")
	return f
}

// client returns a client for the configuration service. It logs in with the certificate of this
// host, or with the password.
func (f *cfgFlags) client(ctx context.Context) (*cfgd.Client, error) {
	c, err := f.newClient(ctx)
	if err != nil || f.stranger {
		return c, err
	}
	if _, err := cfgd.ReadReplica(*f.dir); err == nil {
		if c.Security, err = cfgd.Credentials(*f.dir); err != nil {
			return nil, err
		}
		return c, nil
	}
	local, err := daemon.LocalDir()
	if err == nil {
		c.Security, err = daemon.MemberTLS(local)
	}
	return c, err
}

// newClient returns a client without a certificate.
func (f *cfgFlags) newClient(ctx context.Context) (*cfgd.Client, error) {
	c := &cfgd.Client{}
	if *f.address != "" {
		c.Addresses = []string{cfgd.WithPort(*f.address)}
	}
	if r, err := cfgd.ReadReplica(*f.dir); err == nil {
		c.Addresses = append(c.Addresses, r.Address)
	}
	if *f.address == "" {
		found, err := publishedAddresses(ctx)
		if err != nil {
			return nil, err
		}
		c.Addresses = append(c.Addresses, found...)
	}
	if len(c.Addresses) == 0 {
		return nil, fault.New(fault.NotFound, "cannot find the configuration service: no mounted file system has its "+
			"address; name it with -n")
	}
	c.Password = func() (_ string, err error) {
		if f.secret == "" {
			f.secret, err = readPassword(f.cmd, fmt.Sprintf("Please enter password for '%s': ", c.Addresses[0]))
		}
		return f.secret, err
	}
	return c, nil
}

// publishedAddresses returns the addresses of replicas that the mounts of this host name.
func publishedAddresses(ctx context.Context) (list []string, err error) {
	mounted, err := daemon.FindStorages(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range mounted {
		list = append(list, cfgd.WithPort(m.Service))
		fsys, err := fsbackend.NewOS(m.Path)
		if err != nil {
			continue
		}
		if s, err := discovery.LoadConfiguration(fsys); err == nil {
			for _, r := range s.Replicas {
				list = append(list, r.Address)
			}
		}
	}
	return list, nil
}

// change makes a change.
func (f *cfgFlags) change(c *configuration.Change) (*configuration.State, error) {
	ctx := f.cmd.Context()
	client, err := f.client(ctx)
	if err != nil {
		return nil, err
	}
	s, err := client.Change(ctx, c)
	if err == nil {
		err = f.publish(ctx, s)
	}
	return s, err
}

// state returns the configuration.
func (f *cfgFlags) state() (*configuration.State, error) {
	ctx := f.cmd.Context()
	client, err := f.client(ctx)
	if err != nil {
		return nil, err
	}
	return client.State(ctx)
}

// publish writes the configuration to the mounts of this host. The replicas do that too, but
// perhaps later. The change is made already, so an error is only a warning. It returns an error
// when the change was made by replicas that count as lost.
func (f *cfgFlags) publish(ctx context.Context, s *configuration.State) error {
	newest, err := daemon.PublishConfiguration(ctx, s)
	if newest != nil && newest.Rebuilds() > s.Rebuilds() {
		return fault.New(
			fault.Precondition,
			"the change has no effect: it was made by lost replicas that have returned. "+
				"Name a replica of the service that counts with -n: %s",
			newest.Replicas[0].Address,
		)
	}
	if err != nil {
		f.cmd.PrintErrf("warning: the change is made, but this host cannot publish it yet: %v\n", err)
	}
	return nil
}

// readPassword asks for a password on the terminal. Without a terminal it reads a line of the
// standard input.
func readPassword(cmd *cobra.Command, prompt string) (string, error) {
	if _, err := io.WriteString(cmd.ErrOrStderr(), prompt); err != nil {
		return "", err
	}
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		b, err := term.ReadPassword(int(in.Fd()))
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

// pipedInput is a standard input that remembers its encoding from one line to the next.
type pipedInput struct {
	io.Reader
	lines *typed.Lines
}

// readLine reads a line of the standard input, and nothing after it.
func readLine(cmd *cobra.Command) (string, error) {
	in, ok := cmd.InOrStdin().(pipedInput)
	if !ok {
		in = pipedInput{cmd.InOrStdin(), typed.NewLines(cmd.InOrStdin())}
		cmd.SetIn(in)
	}
	return in.lines.Next()
}
