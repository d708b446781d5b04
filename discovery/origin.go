package discovery

import (
	"fmt"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
)

var originKind = control.Kind{Name: "origin", Version: 1}

// Origin tells the files of a service from a copy of them. The service's volume file is written
// once and never changed. A copy of it is another file, with another inode number and change time.
type Origin struct {
	Inode   uint64 `json:"inode"`   // of the volume file
	Changed int64  `json:"changed"` // its change time in nanoseconds since 1970
	Suspect bool   `json:"suspect"` // the files may have been copied while the service ran, and were not checked since
}

// IsCopyOf reports whether the file of o is a copy of the file of p. Both the inode number and the
// change time must differ: a change of owner or mode keeps the inode number, and a mount that
// renumbers its files keeps the time.
func (o Origin) IsCopyOf(p Origin) bool { return o.Inode != p.Inode && o.Changed != p.Changed }

// VolumeFile returns the file of a service that an Origin describes.
func VolumeFile(id cluster.ServiceID) string { return ServiceDir(id) + "/" + volumeName }

// PublishOrigin records which files a service has. The caller owns the service.
func PublishOrigin(fsys fsbackend.FS, id cluster.ServiceID, host cluster.HostID, o Origin) error {
	return replaceFile(fsys, ServiceDir(id), originName, host, o.Append(nil))
}

// ReadOrigin returns the origin that PublishOrigin wrote last. It returns fault.NotFound when there
// is none.
func ReadOrigin(fsys fsbackend.FS, id cluster.ServiceID) (o Origin, err error) {
	name := ServiceDir(id) + "/" + originName
	b, err := readFile(fsys, name)
	if err != nil {
		return o, fmt.Errorf("discovery: origin of %s: %w", id, err)
	}
	o, err = DecodeOrigin(b)
	if err != nil {
		return o, fmt.Errorf("discovery: origin file %s: %w", name, err)
	}
	return o, nil
}

// Append adds the origin file (internal/control/FORMAT.md, "origin") to b.
func (o Origin) Append(b []byte) []byte { return control.Append(b, originKind, o) }

// DecodeOrigin decodes the output of Append. It returns the errors of [control.Decode].
func DecodeOrigin(b []byte) (o Origin, err error) {
	err = control.Decode(b, originKind, &o)
	if err != nil {
		return Origin{}, err
	}
	return o, nil
}
