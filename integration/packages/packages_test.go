//go:build linux

package packages

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
)

// Glob patterns for the files of a release, for the architecture of this machine.
var (
	debFile        = "ostor_*_" + runtime.GOARCH + ".deb"
	rpmFile        = "ostor-*." + rpmArch + ".rpm"
	tarballFile    = "ostor-*-linux-" + runtime.GOARCH + ".tar.gz"
	minioImageFile = "ostor-*-minio-" + runtime.GOARCH + ".tar"
	imageFile      = "ostor-*-image-" + runtime.GOARCH + ".tar"

	rpmArch = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
)

// begin is the first call in each test. It skips the test unless `make packages-test` runs it, and
// otherwise marks it as parallel.
func begin(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_PACKAGES") == "" {
		t.Skip("needs packages and root: run `make packages-test`")
	}
	t.Parallel()
}

// built returns the path of the file in dist that matches pattern. `make release` builds these
// files.
func built(t *testing.T, pattern string) string {
	t.Helper()
	return onlyFile(t, "../../dist", pattern)
}

// fromEachRelease runs a test for each release that has packages.
func fromEachRelease(t *testing.T, test func(*testing.T, releases.Release)) {
	t.Helper()
	for _, r := range releases.Since(t, "0.2.0") {
		t.Run("from "+r.Version, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// released returns the path of the file of an earlier release that matches pattern.
func released(t *testing.T, r releases.Release, pattern string) string {
	t.Helper()
	return onlyFile(t, r.Dist(t), pattern)
}

// onlyFile returns the path of the file in dir that matches pattern. It fails the test unless there
// is exactly one.
func onlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s has %q for %s, want one: %v", dir, found, pattern, err)
	}
	return found[0]
}

// blocks returns the lines of each code block in a section of a page in docs. The pages name the
// files for amd64, so blocks changes these names to the architecture of this machine.
func blocks(t *testing.T, page, title string) (all [][]string) {
	t.Helper()
	here := strings.NewReplacer("amd64", runtime.GOARCH, "x86_64", rpmArch)
	for _, text := range blocksAsWritten(t, page, title) {
		all = append(all, strings.Split(here.Replace(text), "\n"))
	}
	return all
}

// blocksAsWritten returns the text of each code block in a section.
func blocksAsWritten(t *testing.T, page, title string) (all []string) {
	t.Helper()
	for _, section := range transcript.Sections(t, page) {
		if section.Title == title {
			for _, text := range section.Blocks {
				all = append(all, strings.TrimSpace(text))
			}
		}
	}
	if all == nil {
		t.Fatalf("docs/%s has no commands below %q", page, title)
	}
	return all
}

// commands returns the lines of the first code block in a section of a page in docs.
func commands(t *testing.T, page, title string) []string {
	t.Helper()
	return blocks(t, page, title)[0]
}

// onHost runs a command on the system that runs the test, not in a machine, and returns what it
// prints.
func onHost(t *testing.T, command ...string) string {
	t.Helper()
	return harness.RunCombined(t, exec.Command(command[0], command[1:]...))
}

// await calls poll once a second until it reports ok. poll also returns what it has seen, which
// becomes the message if the test times out.
func await(t *testing.T, what string, poll func() (seen string, ok bool)) {
	t.Helper()
	rig.Wait.Every(time.Second).For(t, what, func() error {
		if seen, ok := poll(); !ok {
			return errors.New("\n" + seen)
		}
		return nil
	})
}

// contains ends the test unless output contains text.
func contains(t *testing.T, output, text string) {
	t.Helper()
	if !strings.Contains(output, text) {
		t.Fatalf("%q is missing in:\n%s", text, output)
	}
}
