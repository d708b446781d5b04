package driveimport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"ostor/migrate"
)

// maxLogged is how many findings of a kind also go to the log.
const maxLogged = 50

// maxKnown is how many lines of earlier runs are remembered. Later ones may appear twice.
const maxKnown = 10_000

// report has what is different from MinIO. It needs no lock: one migration runs at a time, and it
// reports one finding at a time.
type report struct {
	log     *slog.Logger
	file    *os.File
	lines   *bufio.Writer
	earlier *os.File        // the lines that the next run might not find again
	known   map[string]bool // the first lines of earlier
	err     error           // of earlier
	counts  map[string]int  // by migrate.NotCopied, migrate.LeftBehind, and "" for all others
}

// newReport begins the report again while objects are missing, because each run names these.
func (i *Import) newReport() (*report, error) {
	earlier, err := os.OpenFile(i.file(earlierFile), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	flags := os.O_WRONLY | os.O_CREATE | os.O_APPEND
	if !i.notes.Copied {
		flags |= os.O_TRUNC
	}
	f, err := os.OpenFile(i.file(reportFile), flags, 0o600)
	if err != nil {
		return nil, errors.Join(err, earlier.Close())
	}
	r := &report{log: i.options.Log, file: f, lines: bufio.NewWriter(f), earlier: earlier, known: map[string]bool{},
		counts: map[string]int{}}
	if !i.notes.Copied {
		r.err = r.repeatEarlier()
	}
	return r, nil
}

// repeatEarlier begins the report with the lines of earlier runs.
func (r *report) repeatEarlier() error {
	first := bufio.NewScanner(io.TeeReader(r.earlier, r.lines))
	for len(r.known) < maxKnown && first.Scan() {
		r.known[first.Text()] = true
	}
	_, err := io.Copy(r.lines, r.earlier) // what the scanner has not read, also after its error
	return err
}

// write is add without the log.
func (r *report) write(f migrate.Finding) {
	if !r.known[f.String()] {
		_, _ = fmt.Fprintln(r.lines, f) // sync returns the error
	}
}

func (r *report) add(f migrate.Finding) {
	r.write(f)
	kind := f.What
	if kind != migrate.NotCopied && kind != migrate.LeftBehind {
		kind = ""
	}
	r.counts[kind]++
	if r.counts[kind] <= maxLogged {
		r.log.Warn("different from MinIO", "finding", f.String())
	} else if r.counts[kind] == maxLogged+1 {
		r.log.Warn("further findings of this kind are not logged")
	}
}

// addForGood is add for the copy, which does not look again at the objects that it has copied.
func (r *report) addForGood(f migrate.Finding) {
	r.add(f)
	if f.What != migrate.NotCopied && !r.known[f.String()] && r.err == nil {
		_, r.err = fmt.Fprintln(r.earlier, f)
	}
}

func (r *report) sync() error {
	if err := errors.Join(r.err, r.lines.Flush()); err != nil {
		return err
	}
	return r.file.Sync()
}

func (r *report) close() {
	_ = r.sync() // it matters only for an import that succeeds
	_ = r.file.Close()
	_ = r.earlier.Close()
}
