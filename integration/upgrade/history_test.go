//go:build linux

package upgrade

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
)

// history has the usage of an hour, with the traffic up to the last stop.
func history(c client) func() {
	c = c.as(c.newUser("owner")).create()
	c.put("key", content("history", 4321))
	record := c.store.command(c.Context(), "ostor")
	record.Path = buildHistory(c)
	if out, err := record.CombinedOutput(); err != nil {
		c.Fatalf("%s: %v\n%s", record, err, out)
	}
	hours := func(n time.Duration) string { return time.Now().UTC().Add(n * time.Hour).Format(time.RFC3339) }
	target := api + "/usage-history?from=" + hours(-2) + "&to=" + hours(3)
	c.manager().await(200, "GET "+target+"&bucket="+c.bucket, `"bytes":4321`)
	c.manager().askAll(target, target+"&bucket="+c.bucket, target+"&user="+c.user.id)
	return func() {
		c.manage("delete-bucket", "-b", c.bucket)
		c.manager().await(200, "GET "+target+"&user="+c.user.id, `"bytes":4321`)
	}
}

var building sync.Mutex

// buildHistory builds testdata/history with the source of the release, and keeps it beside the
// programs of the release.
func buildHistory(c client) string {
	if c.store.release == unreleased {
		program := c.store.path("history")
		harness.Run(c.T, exec.Command("go", "build", "-ldflags=-s -w", "-o", program, "./testdata/history"))
		return program
	}
	building.Lock()
	defer building.Unlock()
	file, err := filepath.Abs("testdata/history/main.go")
	harness.Must(c.T, err)
	text, err := os.ReadFile(file)
	harness.Must(c.T, err)
	source := c.store.release.Source(c.T)
	program := filepath.Join(filepath.Dir(source), fmt.Sprintf("history-%.6x", sha256.Sum256(text)))
	if _, err := os.Stat(program); err == nil {
		return program
	}
	// With the settings of the release's build, Go's cache has all packages.
	module, err := os.ReadFile(filepath.Join(releases.Root(c.T), "go.mod"))
	harness.Must(c.T, err)
	_, toolchain, _ := strings.Cut(string(module), "\ntoolchain ")
	toolchain, _, _ = strings.Cut(toolchain, "\n")
	unfinished := fmt.Sprint(program, ".", os.Getpid())
	build := exec.Command("go", "-C", source, "build", "-ldflags=-s -w", "-o", unfinished, file)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath -buildvcs=false",
		"GOTOOLCHAIN="+toolchain)
	if out, err := build.CombinedOutput(); err != nil {
		c.Fatalf("%s: %v\n%s", build, err, out)
	}
	harness.Must(c.T, os.Rename(unfinished, program))
	return program
}
