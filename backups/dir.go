package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
	"ostor/nameserver"
)

const (
	timeLayout    = "2006-01-02T15-04-05Z" // of directories: some file systems allow no colons
	volumeName    = "volume"
	lockName      = "lock"
	unfinished    = "unfinished"
	replacedKeys  = "replaced-keys"
	allSuffix     = ".all"
	changesSuffix = ".changes"
)

// Point is a point in time.
type Point struct {
	Time  time.Time
	Files []File // ascending by name server
	// Volume is the volume's descriptor; nil when the point does not have all name servers.
	Volume *discovery.Volume
	// Newer says which file a newer ostor wrote; nil when there is none. Such a point cannot be
	// restored by this program, and must stay.
	Newer error

	dir string
}

// Bytes returns the size of all files.
func (p *Point) Bytes() (n int64) {
	for _, f := range p.Files {
		n += f.Bytes
	}
	return n
}

// File is the backup of one name server.
type File struct {
	nameserver.BackupHeader
	Bytes int64
	Path  string
	Err   error // why it cannot be read

	time time.Time // of its point
	read bool      // readChains has checked all its bytes
}

// Dir is a directory of backups.
type Dir struct {
	path   string
	points []Point // ascending by time
	byID   map[nameserver.BackupID]*File
}

// Open reads which backups a directory has.
func Open(path string) (*Dir, error) {
	d := &Dir{path: path}
	all, err := listPoints(path)
	if err != nil {
		return nil, err
	}
	for name, t := range all {
		p, err := readPoint(filepath.Join(path, name), t)
		if err != nil {
			return nil, err
		}
		d.points = append(d.points, p)
	}
	d.index()
	return d, nil
}

// IsEmpty reports whether a directory has no backups. Unlike Open, it reads none of them.
func IsEmpty(path string) (bool, error) {
	all, err := listPoints(path)
	return len(all) == 0, err
}

// listPoints returns the names of the directories of all points in time, and these times.
func listPoints(path string) (map[string]time.Time, error) {
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "there is no directory %s: is its file system mounted? "+
			"Make the directory before the first backup", path)
	}
	if err != nil {
		return nil, fmt.Errorf("backups: %w", err)
	}
	all := map[string]time.Time{}
	for _, e := range entries {
		if t, err := time.Parse(timeLayout, e.Name()); err == nil {
			all[e.Name()] = t
		}
	}
	return all, nil
}

func (d *Dir) index() {
	slices.SortFunc(d.points, func(a, b Point) int { return a.Time.Compare(b.Time) })
	d.byID = make(map[nameserver.BackupID]*File)
	for i := range d.points {
		for j := range d.points[i].Files {
			if f := &d.points[i].Files[j]; f.Err == nil && f.ID != (nameserver.BackupID{}) {
				d.byID[f.ID] = f
			}
		}
	}
}

func readPoint(dir string, t time.Time) (p Point, err error) {
	p = Point{Time: t, dir: dir}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return p, fmt.Errorf("backups: %w", err)
	}
	for _, e := range entries {
		if name := e.Name(); strings.HasSuffix(name, allSuffix) || strings.HasSuffix(name, changesSuffix) {
			f := readFile(filepath.Join(dir, name), t)
			if fault.IsNewer(f.Err) {
				p.Newer = f.Err
			}
			p.Files = append(p.Files, f)
		}
	}
	b, err := parse.ReadFile(filepath.Join(dir, volumeName), parse.StateLimit)
	if err == nil {
		if v, err := discovery.DecodeVolume(b); err == nil { // otherwise the point is not complete
			p.Volume = &v
		} else if fault.IsNewer(err) {
			p.Newer = fmt.Errorf("%s: %w", filepath.Join(dir, volumeName), err)
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return p, fmt.Errorf("backups: %w", err)
	}
	p.noteMissing()
	return p, nil
}

// noteMissing adds a damaged file for each name server whose file was removed.
func (p *Point) noteMissing() {
	if p.Volume == nil {
		return
	}
	for _, id := range p.Volume.Names {
		if p.file(id) != nil {
			continue
		}
		f := File{Path: filepath.Join(p.dir, id.String()), time: p.Time}
		f.Service = id
		f.Err = fault.New(fault.Corrupt, "%s has no file of name server %s any more", p.dir, id)
		p.Files = append(p.Files, f)
		slices.SortFunc(p.Files, func(a, b File) int { return cmp.Compare(a.Service, b.Service) })
	}
}

// readFile reads the header of a backup, and looks whether its end is there. The id of the name
// server is in the name too, for a file that cannot be read.
func readFile(path string, t time.Time) File {
	f := File{Path: path, time: t}
	name, _, _ := strings.Cut(filepath.Base(path), ".")
	n, err := cluster.ParseID(name)
	if err == nil {
		f.Err = f.readHeader()
	} else {
		f.Err = err
	}
	if f.Err == nil && uint64(f.Service) != n {
		f.Err = fault.New(fault.Corrupt, "%s is the backup of name server %s", path, f.Service)
	}
	f.Service = cluster.ServiceID(n)
	return f
}

func (f *File) readHeader() (err error) {
	r, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer r.Close()
	f.BackupHeader, err = nameserver.ReadBackupHeader(r)
	if err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	f.Bytes, err = r.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if !nameserver.HasBackupEnd(r, f.Bytes) {
		return fault.New(fault.Corrupt, "%s is incomplete: its end is missing", f.Path)
	}
	return nil
}

