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
	// timeLayout formats the name of a point's directory. Some file systems allow no colons.
	timeLayout    = "2006-01-02T15-04-05Z"
	volumeName    = "volume"
	lockName      = "lock"
	unfinished    = "unfinished"
	replacedKeys  = "replaced-keys"
	allSuffix     = ".all"
	changesSuffix = ".changes"
)

// Point is a point in time: the backups of the name servers that one run has made.
type Point struct {
	Time  time.Time
	Files []File // sorted by the id of the name server
	// Volume is the volume's descriptor; nil when the point does not have all name servers.
	Volume *discovery.Volume
	// Newer is an error that names a file which a newer ostor wrote, or nil if there is none. This
	// program cannot restore such a point, and must not remove it.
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
	Err   error // why the file cannot be used; nil if no damage is known

	time time.Time // the time of the point that this file belongs to
	read bool      // true once readChains has verified all bytes of the file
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

// listPoints returns the time of each point in time, by the name of its directory.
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

// index sorts the points by time, and rebuilds byID from the files without known damage.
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

// readPoint reads the headers of the files in the directory of a point in time, and its descriptor.
// A damaged file is no error: it gets a File with Err set.
func readPoint(dir string, t time.Time) (p Point, err error) {
	p = Point{Time: t, dir: dir}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return p, fmt.Errorf("backups: %w", err)
	}
	for _, e := range entries {
		// Read the header of each full backup and of each backup of changes. If a newer ostor wrote
		// one of them, record that in the field Newer.
		if name := e.Name(); strings.HasSuffix(name, allSuffix) || strings.HasSuffix(name, changesSuffix) {
			f := readFile(filepath.Join(dir, name), t)
			if fault.IsNewer(f.Err) {
				p.Newer = f.Err
			}
			p.Files = append(p.Files, f)
		}
	}

	// A point whose descriptor is missing or damaged counts as incomplete, and Volume stays nil.
	b, err := parse.ReadFile(filepath.Join(dir, volumeName), parse.StateLimit)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return p, fmt.Errorf("backups: %w", err)
	}
	if err == nil {
		v, err := discovery.DecodeVolume(b)
		if err == nil {
			p.Volume = &v
		} else if fault.IsNewer(err) {
			p.Newer = fmt.Errorf("%s: %w", filepath.Join(dir, volumeName), err)
		}
	}
	// Add a damaged File for each name server that is in the descriptor, but has no file.
	p.noteMissing()
	return p, nil
}

// noteMissing adds a File with Err set to p for each name server that is in the descriptor but has
// no file.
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

// readFile reads the header of a backup, and checks that the file is not truncated. It takes the id
// of the name server from the file's name, so that the id is known even if the file cannot be read.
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

// readHeader fills in the header and the size of f from its file. It returns fault.Corrupt if the
// file is truncated.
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

// chain returns the files that a restore of f needs, the oldest first: a full backup, followed by
// the changes up to f.
func (d *Dir) chain(f *File) ([]*File, error) {
	var files []*File
	for {
		if f.Err != nil {
			return nil, f.Err
		}
		files = append(files, f)
		// A file without a base is a full backup, and so the start of the chain.
		if f.Base == (nameserver.BackupID{}) {
			slices.Reverse(files)
			return files, nil
		}
		base := d.byID[f.Base]
		if base == nil || !base.time.Before(f.time) {
			// The base may only seem to be missing, because a newer ostor wrote it and its id
			// cannot be read. If the last backup before f is such a file, report that instead of
			// damage.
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

// file returns the backup of a name server in this point, or nil.
func (p *Point) file(id cluster.ServiceID) *File {
	at, found := slices.BinarySearchFunc(p.Files, id,
		func(f File, id cluster.ServiceID) int { return cmp.Compare(f.Service, id) })
	if !found {
		return nil
	}
	return &p.Files[at]
}

// lock takes the lock of a directory of backups without waiting. how is syscall.LOCK_SH or
// syscall.LOCK_EX. It returns fault.Busy if another process holds a conflicting lock.
func lock(path string, how int) (unlock func(), err error) {
	name := filepath.Join(path, lockName)
	open := fsbackend.OpenHostFile
	if how == syscall.LOCK_SH {
		open = os.Open // Do not create the file, because the directory may be read-only.
	}
	f, err := open(name)
	// A copy of the directory may lack the lock file. Go on without a lock then.
	if errors.Is(err, fs.ErrNotExist) {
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

// prune removes the points in time that are older than limit and that no remaining point needs. The
// newest backup before the limit stays too, because a restore to the time of the limit needs it.
// period is the time from the limit until now.
func (d *Dir) prune(ctx context.Context, limit time.Time, period time.Duration) (removed int, err error) {
	// A very long gap between the backups on both sides of the limit probably means that the clock
	// is wrong, and pruning would then delete the whole history. So remove nothing until the
	// backups after the gap cover the whole period.
	at, _ := slices.BinarySearchFunc(d.points, limit, func(p Point, t time.Time) int { return p.Time.Compare(t) })
	if at > 0 && at < len(d.points) {
		gap := d.points[at].Time.Sub(d.points[at-1].Time)
		if gap >= 2*period {
			return 0, nil
		}
	}

	// Verify the backups that will replace the removed ones. If one is damaged, choose again
	// without it. The loop ends, because each round but the last marks a file as damaged.
	var needed map[string]bool
	obsolete := func(p Point) bool { return p.Time.Before(limit) && !needed[p.dir] }
	for damaged := true; damaged; {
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

	// Remove the obsolete points. Each one is first renamed to the path in the variable "gone", so
	// clear what an interrupted run has left there.
	gone := filepath.Join(d.path, unfinished)
	if err := os.RemoveAll(gone); err != nil {
		return 0, fmt.Errorf("backups: %w", err)
	}
	for _, p := range d.points {
		if obsolete(p) {
			// Rename first, so that an interrupted removal leaves nothing that looks like a point
			// in time.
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

// needed returns the directories of the points in time that must stay when those before limit are
// pruned. It also returns the fallbacks, which are the newest usable backups before the limit, and
// take the place of all older ones. There are fallbacks of two kinds: all files of the newest
// complete point, and the newest usable file of each name server.
func (d *Dir) needed(limit time.Time) (needed map[string]bool, fallbacks []*File) {
	needed = make(map[string]bool)
	foundComplete := false                          // whether a complete point before the limit was seen
	hasFallback := make(map[cluster.ServiceID]bool) // name servers with a usable backup before the limit
	for i := range slices.Backward(d.points) {
		p := &d.points[i]
		isOld := p.Time.Before(limit)
		isComplete := p.Volume != nil && d.usable(p) == nil
		isNewestComplete := isOld && isComplete && !foundComplete
		for j := range p.Files {
			f := &p.Files[j]
			chain, err := d.chain(f)
			isNewestOfServer := isOld && err == nil && !hasFallback[f.Service]
			isFallback := isNewestComplete || isNewestOfServer
			if isFallback {
				fallbacks = append(fallbacks, f)
				hasFallback[f.Service] = true
			}
			// Keep an unreadable file, unless a newer complete point was already chosen as the
			// fallback. The error may be temporary, and the file may be the last good backup.
			if err != nil && !foundComplete {
				needed[p.dir] = true
			}
			// A backup that stays needs all files on which it builds.
			if !isOld || isFallback {
				for _, part := range chain {
					needed[filepath.Dir(part.Path)] = true
				}
			}
		}
		if isNewestComplete {
			foundComplete = true
		}
	}
	return needed, fallbacks
}
