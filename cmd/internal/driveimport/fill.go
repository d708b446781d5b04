package driveimport

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor"
	"ostor/cmd/internal/endpoint"
	"ostor/cmd/internal/usermove"
	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/gateway"
	"ostor/internal/base/atomicfile"
	"ostor/internal/base/inprocess"
	"ostor/internal/base/pause"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
	"ostor/migrate"
)

// DefaultKey is the access key and the secret key of a MinIO without settings.
const DefaultKey = "minioadmin"

// maxWorkers is how many object keys are copied at a time. It is high because many small objects
// share one sync of a redo log, so that only many writers keep the log busy.
const maxWorkers = 768

// run is one attempt to finish an import.
type run struct {
	*Import
	from, to *migrate.Store
	server   *endpoint.Endpoint
	watch    *watch
	report   *report
}

// Fill imports the drive into the running store, through the S3 handler of that store. It is meant
// for the field Fill of ostor.Options.
func (i *Import) Fill(ctx context.Context, s *ostor.Server, handler http.Handler) (err error) {
	// The source is the drive. The target is the handler, which is called without a network.
	client := &http.Client{Transport: inprocess.Transport{Handler: handler, RemoteAddr: "127.0.0.1:0", Stream: true}}
	root := migrate.Keys{AccessKey: cmp.Or(i.options.Drive.AccessKey, DefaultKey), SecretKey: i.options.Drive.SecretKey}
	r := &run{Import: i, from: migrate.DriveStore(i.drive, root),
		to: migrate.LocalStore(client.Transport.RoundTrip, i.options.Region,
			migrate.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey}),
		server: endpoint.Local(client, i.options.Region,
			aws.Credentials{AccessKeyID: s.AccessKey, SecretAccessKey: s.SecretKey})}
	r.report, err = i.newReport()
	if err != nil {
		return err
	}
	defer r.report.close()

	// The watch cancels ctx if MinIO writes to the drive during the import.
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	r.watch = i.startWatch(stop)
	defer r.watch.stop()
	err = r.finish(ctx)
	switch {
	case err == nil:
		return nil
	case errors.Is(context.Cause(ctx), fault.Exists): // The import was cancelled because MinIO has written.
		return context.Cause(ctx)
	case ctx.Err() != nil:
		i.options.Log.Info("the import was stopped, and continues at the next start")
		return ErrStopped
	}
	return err
}

// ErrStopped says that the context of Fill was cancelled.
var ErrStopped = errors.New("the import was stopped")

// finish does all that remains of the import, and then marks the store as complete.
func (r *run) finish(ctx context.Context) error {
	log := r.options.Log
	log.Info("importing the drive of MinIO", logkey.File, r.drive.Dir, "format", r.drive.Format)
	if !r.notes.Copied {
		if err := r.copy(ctx); err != nil {
			return err
		}
	}

	// Copy the configurations and quotas of the buckets, and adopt MinIO's defaults.
	m := r.migration(maxWorkers)
	m.Found = func(f migrate.Finding) {
		// Leave out the objects that were not copied, because run.copy has already reported them.
		if f.What != migrate.NotCopied {
			r.report.add(f)
		}
	}
	if err := m.Configure(ctx); err != nil {
		return err
	}
	if err := usermove.CopyQuotas(ctx, m, r.drive, r.server.As(r.server.Keys)); err != nil {
		return err
	}
	if err := r.adoptDefaults(ctx); err != nil {
		return err
	}

	// Make the report durable. Then remove the file that keeps the store from being served.
	if err := r.report.sync(); err != nil {
		return err
	}
	if err := os.Remove(r.file(daemon.UnfinishedFile)); err != nil {
		return err
	}
	_ = os.Remove(r.file(earlierFile)) // The report already has all lines of earlierFile.
	if err := fsbackend.SyncHostDir(r.file(daemon.ImportDir)); err != nil {
		return err
	}
	if n := r.report.counts[migrate.LeftBehind]; n > 0 {
		log.Warn("only MinIO's files have what was left behind", logkey.Count, n,
			"advice", "read the report before you delete them")
	}
	log.Info("the import is complete", "report", r.file(reportFile))
	return nil
}

