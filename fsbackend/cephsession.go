package fsbackend

import "golang.org/x/sys/unix"

// A client of CephFS answers listings and look-ups from its cache for as long as it believes that
// its session is alive. Normally the client stops using the cache before the metadata server gives
// the session up. But a client that is blocklisted while it cannot reach the servers does not learn
// of that, and other hosts may change the cached directories at once. So code that draws a
// conclusion from a missing name must first confirm that the session is still alive.

// cephKernel is the type that /proc/self/mountinfo shows for the kernel's client of CephFS.
const cephKernel = "ceph"

// sessionAttribute is an extended attribute of every directory on CephFS. Both the kernel client
// and ceph-fuse always fetch it from the metadata server. That server answers without asking other
// clients, so a lost host cannot block the answer.
const sessionAttribute = "ceph.dir.rfiles"

// SessionConfirmer is implemented by an FS that behaves like CephFS. Tests implement it. See
// [ConfirmSession].
type SessionConfirmer interface {
	ConfirmSession(dir string) error
}

// OnCephFS reports whether fsys is on a mount of CephFS, through the kernel or through ceph-fuse.
// On CephFS, a lost host blocks changes of each directory that it has looked into.
func OnCephFS(fsys FS) bool { return confirmerOf(fsys) != nil }

// ConfirmSession returns when the metadata server of CephFS has answered a question about a
// directory. A listing or a look-up that begins afterwards shows every name that existed before the
// call. On other file systems, ConfirmSession does nothing.
func ConfirmSession(fsys FS, dir string) error {
	confirmer := confirmerOf(fsys)
	if confirmer == nil {
		return nil
	}
	return confirmer.ConfirmSession(dir)
}

// confirmerOf returns the SessionConfirmer of the FS that fsys is or wraps. It returns nil if that
// FS is neither on CephFS nor behaves like it.
func confirmerOf(fsys FS) SessionConfirmer {
	for {
		switch f := fsys.(type) {
		case *osFS:
			if f.kind != cephFUSE && f.kind != cephKernel {
				return nil
			}
			return cephSession{f}
		case SessionConfirmer:
			return f
		case interface{ Unwrap() FS }:
			fsys = f.Unwrap()
		default:
			return nil
		}
	}
}

// cephSession is the session of a real mount of CephFS.
type cephSession struct{ mount *osFS }

// ConfirmSession implements [SessionConfirmer]. It reads an attribute of the directory that the
// client never caches, so the metadata server must answer.
func (s cephSession) ConfirmSession(dir string) error {
	fd, err := s.mount.openat(dir, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return pathError("open", dir, err)
	}
	defer func() { _ = unix.Close(fd) }()
	var value [32]byte // The value, a decimal number, is not used.
	err = retry(func() error {
		_, err := unix.Fgetxattr(fd, sessionAttribute, value[:])
		return err
	})
	return pathError("ask the metadata server about", dir, err)
}
