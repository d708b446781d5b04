package driveimport

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestMoreThanHalfFull checks that 400 MiB on a file system of 640 MiB can only be imported by a
// move.
func TestMoreThanHalfFull(t *testing.T) {
	longtest.Only(t, "it writes 800 MiB")
	s := newSite(t)
	if err := syscall.Mount("tmpfs", s.dir, "tmpfs", 0, "size=640m"); err != nil {
		t.Skipf("needs root: %v", err)
	}
	t.Cleanup(func() { must.Succeed(t, syscall.Unmount(s.dir, syscall.MNT_DETACH)) })
	s.withFS()
	for i := range 20 {
		s.write(map[string]string{fmt.Sprint("large/", i): strings.Repeat("x", 20<<20)})
	}
	s.stops("make room", "--import-move")
	s.options.Move = true
	// A move is refused while the drive has a symbolic link, and succeeds without it.
	must.Succeed(t, os.Symlink("0", s.dir+"/large/link"))
	s.stops("symbolic link")
	must.Succeed(t, os.Remove(s.dir+"/large/link"))
	must.Succeed(t, s.start())
	s.hasFS()
	s.wants(root, "/large/19", "20971520 xxx")
}
