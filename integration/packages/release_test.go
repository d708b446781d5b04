//go:build linux

package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
)

// TestSameBytes checks that the build is reproducible. It builds all packages again in another
// directory, and compares their checksums.
func TestSameBytes(t *testing.T) {
	begin(t)
	sums := built(t, "SHA256SUMS")
	dir := t.TempDir()

	// Copy the files of the working tree, with new modification times. The build takes its date
	// from the last commit.
	again := exec.Command("sh", "-c", "git ls-files -coz --exclude-standard | tar -c --null -T - | tar -x -m -C "+dir+
		" && SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) && export SOURCE_DATE_EPOCH && cd "+dir+
		" && contrib/packages/build.sh all "+runtime.GOARCH)
	again.Dir = "../.."
	harness.Run(t, again)

	// Check the new files against the checksums of the first build.
	check := exec.Command("sha256sum", "--check", "--quiet", "SHA256SUMS")
	check.Dir = filepath.Join(dir, "dist")
	want, err := os.ReadFile(sums)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(check.Dir, "SHA256SUMS"), want, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("other bytes: %v\n%s", err, out)
	}
}

// TestSignature checks the signature of the release's checksums, as docs/reference/packages.md
// says.
func TestSignature(t *testing.T) {
	begin(t)
	lines := commands(t, "reference/packages.md", "Check a download")
	check := exec.Command("sh", "-ec", strings.Join(lines, "\n"))
	check.Dir = filepath.Dir(built(t, "SHA256SUMS.sig"))
	harness.Run(t, check)
}
