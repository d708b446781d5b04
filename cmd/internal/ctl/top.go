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
	every := 2 * time.Second
	by := "requests"
	cmd := &cobra.Command{
		Use:   "top [DIR]",
		Short: "show the current load, and who causes it",
		Long: `top shows the current load of the store in DIR (or OSTOR_MOUNT), and who causes it. It shows
requests, bytes and errors per second, and latencies, by service, host, bucket, account and user. It
asks all hosts directly, so you need not set up metrics. If requests are waiting for a service or
for the file system, an extra line says how many are waiting, and for what.

Press s, h, b, a or u to show services, hosts, buckets, accounts or users. Press r, i, o, l, e or p
to sort by requests, bytes in, bytes out, latency, errors or processors. Press q to quit.

The latency is the 95th percentile of the time until a reply begins. Name servers and object servers
count the requests that gateways send to them, and measure latency only for objects and ranges of up
to 128 KiB. A user appears as ACCOUNT/NAME, and a root user as the account's e-mail address.

With --once, or when the output is not a terminal, top measures for one interval, prints all tables,
and exits.

` + exitCodes,
		Example: `  ostor top
  ostor top /mnt/cluster/ostor --once --sort out
  ostor top --json | jq .total`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, clientFlags...)
	cmd.Flags().BoolVar(&once, "once", false, "print all tables once")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object once")
	cmd.Flags().DurationVar(&every, "interval", every, "`TIME` between two updates")
	cmd.Flags().StringVar(&by, "sort", by, "`COLUMN` to sort by: requests, in, out, latency, errors or processors")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !top.IsColumn(by) || every < 100*time.Millisecond {
			return cli.Usage(fault.New(fault.Invalid,
				"--sort needs the name of a column, and --interval at least 100ms"))
		}
		// Open the store, but give up if the mount hangs. withHeldHere then adds to the error how
		// many requests the gateways of this host hold.
		e, err := awaitMount(cmd.Context(), statusLimit, func(context.Context) (*daemon.Env, error) {
			return openEnv(cmd, args, settings)
		})
		if err != nil {
			return withHeldHere(cmd.Context(), err, settings)
		}
		readMetrics := func(ctx context.Context) ([]daemon.HostMetrics, error) {
			hosts, err := awaitMount(ctx, statusLimit, func(ctx context.Context) ([]daemon.HostMetrics, error) {
				return e.LiveMetrics(ctx, top.Metrics)
			})
			return hosts, withHeldHere(ctx, err, settings)
		}
		names := &nameBook{settings: settings, dir: e.Path}
		o := top.Options{Sample: readMetrics, Names: names.namesOf, Dir: e.Path, Every: every, Sort: by}
		stdin := int(os.Stdin.Fd())
		stdout := int(os.Stdout.Fd())
		if once || asJSON || !term.IsTerminal(stdin) || !term.IsTerminal(stdout) {
			return topOnce(cmd, o, asJSON)
		}

		// Run the interactive view, which reads single key presses.
		state, err := term.MakeRaw(stdin)
		if err != nil {
			return err
		}
		defer func() { _ = term.Restore(stdin, state) }()
		keys := make(chan byte)
		// Pass key presses on. This goroutine may run until the program ends, because a read of a
		// terminal cannot be cancelled.
		go func() {
			for b := make([]byte, 1); ; {
				if n, err := os.Stdin.Read(b); n == 0 || err != nil {
					close(keys)
					return
				}
				keys <- b[0]
			}
		}()
		size := func() (int, int) {
			width, height, err := term.GetSize(stdout)
			if err != nil || width == 0 {
				// The size is unknown, so assume a classic terminal.
				return 80, 24
			}
			return width, height
		}
		return top.Show(cmd.Context(), o, top.Terminal{Out: os.Stdout, Keys: keys, Size: size})
	}
	return cmd
}

// topOnce measures the load for one interval, and prints it as tables or as JSON.
func topOnce(cmd *cobra.Command, o top.Options, asJSON bool) error {
	report, err := top.Measure(cmd.Context(), o)
	if err != nil {
		return err
	}
	if !asJSON {
		forScripts := !progress.IsTerminal(cmd.OutOrStdout())
		return report.WriteTables(cmd.OutOrStdout(), o.Sort, forScripts)
	}
	e := json.NewEncoder(cmd.OutOrStdout())
	e.SetIndent("", "  ")
	return e.Encode(report)
}
