package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
	"ostor/internal/ops/loss"
)

// RepairsDir has a [RepairRecord] for each object server that has had damage.
const RepairsDir = "control/repairs"

// Limits of a RepairRecord. The audit log has all repairs.
const (
	RepairsShownFor = 30 * 24 * time.Hour
	maxRepairRows   = 100
)

// RepairRecord says where an object server has found damage, and what it could not repair. Only the
// owner of the service writes it. No repair depends on it.
type RepairRecord struct {
	Service  cluster.ServiceID `json:"service"`
	Volume   cluster.ServiceID `json:"volume"`
	Repaired int64             `json:"repaired"` // how many objects were repaired since Files was last empty

	Files      []RepairedFile     `json:"files"`      // sorted from the newest to the oldest
	Unrepaired []UnrepairedObject `json:"unrepaired"` // sorted from the newest to the oldest
}

// DamageLocation says where damage was found, and when it was last found there.
type DamageLocation struct {
	File     string         `json:"file"` // the damaged file, relative to the ostor directory
	Host     cluster.HostID `json:"host"` // the host that ran the object server
	Hostname string         `json:"hostname"`
	Time     time.Time      `json:"time"`
}

// HostName returns the name of the host for people.
func (p DamageLocation) HostName() string { return cmp.Or(p.Hostname, p.Host.String()) }

// RepairedFile is a file in which damaged objects were found and repaired.
type RepairedFile struct {
	DamagePlace
	Objects int64  `json:"objects"`
	Last    string `json:"last"` // the name of the last repaired object; "" if it had no name
}

// UnrepairedObject is an object whose repair has failed. It is reported for as long as it has a
// loss record (package loss).
type UnrepairedObject struct {
	DamagePlace
	Object string `json:"object"` // the id of the object
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

var repairsKind = control.Kind{Name: "repairs", Version: 1}

// AddRepaired counts a repaired object with the given name, and records the locations of its
// damage. Each damaged file moves to the front of r.Files, which keeps at most maxRepairRows
// entries.
func (r *RepairRecord) AddRepaired(name string, locations ...DamageLocation) {
	r.Repaired++
	for _, p := range locations {
		const oneObject = 1
		f := RepairedFile{p, oneObject, name}
		// If the file has an entry already, the new entry replaces it and takes over its count.
		i := slices.IndexFunc(r.Files, func(f RepairedFile) bool { return f.File == p.File && f.Host == p.Host })
		if i >= 0 {
			f.Objects += r.Files[i].Objects
			r.Files = slices.Delete(r.Files, i, i+1)
		}
		r.Files = slices.Insert(r.Files[:min(len(r.Files), maxRepairRows-1)], 0, f)
	}
}

// AddUnrepaired records an object whose repair has failed, at the front of r.Unrepaired. It
// replaces an earlier entry for the same object, and drops the oldest entry if the list is full.
func (r *RepairRecord) AddUnrepaired(o UnrepairedObject) {
	r.RemoveUnrepaired(o.Object)
	r.Unrepaired = slices.Insert(r.Unrepaired[:min(len(r.Unrepaired), maxRepairRows-1)], 0, o)
}

// RemoveUnrepaired removes the object with the given id from the unrepaired ones, if it is there.
func (r *RepairRecord) RemoveUnrepaired(object string) {
	r.Unrepaired = slices.DeleteFunc(r.Unrepaired, func(o UnrepairedObject) bool { return o.Object == object })
}

// expire drops the files whose last damage is older than RepairsShownFor. When none is left, the
// count of repaired objects starts again.
func (r *RepairRecord) expire(now time.Time) {
	r.Files = slices.DeleteFunc(r.Files, func(f RepairedFile) bool { return now.Sub(f.Time) > RepairsShownFor })
	if len(r.Files) == 0 {
		r.Repaired = 0
	}
}

// Append encodes r as a control file (internal/control/FORMAT.md, "repairs"), and appends the bytes
// to b.
func (r RepairRecord) Append(b []byte) []byte { return control.Append(b, repairsKind, r) }

func decodeRepairRecord(b []byte) (r RepairRecord, err error) {
	err = control.Decode(b, repairsKind, &r)
	if err != nil {
		return RepairRecord{}, err
	}
	return r, nil
}

// ReadRepairRecord returns the repairs of an object server. The record is empty if its file is
// missing or damaged.
func ReadRepairRecord(fsys fsbackend.FS, service cluster.ServiceID, now time.Time) (r RepairRecord, _ error) {
	b, err := readFile(fsys, RepairsDir+"/"+service.String())
	if err == nil {
		r, err = decodeRepairRecord(b)
	}
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Corrupt) {
		return r, fmt.Errorf("discovery: read the repairs of %s: %w", service, err)
	}
	// Start with an empty record if the file is missing, damaged, or a copy of another server's
	// file.
	if r.Service != service {
		r = RepairRecord{Service: service}
	}
	r.expire(now)
	return r, nil
}

