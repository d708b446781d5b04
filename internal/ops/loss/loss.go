// Package loss records which contents of a volume are known to be lost, so that the status can
// report them. Whoever notices a loss adds a record: gateways, the scrub, fsck, and the commands
// that restore or give up a service. Whoever reports the status first asks the servers which
// records are still true. So a record is removed as soon as its object has been uploaded again or
// deleted.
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
	// Missing says that a name refers to an object that its object server does not have.
	Missing Kind = "missing"
	// Damaged says that a name refers to an object whose bytes do not match their checksums.
	Damaged Kind = "damaged"
	// Incomplete says that an object server lacks objects that have no records of their own.
	Incomplete Kind = "incomplete"
	// Restored says that a name server was restored from a backup, and that nobody has searched for
	// the objects that have moved since that backup. An object without a name may be such a moved
	// object.
	Restored Kind = "restored"
	// Unconfirmed says that a name server frees no objects until an administrator confirms its
	// names.
	Unconfirmed Kind = "unconfirmed"
	// Copied says that files of the volume were copied while their service may have run, and that
	// fsck has not found them intact since. The Service of this record is the volume.
	Copied Kind = "copied"
)

// MaxObjects is the approximate limit for the number of objects of a volume that get a record.
const MaxObjects = 1000

// Record is one fact about a service or an object.
type Record struct {
	Kind    Kind
	Service cluster.ServiceID
	Object  cluster.ObjectID // zero unless the kind is Missing or Damaged
}

// Of returns the record of the given kind for the object that a link names.
func Of(kind Kind, l cluster.Link) Record { return Record{kind, l.Server, l.Object} }

// name returns the name of the record's file: KIND.SERVICE, or KIND.SERVICE.OBJECT.
func (r Record) name() string {
	name := string(r.Kind) + "." + r.Service.String()
	if !r.Object.IsZero() {
		name += "." + r.Object.String()
	}
	return name
}

// parse returns the record that a file name stands for. ok is false for any other name.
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
	// Accept only the one spelling that this package writes.
	return r, err == nil && r.name() == name
}

// Count returns a lower bound for the number of objects that cannot be read.
func Count(records []Record) (n int) {
	listed := map[cluster.ServiceID]bool{}
	for _, r := range records {
		if r.Kind == Missing || r.Kind == Damaged {
			n++
			listed[r.Service] = true
		}
	}
	// An incomplete server lacks at least one object, which may have been counted above.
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

// In returns the directory of loss records for the volume whose directory is volumeDir.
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

// Add adds records durably. Once there are MaxObjects records, a further missing object only marks
// its server as Incomplete. A further damaged object gets no record, because the next scrub finds
// it again.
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
		hasNoRoom := len(has) >= MaxObjects && !has[r]
		if hasNoRoom && r.Kind == Damaged {
			continue
		}
		if hasNoRoom && r.Kind == Missing {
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

// create durably creates the files of some records. A file that exists already is no error.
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

// Remove removes records. It does not sync, so the records may be back after a power cut.
func (d Dir) Remove(records ...Record) error {
	for _, r := range records {
		if err := d.fs.Remove(d.dir + "/" + r.name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove a mark of lost contents: %w", err)
		}
	}
	return nil
}

// Replace records the result of a complete check. checked says which records the check has covered,
// and found has the losses that it has found. Replace removes the covered records that are not in
// found, and adds those in found.
func (d Dir) Replace(checked func(Record) bool, found []Record) error {
	old, err := d.List()
	if err != nil {
		return err
	}
	stays := setOf(found)
	old = slices.DeleteFunc(old, func(r Record) bool { return stays[r] || !checked(r) })
	// Remove the outdated records first, so that they do not count against MaxObjects.
	if err := d.Remove(old...); err != nil {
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
