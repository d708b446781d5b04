package ctl

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/backup/names"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/repair"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

const restoreHelp = `restore brings back a store or a bucket from a snapshot, or name servers from a name backup. For
snapshots, ostor restore REPOSITORY DIR is the simpler command. If a restore is interrupted, run the
same command again.

From a snapshot:

restore uses the newest snapshot. With --at, it uses the last snapshot made at or before that time.

--all rebuilds the whole store in DIR, which must be new or empty. It needs only the repository, and
the passphrase if the repository is encrypted. The store gets as many servers as it had, unless you
give --ns or --os.

--bucket copies one bucket or prefix back into the running store. Deleted objects and versions
return, and objects that were added after the snapshot stay. An object that was overwritten gets its
old contents back. In a bucket without versioning, this REPLACES the newer contents, so try
--dry-run first. To leave the bucket as it is, restore it under another name with --as.

End a folder with a slash: photos/run1 also selects photos/run10/. restore warns of that, and on a
terminal it asks before it changes anything.

If an attacker has overwritten or deleted a repository in a bucket with versioning, --repository-at
reads the repository as it was before the attack.

From a name backup:

restore replaces everything in the name servers with a name backup from ostor ctl backup. Stop all
services first. restore verifies the backup before it changes anything, and verifies the result
afterwards. If a name server's directory was lost, restore creates a new one.

--all restores all name servers from the newest backup in --backup-dir, or from the last backup up
to --at. If it is interrupted, no service starts until you have run it again.

--service restores one name server, from --backup-dir or from the file that --input names. If names
have moved to that server since the backup, restore takes them from the other files in --backup-dir.
If it cannot find them, the exit code is 1.

A name backup holds the contents only of objects of up to 2 KiB that were uploaded in one piece to
the class STANDARD. The object servers must still have all other contents. restore compares the
names with the objects, and says how many names have no contents. It also finds objects that have
moved since the backup, for example to another storage class.

Names that were created after the backup are gone. Names that were deleted after the backup return,
but their contents may have been freed, which happens a minute after a deletion (--garbage-delay).
Therefore run ostor fsck --rebuild before you start any service. It recovers contents whose
blocks are still there, and lists the names whose contents are lost. It also finds moved objects
that restore missed because it could not open all services.

After the restore, ostor frees no contents that a newer copy of the names might need, so the volume
keeps growing. Once you are sure that you will not restore a newer copy, run ostor ctl
confirm-names.

`

// restoreCommand returns ostor ctl restore.
func restoreCommand() *cobra.Command {
	const noNameBackups = false
	cmd, _ := newRestoreCommand(noNameBackups)
	return cmd
}

// newRestoreCommand returns ostor ctl restore, and the function that reads its settings. With
// noNames, --all never uses a name backup.
func newRestoreCommand(noNames bool) (*cobra.Command, func() (daemon.Config, error)) {
	var input, at string
	var all bool
	cmd := &cobra.Command{
		Use:   "restore [DIR] --all --backup-dir REPOSITORY [--at TIME]",
		Short: "bring back a store, a bucket or name servers from a backup",
		Long:  restoreHelp + exitCodes,
		Example: `  ostor ctl restore /mnt/cluster/ostor --all --backup-dir /backup/ostor --at 2026-12-22T10:00:00Z
  ostor ctl restore /mnt/new/ostor --all --backup-dir s3://vault/ostor --backup-key-file backup.key
  ostor ctl restore /mnt/new/ostor --all --backup-dir s3://vault/ostor --repository-at 2026-12-22T10:00:00Z
  ostor ctl restore --bucket photos/2026/ --backup-dir /backup/ostor --at 2h --dry-run
  ostor ctl restore --bucket photos --as photos-monday --backup-dir /backup/ostor --at 2026-12-22
  ostor ctl restore /mnt/cluster/ostor --service 0800000000000000 --backup-dir /backup/names
  ostor ctl restore /mnt/cluster/ostor --service 0800000000000000 --input /backup/ns-2026-11-23.bak`,
		Args: cli.OnlyDir("ostor restore REPOSITORY DIR"),
	}
	settings := config.Add(cmd, slices.Concat(repositoryFlags, []string{"ns", "os", "new", "cluster-key"}, allFlags)...)
	out := addResult(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "restore the whole store, or all name servers, from --backup-dir")
	cmd.Flags().StringVar(&at, "at", "", "use the last snapshot up to `TIME`: 2026-12-22T10:00:00Z, "+
		"2026-12-22, or a time ago such as 12h or 3d (default: the newest)")
	cmd.Flags().StringVarP(&input, "input", "i", "", "read the backup of --service from `FILE`")
	cmd.MarkFlagsMutuallyExclusive("all", "input")
	cmd.MarkFlagsMutuallyExclusive("at", "input")
	contents := contentFlags{noNames: noNames}
	contents.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// A restore from a snapshot ends here. The rest of this function is for name backups.
		if done, err := contents.run(args, settings, out, all, at); done {
			return err
		}
		if input == "" {
			return restoreAll(cmd, args, settings, out, all, at)
		}

		// Restore one name server from the file that --input names.
		// No error message for a missing file is needed, because --input names a file here.
		const ifNoFile = ""
		e, id, err := nameServerOf(cmd, args, settings, input, ifNoFile)
		if err != nil {
			return err
		}
		r, err := names.FromFile(cmd.Context(), e, id, input)
		if err != nil {
			return err
		}
		facts := fields{"service": id, "created": r.Time, "entries": r.Entries, "bytes": r.Bytes}
		next := findMoved(cmd, e, id, facts)
		err = out.print(facts, "name server %s is as of %s: %d entries, %d bytes\n%s\n%s", id,
			r.Time.Format(time.RFC3339), r.Entries, r.Bytes, next, unconfirmed(e, id))
		return errors.Join(err, r.CheckSlots(e))
	}
	return cmd, settings
}

