package unitguard

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestGuard checks the guard's warning and exit code for several files, each with the passphrase
// that systemd would have passed on from it.
func TestGuard(t *testing.T) {
	const ignores, changes = "systemd ignores the passphrase", "or changes the passphrase"
	// In each case, "text" is the file, and "arrived" is the passphrase that systemd has passed on.
	for name, tc := range map[string]struct{ text, arrived, warning string }{
		"no file":         {},
		"other variables": {text: "# the passphrase\nBACKUP_EVERY=1m\n"},
		"comments":        {text: "A=b\n#" + variable + "=a\n ; " + variable + "=b\n"},
		"quotes":          {text: variable + `='se\cret'` + "\r\n", arrived: `se\cret`},
		"the last counts": {text: variable + "=old\n" + variable + "=secret", arrived: "secret"},
		"export":          {text: "# a\nexport " + variable + "=secret\n", warning: ignores},
		"byte order mark": {text: "\ufeff" + variable + "=secret\n", warning: ignores},
		"no UTF-8":        {text: "\xff" + variable + "=secret\n", warning: ignores},
		"empty":           {text: variable + "=\n", warning: ignores},
		"backslash":       {text: variable + `=se\cret`, arrived: "secret", warning: changes},
		"a skipped last":  {text: variable + "=old\nexport " + variable + "=secret", arrived: "old", warning: changes},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(variable, tc.arrived)
			file := filepath.Join(t.TempDir(), "backup.env")
			fallback := filepath.Join(t.TempDir(), "ostor.env")
			for name, text := range map[string]string{file: tc.text, fallback: "of the last start"} {
				if text == "" {
					continue
				}
				if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			run := func(want int, args ...string) {
				var out strings.Builder
				code := Run(args, &out)
				said := out.String()
				if code != want || !strings.Contains(said, tc.warning) {
					t.Errorf("%v: exit code %d, want %d; it says %q, want %q", args, code, want, said, tc.warning)
				}
				if tc.warning == "" && said != "" {
					t.Errorf("%v: it says %q, want no warning", args, said)
				}
				if strings.Contains(said, "secret") {
					t.Errorf("%v: it shows the passphrase: %q", args, said)
				}
			}

			// If systemd ignores the passphrase, the guard stops a backup unit. A server's unit
			// names a fallback file, so it starts, and the guard writes an empty passphrase to that
			// file. If systemd does not ignore the passphrase, the guard removes the old fallback
			// file.
			backupCode := 0
			want := ""
			if tc.warning == ignores {
				backupCode = 1
				want = variable + "=\n"
			}
			run(backupCode, file)
			run(0, file, fallback)
			if got, err := os.ReadFile(fallback); string(got) != want || unlessMissing(err) != nil {
				t.Errorf("the fallback has %q, want %q: %v", got, want, err)
			}
		})
	}
}
