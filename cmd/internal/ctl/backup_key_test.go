package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/storetest"
)

// ageRecipient is a public key of the encryption tool age, which a user might mistake for a secret.
const ageRecipient = "age1k0y4hfla44s3j9ygtjragw5rmqcmsqckantzrms3ufsnr9dn234qhw3zdt"

// saved writes text to a new temporary file with the given name, and returns its path.
func saved(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// isEmpty reports whether dir is a readable directory with nothing in it.
func isEmpty(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && len(entries) == 0
}

// TestNewRepositoryRefusesFlawedKey checks that the first backup refuses a passphrase that is
// probably not what the user meant, and writes nothing.
func TestNewRepositoryRefusesFlawedKey(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	to := t.TempDir()
	h := host(t)
	// Each case has a flag, its value, and a text of the expected error.
	for _, tc := range [][3]string{
		{"--backup-key-file", saved(t, "key", ageRecipient), "public key"},
		{"--backup-key-file", t.TempDir(), "is a directory"},
		{"--config", saved(t, "c.env", "OSTOR_BACKUP_PASSPHRASE=a#b"), "single quotes"},
		{"--config", saved(t, "c.yaml", "backup-passphrase: #b"), "single quotes"},
		{"--config", saved(t, "c.yaml", "backup-passphrase: ${SECRET}"), "nothing has replaced"},
		{"--config", saved(t, "c.yaml", "backup-passphrase: "+saved(t, "key", "a")), "name of a file"},
	} {
		h.refused(fault.Invalid, tc[2], "backup", dir, "--all", "--contents", "--backup-dir", to, tc[0], tc[1])
	}
	if !isEmpty(to) {
		t.Error("a refused backup has written files")
	}
}

// TestNamesAreNotRevealed checks that no unencrypted name backup is written if a key is set, or if
// the directory has encrypted snapshots.
func TestNamesAreNotRevealed(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	to := t.TempDir()
	h := host(t)
	key := "--backup-key-file=" + saved(t, "key", "winter")
	// The # in this passphrase can be read as the start of a comment, which cuts it to "winter".
	cut := "--config=" + saved(t, "c.env", "OSTOR_BACKUP_PASSPHRASE=winter#2026")
	all := []string{"backup", dir, "--all", "--backup-dir", to}
	one := []string{"backup", dir, "--service", nsID, "--output", to + "/one"}

	// While a key is set in any way, both kinds of name backup are refused.
	for _, flag := range []string{key, cut, "--config=" + saved(t, "c.yaml", "backup-passphrase: #winter")} {
		h.refused(fault.Invalid, "is set", append(all, flag)...)
		h.refused(fault.Invalid, "is set", append(one, flag)...)
	}
	if !isEmpty(to) {
		t.Error("a refused backup has written files")
	}

	// Without a key, a name backup works. When an encrypted snapshot is then made in the same
	// directory, the command warns of the unencrypted name backup. From then on, name backups into
	// that directory are refused.
	h.must("not encrypted", append(all, "--backup-key-file=")...)
	h.must("NOT encrypted", append(all, "--contents", key)...)
	h.refused(fault.Invalid, "has encrypted backups", all...)
	h.refused(fault.Invalid, "has encrypted backups", one...)

	// A passphrase that the parser has cut at # opens the repository, with a warning.
	h.must("is cut or changed", append(all, "--contents", cut)...)
}

// TestListOfWrongRepository checks what backup --list says about a directory that is empty or next
// to the right one, and about name backups whose full backup is missing.
func TestListOfWrongRepository(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	top := t.TempDir()
	h := host(t)
	to := filepath.Join(top, "site", "ostor")
	if err := os.MkdirAll(to, 0o700); err != nil {
		t.Fatal(err)
	}

	// An empty directory is an error, except with --json. A directory with other files always is.
	h.refused(fault.NotFound, "has no backups", "backup", "--list", "--backup-dir", to)
	h.must(`{"backups":[]}`, "backup", "--list", "--json", "--backup-dir", to)
	h.refused(fault.NotFound, "has other files", "backup", "--list", "--json", "--backup-dir", top)

	// Make a full name backup, and one with only changes. If --backup-dir is then a directory above
	// or below the right one, the error must name the right one.
	for range 2 {
		h.must("1 name server", "backup", dir, "--all", "--backup-dir", to)
	}
	h.must("1 name server, everything (only names, no contents)", "backup", "--list", "--backup-dir", to)
	full, err := filepath.Glob(to + "/*/*.all")
	if err != nil || len(full) != 1 {
		t.Fatal(full, err)
	}
	for _, wrong := range []string{top, filepath.Dir(to), filepath.Dir(full[0])} {
		h.refused(fault.NotFound, "but "+to+" has", "backup", "--list", "--json", "--backup-dir", wrong)
	}

	// Without the full backup, the changes that build on it are damaged too.
	if err := os.Remove(full[0]); err != nil {
		t.Fatal(err)
	}
	if out := h.must("DAMAGED", "backup", "--list", "--backup-dir", to); strings.Count(out, "DAMAGED") != 2 {
		t.Errorf("changes without their base count as intact:\n%s", out)
	}
	if out := h.must("complete", "backup", "--list", "--json", "--backup-dir", to); strings.Contains(out,
		`"complete":true`) {
		t.Errorf("a damaged backup counts as complete:\n%s", out)
	}
}
