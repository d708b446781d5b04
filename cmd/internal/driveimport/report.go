package driveimport

import (
	"bufio"
	"fmt"
	"log/slog"
	"os"

	"ostor/migrate"
)

// maxLogged is how many findings also go to the log.
const maxLogged = 50

// report has what is different from MinIO. It needs no lock: one migration runs at a time, and it
// reports one finding at a time.
type report struct {
	log   *slog.Logger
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
	return &report{log: i.options.Log, file: f, lines: bufio.NewWriter(f)}, nil
}

func (r *report) add(f migrate.Finding) {
	_, _ = fmt.Fprintln(r.lines, f) // sync returns the error
	if r.count++; r.count <= maxLogged {
		r.log.Warn("different from MinIO", "finding", f.String())
	} else if r.count == maxLogged+1 {
		r.log.Warn("further findings are not logged")
	}
}

func (r *report) sync() error {
	if err := r.lines.Flush(); err != nil {
		return err
	}
	return r.file.Sync()
}

func (r *report) close() {
	_ = r.sync() // it matters only for an import that succeeds
	_ = r.file.Close()
}
