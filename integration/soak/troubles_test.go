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

	"ostor/internal/pause"
)

// trouble is what goes wrong in a round. cause calls begin when the trouble has begun, and worst at
// its worst moment. The trouble is over when cause returns. The pauses are how long it lasts: no
// check depends on them.
type trouble struct {
	name  string
	cause func(u *run, t *testing.T, begin, worst func())
}

// kills ends random processes with kill -9. They start again at once.
var kills = trouble{"kills", func(u *run, _ *testing.T, begin, worst func()) {
	begin()
	for i := range 6 {
		time.Sleep(time.Duration(u.r.IntN(800)) * time.Millisecond)
		u.end(pick(u.r, u.all()...), syscall.SIGKILL)()
		if i == 3 {
			worst()
		}
	}
}}

// outage stops an object server, and freezes another process for a part of that time.
var outage = trouble{"outage", func(u *run, _ *testing.T, begin, worst func()) {
	defer u.end(process(pick(u.r, u.descriptor().Class(0)...).String()), syscall.SIGTERM)()
	begin()
	frozen := pick(u.r, u.all()...)
	u.signal(frozen, syscall.SIGSTOP)
	time.Sleep(2 * time.Second)
	u.signal(frozen, syscall.SIGCONT)
	worst()
	time.Sleep(2 * time.Second)
}}

// archiveAway stops the second store until lifecycle rules would have deleted what waits for it.
var archiveAway = trouble{"archive-away", func(u *run, _ *testing.T, begin, worst func()) {
	defer u.end(archive, syscall.SIGTERM)()
	begin()
	time.Sleep(8 * time.Second)
	worst()
}}

// fullDisk takes all free bytes, and kills the whole store. It must start and serve reads.
var fullDisk = trouble{"full-disk", func(u *run, t *testing.T, begin, worst func()) {
	filler := filepath.Join(u.disk, "filler")
	defer func() {
		must(t, errors.Join(os.Remove(filler), u.resize(diskSize)))
	}()
	f, err := os.Create(filler)
	must(t, err)
	defer f.Close()
	await(t, "a small disk", func() error {
		var st syscall.Statfs_t
		must(t, syscall.Statfs(u.disk, &st))
		return u.resize(fmt.Sprintf("nr_blocks=%d", st.Blocks-st.Bfree+256))
	})
	fill := func() {
		for err := error(nil); err == nil; {
			_, err = f.Write(public[:4096])
		}
	}
	fill()
	defer pause.Every(2*time.Millisecond, fill)() // also what the store frees meanwhile
	begin()
	time.Sleep(3 * time.Second)
	worst()
	u.endAll(syscall.SIGKILL)
	u.startAll()
	if err := u.readSettled(t); err != nil {
		t.Errorf("after kill -9 on a full disk: %v", err)
	}
}}

func (u *run) resize(option string) error {
	return syscall.Mount("none", u.disk, "tmpfs", syscall.MS_REMOUNT, option)
}
