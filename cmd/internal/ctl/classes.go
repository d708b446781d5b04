package ctl

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/attributes"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// classNames is the table of storage classes in the help of several commands.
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
		Long: `set-storage-class adds a storage class to a volume, with NUMBER new object servers. Use it to store
some objects with a different redundancy, or on other disks. Only these new servers hold the
contents of objects in that class.

A client chooses the class of a new object with the header x-amz-storage-class. To change an
object's class, the client copies the object.

` + classNames + attributesHelp + `

` + secretHelp,
		Example: `  ostor ctl set-storage-class -s /mnt/cluster -V 0100000000000001 -C 1 -O 6 \
    --vstorage-attr "replicas=2:1 tier=1"`,
		Args: cobra.NoArgs,
	}
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	mount := cmd.Flags().StringP("storage", "s", "", "`DIR` where the storage is mounted, or its ostor directory")
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume")
	class := cmd.Flags().Uint8P("class", "C", 0, "`CLASS`: 1 to 3")
	servers := cmd.Flags().IntP("os-count", "O", 1, "`NUMBER` of object servers")
	attrText := cmd.Flags().String("vstorage-attr", "", "`ATTRIBUTES` for the file system")
	must(errors.Join(cmd.MarkFlagRequired("storage"), cmd.MarkFlagRequired("volume"), cmd.MarkFlagRequired("class"),
		cmd.MarkFlagRequired("vstorage-attr")))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *class < 1 || *class > cluster.MaxStorageClass {
			return cli.Usage(fault.New(fault.Invalid, "--class %d: want 1 to %d", *class, cluster.MaxStorageClass))
		}
		storage, err := provision.StorageAt(*mount)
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
		added, err := flags.client().AddClass(cmd.Context(), storage, known,
			provision.NewClass{Class: *class, Servers: *servers, Attributes: *attrText})
		if err != nil {
			return err
		}
		return out.print(fields{"volume": known.ID, "class": *class, "services": added},
			"Storage %d class is successfully assigned to services", *class)
	}
	return cmd
}

// volumeIn returns the volume in the configuration s that text names. text is the value of
// --volume, an id. It may be empty if there is only one volume.
func volumeIn(s *configuration.State, text string) (v configuration.Volume, err error) {
	if text == "" && len(s.Volumes) == 1 {
		return s.Volumes[0], nil
	}
	id, err := cluster.ParseID(text)
	if err != nil {
		return v, cli.Usage(fault.Wrap(fault.Invalid, err, "--volume"))
	}
	for _, v := range s.Volumes {
		if uint64(v.ID) == id {
			return v, nil
		}
	}
	return v, fault.New(fault.NotFound, "there is no volume %s: ostor ctl get-config -V shows the volumes", text)
}

// cfgStorageCommand returns ostor ctl cfg-storage, which shows the storage classes of a volume, or
// changes the redundancy of one.
func cfgStorageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cfg-storage -V VOLUME [-C CLASS --vstorage-attr ATTRIBUTES]",
		Short: "show storage classes, and change their number of copies",
		Long: `cfg-storage shows the storage classes of a volume. With --vstorage-attr, it changes the redundancy
of all files of one storage class. Attributes that you do not name keep their values. Class 0
includes the files of the name servers. You cannot change an erasure code (encoding).

Services keep running, while the file system adds or removes copies in the background. This works on
Virtuozzo Storage and MooseFS. On CephFS, first change the data pool with "ceph osd pool set POOL
size N". Then run cfg-storage to record the new attributes.

` + classNames + attributesHelp + `

` + secretHelp,
		Example: `  ostor ctl cfg-storage -V 0100000000000001
  ostor ctl cfg-storage -V 0100000000000001 -C 0 --vstorage-attr replicas=3`,
		Args: cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume")
	class := cmd.Flags().Uint8P("class", "C", 0, "`CLASS`: 0 to 3")
	attrText := cmd.Flags().String("vstorage-attr", "", "`ATTRIBUTES` for the file system")
	must(cmd.MarkFlagRequired("volume"))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var change attributes.Attributes
		var err error
		if *attrText != "" {
			if !cmd.Flags().Changed("class") {
				return cli.Usage(fault.New(fault.Invalid,
					"--vstorage-attr needs --class: say which class to change"))
			}
			change, err = attributes.Parse(*attrText)
			if err != nil {
				return cli.Usage(err)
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
		storage, err := provision.MountOf(cmd.Context(), known.Storage)
		if err != nil {
			return err
		}
		if *attrText == "" {
			return printClasses(out, storage, known.ID)
		}
		attrs, services, err := flags.client().ChangeClass(cmd.Context(), storage, host.ID, known.ID, *class, change)
		if err != nil {
			return err
		}
		return out.print(fields{"volume": known.ID, "class": *class, "attributes": attrs.String(),
			"services": services}, "storage class %d has %s now, on %d services", *class, attrs, services)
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
