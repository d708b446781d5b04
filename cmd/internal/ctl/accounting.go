package ctl

import (
	"github.com/spf13/cobra"
)

// addAccCommand returns ostor ctl add-acc, which does nothing. It exists for scripts that were
// written for other object stores with the same commands, where add-acc is a necessary step.
func addAccCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-acc -V VOLUME -s STORAGE",
		Short: "does nothing: ostor needs no accounting service",
		Long: `add-acc exists only so that scripts for other object stores keep working. In those stores, it
creates an accounting service for a volume. ostor needs no such service, so the command checks that
the volume exists, and changes nothing.

` + exitCodes,
		Example: `  ostor ctl add-acc -V 0100000000000001 -s /mnt/cluster`,
		Args:    cobra.NoArgs,
	}
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume")
	cmd.Flags().StringP("storage", "s", "", "`DIR` where the storage is mounted; not used")
	must(cmd.MarkFlagRequired("volume"))
	cmd.RunE = func(*cobra.Command, []string) error {
		s, err := flags.state()
		if err != nil {
			return err
		}
		v, err := volumeIn(s, *volume)
		if err != nil {
			return err
		}
		return out.print(fields{"volume": v.ID, "changed": false},
			"nothing to do: volume %s needs no accounting service", v.ID)
	}
	return cmd
}
