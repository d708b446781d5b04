package ctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/discovery/removal"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
)

func removeVolumeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-vol [DIR] VOLUME [--delete-everything-in VOLUME]",
		Short: "delete a volume with all its buckets and objects",
		Long: `remove-vol deletes a volume: all its buckets, objects and users, and the files of its services. Nothing
can bring them back, except a copy of the whole store. ostor-ctl backup saves only their names.

Without --delete-everything-in it only says what would be lost. With this option, whose value must be
the id of the volume again, it deletes. Remove the gateways of the volume first, with ostor-ctl
remove-s3gw. Stop ostor serve, and gateways that you started by hand.

You may interrupt the command. The volume stays unusable then. Run the same command again to free the
rest of the space. Ids of removed volumes and services are never used again.

` + exitCodes,
		Example: `  ostor-ctl remove-vol 0100000000000002
  ostor-ctl remove-vol 0100000000000002 --delete-everything-in 0100000000000002`,
		Args: cobra.RangeArgs(1, 2),
	}
	settings := config.Add(cmd, clientFlags...)
	flags, out := addCfgFlags(cmd), addResult(cmd)
	confirmed := cmd.Flags().
		String("delete-everything-in", "", "`VOLUME` again, to confirm that its data is not needed")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		last := len(args) - 1
		n, err := cluster.ParseID(args[last])
		if err != nil {
			return command.Usage(err)
		}
		id := cluster.ServiceID(n)
		if *confirmed != "" && *confirmed != id.String() {
			return command.Usage(fault.New(fault.Invalid, "--delete-everything-in %s: want %s", *confirmed, id))
		}
		e, err := openEnv(cmd, args[:last], settings)
		if err != nil {
			return err
		}
		removed, err := discovery.IsRemoved(e.FS, id)
		if err != nil {
			return err
		}
		if !removed {
			if err := checkUnusedVolume(cmd.Context(), e, id); err != nil {
				return err
			}
		}
		if *confirmed == "" {
			return fault.New(fault.Precondition, "%s. Nothing is deleted yet. To delete it for ever, add "+
				"--delete-everything-in %s", contentOf(cmd.Context(), e, id), id)
		}
		return removeVolume(cmd.Context(), e, flags, out, id)
	}
	return cmd
}

// checkUnusedVolume returns an error while gateways can serve a volume.
func checkUnusedVolume(ctx context.Context, e *daemon.Env, id cluster.ServiceID) error {
	v, err := discovery.LoadVolume(e.FS, id)
	if fault.KindOf(err) == fault.NotFound {
		return fault.New(fault.NotFound, "there is no volume %s in %s", id, e.Path)
	}
	if err != nil {
		return err
	}
	known, err := discovery.LoadConfiguration(e.FS)
	if errors.Is(err, fault.NotFound) {
		// Without a configuration nobody knows the gateways. So nothing may run.
		for _, s := range v.Names {
			if answers(ctx, e, s) {
				return fault.New(fault.Precondition, "name server %s of volume %s runs: stop ostor first", s, id)
			}
		}
		return nil
	}
	if err != nil {
		return err
	}
	var gateways []string
	for _, g := range known.Gateways {
		if g.Volume == id {
			gateways = append(gateways, g.ID.String())
		}
	}
	if len(gateways) > 0 {
		return fault.New(fault.Precondition,
			"volume %s has gateways: remove them first, with ostor-ctl remove-s3gw: %s",
			id, strings.Join(gateways, ", "))
	}
	return nil
}

// shownBuckets is how many buckets contentOf names.
const shownBuckets = 10

// contentOf says which buckets a volume has.
func contentOf(ctx context.Context, e *daemon.Env, id cluster.ServiceID) string {
	v, err := discovery.LoadVolume(e.FS, id)
	if err != nil {
		return fmt.Sprintf("volume %s is partly deleted", id)
	}
	names, err := bucketsOf(ctx, e, v)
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

func bucketsOf(ctx context.Context, e *daemon.Env, v discovery.Volume) (names []string, err error) {
	t, err := e.Topology(v)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	servers, err := t.NameServers()
	if err != nil {
		return nil, err
	}
	for _, ns := range servers {
		for after, more := "", true; more; {
			page, err := ns.ListBuckets(ctx, cluster.ListBucketsRequest{After: after})
			if err != nil {
				return nil, err
			}
			for _, b := range page.Buckets {
				names, after = append(names, b.Name), b.Name
			}
			more = page.More
		}
	}
	slices.Sort(names)
	return names, nil
}

func removeVolume(ctx context.Context, e *daemon.Env, flags *cfgFlags, out result, id cluster.ServiceID) error {
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	known, err := discovery.LoadConfiguration(e.FS)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	if err == nil {
		// This also fails if somebody has added a gateway meanwhile.
		if _, found := known.Volume(id); found {
			_, err := flags.change(&configuration.Change{RemoveVolume: &id})
			if err != nil && !errors.Is(err, fault.NotFound) {
				return err
			}
		}
	}
	_, _ = fmt.Fprintln(out.cmd.ErrOrStderr(), "waiting until the services have stopped, then deleting their files")
	err = removal.Volume(ctx, e.FS, id, func(s cluster.ServiceID) removal.Stopping {
		return removal.Stopping{
			Dead:    2 * profile.Wait(),
			Answers: func(ctx context.Context) bool { return answers(ctx, e, s) },
		}
	})
	if err != nil {
		return fault.Wrap(fault.KindOf(err), err, "volume %s is not deleted completely; run the same command again", id)
	}
	return out.print(fields{"volume": id, "removed": true}, "removed volume %s", id)
}
