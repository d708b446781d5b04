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

// parseSample turns the value of --sample into a share from 0 to 1. It requires the percent sign,
// because a bare 1 could mean everything or one percent.
func parseSample(text string) (share float64, err error) {
	number, ok := strings.CutSuffix(parse.Trim(text), "%")
	share, err = parse.Decimal(number)
	if err != nil || !ok || share < 0 || share > 100 {
		return 0, cli.Usage(fault.New(fault.Invalid, "--sample %q: write a share from 0%% to 100%%, such as 2%%",
			text))
	}
	return share / 100, nil
}

// verifyBackups runs backup --verify. It works without a store. If args name a store, it records
// the result there for ostor status.
func verifyBackups(args []string, c daemon.Config, out result, sample string) error {
	share, err := parseSample(sample)
	if err != nil {
		return err
	}
	rec, err := recorderIn(out, args, c, "--verify")
	if err != nil || out.cmd.Flags().Changed(repositoryAt) {
		// There is no store to record the result in, or the result is about a past state of the
		// repository.
		return verifyRepository(args, c, out, share)
	}
	// Attempt only records the outcome. The error for the caller is kept in err.
	_ = rec.Attempt(out.cmd.Context(), discovery.TaskVerify, func() error {
		err = verifyRepository(args, c, out, share)
		if errors.As(err, new(damageError)) || errors.Is(err, backend.ErrArchived) {
			// verifyRepository has recorded such an error as damage, so do not also record a failed
			// task.
			return nil
		}
		return err
	})
	return err
}

// damageError is the error of a verification that has run to its end, and has found damage.
type damageError struct{ error }

func (e damageError) Unwrap() error { return e.error }

// verifyRepository checks the snapshots of the repository, reads a share of their contents, and
// prints the findings. If it finds damage, it asks the next backup to heal it.
func verifyRepository(args []string, c daemon.Config, out result, share float64) error {
	ctx := out.cmd.Context()
	repo, err := openRepository(out.cmd, c)
	if err != nil {
		return err
	}
	snapshots := repo.Snapshots()
	if len(snapshots) == 0 {
		return fmt.Errorf("%s %w", repo, backup.ErrNoSnapshot)
	}
	// Make sure that no delete marker hides a snapshot that is newer than the last visible one. The
	// zero time sets no upper limit.
	if err := repo.CheckHidden(ctx, snapshots[len(snapshots)-1], time.Time{}); err != nil {
		return err
	}

	// Verify, and print each damaged or lost object as soon as it is found.
	store := storeOf(args, repo)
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
	found, err := v.Run(ctx, repo)
	bar.Finish()

	// Record the result for ostor status, unless it is about a past state of the repository.
	isPast := out.cmd.Flags().Changed(repositoryAt)
	hasResult := err == nil || errors.Is(err, backend.ErrArchived)
	if store != nil && !isPast && hasResult {
		// The only error that gets here is ErrArchived. It counts as damage too.
		isDamaged := err != nil || !found.Clean()
		recordErr := backup.RecordDamage(store, repo, isDamaged)
		if recordErr == nil && err == nil {
			recordErr = discovery.RecordVerificationOf(store, repo.ID(), time.Now())
		}
		if recordErr != nil {
			progressOf(out)(escape.Sprintf("ostor status will not know of this result: %v", recordErr))
		}
	}
	if err != nil {
		return err
	}

	err = printFindings(out, repo, found, share, affected)
	if found.Clean() {
		return err
	}

	// Ask the next backup to heal the damage, by writing a note into the repository. The variable
	// "next" tells the operator what follows.
	next := "the next backup heals what the store still has"
	if isPast {
		next = "try an earlier --repository-at"
	} else if err := repo.Note(ctx, found); err != nil {
		// repo.Note has failed to write the request for a repair into the repository. Try to record
		// a request in the store instead.
		askedInStore := store != nil && backup.RequestFullCheck(store, repo) == nil
		if !askedInStore {
			next = fmt.Sprintf("verify again with the right to write there, so that the next backup heals them (%v)",
				err)
		}
	}
	return damageError{fault.New(fault.Corrupt, "the backups in %s are damaged: %s", repo, next)}
}

// storeOf returns the store that args name, if the repository belongs to it, and otherwise nil. It
// also lets the repository keep its pins in that store.
func storeOf(args []string, repo *repository.Repository) fsbackend.FS {
	fsys, err := openCluster(args)
	if err != nil || backup.CheckStore(fsys, repo) != nil {
		return nil
	}
	dir, _ := config.DirArg(args) // cannot fail: openCluster has made the same call
	backup.UseStore(repo, dir)
	return fsys
}

// printFindings prints the damage that a verification has found, and a summary. share is the part
// of the contents that was read, from 0 to 1. affected is the number of damaged objects.
func printFindings(out result, repo *repository.Repository, found *repository.Findings, share float64,
	affected int) error {
	var lines []string
	broken := []string{}
	for _, name := range found.Damaged {
		lines = append(lines, escape.Sprintf("damaged file: %s", name))
	}
	for _, p := range found.Broken {
		broken = append(broken, p.String())
		lines = append(lines, fmt.Sprintf("the backup of %s cannot be restored: its names are damaged", p))
	}
	// The field Single is true if something that should have two copies has only one.
	if found.Single {
		lines = append(lines, "some files lack their second copy, which the next backup writes again")
	}
	verdict := "each can be restored"
	switch {
	case !found.Restorable():
		verdict = fmt.Sprintf("%s damaged, %s unreadable", parse.FormatCount(affected, "object"),
			parse.FormatCount(len(broken), "backup"))
	// All snapshots can be restored, although some files are damaged.
	case !found.Clean():
		verdict = fmt.Sprintf("%s damaged, but other copies have what they need", parse.FormatCount(len(found.Damaged),
			"file"))
	case found.Lacking:
		verdict = "no damage found, but they lack the contents that the store had lost"
	case share < 1:
		verdict = fmt.Sprintf("nothing is missing, and a sample of %.3g%% of the contents is intact", 100*share)
	}
	read, _ := repo.Traffic()
	lines = append(lines, escape.Sprintf("%s in %s, %s read: %s", parse.FormatCount(found.Snapshots, "backup"), repo,
		parse.ColumnSize.Format(read), verdict))
	return out.print(fields{"backups": found.Snapshots, "sample": share, "read_bytes": read, "intact": found.Clean(),
		// append turns a nil list into an empty one, so that the JSON has [] and not null.
		"damaged_objects": affected, "damaged_files": append([]string{}, found.Damaged...),
		"unreadable_backups": broken}, "%s", strings.Join(lines, "\n"))
}
