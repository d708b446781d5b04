package driveimport

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor"
	"ostor/cmd/internal/endpoint"
	"ostor/cmd/internal/usermove"
	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/base/inprocess"
	"ostor/internal/base/pause"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
	"ostor/migrate"
)

// DefaultKey is the access key and the secret key of a MinIO without settings.
const DefaultKey = "minioadmin"

// maxWorkers keep the redo logs busy with small objects, which share a sync.
const maxWorkers = 768

// run is one attempt to finish an import.
type run struct {
	*Import
	from, to *migrate.Store
	server   *endpoint.Endpoint
	watch    *watch
	report   *report
}

// Fill imports the drive into the running store. It is ostor.Options.Fill.
func (i *Import) Fill(ctx context.Context, s *ostor.Server, handler http.Handler) (err error) {
	client := &http.Client{Transport: inprocess.Transport{Handler: handler, RemoteAddr: "127.0.0.1:0", Stream: true}}
	root := migrate.Keys{AccessKey: cmp.Or(i.options.Drive.AccessKey, DefaultKey), SecretKey: i.options.Drive.SecretKey}
	r := &run{Import: i, from: migrate.DriveStore(i.drive, root),
		to: migrate.LocalStore(client.Transport.RoundTrip, i.options.Region,
			migrate.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey}),
		server: endpoint.Local(client, i.options.Region,
			aws.Credentials{AccessKeyID: s.AccessKey, SecretAccessKey: s.SecretKey})}
	if r.report, err = i.newReport(); err != nil {
		return err
	}
	defer r.report.close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	r.watch = i.startWatch(stop)
	defer r.watch.stop()
	switch err = r.finish(ctx); {
	case err == nil:
		return nil
	case errors.Is(context.Cause(ctx), fault.Exists): // of the watch
		return context.Cause(ctx)
	case ctx.Err() != nil:
		i.options.Log.Info("the import was stopped, and continues at the next start")
		return ErrStopped
	}
	return err
}

// ErrStopped says that the context of Fill has ended.
var ErrStopped = errors.New("the import was stopped")

func (r *run) finish(ctx context.Context) error {
	log := r.options.Log
	log.Info("importing the drive of MinIO", logkey.File, r.drive.Dir, "format", r.drive.Format)
	if !r.notes.Copied {
		if err := r.copy(ctx); err != nil {
			return err
		}
	}
	m := r.migration(maxWorkers)
	m.Found = func(f migrate.Finding) {
		if f.What != migrate.NotCopied { // the copy has named these
			r.report.add(f)
		}
	}
	if err := m.Configure(ctx); err != nil {
		return err
	}
	if err := usermove.CopyQuotas(ctx, m, r.drive, r.server.As(r.server.Keys)); err != nil {
		return err
	}
	if err := r.report.sync(); err != nil {
		return err
	}
	if err := os.Remove(r.file(daemon.UnfinishedFile)); err != nil {
		return err
	}
	if err := fsbackend.SyncHostDir(r.file(daemon.ImportDir)); err != nil {
		return err
	}
	log.Info("the import is complete", "report", r.file(reportFile))
	return nil
}

// copy brings users and objects into the store. It looks at all metadata first, so that most
// reasons to stop show before the long part.
func (r *run) copy(ctx context.Context) error {
	m := r.migration(8)
	if r.options.Skip {
		m.Found = nil // the copy names them
	}
	r.watch.follow(m, nil)
	survey, err := m.Survey(ctx, false)
	if err != nil {
		return err
	}
	r.options.Log.Info("found on the drive", "buckets", survey.Buckets, "versions", survey.Versions,
		"size", parse.FormatTotal(survey.Bytes))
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
	if r.options.Move { // there is no second try
		if err := r.checkStopped(ctx); err != nil {
			return err
		}
		r.notes.Moved = true
		if err := r.save(); err != nil {
			return err
		}
	}
	r.isEmpty, m = false, r.migration(workers)
	r.watch.follow(m, &survey)
	copied, err := m.Import(ctx, migrate.Import{Skip: r.options.Skip, Move: r.options.Move})
	if r.watch.follow(nil, nil); err != nil {
		return err
	}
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
	if lacking += copied.Failed; lacking > 0 {
		r.options.Log.Warn("serving without what cannot be imported", logkey.Count, lacking,
			"report", r.file(reportFile))
	}
	r.notes.Copied = true
	return r.save()
}

func (r *run) migration(workers int) *migrate.Migration {
	return &migrate.Migration{From: r.from, To: r.to, Workers: workers, NoKMS: r.options.NoKMS,
		State: r.file(progressFile), Found: r.report.add}
}

