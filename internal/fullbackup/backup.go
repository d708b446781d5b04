package fullbackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/archive"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/place"
	"ostor/internal/progress"
)

// Backup makes points of one store in one place. It keeps the index of the contents from one Run to
// the next.
type Backup struct {
	Env         *daemon.Env
	Place       place.Place
	Passphrase  string // "" = not encrypted
	Rate        Rate
	OnlyRunning bool          // do not start the servers of a stopped store
	Every       time.Duration // how often Run is called; 0 = not known
	Terminal    io.Writer     // gets a progress bar, if it is a terminal

	archive *archive.Archive
	cutAge  time.Duration // 0 = firstCutAge
}

// Report says what a Run has done.
type Report struct {
	Point   *archive.Point // nil if there is no new one
	Read    int64          // bytes, from the store and the place
	Written int64
	Removed int      // old points
	Healed  int      // objects whose contents were damaged in the place
	Lost    []Object // some of Point.Lost
	Notes   []string // for the administrator
}

// run is one backup.
type run struct {
	*Backup
	volumes map[cluster.ServiceID]*volume
	writer  *archive.Writer
	pace    *pacer
	bar     *progress.Bar

	found  *archive.Findings // after the repair
	newest *archive.Point    // nil before the repair
	read   atomic.Int64      // from the store
	sawKMS bool
	report Report
}

// flushTime is how long an interrupted backup tries to save what it has read.
const flushTime = 5 * time.Second

// Run makes a point, and removes those before keepSince, unless that is zero. There can be a new
// point and an error.
func (b *Backup) Run(ctx context.Context, keepSince time.Time) (_ Report, err error) {
	r := &run{Backup: b, pace: newPacer(b.Rate), volumes: map[cluster.ServiceID]*volume{}}
	defer func() {
		for _, v := range r.volumes {
			err = cmp.Or(err, v.close(ctx))
		}
	}()
	if err := b.open(ctx); err != nil {
		return Report{}, err
	}
	if err := r.openVolumes(ctx); err != nil {
		return Report{}, err
	}
	writes, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushTime, cancel) })()
	lock, err := archive.TakeLock(writes, b.Place, b.Env.Host.ID, b.Env.Config.Local)
	if err != nil {
		return Report{}, err
	}
	defer lock.Release(ctx)
	if err := r.checkElsewhere(ctx, lock); err != nil {
		return Report{}, err
	}
	if err := b.create(ctx, lock); err != nil {
		return Report{}, err
	}
	r.bar = progress.Start(b.Terminal, "backing up", progress.Bytes)
	defer r.bar.Finish()
	b.archive.Pace = r.pace.wait
	read, written := b.archive.Traffic()
	err = r.saveAndPrune(ctx, keepSince, func() (err error) {
		r.writer, err = b.archive.NewWriter(writes, lock)
		return err
	})
	readNow, writtenNow := b.archive.Traffic()
	r.report.Read, r.report.Written = r.read.Load()+readNow-read, writtenNow-written
	return r.report, err
}

