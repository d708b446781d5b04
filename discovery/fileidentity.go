package discovery

import (
	"fmt"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
)

var fileIdentityKind = control.Kind{Name: "origin", Version: 1}

// FileIdentity distinguishes the files of a service from a copy of them. The service's volume file
// is written once and never changed. A copy of it is another file, with another inode number and
// change time.
type FileIdentity struct {
	Inode   uint64 `json:"inode"`   // the inode number of the volume file
	Changed int64  `json:"changed"` // the change time of the volume file, in nanoseconds since 1970

	// Suspect says that the files may have been copied while the service ran, and that nobody has
	// checked them since.
	Suspect bool `json:"suspect"`
}

// IsCopyOf reports whether the file that o describes is a copy of the file that original describes.
// Both the inode number and the change time must differ: chown and chmod change only the time, and
// a mount that renumbers its files changes only the inode number.
func (o FileIdentity) IsCopyOf(original FileIdentity) bool {
	return o.Inode != original.Inode && o.Changed != original.Changed
}

// VolumeFile returns the file of a service that a FileIdentity describes.
func VolumeFile(id cluster.ServiceID) string { return ServiceDir(id) + "/" + volumeName }

// PublishFileIdentity records the file identity of a service. The caller must own the service. host
// is the id of the calling host.
func PublishFileIdentity(fsys fsbackend.FS, id cluster.ServiceID, host cluster.HostID, o FileIdentity) error {
	return replaceFile(fsys, ServiceDir(id), fileIdentityName, host, o.Append(nil))
}

// ReadFileIdentity returns the identity that PublishFileIdentity wrote last. It returns
// fault.NotFound when there is none.
func ReadFileIdentity(fsys fsbackend.FS, id cluster.ServiceID) (o FileIdentity, err error) {
	name := ServiceDir(id) + "/" + fileIdentityName
	b, err := readFile(fsys, name)
	if err != nil {
		return o, fmt.Errorf("discovery: origin of %s: %w", id, err)
	}
	o, err = DecodeFileIdentity(b)
	if err != nil {
		return o, fmt.Errorf("discovery: origin file %s: %w", name, err)
	}
	return o, nil
}

// Append encodes o as a control file (internal/control/FORMAT.md, "origin"), and appends the bytes
// to b.
func (o FileIdentity) Append(b []byte) []byte { return control.Append(b, fileIdentityKind, o) }

// DecodeFileIdentity decodes the output of Append. It returns the errors of [control.Decode].
func DecodeFileIdentity(b []byte) (o FileIdentity, err error) {
	err = control.Decode(b, fileIdentityKind, &o)
	if err != nil {
		return FileIdentity{}, err
	}
	return o, nil
}
