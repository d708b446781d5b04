package ctl

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/names"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

const backupHelp = `backup saves either a snapshot of the whole store, or a name backup, while clients keep working. The
store is in DIR (or OSTOR_MOUNT). For snapshots, ostor backup DIR REPOSITORY is the simpler command.

With --all --contents, it saves a snapshot: objects with their contents and versions, uploads,
buckets, accounts, keys, settings, usage and the audit log. REPOSITORY is an existing directory, or
s3://BUCKET/PREFIX. Each backup after the first copies only what has changed, and continues the work
of an interrupted backup. To encrypt the repository, give --backup-key-file or set
OSTOR_BACKUP_PASSPHRASE.

backup refuses a repository that had snapshots and is now empty, unless you add --new-repository. If
you no longer use a repository, --forget makes ostor status stop reporting it.

--verify reads the repository, and names the objects that are damaged in it. The next backup repairs
that damage.

With --all but without --contents, the command makes a name backup in a directory. A name backup can
repair name servers, but it can NOT bring back a lost store, because it lacks the contents of most
objects. It holds names, metadata, buckets, accounts and the cluster keys. It holds the contents
only of objects of up to 2 KiB that were uploaded in one piece to the class STANDARD.

If one name server cannot be backed up, the others still are, and the exit code is 1. --service with
--output writes one name server to a single file. Name backups are never encrypted, so the command
refuses to make one if a key is set, or if the directory has encrypted snapshots.

To reach services on other hosts, this host must belong to the cluster, or you must give --tls-cert,
--tls-key and --tls-ca. If all services are stopped, backup reads their files directly, and they
cannot start until it has finished. Add --running to scheduled backups, so that they fail instead of
blocking a start.`

// backupCommand returns ostor ctl backup.
func backupCommand() *cobra.Command {
	const newDir = false // the repository's directory must exist already
	cmd, _ := newBackupCommand(newDir)
	return cmd
}

