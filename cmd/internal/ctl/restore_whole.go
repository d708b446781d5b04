package ctl

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/backups"
	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/archive"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/fullbackup"
	"ostor/internal/place"
	"ostor/internal/plain"
	"ostor/internal/progress"
	"ostor/internal/typed"
)

// contentFlags are the flags for restores from backups with contents.
type contentFlags struct {
	bucket, as                     string
	dryRun, keepNewer, skipDamaged bool
}

func (f *contentFlags) add(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.bucket, "bucket", "", "bring `BUCKET[/PREFIX]` back into the running store")
	set.StringVar(&f.as, "as", "", "with --bucket: restore it as `BUCKET[/PREFIX]`")
	set.BoolVar(&f.dryRun, "dry-run", false, "with --bucket: change nothing, and list what would change")
	set.BoolVar(&f.keepNewer, "keep-newer", false,
		"with --bucket: bring back deleted objects, but not overwritten ones")
	set.BoolVar(&f.skipDamaged, "skip-damaged", false, "restore the rest if contents in the backup are damaged")
	cmd.MarkFlagsMutuallyExclusive("bucket", "all")
	cmd.MarkFlagsMutuallyExclusive("bucket", "input")
	cmd.MarkFlagsMutuallyExclusive("bucket", "service")
}

// wantsContents decides between the two kinds of backups, which can share a directory. A store
// returns to a backup of names only if that is the newest backup up to the time.
func wantsContents(cmd *cobra.Command, c daemon.Config, dir string, at time.Time) bool {
	if !mayHaveContents(cmd, c.BackupDir) {
		return false
	}
	names, err := backups.Open(c.BackupDir)
	if err != nil || fullbackup.CheckTarget(dir, c) == nil {
		return true
	}
	limit := cmp.Or(at, time.Now().AddDate(100, 0, 0))
	newest, _, err := names.All(limit)
	return err != nil || archive.HasPointBetween(cmd.Context(), place.Dir(c.BackupDir), newest.Time, limit)
}

// begin opens the backups. The caller finishes the bar.
func (f *contentFlags) begin(c daemon.Config, out result, at time.Time) (*fullbackup.Restore, error) {
	a, err := openArchive(out.cmd, c)
	if err != nil {
		return nil, err
	}
	bar := progress.Start(out.cmd.ErrOrStderr(), "restoring", progress.Bytes)
	out.cmd.SetOut(bar.Above(out.cmd.OutOrStdout()))
	return &fullbackup.Restore{Archive: a, At: at, SkipDamaged: f.skipDamaged, Bar: bar,
		Changed: func(action fullbackup.Action, o fullbackup.Object) {
			if f.dryRun || action == fullbackup.Damaged {
				_ = out.print(fields{"action": action, "object": o}, "%-7s  %s", action, o)
			}
		}}, nil
}

func (f *contentFlags) restoreStore(dir string, c daemon.Config, out result, at time.Time) (err error) {
	to := fullbackup.NewStore{Dir: dir, Config: c}
	if out.cmd.Flags().Changed("ns") {
		to.Names = c.Names
	}
	if out.cmd.Flags().Changed("os") {
		to.Objects = c.Objects
	}
	if to.Log, err = quietLog(out.cmd, &to.Config); err != nil {
		return err
	}
	r, err := f.begin(c, out, at)
	if err != nil {
		return err
	}
	done, err := r.Store(out.cmd.Context(), to)
	if r.Bar.Finish(); err != nil {
		return err
	}
	text := plain.Sprintf("%s is the store as of %s: %s, %s", dir, done.Point, plural(done.Buckets, "bucket"),
		plural(int(done.Objects[fullbackup.Added]+done.Objects[fullbackup.Unchanged]), "object"))
	if c.Key != "" || c.KMS != "" && !place.IsURL(c.KMS) {
		text += "\nits keys are in its directory control: move them to where the settings cluster-key and kms " +
			"expect them, or remove these settings"
	}
	return f.print(out, done, text+"\nstart it: ostor serve "+plain.Word(dir))
}

func (f *contentFlags) restoreBucket(e *daemon.Env, out result, at time.Time) error {
	part := fullbackup.Part{From: fullbackup.ParsePath(f.bucket), As: fullbackup.ParsePath(f.as), DryRun: f.dryRun,
		KeepNewer: f.keepNewer}
	if err := cmp.Or(part.Check(), needs(out.cmd, "a name", part.As.Bucket != "", "as")); err != nil {
		return command.Usage(err)
	}
	r, err := f.begin(e.Config, out, at)
	if err != nil {
		return err
	}
	done, err := r.Bucket(out.cmd.Context(), e, part)
	if r.Bar.Finish(); err != nil {
		return err
	}
	var counts []string
	if done.Buckets > 0 {
		counts = append(counts, plain.Sprintf("bucket %s made", cmp.Or(part.As.Bucket, part.From.Bucket)))
	}
	for _, a := range actionTexts {
		if n := done.Objects[a.action]; n > 0 || a.action == fullbackup.Added {
			counts = append(counts, fmt.Sprint(n, " ", a.text))
		}
	}
	text := plain.Sprintf("%s as of %s: %s (%s)", part.From, done.Point, strings.Join(counts, ", "),
		typed.ColumnSize.Format(done.Bytes))
	if f.dryRun {
		text += "\nthat would happen without --dry-run; nothing was changed"
	}
	return f.print(out, done, text)
}

var actionTexts = []struct {
	action fullbackup.Action
	text   string
}{
	{fullbackup.Added, "added"}, {fullbackup.Replaced, "replaced"}, {fullbackup.Covered, "reverted"},
	{fullbackup.Refilled, "repaired"}, {fullbackup.Retagged, "updated"}, {fullbackup.Kept, "newer kept"},
	{fullbackup.Hidden, "hidden"}, {fullbackup.Unchanged, "unchanged"},
}

func (f *contentFlags) print(out result, r *fullbackup.Result, text string) error {
	err := out.print(fields{"time": r.Point.String(), "contents": true, "buckets": r.Buckets, "objects": r.Objects,
		"bytes": r.Bytes, "dry_run": f.dryRun}, "%s", text)
	if n := r.Objects[fullbackup.Damaged]; err == nil && n > 0 {
		err = fault.New(fault.Corrupt, "the backup lacks the contents of %s, which the lines above name",
			plural(int(n), "object"))
	}
	return err
}

// run restores from a backup with contents, and reports false if the command is about names.
func (f *contentFlags) run(args []string, settings func() (daemon.Config, error), out result, all bool, at string) (
	done bool, err error) {
	cmd := out.cmd
	c, err := settings()
	if err != nil {
		return true, err
	}
	limit, err := command.ParseTime("at", at, time.Now())
	err = cmp.Or(err, needs(cmd, "--bucket", cmd.Flags().Changed("bucket"), "as", "dry-run", "keep-newer"))
	if err != nil {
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
	switch {
	case err != nil:
		return true, err
	case all && wantsContents(cmd, c, dir, limit):
		return true, f.restoreStore(dir, c, out, limit)
	case all && c.BackupDir != "" && fault.KindOf(daemon.IsStore(dir)) == fault.NotFound:
		_, err := os.ReadDir(c.BackupDir)
		err = fault.Wrap(fault.NotFound, err, "the place of the backups does not exist or cannot be read")
		return true, cmp.Or(err, fmt.Errorf("%w Only a backup that was made with --contents brings a lost store back, "+
			"and %s has none", daemon.IsStore(dir), c.BackupDir))
	}
	err = needs(cmd, "--all and a backup with contents", false, "ns", "os", "skip-damaged")
	return err != nil, err
}
