package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
	"ostor/objserver"
)

// DamageLog tells people what the scrub and the repairs of one object server find: in the log, the
// audit log, and the files that ostor status reads. It implements objserver.RepairLog. No repair
// waits for it to succeed.
type DamageLog struct {
	env            *Env
	volume, server cluster.ServiceID
	marks          loss.Marks
	log            *slog.Logger

	turn  chan struct{} // lock, capacity 1: held during I/O. Guards the next two
	found []loss.Mark   // by the running scrub
	begun map[*objserver.Repair]string

	mu    sync.Mutex
	audit *audit.Log // nil before the first repair
	hook  *audit.Webhook
}

// NewDamageLog returns the log of an object server that this process owns. The caller closes it.
func (e *Env) NewDamageLog(volume, server cluster.ServiceID) *DamageLog {
	return &DamageLog{env: e, volume: volume, server: server, marks: marksOf(e.FS, volume),
		turn: make(chan struct{}, 1), log: e.Log.With(logkey.Service, server.String()),
		begun: map[*objserver.Repair]string{}}
}

// Close closes the audit log.
func (d *DamageLog) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.audit != nil {
		closeAudit(d.audit, d.hook)
	}
	d.audit, d.hook = nil, nil
}

func (d *DamageLog) lock() (unlock func()) {
	d.turn <- struct{}{}
	return func() { <-d.turn }
}

func (d *DamageLog) mark(id cluster.ObjectID) loss.Mark {
	return loss.Mark{Kind: loss.Damaged, Service: d.server, Object: id}
}

func (d *DamageLog) isOwn(m loss.Mark) bool { return m.Kind == loss.Damaged && m.Service == d.server }

func (d *DamageLog) warn(err error) {
	if err != nil {
		d.log.Warn("cannot record damaged objects for ostor status", logkey.Error, err)
	}
}

func (d *DamageLog) scrubFound(damage objserver.Damage) {
	defer d.lock()()
	if len(d.found) >= loss.MaxObjects {
		return
	}
	before := len(d.found)
	d.found = append(d.found, d.mark(damage.Object))
	for _, h := range damage.Holders { // also of its clones
		d.found = append(d.found, d.mark(h.Object))
	}
	d.warn(d.marks.Add(d.found[before:]...))
}

// scrubEnded removes the marks of objects that a whole scrub has found intact.
func (d *DamageLog) scrubEnded(whole bool) {
	defer d.lock()()
	if whole {
		d.warn(d.marks.Replace(d.isOwn, d.found))
	}
	d.found = nil
}

// Damaged implements objserver.RepairLog.
func (d *DamageLog) Damaged() (ids []cluster.ObjectID) {
	marks, _ := d.marks.List() // reads and the scrub find them too
	for _, m := range marks {
		if d.isOwn(m) {
			ids = append(ids, m.Object)
		}
	}
	return ids
}

// Begin implements objserver.RepairLog.
func (d *DamageLog) Begin(ctx context.Context, repairs []*objserver.Repair) {
	defer d.lock()()
	var lines []audit.Entry
	for _, r := range repairs {
		d.begun[r] = cluster.NewObjectID().String()
		lines = append(lines, d.line(r, d.begun[r], audit.Begun))
	}
	d.addLines(ctx, lines)
}

// End implements objserver.RepairLog.
func (d *DamageLog) End(ctx context.Context, repairs []*objserver.Repair) {
	if len(repairs) == 0 {
		return
	}
	defer d.lock()()
	var lines []audit.Entry
	for _, r := range repairs {
		id, begun := d.begun[r]
		delete(d.begun, r)
		switch {
		case r.Err == nil:
		case r.Failure == nil:
			lines = append(lines, d.line(r, id, audit.Done))
			d.logOf(r).Warn("repaired a damaged object", "from_backup", r.Bytes)
		case begun:
			lines = append(lines, d.line(r, id, audit.Failed))
		case !r.Again && d.env.Backups != nil:
			lines = append(lines, d.line(r, cluster.NewObjectID().String(), audit.Failed))
		}
		if isLasting(r) && !r.Again && d.env.Backups != nil {
			d.logOf(r).Error("cannot repair a damaged object", "reason", r.Failure.Error())
		}
	}
	d.addLines(ctx, lines)
	d.warn(errors.Join(d.updateRecord(repairs), d.updateMarks(repairs)))
}

// isLasting reports whether a repair has failed for a reason that people should know.
func isLasting(r *objserver.Repair) bool {
	return r.Failure != nil && fault.KindOf(r.Failure) != fault.Stale && len(r.Names) > 0
}

// nameOf returns the first name of an object or its clones, or "".
func nameOf(r *objserver.Repair) string {
	if len(r.Names) == 0 {
		return ""
	}
	return r.Names[0].String()
}

func (d *DamageLog) logOf(r *objserver.Repair) *slog.Logger {
	return d.log.With(logkey.Object, r.Object.String(), "name", nameOf(r), logkey.File, r.File, logkey.Offset, r.Offset,
		"damage", r.Err.Error())
}

// maxAuditNames bounds a line. An object can have a thousand clones.
const maxAuditNames = 10

