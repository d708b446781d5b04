package rig

import "slices"

// FileSystem is what the hosts of a cluster share: a [SharedDirectory], a [Simulator], or a real
// cluster file system, which integration/clusterfs starts.
type FileSystem interface {
	// Mounts returns the directory in which each host sees the file system.
	Mounts() []string
}

// FaultyFileSystem is a file system whose mounts can fail. The argument mount of its methods is an
// index into the result of Mounts.
type FaultyFileSystem interface {
	FileSystem
	// Freeze stops the file system's client for one mount. Calls on that mount block, and take
	// effect after Thaw.
	Freeze(mount int) error
	Thaw(mount int) error
	// Break makes all calls on a mount fail.
	Break(mount int) error
	// Mend makes a mount work again. It leaves a working mount alone.
	Mend(mount int) error
	// Stall makes the calls on all mounts block until EndStall.
	Stall() error
	EndStall() error
}

// Directories is a file system that is mounted already. It lists the directory in which each host
// sees the file system.
type Directories []string

// Mounts implements [FileSystem].
func (d Directories) Mounts() []string { return d }

// SharedDirectory returns one new directory as the file system of the given number of hosts. It
// needs no root privileges.
func SharedDirectory(t T, hosts int) Directories {
	t.Helper()
	return slices.Repeat(Directories{t.TempDir()}, hosts)
}
