package ctl

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ostor/backups"
	"ostor/daemon"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// This file has the commands that ostor offers directly, such as ostor backup. They are commands of
// ostor ctl with a shorter command line: they only turn their arguments into flags. They never deal
// with name backups.

// Status returns ostor status.
func Status() *cobra.Command {
	cmd := statusCommand()
	cmd.Example = `  ostor status ./data
  ostor status /mnt/cluster/ostor --json
  ostor status --endpoint-url https://s3.example.com --aws-profile monitor
  ostor status >/dev/null || echo "look at the store"`
	return cli.TakeMount(cmd)
}

// Direct returns the commands of ostor ctl that ostor also offers unchanged, such as ostor fsck.
func Direct() []*cobra.Command {
	all := []*cobra.Command{fsckCommand(), guessDir(auditCommand()), guessDir(topCommand()), guessDir(jobsCommand())}
	for _, cmd := range all {
		addCompletion(cli.TakeMount(cmd))
	}
	return all
}

// Backup returns ostor backup.
func Backup() *cobra.Command {
	const newDir = true // the command may create the repository's directory
	cmd, settings := newBackupCommand(newDir)
	cli.TakeMount(cmd)
	cmd.Use = "backup [DIR] REPOSITORY"
	cmd.Short = "save a snapshot of the whole store, while it runs"
	cmd.Long = `backup saves a snapshot of the store in DIR to a repository, while clients keep working. A snapshot
holds the whole store as of one moment: objects with their contents and versions, buckets, accounts,
keys and settings. ostor restore brings the store or a single bucket back from a snapshot.

Each backup after the first copies only what has changed. If a backup is interrupted, the next one
continues its work.

REPOSITORY is where the snapshots are kept: a directory on another disk, or s3://BUCKET/PREFIX.
backup creates the directory, unless its disk seems not to be mounted, for example because the
parent directory is missing or empty. It also refuses a repository that had snapshots and is now
empty. To start over in such a repository, add --new-repository.

To encrypt the repository, give --key-file or set OSTOR_BACKUP_PASSPHRASE. Otherwise, anyone who can
read the repository can read all objects and secret keys.

` + everydayDefaults + `backup.

` + exitCodes
	cmd.Example = `  ostor backup ./data ./backup
  ostor backup /mnt/cluster/ostor /backup/ostor --keep 30d --key-file /etc/ostor/backup.key
  ostor backup /mnt/cluster/ostor s3://vault/ostor --backup-profile vault --every 1m
  ostor backup --list ./backup
  ostor backup --verify ./backup
  ostor backup ./data /mnt/old-disk/ostor --forget`
	// The help shows the flags in this map, and a few that backup and restore share, such as
	// --json. A text in the map replaces the description of its flag, unless the text is empty.
	shorten(cmd, map[string]string{
		"every":          "keep running, and start a backup every `INTERVAL`, such as 1m",
		"list":           "list the snapshots in REPOSITORY",
		"verify":         "check that each snapshot can be restored; with DIR, ostor status shows the result",
		"running":        "fail if the store is stopped, instead of reading its files",
		"forget":         "",
		"new-repository": "start over in a repository whose snapshots are gone",
		"backup-keep":    "remove snapshots older than `AGE`, such as 30d (default never)",
		"backup-rate":    "",
		"backup-profile": "",
		"sample":         "",
	})

	// Turn the arguments into the flags of ostor ctl backup, and run that command.
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		const repositoryFirst = false // the arguments come in the order DIR REPOSITORY
		dir, err := takeRepository(cmd, args, settings, repositoryFirst)
		if err != nil {
			return err
		}
		if !isOn(cmd, "list") && !isOn(cmd, "verify") && !isOn(cmd, "forget") {
			must(errors.Join(cmd.Flags().Set("all", "true"), cmd.Flags().Set("contents", "true")))
		}
		return run(cmd, dir)
	}
	return cmd
}

