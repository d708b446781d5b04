//go:build linux

package fuse

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
)

// TestSignalDuringAStart sends SIGTERM to each program that takes leases, at many moments after its
// first claim.
func TestSignalDuringAStart(t *testing.T) {
	t.Parallel()
	s := bare(t)
	harness.Must(t, errors.Join(os.Mkdir(s.path("host0"), 0o700), os.Mkdir(s.path("backup"), 0o700)))
	on := func(args ...string) []string { return append(s.on(0, args...), "--profile", "safe") }
	made, store := s.init(on("--ns", "2", "--os", "1")), on()[0]
	claims := func() int {
		all, _ := filepath.Glob(filepath.Join(store, "services/*/gen/*.claim"))
		return len(all)
	}
	for _, command := range [][]string{
		append([]string{"ostor", "serve"}, on("--listen", "127.0.0.1:0", "--console", "none")...),
		append([]string{"ostor-ns"}, on("--service", made.NameServers[0])...),
		append([]string{"ostor-os"}, on("--service", made.ObjectServers[0])...),
		append([]string{"ostor-agentd"}, on()...),
		append([]string{"ostor-ctl", "fsck"}, on()...),
		append([]string{"ostor-ctl", "trash", "list"}, on()...),
		slices.Concat([]string{"ostor", "backup"}, on(s.path("backup"))),
	} {
		for delay := time.Duration(0); delay < 300*time.Millisecond; delay += delay + time.Millisecond {
			before, p := claims(), s.start(command[0], command[1:]...)
			harness.Within(hang).Every(time.Millisecond).Until(t, fmt.Sprint("a claim of ", command), func() bool {
				return claims() > before
			})
			time.Sleep(delay)
			if err := p.Stop(syscall.SIGTERM, hang); errors.Is(err, harness.ErrStuck) {
				t.Fatal(err)
			}
			if left := unreleased(t, store); len(left) > 0 {
				t.Fatalf("%q, stopped %v after its claim, leaves no release of %q:\n%s", command, delay, left, p.Log())
			}
		}
	}
	s.run("ostor-ctl", append([]string{"fsck"}, on()...)...)
}
