package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/repair"
	"ostor/internal/text/escape"
)

func trashCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trash",
		Short: "list, restore or delete objects that have no name",
		Long: `The trash holds the contents of objects that have no name, for example because a name server lost
data. It is not a recycle bin: objects that clients delete do not go there. To bring back a deleted
object, use ostor restore --bucket.

Object servers look for objects without a name once a day, and delete them after a week in the trash
(--trash-for). If an object's name returns, for example because you restore a name server, the
object becomes readable again and leaves the trash.

These commands work whether the object servers are running or stopped.

` + exitCodes,
	}
	cmd.AddCommand(trashListCommand(), trashReadCommand(), trashChangeCommand(
		"restore", "keep objects although they have no name",
		`restore protects objects in the trash from deletion. ostor keeps them until you pass their ids to
ostor ctl trash empty. They do not get a name again: to save their contents, use
ostor ctl trash read.`,
		cluster.Trash.RestoreTrash,
	), trashChangeCommand(
		"empty", "delete objects in the trash now",
		`empty deletes objects from the trash without waiting for the week to end. --all leaves out the
objects that you have restored. To delete such an object, give its id.

Before an object server deletes an object, it checks again that no name server knows the object. A
stopped object server deletes the objects within minutes of its next start.`,
		cluster.Trash.EmptyTrash,
	))
	return cmd
}

func trashListCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list [DIR] [--service ID]",
		Short: "list the objects in the trash",
		Long: `list prints a line for each object in the trash: its id, its object server, its size in bytes, when
it was moved to the trash, and one of these reasons:

  found      no name server knows the object
  believed   an operator has declared the object to be garbage
  kept       an operator restored the object

` + exitCodes,
		Example: `  ostor ctl trash list /mnt/cluster/ostor
  ostor ctl trash list /mnt/cluster/ostor --service 1000000000000000 --json`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, allFlags...)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object a line")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		ids, err := servicesOf(e, cluster.TypeObject)
		if err != nil {
			return err
		}
		for _, id := range ids {
			err := repair.ListTrash(cmd.Context(), e, id, func(t cluster.TrashedObject) error {
				return printTrashed(cmd.OutOrStdout(), asJSON, id, t)
			})
			if err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

// printTrashed prints the line of trash list for an object in the trash of the object server id.
func printTrashed(w io.Writer, asJSON bool, id cluster.ServiceID, t cluster.TrashedObject) error {
	// t.Since, when the object entered the trash, is zero if the object is about to be deleted.
	since := "-"
	if !t.Since.IsZero() {
		since = t.Since.Format(time.RFC3339)
	}
	if asJSON {
		return json.NewEncoder(w).Encode(map[string]any{"object": t.Object.String(), "service": id.String(),
			"bytes": t.Size, "since": since, "state": t.State.String()})
	}
	_, err := fmt.Fprintf(w, "%s  %s  %12d  %-20s  %s\n", t.Object, id, t.Size, since, t.State)
	return err
}

func trashReadCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "read DIR --service ID OBJECT",
		Short: "write the bytes of an object to standard output",
		Long: `read writes the contents of an object to standard output, whether or not the object is in the trash.
Use it to save an object whose name is lost, so that you can upload it again.

` + exitCodes,
		Example: `  ostor ctl trash read /mnt/ostor --service 1000000000000000 01a20a7ccbee65ae0b93eb87e20d769e > f`,
		Args:    cobra.ExactArgs(2),
	}
	settings := config.Add(cmd, allFlags...)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		object, err := cluster.ParseObjectID(args[1])
		if err != nil {
			return cli.Usage(err)
		}
		e, err := openEnv(cmd, args[:1], settings)
		if err != nil {
			return err
		}
		id, err := config.ParseService(e.Config.Service, cluster.TypeObject)
		if err != nil {
			return err
		}
		return repair.ReadObject(cmd.Context(), e, id, object, escape.Raw(cmd.OutOrStdout()))
	}
	return cmd
}

// trashChangeCommand returns ostor ctl trash restore or trash empty. name, short and long are its
// name and its help. change is what it does to the chosen objects.
func trashChangeCommand(name, short, long string, change repair.TrashChange) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   name + " DIR [--service ID] {OBJECT... | --all}",
		Short: short,
		Long:  long + "\n\n" + exitCodes,
		Example: fmt.Sprintf(`  ostor ctl trash %s /mnt/cluster/ostor 01a20a7ccbee65ae0b93eb87e20d769e
  ostor ctl trash %s /mnt/cluster/ostor --all`, name, name),
		Args: cobra.MinimumNArgs(1),
	}
	settings := config.Add(cmd, allFlags...)
	cmd.Flags().BoolVar(&all, "all", false, "all objects in the trash")
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var ids []cluster.ObjectID
		for _, text := range args[1:] {
			id, err := cluster.ParseObjectID(text)
			if err != nil {
				return cli.Usage(err)
			}
			ids = append(ids, id)
		}
		hasIDs := len(ids) > 0
		// The user must give either --all or ids of objects, and not both.
		if all == hasIDs {
			return cli.Usage(fault.New(fault.Invalid, "name the objects, or add --all"))
		}
		e, err := openEnv(cmd, args[:1], settings)
		if err != nil {
			return err
		}
		servers, err := servicesOf(e, cluster.TypeObject)
		if err != nil {
			return err
		}
		total, err := repair.ChangeTrash(cmd.Context(), e, servers, change, ids)
		if err != nil {
			return err
		}
		if err := out.print(fields{"objects": total}, "%s: %d objects", name, total); err != nil {
			return err
		}
		if total < int64(len(ids)) {
			return fault.New(fault.NotFound, "%d of the objects are not in the trash", int64(len(ids))-total)
		}
		return nil
	}
	return cmd
}
