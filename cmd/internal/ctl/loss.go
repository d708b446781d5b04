package ctl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/backup/names"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/ops/repair"
	"ostor/internal/text/escape"
)

func acceptLossCommand() *cobra.Command {
	var unfinished bool
	cmd := &cobra.Command{
		Use:   "accept-loss [DIR] --service ID",
		Short: "start a service although data of it is lost",
		Long: `accept-loss lets a name server or object server start although some of its data is lost. It is the
last resort. Use it only when there is nothing left to restore, and no other host runs the service.

A service refuses to start in the following cases. Try the remedy first:

- Its directory is missing, empty or incomplete. Usually the file system is not mounted, or a
  restore did not finish. Mount the file system, or finish the restore. If a name server is lost and
  you have a backup, use ostor ctl restore.
- Its log ends before a record that was once durable. If the service starts on another host, this
  host is reading stale data. Mount the file system again, and nothing is lost. If the files were
  copied while the service ran, look for a better copy.

You also need accept-loss for an object server that keeps its old files because a rebuild left
objects out.

After accept-loss, the service starts with whatever its directory holds. Names that a name server
has lost disappear from listings. Their contents stay on disk until you run ostor ctl confirm-names.
If an object server has lost contents, ostor fsck lists the affected names.

--unfinished-restore gives up an interrupted restore --all that you cannot finish because its
backups are gone. Services can then start again, although some name servers hold restored names and
others hold current names. Objects whose names moved between these name servers may be missing.

` + exitCodes,
		Example: `  ostor ctl accept-loss /mnt/cluster/ostor --service 1000000000000003
  ostor ctl accept-loss /mnt/cluster/ostor --unfinished-restore`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, serviceFlags...)
	out := addResult(cmd)
	cmd.Flags().BoolVar(&unfinished, "unfinished-restore", false, "give up a restore --all that was interrupted")
	cmd.MarkFlagsMutuallyExclusive("service", "unfinished-restore")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		if unfinished {
			return giveUpRestore(e, out)
		}

		// --service may name a name server or an object server.
		id, err := config.ParseService(e.Config.Service, cluster.TypeName)
		if err != nil {
			id, err = config.ParseService(e.Config.Service, cluster.TypeObject)
		}
		if err != nil {
			return err
		}
		if err := e.AcceptLoss(cmd.Context(), id); err != nil {
			return err
		}
		text := fmt.Sprintf("service %s can start with the content of its directory", id)
		if id.Type() == cluster.TypeName {
			text += "\n" + unconfirmed(e, id)
		}
		return out.print(fields{"service": id, "names_confirmed": id.Type() != cluster.TypeName}, "%s", text)
	}
	return cmd
}

// giveUpRestore abandons an interrupted restore --all. The services of the volume can then start,
// although some name servers have restored names, and others have current names.
func giveUpRestore(e *daemon.Env, out result) error {
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return err
	}
	if err := names.GiveUp(e, v.ID); err != nil {
		return err
	}
	return out.print(fields{"volume": v.ID}, "the services of volume %s can start, with names of two times\n%s\n"+
		"The space of deleted and orphaned objects is not freed until you confirm the names:\n"+
		"  %s", v.ID, cli.Hint(thenRebuild), confirmCommand(e))
}

// unconfirmed returns the advice to run confirm-names for a name server that may lack names.
func unconfirmed(e *daemon.Env, id cluster.ServiceID) string {
	return fmt.Sprintf(
		"The space of deleted and orphaned objects is not freed until you confirm the names of this name server:\n  "+
			"%s --service %s", confirmCommand(e), id)
}

// confirmCommand returns the command line that confirms the names of the store of e.
func confirmCommand(e *daemon.Env) string {
	return cli.Hint("ostor ctl confirm-names ") + escape.Word(e.Path)
}

func confirmNamesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "confirm-names [DIR] [--service ID]",
		Short: "after a restore, let ostor delete objects that have no name",
		Long: `confirm-names tells ostor that the names it has now are final, so that it may free the space of
objects without a name. Run it after a restore or a loss, once you are sure that you will not
restore a newer copy of the names. Until then, ostor keeps every object that could belong to a
missing name.

After you confirm, object servers find the objects without a name within two days. They keep these
objects in the trash for a week, and then delete them. See ostor ctl trash.

Without --service, the command applies to all name servers of the volume, running or stopped.

` + exitCodes,
		Example: `  ostor ctl confirm-names /mnt/cluster/ostor
  ostor ctl confirm-names /mnt/cluster/ostor --service 0800000000000000`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, append([]string{"tls-cert", "tls-key", "tls-ca"}, serviceFlags...)...)
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		ids, err := servicesOf(e, cluster.TypeName)
		if err != nil {
			return err
		}

		// Stop at the first error, but still print the name servers that were confirmed before it.
		var confirmed []cluster.ServiceID
		var text strings.Builder
		for _, id := range ids {
			err = repair.ConfirmNames(cmd.Context(), e, id)
			if err != nil {
				break
			}
			confirmed = append(confirmed, id)
			fmt.Fprintf(&text, "the names of name server %s are confirmed\n", id)
		}
		if len(confirmed) == 0 {
			return err
		}
		return errors.Join(err,
			out.print(fields{"name_servers": confirmed, "names_confirmed": true}, "%s", text.String()))
	}
	return cmd
}