// newBackupCommand returns ostor ctl backup, and the function that reads its settings. With newDir,
// the command creates the directory of a new repository, and refuses one that has other files.
func newBackupCommand(newDir bool) (*cobra.Command, func() (daemon.Config, error)) {
	var output, sample string
	var all, contents, list, verify, running, newRepository, forget bool
	var every time.Duration
	cmd := &cobra.Command{
		Use:   "backup [DIR] --all --contents --backup-dir REPOSITORY",
		Short: "back up the whole store while it runs, or only its names",
		Long:  backupHelp + "\n\n" + exitCodes,
		Example: `  ostor ctl backup /mnt/cluster/ostor --all --contents --backup-dir /backup/ostor --backup-keep 30d
  ostor ctl backup --all --contents --every 1m --backup-dir s3://vault/ostor --backup-profile vault
  ostor ctl backup --verify --sample 2% --backup-dir /backup/ostor --backup-key-file /etc/ostor/backup.key
  ostor ctl backup --list --backup-dir /backup/ostor
  ostor ctl backup /mnt/cluster/ostor --all --backup-dir /backup/names --backup-keep 30d
  ostor ctl backup /mnt/cluster/ostor --service 0800000000000000 --output /backup/ns-2026-11-23.bak`,
		Args: cli.OnlyDir("ostor backup DIR REPOSITORY"),
	}
	settings := config.Add(cmd, slices.Concat(repositoryFlags,
		[]string{"backup-keep", "backup-rate", "cluster-key", "kms"},
		allFlags)...)
	out := addResult(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&all, "all", false, "back up to --backup-dir; without --contents, only the names")
	flags.BoolVar(&contents, "contents", false, "with --all: back up everything (default: the setting backup-contents)")
	flags.DurationVar(&every, "every", 0,
		"with --contents: keep running, and start a backup every `INTERVAL`, such as 1m")
	flags.BoolVar(&list, "list", false, "list the snapshots and name backups in --backup-dir")
	flags.BoolVar(&verify, "verify", false, "check that each snapshot in --backup-dir can be restored")
	flags.StringVar(&sample, "sample", "100%", "with --verify: read only this `SHARE` of the contents, such as 2%")
	flags.BoolVar(&running, "running", false, "with --all: only ask running name servers")
	flags.BoolVar(&newRepository, "new-repository", false, "with --contents: start over in a repository whose "+
		"snapshots are gone")
	flags.BoolVar(&forget, "forget", false, forgetUsage)
	addRepositoryAt(cmd)
	flags.StringVarP(&output, "output", "o", "", "write the backup of --service to `FILE`")
	cmd.MarkFlagsMutuallyExclusive("verify", "all", "list", "output", "forget")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		c, err := settings()
		if err != nil {
			return err
		}
		// Add advice to an error about the permissions of files.
		defer func() { err = explainOwner(err, c, args) }()
		// The flag --contents overrides the setting backup-contents.
		withContents := contents || (c.BackupContents && !flags.Changed("contents"))
		whole := all && withContents
		onlyReads := list || verify

		// Refuse each flag that was given without the flags on which it depends.
		for _, err := range []error{
			needs(cmd, "--all", all || onlyReads, "contents"),
			needs(cmd, "--verify", verify, "sample"),
			needs(cmd, "--list or --verify, and an s3:// repository", onlyReads && backend.IsURL(c.BackupDir),
				repositoryAt),
			needs(cmd, "--all --contents", whole, "every", "new-repository"),
			needs(cmd, "an interval of 1s or more", every >= time.Second, "every"),
			needs(cmd, "--contents", whole || onlyReads, "backup-profile", "backup-rate"),
		} {
			if err != nil {
				return err
			}
		}
		switch {
		case forget:
			return forgetRepository(args, c, out)
		case list:
			return adviseRepositoryAt(cmd, c, listBackups(c, out))
		case verify:
			return adviseRepositoryAt(cmd, c, verifyBackups(args, c, out, sample))
		case whole:
			e, err := openEnv(cmd, args, settings)
			if err != nil {
				return err
			}
			return backupWhole(out, &backup.Backup{Env: e, OnlyRunning: running || every > 0, Every: every,
				NewRepository: newRepository}, newDir)
		case all:
			return backupAll(cmd, args, settings, out, running)
		}

		// What remains is the name backup of one name server to a single file.
		e, id, err := nameServerOf(cmd, args, settings, output, "back up all name servers with --all, or name the "+
			"file for one of them with --output")
		if err != nil {
			return err
		}
		if err := refusePlainNames(cmd.Context(), e.Config, filepath.Dir(output)); err != nil {
			return err
		}
		r, wasRunning, err := names.BackupOne(cmd.Context(), e, id, output)
		if err != nil {
			return err
		}
		return out.print(fields{"service": id, "generation": r.Generation, "entries": r.Entries, "bytes": r.Bytes,
			"contents": false},
			"backup of the %s name server %s, generation %d: %d entries, %d bytes\n%s", stateText(wasRunning), id,
			r.Generation, r.Entries, r.Bytes, onlyNames)
	}
	return cmd, settings
}

const forgetUsage = "make ostor status forget a repository that you no longer use; its files stay"

// onlyNames is the line of output that tells the user what a name backup lacks.
const onlyNames = "a backup has names and metadata, but not the contents of objects larger than 2 KiB"

// explainOwner adds advice to a permission error, with daemon.ExplainOwner. The advice is about the
// repository if the error comes from one of its files, and otherwise about the store that args
// name.
func explainOwner(err error, c daemon.Config, args []string) error {
	// If args name no store, ExplainOwner examines only the directories of this host.
	dir, _ := config.DirArg(args)
	if file, ok := errors.AsType[*fs.PathError](err); ok && c.BackupDir != "" && !backend.IsURL(c.BackupDir) {
		if _, below := daemon.NameBelow(c.BackupDir, file.Path); below || parse.SamePath(c.BackupDir, file.Path) {
			dir = c.BackupDir
		}
	}
	return daemon.ExplainOwner(err, c, dir)
}

// nameServerOf opens the store that args name, and returns the name server that --service names.
// file is the path of the name backup. If file is empty, nameServerOf returns a usage error, with
// the text in the parameter "missing".
func nameServerOf(cmd *cobra.Command, args []string, settings func() (daemon.Config, error), file,
	missing string) (*daemon.Env, cluster.ServiceID, error) {
	if file == "" {
		return nil, 0, cli.Usage(fault.New(fault.Invalid, "%s", missing))
	}
	e, err := openEnv(cmd, args, settings)
	if err != nil {
		return nil, 0, err
	}
	id, err := config.ParseService(e.Config.Service, cluster.TypeName)
	return e, id, err
}
