package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/version"
)

// TestVersionNumber checks that RELEASES, the changelog and the Helm chart agree with the version
// number in internal/version.
func TestVersionNumber(t *testing.T) {
	t.Parallel()
	next, unreleased := strings.CutSuffix(version.Number, "-dev")
	var numbers []string
	for _, r := range releases.All(t) {
		numbers = append(numbers, r.Version)
	}
	numbers = append(numbers, next)
	for i := 1; i < len(numbers); i++ {
		if slices.Compare(versionParts(t, numbers[i-1]), versionParts(t, numbers[i])) >= 0 {
			t.Errorf("%s does not come after %s: RELEASES begins with the oldest, and internal/version has the "+
				"number after the last", numbers[i], numbers[i-1])
		}
	}

	// The changelog has a heading for each version, the newest first.
	if unreleased {
		numbers[len(numbers)-1] += " (not released yet)"
	}
	slices.Reverse(numbers)
	for _, c := range []struct {
		file, line string
		want       []string
	}{
		{"CHANGELOG.md", `## (\d.*)`, numbers},
		{"contrib/helm/ostor/Chart.yaml", `(?:version|appVersion): (.*)`, []string{version.Number, version.Number}},
	} {
		text, err := os.ReadFile(filepath.Join("..", c.file))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, m := range regexp.MustCompile("(?m)^"+c.line+"$").FindAllSubmatch(text, -1) {
			got = append(got, string(m[1]))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s has the versions %q, but RELEASES and internal/version say %q", c.file, got, c.want)
		}
	}
}

// versionParts returns the three numbers of a version such as 1.2.0.
func versionParts(t *testing.T, number string) (parts []int) {
	t.Helper()
	for word := range strings.SplitSeq(number, ".") {
		n, err := strconv.Atoi(word)
		if err != nil || strings.Count(number, ".") != 2 {
			t.Fatalf("%q is no version: write three numbers, such as 1.2.0", number)
		}
		parts = append(parts, n)
	}
	return parts
}

// TestVersionOfBuilds checks that make and a plain go build stamp the same version on the same
// source: without git, in a clean checkout, in a changed checkout, and inside another repository.
func TestVersionOfBuilds(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	dir := t.TempDir()
	shell := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		// The time zones differ from UTC, to show that the time in the version does not depend on
		// them.
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "ROOT=" + releases.Root(t), "TZ=JST-9",
			"GIT_COMMITTER_DATE=2030-01-02T05:04:05+02:00"}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}

	// expect checks the version that make's script computes in dir, and the version that a program
	// derives from build information with this main module and these settings.
	expect := func(want, module string, settings ...debug.BuildSetting) {
		t.Helper()
		byMake := shell(`"$ROOT/contrib/packages/version.sh"`)
		byGo := version.Of(&debug.BuildInfo{Main: debug.Module{Path: module}, Settings: settings})
		if byMake != want || byGo != want {
			t.Errorf("make gives %s and go build gives %s, want %s", byMake, byGo, want)
		}
	}

	// Without git, the version is only the number.
	shell(`mkdir internal && cp -r "$ROOT/internal/version" internal`)
	expect(version.Number, "ostor")

	// In a checkout, an unreleased version also has the time and the hash of the commit. A change
	// that is not committed adds "+dirty".
	hash := shell("git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -q -m a && " +
		"git rev-parse HEAD")
	commit := []debug.BuildSetting{{Key: "vcs.revision", Value: hash}, {Key: "vcs.time", Value: "2030-01-02T03:04:05Z"}}
	want := version.Number
	if strings.HasSuffix(want, "-dev") {
		want += ".20300102030405.g" + hash[:7]
	}
	expect(want, "ostor", commit...)
	shell("touch new")
	expect(want+"+dirty", "ostor", append(commit, debug.BuildSetting{Key: "vcs.modified", Value: "true"})...)

	// If the source is a copy in the git repository of a program that embeds ostor, that
	// repository's commit must not show in the version.
	shell("mkdir copy && cp -r internal copy")
	dir = filepath.Join(dir, "copy")
	expect(version.Number, "example.com/app", commit...)
}
