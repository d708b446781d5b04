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
	Failed  map[cluster.ServiceID]error // the name servers that could not be backed up
	Removed int                         // number of old points in time that were removed
	// Clock is not nil if the time of the point is wrong, because this host's clock is wrong now or
	// was wrong during an earlier run.
	Clock error
}

const (
	// everythingAfter is the age of the last full backup at which a run makes a new one. It is an
	// hour less than a week, because scheduled runs do not start at exactly the same time.
	everythingAfter = 7*24*time.Hour - time.Hour
	// mostMoves is how many attempts a run makes at most while names keep moving between name
	// servers.
	mostMoves = 3
)

// Run adds a point in time to the directory path. It then removes the points that are older than
// keepSince and that no other point needs. A zero keepSince keeps all points. progress is called
// with the number of bytes of each write.
//
// A name server that fails does not stop the others, and appears in Report.Failed. After an error
// there is no new point in time. Run returns fault.Busy while another run is in progress.
func Run(ctx context.Context, path string, src Source, keepSince time.Time, progress func(int)) (r Report, err error) {
	defer func() { err = explain(path, err) }()
	if src.Now == nil {
		src.Now = time.Now
	}
	// Check the directory before a lock file is created in it.
	if _, err := Open(path); err != nil {
		return r, err
	}
	unlock, err := lock(path, syscall.LOCK_EX)
	if err != nil {
		return r, err
	}
	defer unlock()
	// Read the directory again under the lock, because another run may have ended in between.
	d, err := Open(path)
	if err != nil {
		return r, err
	}
	// Refuse a directory with backups of a newer ostor, because this program cannot tell which
	// other backups those need.
	if err := d.newer(); err != nil {
		return r, fmt.Errorf("%w, or use another directory for backups", err)
	}

	// A wrong clock does not stop the run. Its error goes into the report.
	clock := d.checkClock(src.Now())
	r, full, err := d.addStable(ctx, src, progress)

	// Prune after a success, and also if the file system is full, because that may make room.
	keep := src.Now().Sub(keepSince)
	mayPrune := err == nil || full
	if !keepSince.IsZero() && mayPrune {
		removed, perr := d.prune(ctx, keepSince, keep)
		if hasMadeRoom := full && removed > 0 && perr == nil; hasMadeRoom {
			r, _, err = d.addStable(ctx, src, progress)
		}
		r.Removed = removed
		err = cmp.Or(err, perr)
	}
	// Make sure that the new files have not vanished during the run.
	if err == nil {
		err = checkPresent(path, &r.Point, src.Keys)
	}
	r.Clock = clock
	return r, err
}

