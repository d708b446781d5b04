package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/pause"
	"ostor/internal/plain"
)

// topRows is how many buckets and users top --once prints.
const topRows = 10

func topCommand() *cobra.Command {
	var once, asJSON bool
	every, by := 2*time.Second, "requests"
	cmd := &cobra.Command{
		Use:   "top [DIR]",
		Short: "show what happens now, the busiest first",
		Long: `top shows requests, bytes, latencies and errors per second, by service, host, bucket and user. It asks
all hosts of the ostor directory DIR (or OSTOR_MOUNT), and needs no configuration of metrics.

Keys: s services, h hosts, b buckets, u users; r i o l e p sort by a column; q ends.

The latency is the time until the reply begins. 95 % of the requests take less. Name servers and
object servers count requests of gateways, and of those only objects and ranges up to 128 KiB have a
latency. ostor-s3-admin query-users shows the names of users.

When its output is not a terminal, or with --once, top looks for one interval, prints all tables
and ends.

` + exitCodes,
		Example: `  ostor-ctl top
  ostor-ctl top /mnt/cluster/ostor --once --sort out
  ostor-ctl top --json | jq .total`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, clientFlags...)
	cmd.Flags().BoolVar(&once, "once", false, "print all tables once")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object once")
	cmd.Flags().DurationVar(&every, "interval", every, "`TIME` between two looks")
	cmd.Flags().StringVar(&by, "sort", by, "`COLUMN` to sort by: requests, in, out, latency, errors or processors")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		known := false
		for _, c := range topColumns {
			known = known || c.name == by
		}
		if !known || every < 100*time.Millisecond {
			return command.Usage(fault.New(fault.Invalid,
				"--sort needs the name of a column, and --interval at least 100ms"))
		}
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		look := func(ctx context.Context) ([]daemon.HostMetrics, error) {
			return awaitMount(ctx, statusLimit, func(ctx context.Context) ([]daemon.HostMetrics, error) {
				return e.LiveMetrics(ctx, topMetrics)
			})
		}
		in, out := int(os.Stdin.Fd()), int(os.Stdout.Fd())
		if once || asJSON || !term.IsTerminal(in) || !term.IsTerminal(out) {
			return topOnce(cmd.Context(), cmd.OutOrStdout(), look, every, by, asJSON)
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
		view := &topView{dir: e.Path, every: every, table: 's', sort: by}
		size := func() (int, int) {
			width, height, err := term.GetSize(out)
			if err != nil || width == 0 {
				return 80, 24
			}
			return width, height
		}
		return view.run(cmd.Context(), os.Stdout, look, keys, size)
	}
	return cmd
}

type lookFunc func(context.Context) ([]daemon.HostMetrics, error)

// run shows the view until somebody presses q, or ctx ends.
func (v *topView) run(ctx context.Context, out io.Writer, look lookFunc, keys <-chan byte, size func() (int, int)) (
	err error) {
	if _, err := io.WriteString(out, enterScreen); err != nil {
		return err
	}
	defer func() { _, _ = io.WriteString(out, leaveScreen) }()
	type result struct {
		hosts []daemon.HostMetrics
		err   error
	}
	// A host may answer slowly, and keys must work meanwhile.
	ctx, cancel := context.WithCancel(ctx)
	looks := make(chan result)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			hosts, err := look(ctx)
			select {
			case looks <- result{hosts, err}:
			case <-ctx.Done():
			}
			_ = pause.For(ctx, v.every)
		}
	}()
	defer func() { cancel(); <-done }()
	var last []daemon.HostMetrics
	redraw := time.NewTicker(time.Second) // the size of the terminal may change
	defer redraw.Stop()
	for {
		width, height := size()
		if _, err := io.WriteString(out, v.draw(width, height, time.Now())); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case key, ok := <-keys:
			if !ok || !v.press(key) {
				return nil
			}
		case r := <-looks:
			if v.err = r.err; r.err == nil {
				if last != nil {
					v.load = ratesBetween(last, r.hosts)
				}
				last = r.hosts
			}
		case <-redraw.C:
		}
	}
}

// topOnce looks twice and prints the rates between.
func topOnce(ctx context.Context, w io.Writer, look lookFunc, every time.Duration, by string, asJSON bool) error {
	before, err := look(ctx)
	if err != nil {
		return err
	}
	if len(before) == 0 {
		return fault.New(fault.Unavailable, "no service runs: see ostor-ctl status")
	}
	if err := pause.For(ctx, every); err != nil {
		return err
	}
	after, err := look(ctx)
	if err != nil {
		return err
	}
	c := ratesBetween(before, after)
	if asJSON {
		for _, rows := range [][]load{c.Services, c.Hosts, c.Buckets, c.Users} {
			sortLoads(rows, by)
		}
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(c)
	}
	var b strings.Builder
	fmt.Fprintln(&b, c.summary())
	for _, s := range c.Silent {
		plain.Printf(&b, "no answer from %s\n", s)
	}
	for _, t := range topTables {
		lines := tableLines(t.title, t.rows(c), by)
		if t.key == 'b' || t.key == 'u' {
			lines = lines[:min(len(lines), topRows+1)]
		}
		fmt.Fprintf(&b, "\n%s\n", strings.Join(lines, "\n"))
	}
	_, err = io.WriteString(w, b.String())
	return err
}
