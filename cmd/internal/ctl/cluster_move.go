package ctl

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/hosts"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

func clusterMoveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move NEW-DIR",
		Short: "move the cluster's store to another directory or file system",
		Long: `move copies the store of this host's cluster to NEW-DIR while clients work, and reads each copy back.
Run it as root on one host, after you have mounted the new file system on all hosts. If you repeat
the command, it copies only what is new.

With --finish, the command then stops all hosts, copies the last changes, and lets the hosts serve
NEW-DIR. That downtime does not depend on the size of the store. The old directory keeps its files,
but cannot be served again. If the last step fails, the cluster continues in the old directory.

If the store only has a new path, nothing must be copied: run ostor cluster join with that path.
The guide is docs/move.md.

` + repeatHelp,
		Example: `  ostor cluster move /mnt/new/ostor             copy while clients work
  ostor cluster move /mnt/new/ostor --finish    copy the rest, and change over
  ostor cluster move --cancel                   stay, and delete the copy`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "local-dir", "new")
	cmd.Flag("new").Usage = "use NEW-DIR although its mount seems to be missing"
	out := addPlanOutput(cmd)
	var move hosts.MoveOptions
	flags := cmd.Flags()
	flags.BoolVar(&move.Finish, "finish", false, "stop the cluster after the copy, and start it in NEW-DIR")
	flags.BoolVar(&move.DefaultRedundancy, "default-redundancy", false,
		"drop the attributes of --vstorage-attr, because the new file system has others")
	cancel := flags.Bool("cancel", false, "end an unfinished move, and delete its copy")
	cmd.MarkFlagsMutuallyExclusive("finish", "cancel")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		hasNewDir := len(args) > 0 && args[0] != ""
		if !*cancel && !hasNewDir {
			return usagef("name the new directory, as in: %s /mnt/new/ostor", cmd.CommandPath())
		}

		// The argument is the destination. The current store comes from this host's membership, so
		// clusterOptions gets an empty DIR.
		o, err := clusterOptions(cmd, []string{""}, settings)
		if err != nil {
			return err
		}
		member, err := daemon.ReadMembership(o.Settings.Local)
		if err != nil {
			return daemon.AddSentence(err, "Run the command as root on a host of the cluster")
		}
		o.Dir = member.Mount
		if *cancel {
			return cancelMove(cmd.Context(), out, o)
		}
		move.To = args[0]
		move.Terminal = cmd.ErrOrStderr()
		relocation, err := awaitMount(cmd.Context(), planLimit, func(ctx context.Context) (*hosts.Relocation, error) {
			return hosts.Move(ctx, o, move)
		})
		if err != nil {
			return err
		}
		// The directory would only serve to count the cluster's hosts, which this result does not
		// show.
		const noDir = ""
		err = out.run(&relocation.Plan, noDir, func(facts fields) string { return describeMove(relocation, facts) })
		return errors.Join(err, relocation.Close())
	}
	return cmd
}

// cancelMove runs ostor cluster move --cancel, which ends an unfinished move and deletes its copy.
func cancelMove(ctx context.Context, out planOutput, o hosts.Options) error {
	plan, err := awaitMount(ctx, planLimit, func(context.Context) (*hosts.Plan, error) { return hosts.CancelMove(o) })
	if err != nil {
		return err
	}
	// The directory would only serve to count the cluster's hosts, which this result does not show.
	const noDir = ""
	return out.run(plan, noDir, func(facts fields) string {
		facts["store"] = o.Dir
		return escape.Sprintf("The store stays in %s.\n", o.Dir)
	})
}

// describeMove returns the text for the result of a move, and adds its fields for --json to facts.
func describeMove(r *hosts.Relocation, facts fields) string {
	facts["from"] = r.Dir
	facts["to"] = r.To
	facts["done"] = r.IsDone
	facts["copied_online"] = r.Online
	facts["copied_offline"] = r.Offline
	facts["downtime_seconds"] = r.Downtime.Seconds()
	if !r.IsDone {
		return escape.Sprintf("Copied and verified %s. The cluster still serves %s.\nTo change over, run:\n  %s\n",
			parse.FormatTotal(r.Online.Bytes), r.Dir, cli.Hint("ostor cluster move ")+cli.Quote(r.To)+" --finish")
	}
	if r.Downtime == 0 {
		return escape.Sprintf("The store is in %s.\n", r.To)
	}
	return escape.Sprintf("Copied and verified %s while clients worked, and %s in a downtime of %s.\n"+
		"The cluster serves %s.\n", parse.FormatTotal(r.Online.Bytes), parse.FormatTotal(r.Offline.Bytes),
		r.Downtime.Round(time.Second), r.To)
}
