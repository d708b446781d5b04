package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/backups"
	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// contentFlags are the flags for a restore from a snapshot, which unlike a name backup has the
// contents of objects.
type contentFlags struct {
	bucket, as                     string
	dryRun, keepNewer, skipDamaged bool
	yes                            bool // never ask for a confirmation
	noNames                        bool // --all never uses a name backup
}

// add adds the flags for a restore from a snapshot to cmd.
func (f *contentFlags) add(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.bucket, "bucket", "", "bring `BUCKET[/PREFIX]` back into the running store")
	set.StringVar(&f.as, "as", "", "with --bucket: restore it as `BUCKET[/PREFIX]`")
	set.BoolVar(&f.dryRun, "dry-run", false, "with --bucket: change nothing, and list what would change")
	set.BoolVar(&f.keepNewer, "keep-newer", false,
		"with --bucket: bring back deleted objects, but not overwritten ones")
	set.BoolVar(&f.skipDamaged, "skip-damaged", false,
		"skip objects that are damaged in the snapshot, and restore the rest")
	set.BoolVar(&f.yes, "yes", false, "with --bucket: do not ask if the prefix selects more than one folder")
	addRepositoryAt(cmd)
	cmd.MarkFlagsMutuallyExclusive("bucket", "all")
	cmd.MarkFlagsMutuallyExclusive("bucket", "input")
	cmd.MarkFlagsMutuallyExclusive("bucket", "service")
}

// wantsContents reports whether restore --all uses a snapshot, and not a name backup. One directory
// can have both kinds. A name backup is used only if dir is an existing store, and only if no
// snapshot up to the time at is newer. A zero at sets no limit.
func wantsContents(cmd *cobra.Command, c daemon.Config, dir string, at time.Time) bool {
	if !mayHaveContents(cmd, c.BackupDir) {
		return false
	}
	nameBackups, err := backups.Open(c.BackupDir)
	if err != nil || backup.CheckTarget(dir, c) == nil {
		// Use a snapshot, because there are no readable name backups, or because dir is ready for a
		// new store.
		return true
	}
	// Without --at, even a backup that a wrong clock has dated in the future counts.
	limit := cmp.Or(at, time.Now().AddDate(100, 0, 0))
	newest, _, err := nameBackups.All(limit)
	return err != nil || repository.HasSnapshotBetween(cmd.Context(), backend.Dir(c.BackupDir), newest.Time, limit)
}

// restoreFunc restores the whole store or a bucket, with the repository and options that it gets.
type restoreFunc func(*backup.Restore) (*backup.Result, error)

// restore opens the repository, and calls run. If that fails because files are damaged or missing,
// the same snapshot may be intact in older versions of these files. So if --at is given, and the
// backend keeps versions, restore tries again with the repository as it was at that time.
func (f *contentFlags) restore(c daemon.Config, out result, at time.Time, run restoreFunc) (
	done *backup.Result, err error) {
	cmd := out.cmd
	repo, err := openRepository(cmd, c)
	if err == nil {
		done, err = f.restoreFrom(repo, out, at, run)
	}
	if !looksAttacked(err) || at.IsZero() || cmd.Flags().Changed(repositoryAt) {
		return done, adviseRepositoryAt(cmd, c, err)
	}
	repo = openAsOf(cmd, c, at)
	if repo == nil {
		return nil, adviseRepositoryAt(cmd, c, err)
	}
	progressOf(out)(escape.Sprintf("%v\nreading %s as it was at %s", err, repo, at.Format(time.RFC3339)))
	return f.restoreFrom(repo, out, at, run)
}

// openAsOf opens the repository as it was at the time at. It returns nil if that is not possible.
// It also returns nil if that past state lacks the newest snapshot up to at, because the backup was
// still writing the snapshot then.
func openAsOf(cmd *cobra.Command, c daemon.Config, at time.Time) *repository.Repository {
	current, key, err := findBackend(cmd, c)
	if err != nil {
		return nil
	}
	past, err := backend.AsOf(current, at)
	if err != nil {
		return nil
	}
	repo, err := unlock(cmd, c, past, key)
	if err != nil {
		return nil
	}
	snapshots := repo.Snapshots()
	if len(snapshots) == 0 ||
		repository.HasSnapshotBetween(cmd.Context(), current, snapshots[len(snapshots)-1].Time, at) {
		return nil
	}
	return repo
}

