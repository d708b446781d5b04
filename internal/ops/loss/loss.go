// Package loss keeps what is known about lost contents of a volume, so that its status can say so.
// Whoever notices a loss adds a mark: gateways, the scrub, fsck, and the commands that restore or
// give up a service. Whoever reports the status first asks the servers which marks still hold, so a
// mark ends as soon as its object was uploaded again or deleted.
//
// A mark is an empty file (discovery/FORMAT.md, "Lost"). Any number of hosts may add and remove
// marks at the same time. The package runs no goroutines.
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

// Kind says what a mark means. It begins the name of the file.
type Kind string

// The kinds of marks.
const (
	// Missing: a name refers to an object that its object server does not have.
	Missing Kind = "missing"
	// Damaged: a name refers to an object whose bytes do not match their checksums.
	Damaged Kind = "damaged"
	// Incomplete: an object server lacks objects, and they have no marks of their own.
	Incomplete Kind = "incomplete"
	// Restored: a name server has names of an earlier time, and nobody has searched for the objects
	// that have moved since. Objects without a name may be such objects.
	Restored Kind = "restored"
	// Unconfirmed: a name server frees nothing until an administrator confirms its names.
	Unconfirmed Kind = "unconfirmed"
	// Copied: files of the volume were copied while their service may have run, and fsck has not
	// found them whole since. The Service of this mark is the volume.
	Copied Kind = "copied"
)

// MaxObjects is how many objects of a volume get marks, about.
const MaxObjects = 1000

// Mark is one fact about a service or an object.
type Mark struct {
	Kind    Kind
	Service cluster.ServiceID
	Object  cluster.ObjectID // zero unless the kind is Missing or Damaged
}

// Of returns the mark of an object.
func Of(kind Kind, l cluster.Link) Mark { return Mark{kind, l.Server, l.Object} }

func (m Mark) name() string {
	name := string(m.Kind) + "." + m.Service.String()
	if !m.Object.IsZero() {
		name += "." + m.Object.String()
	}
	return name
}

func parse(name string) (m Mark, ok bool) {
	kind, rest, _ := strings.Cut(name, ".")
	service, object, _ := strings.Cut(rest, ".")
	m.Kind = Kind(kind)
	err := m.Service.UnmarshalText([]byte(service))
	switch m.Kind {
	case Missing, Damaged:
		if err == nil {
			m.Object, err = cluster.ParseObjectID(object)
		}
	case Incomplete, Restored, Unconfirmed, Copied:
	default:
		return m, false
	}
	return m, err == nil && m.name() == name
}

// Count returns how many objects cannot be read, at least.
func Count(marks []Mark) (n int) {
	listed := map[cluster.ServiceID]bool{}
	for _, m := range marks {
		if m.Kind == Missing || m.Kind == Damaged {
			n++
			listed[m.Service] = true
		}
	}
	for _, m := range marks {
		if m.Kind == Incomplete && !listed[m.Service] {
			n++
		}
	}
	return n
}

// Marks are the marks of one volume.
type Marks struct {
	fs          fsbackend.FS
	volume, dir string
}

// In returns the marks of the volume whose directory is volumeDir.
func In(fsys fsbackend.FS, volumeDir string) Marks {
	return Marks{fsys, volumeDir, volumeDir + "/lost"}
}

// List returns all marks. It leaves out files that it does not know.
func (d Marks) List() (all []Mark, err error) {
	names, err := d.fs.List(d.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the marks of lost contents: %w", err)
	}
	for _, name := range names {
		if m, ok := parse(name); ok {
			all = append(all, m)
		}
	}
	return all, nil
}

// Add adds marks durably. Beyond MaxObjects, a missing object marks its server as Incomplete, and a
// damaged object gets no mark: the next scrub finds it again.
func (d Marks) Add(marks ...Mark) error {
	if len(marks) == 0 {
		return nil
	}
	present, err := d.List()
	if err != nil {
		return err
	}
	has := setOf(present)
	var added []Mark
	for _, m := range marks {
		if full := len(has) >= MaxObjects && !has[m]; full && m.Kind == Damaged {
			continue
		} else if full && m.Kind == Missing {
			m = Mark{Kind: Incomplete, Service: m.Service}
		}
		if !has[m] {
			has[m] = true
			added = append(added, m)
		}
	}
	if err := d.create(added); err != nil {
		return fmt.Errorf("add a mark of lost contents: %w", err)
	}
	return nil
}

func (d Marks) create(marks []Mark) error {
	if len(marks) == 0 {
		return nil
	}
	if err := d.fs.MkdirAll(d.dir); err != nil {
		return err
	}
	for _, m := range marks {
		f, err := d.fs.Create(d.dir + "/" + m.name())
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return errors.Join(d.fs.SyncDir(d.dir), d.fs.SyncDir(d.volume))
}

// Remove removes marks. After a power cut they may be back.
func (d Marks) Remove(marks ...Mark) error {
	for _, m := range marks {
		if err := d.fs.Remove(d.dir + "/" + m.name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove a mark of lost contents: %w", err)
		}
	}
	return nil
}

// Replace records the result of a complete check: found replaces the marks for which checked
// returns true.
func (d Marks) Replace(checked func(Mark) bool, found []Mark) error {
	old, err := d.List()
	if err != nil {
		return err
	}
	stays := setOf(found)
	old = slices.DeleteFunc(old, func(m Mark) bool { return stays[m] || !checked(m) })
	if err := d.Remove(old...); err != nil { // first, to make room
		return err
	}
	return d.Add(found...)
}

func setOf(marks []Mark) map[Mark]bool {
	set := make(map[Mark]bool, len(marks))
	for _, m := range marks {
		set[m] = true
	}
	return set
}
