package ctl

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery/removal"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/maintain"
	"ostor/internal/text/escape"
)

func removeServiceCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-service [DIR] ID",
		Short: "remove an object server or a name server from its volume while clients work",
		Long: `remove-service takes an object server or a name server out of its volume, while clients keep
working. If you only want to stop using a host, use ostor ctl drain-host instead. Do not start a
removal while a name server is waiting to be restored.

For an object server, the command moves all objects to the other object servers of the same storage
class. When no name refers to the server any more, the server stops and its files are deleted. Its
id is never used again.

For a name server, the command moves all names to the other name servers, which takes at least 20
minutes. You can remove only name servers that ostor ctl add-services has added, because a volume's
original name servers hold the records of buckets and users.

Near the end, the command waits up to an hour for running uploads, and a few minutes for the name
servers to delete garbage. If names have just moved between name servers, that last wait takes 20
minutes.

You may interrupt the command at any time, and run it again to continue. To give up the removal, use
--cancel. The server then gets new objects again, and keeps the objects that were not moved.

If some objects cannot be read, the command lists them and keeps the server. A server that does not
answer is not necessarily lost, because its files are on the cluster file system. Start it, or
repair it with ostor fsck --rebuild. As a last resort, --accept-loss NUMBER removes the server
and loses up to NUMBER objects.

If objects without a name remain at the end, the command keeps the server's files. These objects may
be the last copies of objects whose names were lost, or someone may have restored them from the
trash. To delete them, add --delete-orphans.

` + exitCodes,
		Example: `  ostor ctl remove-service 1000000000000003
  ostor ctl remove-service /mnt/cluster/ostor 1000000000000003 --cancel`,
		Args: cobra.RangeArgs(1, 2),
	}
	settings := config.Add(cmd, clientFlags...)
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	cancel := cmd.Flags().Bool("cancel", false, "end a removal that has not finished")
	// With the default -1, no object may be lost, and the server must answer.
	accept := cmd.Flags().Int64("accept-loss", -1, "lose up to `NUMBER` objects that cannot be read")
	orphans := cmd.Flags().Bool("delete-orphans", false, "also delete objects without a name")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		last := len(args) - 1
		n, err := cluster.ParseID(args[last])
		if err != nil {
			return cli.Usage(err)
		}
		id := cluster.ServiceID(n)
		if t := id.Type(); t != cluster.TypeObject && t != cluster.TypeName {
			return cli.Usage(fault.New(fault.Invalid,
				"%s is of type %s: want an object server (OS) or a name server (NS)", id, t))
		}
		e, err := openEnv(cmd, args[:last], settings)
		if err != nil {
			return err
		}
		if *cancel {
			volume, err := maintenance(e, flags).CancelRemoval(cmd.Context(), id)
			if err != nil {
				return err
			}
			return out.print(fields{"service": id, "removed": false}, "service %s stays in volume %s", id, volume)
		}
		return removeService(out, e, flags, maintain.Removal{Service: id, MaxLoss: *accept, DeleteOrphans: *orphans})
	}
	return cmd
}

// removeService removes the server that r names from its volume, and prints the progress and the
// result.
func removeService(out result, e *daemon.Env, flags *cfgFlags, r maintain.Removal) error {
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	r.Profile = profile
	r.Progress = progressOf(out)
	report := maintain.WithoutRepeats(r.Progress)
	r.Moving = func(p removal.Progress) { report(progressText(p)) }
	r.Moved = func(p removal.Progress) { printDamaged(out.cmd.ErrOrStderr(), p) }
	p, err := maintenance(e, flags).RemoveService(out.cmd.Context(), r)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("removed service %s", r.Service)
	if r.Service.Type() == cluster.TypeName {
		// Ask for new backups. The existing ones include the removed server, so restore --all would
		// have to give all its slots to one of the remaining servers.
		text += "; make new backups of the name servers now"
	}
	if p.Lost > 0 {
		text += fmt.Sprintf("\n%d objects are lost: their names stay until somebody deletes them", p.Lost)
	}
	return out.print(fields{"service": r.Service, "removed": true, "moved": p.Moved, "bytes": p.Bytes, "lost": p.Lost},
		"%s", text)
}

// movedText says how many objects and MiB have been moved to other object servers.
func movedText(p removal.Progress) string {
	return fmt.Sprintf("%d objects moved, %d MiB", p.Moved, p.Bytes>>20)
}

// progressText returns the line of progress for the removal of an object server.
func progressText(p removal.Progress) string {
	text := fmt.Sprintf("%s, %d left", movedText(p), p.Left)
	if p.Lost > 0 {
		text += fmt.Sprintf("; %d cannot be read", p.Lost)
	}
	if p.Waiting != "" {
		text += "; " + p.Waiting
	}
	return text
}

// printDamaged lists the objects that could not be moved because they cannot be read. It names the
// examples in p, and counts the rest.
func printDamaged(w io.Writer, p removal.Progress) {
	var text strings.Builder
	for _, d := range p.Examples {
		escape.Printf(&text, "cannot read %q in bucket %s: %.200s\n", d.Key, d.Bucket, d.Error)
	}
	if more := p.Lost - int64(len(p.Examples)); more > 0 {
		fmt.Fprintf(&text, "and %d more\n", more)
	}
	_, _ = io.WriteString(w, text.String())
}