// copy brings users and objects into the store. It first surveys all metadata, so that most reasons
// to stop show before the long copy begins. Before a move, the survey also reads all bytes (rule 5
// in the package's documentation).
func (r *run) copy(ctx context.Context) error {
	// Survey the drive.
	const surveyWorkers = 8
	m := r.migration(surveyWorkers)
	m.Found = func(f migrate.Finding) {
		// With Skip, the objects are copied after the survey in any case, and that step reports
		// those that it cannot copy. Do not report them twice.
		if !r.options.Skip || f.What != migrate.NotCopied {
			r.report.add(f)
		}
	}
	// The total is nil while the objects are still being counted.
	r.watch.follow(m, nil)
	survey, err := m.Survey(ctx, r.options.Move)
	if err != nil {
		return err
	}
	r.options.Log.Info("found on the drive", "buckets", survey.Buckets, "versions", survey.Versions,
		"size", parse.FormatTotal(survey.Bytes))

	// Copy the users, and stop if something cannot be imported or the space does not suffice.
	// lacking counts the users and objects that cannot be imported.
	lacking, err := r.copyUsers(ctx)
	if err != nil {
		return err
	}
	if err := r.checkComplete(lacking + survey.Failed); err != nil {
		return err
	}
	workers, err := r.checkSpace(&survey)
	if err != nil {
		return err
	}
	// A move cannot be undone, so make sure beforehand that MinIO has stopped.
	if r.options.Move {
		if err := r.checkStopped(ctx); err != nil {
			return err
		}
		if err := r.beginMove(); err != nil {
			return err
		}
	}

	// Copy the objects. From here on, Close keeps the store for the next run.
	r.isEmpty = false
	m = r.migration(workers)
	m.Found = r.report.addForGood
	r.watch.follow(m, &survey)
	copied, err := m.Import(ctx, migrate.Import{Skip: r.options.Skip, Move: r.options.Move})
	r.watch.follow(nil, nil) // This ends the logging of the progress.
	if err != nil {
		return err
	}

	// Check that the drive has not changed meanwhile, and that nothing is missing.
	if seen := survey.Skipped.Versions + copied.Versions; seen != survey.Versions {
		return fault.New(fault.Precondition, "%s had %d versions when they were counted, and %d when they were "+
			"copied: stop what changes its files, delete %s, and start again", r.drive.Dir, survey.Versions, seen,
			r.file(progressFile))
	}
	if err := r.checkComplete(copied.Failed); err != nil {
		return err
	}
	if err := r.checkStopped(ctx); err != nil {
		return err
	}
	lacking += copied.Failed
	if lacking > 0 {
		r.options.Log.Warn("serving without what cannot be imported", logkey.Count, lacking,
			"report", r.file(reportFile))
	}
	// Sync the report before recording that the copy is done, because no later run would write the
	// copy's findings again.
	if err := r.report.sync(); err != nil {
		return err
	}
	r.notes.Copied = true
	return r.save()
}

// beginMove records durably that the drive may lack objects from now on.
func (r *run) beginMove() error {
	if _, err := os.Stat(r.file(movingFile)); err != nil {
		if err := atomicfile.Replace(r.file(movingFile), nil, 0o600); err != nil {
			return err
		}
	}
	r.notes.Moved = true
	return r.save()
}

// migration returns a migration from the drive to the store, which keeps its progress in the store
// and adds its findings to the report.
func (r *run) migration(workers int) *migrate.Migration {
	return &migrate.Migration{From: r.from, To: r.to, Workers: workers, NoKMS: r.options.NoKMS,
		State: r.file(progressFile), Found: r.report.add, Check: gateway.CheckConfiguration}
}

// copyUsers imports the users, groups and service accounts, and returns how many of them cannot be
// imported.
func (r *run) copyUsers(ctx context.Context) (lacking int64, err error) {
	export, err := usermove.OfDrive(ctx, r.drive)
	if miniodrive.IsUnreadable(err) {
		r.report.add(migrate.Finding{What: "all users", Reason: err.Error()})
		return 1, nil // All users together count as one item.
	}
	if err != nil || export == nil {
		return 0, err
	}
	const workers = 1
	moved, err := usermove.Run(ctx, r.migration(workers), usermove.Options{Ostor: r.server, Keys: r.server.Keys,
		Export: export, Update: true, Note: func(string) {}})
	if err != nil {
		return 0, err
	}
	for _, n := range moved.Report.Notes {
		r.report.add(migrate.Finding{What: n.Subject, Reason: n.Text})
	}
	return int64(moved.Failed), nil
}

// checkComplete stops the import if some items cannot be imported, unless the operator has chosen
// to skip them.
func (r *run) checkComplete(lacking int64) error {
	if lacking == 0 || r.options.Skip {
		return nil
	}
	return fault.New(fault.Precondition, "%s of %s cannot be imported, so nothing is served. The lines above say why, "+
		"and ostor migrate %s --dry-run lists all objects. Mend the causes and start again, or serve the rest with "+
		"--import-skip (OSTOR_IMPORT_SKIP=true)", parse.FormatCount(int(lacking), "item"), r.drive.Dir,
		cli.Quote(r.drive.Dir))
}

// checkStopped returns an error if MinIO runs, or has written to the drive since the import began.
// In a container, it may have to watch the drive for some seconds.
func (r *run) checkStopped(ctx context.Context) error {
	if doubt := r.drive.Doubt(); doubt > 0 {
		r.options.Log.Info("waiting to see that no MinIO uses the drive", logkey.Duration, doubt.Round(time.Second))
		if err := pause.For(ctx, doubt); err != nil {
			return err
		}
	}
	if err := r.drive.CheckUnchanged(r.notes.LastWrite); err != nil {
		return err
	}
	return r.drive.CheckStopped()
}