// restoreFrom calls run with a restore from repo, and shows its progress.
func (f *contentFlags) restoreFrom(repo *repository.Repository, out result, at time.Time, run restoreFunc) (
	*backup.Result, error) {
	bar := progress.Start(out.cmd.ErrOrStderr(), "restoring", progress.Bytes)
	stdout := out.cmd.OutOrStdout()
	defer bar.Finish()
	defer out.cmd.SetOut(stdout)
	out.cmd.SetOut(bar.Above(stdout))
	return run(&backup.Restore{Repository: repo, At: at, SkipDamaged: f.skipDamaged, Bar: bar,
		Reader: backup.Reader{Unprotected: func(err error) {
			// The snapshot could not be pinned. Warn, unless the restore reads a past state of the
			// repository. Such a state consists of old versions of files, which a prune never
			// removes.
			if !errors.Is(err, backend.ErrPast) {
				progressOf(out)(escape.Sprintf("a backup that removes old snapshots will not know of this restore: %v",
					err))
			}
		}},
		Changed: func(action backup.Action, o backup.Object) {
			if f.dryRun || action == backup.Damaged {
				_ = out.print(fields{"action": action, "object": o}, "%-7s  %s", action, o)
			}
		}})
}

// restoreStore rebuilds the whole store in dir from the last snapshot up to the time at, and prints
// the result.
func (f *contentFlags) restoreStore(dir string, c daemon.Config, out result, at time.Time) (err error) {
	to := backup.NewStore{Dir: dir, Config: c, Say: progressOf(out)}
	// Without --ns and --os, the store gets as many servers as it had.
	if out.cmd.Flags().Changed("ns") {
		to.Names = c.Names
	}
	if out.cmd.Flags().Changed("os") {
		to.Objects = c.Objects
	}
	to.Log, err = quietLog(out.cmd, &to.Config)
	if err != nil {
		return err
	}
	done, err := f.restore(c, out, at, func(r *backup.Restore) (*backup.Result, error) {
		return r.Store(out.cmd.Context(), to)
	})
	if err != nil {
		return err
	}

	objects := done.Objects[backup.Added] + done.Objects[backup.Unchanged]
	text := escape.Sprintf("%s is the store as of %s: %s, %s", dir, done.Snapshot,
		parse.FormatCount(done.Buckets, "bucket"), parse.FormatCount(int(objects), "object"))
	keepsKeysElsewhere := c.Key != "" || (c.KMS != "" && !backend.IsURL(c.KMS))
	if keepsKeysElsewhere {
		text += "\nits keys are in its directory control: move them to where the settings cluster-key and kms " +
			"expect them, or remove these settings"
	}
	return f.print(out, done, text+"\n"+cli.Hint(daemon.HowToStart(c, dir)))
}

// restoreBucket copies the bucket or prefix of --bucket back into the running store, from the last
// snapshot up to the time at. It prints how many objects have changed.
func (f *contentFlags) restoreBucket(e *daemon.Env, out result, at time.Time) error {
	part := backup.Part{From: backup.ParsePath(f.bucket), As: backup.ParsePath(f.as), DryRun: f.dryRun,
		KeepNewer: f.keepNewer}
	if err := part.Check(); err != nil {
		return cli.Usage(err)
	}
	// Refuse an --as that names no bucket.
	if err := needs(out.cmd, "a name", part.As.Bucket != "", "as"); err != nil {
		return err
	}
	mayAsk := !f.yes && isInteractive(out)
	done, err := f.restore(e.Config, out, at, func(r *backup.Restore) (*backup.Result, error) {
		// Warn if the prefix also selects folders or objects with longer names, as run1 selects
		// run10/.
		r.Neighbours = func(n backup.Neighbours) error {
			return warnOfNeighbours(out.cmd, r.Bar.Above(out.cmd.ErrOrStderr()), &part, n, mayAsk)
		}
		return r.Bucket(out.cmd.Context(), e, part)
	})
	if err != nil {
		return err
	}

	// Summarise the result. Counts of 0 are left out, except that of the added objects.
	var counts []string
	if done.Buckets > 0 {
		counts = append(counts, escape.Sprintf("bucket %s made", cmp.Or(part.As.Bucket, part.From.Bucket)))
	}
	for _, a := range actionTexts {
		if n := done.Objects[a.action]; n > 0 || a.action == backup.Added {
			counts = append(counts, fmt.Sprint(n, " ", a.text))
		}
	}
	text := escape.Sprintf("%s as of %s: %s (%s)", part.From, done.Snapshot, strings.Join(counts, ", "),
		parse.ColumnSize.Format(done.Bytes))
	if f.dryRun {
		text += "\nthat would happen without --dry-run; nothing was changed"
	}
	return f.print(out, done, text)
}

