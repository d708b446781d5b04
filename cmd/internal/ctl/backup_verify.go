package ctl

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// parseSample wants the percent sign, because 1 could mean all or a hundredth.
func parseSample(text string) (share float64, err error) {
	number, ok := strings.CutSuffix(parse.Trim(text), "%")
	share, err = parse.Decimal(number)
	if err != nil || !ok || share < 0 || share > 100 {
		return 0, cli.Usage(fault.New(fault.Invalid, "--sample %q: write a share from 0%% to 100%%, such as 2%%",
			text))
	}
	return share / 100, nil
}

// verifyBackups needs no store. If there is one, its status shows the result.
func verifyBackups(args []string, c daemon.Config, out result, sample string) error {
	share, err := parseSample(sample)
	if err != nil {
		return err
	}
	rec, err := recorderIn(out, args, c, "--verify")
	if err != nil || out.cmd.Flags().Changed(repositoryAt) {
		return verifyRepository(args, c, out, share)
	}
	_ = rec.Attempt(out.cmd.Context(), discovery.TaskVerify, func() error {
		err = verifyRepository(args, c, out, share)
		if errors.As(err, new(damageError)) || errors.Is(err, backend.ErrArchived) { // these have their own record
			return nil
		}
		return err
	})
	return err
}

// damageError is the result of a verification that has come to its end.
type damageError struct{ error }

func (e damageError) Unwrap() error { return e.error }

func verifyRepository(args []string, c daemon.Config, out result, share float64) error {
	ctx := out.cmd.Context()
	a, err := openRepository(out.cmd, c)
	if err != nil {
		return err
	}
	snapshots := a.Snapshots()
	if len(snapshots) == 0 {
		return fmt.Errorf("%s %w", a, backup.ErrNoSnapshot)
	}
	if err := a.CheckHidden(ctx, snapshots[len(snapshots)-1], time.Time{}); err != nil {
		return err
	}
	store := storeOf(args, a)
	bar := progress.Start(out.cmd.ErrOrStderr(), "verifying", progress.Bytes)
	out.cmd.SetOut(bar.Above(out.cmd.OutOrStdout()))
	affected := 0
	v := backup.Verification{Share: share, Rate: backup.RateOf(c), Bar: bar,
		Affected: func(o backup.Object, since repository.SnapshotName) {
			affected++
			_ = out.print(fields{"damaged": o, "since": since.String()}, "damaged: %s, saved at %s", o, since)
		},
		Lacking: func(o backup.Object, since repository.SnapshotName) {
			_ = out.print(fields{"lost": o, "since": since.String()}, "lost in the store at %s: %s", since, o)
		}}
	found, err := v.Run(ctx, a)
	bar.Finish()
	isPast := out.cmd.Flags().Changed(repositoryAt)
	if store != nil && !isPast && (err == nil || errors.Is(err, backend.ErrArchived)) {
		recording := backup.RecordDamage(store, a, err != nil || !found.Clean())
		if recording == nil && err == nil {
			recording = discovery.RecordVerificationOf(store, a.ID(), time.Now())
		}
		if recording != nil {
			progressOf(out)(escape.Sprintf("ostor status will not know of this result: %v", recording))
		}
	}
	if err != nil {
		return err
	}
	if err := printFindings(out, a, found, share, affected); found.Clean() {
		return err
	}
	next := "the next backup heals what the store still has"
	if isPast {
		next = "try an earlier --repository-at"
	} else if err := a.Note(ctx, found); err != nil && (store == nil || backup.AskToRead(store, a) != nil) {
		next = fmt.Sprintf("verify again with the right to write there, so that the next backup heals them (%v)", err)
	}
	return damageError{fault.New(fault.Corrupt, "the backups in %s are damaged: %s", a, next)}
}

// storeOf returns nil unless the arguments name the store of the backups. The repository can then
// keep its pins there.
func storeOf(args []string, a *repository.Repository) fsbackend.FS {
	fsys, err := openCluster(args)
	if err != nil || backup.CheckStore(fsys, a) != nil {
		return nil
	}
	dir, _ := config.DirArg(args) // openCluster has checked it
	backup.UseStore(a, dir)
	return fsys
}

func printFindings(out result, a *repository.Repository, f *repository.Findings, share float64, affected int) error {
	var lines []string
	broken := []string{}
	for _, name := range f.Damaged {
		lines = append(lines, escape.Sprintf("damaged file: %s", name))
	}
	for _, p := range f.Broken {
		broken = append(broken, p.String())
		lines = append(lines, fmt.Sprintf("the backup of %s cannot be restored: its names are damaged", p))
	}
	if f.Single {
		lines = append(lines, "some files lack their second copy, which the next backup writes again")
	}
	verdict := "each can be restored"
	switch {
	case !f.Restorable():
		verdict = fmt.Sprintf("%s damaged, %s unreadable", parse.FormatCount(affected, "object"),
			parse.FormatCount(len(broken), "backup"))
	case !f.Clean():
		verdict = fmt.Sprintf("%s damaged, but other copies have what they need", parse.FormatCount(len(f.Damaged),
			"file"))
	case f.Lacking:
		verdict = "no damage found, but they lack the contents that the store had lost"
	case share < 1:
		verdict = fmt.Sprintf("nothing is missing, and a sample of %.3g%% of the contents is intact", 100*share)
	}
	read, _ := a.Traffic()
	lines = append(lines, escape.Sprintf("%s in %s, %s read: %s", parse.FormatCount(f.Snapshots, "backup"), a,
		parse.ColumnSize.Format(read), verdict))
	return out.print(fields{"backups": f.Snapshots, "sample": share, "read_bytes": read, "intact": f.Clean(),
		"damaged_objects": affected, "damaged_files": append([]string{}, f.Damaged...), "unreadable_backups": broken},
		"%s", strings.Join(lines, "\n"))
}
