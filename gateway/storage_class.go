package gateway

import (
	"slices"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// storageClasses are the names of the storage classes 0 to cluster.MaxStorageClass.
var storageClasses [cluster.MaxStorageClass + 1]string = s3.StorageClasses

// otherClasses are classes of Amazon S3 that no volume has. Backup tools ask for them.
var otherClasses = []string{
	"INTELLIGENT_TIERING", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE", "EXPRESS_ONEZONE", "OUTPOSTS", "SNOW",
}

// storageClass returns the name of a stored class.
func storageClass(class uint8) string {
	if int(class) < len(storageClasses) {
		return storageClasses[class]
	}
	return storageClasses[cluster.StandardClass] // of a newer version of ostor
}

// newClass returns the storage class that the request wants for a new object.
func (c *call) newClass() (uint8, error) {
	name := c.header("X-Amz-Storage-Class")
	if name == "" {
		return cluster.StandardClass, nil
	}
	class := slices.Index(storageClasses[:], name)
	if class >= 0 && c.g.topology.HasClass(uint8(class)) {
		return uint8(class), nil
	}
	if c.g.settings.anyClass() && (class >= 0 || slices.Contains(otherClasses, name)) {
		return cluster.StandardClass, nil
	}
	return 0, s3.ErrInvalidStorageClass
}
