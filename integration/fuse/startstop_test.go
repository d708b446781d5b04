//go:build linux

package fuse

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// TestSignalDuringAStart sends SIGTERM to each program that takes leases, at many moments after its
// first claim. The program must stop, and release all leases that it has taken.
func TestSignalDuringAStart(t *testing.T) {
	long(t)
	s := rig.NewStore(t, "OSTOR_PROFILE=safe")
	s.Init("--ns", "2", "--os", "1")
	claims := func() []string {
		all, _ := filepath.Glob(filepath.Join(s.Dir, "services/*/gen/*.claim"))
		return all
	}
	for _, command := range [][]string{
		{"ostor", "serve", s.Dir, "--listen", "127.0.0.1:0", "--console", "none"},
		{"ostor-ns", s.Dir, "--service", s.Volume.NameServers[0]},
		{"ostor-os", s.Dir, "--service", s.Volume.ObjectServers[0]},
		{"ostor-agentd", s.Dir},
		{"ostor-ctl", "fsck", s.Dir},
		{"ostor-ctl", "trash", "list", s.Dir},
		{"ostor", "backup", s.Dir, t.TempDir()},
	} {
		// The delays after the claim are 0, 1, 3, 7 ms and so on, up to 255 ms.
		for delay := time.Duration(0); delay < 300*time.Millisecond; delay = 2*delay + time.Millisecond {
			// Compare the names of the claims, not their number, because a new owner removes older
			// claims.
			before := claims()
			isNew := func(claim string) bool { return !slices.Contains(before, claim) }
			p := launch(t, s, command[0], command[1:]...)
			harness.Within(hang).Every(time.Millisecond).Until(t, fmt.Sprint("a claim of ", command), func() bool {
				return slices.ContainsFunc(claims(), isNew)
			})
			time.Sleep(delay)
			if err := p.Stop(syscall.SIGTERM, hang); errors.Is(err, harness.ErrStuck) {
				t.Fatal(err)
			}
			if left := unreleased(t, s.Dir); len(left) > 0 {
				t.Fatalf("%q, stopped %v after its claim, leaves no release of %q:\n%s", command, delay, left, p.Log())
			}
		}
	}
	s.Run("ostor-ctl", "fsck", s.Dir)
}
