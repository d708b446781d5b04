// Package loss keeps what is known about lost contents of a volume, so that its status can say so.
// Whoever notices a loss adds a record: gateways, the scrub, fsck, and the commands that restore or
// give up a service. Whoever reports the status first asks the servers which records still hold, so
// a record ends as soon as its object was uploaded again or deleted.
//
// A record is an empty file (discovery/FORMAT.md, "Lost"). Any number of hosts may add and remove
// records at the same time. The package runs no goroutines.
package loss

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// Kind says what a record means. It begins the name of the file.
type Kind string

// The kinds of records.
const (
	// Missing: a name refers to an object that its object server does not have.
	Missing Kind = "missing"
	// Damaged: a name refers to an object whose bytes do not match their checksums.
	Damaged Kind = "damaged"
	// Incomplete: an object server lacks objects, and they have no records of their own.
	Incomplete Kind = "incomplete"
	// Restored: a name server has names of an earlier time, and nobody has searched for the objects
	// that have moved since. Objects without a name may be such objects.
	Restored Kind = "restored"
	// Unconfirmed: a name server frees nothing until an administrator confirms its names.
	Unconfirmed Kind = "unconfirmed"
	// Copied: files of the volume were copied while their service may have run, and fsck has not
	// found them whole since. The Service of this record is the volume.
	Copied Kind = "copied"
)

// MaxObjects is how many objects of a volume get records, about.
const MaxObjects = 1000

// Record is one fact about a service or an object.
type Record struct {
	Kind    Kind
	Service cluster.ServiceID
	Object  cluster.ObjectID // zero unless the kind is Missing or Damaged
}

// Of returns the record of an object.
func Of(kind Kind, l cluster.Link) Record { return Record{kind, l.Server, l.Object} }

func (r Record) name() string {
	name := string(r.Kind) + "." + r.Service.String()
	if !r.Object.IsZero() {
		name += "." + r.Object.String()
	}
	return name
}

func parse(name string) (r Record, ok bool) {
	kind, rest, _ := strings.Cut(name, ".")
	service, object, _ := strings.Cut(rest, ".")
	r.Kind = Kind(kind)
	err := r.Service.UnmarshalText([]byte(service))
	switch r.Kind {
	case Missing, Damaged:
		if err == nil {
			r.Object, err = cluster.ParseObjectID(object)
		}
	case Incomplete, Restored, Unconfirmed, Copied:
	default:
		return r, false
	}
	return r, err == nil && r.name() == name
}

// Count returns how many objects cannot be read, at least.
func Count(records []Record) (n int) {
	listed := map[cluster.ServiceID]bool{}
	for _, r := range records {
		if r.Kind == Missing || r.Kind == Damaged {
			n++
			listed[r.Service] = true
		}
	}
	for _, r := range records {
		if r.Kind == Incomplete && !listed[r.Service] {
			n++
		}
	}
	return n
}

// Dir is the directory with the records of one volume.
type Dir struct {
	fs          fsbackend.FS
	volume, dir string
}

// In returns the records of the volume whose directory is volumeDir.
func In(fsys fsbackend.FS, volumeDir string) Dir {
	return Dir{fsys, volumeDir, volumeDir + "/lost"}
}

// List returns all records. It leaves out files that it does not know.
func (d Dir) List() (all []Record, err error) {
	names, err := d.fs.List(d.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the marks of lost contents: %w", err)
	}
	for _, name := range names {
		if r, ok := parse(name); ok {
			all = append(all, r)
		}
	}
	return all, nil
}

// Add adds records durably. Beyond MaxObjects, a missing object marks its server as Incomplete, and
// a damaged object gets no record: the next scrub finds it again.
func (d Dir) Add(records ...Record) error {
	if len(records) == 0 {
		return nil
	}
	present, err := d.List()
	if err != nil {
		return err
	}
	has := setOf(present)
	var added []Record
	for _, r := range records {
		if full := len(has) >= MaxObjects && !has[r]; full && r.Kind == Damaged {
			continue
		} else if full && r.Kind == Missing {
			r = Record{Kind: Incomplete, Service: r.Service}
		}
		if !has[r] {
			has[r] = true
			added = append(added, r)
		}
	}
	if err := d.create(added); err != nil {
		return fmt.Errorf("add a mark of lost contents: %w", err)
	}
	return nil
}

func (d Dir) create(records []Record) error {
	if len(records) == 0 {
		return nil
	}
	if err := d.fs.MkdirAll(d.dir); err != nil {
		return err
	}
	for _, r := range records {
		f, err := d.fs.Create(d.dir + "/" + r.name())
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return errors.Join(d.fs.SyncDir(d.dir), d.fs.SyncDir(d.volume))
}

// Remove removes records. After a power cut they may be back.
func (d Dir) Remove(records ...Record) error {
	for _, r := range records {
		if err := d.fs.Remove(d.dir + "/" + r.name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove a mark of lost contents: %w", err)
		}
	}
	return nil
}

// Replace records the result of a complete check: found replaces the records for which checked
// returns true.
func (d Dir) Replace(checked func(Record) bool, found []Record) error {
	old, err := d.List()
	if err != nil {
		return err
	}
	stays := setOf(found)
	old = slices.DeleteFunc(old, func(r Record) bool { return stays[r] || !checked(r) })
	if err := d.Remove(old...); err != nil { // first, to make room
		return err
	}
	return d.Add(found...)
}

func setOf(records []Record) map[Record]bool {
	set := make(map[Record]bool, len(records))
	for _, r := range records {
		set[r] = true
	}
	return set
}
