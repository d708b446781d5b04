package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/atomicfile"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
	"ostor/nameserver"
)

// Source is the volume that Run backs up.
type Source struct {
	// Volume returns the newest descriptor.
	Volume func() (discovery.Volume, error)
	// Backup writes a backup of a name server, as nameserver.Server.BackupSince does. It is called
	// for all name servers at the same time.
	Backup func(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error
	// Keys has the files of the cluster's keys.
	Keys map[string][]byte
	Now  func() time.Time // nil = time.Now
}

// Report says what a run has done.
type Report struct {
	Point   Point
	Failed  map[cluster.ServiceID]error
	Removed int // old points in time
	// Clock says that the time of the point is wrong, because the clock of this host is or was.
	Clock error
}

const (
	// everythingAfter is a week. One hour is for the schedule, which is not exact.
	everythingAfter = 7*24*time.Hour - time.Hour
	// mostMoves is how often a run begins again because names have moved to another name server.
	mostMoves = 3
)

// Run makes a point in time in the directory path, and removes older points than keepSince that no
// other one needs. A zero keepSince keeps all. progress gets the number of bytes that were written.
//
// One name server that fails does not stop the others: see Report.Failed. After an error there is
// no new point in time. It returns fault.Busy while another run works.
func Run(ctx context.Context, path string, src Source, keepSince time.Time, progress func(int)) (r Report, err error) {
	defer func() { err = explain(path, err) }()
	if src.Now == nil {
		src.Now = time.Now
	}
	if _, err := Open(path); err != nil {
		return r, err
	}
	unlock, err := lock(path, syscall.LOCK_EX)
	if err != nil {
		return r, err
	}
	defer unlock()
	d, err := Open(path) // again: another run may have ended
	if err != nil {
		return r, err
	}
	if err := d.newer(); err != nil { // nobody can tell which other backups that one needs
		return r, fmt.Errorf("%w, or use another directory for backups", err)
	}
	clock := d.checkClock(src.Now())
	r, full, err := d.addStable(ctx, src, progress)
	if keep := src.Now().Sub(keepSince); !keepSince.IsZero() && (err == nil || full) {
		removed, perr := d.prune(ctx, keepSince, keep)
		if full && removed > 0 && perr == nil { // there is space now
			r, _, err = d.addStable(ctx, src, progress)
		}
		r.Removed = removed
		err = cmp.Or(err, perr)
	}
	if err == nil {
		err = checkPresent(path, &r.Point, src.Keys)
	}
	r.Clock = clock
	return r, err
}

// addStable makes a point in time while no names move to other name servers, if that is possible.
// full reports that the file system is full.
func (d *Dir) addStable(ctx context.Context, src Source, progress func(int)) (r Report, full bool, err error) {
	if err := d.saveKeys(src.Keys, src.Now()); err != nil {
		return r, isFull(err), fmt.Errorf("backups: save the cluster's keys: %w", err)
	}
	for try := range mostMoves {
		r, err = d.add(ctx, src, try == mostMoves-1, progress)
		if errors.Is(err, errUnreadable) { // the damaged files are marked, so this attempt does without them
			r, err = d.add(ctx, src, try == mostMoves-1, progress)
		}
		if err != nil || r.Point.Volume != nil || len(r.Failed) > 0 {
			break
		}
	}
	full = isFull(err)
	for id, ferr := range r.Failed {
		full = full || isFull(ferr)
		r.Failed[id] = explain(d.path, ferr)
	}
	return r, full, err
}

var errUnreadable = errors.New("the new backup cannot be read back")

// add makes one point in time. last says that there will be no other attempt.
func (d *Dir) add(ctx context.Context, src Source, last bool, progress func(int)) (r Report, err error) {
	before, err := src.Volume()
	if err != nil {
		return r, err
	}
	for _, p := range d.points {
		if p.Volume != nil && p.Volume.ID != before.ID {
			return r, fault.New(fault.Invalid, "%s has backups of volume %s, and this is volume %s: use a directory "+
				"for each volume", d.path, p.Volume.ID, before.ID)
		}
	}
	dir := filepath.Join(d.path, unfinished)
	if err := errors.Join(os.RemoveAll(dir), fsbackend.MakeHostDir(dir)); err != nil {
		return r, fmt.Errorf("backups: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // unless it has its final name

	r.Failed = make(map[cluster.ServiceID]error)
	var mu sync.Mutex // guards the next line, and Failed
	var taken time.Time
	var wg sync.WaitGroup
	for _, id := range before.Names {
		wg.Go(func() {
			begun, err := d.addFile(ctx, dir, id, src, progress)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				r.Failed[id] = err
			} else if begun.After(taken) {
				taken = begun
			}
		})
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return r, err
	}
	if len(r.Failed) == len(before.Names) {
		return r, fault.Wrap(fault.KindOf(r.Failed[before.Names[0]]), r.Failed[before.Names[0]],
			"no name server could be backed up")
	}
	damage := d.readUnfinished(ctx, dir, len(before.Names)-len(r.Failed))
	if err := ctx.Err(); err != nil {
		return r, err
	}
	if damage != nil {
		return r, fmt.Errorf("%w: %w", errUnreadable, damage)
	}
	after, err := src.Volume()
	if err == nil && len(r.Failed) == 0 && len(after.Names) == len(before.Names) && after.SameSlots(&before) {
		var lacking map[cluster.ServiceID]error
		lacking, err = d.addVolume(dir, after)
		if last {
			maps.Copy(r.Failed, lacking)
		}
	}
	if err == nil {
		r.Point, err = d.publish(dir, taken)
	}
	return r, err
}

// addVolume completes a point in time with the descriptor, which gives each slot to the file that
// has its names. If there is a slot that no file has, it returns an error for its name server
// instead. That happens when a move ends between the backups of its two name servers.
func (d *Dir) addVolume(dir string, v discovery.Volume) (lacking map[cluster.ServiceID]error, err error) {
	p, err := readPoint(dir, afterAll)
	if err != nil {
		return nil, err
	}
	owners, err := d.owners(p.Files, &v)
	if err == nil {
		err = v.SetOwners(owners)
	}
	if err != nil {
		return nil, err
	}
	if owners.Incomplete.Empty() {
		return nil, atomicfile.Replace(filepath.Join(dir, volumeName), v.Append(nil), 0o600)
	}
	lacking = make(map[cluster.ServiceID]error)
	for _, id := range v.Names {
		slots := v.KeySlotsOf(id)
		slots.KeepAll(&owners.Incomplete)
		if !slots.Empty() {
			lacking[id] = fault.New(fault.Unavailable, "it does not answer for %d of its slots, and no other name "+
				"server does: try again, and if that stays so, run ostor fsck", slots.Len())
		}
	}
	return lacking, nil
}

// publish gives a complete directory its final name: the first free one at or after a time.
func (d *Dir) publish(dir string, taken time.Time) (p Point, err error) {
	if err := fsbackend.InheritOwner(dir); err != nil { // root may run the command for the owner
		return p, fmt.Errorf("backups: %w", err)
	}
	t := taken.UTC().Add(time.Second - 1).Truncate(time.Second)
	if n := len(d.points); n > 0 && !t.After(d.points[n-1].Time) {
		t = d.points[n-1].Time.Add(time.Second)
	}
	to := filepath.Join(d.path, t.Format(timeLayout))
	err = fsbackend.SyncHostDir(dir)
	if err == nil {
		err = os.Rename(dir, to)
	}
	if err == nil {
		err = fsbackend.SyncHostDir(d.path)
	}
	if err != nil {
		return p, fmt.Errorf("backups: %w", err)
	}
	p, err = readPoint(to, t)
	if err == nil {
		d.points = append(d.points, p)
		d.index()
	}
	return p, err
}

// addFile writes the backup of one name server, and verifies it. taken is not before its state.
func (d *Dir) addFile(ctx context.Context, dir string, id cluster.ServiceID, src Source, progress func(int)) (
	taken time.Time, err error) {
	f, err := os.OpenFile(filepath.Join(dir, id.String()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return taken, err
	}
	base := d.base(id, src.Now())
	var written error
	w := writerFunc(func(b []byte) (n int, err error) {
		if taken.IsZero() {
			taken = src.Now()
		}
		progress(len(b))
		n, written = f.Write(b)
		return n, written
	})
	report, err := Verified(w, func(w io.Writer) error { return src.Backup(ctx, id, base, w) })
	err = cmp.Or(written, err) // the name server only knows that nobody reads any more
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return taken, err
	}
	if report.Service != id || report.Base != (nameserver.BackupID{}) && report.Base != base {
		return taken, fault.New(fault.Corrupt, "got the backup of name server %s, or of another time", report.Service)
	}
	suffix := allSuffix
	if report.Base != (nameserver.BackupID{}) {
		suffix = changesSuffix
	}
	return taken, os.Rename(f.Name(), f.Name()+suffix)
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }

// Verified writes a backup to w while it arrives, and verifies it at the same time.
func Verified(w io.Writer, receive func(io.Writer) error) (r nameserver.BackupReport, err error) {
	pr, pw := io.Pipe()
	done := make(chan error, 1)
	go func() { // ends with the pipe
		var err error
		r, err = nameserver.VerifyBackup(pr)
		pr.CloseWithError(cmp.Or(err, io.ErrClosedPipe))
		done <- err
	}()
	err = receive(io.MultiWriter(w, pw))
	_ = pw.CloseWithError(cmp.Or(err, io.EOF))
	if verr := <-done; err == nil {
		err = verr
	}
	return r, err
}

// base returns the backup that the next one of a name server continues. It is zero when that must
// have everything: see the package comment.
func (d *Dir) base(id cluster.ServiceID, now time.Time) (none nameserver.BackupID) {
	f := d.newest(id, now.AddDate(100, 0, 0))
	if f == nil || f.ID == none {
		return none
	}
	chain, err := d.chain(f)
	if err != nil || now.Sub(chain[0].time) >= everythingAfter {
		return none
	}
	changes := int64(0)
	for _, c := range chain[1:] {
		changes += c.Bytes
	}
	if changes >= chain[0].Bytes {
		return none
	}
	return f.ID
}

// saveKeys copies the cluster's keys. It never loses one: a file with other bytes is moved away.
func (d *Dir) saveKeys(keys map[string][]byte, now time.Time) error {
	for name, key := range keys {
		to := filepath.Join(d.path, name)
		old, err := parse.ReadFile(to, parse.SecretLimit)
		if err == nil && bytes.Equal(old, key) {
			continue
		}
		if err == nil {
			away := filepath.Join(d.path, replacedKeys)
			err = fsbackend.MakeHostDir(away)
			if errors.Is(err, fs.ErrExist) {
				err = nil
			}
			if err == nil {
				err = keepKey(filepath.Join(away, name+"."+now.UTC().Format(timeLayout)), old)
			}
			if err == nil {
				err = fsbackend.InheritOwner(away)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := atomicfile.Replace(to, key, 0o600); err != nil {
			return err
		}
	}
	return fsbackend.SyncHostDir(d.path)
}

// keepKey writes a key under a new name. Unlike atomicfile.Create it needs no hard links, which
// some disks for backups lack. The lock of the directory keeps other writers out.
func keepKey(name string, key []byte) error {
	if _, err := os.Lstat(name); err == nil {
		return &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	}
	return atomicfile.Replace(name, key, 0o600)
}
