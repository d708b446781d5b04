// Package freespace reads how much room a directory has, within the quotas above it.
package freespace

import (
	"errors"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"ostor/internal/base/hostdisk"
	"ostor/internal/mounts"
)

// Of returns the free and the total size of a directory's file system, in bytes. Both are 0 if the
// file system does not report its size. If a quota of CephFS leaves less room, Of returns the
// figures of that quota.
func Of(dir string) (free, size uint64, err error) {
	disk, err := hostdisk.Of(dir)
	if err != nil {
		// Return the bare errno. Callers name the directory themselves, and may compare the errno.
		return 0, 0, errors.Unwrap(err)
	}
	if disk.Size == 0 {
		return 0, 0, nil
	}
	free = uint64(disk.Free)
	size = uint64(disk.Size)
	if mounts.Judge(dir).Scheme != "cephfs" {
		return free, size, nil
	}

	// Look for quotas along the real path of the directory.
	dir, err = filepath.Abs(dir)
	if err != nil {
		return 0, 0, err
	}
	dir, err = filepath.EvalSymlinks(dir)
	if err != nil {
		return 0, 0, err
	}
	free, size = withinCephQuotas(dir, free, size, numberAttribute)
	return free, size, nil
}

// withinCephQuotas returns the room and the size of the tightest quota on dir or above it. If no
// quota leaves less room than the argument "free", it returns its arguments "free" and "size"
// unchanged. The quotas must be read from extended attributes, because statfs shows only a quota on
// the root of the mount. The function "attribute" is numberAttribute, except in tests.
func withinCephQuotas(dir string, free, size uint64, attribute func(dir, name string) uint64) (uint64, uint64) {
	// Walk up to the root, which is its own parent.
	for below := ""; dir != below; below, dir = dir, filepath.Dir(dir) {
		quota := attribute(dir, "ceph.quota.max_bytes")
		if quota == 0 {
			continue
		}
		used := attribute(dir, "ceph.dir.rbytes")
		if room := quota - min(quota, used); room < free {
			free = room
			size = quota
		}
	}
	return free, size
}

// numberAttribute returns the number in an extended attribute, or 0 if there is none.
func numberAttribute(dir, name string) uint64 {
	var text [32]byte
	length, err := unix.Getxattr(dir, name, text[:])
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(string(text[:length]), 10, 64)
	return n
}
