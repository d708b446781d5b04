// Package ctl has the flags and the output of the command ostor-ctl.
package ctl

import (
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/internal/cli"
)

const exitCodes = `Exit codes: 0 done; 1 failed, the message says why; 2 wrong usage.`

// Command returns ostor-ctl.
func Command() *cobra.Command { return config.WarnOfVariables(root()) }

// root returns ostor-ctl with all its subcommands.
func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ostor-ctl",
		Short: "make, change, inspect and repair a cluster",
		Long: `ostor ctl changes, inspects and repairs a cluster. It also has the individual steps for setting up a
cluster by hand, but ostor cluster is the easier way to do that. status, top, jobs, audit and fsck
are also commands of ostor itself.

Many commands work on the store's directory, DIR, such as /mnt/cluster/ostor. Without DIR or
--mount, they use OSTOR_MOUNT, or else the store of this host. Commands that only read, such as
status, also try ./ostor-data.

The help uses these terms:

  name server     keeps the names and metadata of objects
  object server   keeps the contents of objects
  gateway         answers S3 requests
  service         any of these three
  volume          the name servers and object servers of one set of buckets
  agent           runs the services of one host
  storage         a shared file system that holds volumes

Exit codes: 0 done, no problem found; 1 failed, or found a problem, the message says what; 2 wrong
usage. Some commands have their own exit codes, which their help lists.`,
		Example: `  ostor ctl agent-status                             show which host runs which service
  ostor ctl inspect check /mnt/cluster/ostor         verify every file, while services run or not
  ostor ctl trash list                               list the objects that have lost their names`,
	}
	cmd.AddCommand(
		statusCommand(),
		inspectCommand(),
		fsckCommand(),
		agentStatusCommand(),
		topCommand(),
		jobsCommand(),
		backupCommand(),
		restoreCommand(),
		confirmNamesCommand(),
		acceptLossCommand(),
		trashCommand(),
		restoreFilesCommand(),
		newClusterKeyCommand(),
		rotateClusterKeyCommand(),
		getSettingsCommand(),
		putSettingsCommand(),
		auditCommand(),
		slotsCommand(),
		createCommand(),
		joinCommand(),
		leaveCommand(),
		initStorageCommand(),
		rebuildCommand(),
		addHostCommand(),
		makeCertificateCommand(),
		removeHostCommand(),
		drainCommand("drain-host", true),
		drainCommand("undrain-host", false),
		addVolCommand(),
		addServicesCommand(),
		balanceObjectsCommand(),
		setStorageClassCommand(),
		cfgStorageCommand(),
		addAccCommand(),
		addGatewayCommand(),
		removeGatewayCommand(),
		removeServiceCommand(),
		removeVolumeCommand(),
		bindCommand(),
		getConfigCommand(),
	)
	cli.Group(cmd, "See what there is", "status top jobs agent-status audit get-config get-settings slots inspect")
	cli.Group(cmd, "Make a cluster", "create join init-storage add-host add-vol add-s3gw make-certificate")
	cli.Group(cmd, "Change it", "put-settings bind drain-host undrain-host remove-host remove-s3gw remove-service "+
		"remove-vol leave rebuild-config set-storage-class cfg-storage add-services balance-objects")
	cli.Group(cmd, "Back up and repair", "backup restore confirm-names accept-loss fsck trash restore-files "+
		"new-cluster-key rotate-cluster-key")
	cli.Group(cmd, "For scripts that were written for other stores", "add-acc")

	// These commands change nothing, so they may try ./ostor-data if nothing names a store.
	for _, path := range []string{"top", "jobs", "agent-status", "audit", "get-settings", "slots list", "trash list"} {
		reader, _, _ := cmd.Find(strings.Fields(path)) // cannot fail: all these commands are added above
		guessDir(reader)
	}
	addCompletion(cli.TakeMount(cmd))
	return cmd
}

// guessDir lets a command also try the default directory of ostor serve. The command must change
// nothing, so that a wrong guess does no harm.
func guessDir(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(c *cobra.Command, args []string) error { return run(c, config.OrDefaultDir(args)) }
	return cmd
}
