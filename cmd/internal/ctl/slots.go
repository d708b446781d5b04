package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/ops/maintain"
	"ostor/internal/text/escape"
)

func slotsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "slots",
		Short: "show and change which name server has which names",
		Long: `Slots decide which name server keeps which object names. The directories of all buckets are divided
among 4096 slots, and each slot belongs to one name server. A new bucket begins on one or two name
servers.

You rarely need these commands. When a name server becomes large, it moves some of its slots to the
smallest name server by itself, while clients keep working. To turn that off, run ostor ctl
put-settings DIR ostor.balance.enabled=0.

` + exitCodes,
	}
	cmd.AddCommand(slotsListCommand(), slotsMoveCommand(), slotsBalanceCommand())
	return cmd
}

func slotsListCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list [DIR]",
		Short: "list the name servers with their slots",
		Long: `list prints a line for each name server: how many slots it has, how many entries there are in its
tables (two for most objects), and what it is moving to another name server.

` + exitCodes,
		Example: `  ostor ctl slots list /mnt/cluster/ostor
  ostor ctl slots list /mnt/cluster/ostor --json`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, allFlags...)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object a line")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		v, err := daemon.FindVolume(e.FS, e.Config.Volume)
		if err != nil {
			return err
		}
		return printSlots(cmd.OutOrStdout(), maintenance(e, nil).ListSlots(cmd.Context(), &v), asJSON)
	}
	return cmd
}

// printSlots prints the output of slots list: a line for each name server, as a table or as JSON.
func printSlots(w io.Writer, all []maintain.SlotServer, asJSON bool) error {
	if asJSON {
		enc := json.NewEncoder(w)
		for i := range all {
			if err := enc.Encode(&all[i]); err != nil {
				return err
			}
		}
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 8, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "NAME SERVER\tSLOTS\tENTRIES\tSTATE")
	for i := range all {
		s := &all[i]
		state := "ready"
		if s.Moving > 0 {
			state = fmt.Sprintf("moving %d slots to %s, %d entries sent", s.Moving, s.To, s.Sent)
		}
		if s.Error != "" {
			state += ": " + s.Error
		}
		escape.Printf(t, "%s\t%d\t%d\t%s\n", s.ID, s.Slots, s.Names, state)
	}
	return t.Flush()
}

func slotsMoveCommand() *cobra.Command {
	var to string
	var count int
	cmd := &cobra.Command{
		Use:   "move [DIR] --service ID --to ID [--count N]",
		Short: "move slots to another name server",
		Long: `move gives slots of the name server --service to the name server --to, while clients read and write.
Without --count it moves half of them. It shows the progress until the move has ended. The move
continues when you interrupt the command.

At the end of the move, requests for these slots wait briefly, usually for less than 0.1 seconds.

` + exitCodes,
		Example: `  ostor ctl slots move /mnt/cluster/ostor --service 0800000000000000 --to 0800000000000001
  ostor ctl slots move /mnt/cluster/ostor --service 0800000000000000 --to 0800000000000001 --count 64`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, append([]string{"tls-cert", "tls-key", "tls-ca"}, serviceFlags...)...)
	out := addResult(cmd)
	cmd.Flags().StringVar(&to, "to", "", "the name server that gets the slots")
	cmd.Flags().IntVar(&count, "count", 0, "how many slots (default: half of them)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		from, err := config.ParseService(e.Config.Service, cluster.TypeName)
		if err != nil {
			return err
		}
		receiver, err := config.ParseService(to, cluster.TypeName)
		if err != nil {
			return fmt.Errorf("--to: %w", err)
		}
		return moveSlots(out, e, from, receiver, count)
	}
	return cmd
}

// moveSlots moves count slots from one name server to another, or half of the slots if count is 0.
// It prints the progress and the result.
func moveSlots(out result, e *daemon.Env, from, to cluster.ServiceID, count int) error {
	ctx := out.cmd.Context()
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return err
	}
	move, err := maintain.PlanMove(&v, from, to, count)
	if err != nil {
		return err
	}
	count = move.Slots.Len()
	moved, err := maintenance(e, nil).MoveSlots(ctx, v.ID, move, progressOf(out))
	if err != nil {
		return err
	}
	return out.print(fields{"slots": count, "entries": moved.Sent, "to": to, "closed_ms": moved.Pause.Milliseconds()},
		"moved %d slots with %d entries to %s; they were closed for %s", count, moved.Sent, to,
		moved.Pause.Round(time.Millisecond))
}

func slotsBalanceCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "balance [DIR]",
		Short: "give all name servers the same number of slots",
		Long: `balance moves slots until all name servers of a volume have about the same number. Clients keep
working meanwhile. It moves as few slots as possible, one move at a time. A name server that is
being removed gets no slots. ostor ctl add-services does the same when it adds name servers.

If you interrupt the command, the current move still finishes. Run the command again for the
remaining moves.

` + exitCodes,
		Example: `  ostor ctl slots balance /mnt/cluster/ostor
  ostor ctl slots balance /mnt/cluster/ostor --volume 0100000000000001`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, allFlags...)
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		v, err := daemon.FindVolume(e.FS, e.Config.Volume)
		if err != nil {
			return err
		}
		// Without a list of receivers, every name server may get slots.
		r, err := maintenance(e, nil).BalanceSlots(cmd.Context(), v.ID, nil, progressOf(out))
		if err != nil {
			return err
		}
		return out.print(balanceFields(r), "%s", balanceText(r))
	}
	return cmd
}

// balanceFields returns the result of a balancing of slots, for --json. closed_ms is the longest
// time for which a move has made requests wait.
func balanceFields(r maintain.BalanceReport) fields {
	return fields{"moves": r.Moves, "slots": r.Slots, "closed_ms": r.Longest.Milliseconds()}
}

// balanceText returns the result of a balancing of slots, for people.
func balanceText(r maintain.BalanceReport) string {
	if r.Moves == 0 {
		return "all name servers have about the same number of slots"
	}
	return fmt.Sprintf("moved %d slots in %d moves; none was closed for longer than %s", r.Slots, r.Moves,
		r.Longest.Round(time.Millisecond))
}
