package ctl

import (
	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/restore"
)

func backupCommand() *cobra.Command {
	var output string
	var all, list, running bool
	cmd := &cobra.Command{
		Use:   "backup [DIR] --all --backup-dir DIR",
		Short: "back up the names and metadata of all name servers",
		Long: `backup --all writes what the name servers of the ostor directory DIR (or OSTOR_MOUNT) store to the
directory --backup-dir: names, metadata, buckets, users, and the bytes of objects up to 2 KiB. The
contents of larger objects are NOT in it: if the store is lost, a backup does not bring them back. The
keys of the cluster are copied, too.

Run it on a schedule: the first backup has all names, the next ones only what has changed. About
once a week there is one with all names again. Each backup is a point in time to which
ostor-ctl restore --all can return. --backup-keep removes old ones. --list shows what there is.

With --service and --output it writes a single file with the names and metadata of one name server.

Name servers may run meanwhile. They are also found on other hosts, if this host was added to the
cluster, or with --tls-cert, --tls-key and --tls-ca. If all are stopped, backup reads their files,
and they cannot start until it has ended. A schedule should not do that: use --running.

Every backup has checksums. It appears when it is complete, verified and durable. If a name server
cannot be backed up, the others still are, and the exit code is 1.

` + exitCodes,
		Example: `  ostor-ctl backup /mnt/cluster/ostor --all --backup-dir /backup/ostor --backup-keep 30d
  ostor-ctl backup --list --backup-dir /backup/ostor
  ostor-ctl backup /mnt/cluster/ostor --service 0800000000000000 --output /backup/ns-2026-11-23.bak`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, append([]string{"backup-dir", "backup-keep"}, allFlags...)...)
	out := addResult(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "back up all name servers to --backup-dir")
	cmd.Flags().BoolVar(&list, "list", false, "list the backups in --backup-dir")
	cmd.Flags().BoolVar(&running, "running", false, "with --all: only ask running name servers")
	cmd.Flags().StringVarP(&output, "output", "o", "", "write the backup of --service to `FILE`")
	cmd.MarkFlagsMutuallyExclusive("all", "list", "output")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case list:
			return listBackups(settings, out)
		case all:
			return backupAll(cmd, args, settings, out, running)
		}
		e, id, err := nameServerOf(cmd, args, settings, output, "back up all name servers with --all, or name the "+
			"file for one of them with --output")
		if err != nil {
			return err
		}
		r, wasRunning, err := restore.BackupOne(cmd.Context(), e, id, output)
		if err != nil {
			return err
		}
		return out.print(fields{"service": id, "generation": r.Generation, "entries": r.Entries, "bytes": r.Bytes,
			"contents": false},
			"backup of the %s name server %s, generation %d: %d entries, %d bytes\n%s", stateText(wasRunning), id,
			r.Generation, r.Entries, r.Bytes, onlyNames)
	}
	return cmd
}

// onlyNames says what a backup lacks.
const onlyNames = "a backup has names and metadata, but not the contents of objects larger than 2 KiB"

// nameServerOf opens the ostor directory of the arguments and reads --service. If file, the name of
// the backup, is empty, it returns the error missing.
func nameServerOf(cmd *cobra.Command, args []string, settings func() (daemon.Config, error), file,
	missing string) (*daemon.Env, cluster.ServiceID, error) {
	if file == "" {
		return nil, 0, command.Usage(fault.New(fault.Invalid, "%s", missing))
	}
	e, err := openEnv(cmd, args, settings)
	if err != nil {
		return nil, 0, err
	}
	id, err := config.ParseService(e.Config.Service, cluster.TypeName)
	return e, id, err
}