// Publish replaces the file of the object server's record with r. host is the id of the calling
// host.
func (r RepairRecord) Publish(fsys fsbackend.FS, host cluster.HostID) error {
	if err := makeDir(fsys, RepairsDir); err != nil {
		return fmt.Errorf("discovery: publish the repairs: %w", err)
	}
	return replaceFile(fsys, RepairsDir, r.Service.String(), host, r.Append(nil))
}

// Repairs is the sum of the records of several object servers.
type Repairs struct {
	Repaired int64 `json:"repaired"` // objects repaired in about the last 30 days
	// at most the newest 100 files, sorted from the newest
	Files []RepairedFile `json:"files"`
	// Unrepaired has at most the newest 100 objects, sorted from the newest to the oldest.
	Unrepaired []UnrepairedObject `json:"unrepaired"`
}

// ReadRepairs returns the repairs of a volume, or of all volumes if volume is 0.
func ReadRepairs(fsys fsbackend.FS, volume cluster.ServiceID, now time.Time) (Repairs, error) {
	// The lists are not nil, so that their JSON is [] and not null.
	all := Repairs{Files: []RepairedFile{}, Unrepaired: []UnrepairedObject{}}
	names, err := fsbackend.ListIfExists(fsys, RepairsDir)
	if err != nil {
		return all, fmt.Errorf("discovery: list %s: %w", RepairsDir, err)
	}
	for _, name := range names {
		id, err := cluster.ParseID(name)
		if err != nil { // not an id, so this is a temporary file of replaceFile
			continue
		}
		r, err := ReadRepairRecord(fsys, cluster.ServiceID(id), now)
		if err != nil {
			return all, err
		}
		if volume != 0 && r.Volume != volume {
			continue
		}
		if err := r.dropWithoutLoss(fsys); err != nil {
			return all, err
		}
		all.Repaired += r.Repaired
		all.Files = append(all.Files, r.Files...)
		all.Unrepaired = append(all.Unrepaired, r.Unrepaired...)
	}
	slices.SortStableFunc(all.Files, func(a, b RepairedFile) int { return b.Time.Compare(a.Time) })
	slices.SortStableFunc(all.Unrepaired, func(a, b UnrepairedObject) int { return b.Time.Compare(a.Time) })
	all.Files = all.Files[:min(len(all.Files), maxRepairRows)]
	all.Unrepaired = all.Unrepaired[:min(len(all.Unrepaired), maxRepairRows)]
	return all, nil
}

// dropWithoutLoss drops the unrepaired objects that have no loss record any more, because they were
// deleted or uploaded again.
func (r *RepairRecord) dropWithoutLoss(fsys fsbackend.FS) error {
	if len(r.Unrepaired) == 0 {
		return nil
	}
	losses, err := loss.In(fsys, VolumeDir(r.Volume)).List()
	if err != nil {
		return err
	}
	r.Unrepaired = slices.DeleteFunc(r.Unrepaired, func(o UnrepairedObject) bool {
		id, _ := cluster.ParseObjectID(o.Object)
		return !slices.Contains(losses, loss.Record{Kind: loss.Damaged, Service: r.Service, Object: id})
	})
	return nil
}
