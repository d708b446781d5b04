package ctl

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/discovery"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/maintain"
)

func removeVolumeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-vol [DIR] VOLUME [--delete-everything-in VOLUME]",
		Short: "delete a volume with all its buckets and objects",
		Long: `remove-vol deletes a volume with all its buckets, objects and accounts, and the files of its
services. Only a snapshot from ostor backup, or a copy of the whole store, can bring them back.

First remove the volume's gateways with ostor ctl remove-s3gw. Also stop ostor serve, and any
gateway that you started by hand.

By default, the command only says what would be lost. To really delete the volume, repeat its id in
--delete-everything-in.

If you interrupt the command, the volume stays unusable. Run the same command again to free the rest
of the space. The ids of removed volumes and services are never used again.

` + exitCodes,
		Example: `  ostor ctl remove-vol 0100000000000002
  ostor ctl remove-vol 0100000000000002 --delete-everything-in 0100000000000002`,
		Args: cobra.RangeArgs(1, 2),
	}
	settings := config.Add(cmd, clientFlags...)
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	confirmed := cmd.Flags().
		String("delete-everything-in", "", "`VOLUME` again, to confirm that its data is not needed")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		last := len(args) - 1
		n, err := cluster.ParseID(args[last])
		if err != nil {
			return cli.Usage(err)
		}
		id := cluster.ServiceID(n)
		if *confirmed != "" && *confirmed != id.String() {
			return cli.Usage(fault.New(fault.Invalid, "--delete-everything-in %s: want %s", *confirmed, id))
		}
		e, err := openEnv(cmd, args[:last], settings)
		if err != nil {
			return err
		}

		// Without --delete-everything-in, only say what would be lost.
		c := maintenance(e, flags)
		if *confirmed == "" {
			if err := c.CheckUnused(cmd.Context(), id); err != nil {
				return err
			}
			return fault.New(fault.Precondition, "%s. Nothing is deleted yet. To delete it for ever, add "+
				"--delete-everything-in %s", contentOf(cmd.Context(), c, id), id)
		}
		profile, err := e.Config.LeaseProfile()
		if err != nil {
			return err
		}
		if err := c.RemoveVolume(cmd.Context(), id, profile, progressOf(out)); err != nil {
			return err
		}
		return out.print(fields{"volume": id, "removed": true}, "removed volume %s", id)
	}
	return cmd
}

// shownBuckets is how many buckets remove-vol names when it says what would be lost.
const shownBuckets = 10

// contentOf returns a sentence that tells the user which buckets a volume has.
func contentOf(ctx context.Context, c *maintain.Cluster, id cluster.ServiceID) string {
	v, err := discovery.LoadVolume(c.FS, id)
	if err != nil {
		return fmt.Sprintf("volume %s is partly deleted", id)
	}
	names, err := c.Buckets(ctx, v)
	switch n := len(names); {
	case err != nil:
		return fmt.Sprintf("volume %s can have any number of buckets, because its name servers do not answer (%v)",
			id, err)
	case n == 0:
		return fmt.Sprintf("volume %s has no buckets", id)
	case n > shownBuckets:
		return fmt.Sprintf("volume %s has %d buckets: %s and %d more", id, n,
			strings.Join(names[:shownBuckets], ", "), n-shownBuckets)
	default:
		return fmt.Sprintf("volume %s has %d buckets: %s", id, n, strings.Join(names, ", "))
	}
}
