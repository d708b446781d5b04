package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/plain"
)

func slotsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "slots",
		Short: "show and change which name server has which names",
		Long: `The directories of all buckets are divided into 4096 slots, and each slot has a name server. A new
bucket begins with one or two name servers. When a name server becomes large, it moves a part of its
slots to the smallest one by itself, while clients read and write. Switch that off with
ostor-ctl put-settings DIR ostor.balance.enabled=0.

` + exitCodes,
	}
	cmd.AddCommand(slotsListCommand(), slotsMoveCommand(), slotsBalanceCommand())
	return cmd
}

// slotServer is a name server in the list of slots.
type slotServer struct {
	ID     cluster.ServiceID `json:"name_server"`
	Slots  int               `json:"slots"`
	Names  int64             `json:"entries"`
	Moving int               `json:"moving"`
	To     string            `json:"to,omitempty"`
	Sent   int64             `json:"sent,omitempty"`
	Error  string            `json:"error,omitempty"`
}

func slotsListCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list [DIR]",
		Short: "list the name servers with their slots",
		Long: `list prints a line for each name server: how many slots it has, how many entries there are in its
tables (two for most objects), and what it is moving to another name server.

` + exitCodes,
		Example: `  ostor-ctl slots list /mnt/cluster/ostor
  ostor-ctl slots list /mnt/cluster/ostor --json`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, allFlags...)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object a line")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		all, err := slotServers(cmd.Context(), e)
		if err != nil {
			return err
		}
		return printSlots(cmd.OutOrStdout(), all, asJSON)
	}
	return cmd
}

func slotServers(ctx context.Context, e *daemon.Env) (all []slotServer, err error) {
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return nil, err
	}
	for _, id := range v.Names {
		slots := v.KeySlotsOf(id)
		s := slotServer{ID: id, Slots: slots.Len()}
		if st, err := e.SlotStatus(ctx, id); err != nil {
			s.Error = err.Error()
		} else if s.Names, s.Error = st.Names, st.Error; st.Moving > 0 {
			s.Moving, s.To, s.Sent = st.Moving, st.To.String(), st.Sent
		}
		all = append(all, s)
	}
	return all, nil
}

func printSlots(w io.Writer, all []slotServer, asJSON bool) error {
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
		plain.Printf(t, "%s\t%d\t%d\t%s\n", s.ID, s.Slots, s.Names, state)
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

Nobody answers for the slots for a moment at the end, usually less than 0.1 s. Requests wait for it.

` + exitCodes,
		Example: `  ostor-ctl slots move /mnt/cluster/ostor --service 0800000000000000 --to 0800000000000001
  ostor-ctl slots move /mnt/cluster/ostor --service 0800000000000000 --to 0800000000000001 --count 64`,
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

// moveSlots moves slots, and shows the progress.
func moveSlots(out result, e *daemon.Env, from, to cluster.ServiceID, count int) error {
	ctx := out.cmd.Context()
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return err
	}
	if !slices.Contains(v.Names, to) || v.IsLeaving(to) {
		return fault.New(fault.Invalid, "the volume has no name server %s, or it is being removed", to)
	}
	here := v.KeySlotsOf(from)
	count = cmp.Or(count, (here.Len()+1)/2)
	if count < 1 || count > here.Len() {
		return fault.New(fault.Invalid, "name server %s has %d slots: --count must be 1 to %[2]d", from, here.Len())
	}
	// The last slots: most buckets have their slots next to each other.
	var moved cluster.SlotSet
	skip := here.Len() - count
	for slot := range here.All() {
		if skip--; skip < 0 {
			moved.Add(slot)
		}
	}
	st, err := e.MoveSlots(ctx, v.ID, discovery.SlotMove{From: from, To: to, Slots: moved}, progressOf(out))
	if err != nil {
		return err
	}
	return out.print(fields{"slots": count, "entries": st.Sent, "to": to, "closed_ms": st.Pause.Milliseconds()},
		"moved %d slots with %d entries to %s; they were closed for %s", count, st.Sent, to,
		st.Pause.Round(time.Millisecond))
}

// progressOf returns a function that prints what happens. The result of the command is on the
// standard output, and this is not.
func progressOf(out result) func(string) {
	return func(text string) { _, _ = fmt.Fprintln(out.cmd.ErrOrStderr(), text) }
}

func slotsBalanceCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "balance [DIR]",
		Short: "give all name servers the same number of slots",
		Long: `balance moves slots, while clients read and write, until all name servers of a volume have about the
same number. It moves as few as possible, and one move runs at a time. Name servers that are being
removed get none.

ostor-ctl add-services does the same for new name servers. When you interrupt the command, the move
that runs ends by itself. Run the command again for the others.

` + exitCodes,
		Example: `  ostor-ctl slots balance /mnt/cluster/ostor
  ostor-ctl slots balance /mnt/cluster/ostor --volume 0100000000000001`,
		Args: cobra.MaximumNArgs(1),
	}
	settings, out := config.Add(cmd, allFlags...), addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		v, err := daemon.FindVolume(e.FS, e.Config.Volume)
		if err != nil {
			return err
		}
		r, err := e.BalanceSlots(cmd.Context(), v.ID, nil, progressOf(out))
		if err != nil {
			return err
		}
		return out.print(balanceFields(r), "%s", balanceText(r))
	}
	return cmd
}

func balanceFields(r daemon.BalanceReport) fields {
	return fields{"moves": r.Moves, "slots": r.Slots, "closed_ms": r.Longest.Milliseconds()}
}

func balanceText(r daemon.BalanceReport) string {
	if r.Moves == 0 {
		return "all name servers have about the same number of slots"
	}
	return fmt.Sprintf("moved %d slots in %d moves; none was closed for longer than %s", r.Slots, r.Moves,
		r.Longest.Round(time.Millisecond))
}
