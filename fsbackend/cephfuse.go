package fsbackend

// ceph-fuse has a cache in its own process, which Ceph keeps coherent across hosts. The kernel
// splits each read and write into requests of 128 KiB for ceph-fuse. That leads to two rules:
//
//  1. Never write with direct I/O. Each request would wait for the OSDs, whereas the cache of
//     ceph-fuse joins requests into writes of 4 MiB. That cache would also go on returning the old
//     bytes, even to a program that copies the store.
//  2. Never use the kernel's page cache. A read keeps its pages locked while it waits for
//     ceph-fuse, and ceph-fuse must drop these pages when another host writes the file. The read
//     and ceph-fuse can then deadlock.

// cephFUSE is the type of a ceph-fuse mount in /proc/self/mountinfo.
const cephFUSE = "fuse.ceph-fuse"

// OnCephFUSE reports whether fsys is on a mount of ceph-fuse. An FS that has its own method
// OnCephFUSE gives the answer itself.
func OnCephFUSE(fsys FS) bool {
	if f, ok := fsys.(interface{ OnCephFUSE() bool }); ok {
		return f.OnCephFUSE()
	}
	mount := osOf(fsys)
	return mount != nil && mount.kind == cephFUSE
}
