//go:build linux

package packages

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
)

// startBanner matches what a new store prints on a terminal. Its groups are the S3 address, the
// console's URL, the access key and the secret key.
var startBanner = regexp.MustCompile(`(?s)endpoint +http://(\S+)\s+console +(\S+)\s+access key +(\S+)\s+secret key +(\S+)`)

// TestClone runs the first commands of README.md on a terminal, and uses the store that they start.
// The Go toolchain and the modules are already installed, and Go's cache has what `make
// packages-test` has compiled.
func TestClone(t *testing.T) {
	begin(t)
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	first := regexp.MustCompile(`(?m)^    git clone <this repository> (.*)\n    (.*)$`).FindStringSubmatch(string(page))
	if first == nil {
		t.Fatal("README.md does not begin with a clone")
	}
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}

	// script runs the commands on a pseudo-terminal, and copies their output to the file screen.
	screen := filepath.Join(t.TempDir(), "screen")
	run := exec.Command("script", "--quiet", "--flush", "--return", "--command",
		"git clone --quiet "+repository+" "+first[1]+" && "+first[2], screen)
	run.Dir = t.TempDir()
	run.Env = append(os.Environ(), "OSTOR_LISTEN="+harness.FreeAddress(t), "OSTOR_LOCAL_DIR="+t.TempDir())
	// Use the same compiler flags as the packages, so that Go's cache already has the program. A
	// full build would take minutes, and its load could make the clusters of other tests miss their
	// leases.
	run.Env = append(run.Env, "MAKEFLAGS=SHORTCUTS=")
	harness.EndWithParent(run, syscall.SIGTERM)
	harness.Start(t, run, syscall.SIGTERM)

	var banner []string
	await(t, "the keys on the screen", func() (string, bool) {
		// The file may not exist yet. Its text is then empty, and the wait goes on.
		text, _ := os.ReadFile(screen)
		banner = startBanner.FindStringSubmatch(string(text))
		return string(text), banner != nil
	})
	address, console := banner[1], banner[2]
	u := user{t, http.DefaultTransport, address, keys{banner[3], banner[4]}}
	u.signIn(console)
	u.makeBucket("hello")
	u.put("hello", "one")
}
