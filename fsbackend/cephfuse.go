package fsbackend

// ceph-fuse has a cache in its own process, which Ceph keeps right across hosts. The kernel hands
// it each read and write in requests of 128 KiB. That leads to two rules:
//
//  1. No write is direct. Each request would wait for the OSDs, whereas the cache joins requests to
//     writes of 4 MiB. The cache would also go on returning the old bytes, even to a program that
//     copies the store.
//  2. Nothing passes through the kernel's page cache. A read keeps its pages locked while it waits
//     for ceph-fuse, and ceph-fuse must drop these pages when another host writes the file. Each
//     can then wait for the other for ever.

const cephFUSE = "fuse.ceph-fuse"

// OnCephFUSE reports whether fsys is on a mount of ceph-fuse. Another FS can tell with a method of
// this name.
func OnCephFUSE(fsys FS) bool {
	if f, ok := fsys.(interface{ OnCephFUSE() bool }); ok {
		return f.OnCephFUSE()
	}
	o := osOf(fsys)
	return o != nil && o.kind == cephFUSE
}