// thenRebuild is the advice for a store whose restored names may lack their contents.
const thenRebuild = "before you start a service, recover the bytes of names that were deleted or moved since: " +
	"ostor fsck --rebuild"

// restoreAll restores name servers from the name backups in --backup-dir. If the parameter "all" is
// true, it restores every name server, and otherwise the one that --service names. The parameter
// "at" is the value of --at.
func restoreAll(cmd *cobra.Command, args []string, settings func() (daemon.Config, error), out result, all bool,
	at string) error {
	e, err := openEnv(cmd, args, settings)
	if err != nil {
		return err
	}
	if !all && e.Config.Service == "" {
		return cli.Usage(fault.New(fault.Invalid, "restore all name servers with --all, or one with --service; "+
			"--bucket restores a bucket"))
	}
	dir, err := backupDir(e.Config)
	if err != nil {
		return err
	}
	now := time.Now()
	limit, err := cli.ParseTime("at", at, now)
	if err != nil {
		return err
	}
	if at == "" {
		// Use the newest backup, even if a host whose clock is ahead has dated it in the future.
		limit = now.AddDate(100, 0, 0)
	}
	o := names.Options{Dir: dir, At: limit, Terminal: cmd.ErrOrStderr()}
	if !all {
		o.Service, err = config.ParseService(e.Config.Service, cluster.TypeName)
		if err != nil {
			return err
		}
	}
	r, err := names.FromDir(cmd.Context(), e, o)
	if err != nil {
		return err
	}

	// Compare the restored names with the objects, and print the result with the next steps.
	which := "all name servers are"
	confirm := "The space of deleted and orphaned objects is not freed until you confirm the names:\n  " +
		confirmCommand(e)
	if !all {
		which = "name server " + o.Service.String() + " is"
		confirm = movedSince(r.MovedSlots) + unconfirmed(e, o.Service)
	}
	facts := fields{"time": r.Time, "services": len(r.Services), "entries": r.Entries, "bytes": r.Bytes}
	next := findMoved(cmd, e, r.Services[0], facts)
	err = out.print(facts, "%s as of %s: %d entries, %d bytes\n%s\n%s", which, r.Time.Format(time.RFC3339),
		r.Entries, r.Bytes, next, confirm)
	return errors.Join(err, r.CheckSlots(e))
}

// movedSince returns a line that says that a restore has taken the names of n slots from the
// backups of other name servers. It returns "" if n is 0.
func movedSince(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d slots have moved to this name server since. Their names come from the backups of "+
		"the name servers that had them\n", n, discovery.Slots)
}

// findMoved repairs links after a restore of name servers. It finds the objects that have moved
// since the backup, and points their names to the new location. id is any name server of the
// volume. It adds the result to facts, and returns a text that says what to do next.
//
// The restore itself has succeeded, so a failed search is no error. ostor fsck --rebuild repeats
// the search later, and the objects are kept until then.
func findMoved(cmd *cobra.Command, e *daemon.Env, id cluster.ServiceID, facts fields) string {
	bar := progress.Start(cmd.ErrOrStderr(), "comparing the names with the objects", progress.Bytes)
	found, err := repair.FindMoved(cmd.Context(), e, id, bar.Title)
	bar.Finish()
	facts["compared"] = err == nil
	facts["moved"] = found.Moved
	facts["lost"] = found.Lost
	text := ""
	if found.Moved > 0 {
		text = fmt.Sprintf("found the bytes of %s that ostor has moved since\n", parse.FormatCount(int(found.Moved),
			"name"))
	}
	switch {
	case err != nil:
		return text + escape.Sprintf("the names could not be compared with the objects: %v\n", err) +
			cli.Hint(thenRebuild)
	case found.Lost > 0:
		return text + fmt.Sprintf("the bytes of %s are missing\n%s", parse.FormatCount(int(found.Lost), "name"),
			cli.Hint(thenRebuild))
	}
	return text + "each name has its bytes"
}