// Points returns all points in time, the oldest first.
func (d *Dir) Points() []Point { return d.points }

// newer returns an error if a newer ostor has made a point in time.
func (d *Dir) newer() error {
	for i := range d.points {
		if err := d.points[i].Newer; err != nil {
			return err
		}
	}
	return nil
}

// chain returns the files that are necessary to restore f: one with everything, and the changes up
// to f.
func (d *Dir) chain(f *File) ([]*File, error) {
	var files []*File
	for {
		if f.Err != nil {
			return nil, f.Err
		}
		files = append(files, f)
		if f.Base == (nameserver.BackupID{}) {
			slices.Reverse(files)
			return files, nil
		}
		base := d.byID[f.Base]
		if base == nil || !base.time.Before(f.time) {
			if before := d.newest(f.Service, f.time.Add(-1)); before != nil && fault.IsNewer(before.Err) {
				return nil, before.Err
			}
			return nil, fault.New(fault.Corrupt, "%s needs an earlier backup, which is missing or damaged", f.Path)
		}
		f = base
	}
}

// newest returns the newest backup of a name server up to a time, or nil.
func (d *Dir) newest(id cluster.ServiceID, at time.Time) *File {
	for i := range slices.Backward(d.points) {
		if p := &d.points[i]; !p.Time.After(at) {
			if f := p.file(id); f != nil {
				return f
			}
		}
	}
	return nil
}

func (p *Point) file(id cluster.ServiceID) *File {
	at, found := slices.BinarySearchFunc(p.Files, id,
		func(f File, id cluster.ServiceID) int { return cmp.Compare(f.Service, id) })
	if !found {
		return nil
	}
	return &p.Files[at]
}

// lock returns fault.Busy when another process holds a lock that excludes this one.
func lock(path string, how int) (unlock func(), err error) {
	name := filepath.Join(path, lockName)
	open := fsbackend.OpenHostFile
	if how == syscall.LOCK_SH {
		open = os.Open // the directory may be read-only
	}
	f, err := open(name)
	if errors.Is(err, fs.ErrNotExist) { // a copy of the directory
		return func() {}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("backups: %w", err)
	}
	err = syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = fault.New(fault.Busy, "another backup or restore works with %s: wait until it has ended", path)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return func() { _ = f.Close() }, nil
}

// prune removes the points in time before a limit that no other one needs. To go back to the limit,
// one needs the newest backup before it. So that stays, too. period is the time since the
// limit.
func (d *Dir) prune(ctx context.Context, limit time.Time, period time.Duration) (removed int, err error) {
	// When there was no backup for very long, the clock is probably wrong. Then all history would
	// be lost. So it stays until the later backups cover the whole time.
	at, _ := slices.BinarySearchFunc(d.points, limit, func(p Point, t time.Time) int { return p.Time.Compare(t) })
	if at > 0 && at < len(d.points) && d.points[at].Time.Sub(d.points[at-1].Time) >= 2*period {
		return 0, nil
	}
	var needed map[string]bool
	obsolete := func(p Point) bool { return p.Time.Before(limit) && !needed[p.dir] }
	for damaged := true; damaged; { // each round but the last one marks a file
		var fallbacks []*File
		needed, fallbacks = d.needed(limit)
		if !slices.ContainsFunc(d.points, obsolete) {
			return 0, nil
		}
		damaged = d.readChains(ctx, fallbacks) != nil
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	gone := filepath.Join(d.path, unfinished)
	if err := os.RemoveAll(gone); err != nil {
		return 0, fmt.Errorf("backups: %w", err)
	}
	for _, p := range d.points {
		if obsolete(p) {
			// After an interruption, the rest must not look like a point in time.
			err := os.Rename(p.dir, gone)
			if err == nil {
				err = os.RemoveAll(gone)
			}
			if err != nil {
				return removed, fmt.Errorf("backups: remove an old backup: %w", err)
			}
			removed++
		}
	}
	d.points = slices.DeleteFunc(d.points, obsolete)
	d.index()
	return removed, fsbackend.SyncHostDir(d.path)
}

// needed returns the directories that must stay. fallbacks are the newest usable backups before
// the limit, which take the place of all older ones.
func (d *Dir) needed(limit time.Time) (needed map[string]bool, fallbacks []*File) {
	needed = make(map[string]bool)
	complete := false                        // a complete point before the limit was seen
	seen := make(map[cluster.ServiceID]bool) // name servers with a usable backup before the limit
	for i := range slices.Backward(d.points) {
		p := &d.points[i]
		old := p.Time.Before(limit)
		whole := p.Volume != nil && d.usable(p) == nil
		for j := range p.Files {
			f := &p.Files[j]
			chain, err := d.chain(f)
			isFallback := old && (whole && !complete || err == nil && !seen[f.Service])
			if isFallback {
				fallbacks = append(fallbacks, f)
				seen[f.Service] = true
			}
			// Until a complete fallback is seen, an unreadable file may be the last good one.
			needed[p.dir] = needed[p.dir] || err != nil && !complete
			if !old || isFallback {
				for _, part := range chain {
					needed[filepath.Dir(part.Path)] = true
				}
			}
		}
		complete = complete || old && whole
	}
	return needed, fallbacks
}
