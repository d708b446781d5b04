// Package inspect shows and verifies the files of a store: logs, trees, pools, manifests, claims
// and control files.
//
// It only reads, takes no lease, and needs no running service. It bypasses the page cache, and
// never prints a secret. Given the whole directory of a service, a check also reads the log and the
// tree together, as a start does. What a newer ostor wrote is reported as such, not as damage.
//
// walk.go finds the kind of each file, file_*.go decode the kinds, and service.go checks the files
// of a service against each other. The package starts no goroutines. Its only lock guards the
// buffer of one open file.
package inspect

import (
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"syscall"

	"ostor/internal/base/hostdisk"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Options say what Run does.
type Options struct {
	Check bool // verify, and print only findings; otherwise print the content
	JSON  bool // print one JSON object a line
	// Limit is the largest number of lines to print for one file; 0 means no limit. It applies only
	// if the field Check is false.
	Limit int
	Began func(path string) // called for each file and each service; may be nil
}

// Summary counts what Run has found.
type Summary struct {
	Files   int
	Items   int // headers, records, pages and blocks that were verified
	Damages int // locations that are damaged
	Newer   int // the number of locations with data that a newer ostor wrote
	Notes   int
}

// Run inspects files and directories, and writes a line to w for each fact or finding. It returns
// no error for damage: use [Summary.Err] for that.
func Run(ctx context.Context, w io.Writer, paths []string, o Options) (Summary, error) {
	r := newReport(w, o)
	in := &inspector{ctx: ctx, report: r, services: make(map[string]*service)}
	for _, p := range paths {
		if err := in.path(p); err != nil {
			_ = r.flush()
			return r.Summary, err
		}
	}
	if o.Check {
		r.summary()
	}
	return r.Summary, r.flush()
}

// Err returns fault.Corrupt if there is damage, and fault.NotSupported for data of a newer ostor.
func (s Summary) Err() error {
	if s.Damages > 0 {
		return fault.New(fault.Corrupt, "%s", parse.FormatCount(s.Damages, "damaged place"))
	}
	if s.Newer > 0 {
		return fault.Wrap(fault.NotSupported, fault.ErrNewer, "cannot read %s", parse.FormatCount(s.Newer, "place"))
	}
	return nil
}

// BytesRead returns how many bytes all inspections of this process have read.
func BytesRead() int64 { return inspectedBytes.Load() }

// Allocated returns how much space files and directories take. It is an estimate: what cannot be
// read counts as nothing.
func Allocated(paths []string) (bytes int64) {
	for _, p := range paths {
		_ = filepath.WalkDir(p, func(_ string, d fs.DirEntry, _ error) error {
			if d == nil || !d.Type().IsRegular() {
				return nil
			}
			if info, err := d.Info(); err == nil {
				if st, ok := info.Sys().(*syscall.Stat_t); ok {
					// Count the smaller of the file's size and its allocated space, so that neither
					// holes nor space beyond the end count.
					bytes += min(info.Size(), hostdisk.Allocated(st.Blocks))
				}
			}
			return nil
		})
	}
	return bytes
}
