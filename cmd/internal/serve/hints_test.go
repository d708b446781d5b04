package serve

import (
	"os/exec"
	"strings"
	"testing"

	"ostor/daemon"
)

// TestAdminHint checks that the printed command works in a shell with another working directory. A
// shell function stands in for ostor.
func TestAdminHint(t *testing.T) {
	work := t.TempDir()
	t.Chdir(work)
	h := findHints(&daemon.Config{Key: "key"}, "it's $data", "")
	// The hint has a sentence, and then the command on an indented line. The shell function prints
	// each argument followed by "|".
	_, line, _ := strings.Cut(h.adminCommand("keys", "ostor key list"), "\n  ")
	shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", `ostor() { printf '%s|' "$@"; }; `+line)
	shell.Dir = "/"
	got, err := shell.CombinedOutput()
	want := "key|list|--mount|" + work + "/it's $data|--cluster-key|" + work + "/key|"
	if err != nil || string(got) != want {
		t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
	}
}

func TestReachable(t *testing.T) {
	t.Parallel()
	for endpoint, want := range map[string]string{"http://[::]:9000": "http://127.0.0.1:9000",
		"https://0.0.0.0:1": "https://127.0.0.1:1", "http://[::1]:9000": "http://[::1]:9000"} {
		if got := reachable(endpoint); got != want {
			t.Errorf("%s: got %s, want %s", endpoint, got, want)
		}
	}
}
