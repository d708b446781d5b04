package cluster

// StandardClass is the storage class of an object whose request does not name a class. Every volume
// has this class.
const StandardClass = 0

// MaxStorageClass is the highest storage class.
const MaxStorageClass = 3

// StorageClasses knows the storage classes of a volume. Each class has object servers of its own.
type StorageClasses interface {
	// HasClass reports whether new objects can be stored in this storage class.
	HasClass(class uint8) bool
}
