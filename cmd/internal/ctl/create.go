package ctl

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// secretHelp ends the help of the commands that may need the cluster's password.
const secretHelp = `When the command needs the cluster's password, it asks on the terminal, or reads the
password from standard input. In a cluster that ostor cluster create has made, a host with a replica
of the configuration does not ask, but reads ` + daemon.ConfigurationDir + `/password.

` + exitCodes

func createCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create -r DIR -n ADDRESS",
		Short: "create the configuration of a new cluster",
		Long: `create makes the configuration of a new cluster, and keeps its first replica in DIR on this host. It
is the first step in setting up a cluster by hand. ostor cluster create does all the steps for you.

ADDRESS is the IP address of this host in the internal network. Other hosts reach the configuration
service there. The command asks twice for a new password, which you will need to add hosts.

Then start the service: systemctl start ostor-cfgd.service

` + secretHelp,
		Example: `  ostor ctl create -r /var/lib/ostor/configuration -n 10.0.0.1`,
		Args:    cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	dir := cmd.Flags().
		StringP("repository", "r", daemon.ConfigurationDir, "`DIR` for the configuration, on a disk of this host")
	address := cmd.Flags().StringP("name", "n", "", "IP `ADDRESS` of this host")
	must(cmd.MarkFlagRequired("name"))
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		self, err := replicaHere(settings, *address)
		if err != nil {
			return err
		}
		err = provision.Create(*dir, self, func() (string, error) { return newPassword(cmd) })
		if err != nil {
			return err
		}
		return out.print(fields{"repository": *dir, "address": self.Address},
			"created the configuration in %s; %s", *dir, startReplica(*dir))
	}
	return cmd
}

// startReplica returns the advice on how to start the configuration replica that is in dir.
func startReplica(dir string) string {
	if dir != daemon.ConfigurationDir {
		// The systemd unit serves only the default directory.
		return cli.Hint("start ostor cfgd ") + escape.Word(dir) + " now"
	}
	return "start ostor-cfgd.service now"
}

// newPassword asks twice for a new password.
func newPassword(cmd *cobra.Command) (string, error) {
	first, err := readPassword(cmd, "Please enter a password for the new object storage: ")
	if err != nil {
		return "", err
	}
	second, err := readPassword(cmd, "Please confirm the password: ")
	if err != nil {
		return "", err
	}
	if first != second {
		return "", fault.New(fault.Invalid, "the two passwords differ: nothing was changed")
	}
	return first, nil
}

// replicaHere describes the configuration replica that this host would run at the given address.
func replicaHere(settings func() (daemon.Config, error), address string) (r configuration.Replica, err error) {
	c, err := settings()
	if err != nil {
		return r, err
	}
	return provision.ReplicaHere(c, address)
}

func joinCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join -n REMOTE -a LOCAL",
		Short: "add a replica of the configuration on this host",
		Long: `join adds a replica of the cluster's configuration on this host. To add a whole host to a cluster,
use ostor cluster join instead.

REMOTE is the address of a host that already has a replica. LOCAL is the address of this host in the
internal network. Keep at least three replicas, so that the configuration service keeps working when
one of them fails.

Then start the service: systemctl start ostor-cfgd.service

` + secretHelp,
		Example: `  ostor ctl join -n 10.0.0.1 -a 10.0.0.2`,
		Args:    cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	local := cmd.Flags().StringP("address", "a", "", "IP `ADDRESS` of this host")
	must(errors.Join(cmd.MarkFlagRequired("name"), cmd.MarkFlagRequired("address")))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		self, err := replicaHere(settings, *local)
		if err != nil {
			return err
		}
		s, err := flags.client().Join(cmd.Context(), self)
		if err != nil {
			return err
		}
		return out.print(fields{"repository": flags.service.Dir, "replicas": s.Replicas},
			"the configuration has %d replicas; %s", len(s.Replicas), startReplica(flags.service.Dir))
	}
	return cmd
}

func leaveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "leave HOST",
		Short: "remove a replica of the configuration",
		Long: `leave removes one replica of the cluster's configuration. HOST is the id or address of the host that
has the replica. Afterwards, stop ostor-cfgd.service on that host, and delete the replica's
directory.

To take a whole host out of a cluster, use ostor cluster leave instead.

` + exitCodes,
		Example: `  ostor ctl leave 10.0.0.3`,
		Args:    cobra.ExactArgs(1),
	}
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := flags.client().RemoveReplica(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return out.print(fields{"replica": r}, "removed the replica %s", r.Address)
	}
	return cmd
}

func initStorageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init-storage -n ADDRESS -s MOUNT",
		Short: "prepare a mounted file system for object storage",
		Long: `init-storage creates the store's directory in the root of the cluster file system that is mounted on
MOUNT, and adds it to the cluster's configuration.

ADDRESS is the address of the configuration service. The command writes it to the file control/name
in the new directory, where other hosts look it up. If the host with that address is lost, write the
address of another replica into the file.

` + secretHelp,
		Example: `  ostor ctl init-storage -n 10.0.0.1 -s /mnt/cluster`,
		Args:    cobra.NoArgs,
	}
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	mount := cmd.Flags().StringP("storage", "s", "", "`DIR` where the file system is mounted")
	subdir := cmd.Flags().String("directory", "ostor", "`NAME` of the new directory")
	name := cmd.Flags().
		String("cluster-name", "", "`NAME` of the file system's cluster (default cluster1, cluster2, ...)")
	must(errors.Join(cmd.MarkFlagRequired("name"), cmd.MarkFlagRequired("storage")))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *subdir == "" || filepath.Base(*subdir) != *subdir || *subdir == ".." || *subdir == "." {
			return cli.Usage(fault.New(fault.Invalid, "--directory %q: want one name", *subdir))
		}
		path := filepath.Join(*mount, *subdir)
		uri, added, err := flags.client().InitStorage(cmd.Context(), *mount, *subdir, *name)
		if err != nil {
			return err
		}
		text := fmt.Sprintf("%s is %s", path, uri)
		for _, id := range added {
			text += fmt.Sprintf("\nadded its volume %s", id)
		}
		return out.print(fields{"path": path, "uri": uri, "volumes": added}, "%s", text)
	}
	return cmd
}

func rebuildCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebuild-config [DIR] [-r DIR] [-a ADDRESS]",
		Short: "make the configuration service again after most of its replicas were lost",
		Long: `rebuild-config makes the configuration service work again after most of its replicas were lost. The
rebuilt service has one replica, on this host. It starts from the newest configuration that the
command finds in this host's replica or on the mounted storages.

First stop ostor-cfgd.service on this host. Mount all storages of the cluster here, because any of
them may hold the newest configuration. If you cannot mount them all, add --incomplete. If the
command does not find a store by itself, name the store with DIR or -s.

If this host has no replica, give the host's address with -a. The command then asks for the
cluster's password.

Afterwards, start ostor-cfgd.service, and add new replicas with ostor ctl join. If a lost replica
comes back, it stops by itself.

` + secretHelp,
		Example: `  ostor ctl rebuild-config
  ostor ctl rebuild-config -a 10.0.0.4`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	dir := cmd.Flags().StringP("repository", "r", daemon.ConfigurationDir, "`DIR` of this host's replica")
	storage := cmd.Flags().StringP("storage", "s", "", "ostor `DIR` of a storage")
	address := cmd.Flags().StringP("address", "a", "", "IP `ADDRESS` of this host, if it has no replica")
	incomplete := cmd.Flags().Bool("incomplete", false, "continue although some storages cannot be read here")
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			if *storage != "" && !parse.SamePath(*storage, args[0]) {
				return usagef("DIR and --storage differ: name the store once")
			}
			if err := daemon.IsStore(args[0]); err != nil {
				return err
			}
			*storage = args[0]
		}

		// If this host has no replica yet, describe the one that it will get.
		self := configuration.Replica{}
		if _, err := cfgd.ReadReplica(*dir); errors.Is(err, fault.NotFound) {
			if *address == "" {
				return cli.Usage(fault.New(fault.Invalid, "this host has no replica: name its address with -a"))
			}
			self, err = replicaHere(settings, *address)
			if err != nil {
				return err
			}
		}
		err := provision.Rebuild(cmd.Context(), provision.RebuildOptions{Dir: *dir, Self: self, Storage: *storage,
			Incomplete: *incomplete, Warn: warnerOf(cmd), Password: func() (string, error) {
				return readPassword(cmd, "Please enter the password of the object storage: ")
			}})
		if err != nil {
			return err
		}
		return out.print(fields{"repository": *dir},
			"the configuration has one replica now; %s, and add others with %s join", startReplica(*dir),
			cli.Hint("ostor ctl"))
	}
	return cmd
}
