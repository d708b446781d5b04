package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/plain"
)

const secretHelp = `The password is read from the terminal, or from the standard input if that is no terminal.

` + exitCodes

func createCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create -r DIR -n ADDRESS",
		Short: "create the configuration of a new cluster",
		Long: `create makes the configuration of a new cluster on this host, in the directory DIR. ADDRESS is the IP
address of this host at which other hosts reach the configuration service, in the internal network. It
asks twice for a new password. You need the password to add hosts.

Then start the service: systemctl start ostor-cfgd.service

` + secretHelp,
		Example: `  ostor-ctl create -r /var/lib/ostor/configuration -n 10.0.0.1`,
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
		if err := errors.Join(cfgd.CheckFree(*dir), checkLocalDisk(*dir)); err != nil {
			return err
		}
		password, err := newPassword(cmd)
		if err != nil {
			return err
		}
		if err = cfgd.Create(*dir, self, password); err == nil {
			err = fsbackend.InheritOwner(*dir)
		}
		if err != nil {
			return err
		}
		return out.print(fields{"repository": *dir, "address": self.Address},
			"created the configuration in %s; %s", *dir, startReplica(*dir))
	}
	return cmd
}

// startReplica says how to start the replica in a directory.
func startReplica(dir string) string {
	if dir != daemon.ConfigurationDir { // the unit serves only that
		return "start ostor-cfgd " + plain.Word(dir) + " now"
	}
	return "start ostor-cfgd.service now"
}

// must is for errors that only a wrong program can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// checkLocalDisk refuses a directory on a cluster file system. The configuration service must work
// when that is down, and its database maps files into memory, which is not safe there.
func checkLocalDisk(dir string) error {
	for ; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil || dir == filepath.Dir(dir) {
			break
		}
	}
	if scheme := daemon.SchemeOf(dir); scheme != "file" {
		return fault.New(
			fault.Invalid,
			"%s is on a cluster file system (%s): choose a directory on a disk of this host",
			dir,
			scheme,
		)
	}
	return nil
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

// replicaHere returns the replica that this host gets at an address.
func replicaHere(settings func() (daemon.Config, error), address string) (r configuration.Replica, err error) {
	c, err := settings()
	if err != nil {
		return r, err
	}
	host, err := daemon.OpenHost(c)
	if err != nil {
		return r, err
	}
	return configuration.Replica{Host: host.ID, Address: cfgd.WithPort(address)}, nil
}

func joinCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join -n REMOTE -a LOCAL",
		Short: "add a replica of the configuration on this host",
		Long: `join adds a replica of the cluster's configuration on this host. REMOTE is the address of a host that
has one already, and LOCAL the address of this host in the internal network. Make three replicas or
more, so that one of them can be away.

Then start the service: systemctl start ostor-cfgd.service

` + secretHelp,
		Example: `  ostor-ctl join -n 10.0.0.1 -a 10.0.0.2`,
		Args:    cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	flags, out := addCfgFlags(cmd), addResult(cmd)
	local := cmd.Flags().StringP("address", "a", "", "IP `ADDRESS` of this host")
	must(errors.Join(cmd.MarkFlagRequired("name"), cmd.MarkFlagRequired("address")))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		self, err := replicaHere(settings, *local)
		if err != nil {
			return err
		}
		if err := checkLocalDisk(*flags.dir); err != nil {
			return err
		}
		ctx := cmd.Context()
		flags.stranger = true
		client, err := flags.client(ctx)
		if err != nil {
			return err
		}
		s, err := client.Join(ctx, *flags.dir, self)
		if err == nil {
			err = fsbackend.InheritOwner(*flags.dir)
		}
		if err != nil {
			return err
		}
		return out.print(fields{"repository": *flags.dir, "replicas": s.Replicas},
			"the configuration has %d replicas; %s", len(s.Replicas), startReplica(*flags.dir))
	}
	return cmd
}

func initStorageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init-storage -n ADDRESS -s MOUNT",
		Short: "prepare a mounted file system for object storage",
		Long: `init-storage makes a directory for object storage in the root of the cluster file system that is
mounted on MOUNT, and adds it to the configuration. ADDRESS is the address of the configuration
service. It is written to the file control/name in the new directory. Hosts find the service there. If
that host is lost, write the address of another replica into the file.

` + secretHelp,
		Example: `  ostor-ctl init-storage -n 10.0.0.1 -s /mnt/cluster`,
		Args:    cobra.NoArgs,
	}
	flags, out := addCfgFlags(cmd), addResult(cmd)
	mount := cmd.Flags().StringP("storage", "s", "", "`DIR` where the file system is mounted")
	sub := cmd.Flags().String("directory", "ostor", "`NAME` of the new directory")
	name := cmd.Flags().
		String("cluster-name", "", "`NAME` of the file system's cluster (default cluster1, cluster2, ...)")
	must(errors.Join(cmd.MarkFlagRequired("name"), cmd.MarkFlagRequired("storage")))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *sub == "" || filepath.Base(*sub) != *sub || *sub == ".." || *sub == "." {
			return command.Usage(fault.New(fault.Invalid, "--directory %q: want one name", *sub))
		}
		path := filepath.Join(*mount, *sub)
		if mounted, err := daemon.IsMountPoint(*mount); err != nil || !mounted {
			return errors.Join(err, fault.New(fault.Invalid, "no file system is mounted on %s", *mount))
		}
		s, uri, err := initStorage(flags, *mount, path, *name)
		if err != nil {
			return err
		}
		added, err := adoptVolumes(flags, s, path, uri)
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

// initStorage prepares a directory and adds it to the configuration. It returns the URI.
func initStorage(flags *cfgFlags, mount, path, name string) (s *configuration.State, uri string, err error) {
	flags.stranger = true
	if s, err = flags.state(); err != nil {
		return nil, "", err
	}
	if old, err := daemon.OpenStorage(path); err == nil && keepsName(s, old) {
		uri = old.URI
	} else if uri, err = storageURI(s, daemon.SchemeOf(mount), name, filepath.Base(path)); err != nil {
		return nil, "", err
	}
	if err := daemon.InitStorage(path, daemon.MountedStorage{URI: uri, Service: *flags.address}); err != nil {
		return nil, "", err
	}
	s, err = flags.change(&configuration.Change{AddStorage: &configuration.Storage{URI: uri}})
	return s, uri, err
}

// keepsName reports whether a storage that was prepared earlier can keep its URI. A former cluster
// may have given it one that this cluster uses for another storage.
func keepsName(s *configuration.State, old daemon.MountedStorage) bool {
	if !slices.ContainsFunc(s.Storages, func(t configuration.Storage) bool { return t.URI == old.URI }) {
		return true
	}
	fsys, err := fsbackend.NewOS(old.Path)
	if err != nil {
		return false
	}
	there, err := discovery.LoadConfiguration(fsys)
	return err == nil && there.Authority.Certificate == s.Authority.Certificate
}

// adoptVolumes adds the volumes of a storage to the configuration that were made without it, for
// example with ostor init. It returns their ids.
func adoptVolumes(flags *cfgFlags, s *configuration.State, path, uri string) (added []cluster.ServiceID, err error) {
	fsys, err := fsbackend.NewOS(path)
	if err != nil {
		return nil, err
	}
	all, err := discovery.Volumes(fsys)
	if err != nil {
		return nil, err
	}
	for _, id := range all {
		if v, known := s.Volume(id); known && v.Storage == uri {
			continue
		}
		v, err := discovery.LoadVolume(fsys, id)
		if err != nil {
			return added, err
		}
		text, err := discovery.AttributesOf(fsys, v.Names[0])
		if err != nil {
			return added, err
		}
		if _, err := flags.change(&configuration.Change{AddVolume: volumeOf(v, uri, text)}); err != nil {
			return added, err
		}
		added = append(added, id)
	}
	return added, nil
}

