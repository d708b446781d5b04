package ctl

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ostor/internal/testkit/storetest"
)

// TestEveryday types ostor backup and ostor restore as a new user might, in one directory.
func TestEveryday(t *testing.T) {
	h := host(t)
	store := storetest.Copy(t)
	t.Chdir(t.TempDir())
	t.Setenv("OSTOR_MOUNT", "")
	t.Setenv("OSTOR_BACKUP_CONTENTS", "false")
	if err := errors.Join(os.Symlink(store, "data"), os.Mkdir("unmounted", 0o700), os.Mkdir("names", 0o700),
		os.WriteFile("template", []byte("${KEY}"), 0o600), os.Symlink("backup", "link"),
		os.MkdirAll("home/photos", 0o700), os.WriteFile("key", []byte("a passphrase\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	// run runs a command line, and checks whether it succeeds, and that its output contains want.
	run := func(line string, succeeds bool, want string) {
		t.Helper()
		root := &cobra.Command{Use: "ostor", SilenceUsage: true}
		root.AddCommand(Backup(), Restore())
		var out strings.Builder
		root.SetOut(&out)
		root.SetErr(&out)
		root.SetArgs(append(strings.Fields(line), "--profile", "safe", "--local-dir", filepath.Join(h.local, "local"),
			"--run-dir", filepath.Join(h.local, "run")))
		if err := root.ExecuteContext(t.Context()); (err == nil) != succeeds || !strings.Contains(out.String(), want) {
			t.Errorf("ostor %s: %v, want %q:\n%s", line, err, want, &out)
		}
	}
	works := func(line, want string) {
		t.Helper()
		run(line, true, want)
	}
	fails := func(line, want string) {
		t.Helper()
		run(line, false, want)
	}

	// "data" is the store, and "backup" will be the repository. Mistakes in the first backup are
	// refused, and create nothing.
	fails("backup data", "name the repository")
	fails("backup backup data", "swapped: put data before backup")
	fails("backup s3://vault data", "swapped")
	fails("backup data data", "is a store, not a repository")
	fails("backup data missing/backup", "is its disk mounted?")
	fails("backup data unmounted/backup", "is its disk mounted?")
	fails("backup data data/backup", "is in the ostor directory")
	fails("backup data "+store+"/backup", "is in the ostor directory")
	fails("backup "+store+" data/backup", "is in the ostor directory")
	fails("backup data backup --key-file template", "refusing this passphrase")
	fails("backup data home", "has other files")
	fails("backup data backup --contents=false", "for name backups")
	fails("backup data backup --backup-dir other", "name the repository once")
	fails("backup typo backup", "holds no store")
	for _, dir := range []string{"backup", "missing", "unmounted/backup", "data/backup", "home/header", "other"} {
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("a backup that was refused has made %s", dir)
		}
	}

	// Make three snapshots, with the arguments in different forms, and restore the last one.
	works("backup data backup --keep 30d --rate unlimited", "with contents")
	works("backup data --all --contents --backup-dir backup --backup-keep 30d", "with contents")
	works("backup --mount data backup --json", `"contents":true`)
	works("backup --list backup", "the whole store")
	works("backup --verify backup", "3 backups")
	fails("restore new backup", "swapped: put backup before new")
	fails("restore data backup --bucket photos", "swapped")
	fails("restore backup data", "is not empty")
	fails("restore unmounted new", "has no backups")
	fails("restore backup link/points/new", "is in the repository")
	fails("restore backup data/services/new", "is in the store")
	works("restore backup backup/trial", "trial is the store as of")
	works("restore backup new", "new is the store as of")

	// inspect must know all files that the backups have written to the store.
	check := Command()
	var out strings.Builder
	check.SetOut(&out)
	check.SetArgs([]string{"inspect", "check", "data"})
	if err := check.ExecuteContext(t.Context()); err != nil || strings.Contains(out.String(), "unknown file") {
		t.Errorf("inspect after a backup: %v\n%s", err, &out)
	}

	// ostor restore never uses a name backup.
	h.must("CANNOT bring a lost store back. For that, run ostor backup", "backup", "data", "--all",
		"--backup-dir", "names")
	fails("restore names data", "has only name backups")
	fails("restore names newer", "has only name backups")
	// Add a name backup that is newer than all snapshots. ostor restore must not use it.
	h.must("warning", "backup", "data", "--all", "--backup-dir", "backup")
	fails("restore backup data", "is not empty")
	fails("restore backup data --service "+nsID, "for name backups")

	// A repository that has vanished is made again only with --new-repository. The test uses the
	// former name of that flag, --new-place.
	if err := os.Rename("backup", "away"); err != nil {
		t.Fatal(err)
	}
	fails("backup data backup", "had snapshots, and is gone")
	works("backup data backup --new-place --rate unlimited", "made the directory")

	// With defaults from the environment, a single argument can be the store or the repository.
	t.Setenv("OSTOR_MOUNT", "data")
	fails("backup data", "name the repository")
	works("backup backup", "/backup, with contents")
	t.Setenv("OSTOR_BACKUP_DIR", "away")
	works("backup", "/away, with contents")
	works("backup data", "/away, with contents")
	works("backup backup", "/backup, with contents")
	fails("backup typo", "can be DIR or REPOSITORY")
	fails("restore typo", "can be DIR or REPOSITORY")
	fails("backup data backup --key-file key", "are not encrypted")
}
