//go:build linux

package soak

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/testkit/must"
)

// trouble is what goes wrong during a round. Its function cause calls begin once the trouble has
// begun, and worst at the trouble's worst moment. The trouble is over when cause returns. The
// sleeps in cause only set how long the trouble lasts, and no check depends on them.
type trouble struct {
	name  string
	cause func(u *run, t *testing.T, begin, worst func())
}

// kills kills random processes with SIGKILL. The supervisor restarts each at once.
var kills = trouble{"kills", func(u *run, _ *testing.T, begin, worst func()) {
	begin()
	for i := range 6 {
		time.Sleep(time.Duration(u.r.IntN(800)) * time.Millisecond)
		u.processes.Restart(pick(u.r, u.processes.Names()...), syscall.SIGKILL)
		if i == 3 {
			worst()
		}
	}
}}

// outage stops an object server, and freezes another process for a part of that time.
var outage = trouble{"outage", func(u *run, _ *testing.T, begin, worst func()) {
	server := pick(u.r, u.descriptor().Class(0)...).String()
	u.processes.End(server, syscall.SIGTERM)
	defer u.processes.Start(server)
	begin()
	frozen := pick(u.r, u.processes.Names()...)
	u.processes.Signal(frozen, syscall.SIGSTOP)
	time.Sleep(2 * time.Second)
	u.processes.Signal(frozen, syscall.SIGCONT)
	worst()
	time.Sleep(2 * time.Second)
}}

// archiveAway stops the second store for so long that the lifecycle rule becomes due for objects
// that still wait to be replicated there.
var archiveAway = trouble{"archive-away", func(u *run, _ *testing.T, begin, worst func()) {
	u.processes.End(archive, syscall.SIGTERM)
	defer u.processes.Start(archive)
	begin()
	time.Sleep(8 * time.Second)
	worst()
}}

// fullDisk uses up all free bytes of the disk.
var fullDisk = exhaustion("full-disk", func(st *syscall.Statfs_t) string {
	return fmt.Sprint("nr_blocks=", st.Blocks-st.Bfree+256)
}, public[:4096])

// noInodes uses up all free inodes of the disk. The servers can still append to their logs, but
// cannot create files.
var noInodes = exhaustion("no-inodes", func(st *syscall.Statfs_t) string {
	return fmt.Sprint("nr_inodes=", st.Files-st.Ffree+16)
}, nil)

// exhaustion returns a trouble that fills the disk. It shrinks the disk with the mount option from
// the function "option", and keeps it full with files that have the given content. Empty files use
// up only inodes. The trouble then kills the whole store, which must start again and serve reads.
func exhaustion(name string, option func(*syscall.Statfs_t) string, content []byte) trouble {
	return trouble{name, func(u *run, t *testing.T, begin, worst func()) {
		filler := filepath.Join(u.disk, "filler")
		must.Succeed(t, os.Mkdir(filler, 0o700))
		defer func() { must.Succeed(t, errors.Join(os.RemoveAll(filler), u.resize(diskSize))) }()
		wait.For(t, "a small disk", func() error {
			var st syscall.Statfs_t
			must.Succeed(t, syscall.Statfs(u.disk, &st))
			return u.resize(option(&st))
		})
		files := 0
		fill := func() {
			for os.WriteFile(filepath.Join(filler, fmt.Sprint(files)), content, 0o600) == nil {
				files++
			}
		}
		fill()
		defer pause.Every(2*time.Millisecond, fill)() // Also fill the space that the store frees meanwhile.
		begin()
		time.Sleep(3 * time.Second)
		worst()
		if len(content) > 0 {
			u.processes.EndAll(syscall.SIGKILL)
		} else {
			// Without free inodes, do not kill the store while a bucket changes. After such a kill,
			// buckets can get 503 until an inode is free (docs/design/storage.md).
			u.changingBuckets.Lock()
			u.processes.EndAll(syscall.SIGKILL)
			u.changingBuckets.Unlock()
		}
		u.processes.StartAll()
		if err := u.readSettled(t); err != nil {
			t.Errorf("after kill -9 on a full disk: %v\n%s", err, u.processes.LastWarnings())
		}
	}}
}

// resize remounts the tmpfs of the first store with an option that sets its limits.
func (u *run) resize(option string) error {
	return syscall.Mount("none", u.disk, "tmpfs", syscall.MS_REMOUNT, option)
}