// storageURI returns the URI of a new storage.
func storageURI(s *configuration.State, scheme, name, directory string) (string, error) {
	for n := 1; ; n++ {
		try := name
		if name == "" {
			try = fmt.Sprintf("cluster%d", n)
		}
		uri := scheme + "://" + try + "/" + directory
		if !slices.ContainsFunc(s.Storages, func(t configuration.Storage) bool { return t.URI == uri }) {
			return uri, nil
		}
		if name != "" {
			return "", fault.New(fault.Exists, "another storage is %s: choose another --cluster-name", uri)
		}
	}
}

func rebuildCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebuild-config [-r DIR] [-s STORAGE] [-a ADDRESS]",
		Short: "make the configuration service again after most of its replicas were lost",
		Long: `rebuild-config makes the configuration service work again when most of its replicas are lost. The new
service has one replica, on this host. It continues with the newest configuration that it finds in this
host's replica and on the mounted storages.

Stop ostor-cfgd.service on this host first. If this host has no replica, -a names the address of this host,
and the command asks for the password of the cluster. -s names an ostor directory that is not found by
itself. All storages of the cluster should be mounted here, because one of them can have a newer
configuration. --incomplete continues without them.

Then start ostor-cfgd.service, and add new replicas with ostor-ctl join. Lost replicas that return end by
themselves.

` + secretHelp,
		Example: `  ostor-ctl rebuild-config
  ostor-ctl rebuild-config -a 10.0.0.4`,
		Args: cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	dir := cmd.Flags().StringP("repository", "r", daemon.ConfigurationDir, "`DIR` of this host's replica")
	storage := cmd.Flags().StringP("storage", "s", "", "ostor `DIR` of a storage")
	address := cmd.Flags().StringP("address", "a", "", "IP `ADDRESS` of this host, if it has no replica")
	incomplete := cmd.Flags().Bool("incomplete", false, "continue although some storages cannot be read here")
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		published, err := newestPublished(cmd.Context(), *storage)
		if err != nil {
			return err
		}
		published.Incomplete = *incomplete
		self := configuration.Replica{}
		if _, err := cfgd.ReadReplica(*dir); errors.Is(err, fault.NotFound) {
			if *address == "" {
				return command.Usage(fault.New(fault.Invalid, "this host has no replica: name its address with -a"))
			}
			if self, err = replicaHere(settings, *address); err != nil {
				return err
			}
		}
		s, err := cfgd.Rebuild(*dir, self, published, func() (string, error) {
			return readPassword(cmd, "Please enter the password of the object storage: ")
		})
		if err == nil {
			err = fsbackend.InheritOwner(*dir)
		}
		if err != nil {
			return err
		}
		newest, err := daemon.PublishConfiguration(cmd.Context(), s)
		switch {
		case newest != nil && newest.Replicas[0] != s.Replicas[0]:
			return fault.New(
				fault.Exists,
				"another host has made the service again at the same time, with the address %s: "+
					"remove %s, and run ostor-ctl join here",
				newest.Replicas[0].Address,
				*dir,
			)
		case err != nil:
			cmd.PrintErrf("warning: the configuration is not published yet: %v\n", err)
		}
		return out.print(fields{"repository": *dir},
			"the configuration has one replica now; %s, and add others with ostor-ctl join", startReplica(*dir))
	}
	return cmd
}

// newestPublished returns the newest configuration on the mounts of this host.
func newestPublished(ctx context.Context, storage string) (p cfgd.Published, err error) {
	mounted, err := daemon.FindStorages(ctx)
	if err != nil {
		return p, err
	}
	if storage != "" {
		m, err := daemon.OpenStorage(storage)
		if err != nil {
			return p, err
		}
		mounted = append(mounted, m)
	}
	for _, m := range mounted {
		fsys, err := fsbackend.NewOS(m.Path)
		if err != nil {
			continue
		}
		s, err := discovery.LoadConfiguration(fsys)
		if err != nil {
			continue // Rebuild says which storages are missing
		}
		p.Storages = append(p.Storages, m.URI)
		if p.State == nil || s.Epoch > p.State.Epoch {
			p.State = s
		}
	}
	return p, nil
}
