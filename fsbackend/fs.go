package fsbackend

// FS is a tree of files. It is safe for concurrent use.
type FS interface {
	// Create makes a new file and opens it for reading and writing. Only its owner can access it
	// (0600). Create returns fs.ErrExist when the name is taken. When several callers on any number
	// of mounts create the same name, one of them succeeds. The name is durable after SyncDir.
	Create(name string) (File, error)

	// Open opens an existing file for reading and writing. It returns fs.ErrNotExist when there is
	// none.
	Open(name string) (File, error)

	// OpenRead opens an existing file for reading. Writes to it fail.
	OpenRead(name string) (File, error)

	// Rename changes the name of a file, and replaces any file that has the new name. On this mount
	// the change is atomic. Another mount may see the old state for seconds, so use Rename only for
	// files that no other host reads. The change is durable after SyncDir of both directories.
	Rename(from, to string) error

	// Remove removes a file or an empty directory. Open descriptors of the file continue to work on
	// this mount.
	Remove(name string) error

	// MkdirAll makes a directory (0700) and its missing parents. It returns nil when the directory
	// exists. The new names are durable after SyncDir of each parent.
	MkdirAll(name string) error

	// List returns the sorted names, not paths, in a directory. It includes every name whose
	// creation returned before List began.
	List(dir string) ([]string, error)

	// Stat returns the size and kind of a file or directory. It does not follow symbolic links.
	Stat(name string) (Info, error)

	// SyncDir makes creations, renames and removals in a directory durable.
	SyncDir(dir string) error
}

// Info describes a file or directory.
type Info struct {
	Size  int64 // in bytes; 0 for directories
	Dir   bool
	Link  bool  // a symbolic link, which an FS never follows
	Alloc int64 // bytes that the file occupies, as the file system reports it
}

// File is an open file. It is safe for concurrent use. Calls of ReadAt and WriteAt for disjoint
// ranges do not affect each other.
type File interface {
	// Name returns the name by which the file was opened, for messages.
	Name() string

	// ReadAt works like io.ReaderAt: n < len(p) only with an error, and io.EOF at the end of the
	// file. When another host has written the file, ReadAt may return old bytes from this host's
	// cache. See "Other hosts" in the package comment.
	ReadAt(p []byte, off int64) (n int, err error)

	// ReadUncachedAt is ReadAt from the storage itself: it bypasses the caches of this host. Each
	// call costs a round trip to the servers of the file system. Use it for recovery, for small
	// files, and to read bytes again that seem damaged.
	ReadUncachedAt(p []byte, off int64) (n int, err error)

	// WriteAt works like io.WriterAt. It extends a file that ends before off+len(p). After an
	// error, any part of the range may have been written.
	WriteAt(p []byte, off int64) (n int, err error)

	// Datasync makes all content written before the call durable, and the file's size
	// (fdatasync(2)). One call can serve several writers.
	Datasync() error

	// Sync is Datasync, and also makes the file's other attributes durable (fsync(2)).
	Sync() error

	// Size returns the file's length in bytes.
	Size() (int64, error)

	// Truncate sets the file's length. The length is durable after Sync.
	Truncate(size int64) error

	// Allocate reserves space for [off, off+length) and extends the file to this range. The added
	// bytes are zeroes. It returns fault.NotSupported when the mount cannot do this. Then write
	// zeroes instead.
	Allocate(off, length int64) error

	// PunchHole frees the space of [off, off+length). The range then reads as zeroes. It returns
	// fault.NotSupported when the mount cannot do this.
	PunchHole(off, length int64) error

	// Lock takes the exclusive advisory lock of the whole file for this open file, without waiting.
	// It returns fault.Exists when another open file holds the lock. The lock ends with Close or
	// with the process. On a cluster mount the lock may work only within this host, so it never
	// proves ownership.
	Lock() error

	// Close closes the file. It makes nothing durable.
	Close() error
}
