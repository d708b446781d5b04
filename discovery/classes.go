package discovery

import (
	"errors"
	"fmt"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// attributesName is the file in a service's directory that records the directory's attributes.
const attributesName = "attributes"

// Attributes tell the file system how to store the directories of services, for example with how
// many replicas.
type Attributes struct {
	// Text is the attributes in the syntax of package attributes.
	Text string
	// Set gives the attributes to a new directory, before it has files. It is nil if there are no
	// attributes.
	Set func(dir string) error
}

// apply gives the attributes to the new directory of a service.
func (a *Attributes) apply(dir string) error {
	if a.Set == nil {
		return nil
	}
	return a.Set(dir)
}

// record stores the text of the attributes in the directory of a service.
func (a *Attributes) record(fsys fsbackend.FS, dir string) error {
	if a.Text == "" {
		return nil
	}
	return createFile(fsys, dir+"/"+attributesName, []byte(a.Text+"\n"))
}

// AttributesOf returns the text of the attributes of a service's directory, or "" if it has none. A
// server that is added to the same storage class needs the same attributes.
func AttributesOf(fsys fsbackend.FS, id cluster.ServiceID) (string, error) {
	b, err := readFile(fsys, ServiceDir(id)+"/"+attributesName)
	if errors.Is(err, fault.NotFound) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("discovery: attributes of service %s: %w", id, err)
	}
	return string(trimNewline(b)), nil
}

func trimNewline(b []byte) []byte {
	if n := len(b); n > 0 && b[n-1] == '\n' {
		return b[:n-1]
	}
	return b
}

// RecordAttributes replaces the text that [AttributesOf] returns. host is the id of the calling
// host.
func RecordAttributes(fsys fsbackend.FS, id cluster.ServiceID, host cluster.HostID, text string) error {
	return replaceFile(fsys, ServiceDir(id), attributesName, host, []byte(text+"\n"))
}

// Class returns the object servers of a storage class, or nil if the volume does not have that
// class.
func (v *Volume) Class(class uint8) []cluster.ServiceID {
	for _, c := range v.Classes {
		if c.Class == class {
			return c.Servers
		}
	}
	return nil
}

// ClassOf returns the storage class of an object server, and those servers of the class that are
// not being removed from the volume.
func (v *Volume) ClassOf(id cluster.ServiceID) (class uint8, stay []cluster.ServiceID, found bool) {
	for _, c := range v.Classes {
		if slices.Contains(c.Servers, id) {
			return c.Class, slices.DeleteFunc(slices.Clone(c.Servers), v.IsLeaving), true
		}
	}
	return 0, nil, false
}
