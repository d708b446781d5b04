package integration

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestUnits lets systemd-analyze check the systemd units in contrib. The exposure score that its
// security check gives each unit must be at most 2 of 10.
func TestUnits(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("needs systemd-analyze: contrib/install-e2e-deps.sh installs it")
	}
	units, err := filepath.Glob("../contrib/*.service")
	if err != nil || len(units) != 6 {
		t.Fatalf("got %v, %v", units, err)
	}
	// The expression matches the allowed command lines: a daemon without arguments, ostor serve, a
	// backup, or a verification.
	program := regexp.MustCompile(
		`(?m)^ExecStart=/usr/local/bin/ostor(-\w+| serve /var/lib/ostor/data|-ctl backup --(all|verify) .*)$`)
	for _, name := range units {
		unit, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !program.Match(unit) {
			t.Errorf("%s starts another program", name)
		}
		// The units for backups have no ExecReload, because SIGHUP would stop a backup. All other
		// units have one.
		reloads := bytes.Contains(unit, []byte("\nExecReload="))
		wantReload := !strings.Contains(name, "backup")
		if reloads != wantReload {
			t.Errorf("%s has ExecReload: %t", name, reloads)
		}

		// Each unit that can make backups must first check that systemd has read their passphrase.
		const guard = "+/usr/local/bin/ostor --guard-passphrase /etc/ostor/backup.env"
		backsUp := !strings.Contains(name, "cfgd") && !strings.Contains(name, "verify")
		if guarded := bytes.Contains(unit, []byte(guard)); guarded != backsUp {
			t.Errorf("%s guards the passphrase: %t", name, guarded)
		}

		// systemd-analyze refuses a unit whose program is not installed, so give it a copy that
		// runs /bin/true.
		file := filepath.Join(t.TempDir(), filepath.Base(name))
		unit = program.ReplaceAll(unit, []byte("ExecStart=/bin/true"))
		unit = bytes.ReplaceAll(unit, []byte(guard), []byte("+/bin/true"))
		if err := os.WriteFile(file, unit, 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command("systemd-analyze", "verify", "--man=no", file).CombinedOutput()
		if err != nil || len(out) > 0 {
			t.Errorf("verify %s: %v\n%s", name, err, out)
		}
		// The threshold is in tenths of the score.
		out, err = exec.Command("systemd-analyze", "security", "--no-pager", "--offline=yes", "--threshold=20",
			file).CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