// Restore returns ostor restore.
func Restore() *cobra.Command {
	const noNameBackups = true
	cmd, settings := newRestoreCommand(noNameBackups)
	cli.TakeMount(cmd)
	cmd.Use = "restore REPOSITORY [DIR]"
	cmd.Short = "bring the whole store or a bucket back from a snapshot"
	cmd.Long = `restore brings back the whole store, or a single bucket, from a snapshot that ostor backup has saved
in REPOSITORY. It uses the newest snapshot. With --at, it uses the last snapshot made at or before
that time. If a restore is interrupted, run the same command again.

Without --bucket, restore rebuilds the whole store in DIR, which must be new or empty. It needs only
the repository, and the passphrase if the repository is encrypted.

With --bucket, restore copies one bucket or prefix back into the running store in DIR. Deleted
objects and versions return, and objects that were added after the snapshot stay. An object that was
overwritten gets its old contents back. In a bucket without versioning, this REPLACES the newer
contents, so try --dry-run first. To leave the bucket as it is, restore it under another name with
--as.

End a folder with a slash: photos/run1 also selects photos/run10/. restore warns of that, and on a
terminal it asks before it changes anything.

` + everydayDefaults + `restore.

` + exitCodes
	cmd.Example = `  ostor restore ./backup ./new
  ostor restore s3://vault/ostor /mnt/new/ostor --key-file backup.key --at 2026-12-22T10:00:00Z
  ostor restore ./backup ./data --bucket photos/2026/ --at 2h --dry-run
  ostor restore ./backup ./data --bucket photos --as photos-monday --at 2026-12-21`
	// The help shows the flags in this map, and a few that backup and restore share, such as
	// --json. A text in the map replaces the description of its flag, unless the text is empty.
	shorten(cmd, map[string]string{"at": "", "bucket": "", "as": "", "dry-run": "", "keep-newer": "",
		"yes": "", "skip-damaged": "",
		"backup-profile": "", "new": "restore into DIR although its mount seems to be missing",
		"ns": "how many name servers the restored store gets (default: as many as it had)",
		"os": "how many object servers the restored store gets (default: as many as it had)"})
	for _, name := range []string{"ns", "os"} {
		// The usual defaults of --ns and --os do not apply to a restore. Hide them by setting them
		// to 0, which the help does not print.
		cmd.Flag(name).DefValue = "0"
	}

	// Turn the arguments into the flags of ostor ctl restore, and run that command.
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		const repositoryFirst = true // the arguments come in the order REPOSITORY DIR
		dir, err := takeRepository(cmd, args, settings, repositoryFirst)
		if err != nil {
			return err
		}
		if !cmd.Flags().Changed("bucket") {
			must(cmd.Flags().Set("all", "true"))
		}
		err = run(cmd, dir)
		if errors.Is(err, repository.ErrNone) {
			return whyNoSnapshots(cmd.Context(), settings, err)
		}
		return err
	}
	return cmd
}

// everydayDefaults is a part of the help of ostor backup and ostor restore. Each appends its own
// name to the last sentence.
const everydayDefaults = `Without DIR, the command uses OSTOR_MOUNT, or else the store of this host.
If you leave out both arguments, the setting backup-dir names the repository. Settings such as
backup-key-file are the defaults of the flags.

The guide is docs/backup.md. For rarely needed flags, see the help of ostor ctl `

// shorten turns the command backup or restore of ostor ctl into the simpler one of ostor. The
// command then takes two arguments, and accepts short names such as --keep for --backup-keep. Its
// help shows only the flags in usages, and the flags that backup and restore share. usages maps a
// flag's name to its new description, or to "" to keep the old one.
func shorten(cmd *cobra.Command, usages map[string]string) {
	cmd.Args = cobra.MaximumNArgs(2)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		usage, shown := usages[f.Name]
		f.Hidden = !shown &&
			!slices.Contains([]string{"backup-key-file", repositoryAt, cli.MountFlag, "config", "json"}, f.Name)
		if usage != "" {
			f.Usage = usage
		}
	})
	cmd.Flags().SetNormalizeFunc(func(flags *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "backup-keep" || name == "backup-key-file" || name == "backup-rate" {
			name = strings.TrimPrefix(name, "backup-")
		}
		return currentFlag(flags, name)
	})
}

// isOn reports whether a boolean flag of cmd is true.
func isOn(cmd *cobra.Command, flag string) bool { return cmd.Flag(flag).Value.String() == "true" }