// actionTexts has the word for each action in the summary of a bucket's restore, in printing order.
var actionTexts = []struct {
	action backup.Action
	text   string
}{
	{backup.Added, "added"}, {backup.Replaced, "replaced"}, {backup.Covered, "reverted"},
	{backup.Refilled, "repaired"}, {backup.Retagged, "updated"}, {backup.Kept, "newer kept"},
	{backup.Hidden, "hidden"}, {backup.Unchanged, "unchanged"},
}

// print prints the result of a restore from a snapshot. It returns fault.Corrupt if the restore has
// skipped damaged objects.
func (f *contentFlags) print(out result, r *backup.Result, text string) error {
	err := out.print(fields{"time": r.Snapshot.String(), "contents": true, "buckets": r.Buckets, "objects": r.Objects,
		"bytes": r.Bytes, "dry_run": f.dryRun}, "%s", text)
	if n := r.Objects[backup.Damaged]; err == nil && n > 0 {
		err = fault.New(fault.Corrupt, "the backup lacks the contents of %s, which the lines above name",
			parse.FormatCount(int(n), "object"))
	}
	return err
}

// run restores a bucket or the whole store from a repository. It returns done = false if the flags
// ask for a restore from a name backup instead, which is left to the caller.
func (f *contentFlags) run(args []string, settings func() (daemon.Config, error), out result, all bool, at string) (
	done bool, err error) {
	cmd := out.cmd
	c, err := settings()
	if err != nil {
		return true, err
	}
	limit, err := cli.ParseTime("at", at, time.Now())
	if err != nil {
		return true, err
	}
	// Refuse the flags that apply only to a bucket, unless --bucket is given.
	if err := needs(cmd, "--bucket", cmd.Flags().Changed("bucket"), "as", "dry-run", "keep-newer",
		"yes"); err != nil {
		return true, err
	}
	if cmd.Flags().Changed("bucket") {
		e, err := openEnv(cmd, args, settings)
		if err == nil {
			err = f.restoreBucket(e, out, limit)
		}
		return true, err
	}

	dir, err := config.DirArg(args)
	if err != nil {
		return true, err
	}
	fromSnapshot := all && (f.noNames || wantsContents(cmd, c, dir, limit))
	if fromSnapshot {
		return true, f.restoreStore(dir, c, out, limit)
	}
	// Without a snapshot, --all uses a name backup, which cannot bring back a lost store.
	storeIsLost := all && c.BackupDir != "" && fault.KindOf(daemon.IsStore(dir)) == fault.NotFound
	if storeIsLost {
		if _, err := os.ReadDir(c.BackupDir); err != nil {
			return true, fault.Wrap(fault.NotFound, err, "the backup directory does not exist or cannot be read")
		}
		return true, fmt.Errorf("%w Only a backup that was made with --contents brings a lost store back, and %s "+
			"has none", daemon.IsStore(dir), c.BackupDir)
	}

	// This is a restore from a name backup. If a flag is given that applies only to snapshots, end
	// the command with an error.
	const isSnapshot = false
	err = needs(cmd, "--all and a backup with contents", isSnapshot, "ns", "os", "skip-damaged", repositoryAt)
	return err != nil, err
}
