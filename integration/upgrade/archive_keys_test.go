//go:build linux

package upgrade

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestUnfitKeysOfRelease lets 0.3.0 make backups with keys that today's programs refuse for a new
// repository. With the same key files, today's programs must continue and restore these backups,
// and must print a warning.
func TestUnfitKeysOfRelease(t *testing.T) {
	longtest.Only(t, "builds the programs of a release")
	t.Parallel()
	old := rig.Programs(releases.Since(t, "0.3.0")[0].Bin(t))

	// Each row has a file with a public key in place of a secret, or with a passphrase that is not
	// read as its author meant it.
	for _, tc := range []struct{ flag, file, text, warning string }{
		{"--backup-key-file", "key.pub", "age1" + strings.Repeat("q", 58), "public key"},
		{"--backup-key-file", "line", "OSTOR_BACKUP_PASSPHRASE=winter", "NAME=value"},
		{"--config", "cut.env", "OSTOR_BACKUP_PASSPHRASE=Tr0ub4dor$HORSE9", "is cut"},
		{"--config", "empty.env", "OSTOR_BACKUP_PASSPHRASE=#winter", "NOT encrypted"},
		{"--config", "cut.yaml", "backup-passphrase: winter #2026", "is cut"},
	} {
		t.Run(tc.file, func(t *testing.T) {
			t.Parallel()
			s := old.NewStore(t, "OSTOR_LOG_SIZE=16", "OSTOR_MEMTABLE=1")
			s.Prepare = func(cmd *exec.Cmd) { cmd.Dir = s.Home }
			harness.WriteFile(t, s.Path(tc.file), tc.text+"\n")
			must.Succeed(t, os.Mkdir(s.Path("place"), 0o700))

			// The release makes the first backup.
			repository := []string{"--backup-dir", "place", tc.flag, tc.file}
			backup := []string{"backup", s.Dir, "--all", "--contents"}
			s.Init()
			s.Run("ostor-ctl", slices.Concat(backup, repository)...)

			// Each command of today's programs must work, and warn.
			s.Programs = rig.Today(t)
			for _, args := range [][]string{backup, {"backup", "--list"}, {"backup", "--verify"},
				{"restore", s.Path("copy"), "--all"}} {
				out := harness.RunCombined(t, s.Command("ostor-ctl", slices.Concat(args, repository)...))
				if !strings.Contains(out, tc.warning) {
					t.Errorf("%q does not warn with %q:\n%s", args, tc.warning, out)
				}
			}
		})
	}
}
