package ctl

import (
	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery/configuration"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

func addVolCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-vol --type OBJ -s MOUNT --os-count N --ns-count N [--vstorage-attr ATTRIBUTES]",
		Short: "create a volume with name servers and object servers",
		Long: `add-vol creates a volume on the storage that is mounted on MOUNT, and prints the volume's id. The
agents spread its name servers and object servers over the hosts. For three hosts, 3 name servers and
6 object servers are a good start. docs/sizing.md says when you need more.

` + attributesHelp + `

` + secretHelp,
		Example: `  ostor ctl add-vol --type OBJ -s /mnt/cluster --os-count 30 --ns-count 30 \
    --vstorage-attr "failure-domain=host,tier=0,replicas=3"`,
		Args: cobra.NoArgs,
	}
	settings := config.Add(cmd, "cluster-key")
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	kind := cmd.Flags().String("type", "OBJ", "`TYPE` of the volume: OBJ")
	mount := cmd.Flags().StringP("storage", "s", "", "`DIR` where the storage is mounted, or its ostor directory")
	names := cmd.Flags().Int("ns-count", 1, "`NUMBER` of name servers")
	objects := cmd.Flags().Int("os-count", 1, "`NUMBER` of object servers")
	attrText := cmd.Flags().String("vstorage-attr", "", "`ATTRIBUTES` for the file system")
	must(cmd.MarkFlagRequired("storage"))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *kind != "OBJ" {
			return cli.Usage(fault.New(fault.Invalid, "--type %s: want OBJ", *kind))
		}
		c, err := settings()
		if err != nil {
			return err
		}
		c.Names = *names
		c.Objects = *objects
		v, err := flags.client().AddVolume(cmd.Context(), c, *mount, *attrText)
		if err != nil {
			return err
		}
		return out.print(fields{"volume": v.ID, "name_servers": v.Names, "object_servers": v.Objects()},
			"%s", v.ID)
	}
	return cmd
}

func addGatewayCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-s3gw -a ADDRESS:PORT -V VOLUME",
		Short: "add an S3 gateway on this host",
		Long: `add-s3gw adds an S3 gateway that listens on an internal address of this host, and prints its id. The
agent starts it within seconds. One gateway on each host is a good start. Put a load balancer in
front of the gateways.

` + exitCodes,
		Example: `  ostor ctl add-s3gw -a 10.0.0.1:9000 -V 0100000000000001`,
		Args:    cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	address := cmd.Flags().StringP("address", "a", "", "`ADDRESS:PORT` on which the gateway listens")
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume")
	must(cmd.MarkFlagRequired("address"))
	must(cmd.MarkFlagRequired("volume"))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := settings()
		if err != nil {
			return err
		}
		host, err := daemon.OpenHost(c)
		if err != nil {
			return err
		}
		id, err := cluster.ParseID(*volume)
		if err != nil {
			return cli.Usage(err)
		}
		g := configuration.Gateway{Host: host.ID, Address: *address, Volume: cluster.ServiceID(id)}
		s, err := flags.change(&configuration.Change{AddGateway: &g})
		if err != nil {
			return err
		}
		// The configuration service has chosen the gateway's id. Find it in the new configuration.
		for _, made := range s.Gateways {
			if made.Host == g.Host && made.Address == g.Address {
				return out.print(fields{"gateway": made.ID, "address": made.Address}, "%s", made.ID)
			}
		}
		return nil
	}
	return cmd
}

func removeGatewayCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-s3gw ID",
		Short: "remove an S3 gateway",
		Long: `remove-s3gw removes an S3 gateway. Within seconds, its agent lets it finish its current requests,
and stops it.

` + exitCodes,
		Example: `  ostor ctl remove-s3gw 8000000000000002`,
		Args:    cobra.ExactArgs(1),
	}
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		n, err := cluster.ParseID(args[0])
		if err != nil {
			return cli.Usage(err)
		}
		id := cluster.ServiceID(n)
		if _, err := flags.change(&configuration.Change{RemoveGateway: &id}); err != nil {
			return err
		}
		return out.print(fields{"gateway": id}, "removed gateway %s", id)
	}
	return cmd
}

// attributesHelp explains the flag --vstorage-attr in the help of several commands.
const attributesHelp = `--vstorage-attr takes ATTRIBUTES, which tell the file system how redundantly to
store the servers' files. Separate them with commas or spaces:

  replicas=N[:MIN]         keep N copies, 1 to 15. A write needs at least MIN of them
  encoding=M+N[/X]         instead of copies, keep M data pieces and N parity pieces. Writes
                           continue while X pieces are missing
  failure-domain=DOMAIN    never put two copies in the same disk, host, rack, row or room.
                           The numbers 0 to 4 work too
  tier=T                   use this group of disks, 0 to 3
  policy=NAME              instead of the above, use an existing data pool of CephFS, or an
                           existing storage class of MooseFS

Virtuozzo Storage supports every attribute except policy. On CephFS, the command looks for a data
pool that has the attributes. On MooseFS, it looks for such a storage class. Other file systems
support no attributes.`
