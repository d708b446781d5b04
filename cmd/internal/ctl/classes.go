package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/attributes"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
)

const classNames = `Class  name in S3 requests
  0    STANDARD, which every volume has
  1    STANDARD_IA
  2    ONEZONE_IA
  3    REDUCED_REDUNDANCY

`

func setStorageClassCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set-storage-class -s STORAGE -V VOLUME -C CLASS -O NUMBER --vstorage-attr ATTRIBUTES",
		Short: "add a storage class to a volume",
		Long: `set-storage-class gives a volume a storage class with NUMBER new object servers. The file system keeps
their files as ATTRIBUTES say. Clients choose the class of a new object with x-amz-storage-class, and
change it by copying the object. Its bytes are then on these object servers only.

` + classNames + attributes.Help + `

` + secretHelp,
		Example: `  ostor-ctl set-storage-class -s /mnt/cluster -V 0100000000000001 -C 1 -O 6 \
    --vstorage-attr "replicas=2:1 tier=1"`,
		Args: cobra.NoArgs,
	}
	flags, out := addCfgFlags(cmd), addResult(cmd)
	mount := cmd.Flags().StringP("storage", "s", "", "`DIR` where the storage is mounted, or its ostor directory")
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume")
	class := cmd.Flags().Uint8P("class", "C", 0, "`CLASS`: 1 to 3")
	servers := cmd.Flags().IntP("os-count", "O", 1, "`NUMBER` of object servers")
	text := cmd.Flags().String("vstorage-attr", "", "`ATTRIBUTES` for the file system")
	must(errors.Join(cmd.MarkFlagRequired("storage"), cmd.MarkFlagRequired("volume"), cmd.MarkFlagRequired("class"),
		cmd.MarkFlagRequired("vstorage-attr")))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *class < 1 || *class > cluster.MaxStorageClass {
			return command.Usage(fault.New(fault.Invalid, "--class %d: want 1 to %d", *class, cluster.MaxStorageClass))
		}
		storage, err := storageAt(*mount)
		if err != nil {
			return err
		}
		s, err := flags.state()
		if err != nil {
			return err
		}
		known, err := volumeIn(s, *volume)
		if err != nil {
			return err
		}
		if known.Storage != storage.URI {
			return fault.New(fault.Invalid, "volume %s is on %s, and not on %s", known.ID, known.Storage, storage.URI)
		}
		a, err := daemon.AttributesFor(cmd.Context(), storage.Path, *text)
		if err != nil {
			return err
		}
		fsys, err := fsbackend.NewOS(storage.Path)
		if err != nil {
			return err
		}
		v, err := discovery.AddClass(fsys, known.ID, *class, *servers, a)
		added := v.Class(*class)
		if errors.Is(err, fault.Exists) && !containsAll(known.Services, added) {
			// An earlier attempt was interrupted before the configuration knew the servers.
			err = sameClass(fsys, *class, added, *servers, a.Text)
		}
		if err != nil {
			return err
		}
		if _, err := flags.change(&configuration.Change{
			ExtendVolume: &configuration.Extension{Volume: v.ID, Services: added}}); err != nil {
			return fault.Wrap(fault.KindOf(err), err, "storage class %d is made, but its services are not in the "+
				"configuration yet; run the same command again", *class)
		}
		return out.print(fields{"volume": v.ID, "class": *class, "services": added},
			"Storage %d class is successfully assigned to services", *class)
	}
	return cmd
}

// sameClass returns fault.Exists if a storage class differs from what the command asks for.
func sameClass(fsys fsbackend.FS, class uint8, has []cluster.ServiceID, servers int, text string) error {
	old, err := discovery.AttributesOf(fsys, has[0])
	if err != nil {
		return err
	}
	if len(has) != servers || old != text {
		return fault.New(fault.Exists, "an interrupted command has made storage class %d: complete it with "+
			"--os-count %d --vstorage-attr %q", class, len(has), old)
	}
	return nil
}

func containsAll(all, some []cluster.ServiceID) bool {
	return !slices.ContainsFunc(some, func(id cluster.ServiceID) bool { return !slices.Contains(all, id) })
}

// volumeIn finds a volume of the configuration by its id. "" is the only one.
func volumeIn(s *configuration.State, text string) (v configuration.Volume, err error) {
	if text == "" && len(s.Volumes) == 1 {
		return s.Volumes[0], nil
	}
	id, err := cluster.ParseID(text)
	if err != nil {
		return v, command.Usage(fault.Wrap(fault.Invalid, err, "--volume"))
	}
	for _, v := range s.Volumes {
		if uint64(v.ID) == id {
			return v, nil
		}
	}
	return v, fault.New(fault.NotFound, "there is no volume %s: ostor-ctl get-config -V shows the volumes", text)
}

func cfgStorageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cfg-storage -V VOLUME [-C CLASS --vstorage-attr ATTRIBUTES]",
		Short: "show storage classes, and change their number of copies",
		Long: `cfg-storage shows the storage classes of a volume. With --vstorage-attr it changes attributes of all
files of a storage class. Attributes that you don't name stay. Class 0 includes the name servers.
Services go on meanwhile. The file system makes or removes copies in the background. An erasure code
(encoding) can't be changed.

Virtuozzo Storage and MooseFS can do it. On CephFS change the data pool first: ceph osd pool set POOL
size N. Then cfg-storage records the new attributes.

` + classNames + attributes.Help + `

` + secretHelp,
		Example: `  ostor-ctl cfg-storage -V 0100000000000001
  ostor-ctl cfg-storage -V 0100000000000001 -C 0 --vstorage-attr replicas=3`,
		Args: cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	flags, out := addCfgFlags(cmd), addResult(cmd)
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume")
	class := cmd.Flags().Uint8P("class", "C", 0, "`CLASS`: 0 to 3")
	text := cmd.Flags().String("vstorage-attr", "", "`ATTRIBUTES` for the file system")
	must(cmd.MarkFlagRequired("volume"))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var change attributes.Attributes
		var err error
		if *text != "" {
			if !cmd.Flags().Changed("class") {
				return command.Usage(fault.New(fault.Invalid,
					"--vstorage-attr needs --class: say which class to change"))
			}
			if change, err = attributes.Parse(*text); err != nil {
				return command.Usage(err)
			}
		}
		c, err := settings()
		if err != nil {
			return err
		}
		host, err := daemon.OpenHost(c)
		if err != nil {
			return err
		}
		s, err := flags.state()
		if err != nil {
			return err
		}
		known, err := volumeIn(s, *volume)
		if err != nil {
			return err
		}
		storage, err := mountedStorage(cmd.Context(), known.Storage)
		if err != nil {
			return err
		}
		if *text == "" {
			return printClasses(out, storage, known.ID)
		}
		a, n, err := changeClass(cmd.Context(), storage, host.ID, known.ID, *class, change)
		if err != nil {
			return err
		}
		if *class == cluster.StandardClass {
			if _, err := flags.change(&configuration.Change{
				ExtendVolume: &configuration.Extension{Volume: known.ID, Attributes: a.String()}}); err != nil {
				return err
			}
		}
		return out.print(fields{"volume": known.ID, "class": *class, "attributes": a.String(), "services": n},
			"storage class %d has %s now, on %d services", *class, a, n)
	}
	return cmd
}

// printClasses prints a line for each storage class of a volume.
func printClasses(out result, storage daemon.MountedStorage, volume cluster.ServiceID) error {
	fsys, err := fsbackend.NewOS(storage.Path)
	if err != nil {
		return err
	}
	v, err := discovery.LoadVolume(fsys, volume)
	if err != nil {
		return err
	}
	const layout = "%-5v  %-15v  %s\n"
	text := fmt.Sprintf(layout, "CLASS", "OBJECT_SERVERS", "ATTRIBUTES")
	classes := []fields{}
	for _, c := range v.Classes {
		a, err := discovery.AttributesOf(fsys, c.Servers[0])
		if err != nil {
			return err
		}
		text += fmt.Sprintf(layout, c.Class, len(c.Servers), cmp.Or(a, "-"))
		classes = append(classes, fields{"class": c.Class, "object_servers": c.Servers, "attributes": a})
	}
	return out.print(fields{"volume": volume, "classes": classes}, "%s", text)
}

// mountedStorage returns the mount of a storage on this host.
func mountedStorage(ctx context.Context, uri string) (daemon.MountedStorage, error) {
	all, err := daemon.FindStorages(ctx)
	if err != nil {
		return daemon.MountedStorage{}, err
	}
	for _, m := range all {
		if m.URI == uri {
			return m, nil
		}
	}
	return daemon.MountedStorage{}, fault.New(fault.NotFound, "this host does not mount %s: run the command on one "+
		"that does", uri)
}

// changeClass changes attributes of the directories of a storage class. Attributes that change does
// not name stay. It returns all attributes, and the number of directories. It may be repeated after
// an error.
func changeClass(ctx context.Context, storage daemon.MountedStorage, host cluster.HostID, volume cluster.ServiceID,
	class uint8, change attributes.Attributes) (a attributes.Attributes, n int, err error) {
	fsys, err := fsbackend.NewOS(storage.Path)
	if err != nil {
		return a, 0, err
	}
	v, err := discovery.LoadVolume(fsys, volume)
	if err != nil {
		return a, 0, err
	}
	services := slices.Clone(v.Class(class))
	if len(services) == 0 {
		return a, 0, fault.New(fault.NotFound, "volume %s has no storage class %d: ostor-ctl set-storage-class adds it",
			volume, class)
	}
	if class == cluster.StandardClass {
		services = append(services, v.Names...)
	}
	before, err := discovery.AttributesOf(fsys, services[0])
	if err != nil {
		return a, 0, err
	}
	var old attributes.Attributes
	if before != "" {
		if old, err = attributes.Parse(before); err != nil {
			return a, 0, err
		}
	}
	if change.Data > 0 || old.Data > 0 {
		return a, 0, fault.New(fault.NotSupported,
			"an erasure code can't be changed: make another storage class, and copy the objects to it")
	}
	a = old.With(change)
	setter, err := attributes.NewChanger(ctx, storage.Path, a)
	if err != nil {
		return a, 0, err
	}
	for _, id := range services {
		dir := filepath.Join(storage.Path, discovery.ServiceDir(id))
		if err := setter.Change(ctx, dir); err != nil {
			return a, 0, err
		}
		if err := discovery.RecordAttributes(fsys, id, host, a.String()); err != nil {
			return a, 0, err
		}
	}
	return a, len(services), nil
}