// open opens the archive, if there is one.
func (b *Backup) open(ctx context.Context) (err error) {
	if b.archive == nil {
		if b.archive, err = archive.Open(ctx, b.Place, b.Passphrase); errors.Is(err, archive.ErrNone) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return CheckStore(b.Env.FS, b.archive)
}

func (b *Backup) create(ctx context.Context, lock *archive.Lock) error {
	if err := b.open(ctx); err != nil || b.archive != nil { // another backup may have had the lock
		return err
	}
	id, err := identify(b.Env.FS)
	if err == nil {
		b.archive, err = archive.Create(ctx, lock, id, b.Passphrase)
	}
	return err
}

func (r *run) openVolumes(ctx context.Context) error {
	ids, err := discovery.Volumes(r.Env.FS)
	if err == nil && len(ids) == 0 {
		err = fault.New(fault.Unavailable, "%s holds no store: is its file system mounted?", r.Env.Path)
	}
	for _, id := range ids {
		v, err := openVolume(ctx, r.Env, id, !r.OnlyRunning)
		if err != nil {
			return fmt.Errorf("volume %s: %w", id, err)
		}
		r.volumes[id] = v
	}
	return err
}

// saveAndPrune removes old points first only if the place is full. begin makes a new writer.
func (r *run) saveAndPrune(ctx context.Context, keepSince time.Time, begin func() error) error {
	save := func() error {
		if err := begin(); err != nil {
			return err
		}
		return cmp.Or(r.save(ctx), r.writer.Flush())
	}
	prune := func() error {
		if keepSince.IsZero() {
			return nil
		}
		if r.newest != nil && r.newest.Lost > 0 {
			r.note("old backups stay, because they may have what the store has lost")
			return nil
		}
		r.bar.Title("removing old backups")
		n, err := r.writer.Prune(ctx, keepSince)
		r.report.Removed += n
		return fault.Wrap(fault.KindOf(err), err, "remove old backups")
	}
	err := save()
	if fault.KindOf(err) == fault.NoSpace && r.writer != nil {
		if _ = prune(); r.report.Removed > 0 { // it may have freed enough before it failed
			err = save()
		}
	}
	if err != nil {
		return err
	}
	r.record()
	if err = prune(); err != nil && fault.KindOf(err) != fault.Corrupt {
		return err // without Finish, the next backup knows that work is left
	}
	return cmp.Or(err, r.writer.Finish(ctx))
}

// record tells ostor-ctl status about the new point.
func (r *run) record() {
	p := r.report.Point
	var err error
	if r.found.Points > 0 { // otherwise there was no repair
		err = discovery.RecordBackupDamage(r.Env.FS, r.archive.ID(), !r.found.Restorable())
	}
	if p.Lost == 0 {
		err = cmp.Or(err, discovery.RecordBackup(r.Env.FS, p.Name.Time, r.Every))
	}
	if err != nil {
		r.note("ostor-ctl status will not know of this backup: %v", err)
	}
	if r.sawKMS && r.Env.KMS() == "" {
		r.note("objects use SSE-KMS, and this backup has not read its keys: if they are in a file, name it with --kms")
	}
}

func (r *run) note(format string, args ...any) {
	r.report.Notes = append(r.report.Notes, fmt.Sprintf(format, args...))
}

func (r *run) save(ctx context.Context) error {
	parent, err := r.repair(ctx)
	if err != nil {
		return err
	}
	r.newest = parent
	if err = r.savePoint(ctx, parent); errors.Is(err, archive.ErrNames) {
		r.note("earlier backups are damaged, and this one does not depend on them: run ostor-ctl backup --verify")
		err = r.savePoint(ctx, &archive.Point{})
	}
	return err
}

// repair heals the archive, and returns the point to continue. That is empty if there is none.
func (r *run) repair(ctx context.Context) (*archive.Point, error) {
	supply := func(id cluster.ServiceID, e *archive.Entry, i int) (archive.Origin, []byte, error) {
		r.bar.Title("healing earlier backups")
		if r.volumes[id] == nil {
			return archive.Origin{}, nil, nil
		}
		origin, data, err := r.volumes[id].supply(ctx, e, i)
		r.read.Add(int64(len(data)))
		return origin, data, cmp.Or(err, r.pace.wait(ctx, len(data)))
	}
	found, err := r.writer.Repair(ctx, supply)
	if err != nil {
		return nil, err
	}
	r.found, r.report.Healed = found.Findings, r.report.Healed+found.Entries
	if !found.Restorable() {
		r.note("earlier backups have damage that the store cannot heal: ostor-ctl backup --verify lists it")
	} else if found.Entries > 0 || len(found.Damaged) > 0 || found.Single {
		r.note("files in %s were damaged or missing, and are healed", r.archive)
	}
	points := r.archive.Points()
	if len(points) == 0 || slices.ContainsFunc(found.Broken, func(p archive.PointName) bool {
		return p.ID == points[len(points)-1].ID
	}) {
		return &archive.Point{}, nil
	}
	parent, err := r.archive.Point(ctx, points[len(points)-1])
	if fault.KindOf(err) == fault.Corrupt {
		r.note("%v", err)
		return &archive.Point{}, nil
	}
	return parent, err
}

func (r *run) savePoint(ctx context.Context, parent *archive.Point) (err error) {
	r.bar.Title("backing up")
	_, written := r.archive.Traffic()
	p := &archive.Point{Parent: parent.Name.ID, Volumes: r.describeVolumes(ctx)}
	if len(parent.Volumes) == 0 {
		r.bar.SetTotal(bytesOf(p), true)
	}
	var at time.Time
	r.report.Lost = nil
	for i := range p.Volumes {
		v := &p.Volumes[i]
		if before := parent.Volume(v.ID); before != nil {
			if v.Tree = before.Tree; parent.Lost == 0 && r.found.Lost.Empty() {
				v.Marks = before.Marks
			}
		}
		if at, err = r.saveVolume(ctx, p, v); err != nil {
			return err
		}
	}
	if err := r.checkKeys(ctx); err != nil {
		return err
	}
	if p.Files, err = r.saveFiles(ctx, parent.Files); err == nil {
		err = r.writer.Flush()
	}
	if err != nil {
		return err
	}
	_, p.Written = r.archive.Traffic()
	p.Written -= written
	if err := r.writer.Commit(ctx, p, at); err != nil {
		return err
	}
	r.newest, r.report.Point = p, p
	return nil
}

func (r *run) describeVolumes(ctx context.Context) (all []archive.Volume) {
	for id, servers := range r.volumes {
		v := archive.Volume{ID: id, ObjectServers: map[uint8]int{}}
		for _, server := range servers.Volume().Objects() {
			used, _ := r.Env.UsedBytes(ctx, server) // only for progress bars
			v.Bytes += used
		}
		all = append(all, v)
	}
	slices.SortFunc(all, func(x, y archive.Volume) int { return cmp.Compare(x.ID, y.ID) })
	return all
}

func bytesOf(p *archive.Point) (n int64) {
	for _, v := range p.Volumes {
		n += v.Bytes
	}
	return n
}
