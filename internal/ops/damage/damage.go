// Package damage records the damaged objects that an object server finds, and their repairs.
//
// It has no goroutines. The lock order is Log.ioLock, then Log.mu.
package damage

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
	"ostor/objserver"
)

// Options name the object server of a [Log].
type Options struct {
	FS             fsbackend.FS
	Host           cluster.HostID
	HostName       string // only for display
	Volume, Server cluster.ServiceID
	HasBackups     bool // if false, a failed repair is expected, and not logged as an error
	Logger         *slog.Logger

	// OpenAudit returns the audit log, and the function that closes it. Log calls OpenAudit at the
	// first repair.
	OpenAudit func() (*audit.Log, func())
}

// Log reports what the scrub and the repairs of one object server find. It writes to the log, to
// the audit log, and to the files that ostor status reads. It implements objserver.RepairLog. A
// repair goes on even if these writes fail.
type Log struct {
	o       Options
	lossDir loss.Dir
	log     *slog.Logger

	// ioLock is a channel of capacity 1 that serves as a mutex, and may be held during I/O. It
	// guards found and begun.
	ioLock chan struct{}
	found  []loss.Record                // the damaged objects that the running scrub has found
	begun  map[*objserver.Repair]string // the id of the audit entry of each running repair

	mu         sync.Mutex
	audit      *audit.Log // nil before the first repair
	closeAudit func()
}

// NewLog returns the log of an object server that this process owns. The caller closes it.
func NewLog(o Options) *Log {
	return &Log{o: o, lossDir: loss.In(o.FS, discovery.VolumeDir(o.Volume)), ioLock: make(chan struct{}, 1),
		log: o.Logger.With(logkey.Service, o.Server.String()), begun: map[*objserver.Repair]string{}}
}

// Close closes the audit log.
func (d *Log) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.audit != nil {
		d.closeAudit()
	}
	d.audit = nil
}

// lock takes ioLock, and returns the function that releases it.
func (d *Log) lock() (unlock func()) {
	d.ioLock <- struct{}{}
	return func() { <-d.ioLock }
}

// lossOf returns the loss record that says that an object of this server is damaged.
func (d *Log) lossOf(id cluster.ObjectID) loss.Record {
	return loss.Record{Kind: loss.Damaged, Service: d.o.Server, Object: id}
}

// isOwn reports whether a loss record is about a damaged object of this server.
func (d *Log) isOwn(r loss.Record) bool { return r.Kind == loss.Damaged && r.Service == d.o.Server }

// warn logs a failed write of the files that ostor status reads. It does nothing if err is nil.
func (d *Log) warn(err error) {
	if err != nil {
		d.log.Warn("cannot record damaged objects for ostor status", logkey.Error, err)
	}
}

// ScrubFound adds a loss record for an object that the running scrub has found damaged.
func (d *Log) ScrubFound(damage objserver.Damage) {
	defer d.lock()()
	if len(d.found) >= loss.MaxObjects {
		return
	}
	before := len(d.found)
	d.found = append(d.found, d.lossOf(damage.Object))
	// The clones of the object share its blocks, so they are damaged too.
	for _, h := range damage.Holders {
		d.found = append(d.found, d.lossOf(h.Object))
	}
	d.warn(d.lossDir.Add(d.found[before:]...))
}

// ScrubEnded is called at the end of a scrub. If the scrub has read the whole server, ScrubEnded
// removes the loss records of the objects that it has found intact.
func (d *Log) ScrubEnded(whole bool) {
	defer d.lock()()
	if whole {
		d.warn(d.lossDir.Replace(d.isOwn, d.found))
	}
	d.found = nil
}

// Damaged returns the objects of this server that have a loss record. It implements
// objserver.RepairLog.
func (d *Log) Damaged() (ids []cluster.ObjectID) {
	// Ignore an error. Reads and the scrub will find the damaged objects again.
	losses, _ := d.lossDir.List()
	for _, r := range losses {
		if d.isOwn(r) {
			ids = append(ids, r.Object)
		}
	}
	return ids
}

// Begin writes a line to the audit log for each repair that is about to change its object. It
// implements objserver.RepairLog.
func (d *Log) Begin(ctx context.Context, repairs []*objserver.Repair) {
	defer d.lock()()
	var lines []audit.Entry
	for _, r := range repairs {
		d.begun[r] = cluster.NewObjectID().String() // Any unique id will do for the audit entry.
		lines = append(lines, d.line(r, d.begun[r], audit.Begun))
	}
	d.addLines(ctx, lines)
}

// End records the outcomes of repairs in the log, in the audit log, and in the files that ostor
// status reads. It implements objserver.RepairLog.
func (d *Log) End(ctx context.Context, repairs []*objserver.Repair) {
	if len(repairs) == 0 {
		return
	}
	// d.lock takes the lock here, and returns the unlock, which is deferred.
	defer d.lock()()
	var lines []audit.Entry
	for _, r := range repairs {
		id, begun := d.begun[r]
		delete(d.begun, r)
		// A failure is not worth a report if there are no backups, or if it repeats an earlier one.
		isNews := !r.Again && d.o.HasBackups
		// r.Err is the damage that was found, and r.Failure says why it could not be repaired.
		switch {
		case r.Err == nil: // The object was intact.
		case r.Failure == nil:
			lines = append(lines, d.line(r, id, audit.Done))
			d.logOf(r).Warn("repaired a damaged object", "from_backup", r.Bytes)
		case begun:
			lines = append(lines, d.line(r, id, audit.Failed))
		case isNews: // The repair failed before Begin, so its audit entry has no id yet.
			lines = append(lines, d.line(r, cluster.NewObjectID().String(), audit.Failed))
		}
		if isLasting(r) && isNews {
			d.logOf(r).Error("cannot repair a damaged object", "reason", r.Failure.Error())
		}
	}
	d.addLines(ctx, lines)
	d.warn(errors.Join(d.updateRecord(repairs), d.updateLosses(repairs)))
}

