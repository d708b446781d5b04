package serve

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// initCommand returns ostor init.
func initCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init DIR",
		Short: "make a volume for services that run as separate processes",
		Long: `init creates an empty volume in DIR, and starts nothing. A volume is a set of name servers and
object servers with their buckets. You need init only if you start each service by hand, because
ostor serve and ostor cluster create make their own volume.

The command writes the volume's slot table and the directories of its servers. It also creates the
cluster key if there is none.

If DIR already has a volume, init refuses, unless you give --add or --once. It also refuses if DIR
seems to be the mount point of a file system that is not mounted, unless you give --new.

` + cli.ExitCodes,
		Example: `  ostor init /mnt/cluster/ostor --ns 1 --os 1
  ostor os /mnt/cluster/ostor --service 1000000000000000 &
  ostor ns /mnt/cluster/ostor --service 0800000000000000 &
  ostor s3gw /mnt/cluster/ostor --listen 127.0.0.1:9000 &`,
		Args: cobra.ExactArgs(1),
	}
	settings := config.Add(cmd, "ns", "os", "cluster-key", "local-dir", "run-dir", "profile", "new")
	asJSON := cmd.Flags().Bool("json", false, "print the ids as one line of JSON")
	add := cmd.Flags().Bool("add", false, "add another volume to a directory that has one; "+
		"gateways without --volume serve the first one")
	once := cmd.Flags().Bool("once", false, "do nothing in a directory that has a volume; several hosts may begin "+
		"at the same time")
	cmd.MarkFlagsMutuallyExclusive("add", "once")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		c, err := settings()
		if err != nil {
			return err
		}
		// Add advice to an error about the permissions of files.
		defer func() { err = daemon.ExplainOwner(err, c, args[0]) }()
		if err := daemon.CheckMount(c, args[0]); err != nil {
			return err
		}
		if err := daemon.MakeDir(args[0]); err != nil {
			return err
		}
		fs, err := fsbackend.NewOS(args[0])
		if err != nil {
			return err
		}
		const firstVolume = ""
		if v, err := daemon.GatewayVolume(fs, firstVolume); err == nil && !*add && !*once {
			return fault.New(fault.Exists, "%s has a volume, %s; --add makes one more", args[0], v.ID)
		}
		v, err := daemon.InitVolumeWith(fs, c, discovery.VolumeSpec{Once: *once})
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(cmd.OutOrStdout()).Encode(struct {
				Volume        string   `json:"volume"`
				NameServers   []string `json:"nameServers"`
				ObjectServers []string `json:"objectServers"`
			}{v.ID.String(), ids(v.Names), ids(v.Objects())})
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "volume %s\nname servers    %s\nobject servers  %s\n",
			v.ID, strings.Join(ids(v.Names), " "), strings.Join(ids(v.Objects()), " "))
		if err == nil && len(v.Names) == 1 {
			_, err = fmt.Fprintln(cmd.OutOrStdout(),
				"note: with --ns 2 or more, users and buckets survive the loss of a name server")
		}
		return err
	}
	return cmd
}

// ids converts the ids of services to strings.
func ids(s []cluster.ServiceID) []string {
	out := make([]string, len(s))
	for i, id := range s {
		out[i] = id.String()
	}
	return out
}