// repairLine is what the audit log says about a repair.
type repairLine struct {
	Object  string            `json:"object"`
	Service cluster.ServiceID `json:"service"`
	Files   []string          `json:"files"`
	Damage  string            `json:"damage"`
	Names   []string          `json:"names,omitempty"`
	Bytes   int64             `json:"bytesFromBackup"`
}

func (d *DamageLog) line(r *objserver.Repair, id string, state audit.State) audit.Entry {
	e := audit.Entry{ID: id, State: state, Via: audit.ViaRepair, Address: "ostor@" + d.place(r.File).HostName(),
		Action: "repair-object", Subject: r.Object.String()}
	about := repairLine{Object: r.Object.String(), Service: d.server, Files: r.Files, Damage: r.Err.Error(),
		Bytes: r.Bytes}
	for _, name := range r.Names[:min(len(r.Names), maxAuditNames)] {
		e.Subject, about.Names = r.Names[0].Path(), append(about.Names, name.String())
	}
	if state == audit.Failed {
		e.Error = r.Failure.Error()
	}
	e.After, _ = json.Marshal(about) // it has only texts and numbers
	return e
}

func (d *DamageLog) addLines(ctx context.Context, lines []audit.Entry) {
	if len(lines) == 0 {
		return
	}
	d.mu.Lock()
	if d.audit == nil {
		d.audit, d.hook = d.env.Config.openAudit(d.env.FS, d.env.Host.ID, d.log)
	}
	log := d.audit
	d.mu.Unlock()
	if err := log.Add(ctx, lines...); err != nil {
		d.log.Error("the audit log lacks lines about repairs", logkey.Count, len(lines), logkey.Error, err)
	}
}

func (d *DamageLog) place(file string) discovery.DamagePlace {
	hostname, _ := os.Hostname() // it is only shown
	return discovery.DamagePlace{File: file, Host: d.env.Host.ID, Hostname: hostname,
		Time: time.Now().UTC().Truncate(time.Second)}
}

func (d *DamageLog) updateRecord(repairs []*objserver.Repair) error {
	record, err := discovery.ReadRepairRecord(d.env.FS, d.server, time.Now())
	if err != nil {
		return err
	}
	record.Volume = d.volume
	for _, r := range repairs {
		switch {
		case isLasting(r):
			record.AddUnrepaired(discovery.UnrepairedObject{DamagePlace: d.place(r.File), Name: nameOf(r),
				Object: r.Names[0].Object.String(), Reason: r.Failure.Error()})
		case r.Failure == nil && r.Err != nil:
			var places []discovery.DamagePlace
			for _, file := range r.Files {
				places = append(places, d.place(file))
			}
			record.AddRepaired(nameOf(r), places...)
			for _, name := range r.Names {
				record.RemoveUnrepaired(name.Object.String())
			}
		}
	}
	if len(record.Files)+len(record.Unrepaired) == 0 {
		return nil
	}
	return record.Publish(d.env.FS, d.env.Host.ID)
}

// updateMarks adds no mark for an error of the mount, which says little about the object.
func (d *DamageLog) updateMarks(repairs []*objserver.Repair) error {
	var damaged []loss.Mark
	intact := map[loss.Mark]bool{}
	for _, r := range repairs {
		if isLasting(r) && fault.KindOf(r.Err) == fault.Corrupt {
			for _, name := range r.Names {
				damaged = append(damaged, d.mark(name.Object))
			}
		}
		for i := 0; r.Failure == nil && i < len(r.Readable); i++ {
			intact[d.mark(r.Readable[i])] = true
		}
	}
	d.found = slices.DeleteFunc(d.found, func(m loss.Mark) bool { return intact[m] })
	return d.marks.Replace(func(m loss.Mark) bool { return intact[m] }, damaged)
}

// newRepairCollector exports where the damage of a volume was. The labels are bounded, because the
// lists of discovery.Repairs are.
func newRepairCollector(fsys fsbackend.FS, volume cluster.ServiceID) *slowCollector {
	return &slowCollector{read: func() ([]sample, error) {
		r, err := discovery.ReadRepairs(fsys, volume, time.Now())
		return repairSamples(r), err
	}}
}

func repairSamples(r discovery.Repairs) (all []sample) {
	type place struct{ host, file string }
	add := func(values map[place]int64, s sample) {
		for p, n := range values {
			s.kind, s.value, s.labels = gauge, number(n), prometheus.Labels{"host": p.host, "file": p.file}
			all = append(all, s)
		}
	}
	repaired, last, unrepaired := map[place]int64{}, map[place]int64{}, map[place]int64{}
	for _, f := range r.Files {
		p := place{f.HostName(), f.File}
		repaired[p], last[p] = repaired[p]+f.Objects, max(last[p], f.Time.Unix())
	}
	for _, o := range r.Unrepaired {
		unrepaired[place{o.HostName(), o.File}]++
	}
	add(repaired, sample{name: "ostor_repaired_objects",
		help: "objects whose damage in a file was repaired; shown for 30 days"})
	add(last, sample{name: "ostor_repair_time_seconds", help: "Unix time of the last repair of damage in a file"})
	add(unrepaired, sample{name: "ostor_unrepairable_objects",
		help: "objects whose damage in a file could not be repaired; there may be more"})
	return all
}
