// Package releases gives tests the source and the programs of each released version of ostor.
//
// The file RELEASES at the top of the repository lists the releases. Their source comes from the
// git history. Each is built once, and kept in the user's cache directory.
package releases

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"ostor/internal/testkit/testseed"
)

// Release is a line of the file RELEASES.
type Release struct {
	Version string // such as 0.2.0
	Commit  string
}

// All returns the releases, oldest first.
func All(t testing.TB) []Release {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(Root(t), "RELEASES"))
	if err != nil {
		t.Fatal(err)
	}
	var all []Release
	for line := range strings.Lines(string(list)) {
		line, _, _ = strings.Cut(line, "#")
		switch words := strings.Fields(line); len(words) {
		case 0: // the line is empty, or has only a comment
		case 2:
			all = append(all, Release{Version: words[0], Commit: words[1]})
		default:
			t.Fatalf("RELEASES has the line %q: want a version and a commit", line)
		}
	}
	if len(all) == 0 {
		t.Fatal("RELEASES names no release")
	}
	return all
}

// Since returns a release and all later ones, oldest first. It is for tests of features that the
// first releases lack. Such a test then covers each new release without a change.
func Since(t testing.TB, version string) []Release {
	t.Helper()
	all := All(t)
	first := slices.IndexFunc(all, func(r Release) bool { return r.Version == version })
	if first < 0 {
		t.Fatalf("RELEASES has no line for %s", version)
	}
	return all[first:]
}

// Sample is [Since] for a test that takes long with each release. It returns the newest release,
// and an older one that the test's seed chooses, so a new release does not make the test longer.
// With OSTOR_UPGRADES=all, as under `make upgrades`, it returns all releases since the given
// version.
func Sample(t testing.TB, version string) []Release {
	t.Helper()
	all := Since(t, version)
	if len(all) <= 2 || os.Getenv("OSTOR_UPGRADES") == "all" {
		return all
	}
	newest := len(all) - 1
	return []Release{all[testseed.Rand(t).IntN(newest)], all[newest]}
}

// Root returns the top of the repository.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "RELEASES")); err == nil {
			return dir
		}
	}
	t.Fatal("the test does not run in the repository: no directory above it has the file RELEASES")
	return ""
}

// AtLeast reports whether the release is the given version or a later one. It ignores a suffix such
// as -dev.
func (r Release) AtLeast(t testing.TB, version string) bool {
	t.Helper()
	numbers := func(version string) []int {
		n := make([]int, 3)
		if _, err := fmt.Sscanf(version, "%d.%d.%d", &n[0], &n[1], &n[2]); err != nil {
			t.Fatalf("%q is no version: %v", version, err)
		}
		return n
	}
	return slices.Compare(numbers(r.Version), numbers(version)) >= 0
}

// Source returns a directory with the source of the release. Callers must not change it.
func (r Release) Source(t testing.TB) string {
	t.Helper()
	return r.part(t, "src")
}

// Bin returns a directory with all programs of the release.
func (r Release) Bin(t testing.TB) string {
	t.Helper()
	return r.part(t, "bin")
}

// Dist returns a directory with the Debian package and the container image of the release. Release
// 0.1.0 has neither.
func (r Release) Dist(t testing.TB) string {
	t.Helper()
	return r.part(t, "dist")
}

// Build compiles a Go file with the packages of the release, and returns the path of the program.
func (r Release) Build(t testing.TB, file string) string {
	t.Helper()
	file, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	// Given the path of a Go file, build.sh compiles it into the program "main".
	return filepath.Join(r.part(t, file), "main")
}

// parts caches the results of Release.part, by commit and name.
var parts sync.Map

// part lets build.sh make a part of the release, such as "src" or "bin", and returns its directory.
func (r Release) part(t testing.TB, name string) string {
	t.Helper()
	key := [2]string{r.Commit, name}
	if dir, ok := parts.Load(key); ok {
		return dir.(string)
	}
	root := Root(t)
	if exec.Command("git", "-C", root, "cat-file", "-e", r.Commit+"^{commit}").Run() != nil {
		t.Skipf("needs the git history with release %s: a shallow clone or an archive has none", r.Version)
	}
	var log bytes.Buffer
	build := exec.Command(filepath.Join(root, "integration/internal/releases/build.sh"), r.Commit, name)
	build.Stderr = &log
	printed, err := build.Output()
	if err != nil {
		t.Fatalf("cannot make %s of release %s: %v\n%s", name, r.Version, err, &log)
	}
	dir := strings.TrimSpace(string(printed))
	parts.Store(key, dir)
	return dir
}
