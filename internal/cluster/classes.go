package cluster

// StandardClass is the storage class of objects whose request names none. Every volume has it.
const StandardClass = 0

// MaxStorageClass is the highest storage class.
const MaxStorageClass = 3

// StorageClasses knows the storage classes of a volume. Each class has object servers of its own.
type StorageClasses interface {
	// HasClass reports whether new objects can have a storage class.
	HasClass(class uint8) bool
}
