package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/attributes"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
)

func addVolCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-vol --type OBJ -s MOUNT --os-count N --ns-count N [--vstorage-attr ATTRIBUTES]",
		Short: "create a volume with name servers and object servers",
		Long: `add-vol creates an S3 volume on the storage that is mounted on MOUNT, and prints its id. The agents share
its name servers and object servers among the hosts. 10 of each for each host are a good start.

` + attributes.Help + `

` + secretHelp,
		Example: `  ostor-ctl add-vol --type OBJ -s /mnt/cluster --os-count 30 --ns-count 30 \
    --vstorage-attr "failure-domain=host,tier=0,replicas=3"`,
		Args: cobra.NoArgs,
	}
	settings := config.Add(cmd, "cluster-key")
	flags, out := addCfgFlags(cmd), addResult(cmd)
	kind := cmd.Flags().String("type", "OBJ", "`TYPE` of the volume: OBJ")
	mount := cmd.Flags().StringP("storage", "s", "", "`DIR` where the storage is mounted, or its ostor directory")
	names := cmd.Flags().Int("ns-count", 1, "`NUMBER` of name servers")
	objects := cmd.Flags().Int("os-count", 1, "`NUMBER` of object servers")
	text := cmd.Flags().String("vstorage-attr", "", "`ATTRIBUTES` for the file system")
	must(cmd.MarkFlagRequired("storage"))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *kind != "OBJ" {
			return command.Usage(fault.New(fault.Invalid, "--type %s: want OBJ", *kind))
		}
		c, err := settings()
		if err != nil {
			return err
		}
		c.Names, c.Objects = *names, *objects
		storage, err := storageAt(*mount)
		if err != nil {
			return err
		}
		s, err := flags.state()
		if err != nil {
			return err
		}
		a, err := daemon.AttributesFor(cmd.Context(), storage.Path, *text)
		if err != nil {
			return err
		}
		fsys, err := fsbackend.NewOS(storage.Path)
		if err != nil {
			return err
		}
		v, err := makeVolume(fsys, c, s, a)
		if err != nil {
			return err
		}
		if _, err := flags.change(&configuration.Change{AddVolume: volumeOf(v, storage.URI, a.Text)}); err != nil {
			return fault.Wrap(fault.KindOf(err), err,
				"volume %s is made, but is not in the configuration yet; run the same command again", v.ID)
		}
		return out.print(fields{"volume": v.ID, "name_servers": v.Names, "object_servers": v.Objects()},
			"%s", v.ID)
	}
	return cmd
}

// makeVolume makes a volume. It takes one that an interrupted add-vol has made, if that has as many
// servers with the same attributes.
func makeVolume(fsys fsbackend.FS, c daemon.Config, s *configuration.State, a discovery.Attributes) (
	v discovery.Volume, err error) {
	all, err := discovery.Volumes(fsys)
	if err != nil {
		return v, err
	}
	taken := takenIDs(s)
	for _, id := range all {
		if slices.Contains(taken, id) {
			continue
		}
		v, err := discovery.LoadVolume(fsys, id)
		if err != nil {
			return v, err
		}
		has, err := discovery.AttributesOf(fsys, v.Names[0])
		if err != nil {
			return v, err
		}
		if len(v.Names) == c.Names && len(v.Objects()) == c.Objects && has == a.Text {
			return v, nil
		}
	}
	return daemon.InitVolumeWith(fsys, c, discovery.VolumeSpec{Taken: taken, Attributes: a})
}

// takenIDs returns the ids of all volumes and their services. Ids are unique in the whole cluster,
// also on several storages.
func takenIDs(s *configuration.State) (taken []cluster.ServiceID) {
	for _, v := range s.Volumes {
		taken = append(append(taken, v.ID), v.Services...)
	}
	return taken
}

// storageAt returns the storage at a mount point, or in an ostor directory.
func storageAt(path string) (daemon.MountedStorage, error) {
	s, err := daemon.OpenStorage(path)
	if err == nil {
		return s, nil
	}
	if below, berr := daemon.OpenStorage(filepath.Join(path, "ostor")); berr == nil {
		return below, nil
	}
	return s, err
}

// volumeOf describes a volume for the configuration.
func volumeOf(v discovery.Volume, storage, attributes string) *configuration.Volume {
	return &configuration.Volume{ID: v.ID, Storage: storage, Attributes: attributes,
		Services: slices.Concat(v.Names, v.Objects())}
}

func addGatewayCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-s3gw -a ADDRESS:PORT -V VOLUME",
		Short: "add an S3 gateway on this host",
		Long: `add-s3gw adds an S3 gateway that listens on an internal address of this host, and prints its id. The
agent starts it within seconds. 4 gateways for each host are a good start. Put nginx in front of them.

` + exitCodes,
		Example: `  ostor-ctl add-s3gw -a 10.0.0.1:9000 -V 0100000000000001`,
		Args:    cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	flags, out := addCfgFlags(cmd), addResult(cmd)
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
			return command.Usage(err)
		}
		g := configuration.Gateway{Host: host.ID, Address: *address, Volume: cluster.ServiceID(id)}
		s, err := flags.change(&configuration.Change{AddGateway: &g})
		if err != nil {
			return err
		}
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
		Long: `remove-s3gw removes an S3 gateway. Its agent stops it within seconds, after its requests.

` + exitCodes,
		Example: `  ostor-ctl remove-s3gw 8000000000000002`,
		Args:    cobra.ExactArgs(1),
	}
	flags, out := addCfgFlags(cmd), addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		n, err := cluster.ParseID(args[0])
		if err != nil {
			return command.Usage(err)
		}
		id := cluster.ServiceID(n)
		if _, err := flags.change(&configuration.Change{RemoveGateway: &id}); err != nil {
			return err
		}
		return out.print(fields{"gateway": id}, "removed gateway %s", id)
	}
	return cmd
}

func getConfigCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get-config [-n ADDRESS] [-V]",
		Short: "show the services, hosts and volumes of the cluster",
		Long: `get-config shows the configuration of the cluster: its services, hosts and volumes. ostor-ctl
agent-status shows what runs.

` + exitCodes,
		Example: `  ostor-ctl get-config
  ostor-ctl get-config -n 10.0.0.1
  ostor-ctl get-config -V
  ostor-ctl get-config --json`,
		Args: cobra.MaximumNArgs(1),
	}
	flags := addCfgFlags(cmd)
	cmd.Flags().Lookup("name").NoOptDefVal = " " // the guide also has a bare -n
	onlyVolumes := cmd.Flags().BoolP("volumes", "V", false, "show only the volumes")
	asJSON := cmd.Flags().Bool("json", false, "print a JSON object")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *flags.address = strings.TrimSpace(*flags.address); len(args) == 1 {
			*flags.address = args[0]
		}
		s, err := flags.state()
		if err != nil {
			return err
		}
		if *asJSON {
			return printConfigJSON(cmd.OutOrStdout(), s)
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%s Use configuration service 'ostor'\n", time.Now().Format("01-02-06 15:04:05.000"))
		if !*onlyVolumes {
			writeServices(&b, s)
			writeHosts(&b, s)
		}
		writeVolumes(&b, s)
		_, err = io.WriteString(cmd.OutOrStdout(), b.String())
		return err
	}
	return cmd
}

// serviceURI returns where a service keeps its data.
func serviceURI(storage string, id cluster.ServiceID) string {
	return storage + "/" + discovery.ServiceDir(id)
}

func gatewayURI(g configuration.Gateway) string {
	return fmt.Sprintf("svc://%s/?address=%s", g.Host, g.Address)
}

func writeServices(b *strings.Builder, s *configuration.State) {
	const layout = "%-16s   %4s  %s\n"
	fmt.Fprintf(b, layout, "SVC_ID", "TYPE", "URI")
	for _, v := range s.Volumes {
		for _, id := range v.Services {
			fmt.Fprintf(b, layout, id, typeName(id), serviceURI(v.Storage, id))
		}
	}
	for _, g := range s.Gateways {
		fmt.Fprintf(b, layout, g.ID, typeName(g.ID), gatewayURI(g))
	}
}

func writeHosts(b *strings.Builder, s *configuration.State) {
	width := len("HOSTNAME")
	for _, h := range s.Hosts {
		width = max(width, len(hostAndPort(h)))
	}
	fmt.Fprintf(b, "%-16s  %-*s  %s\n", "HOST_ID", width, "HOSTNAME", "URI")
	for _, h := range s.Hosts {
		fmt.Fprintln(b, strings.TrimRight(fmt.Sprintf("%-16s  %-*s  %s", h.ID, width, hostAndPort(h), h.Storage), " "))
	}
}

// hostAndPort returns the name of a host with the port of its agent.
func hostAndPort(h configuration.Host) string {
	return h.Name + h.Address[strings.LastIndexByte(h.Address, ':'):]
}

func writeVolumes(b *strings.Builder, s *configuration.State) {
	const layout = "%-16s  %-4s  %-5s  %s\n"
	fmt.Fprintf(b, layout, "VOL_ID", "TYPE", "STATE", "URI")
	for _, v := range s.Volumes {
		fmt.Fprintf(b, layout, v.ID, "OBJ", "READY", v.Storage)
	}
}

func printConfigJSON(w io.Writer, s *configuration.State) error {
	type service struct {
		ID   cluster.ServiceID `json:"svc_id"`
		Type string            `json:"type"`
		URI  string            `json:"uri"`
	}
	out := struct {
		Epoch    cluster.Epoch           `json:"epoch"`
		Replicas []configuration.Replica `json:"replicas"`
		Services []service               `json:"services"`
		Hosts    []configuration.Host    `json:"hosts"`
		Volumes  []configuration.Volume  `json:"volumes"`
		Bindings []configuration.Binding `json:"bindings"`
	}{s.Epoch, s.Replicas, []service{}, s.Hosts, s.Volumes, s.Bindings}
	for _, v := range s.Volumes {
		for _, id := range v.Services {
			out.Services = append(out.Services, service{id, typeName(id), serviceURI(v.Storage, id)})
		}
	}
	for _, g := range s.Gateways {
		out.Services = append(out.Services, service{g.ID, typeName(g.ID), gatewayURI(g)})
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(out)
}

func leaveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "leave HOST",
		Short: "remove a replica of the configuration",
		Long: `leave removes the replica of the cluster's configuration on a host, by its id or address. Stop
ostor-cfgd.service there afterwards, and remove its directory.

` + exitCodes,
		Example: `  ostor-ctl leave 10.0.0.3`,
		Args:    cobra.ExactArgs(1),
	}
	flags, out := addCfgFlags(cmd), addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s, err := flags.state()
		if err != nil {
			return err
		}
		id, _ := cluster.ParseID(args[0])
		at := slices.IndexFunc(s.Replicas, func(r configuration.Replica) bool {
			return r.Address == cfgd.WithPort(args[0]) || uint64(r.Host) == id && id != 0
		})
		if at < 0 {
			return fault.New(fault.NotFound, "%s has no replica of the configuration", args[0])
		}
		if _, err := flags.change(&configuration.Change{RemoveReplica: &s.Replicas[at].Host}); err != nil {
			return err
		}
		return out.print(fields{"replica": s.Replicas[at]}, "removed the replica %s", s.Replicas[at].Address)
	}
	return cmd
}
