//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"

	"ostor/fsbackend"
)

// reportDirectWrites checks direct writes on a mount, prints whether the mount's cache hides them,
// and returns the exit code. It must run on the machine that has the mount.
func reportDirectWrites(mount string) int {
	hidden, err := checkDirectWrites(mount)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return exitFailed
	}
	fmt.Println(hidden)
	return exitPassed
}

// checkDirectWrites checks that a cached read sees what fsbackend.WriteDirectAt has written. On
// ceph-fuse, a cached read after a write with O_DIRECT returns the old bytes, so fsbackend must
// write through the cache there. hidden reports whether fsbackend has found that this mount behaves
// so.
func checkDirectWrites(mount string) (hidden bool, err error) {
	fsys, err := fsbackend.NewOS(mount)
	if err != nil {
		return false, err
	}
	f, err := fsys.Create("direct-writes")
	if err != nil {
		return false, err
	}
	defer func() {
		_ = f.Close()
		_ = fsys.Remove(f.Name())
	}()

	// Write the same range five times, each time with another letter. From the second round on, the
	// cache may have the bytes of the round before.
	const size = 128 << 10
	for round := range byte(5) {
		b := fsbackend.AlignedBuffer(size)
		got := make([]byte, size)
		for i := range b {
			b[i] = 'A' + round
		}
		if _, err := fsbackend.WriteDirectAt(f, b, 0); err != nil {
			return false, err
		}
		if err := f.Datasync(); err != nil {
			return false, err
		}
		if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, b) {
			return false, fmt.Errorf("direct writes: round %d reads back %q (%w)", round, got[:1], err)
		}
	}
	return fsbackend.CacheHidesDirectWrites(fsys), nil
}