// copyUsers returns how many users, groups and service accounts cannot be imported.
func (r *run) copyUsers(ctx context.Context) (lacking int64, err error) {
	export, err := usermove.OfDrive(ctx, r.drive)
	if miniodrive.IsUnreadable(err) {
		r.report.add(migrate.Finding{What: "all users", Reason: err.Error()})
		return 1, nil
	}
	if err != nil || export == nil {
		return 0, err
	}
	moved, err := usermove.Run(ctx, r.migration(1), usermove.Options{Ostor: r.server, Keys: r.server.Keys,
		Export: export, Update: true, Note: func(string) {}})
	if err != nil {
		return 0, err
	}
	for _, n := range moved.Report.Notes {
		r.report.add(migrate.Finding{What: n.Subject, Reason: n.Text})
	}
	return int64(moved.Failed), nil
}

func (r *run) checkComplete(lacking int64) error {
	if lacking == 0 || r.options.Skip {
		return nil
	}
	return fault.New(fault.Precondition, "%s of %s cannot be imported, so nothing is served. The lines above say why, "+
		"and ostor migrate %s --dry-run lists all objects. Mend the causes and start again, or serve the rest with "+
		"--import-skip (OSTOR_IMPORT_SKIP=true)", parse.FormatCount(int(lacking), "item"), r.drive.Dir,
		cli.Quote(r.drive.Dir))
}

// checkStopped returns an error if a MinIO has shown itself since the import began.
func (r *run) checkStopped(ctx context.Context) error {
	if doubt := r.drive.Doubt(); doubt > 0 {
		r.options.Log.Info("waiting to see that no MinIO uses the drive", logkey.Duration, doubt.Round(1e9))
		if err := pause.For(ctx, doubt); err != nil {
			return err
		}
	}
	if err := r.drive.CheckUnchanged(r.notes.LastWrite); err != nil {
		return err
	}
	return r.drive.CheckStopped()
}

// What the store needs besides the bytes of the objects (docs/benchmarks.md, "Space").
const (
	baseBytes    = 128 << 20 // logs and reserves
	nameBytes    = 1 << 10
	versionBytes = nameBytes + 2<<10 // with the rest of its last block
)

// checkSpace returns how many keys may be copied at the same time.
func (r *run) checkSpace(s *migrate.Survey) (workers int, err error) {
	if r.options.Move && s.Linked != "" {
		return 0, fault.New(fault.Invalid, "--import-move cannot delete %s, because a symbolic link leads to it",
			escape.Line(s.Linked))
	}
	available, size, err := daemon.ReadSpace(r.Store)
	if err != nil || size == 0 {
		return maxWorkers, err
	}
	used, err := bytesBelow(r.Store)
	if err != nil {
		return 0, err
	}
	free, withOverhead := int64(available), func(bytes int64) int64 { return bytes + bytes/100 }
	need := withOverhead(s.Bytes) + s.Versions*versionBytes + baseBytes - used
	advice := ", or let ostor delete each object from the drive once its copy is verified: --import-move " +
		"(OSTOR_IMPORT_MOVE=true). MinIO cannot use the drive after that"
	if r.options.Move {
		growth := max(s.Bytes-s.Stored, 0) + s.Bytes/100 // ostor does not compress
		if r.drive.Format == miniodrive.FS {             // otherwise each key frees a directory too
			growth += s.Versions * nameBytes
		}
		need, advice = withOverhead(s.Largest)+growth+max(baseBytes-used, 0), ""
	}
	if need > free {
		return 0, fault.New(fault.NoSpace, "the import needs %s in %s, which has %s free: make room%s",
			parse.FormatTotal(need), r.drive.Dir, parse.FormatTotal(free), advice)
	}
	if r.options.Move {
		return int(min(1+(free-need)/(withOverhead(s.Largest)+1), maxWorkers)), nil
	}
	return maxWorkers, nil
}

// bytesBelow returns the space that the files of a store take.
func bytesBelow(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			var st fs.FileInfo
			if st, err = e.Info(); err == nil {
				bytes += st.Sys().(*syscall.Stat_t).Blocks * 512
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // the store is running
			return nil
		}
		return err
	})
	return bytes, err
}

// maxLogged is how many findings also go to the log.
const maxLogged = 50

// report has what is different from MinIO.
type report struct {
	*Import
	mu    sync.Mutex
	file  *os.File
	lines *bufio.Writer
	count int
}

// newReport begins the report again while objects are missing, because each run names these.
func (i *Import) newReport() (*report, error) {
	flags := os.O_WRONLY | os.O_CREATE | os.O_APPEND
	if !i.notes.Copied {
		flags |= os.O_TRUNC
	}
	f, err := os.OpenFile(i.file(reportFile), flags, 0o600)
	if err != nil {
		return nil, err
	}
	return &report{Import: i, file: f, lines: bufio.NewWriter(f)}, nil
}

func (r *report) add(f migrate.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, _ = fmt.Fprintln(r.lines, f) // sync returns the error
	if r.count++; r.count <= maxLogged {
		r.options.Log.Warn("different from MinIO", "finding", f.String())
	} else if r.count == maxLogged+1 {
		r.options.Log.Warn("further findings are not logged")
	}
}

func (r *report) sync() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.lines.Flush(); err != nil {
		return err
	}
	return r.file.Sync()
}

func (r *report) close() {
	_ = r.sync() // it matters only for an import that succeeds
	_ = r.file.Close()
}
