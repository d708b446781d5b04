//go:build linux

package integration

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"ostor/internal/testkit/must"
)

// script runs a script of the repository, and returns its output and its exit code.
func script(t *testing.T, env []string, name string, args ...string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join("..", name), args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// TestDownloadIsTriedAgain checks that contrib/retry.sh retries a download. The real go command
// asks a local module proxy that stalls or fails.
func TestDownloadIsTriedAgain(t *testing.T) {
	t.Parallel()
	stall := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	fail := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGatewayTimeout) }
	for _, c := range []struct {
		name   string
		fault  http.HandlerFunc
		faults int32  // how many of the first requests the proxy answers with the handler "fault"
		limit  string // the timeout of each try, in seconds
		want   string // a text that retry.sh must print
		exit   int    // the exit code that retry.sh must have
	}{
		{"stalls once", stall, 1, "5", "go timed out in try 1 of 4", 0},
		{"fails three times", fail, 3, "300", "go failed in try 3 of 4", 0},
		{"always fails", fail, 1000, "300", "go failed in try 4 of 4", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var asked atomic.Int32
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if asked.Add(1) <= c.faults {
					c.fault(w, r)
					return
				}
				w.Write([]byte(`{"Version": "v1.2.3"}`))
			}))
			defer proxy.Close()
			env := []string{"RETRY_PAUSE=0", "RETRY_LIMIT=" + c.limit, "GOPROXY=" + proxy.URL, "GONOPROXY=none",
				"GOSUMDB=off", "GOMODCACHE=" + t.TempDir(), "GOFLAGS=-modcacherw", "GOTOOLCHAIN=local"}
			out, exit := script(t, env, "contrib/retry.sh", "go", "-C", t.TempDir(), "list", "-m", "-f",
				"found {{.Version}}", "example.com/tool@v1.2.3")
			found := strings.Contains(out, "found v1.2.3")
			if exit != c.exit || !strings.Contains(out, c.want) || found != (c.exit == 0) {
				t.Errorf("exit code %d, want %d and %q:\n%s", exit, c.exit, c.want, out)
			}
		})
	}
}

// TestStepsOfTiers checks that the scripts .ci/full and .ci/nightly cannot pass without running the
// steps that were asked for.
func TestStepsOfTiers(t *testing.T) {
	t.Parallel()
	for _, tier := range []string{"full", "nightly"} {
		t.Run(tier, func(t *testing.T) { checkSteps(t, ".ci/"+tier) })
	}
}

// stepsOf returns the steps that the --help of a CI script lists, sorted by name.
func stepsOf(t *testing.T, tier string) []string {
	t.Helper()
	help, exit := script(t, nil, tier, "--help")
	listed := regexp.MustCompile(`(?m)^Steps: (.+)$`).FindStringSubmatch(help)
	if exit != 0 || listed == nil {
		t.Fatalf("exit code %d:\n%s", exit, help)
	}
	return slices.Sorted(strings.FieldsSeq(listed[1]))
}

// checkSteps checks that a CI script runs the steps that its help lists, that the manual names
// them, and that the script refuses an unknown step.
func checkSteps(t *testing.T, tier string) {
	// In the script, each step is a line that calls the shell function "suite" with the step's
	// name.
	var suites []string
	calls := regexp.MustCompile(`\bsuite ([a-z0-9]+) (?:make|run|faults) `)
	for _, call := range calls.FindAllStringSubmatch(readDocument(t, tier), -1) {
		suites = append(suites, call[1])
	}
	steps := stepsOf(t, tier)
	slices.Sort(suites)
	if !slices.Equal(steps, suites) {
		t.Errorf("--help lists %q, and the script runs %q", steps, suites)
	}
	page := readDocument(t, "docs/reference/testing.md")
	for _, step := range steps {
		if !strings.Contains(page, "`"+step+"`") {
			t.Errorf("docs/reference/testing.md lacks the step %s", step)
		}
	}

	// None of these is the name of a step, although some contain one or are a part of one.
	for _, name := range []string{"rac", "", "cross long", "chart upgrades", "*"} {
		if out, exit := script(t, nil, tier, steps[0], name); exit != 2 || !strings.Contains(out, "no step") {
			t.Errorf("the step %q: exit code %d, want 2:\n%s", name, exit, out)
		}
	}
}

// TestConcernedSteps checks which steps of .ci/nightly the script .ci/concerned selects for a list
// of changed files. Each step must have paths in the table of that script, and each path must
// exist. Otherwise a change in a folder that was moved would not run its step.
func TestConcernedSteps(t *testing.T) {
	t.Parallel()

	// Each row of the table in the script has the name of a step, and then prefixes of paths.
	_, table, _ := strings.Cut(readDocument(t, ".ci/concerned"), "table='\n")
	table, _, _ = strings.Cut(table, "'")
	var allPaths strings.Builder
	for row := range strings.Lines(table) {
		for _, path := range strings.Fields(row)[1:] {
			files, err := filepath.Glob("../" + path + "*")
			must.Succeed(t, err)
			if len(files) == 0 {
				t.Errorf(".ci/concerned names %s, and no path begins like that", path)
			}
			allPaths.WriteString(path + "\n")
		}
	}

	// The script reads the changed files, one on each line, and prints the steps to run.
	for changed, want := range map[string]string{
		"": "",
		"nameserver/cut.go\ndocs/design/names.md\n": "",
		"docs/backup.md\n":                          "packages",
		"contrib/helm/a\ngateway/kms/b\n":           "chart kubelet vault",
		allPaths.String():                           strings.Join(stepsOf(t, ".ci/nightly"), " "),
	} {
		cmd := exec.CommandContext(t.Context(), "../.ci/concerned")
		cmd.Stdin = strings.NewReader(changed)
		out, err := cmd.Output()
		must.Succeed(t, err)
		if got := strings.TrimSpace(string(out)); got != want {
			t.Errorf("a change of %q: got the steps %q, want %q", changed, got, want)
		}
	}
}
