package ctl

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/top"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
)

func topCommand() *cobra.Command {
	var once, asJSON bool
	every, by := 2*time.Second, "requests"
	cmd := &cobra.Command{
		Use:   "top [DIR]",
		Short: "show what happens now, the busiest first",
		Long: `top shows requests, bytes, latencies and errors per second, by service, host, bucket, account and user.
It asks all hosts of the ostor directory DIR (or OSTOR_MOUNT), and needs no configuration of metrics.
While requests wait for a service or for the file system, a line says how many, and for what.

Keys: s services, h hosts, b buckets, a accounts, u users; r i o l e p sort by a column; q ends.

The latency is the time until the reply begins. 95 % of the requests take less. Name servers and
object servers count the requests that gateways send them. Their latency covers only objects and ranges
up to 128 KiB. A user is shown as ACCOUNT/NAME, and a root user as the address of the account.

When its output is not a terminal, or with --once, top looks for one interval, prints all tables
and ends.

` + exitCodes,
		Example: `  ostor ctl top
  ostor ctl top /mnt/cluster/ostor --once --sort out
  ostor ctl top --json | jq .total`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, clientFlags...)
	cmd.Flags().BoolVar(&once, "once", false, "print all tables once")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object once")
	cmd.Flags().DurationVar(&every, "interval", every, "`TIME` between two looks")
	cmd.Flags().StringVar(&by, "sort", by, "`COLUMN` to sort by: requests, in, out, latency, errors or processors")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !top.IsColumn(by) || every < 100*time.Millisecond {
			return cli.Usage(fault.New(fault.Invalid,
				"--sort needs the name of a column, and --interval at least 100ms"))
		}
		e, err := awaitMount(cmd.Context(), statusLimit, func(context.Context) (*daemon.Env, error) {
			return openEnv(cmd, args, settings)
		})
		if err != nil {
			return withHeldHere(cmd.Context(), err, settings)
		}
		look := func(ctx context.Context) ([]daemon.HostMetrics, error) {
			hosts, err := awaitMount(ctx, statusLimit, func(ctx context.Context) ([]daemon.HostMetrics, error) {
				return e.LiveMetrics(ctx, top.Metrics)
			})
			return hosts, withHeldHere(ctx, err, settings)
		}
		names := &nameBook{settings: settings, dir: e.Path}
		o := top.Options{Look: look, Names: names.namesOf, Dir: e.Path, Every: every, Sort: by}
		in, out := int(os.Stdin.Fd()), int(os.Stdout.Fd())
		if once || asJSON || !term.IsTerminal(in) || !term.IsTerminal(out) {
			return topOnce(cmd, o, asJSON)
		}
		state, err := term.MakeRaw(in)
		if err != nil {
			return err
		}
		defer func() { _ = term.Restore(in, state) }()
		keys := make(chan byte)
		go func() { // it ends with the program, because nothing ends a read of a terminal
			for b := make([]byte, 1); ; {
				if n, err := os.Stdin.Read(b); n == 0 || err != nil {
					close(keys)
					return
				}
				keys <- b[0]
			}
		}()
		size := func() (int, int) {
			width, height, err := term.GetSize(out)
			if err != nil || width == 0 {
				return 80, 24
			}
			return width, height
		}
		return top.Show(cmd.Context(), o, top.Terminal{Out: os.Stdout, Keys: keys, Size: size})
	}
	return cmd
}

// topOnce prints the load of one interval.
func topOnce(cmd *cobra.Command, o top.Options, asJSON bool) error {
	report, err := top.Measure(cmd.Context(), o)
	if err != nil {
		return err
	}
	if !asJSON {
		return report.WriteTables(cmd.OutOrStdout(), o.Sort, !progress.IsTerminal(cmd.OutOrStdout()))
	}
	e := json.NewEncoder(cmd.OutOrStdout())
	e.SetIndent("", "  ")
	return e.Encode(report)
}
