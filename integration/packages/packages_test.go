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

// These patterns match the built files for this machine's architecture.
var (
	debFile        = "ostor_*_" + runtime.GOARCH + ".deb"
	rpmFile        = "ostor-*." + rpmArch + ".rpm"
	tarballFile    = "ostor-*-linux-" + runtime.GOARCH + ".tar.gz"
	minioImageFile = "ostor-*-minio-" + runtime.GOARCH + ".tar"
	imageFile      = "ostor-*-image-" + runtime.GOARCH + ".tar"

	rpmArch = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
)

// begin must be called first by each test. It skips the test, except under `make packages-test`.
func begin(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_PACKAGES") == "" {
		t.Skip("needs packages and root: run `make packages-test`")
	}
	t.Parallel()
}

// built returns a file that `make release` has built.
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

// released returns a file of a release.
func released(t *testing.T, r releases.Release, pattern string) string {
	t.Helper()
	return onlyFile(t, r.Dist(t), pattern)
}

func onlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s has %q for %s, want one: %v", dir, found, pattern, err)
	}
	return found[0]
}

// blocks returns the lines of each code block in a section of a page in docs. The documents name
// the files for amd64, and the result names the files for this machine.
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

// commands returns the first code block of a section.
func commands(t *testing.T, page, title string) []string {
	t.Helper()
	return blocks(t, page, title)[0]
}

// onHost runs a command on the machine of the test, and returns what it prints.
func onHost(t *testing.T, command ...string) string {
	t.Helper()
	return harness.RunCombined(t, exec.Command(command[0], command[1:]...))
}

// await calls look until it returns true. look also returns what it has seen, for the message of a
// failure.
func await(t *testing.T, what string, look func() (seen string, ok bool)) {
	t.Helper()
	rig.Wait.Every(time.Second).For(t, what, func() error {
		if seen, ok := look(); !ok {
			return errors.New("\n" + seen)
		}
		return nil
	})
}

// contains checks that the output of something has a text.
func contains(t *testing.T, output, text string) {
	t.Helper()
	if !strings.Contains(output, text) {
		t.Fatalf("%q is missing in:\n%s", text, output)
	}
}
