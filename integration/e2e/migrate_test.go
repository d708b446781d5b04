//go:build linux

package e2e

import (
	"archive/zip"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
)

// TestMigrate copies a store with `ostor migrate`, and imports the users from an export of MinIO.
// An application must be able to go on with the key that it had in MinIO.
func TestMigrate(t *testing.T) {
	t.Parallel()
	old := onServe(t)
	target := serve(t)
	old.aws(t, "s3", "mb", "s3://photos")
	old.aws(t, "s3", "cp", "--only-show-errors", "e2e_test.go", "s3://photos/2025/a.go")

	// The export in testdata has the user alice, whose keys the application uses below.
	export := zipOf(t, os.DirFS("../../migrate/iam/testdata/2025"))
	out := harness.Run(t, migration(old, target, "--to", target.endpoint, "--iam", export))
	for _, want := range []string{"service accounts", "both stores have the same"} {
		if !strings.Contains(out, want) {
			t.Errorf("the report has no %q:\n%s", want, out)
		}
	}
	app := *target
	app.access = "alice"
	app.secret = "alice-secret-1"
	if got := app.aws(t, "s3", "ls", "s3://photos/2025/"); !strings.Contains(got, "a.go") {
		t.Errorf("the application sees %q", got)
	}
}

// migration returns the command `ostor migrate`, with the keys of both stores in its environment.
func migration(from, to *remote, flags ...string) *exec.Cmd {
	cmd := to.store.Programs.Command("ostor", append([]string{"migrate", from.endpoint}, flags...)...)
	// With an empty XDG_STATE_HOME, the command keeps the file with its progress below HOME.
	cmd.Env = append(cmd.Env, "HOME="+to.store.Home, "XDG_STATE_HOME=", "AWS_DEFAULT_REGION=us-east-1",
		"SOURCE_ACCESS_KEY_ID="+from.access, "SOURCE_SECRET_ACCESS_KEY="+from.secret,
		"AWS_ACCESS_KEY_ID="+to.access, "AWS_SECRET_ACCESS_KEY="+to.secret)
	return cmd
}

// zipOf writes files into a zip file, and returns its path.
func zipOf(t *testing.T, files fs.FS) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "myminio-iam-info.zip")
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	z := zip.NewWriter(f)
	if err := errors.Join(z.AddFS(files), z.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
	return name
}