// takeRepository moves the argument REPOSITORY into the flag --backup-dir. It returns the argument
// DIR, if there is one. If there are two arguments, repositoryFirst says whether REPOSITORY comes
// before DIR. A single argument can be either, so takeRepository looks at the directory that it
// names, and returns a usage error if that does not decide.
func takeRepository(cmd *cobra.Command, args []string, settings func() (daemon.Config, error),
	repositoryFirst bool) (dir []string, err error) {
	flags := cmd.Flags()
	withoutContents := flags.Changed("contents") && !isOn(cmd, "contents")
	if flags.Changed("service") || flags.Changed("input") || flags.Changed("output") || withoutContents {
		return nil, usagef("these flags are for name backups: see ostor ctl %s --help", cmd.Name())
	}
	if slices.ContainsFunc(args, func(arg string) bool { return strings.TrimSpace(arg) == "" }) {
		return nil, usagef("an argument is empty: write ostor %s", cmd.Use)
	}
	c, err := settings()
	if err != nil {
		return nil, err
	}

	// Decide which argument is the repository.
	var repo string
	switch {
	case len(args) == 2:
		if repositoryFirst {
			repo = args[0]
			dir = args[1:]
		} else {
			dir = args[:1]
			repo = args[1]
		}
		if err := checkOrder(cmd, dir[0], repo, args); err != nil {
			return nil, err
		}
	case len(args) == 0, isStore(args[0]), flags.Changed("backup-dir") && !parse.SamePath(args[0], c.BackupDir):
		// The argument, if there is one, is DIR: it is a store, or --backup-dir names another
		// location as the repository.
		dir = args
	case c.BackupDir == "", flags.Changed(cli.MountFlag), mayHaveContents(cmd, args[0]),
		parse.SamePath(args[0], c.BackupDir):
		// The argument is REPOSITORY, for one of three reasons: no setting names a repository,
		// --mount already names the store, or the argument is known to be a repository.
		repo = args[0]
	default:
		// The argument could be a new repository, a new store, or either of them on a missing
		// mount.
		return nil, usagef("%s can be DIR or REPOSITORY, because the setting backup-dir names a repository too: "+
			"write both, as in ostor %s", cli.Quote(args[0]), cmd.Use)
	}

	switch {
	case repo == "" && c.BackupDir == "":
		return nil, usagef("name the repository, a directory or s3://BUCKET/PREFIX: ostor %s", cmd.Use)
	case repo == "":
		return dir, nil
	case flags.Changed("backup-dir") && !parse.SamePath(repo, c.BackupDir):
		return nil, usagef("the argument REPOSITORY and --backup-dir differ: name the repository once")
	}
	return dir, flags.Set("backup-dir", repo)
}

// checkOrder refuses arguments that are mixed up: a repository as DIR, or a store as REPOSITORY.
func checkOrder(cmd *cobra.Command, dir, repo string, args []string) error {
	switch {
	case isStore(dir) && isStore(repo):
		return usagef("%s is a store, not a repository: write ostor %s", cli.Quote(repo), cmd.Use)
	// The arguments are swapped if repo is a store, or if only dir looks like a repository.
	case isStore(repo), !isStore(dir) && mayHaveContents(cmd, dir) && !mayHaveContents(cmd, repo):
		return cli.Swapped(args[0], args[1])
	case backend.IsURL(dir):
		return usagef("the store is a directory, not a URL: write ostor %s", cmd.Use)
	}
	return nil
}

func isStore(dir string) bool { return daemon.IsStore(dir) == nil }

// usagef returns a usage error, with which the command exits with code 2.
func usagef(format string, args ...any) error {
	return cli.Usage(fault.New(fault.Invalid, format, args...))
}

// whyNoSnapshots returns an error that explains why a restore has found no repository. restoreErr
// is the error with which the restore has failed.
func whyNoSnapshots(ctx context.Context, settings func() (daemon.Config, error), restoreErr error) error {
	c, err := settings()
	if err != nil || backend.IsURL(c.BackupDir) {
		return errors.Join(restoreErr, err)
	}
	if empty, err := backups.IsEmpty(c.BackupDir); err == nil && !empty {
		return fault.New(fault.NotFound, "%s has only name backups, which lack the contents and cannot bring a store "+
			"or a bucket back. They repair name servers: see ostor ctl restore --help", c.BackupDir)
	}
	_, cause := whyNoBackups(ctx, c)
	return cause
}