// addStable saves the cluster's keys and adds a point in time. If names move between name servers
// during an attempt, that point is incomplete, and addStable adds another one. It makes up to
// mostMoves attempts. full reports that the file system is full.
func (d *Dir) addStable(ctx context.Context, src Source, progress func(int)) (r Report, full bool, err error) {
	if err := d.saveKeys(src.Keys, src.Now()); err != nil {
		return r, isFull(err), fmt.Errorf("backups: save the cluster's keys: %w", err)
	}
	for try := range mostMoves {
		isLastTry := try == mostMoves-1
		r, err = d.add(ctx, src, isLastTry, progress)
		if errors.Is(err, errUnreadable) {
			// The damaged files are marked now, so a second attempt does not build on them.
			r, err = d.add(ctx, src, isLastTry, progress)
		}
		// Try again only if the point has no descriptor because slots have moved during the run.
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

// add makes one point in time. The parameter "last" says that there will be no other attempt. In
// that case, if no file has the names of some slots, the name server that should have them is
// reported in Report.Failed.
func (d *Dir) add(ctx context.Context, src Source, last bool, progress func(int)) (r Report, err error) {
	before, err := src.Volume()
	if err != nil {
		return r, err
	}
	// Refuse a directory that has the backups of another volume.
	for _, p := range d.points {
		if p.Volume != nil && p.Volume.ID != before.ID {
			return r, fault.New(fault.Invalid, "%s has backups of volume %s, and this is volume %s: use a directory "+
				"for each volume", d.path, p.Volume.ID, before.ID)
		}
	}
	// Write the new point into a temporary directory, to which publish gives its final name.
	dir := filepath.Join(d.path, unfinished)
	if err := errors.Join(os.RemoveAll(dir), fsbackend.MakeHostDir(dir)); err != nil {
		return r, fmt.Errorf("backups: %w", err)
	}
	// Remove the directory after a failure. Once the backup is published, there is nothing left to
	// remove.
	defer func() { _ = os.RemoveAll(dir) }()

	// Back up all name servers in parallel.
	r.Failed = make(map[cluster.ServiceID]error)
	var mu sync.Mutex   // guards the variable "taken" and the map r.Failed
	var taken time.Time // when the last of the backups began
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

	// Read the new files back, together with the files that they build on.
	damage := d.readUnfinished(ctx, dir, len(before.Names)-len(r.Failed))
	if err := ctx.Err(); err != nil {
		return r, err
	}
	if damage != nil {
		return r, fmt.Errorf("%w: %w", errUnreadable, damage)
	}

	// The point gets a descriptor only if it has all name servers, and no slots have moved.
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

// addVolume completes a point in time with a descriptor that gives each slot to the name server
// whose file has its names. If some slots are in no file, it writes no descriptor, and returns an
// error in lacking for each name server that should have them. That happens if a move ends between
// the backups of its two name servers.
func (d *Dir) addVolume(dir string, v discovery.Volume) (lacking map[cluster.ServiceID]error, err error) {
	// The point is unfinished and has no time yet, so it gets one that is later than all others.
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
	// Incomplete has the slots that are in no file. If there are none, write the descriptor.
	if owners.Incomplete.Empty() {
		return nil, atomicfile.Replace(filepath.Join(dir, volumeName), v.Append(nil), 0o600)
	}
	// Blame each name server to which the descriptor gives some of the slots that are in no file.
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

// publish renames the finished directory dir to the name of its point in time, and adds the point
// to d. The time of the point is taken, rounded up to a second. If that is not later than the
// newest existing point, it is one second after that point.
func (d *Dir) publish(dir string, taken time.Time) (p Point, err error) {
	// Give the files to the owner of the backups, because root may be running the command.
	if err := fsbackend.InheritOwner(dir); err != nil {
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

// addFile writes the backup of one name server into dir, and verifies it. taken is the time at
// which its first bytes arrived, so it is not earlier than the state in the backup.
func (d *Dir) addFile(ctx context.Context, dir string, id cluster.ServiceID, src Source, progress func(int)) (
	taken time.Time, err error) {
	f, err := os.OpenFile(filepath.Join(dir, id.String()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return taken, err
	}
	base := d.base(id, src.Now())
	var writeErr error
	w := writerFunc(func(b []byte) (n int, err error) {
		if taken.IsZero() {
			taken = src.Now()
		}
		progress(len(b))
		n, writeErr = f.Write(b)
		return n, writeErr
	})
	report, err := Verified(w, func(w io.Writer) error { return src.Backup(ctx, id, base, w) })
	// Prefer the error of the file. The name server's error only says that the reader has gone.
	err = cmp.Or(writeErr, err)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return taken, err
	}

	// Check that the right backup has arrived, and name the file after its kind.
	isIncremental := report.Base != (nameserver.BackupID{})
	hasWrongBase := isIncremental && report.Base != base
	if report.Service != id || hasWrongBase {
		return taken, fault.New(fault.Corrupt, "got the backup of name server %s, or of another time", report.Service)
	}
	suffix := allSuffix
	if isIncremental {
		suffix = changesSuffix
	}
	return taken, os.Rename(f.Name(), f.Name()+suffix)
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }

// Verified calls receive, which must write a backup. It passes the bytes on to w, and verifies them
// at the same time.
func Verified(w io.Writer, receive func(io.Writer) error) (r nameserver.BackupReport, err error) {
	pr, pw := io.Pipe()
	done := make(chan error, 1)
	// The goroutine ends when the backup is damaged or the pipe is closed.
	go func() {
		var err error
		r, err = nameserver.VerifyBackup(pr)
		// Close the pipe, so that further writes of receive fail and do not block.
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

// base returns the backup on which the next backup of a name server builds. It returns zero if the
// next one must be a full backup: if the last full one is too old, if the changes have outgrown it,
// or if a file is damaged.
func (d *Dir) base(id cluster.ServiceID, now time.Time) (none nameserver.BackupID) {
	// Take the newest backup even if a wrong clock has dated it in the future.
	f := d.newest(id, now.AddDate(100, 0, 0))
	if f == nil || f.ID == none {
		return none
	}
	// The chain begins with the full backup. Its other files hold the changes up to f.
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

// saveKeys copies the cluster's keys into the directory. It never loses a key: if a file of the
// same name has other bytes, these are first saved in the directory replacedKeys.
func (d *Dir) saveKeys(keys map[string][]byte, now time.Time) error {
	for name, key := range keys {
		to := filepath.Join(d.path, name)
		old, err := parse.ReadFile(to, parse.SecretLimit)
		if err == nil && bytes.Equal(old, key) {
			continue
		}
		// The file has another key. Save that key before it is overwritten.
		if err == nil {
			replacedDir := filepath.Join(d.path, replacedKeys)
			err = fsbackend.MakeHostDir(replacedDir)
			if errors.Is(err, fs.ErrExist) {
				err = nil
			}
			if err == nil {
				err = keepKey(filepath.Join(replacedDir, name+"."+now.UTC().Format(timeLayout)), old)
			}
			if err == nil {
				err = fsbackend.InheritOwner(replacedDir)
			}
		}
		// A missing file is no error: there is no earlier key to save.
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := atomicfile.Replace(to, key, 0o600); err != nil {
			return err
		}
	}
	return fsbackend.SyncHostDir(d.path)
}

// keepKey writes a key under a name that must not exist yet. Unlike atomicfile.Create, it needs no
// hard links, which some file systems for backups lack. The lock of the directory keeps other
// writers from racing with it.
func keepKey(name string, key []byte) error {
	if _, err := os.Lstat(name); err == nil {
		return &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	}
	return atomicfile.Replace(name, key, 0o600)
}
