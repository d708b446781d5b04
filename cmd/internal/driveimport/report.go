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

// maxKnown is how many lines of earlier runs are remembered to avoid duplicates. Further lines may
// appear twice in the report.
const maxKnown = 10_000

// report writes the file that lists where the imported store differs from what MinIO served. It
// needs no lock: one migration runs at a time, and it reports one finding at a time.
type report struct {
	log   *slog.Logger
	file  *os.File
	lines *bufio.Writer
	// The field "earlier" is the open file at the path earlierFile. The file keeps the findings
	// that a later run of the import would not make again.
	earlier *os.File
	known   map[string]bool // the first maxKnown lines of earlierFile
	err     error           // the first error in reading or writing earlierFile
	counts  map[string]int  // findings by kind: migrate.NotCopied, migrate.LeftBehind, or "" for others
}

// newReport opens the report. While the copy is unfinished, it starts the report afresh, because
// each run reports anew the objects that it cannot copy.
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
	// All that the scanner reads also goes to the report. Its first lines are remembered as known.
	first := bufio.NewScanner(io.TeeReader(r.earlier, r.lines))
	for len(r.known) < maxKnown && first.Scan() {
		r.known[first.Text()] = true
	}
	// Copy what the scanner has left unread, also if the scanner has failed.
	_, err := io.Copy(r.lines, r.earlier)
	return err
}

// write adds a finding to the report, but does not log it.
func (r *report) write(f migrate.Finding) {
	if !r.known[f.String()] {
		// The buffered writer keeps an error, and report.sync returns it.
		_, _ = fmt.Fprintln(r.lines, f)
	}
}

// add writes a finding to the report and counts it. It also logs the first maxLogged findings of
// each kind.
func (r *report) add(f migrate.Finding) {
	r.write(f)
	// There are three kinds: not copied, left behind, and "" for all other findings.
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

// addForGood is like add, but also saves the finding in earlierFile. A later run skips the objects
// that are already copied, and so would not make the finding again. Objects that were not copied
// need no saving, because each run tries them again.
func (r *report) addForGood(f migrate.Finding) {
	r.add(f)
	if f.What != migrate.NotCopied && !r.known[f.String()] && r.err == nil {
		_, r.err = fmt.Fprintln(r.earlier, f)
	}
}

// sync makes the report durable. It also returns the error of any earlier write.
func (r *report) sync() error {
	if err := errors.Join(r.err, r.lines.Flush()); err != nil {
		return err
	}
	return r.file.Sync()
}

func (r *report) close() {
	_ = r.sync() // An import that succeeds has already synced the report, and checked the error.
	_ = r.file.Close()
	_ = r.earlier.Close()
}
