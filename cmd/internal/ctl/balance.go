package ctl

import (
	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery/removal"
)

// balanceObjectsCommand returns ostor ctl balance-objects.
func balanceObjectsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "balance-objects [DIR] [-V VOLUME] [-C CLASS]",
		Short: "move old objects to object servers that were added later",
		Long: `balance-objects moves objects of a storage class from the fullest object servers to the emptiest,
until all hold about the same number of bytes. Clients keep working meanwhile.

New objects are spread over all object servers anyway. So you need this command only after ostor ctl
add-services, and only if the old servers are too full or too busy.

The command copies the objects through this host, 16 at a time, the oldest first. You may interrupt
it at any time. Wait two minutes before you run it again, because the old copies are deleted only
after that time.

` + exitCodes,
		Example: `  ostor ctl balance-objects
  ostor ctl balance-objects /mnt/cluster/ostor -C 1`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, clientFlags...)
	out := addResult(cmd)
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume (default: the only one)")
	class := cmd.Flags().Uint8P("class", "C", 0, "`CLASS` of the objects: 0 to 3")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		v, err := daemon.FindVolume(e.FS, *volume)
		if err != nil {
			return err
		}
		say := progressOf(out)
		// Moving objects does not change the configuration, so pass no cfgFlags to the function
		// maintenance.
		p, err := maintenance(e, nil).BalanceObjects(cmd.Context(), v, *class,
			func(p removal.Progress) { say(movedText(p)) })
		printDamaged(cmd.ErrOrStderr(), p)
		if err != nil {
			return err
		}
		return out.print(fields{"volume": v.ID, "class": *class, "moved": p.Moved, "bytes": p.Bytes, "damaged": p.Lost},
			"%s", movedText(p))
	}
	return cmd
}