// isLasting reports whether a repair has failed in a way that the operator should know of. The
// object must have a name, and must not have been moved or deleted meanwhile (fault.Stale).
func isLasting(r *objserver.Repair) bool {
	return r.Failure != nil && fault.KindOf(r.Failure) != fault.Stale && len(r.Names) > 0
}

// nameOf returns the first of the names that refer to the object of a repair or to its clones. It
// returns "" if there is none.
func nameOf(r *objserver.Repair) string {
	if len(r.Names) == 0 {
		return ""
	}
	return r.Names[0].String()
}

// logOf returns a logger whose attributes describe the object of a repair and its damage.
func (d *Log) logOf(r *objserver.Repair) *slog.Logger {
	return d.log.With(logkey.Object, r.Object.String(), "name", nameOf(r), logkey.File, r.File, logkey.Offset, r.Offset,
		"damage", r.Err.Error())
}

// maxAuditNames limits the names in one line of the audit log, because an object can have a
// thousand clones.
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

// line returns the entry of the audit log for a repair in the given state.
func (d *Log) line(r *objserver.Repair, id string, state audit.State) audit.Entry {
	e := audit.Entry{ID: id, State: state, Via: audit.ViaRepair, Address: "ostor@" + d.location(r.File).HostName(),
		Action: "repair-object", Subject: r.Object.String()}
	about := repairLine{Object: r.Object.String(), Service: d.o.Server, Files: r.Files, Damage: r.Err.Error(),
		Bytes: r.Bytes}
	// If the object has names, the first one is a better subject than the object's id.
	for _, name := range r.Names[:min(len(r.Names), maxAuditNames)] {
		e.Subject = r.Names[0].Path()
		about.Names = append(about.Names, name.String())
	}
	if state == audit.Failed {
		e.Error = r.Failure.Error()
	}
	e.After, _ = json.Marshal(about) // Strings and numbers always marshal.
	return e
}

// addLines writes entries to the audit log, which it opens at the first use. It only logs a
// failure.
func (d *Log) addLines(ctx context.Context, lines []audit.Entry) {
	if len(lines) == 0 {
		return
	}
	d.mu.Lock()
	if d.audit == nil {
		d.audit, d.closeAudit = d.o.OpenAudit()
	}
	log := d.audit
	d.mu.Unlock()
	if err := log.Add(ctx, lines...); err != nil {
		d.log.Error("the audit log lacks lines about repairs", logkey.Count, len(lines), logkey.Error, err)
	}
}

// location describes damage that was found just now in a file, on this host.
func (d *Log) location(file string) discovery.DamageLocation {
	return discovery.DamageLocation{File: file, Host: d.o.Host, Hostname: d.o.HostName,
		Time: time.Now().UTC().Truncate(time.Second)}
}

// updateRecord adds the outcomes of some repairs to the server's repair record on the mount, which
// ostor status reads.
func (d *Log) updateRecord(repairs []*objserver.Repair) error {
	record, err := discovery.ReadRepairRecord(d.o.FS, d.o.Server, time.Now())
	if err != nil {
		return err
	}
	record.Volume = d.o.Volume
	for _, r := range repairs {
		switch {
		// The damage remains in an object that has a name, so the operator should know of it.
		case isLasting(r):
			record.AddUnrepaired(discovery.UnrepairedObject{DamagePlace: d.location(r.File), Name: nameOf(r),
				Object: r.Names[0].Object.String(), Reason: r.Failure.Error()})
		case r.Failure == nil && r.Err != nil: // There was damage, and it is repaired.
			var locations []discovery.DamageLocation
			for _, file := range r.Files {
				locations = append(locations, d.location(file))
			}
			record.AddRepaired(nameOf(r), locations...)
			for _, name := range r.Names {
				record.RemoveUnrepaired(name.Object.String())
			}
		}
	}
	if len(record.Files)+len(record.Unrepaired) == 0 {
		return nil
	}
	return record.Publish(d.o.FS, d.o.Host)
}

// updateLosses adds loss records for corrupt objects that could not be repaired, and removes the
// records of objects that are intact. It adds no record for an error of the mount, which says
// little about the object.
func (d *Log) updateLosses(repairs []*objserver.Repair) error {
	var damaged []loss.Record
	intact := map[loss.Record]bool{}
	for _, r := range repairs {
		// isLasting says that damage remains in an object with a name. r.Err is the damage itself.
		if isLasting(r) && fault.KindOf(r.Err) == fault.Corrupt {
			for _, name := range r.Names {
				damaged = append(damaged, d.lossOf(name.Object))
			}
		}
		// No damage remains, so the object and its clones, which r.Readable lists, are intact.
		if r.Failure == nil {
			for _, id := range r.Readable {
				intact[d.lossOf(id)] = true
			}
		}
	}

	// Drop the intact objects from the findings of a running scrub too, or ScrubEnded would record
	// them as damaged again.
	d.found = slices.DeleteFunc(d.found, func(r loss.Record) bool { return intact[r] })
	return d.lossDir.Replace(func(r loss.Record) bool { return intact[r] }, damaged)
}
